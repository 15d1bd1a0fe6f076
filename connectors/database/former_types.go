// SPDX-License-Identifier: Apache-2.0

package database

import (
	"fmt"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// FormerTypes warns of the columns of a copy that still have a former type of their source. It is not
// safe for concurrent use.
type FormerTypes struct {
	table    string
	warnings *sdk.Warnings
	shown    map[string]string // the warnings, by column
}

// NewFormerTypes returns a FormerTypes that has no column yet.
func NewFormerTypes(table string, warnings *sdk.Warnings) *FormerTypes {
	return &FormerTypes{table: table, warnings: warnings, shown: map[string]string{}}
}

// Any reports whether some column has a warning, so that the sink should look at its type again.
func (f *FormerTypes) Any() bool { return len(f.shown) > 0 }

// Observe records whether a column has a former type. It keeps the reason of an earlier Refuse.
func (f *FormerTypes) Observe(column string, hasFormerType bool) {
	switch {
	case !hasFormerType:
		delete(f.shown, column)
		f.warnings.Set("type of "+column, "")
	case f.shown[column] == "":
		f.warn(column, "has a former type of its source; the sink tries to alter it before its next write")
	}
}

// Refuse records why a column could not be altered. cause must not quote a value.
func (f *FormerTypes) Refuse(column, cause string) {
	f.warn(column, "has a former type of its source; it cannot be altered: "+cause+
		"; changes that do not fit stay pending until you remove the cause or alter it yourself")
}

// Widened records that a column has the WidenedMark, and that some rows do not fit its new type yet.
func (f *FormerTypes) Widened(column string) {
	f.warn(column, "has a wider type than its source; the sink alters it before a later write, once all rows fit")
}

func (f *FormerTypes) warn(column, detail string) {
	if f.shown[column] == detail {
		return
	}
	f.shown[column] = detail
	f.warnings.Set("type of "+column, "") // so that the new text is logged too
	f.warnings.Set("type of "+column, fmt.Sprintf("the column %q of %s %s", column, f.table, detail))
}
