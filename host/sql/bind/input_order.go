// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// orderByInput gives rows without an order the one in which their table is read, as DuckDB does. It applies only
// to a bare query: a view must get the same result when rows are redelivered in another order.
func (b *Binder) orderByInput(s *scope) {
	if !b.env.Bare || b.final || b.inlinedViews > 0 || len(s.rowOrder()) > 0 {
		return
	}
	scan := orderedScan(s.node)
	if scan == nil {
		return
	}
	position := b.Define("position", &plan.Expr{
		Op: plan.OpCall, Text: "sql_arrival", Type: plan.TypeOf(types.I64), Volatile: true,
	})
	s.node = plan.Transform(s.node, func(n plan.Node) plan.Node {
		if n == scan {
			return plan.Extend(n, position)
		}
		return n
	})
	s.sequence = append([]plan.SortKey{{Value: plan.Read(position.Column)}}, s.elementOrder...)
}

// orderedScan returns the scan of the append-only table whose rows n only filters, extends or repeats, or nil.
func orderedScan(n plan.Node) *plan.Scan {
	switch n := n.(type) {
	case *plan.Filter, *plan.Project, *plan.Unnest, *plan.Series, *plan.Apply:
		return orderedScan(plan.Inputs(n)[0])
	case *plan.Scan:
		if n.Source.Table != nil && len(n.Source.Key) == 0 {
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
