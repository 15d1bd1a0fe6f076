// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// orderByInput sorts unordered rows by the order in which their table is read, as DuckDB does. It applies only
// to a bare query: a view must get the same result when rows are redelivered in another order.
func (b *Binder) orderByInput(s *scope) {
	if !b.env.Bare || b.final || b.inlinedViews > 0 || len(s.rowOrder()) > 0 {
		return
	}
	scan := orderedScan(s.node)
	if scan == nil {
		return
	}
	numbered, position := b.numberRows(scan)
	s.node = plan.Transform(s.node, func(n plan.Node) plan.Node {
		if n == scan {
			return numbered
		}
		return n
	})
	s.sequence = append([]plan.SortKey{{Value: plan.Read(position)}}, s.elementOrder...)
}

// numberRows returns a replacement for a scan that also has the position of each row. It is a Share, so that no
// filter moves below it: a correlated or expiring one would have rows numbered that can be retracted.
func (b *Binder) numberRows(scan *plan.Scan) (_ *plan.Share, position *plan.Column) {
	share := &plan.Share{Place: scan.Place}
	input := plan.Copy(scan)
	for i, column := range scan.Columns {
		input.Columns[i] = b.NewColumn(column.Name, column.Type)
		share.Columns = append(share.Columns, plan.Definition{Column: column, Value: plan.Read(input.Columns[i])})
	}
	arrival := b.Define("arrival", &plan.Expr{
		Op: plan.OpCall, Text: "sql_arrival", Type: plan.TypeOf(types.I64), Volatile: true,
	})
	copied := b.Define("position", plan.Read(arrival.Column))
	share.Input = plan.Extend(input, arrival)
	share.Columns = append(share.Columns, copied)
	return share, copied.Column
}

// orderedScan returns the scan of the append-only table whose rows n only filters, extends or repeats, or nil.
func orderedScan(n plan.Node) *plan.Scan {
	switch n := n.(type) {
	case *plan.Filter, *plan.Project, *plan.Unnest, *plan.Series, *plan.Apply, *plan.Over:
		return orderedScan(plan.Inputs(n)[0])
	case *plan.Scan:
		// A Share would hide a processing time from the rule that breaks its ties.
		timed := slices.ContainsFunc(n.Source.Fields, func(f plan.SourceField) bool { return f.ProcessingTime })
		if n.Source.Table != nil && len(n.Source.Key) == 0 && !timed {
			return n
		}
	}
	return nil
}

// countsUnsortedRows reports whether a call depends on the positions of rows, although its window has no ORDER BY.
func countsUnsortedRows(function string, over *ast.Over) bool {
	if len(over.OrderBy) > 0 || slices.Contains([]string{"rank", "dense_rank", "percent_rank", "cume_dist"}, function) {
		return false
	}
	return scalar.IsWindowFunction(function) || over.Frame != nil && over.Frame.Unit == ast.FrameRows
}
