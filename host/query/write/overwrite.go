// SPDX-License-Identifier: Apache-2.0

package write

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// A RowKeeper is a Log that can keep the rows of tables in a restore point before a commit overwrites them.
type RowKeeper interface {
	// KeepRows reports whether it has taken a point. It cannot fail the commit. The caller must then call settle,
	// which announces the point, or deletes it if the commit has lost a conflict. A table gets only so many
	// points, and those of lost attempts must not leave the last attempt without one.
	KeepRows(ctx context.Context, d *registry.Domain, tables []Overwrite) (taken bool, settle func(conflict bool))
}

// An Overwrite is what a commit is about to do to the committed rows of a table.
type Overwrite struct {
	Table ident.Name
	Cause restorepoint.WriteCause
	// Rows is the number that it updates or deletes, unless it truncates the table.
	Rows int64
}

// keepOverwritten passes to a RowKeeper the tables that may need a restore point before the commit. A
// small commit has none.
func (tx *Transaction) keepOverwritten(ctx context.Context, log Log) (taken bool, settle func(conflict bool)) {
	var tables []Overwrite
	for _, b := range tx.buffers {
		o := Overwrite{Table: b.table.name(), Rows: b.overwritten}
		switch {
		case b.restored:
			o.Cause = restorepoint.Restore
		case b.truncated != 0:
			o.Cause = restorepoint.Truncate
		case b.overwritten > restorepoint.MinOverwrittenTable/2:
			o.Cause = restorepoint.LargeChange
		default:
			continue
		}
		if !ast.BelongsToSession(string(o.Table)) {
			tables = append(tables, o)
		}
	}
	keeper, ok := log.(RowKeeper)
	if !ok || tables == nil {
		return false, func(bool) {}
	}
	return keeper.KeepRows(ctx, tx.domain, tables)
}
