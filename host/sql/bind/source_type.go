// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// typedComparisons are those of text columns that the column's type replaces under INCLUDING TYPES.
var typedComparisons = []descriptor.Comparison{descriptor.ComparePadded, descriptor.CompareUUID}

// isSourceNumeric reports whether INCLUDING TYPES has made a column a numeric without digits. It is decoded as text,
// because a codec would silently round it. The cast fails instead, which nulls the value and marks the table.
func isSourceNumeric(column ast.TableColumn) bool {
	return column.SourceTyped && sqlapi.IsBareNumeric(column.Type, column.TypeNames)
}

// A retypedColumn is a scanned column whose type differs from its source's; see ast.CreateTable.OtherSourceType.
type retypedColumn struct {
	*plan.Column
	table, sourceType string
}

// noteRetyped records the columns of a scan that lack INCLUDING TYPES. Those of an inlined view had their
// warning when it was created.
func (b *Binder) noteRetyped(scan *plan.Scan) {
	if !b.Dialect.Postgres || b.inlinedViews > 0 {
		return
	}
	for i, column := range scan.Columns {
		if sourceType := scan.Source.Table.OtherSourceType(i); sourceType != "" {
			b.retyped = append(b.retyped, retypedColumn{column, string(scan.Source.Name), sourceType})
		}
	}
}

// retypedWarning returns a warning about the first such column that a query uses. It is zero if there is none.
func (b *Binder) retypedWarning(q *plan.Query) (none fault.Warning) {
	if len(b.retyped) == 0 {
		return none
	}
	var used plan.ColumnSet
	for _, node := range plan.Nodes(q.Root) {
		used = used.WithReads(plan.Exprs(node)...)
	}
	for _, output := range q.Outputs {
		used = used.With(output.Column)
	}
	for _, c := range b.retyped {
		if used.Has(c.Column) {
			message := "`" + c.table + "." + c.Name + "` is of type " + c.sourceType + " in its source but not here, " +
				"so the result can differ; add INCLUDING TYPES to its mirror or LIKE SOURCE"
			return fault.Warning{Code: fault.SQLUnsupported, Relation: c.table, Message: message}
		}
	}
	return none
}
