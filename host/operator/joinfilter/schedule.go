// SPDX-License-Identifier: Apache-2.0

// Package joinfilter speeds up joins of files that are read once, as under `nervixd sql`.
//
// The tables are read one after another, small ones first. Each reader of a table collects the join keys of the
// rows that it passes. The readers of later tables drop the rows with other keys, and a Parquet source does not
// even send those. So a filter on one table reaches all that are joined with it, also indirectly.
//
// Only rows that can never affect a result are dropped, so nothing here is stored. A run that resumes after a
// crash has no schedule, and reads the remaining rows unfiltered.
package joinfilter

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	// minBytes is the size of the largest table below which waiting would cost more than it saves.
	minBytes = 1 << 20
	// A table with a filter is taken to pass one in filterGain rows.
	filterGain = 8
)

// Input describes a table whose files will be read from their beginning to their end.
type Input struct {
	Bytes int64
	// Final means that the state of its readers is discarded before the table gets any further row.
	Final bool
}

// Progress is how far a table has been read.
type Progress uint8

// The values of Progress.
const (
	Reading Progress = iota
	// Incomplete means that the table has stopped before its end.
	Incomplete
	// Complete means that all its rows were read and acknowledged.
	Complete
)

// A Schedule has the order of the tables of one execution, and their keys. It is safe for concurrent use.
type Schedule struct {
	tables map[ident.Name]*table
	scans  map[ident.Ref]*Scan
	last   *table
}

type table struct {
	Input
	plan  *model.Ingestor
	scans []*Scan
	// previous is read before it. placed and filtered are used to choose the order.
	previous         *table
	placed, filtered bool

	// started is closed when progress is set and the table may be read.
	started  chan struct{}
	progress func() Progress
}

// NewSchedule returns the schedule of a graph that will get no further readers. It returns nil if the tables
// should or must be read together.
func NewSchedule(g *model.Graph, inputs map[ident.Name]Input) *Schedule {
	if !isSchedulable(g) {
		return nil
	}
	t := newTracer(g)
	s := &Schedule{tables: map[ident.Name]*table{}, scans: t.scans}
	var tables []*table
	for _, plan := range model.Plans[model.Ingestor](g) {
		input, known := inputs[plan.Ref.Name]
		relay := plan.Routes[0].Relay.Ref.Name
		if !known || !plan.Mode.Ack || plan.Timestamp.Declared || plan.Source.Instances > 1 ||
			t.waitsForSink(relay, map[ident.Name]bool{}) {
			return nil
		}
		one := &table{Input: input, plan: plan, started: make(chan struct{})}
		for _, reader := range t.readers[relay] {
			if reader.Ref.Kind != ident.KindReingestor || len(reader.Inputs) != 1 {
				return nil
			}
			s.scans[reader.Ref] = &Scan{table: one, filter: reader.Filter}
			one.scans = append(one.scans, s.scans[reader.Ref])
			one.filtered = one.filtered || reader.Filter != nil
		}
		s.tables[plan.Ref.Name] = one
		tables = append(tables, one)
	}
	if !slices.ContainsFunc(tables, func(one *table) bool { return one.Bytes >= minBytes }) {
		return nil
	}
	s.last = order(tables, slices.DeleteFunc(t.transfers(), func(one transfer) bool {
		from := one.from.scan.table
		return !from.Final || !bounds.FitsKeySet(from.plan.Routes[0].Relay.Schema.Arrow().Field(one.from.field).Type)
	}))
	return s
}

// isSchedulable reports whether a graph is SQL with joins that runs in one execution, and whose results do not
// depend on which rows arrive first.
func isSchedulable(g *model.Graph) bool {
	joins := model.Plans[model.Joiner](g)
	isTimed := func(j *model.Joiner) bool { return j.Current || j.EventTime }
	isForeign := func(n *model.Node) bool {
		return n.Parallelism > 1 || !ast.IsGenerated(n.Definition) && n.Ref.Kind != ident.KindEmitter
	}
	return len(joins) > 0 && len(g.Placements) == 0 &&
		!slices.ContainsFunc(joins, isTimed) && !slices.ContainsFunc(g.Nodes, isForeign)
}

