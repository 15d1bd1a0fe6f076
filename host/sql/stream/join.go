// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinTimes is the TIMES clause of a joiner. It is zero if there is none.
type joinTimes struct {
	left, right *plan.Expr
	// clause lacks the fields that hold left and right.
	clause *ast.JoinTimes
	// byWatermark means that the joiner uses event time, and its output is append-only.
	byWatermark bool
}

func (g *generator) join(n *plan.Join, needed plan.ColumnSet) *stream {
	// The conditions become keys, bounds between times, and a residual that is tested for each pair.
	keys, residual := g.joinKeys(n)
	left := g.lower(n.Left, needed.WithReads(n.On...))
	right := g.lower(n.Right, needed.WithReads(n.On...))
	var times joinTimes
	if n.AsOf {
		times = g.asOfTimes(n, left, right, residual)
		residual = nil
	} else {
		times, residual = g.intervalTimes(n, left, right, residual)
	}

	// Each side stores the columns that the results and the residual read.
	stored := needed.WithReads(residual...)
	sides := [2]*record{
		g.newRecord(left, stored.Intersect(g.Columns(n.Left))),
		g.newRecord(right, stored.Intersect(g.Columns(n.Right))),
	}
	def := &ast.CreateJoiner{Type: n.Type, Times: times.clause}
	op := step{kind: ident.KindJoiner, definition: def, results: sides[0].results(ast.ScopeLeft), conditions: residual}
	maps.Copy(op.results, sides[1].results(ast.ScopeRight))
	for i := range keys[0] {
		x, y := path(ast.ScopeLeft, sides[0].field(keys[0][i])), path(ast.ScopeRight, sides[1].field(keys[1][i]))
		def.On = and(def.On, &ast.Binary{Op: ast.OpEq, X: x, Y: y})
	}
	if len(residual) > 0 {
		def.On = and(def.On, g.translateOver(plan.And(residual...), op.results))
	}
	if def.Times != nil {
		def.Times.Left = path(ast.ScopeLeft, sides[0].field(times.left))
		def.Times.Right = path(ast.ScopeRight, sides[1].field(times.right))
	}
	if times.byWatermark {
		def.Lateness = duration(max(left.lateness, right.lateness))
	}
	partitionings := g.partitionBoth(sides, keys)
	left, right = g.send(sides[0], partitionings[0]), g.send(sides[1], partitionings[1])
	def.Left, def.Right = inputs(left), inputs(right)
	retracts := n.Type != ast.InnerJoin || n.AsOf || n.Updating
	op.weighted = !times.byWatermark && (left.weighted || right.weighted || retracts)

	// A result has the event time of its left row, if the joiner waits for the watermark.
	out := g.generate(left, op, needed)
	out.keys = joinedKeys(n.Type, left, right)
	out.unbounded = left.unbounded || right.unbounded
	out.lateness = 0
	if n.Type.KeepsRight() || !times.byWatermark {
		clear(out.times)
	}
	switch {
	case !times.byWatermark:
		g.keepsForever(out, "every row of both sides of the join")
	case n.AsOf:
		g.keeps("the latest right row of each key, and other rows until the watermark passes")
	default:
		g.keeps("each row until the watermark passes")
	}
	return out
}

// joinKeys returns the operands of the equalities between the sides, and the other conditions.
func (g *generator) joinKeys(n *plan.Join) (keys [2][]*plan.Expr, residual []*plan.Expr) {
	for _, condition := range n.On {
		g.rejectVolatile(condition)
		if x, op, y, _ := condition.Between(g.Columns(n.Left), g.Columns(n.Right)); op == plan.OpEq {
			keys[0] = append(keys[0], x)
			keys[1] = append(keys[1], y)
		} else {
			residual = append(residual, condition)
		}
	}
	if len(keys[0]) == 0 || n.Type.FiltersLeft() || n.Current {
		g.Fail(fault.SQLUnsupported, "this JOIN is not supported", "use an inner or outer join with an equality")
	}
	return keys, residual
}

