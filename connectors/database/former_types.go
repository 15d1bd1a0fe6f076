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
	shown    map[string]bool // by column
}

// NewFormerTypes returns a FormerTypes that has no column yet.
func NewFormerTypes(table string, warnings *sdk.Warnings) *FormerTypes {
	return &FormerTypes{table: table, warnings: warnings, shown: map[string]bool{}}
}

// Any reports whether some column has a warning, so that the sink should look at its type again.
func (f *FormerTypes) Any() bool { return len(f.shown) > 0 }

// Observe records whether a column has a former type. It keeps the reason of an earlier Refuse.
func (f *FormerTypes) Observe(column string, hasFormerType bool) {
	switch {
	case !hasFormerType:
		delete(f.shown, column)
		f.warnings.Set("type of "+column, "")
	case !f.shown[column]:
		f.warn(column, "the sink tries to alter it before its next write")
	}
}

// Refuse records why a column could not be altered. cause must not quote a value.
func (f *FormerTypes) Refuse(column, cause string) {
	f.warnings.Set("type of "+column, "") // so that the refusal is logged too
	f.warn(column, "it cannot be altered: "+cause+"; changes that do not fit stay pending until you alter it yourself")
}

func (f *FormerTypes) warn(column, detail string) {
	f.shown[column] = true
	f.warnings.Set("type of "+column,
		fmt.Sprintf("the column %q of %s has a former type of its source; %s", column, f.table, detail))
}