// order links the tables, and connects the scans of those transfers that lead to a later one. The smallest table
// is next, where one that passes filtered keys on counts as smaller than it is. It returns the last table.
func order(tables []*table, transfers []transfer) *table {
	var previous *table
	for len(tables) > 0 {
		passesKeys := map[*table]bool{}
		for _, one := range transfers {
			if from := one.from.scan.table; from.filtered && !one.to.scan.table.placed {
				passesKeys[from] = true
			}
		}
		cost := func(t *table) int64 {
			if passesKeys[t] {
				return t.Bytes / filterGain
			}
			return t.Bytes
		}
		next := slices.MinFunc(tables, func(a, b *table) int { return cmp.Compare(cost(a), cost(b)) })
		tables = slices.DeleteFunc(tables, func(t *table) bool { return t == next })
		next.previous, next.placed = previous, true
		previous = next
		for _, one := range transfers {
			if to := one.to.scan.table; one.from.scan.table == next && !to.placed {
				to.filtered = to.filtered || next.filtered
				one.connect()
			}
		}
	}
	return previous
}

// Order returns the tables in the order in which they are read.
func (s *Schedule) Order() (names []ident.Name) {
	for t := s.last; t != nil; t = t.previous {
		names = append(names, t.plan.Ref.Name)
	}
	slices.Reverse(names)
	return names
}

// Has reports whether a table is scheduled. s may be nil.
func (s *Schedule) Has(table ident.Name) bool { return s != nil && s.tables[table] != nil }

// Scan returns the filter of an operator that reads a table, or nil if it needs none. s may be nil.
func (s *Schedule) Scan(reader ident.Ref) *Scan {
	if s == nil {
		return nil
	}
	if scan := s.scans[reader]; scan != nil && len(scan.collects)+len(scan.requires) > 0 {
		return scan
	}
	return nil
}

// Await waits until a table may be read, or ctx ends. It returns a condition on its decoded rows that holds for
// all that are needed. It must be called once for each table. progress is called until it no longer
// returns Reading.
func (s *Schedule) Await(ctx context.Context, name ident.Name, progress func() Progress) (bounds.Condition, error) {
	t := s.tables[name]
	if t.previous != nil {
		if err := t.previous.awaitEnd(ctx); err != nil {
			return bounds.Condition{}, err
		}
	}
	t.progress = progress
	close(t.started)
	return t.condition(), nil
}

// awaitEnd waits until the table has stopped, and publishes its keys if they are complete.
func (t *table) awaitEnd(ctx context.Context) error {
	select {
	case <-t.started:
	case <-ctx.Done():
		return ctx.Err()
	}
	var progress Progress
	err := osclock.Poll(ctx, 3*time.Millisecond, func() bool {
		progress = t.progress()
		return progress != Reading
	})
	if err != nil {
		return err
	}
	for _, scan := range t.scans {
		scan.finish(progress == Complete)
	}
	return nil
}

// condition returns the result of Await. The source serves all scans, so it sends what any of them needs.
func (t *table) condition() bounds.Condition {
	route := t.plan.Routes[0].Construct
	decoded := func(r expr.Ref) (int, bool) {
		field, ok := route.CopiedFrom(r.Column)
		return field, ok && r.Record == expr.RecordInput
	}
	var alternatives []bounds.Condition
	for _, scan := range t.scans {
		var parts []bounds.Condition
		for _, r := range scan.ranges() {
			if field, copied := route.CopiedFrom(r.Field); copied {
				r.Field = field
				parts = append(parts, bounds.Condition{Range: &r})
			}
		}
		if len(t.scans) > 1 { // a single filter is pushed down already
			parts = append(parts, scan.filter.Bounds(decoded))
		}
		alternatives = append(alternatives, bounds.And(parts...))
	}
	return bounds.Or(alternatives...)
}
