// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// join is a join of two streams.
type join struct {
	left, right *relation
	kind        ast.JoinType
	asOf        bool
	// on has the conjuncts of the join condition.
	on []*value
}

// absorb moves a condition to a side that is not padded with nulls, or into the condition of an inner join.
// Filtering the right side of ASOF would select an older row instead of none.
func (j *join) absorb(c *compiler, condition *value) bool {
	movable := !condition.volatile || c.deadline(condition) != nil
	switch {
	case !movable:
		return false
	case !j.kind.KeepsRight() && j.left.columns.covers(condition):
		c.filter(j.left, condition)
	case !j.kind.KeepsLeft() && !j.asOf && j.right.columns.covers(condition):
		c.filter(j.right, condition)
	case j.kind == ast.InnerJoin && !j.asOf && !condition.volatile:
		j.on = append(j.on, condition)
	default:
		return false
	}
	return true
}

// sides matches a condition that compares a value of the left side with one of the right.
func (j *join) sides(condition *value) (left *value, op string, right *value) {
	return condition.comparison(func(x, y *value) bool {
		return j.left.columns.covers(x) && j.right.columns.covers(y) && !x.readsNoColumn() && !y.readsNoColumn()
	})
}

// joinTimes is the TIMES clause of a joiner.
type joinTimes struct {
	left, right *value
	// rule follows the fields in the clause.
	rule string
	// byWatermark means that the joiner uses event time, and its output is append-only.
	byWatermark bool
}

func (j *join) lower(c *compiler, needed columnSet) *stream {
	var leftKeys, rightKeys, residual []*value
	for _, condition := range j.on {
		if condition.volatile {
			c.rejectVolatile(condition)
		}
		if x, op, y := j.sides(condition); op == "=" {
			leftKeys = append(leftKeys, x)
			rightKeys = append(rightKeys, y)
		} else {
			residual = append(residual, condition)
		}
	}
	if len(leftKeys) == 0 {
		c.fail(fault.SQLUnsupported, "a JOIN without an equality between its sides is not supported",
			"add one, as in ON a.id = b.id; tables are joined in written order; "+
				"to join a single total, select 1 AS one on both sides and write USING (one)")
	}
	left := c.lower(j.left, needed.plus(j.on...))
	right := c.lower(j.right, needed.plus(j.on...))
	var times joinTimes
	if j.asOf {
		times = j.asOfTimes(c, left, right, residual)
		residual = nil
	} else {
		times, residual = j.intervalTimes(c, left, right, residual)
	}

	name := c.privateName()
	op := step{kind: "JOINER", results: map[*column]string{}}
	stored := needed.plus(residual...)
	for col := range stored {
		op.results[col] = "right." + string(col.field)
		if j.left.columns[col] {
			op.results[col] = "left." + string(col.field)
		}
	}
	leftFields, rightFields := c.recordOf(stored.within(j.left)), c.recordOf(stored.within(j.right))
	var on []string
	for i := range leftKeys {
		on = append(on, "left."+c.fieldFor(leftFields, leftKeys[i])+" = right."+c.fieldFor(rightFields, rightKeys[i]))
	}
	if len(residual) > 0 {
		on = append(on, c.conjunction(name, residual, op.results))
	}
	clauses := " TYPE " + j.kind.String() + " ON " + strings.Join(on, " AND ")
	if times.rule != "" {
		clauses += " TIMES " + c.fieldFor(leftFields, times.left) + ", " + c.fieldFor(rightFields, times.right) + " " + times.rule
	}
	if times.byWatermark {
		clauses += latenessClause(max(left.lateness, right.lateness))
	}
	branch := c.bucketBranch(slices.Concat(leftKeys, rightKeys))
	left = c.send(left, leftFields, c.buckets(branch, leftFields, leftKeys))
	right = c.send(right, rightFields, c.buckets(branch, rightFields, rightKeys))
	op.clauses = "LEFT " + fromClause(left) + " RIGHT " + fromClause(right) + clauses
	op.weighted = !times.byWatermark && (left.weighted || right.weighted || j.kind != ast.InnerJoin || j.asOf)

	out := c.generate(name, left, op, needed)
	out.unbounded = left.unbounded || right.unbounded
	out.lateness = 0
	if j.kind.KeepsRight() {
		out.keys = nil
	}
	if j.kind.KeepsRight() || !times.byWatermark {
		clear(out.times)
	}
	if !times.byWatermark {
		c.warnOfGrowth(out, "every row of both sides of the join")
	}
	return out
}

func (j *join) asOfTimes(c *compiler, left, right *stream, residual []*value) (times joinTimes) {
	var op string
	if len(residual) == 1 {
		times.left, op, times.right = j.sides(residual[0])
	}
	times.rule = map[string]string{">=": "ASOF", ">": "ASOF STRICT"}[op]
	if times.rule == "" || !times.left.is(types.Datetime) || j.kind.KeepsRight() {
		c.fail(fault.SQLUnsupported, "this form of ASOF JOIN is not supported",
			"write a ASOF [LEFT] JOIN b ON a.key = b.key AND a.time >= b.time, and put other conditions into WHERE")
	}
	x, leftOK := left.timeOf(times.left)
	y, rightOK := right.timeOf(times.right)
	if leftOK && rightOK {
		// An equal shift keeps the order of the sides, and makes both fields bounds of the event time.
		offset := max(x.offset, y.offset)
		times.left = c.required(c.shift(times.left, offset))
		times.right = c.required(c.shift(times.right, offset))
		times.byWatermark = true
	}
	return times
}

// intervalTimes looks for a pair of event times whose difference has a lower and an upper bound. It returns
// the residual conditions that those bounds do not replace.
func (j *join) intervalTimes(c *compiler, left, right *stream, residual []*value) (joinTimes, []*value) {
	type bounds struct {
		low, high []int64
		replaced  []*value
	}
	pairs := map[[2]*column]*bounds{}
	var order [][2]*column
	for _, condition := range j.on {
		x, op, y := j.sides(condition)
		if op == "" {
			continue
		}
		xTime, leftOK := left.timeOf(x)
		yTime, rightOK := right.timeOf(y)
		if !leftOK || !rightOK {
			continue
		}
		x, _ = x.unshift()
		y, _ = y.unshift()
		pair := [2]*column{x.column, y.column}
		if pairs[pair] == nil {
			pairs[pair] = &bounds{}
			order = append(order, pair)
		}
		// The fields are each operand plus its offset. Their difference is this where the operands are equal.
		equal := yTime.offset - xTime.offset
		b := pairs[pair]
		b.replaced = append(b.replaced, condition)
		if gap, ok := map[string]int64{"=": 0, "<=": 0, "<": 1}[op]; ok {
			b.low = append(b.low, equal+gap)
		}
		if gap, ok := map[string]int64{"=": 0, ">=": 0, ">": 1}[op]; ok {
			b.high = append(b.high, equal-gap)
		}
	}
	for _, pair := range order {
		b := pairs[pair]
		if len(b.low) == 0 || len(b.high) == 0 || slices.Max(b.low) > slices.Min(b.high) {
			continue
		}
		times := joinTimes{
			left:        c.required(c.shift(c.read(pair[0]), left.times[pair[0]].offset)),
			right:       c.required(c.shift(c.read(pair[1]), right.times[pair[1]].offset)),
			rule:        fmt.Sprintf("FROM %d TO %d", slices.Max(b.low), slices.Min(b.high)),
			byWatermark: true,
		}
		return times, slices.DeleteFunc(residual, func(v *value) bool { return slices.Contains(b.replaced, v) })
	}
	return joinTimes{}, residual
}
