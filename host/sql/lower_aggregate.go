// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// aggregation is GROUP BY, DISTINCT, or a global aggregate.
type aggregation struct {
	input *relation
	keys  []computed
	calls []*call
	// isResult means that the view selects just the keys, so that its result table can remove duplicates.
	isResult bool
	// local is set in the first of two stages, and replaces the partitioning by the keys.
	local partitioning
}

// keyOf returns the key column that equals v, or nil.
func (a *aggregation) keyOf(v *value) *column {
	for _, key := range a.keys {
		if sameValue(key.value, v) {
			return key.column
		}
	}
	return nil
}

func (a *aggregation) absorb(*compiler, *value) bool { return false }

func (a *aggregation) lower(c *compiler, needed columnSet) *stream {
	calls, operands := neededCalls(a.calls, needed)
	keys := valuesOf(a.keys)
	inputs := columnsOf(keys...).plus(operands...)
	w, ok := a.input.operation.(*windowing)
	if !ok || !w.suits(a, calls) {
		s := c.lower(a.input, inputs)
		if a.splits(c, s, nil, calls) {
			return a.twoStages(c, s, nil, calls)
		}
		return a.aggregator(c, s, calls, needed)
	}
	// Whether the input has an event time is known only once it is lowered.
	s := c.lower(w.input, inputs.plus(w.time).plus(a.input.conditions...))
	if t, ok := s.timeOf(w.time); ok && t.exact && t.offset == 0 {
		if a.splits(c, s, w, calls) {
			return a.twoStages(c, s, w, calls)
		}
		return w.processor(c, s, a, calls, needed)
	}
	restore := c.at(a.input.span)
	s = w.addBounds(c, s, inputs)
	restore()
	return a.aggregator(c, s, calls, needed)
}

func (a *aggregation) aggregator(c *compiler, s *stream, calls []*call, needed columnSet) *stream {
	if len(a.keys) == 0 && len(calls) == 0 {
		calls = []*call{c.countRows()}
	}
	storesValues := false
	for _, one := range calls {
		if s.weighted && !retractable(one.function) {
			c.failAt(one.source.Span, fault.SQLUnsupported,
				strings.ToUpper(one.source.Text)+" is not supported over rows that can be retracted",
				"use COUNT, SUM, AVG, MIN or MAX here, or apply it before grouping, ranking or an outer join")
		}
		storesValues = storesValues || one.distinct
	}

	// The keys become columns of the input, so that their partitioning and event times hold for the output.
	r := c.recordOf(nil)
	op := step{kind: "AGGREGATOR", results: map[*column]string{}, calls: calls}
	var keys []*value
	for _, key := range a.keys {
		c.define(s, key.column, key.value)
		keys = append(keys, c.read(key.column))
		op.results[key.column] = inputField(key.column.field)
	}
	c.fieldsFor(r, keys)
	groupBy, closeClause, window := c.closeByWindow(s, r, keys)
	if a.isResult && window == nil {
		c.warnOfGrowth(s, "a group for each "+sqlList(valuesOf(a.keys)))
		s.distinct = true
		return s
	}
	p := a.local
	if p.branch == "" {
		p = c.partitionBy(s, r, keys)
	}
	clauses := listClause("GROUP BY", c.fieldsFor(r, groupBy)) + c.computeClause(r, calls, op.results) + closeClause
	in := c.send(s, r, p)
	op.clauses = fromClause(in) + clauses
	op.weighted = window == nil
	out := c.generate(c.privateName(), in, op, needed)
	out.keepWindowTimes(window)

	switch {
	case window != nil:
	case len(keys) > 0:
		c.warnOfGrowth(s, "a group for each "+sqlList(valuesOf(a.keys)))
	case storesValues:
		c.warnOfGrowth(s, "each DISTINCT value")
	}
	out.unbounded = s.unbounded && len(keys) > 0
	return out
}

func (c *compiler) countRows() *call {
	return &call{function: "count", result: c.newColumn("count", valueType{typ: integerType})}
}

func sqlList(values []*value) string {
	var list []string
	for _, v := range values[:min(len(values), 5)] {
		list = append(list, v.sql())
	}
	if len(list) < len(values) {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// closeByWindow looks for a window bound among the keys. If there is one, it appends the end of that window
// to them, and returns the CLOSE AT clause and the identity of the window.
func (c *compiler) closeByWindow(s *stream, r *record, keys []*value) (_ []*value, clause string, window *column) {
	for _, key := range keys {
		if t, ok := s.timeOf(key); ok && t.window != nil {
			end := c.required(c.shift(key, t.offset+1))
			return append(slices.Clone(keys), end), " CLOSE AT " + c.fieldFor(r, end) + latenessClause(s.lateness), t.window
		}
	}
	return keys, "", nil
}

// keepWindowTimes describes the results of an operator that closes a window, which may be nil. Their event
// time is the window's end, so its bounds are the only columns that still bound it.
func (s *stream) keepWindowTimes(window *column) {
	maps.DeleteFunc(s.times, func(_ *column, t eventTime) bool { return window == nil || t.window != window })
	s.lateness = 0
}
