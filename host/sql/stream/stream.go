// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A stream is the rows of a relay, with conditions and expressions that its next reader applies.
//
// An expression is resolved if it reads fields of the relay instead of columns of the plan. A field is
// represented by a plan.Column of its name. Columns that copy each other resolve to equal expressions.
type stream struct {
	relay ident.Name
	// table is set if the relay is that of an append-only table or of its private copy.
	table *ast.CreateTable
	// values and conditions are resolved.
	values     map[*plan.Column]*plan.Expr
	conditions []*plan.Expr
	partitioning
	// weighted means that the relay has a weight field, and that rows can be retracted.
	weighted bool
	// distinct means that the result table of the view must remove duplicates.
	distinct bool
	// unbounded means that the number of rows that are not retracted may grow for ever.
	unbounded bool
	// times has the columns that bound the event time. lateness is the delay of the watermark in
	// nanoseconds. It is zero behind an operator that has already waited for it.
	times    map[*plan.Column]plan.EventTime
	lateness int64
	// openWindows means that the rows have windows, which never close because there is no event time.
	openWindows bool
}

func newStream(relay ident.Name) *stream {
	return &stream{relay: relay, values: map[*plan.Column]*plan.Expr{}, times: map[*plan.Column]plan.EventTime{}}
}

// successor returns a stream without columns or conditions that has the other properties of s.
func (s *stream) successor(relay ident.Name) *stream {
	out := newStream(relay)
	out.partitioning = s.partitioning
	out.weighted = s.weighted
	out.unbounded = s.unbounded
	out.times = maps.Clone(s.times)
	out.lateness = s.lateness
	out.openWindows = s.openWindows
	return out
}

// readField returns the resolved expression that reads a field.
func readField(name ident.Name, t plan.Type) *plan.Expr {
	return plan.Read(&plan.Column{Name: string(name), Type: t})
}

// resolve returns e over the fields of the relay of s.
func (g *generator) resolve(s *stream, e *plan.Expr) *plan.Expr {
	g.checkSize(e)
	if s.weighted {
		g.rejectVolatile(e)
	}
	return e.Substitute(s.values).WrittenAs(e)
}

// rejectVolatile fails if two evaluations of e can differ.
func (g *generator) rejectVolatile(e *plan.Expr) {
	for _, arg := range e.Args {
		g.rejectVolatile(arg)
	}
	if !e.Volatile {
		return
	}
	what, hint := cmp.Or(e.SQL, "a volatile function"), ""
	switch {
	case e.Op == plan.OpNow:
		what = cmp.Or(e.SQL, "now()")
		hint = g.clockHint() + "; for the time at which a row arrived, add a column AS now() to its table"
	case e.Text == string(ast.LookupFunction):
		what = "a lookup in a hash map"
	}
	g.FailAt(e.Span, fault.SQLVolatile, what+" could have another value when the row is retracted or matched again", hint)
}

// define adds a computed column to s.
func (g *generator) define(s *stream, column *plan.Column, value *plan.Expr) {
	s.values[column] = g.resolve(s, value)
	if t, ok := s.timeOf(value); ok {
		s.times[column] = t
	}
	for i, equal := range s.keys {
		if equal.Has(value.Column) {
			s.keys = slices.Clone(s.keys)
			s.keys[i] = equal.With(column)
		}
	}
}

// where adds a condition to s. It is tested after those that s already has.
func (g *generator) where(s *stream, condition *plan.Expr) {
	s.conditions = append(s.conditions, g.resolve(s, condition))
}

// flush applies the conditions of s, and computes its needed columns, in a step of their own.
func (g *generator) flush(s *stream, needed plan.ColumnSet) *stream {
	return g.send(g.newRecord(s, needed), s.partitioning)
}
