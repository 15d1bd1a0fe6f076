// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// scan reads an existing relay, or that of a private copy of a table.
func (g *generator) scan(n *plan.Scan, needed plan.ColumnSet) *stream {
	if g.adHoc != nil {
		return g.storedScan(n, nil, needed)
	}
	s := g.openSource(n.Source)
	// Each scan has windows of its own.
	windows := map[int]int{}
	for i, column := range n.Columns {
		if !needed.Has(column) {
			continue
		}
		f := n.Source.Fields[i]
		s.values[column] = readField(f.Field, f.Stored)
		if !f.Stored.Equal(column.Type.Type) {
			s.values[column] = g.scalar.Cast(s.values[column], column.Type)
		}
		if f.Time == nil {
			continue
		}
		t := *f.Time
		if t.Window != 0 {
			windows[t.Window] = cmp.Or(windows[t.Window], windowOf(column))
			t.Window = windows[t.Window]
		}
		s.times[column] = t
		if t.Exact {
			g.describe("event time: " + column.Name)
		}
	}
	return s
}

// openSource returns a stream without columns.
func (g *generator) openSource(source *plan.Source) *stream {
	s := newStream(cmp.Or(source.Relay, source.Name))
	g.sources[s.relay] = source
	if source.Detail != "" {
		g.describe(source.Detail)
	}
	if source.Readers != "" {
		// A stored relation sends its rows to each new view, and then its changes to all views. Package model
		// finds the serial of a reader in this condition.
		readers, serial := readField(source.Readers, plan.TypeOf(types.I64)), int64(g.env.Serial)
		s.conditions = []*plan.Expr{plan.Or(
			plan.Compare(plan.OpGe, readers, plan.Integer(serial)),
			plan.Compare(plan.OpEq, readers, plan.Integer(-serial)),
		)}
	}
	if source.Weighted {
		s.weighted = true
		g.mayReadWrites = g.mayReadWrites || source.Table == nil || ast.AsWritableTable(source.Table) != nil
		return s
	}
	s.table = source.Table
	s.lateness = source.Lateness
	s.unbounded = g.env.Endless != nil && g.env.Endless(source.Name)
	if source.Replay != nil {
		if g.replays[source.Name] == "" {
			g.replays[source.Name] = g.privateName()
			g.ingest(g.replays[source.Name], source.Replay)
		}
		s.relay = g.replays[source.Name]
		g.describe("reads the source again")
	}
	return s
}
