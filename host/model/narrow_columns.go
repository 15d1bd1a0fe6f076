// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// In PostgreSQL's dialect, a new timestamp column is a WIDE_DATETIME. One from release 0.6 is a DATETIME,
// and remains that narrow type, since its values have nanoseconds and views depend on it. The SQL of the
// two is the same, so only the stored schema tells them apart.

// NarrowLabel precedes the name of a column in a label. A table that is created with that label has a narrow
// column, as the copy of an old table must. The label can be removed afterwards.
const NarrowLabel = "nanoseconds in "

// NarrowColumns returns the names of the columns of a compiled table that have DATETIME values.
func NarrowColumns(definitions catalog.Catalog, table ident.Name) (names []string) {
	for _, f := range definitions.RelayFields(table) {
		if f.Type.Has(types.Datetime) {
			names = append(names, cmp.Or(f.ExternalName, string(f.Name.Name)))
		}
	}
	return names
}

// narrowColumns returns sqlapi.Environment.NarrowColumns for a table that continues old, which may be nil.
func (c *candidate) narrowColumns(old, next *ast.CreateTable) (names []string) {
	if old == nil {
		for key := range next.Labels {
			if name, ok := strings.CutPrefix(key, NarrowLabel); ok {
				names = append(names, name)
			}
		}
		return names
	}
	if !old.Writable && generations.ChangesValues(old, next) { // its rows are read again
		return nil
	}
	stored := NarrowColumns(c.base, old.DefName())
	if !next.HasHistory() {
		return stored
	}

	// A column may have been renamed, and another may have its former name.
	oldNumbers := old.History().Numbers()
	for i, number := range next.History().Numbers() {
		at := slices.Index(oldNumbers, number)
		if at >= 0 && slices.Contains(stored, old.Columns[at].Name.Text) {
			names = append(names, next.Columns[i].Name.Text)
		}
	}
	return names
}
