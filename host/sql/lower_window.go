// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// windowing is TUMBLE, HOP or SESSION.
type windowing struct {
	input *relation
	time  *value
	// slide and size are in nanoseconds. Both are the gap of a session.
	slide, size int64
	session     bool
	partition   []*value
	// end is used only by sessions. Other windows compute it from start.
	start, end *column
}

// absorb keeps conditions above a session, because the rows that they drop still extend it.
func (w *windowing) absorb(c *compiler, condition *value) bool {
	return !w.session && c.pushDown(w.input, condition)
}

func (w *windowing) lower(c *compiler, needed columnSet) *stream {
	if w.session {
		c.fail(fault.SQLUnsupported, "this use of SESSION is not supported",
			"GROUP BY exactly its PARTITION BY columns, window_start and window_end, without DISTINCT or APPROX aggregates")
	}
	return w.addBounds(c, c.lower(w.input, needed.plus(w.time)), needed)
}

// addBounds adds the start of the window to each row. It repeats a row that is in several windows.
func (w *windowing) addBounds(c *compiler, s *stream, needed columnSet) *stream {
	if w.session {
		c.fail(fault.SQLUnsupported, "SESSION without event time is not supported",
			"declare a table with WATERMARK FOR the time column, and apply SESSION to that column")
	}
	start := c.apply("date_bin('nanosecond', @2, @1, from_unix('second', 0))", w.time, c.integer(w.slide))
	if w.slide < w.size {
		overlap := (w.size-1)/w.slide + 1
		if overlap > MaxHopOverlap {
			c.fail(fault.SQLLimit, fmt.Sprintf("each row would be copied to more than %d windows", MaxHopOverlap),
				"use a longer slide, or group by the window directly, over a column with a WATERMARK")
		}
		indexes := []string{"CAST(0 AS I16)"}
		for i := int64(1); i < overlap; i++ {
			indexes = append(indexes, strconv.FormatInt(i, 10))
		}
		index := c.newColumn("hop", valueType{typ: types.Of(types.I16)})
		carried := needed.plus(w.time).within(w.input)
		s = c.expand(s, carried, c.apply("vec("+strings.Join(indexes, ", ")+")"), index)
		start = c.apply("date_add('nanosecond', CAST(@2 AS I64) * @3, @1)", start, c.read(index), c.integer(-w.slide))
		if w.size%w.slide != 0 || w.time.optional {
			s.conditions = append(s.conditions, c.compare("<", w.time, c.shift(start, w.size)))
		}
	}
	c.define(s, w.start, start)
	if t, ok := s.timeOf(w.time); ok {
		s.times[w.start] = eventTime{offset: t.offset + w.size - 1, window: w.start}
	}
	return s
}

// suits reports whether a window processor can compute an aggregation of these windows. That shares panes
// between overlapping windows, and is the only operator with sessions.
func (w *windowing) suits(a *aggregation, calls []*call) bool {
	bounds := columnSet{w.start: true, w.end: true}
	ofInput := func(v *value) bool { return w.input.columns.covers(v) && v.typ.Leaf() != types.Bytes }
	var byWindow bool
	var others []int
	for _, key := range valuesOf(a.keys) {
		base, _ := key.unshift()
		switch {
		case bounds[base.column]:
			byWindow = true
		case ofInput(key) && key.typ.IsScalar():
			others = append(others, key.id)
		default:
			return false
		}
	}
	for _, one := range calls {
		if one.distinct || isSketch(one.function) || !all(one.operands, ofInput) {
			return false
		}
	}
	if !w.session {
		return byWindow && len(a.input.conditions) == 0
	}
	var partition []int
	for _, v := range w.partition {
		partition = append(partition, v.id)
	}
	slices.Sort(partition)
	slices.Sort(others)
	return byWindow && slices.Equal(slices.Compact(partition), others) &&
		all(a.input.conditions, func(v *value) bool { return ofInput(v) && !v.volatile })
}

func all(values []*value, test func(*value) bool) bool {
	return !slices.ContainsFunc(values, func(v *value) bool { return !test(v) })
}

// processor generates a window processor, with a branch for each key.
func (w *windowing) processor(c *compiler, s *stream, a *aggregation, calls []*call, needed columnSet) *stream {
	// A route needs an aggregate, and a session from which WHERE drops all rows has no result.
	rows := c.countRows()
	filtered := len(a.input.conditions) > 0
	if len(calls) == 0 || filtered {
		calls = append(calls, rows)
		needed = needed.plus(c.read(rows.result))
	}
	r := c.recordOf(nil)
	op := step{kind: "WINDOW PROCESSOR", results: map[*column]string{}, calls: calls}
	for _, one := range calls {
		if filtered {
			c.restrict(one, c.call("leak_sensitive", c.logic("and", a.input.conditions)))
		}
		switch {
		case one.function != "count":
			op.results[one.result] = c.callText(r, one)
		case len(one.operands) == 0:
			op.results[one.result] = "COUNT(*)"
		default:
			op.results[one.result] = "COUNT_IF(NOT is_null(" + c.fieldFor(r, one.operands[0]) + "))"
		}
	}

	bounds := newStream("")
	bounds.columns = map[*column]string{w.start: "window_start()", w.end: "window_end()"}
	bounds.times[w.end] = eventTime{offset: -1, window: w.start}
	shape := " SESSION GAP " + durationText(w.size)
	if !w.session {
		bounds.times[w.start] = eventTime{offset: w.size - 1, window: w.start}
		shape = fmt.Sprintf(" WIDTH %s DURATION STEP %s DURATION ALIGNED", durationText(w.size), durationText(w.slide))
	}
	var key []field
	var assignments []string
	for _, k := range a.keys {
		if !w.input.columns.covers(k.value) {
			c.define(bounds, k.column, k.value)
			op.results[k.column] = bounds.columns[k.column]
			continue
		}
		key = append(key, field{name: k.column.field, value: k.value})
		assignments = append(assignments, assignment(k.column.field, "message."+c.fieldFor(r, c.unsignedZero(k.value))))
		op.results[k.column] = "branch." + string(k.column.field)
	}
	p := a.local
	if len(key) > 0 {
		p = partitioning{branch: c.branch(key), assignments: strings.Join(assignments, ", ")}
	}
	in := c.send(s, r, p)
	op.clauses = fromClause(in) + shape + latenessClause(s.lateness)
	out := c.generate(c.privateName(), in, op, needed)
	out.times = bounds.times
	out.lateness = 0
	if filtered {
		out.conditions = []*value{c.compare(">", c.read(rows.result), c.integer(0))}
	}
	return out
}

// unsignedZero maps the float -0 to 0, which would otherwise be another branch.
func (c *compiler) unsignedZero(v *value) *value {
	if !v.typ.Scalar.Float() {
		return v
	}
	return c.apply("CASE WHEN @1 = 0 THEN 0 ELSE @1 END", v)
}
