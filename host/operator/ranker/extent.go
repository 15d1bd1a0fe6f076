// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"math"
	"time"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// An extent says how far a call reads on one side of the current row.
//
// The indexes that it returns never decrease from one row to the next. The exception is an offset for
// each row, which is used only to tell whether a row is final.
type extent struct {
	kind extentKind
	// count is the number of rows, groups or values. negated reverses its sign, and a negative one is 0.
	count   rowCount
	negated bool
	values  *valueIndex // for extentValues
	bound   *bound      // for extentRange
}

type extentKind uint8

const (
	extentAll extentKind = iota
	extentRows
	extentGroups
	// extentValues counts the rows in which a field is not null.
	extentValues
	extentRange
)

// peerExtent reaches to the edge of the current row's peer group.
var peerExtent = extent{kind: extentGroups, count: rowCount{operand: noOperand}}

// extent returns the extent up to a bound with an offset.
func (b *bound) extent() extent {
	kinds := [...]extentKind{ast.FrameRange: extentRange, ast.FrameRows: extentRows, ast.FrameGroups: extentGroups}
	return extent{kind: kinds[b.unit], count: b.offset, bound: b}
}

func (e *extent) varies() bool {
	return e.kind != extentAll && (e.count.varies() || e.kind == extentRange && e.bound.varies)
}

func (e *extent) distance(row *storedRow) int {
	n, _ := e.count.of(row)
	if e.negated {
		n = -n
	}
	return max(n, 0)
}

// before returns the index of the row before the first that row i reads. It is negative if the page
// does not have that row.
func (e *extent) before(g *page, i int) int {
	row := &g.rows[i]
	switch e.kind {
	case extentRows:
		return i - e.distance(row) - 1
	case extentGroups:
		return g.groupStart(i, -e.distance(row)) - 1
	case extentValues:
		return e.values.step(g, i, -e.distance(row)) - 1
	case extentRange:
		return g.search(e.bound.key, row.operand(e.bound.reach), false) - 1
	default:
		return -1
	}
}

// last returns the index of the last row that row i reads, or of the one that shows where its frame ends.
// It is at least len(g.rows) if the page does not have that row.
func (e *extent) last(g *page, i int) int {
	row := &g.rows[i]
	switch e.kind {
	case extentRows:
		return i + e.distance(row)
	case extentGroups:
		return g.groupStart(i, e.distance(row)+1)
	case extentValues:
		return e.values.step(g, i, e.distance(row))
	case extentRange:
		return g.search(e.bound.key, row.operand(e.bound.reach), true)
	default:
		return len(g.rows)
	}
}

// deadline returns the watermark from which no further row can join the extent after row i, given that
// none follows the page before that time.
func (e *extent) deadline(g *page, i int) int64 {
	switch row := &g.rows[i]; {
	case e.kind == extentGroups && g.groupStart(i, e.distance(row)) < len(g.rows):
		return math.MinInt64 // peers have one event time, so a group is loaded whole
	case e.kind == extentRange && e.bound.keyTime != noOperand:
		return timeAfter(row.time, timeBetween(row, e.bound.keyTime, e.bound.limitTime))
	}
	return never
}

// monthVariation bounds how much the length of one interval depends on its date.
const monthVariation = uint64(7 * 24 * time.Hour)

// expiry returns the watermark from which the extent before a new row cannot include the given one.
func (e *extent) expiry(row *storedRow) int64 {
	switch {
	case *e == peerExtent:
		return row.time + 1
	case e.kind != extentRange || e.bound.keyTime == noOperand:
		return never
	}
	expiry := timeAfter(row.time, timeBetween(row, e.bound.reachTime, e.bound.keyTime))
	if e.bound.reach != e.bound.limit {
		expiry = timeAfter(expiry, monthVariation)
	}
	return expiry
}

// timeBetween returns the nanoseconds from one time of a row to a later one, or else 0.
func timeBetween(row *storedRow, earlier, later operand) uint64 {
	from, to := row.operand(earlier), row.operand(later)
	if len(from) == 0 || len(to) == 0 || stateful.Word(to, 0) < stateful.Word(from, 0) {
		return 0
	}
	return uint64(stateful.Word(to, 0) - stateful.Word(from, 0))
}

// timeAfter returns the first time after t + ns, or never.
func timeAfter(t int64, ns uint64) int64 {
	if ns >= uint64(never-t) {
		return never
	}
	return t + int64(ns) + 1
}

// A valueIndex numbers the rows of a page in which an operand is not null. A nil index numbers all rows.
type valueIndex struct {
	value operand
	// rows lists those rows, and counts has the number of them before each index.
	rows, counts []int32
}

func (v *valueIndex) build(g *page) {
	v.rows, v.counts = v.rows[:0], append(v.counts[:0], 0)
	for i := range g.rows {
		if len(g.rows[i].operand(v.value)) > 0 {
			v.rows = append(v.rows, int32(i))
		}
		v.counts = append(v.counts, int32(len(v.rows)))
	}
}

// numbers returns the numbers of the rows in a span.
func (v *valueIndex) numbers(s span) span {
	if v == nil {
		return s
	}
	return span{int(v.counts[s.from]), int(v.counts[s.to])}
}

// row returns the index of the row with a number.
func (v *valueIndex) row(number int) int {
	if v == nil {
		return number
	}
	return int(v.rows[number])
}

// step returns the index of the nth numbered row after row i, or before it if n is negative. It is -1
// or len(g.rows) if the page has no such row.
func (v *valueIndex) step(g *page, i, n int) int {
	own := v.numbers(span{i, i + 1})
	number := own.from + n
	if n > 0 {
		number = own.to + n - 1
	}
	switch {
	case n == 0:
		return i
	case number < 0:
		return -1
	case number >= v.numbers(span{0, len(g.rows)}).to:
		return len(g.rows)
	}
	return v.row(number)
}
