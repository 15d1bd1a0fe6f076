// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// maxExtremes bounds the scans for one aggregation. Each reads all rows if the store cannot use an order, as
// after a write in the same transaction.
const maxExtremes = 4

// readOnlyExtremes lets the scan below an aggregation skip all but the ends of a key or index, if that computes
// only their min and max. s is the lowered input of n, and calls are those that are needed.
//
//	SELECT min(id), max(id) FROM events WHERE id > 100
//
// reads the first row and the last of that key range, and aggregates those two.
func (g *generator) readOnlyExtremes(n *plan.Aggregate, calls []*plan.Call, s *stream) {
	input := n.Input
	if filter, ok := input.(*plan.Filter); ok {
		input = filter.Input
	}
	node, ok := input.(*plan.Scan)
	if !ok || g.adHoc == nil || len(n.Keys) > 0 || len(s.conditions) > 0 {
		return
	}
	scan := g.stages[s.relay].Scan
	if scan == nil || scan.Filter != nil || scan.Relation.Supplied {
		return
	}

	var extremes []sqlapi.Extreme
	for _, c := range calls {
		if c.Function != "min" && c.Function != "max" || len(c.Exprs()) != 1 || len(c.Parameters) > 0 {
			return
		}
		// Equal floats and intervals can differ, and the result then depends on the order of the rows.
		x := c.Args[0]
		if x.Op != plan.OpColumn || !x.Type.IsScalar() || x.Type.Has(types.F32, types.F64, types.Interval) {
			return
		}
		field := slices.Index(node.Columns, x.Column)
		if !scan.Relation.Orders(field, func(earlier int) bool { return isFixed(scan, earlier) }) {
			return
		}
		extreme := sqlapi.Extreme{Field: node.Source.Fields[field].Field, Greatest: c.Function == "max"}
		if !slices.Contains(extremes, extreme) {
			extremes = append(extremes, extreme)
		}
	}
	if len(extremes) == 0 || len(extremes) > maxExtremes {
		return
	}
	scan.Extremes = extremes
	g.notes[node].details = []string{describeAccess(scan)}
}