func (g *generator) asOfTimes(n *plan.Join, left, right *stream, residual []*plan.Expr) (times joinTimes) {
	var op plan.Op
	if len(residual) == 1 {
		times.left, op, times.right, _ = residual[0].Between(g.Columns(n.Left), g.Columns(n.Right))
	}
	if op != plan.OpGe && op != plan.OpGt || !times.left.Is(types.Datetime) || n.Type.KeepsRight() {
		g.Fail(fault.SQLUnsupported, "this form of ASOF JOIN is not supported",
			"write a ASOF [LEFT] JOIN b ON a.key = b.key AND a.time >= b.time, and put other conditions into WHERE")
	}
	times.clause = &ast.JoinTimes{AsOf: true, Strict: op == plan.OpGt}
	x, leftOK := left.timeOf(times.left)
	y, rightOK := right.timeOf(times.right)
	if leftOK && rightOK {
		// An equal shift keeps the order of the sides, and makes both fields bounds of the event time.
		offset := max(x.Offset, y.Offset)
		times.left = g.timeOperand(times.left, offset)
		times.right = g.timeOperand(times.right, offset)
		times.byWatermark = true
	}
	return times
}

// timeBounds collects the conditions on one pair of event times.
type timeBounds struct {
	joinTimes
	// bases are the resolved times without their shifts, which identify the pair.
	bases      [2]*plan.Expr
	low, high  []int64
	conditions []*plan.Expr
}

// intervalTimes looks for a pair of event times whose difference has a lower and an upper bound. It returns
// the residual conditions that those bounds do not replace.
func (g *generator) intervalTimes(n *plan.Join, left, right *stream, residual []*plan.Expr) (joinTimes, []*plan.Expr) {
	var pairs []*timeBounds
	for _, condition := range n.On {
		x, op, y, ok := condition.Between(g.Columns(n.Left), g.Columns(n.Right))
		if !ok || op == plan.OpNe || op == plan.OpNotDistinct {
			continue
		}
		xTime, leftOK := left.timeOf(x)
		yTime, rightOK := right.timeOf(y)
		if !leftOK || !rightOK {
			continue
		}
		xBase, _ := g.resolve(left, x).Unshift()
		yBase, _ := g.resolve(right, y).Unshift()
		at := slices.IndexFunc(pairs, func(b *timeBounds) bool { return b.bases[0].Equal(xBase) && b.bases[1].Equal(yBase) })
		if at < 0 {
			at = len(pairs)
			times := joinTimes{left: g.timeOperand(x, xTime.Offset), right: g.timeOperand(y, yTime.Offset), byWatermark: true}
			pairs = append(pairs, &timeBounds{joinTimes: times, bases: [2]*plan.Expr{xBase, yBase}})
		}
		// The fields are each operand plus its offset. Their difference is this where the operands are equal.
		equal := yTime.Offset - xTime.Offset
		b := pairs[at]
		b.conditions = append(b.conditions, condition)
		if gap, ok := map[plan.Op]int64{plan.OpEq: 0, plan.OpLe: 0, plan.OpLt: 1}[op]; ok {
			b.low = append(b.low, equal+gap)
		}
		if gap, ok := map[plan.Op]int64{plan.OpEq: 0, plan.OpGe: 0, plan.OpGt: 1}[op]; ok {
			b.high = append(b.high, equal-gap)
		}
	}
	for _, b := range pairs {
		if len(b.low) == 0 || len(b.high) == 0 || slices.Max(b.low) > slices.Min(b.high) {
			continue
		}
		b.clause = &ast.JoinTimes{Low: slices.Max(b.low), High: slices.Min(b.high)}
		return b.joinTimes, slices.DeleteFunc(residual, func(e *plan.Expr) bool { return slices.Contains(b.conditions, e) })
	}
	return joinTimes{}, residual
}
