// SPDX-License-Identifier: Apache-2.0

package joinfilter

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A column is a field of a relay.
type column struct {
	relay ident.Name
	field int
}

// A scanColumn is a field of a table, as one of its readers sees it.
type scanColumn struct {
	scan  *Scan
	field int
}

// A transfer means that the rows of to are needed only if their value is also in from.
type transfer struct{ from, to scanColumn }

// A tracer follows the keys of joins back to the tables.
type tracer struct {
	graph            *model.Graph
	writers, readers map[ident.Name][]*model.Node // by relay
	scans            map[ident.Ref]*Scan
}

func newTracer(g *model.Graph) *tracer {
	t := &tracer{g, map[ident.Name][]*model.Node{}, map[ident.Name][]*model.Node{}, map[ident.Ref]*Scan{}}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			t.readers[in.Relay.Ref.Name] = append(t.readers[in.Relay.Ref.Name], n)
		}
		for _, out := range n.Routes {
			t.writers[out.Relay.Ref.Name] = append(t.writers[out.Relay.Ref.Name], n)
		}
	}
	return t
}

// transfers returns those of all joins.
func (t *tracer) transfers() (all []transfer) {
	seen := map[transfer]bool{}
	for _, j := range model.Plans[model.Joiner](t.graph) {
		for _, key := range keysOf(j) {
			for side := range key {
				if keepsUnmatched(j, side) {
					continue
				}
				targets := t.trace(key[side], true)
				for _, from := range t.trace(key[1-side], false) {
					for _, to := range targets {
						if one := (transfer{from, to}); from.scan.table != to.scan.table && !seen[one] {
							seen[one] = true
							all = append(all, one)
						}
					}
				}
			}
		}
	}
	return all
}

// keepsUnmatched reports whether a row of a side can affect the result although it has no match.
func keepsUnmatched(j *model.Joiner, side int) bool {
	return j.Sides[side].Outer || side == 0 && j.Type == ast.AntiJoin
}

// keysOf returns the pairs of columns that a join requires to be equal and not null.
func keysOf(j *model.Joiner) (keys [][2]column) {
	for i := range j.Index {
		left, leftIsField := j.Sides[0].Keys[i].Reference()
		right, rightIsField := j.Sides[1].Keys[i].Reference()
		if leftIsField && rightIsField && !j.NullSafe[i] {
			keys = append(keys, [2]column{sideColumn(j, 0, left.Column), sideColumn(j, 1, right.Column)})
		}
	}
	return keys
}

// sideColumn returns the input of a generated join that has a field of model.RowSchema.Values.
func sideColumn(j *model.Joiner, side, field int) column {
	relay := j.Inputs[side].Relay
	field, _ = relay.Schema.Index(j.Sides[side].Values.Field(field).Name)
	return column{relay.Ref.Name, field}
}

// trace returns the scans behind a column.
//
// Without filter, each of them has all values of the column. With it, removing the rows with some value from
// one of them changes nothing in the domain except the relay's rows with that value.
func (t *tracer) trace(start column, filter bool) (found []scanColumn) {
	seen := map[column]bool{}
	for queue := []column{start}; len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		writers := t.writers[c.relay]
		if seen[c] || len(writers) != 1 || len(writers[0].Routes) != 1 || filter && len(t.readers[c.relay]) != 1 {
			continue
		}
		seen[c] = true
		n := writers[0]
		source, copied := n.Routes[0].Construct.WidenedFrom(c.field)
		switch kind := n.Ref.Kind; {
		case !copied:
		case kind == ident.KindJoiner:
			queue = append(queue, throughJoin(model.PlanOf[model.Joiner](n), source, filter)...)
		case source.Record != expr.RecordInput || len(n.Inputs) != 1:
		case t.scans[n.Ref] != nil:
			found = append(found, scanColumn{t.scans[n.Ref], source.Column})
		case kind == ident.KindReingestor || kind == ident.KindJunction:
			queue = append(queue, column{n.Inputs[0].Relay.Ref.Name, source.Column})
		case kind == ident.KindAggregator:
			if keys := model.PlanOf[model.Aggregator](n).GroupBy; source.Column < len(keys) {
				queue = append(queue, column{n.Inputs[0].Relay.Ref.Name, keys[source.Column]})
			}
		}
	}
	return found
}

// throughJoin is one step of trace, for a field that a join copies from one of its sides.
func throughJoin(j *model.Joiner, source expr.Ref, filter bool) (inputs []column) {
	side := slices.Index([]expr.RecordID{expr.RecordLeft, expr.RecordRight}, source.Record)
	// Without a row, its partners would be padded, or find another one in an ASOF join.
	if side < 0 || filter && (keepsUnmatched(j, 1-side) || j.AsOf && side == 1) {
		return nil
	}
	inputs = append(inputs, sideColumn(j, side, source.Column))
	for _, key := range keysOf(j) {
		if key[side] == inputs[0] && (filter || !keepsUnmatched(j, side)) {
			inputs = append(inputs, key[1-side])
		}
	}
	return inputs
}

// waitsForSink reports whether the rows of a relay may stay unacknowledged until an emitter commits.
func (t *tracer) waitsForSink(relay ident.Name, seen map[ident.Name]bool) bool {
	if seen[relay] {
		return false
	}
	seen[relay] = true
	return slices.ContainsFunc(t.readers[relay], func(n *model.Node) bool {
		switch n.Ref.Kind {
		case ident.KindEmitter:
			return true
		case ident.KindJoiner, ident.KindAggregator, ident.KindRanker, ident.KindResultTable:
			return false
		default: // it may pass the acknowledgements on
			return slices.ContainsFunc(n.Routes, func(r model.Route) bool { return t.waitsForSink(r.Relay.Ref.Name, seen) })
		}
	})
}
