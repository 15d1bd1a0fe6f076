// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// joinParts is a join with its lowered inputs. Its conditions are divided into keys, bounds between times,
// and a residual that is tested for each pair.
type joinParts struct {
	*plan.Join
	left, right *stream
	// keys has each side's operands of the equalities, and keyOps their operations.
	keys     [2][]*plan.Expr
	keyOps   []plan.Op
	times    joinTimes
	residual []*plan.Expr
}

func (j *joinParts) addKey(x *plan.Expr, op plan.Op, y *plan.Expr) {
	j.keys[0] = append(j.keys[0], x)
	j.keys[1] = append(j.keys[1], y)
	j.keyOps = append(j.keyOps, op)
}

// retracts reports whether the results are updating.
func (j *joinParts) retracts() bool {
	if j.Current || j.times.byWatermark {
		return false
	}
	onlyGrows := j.Type == ast.SemiJoin || j.Type == ast.InnerJoin && !j.AsOf
	return j.left.weighted || j.right.weighted || j.Updating || !onlyGrows
}

func (g *generator) join(n *plan.Join, needed plan.ColumnSet) *stream {
	j := &joinParts{Join: n}
	j.left = g.lower(n.Left, needed.WithReads(n.On...))
	j.right = g.lower(n.Right, needed.WithReads(n.On...))
	g.divideConditions(j)
	g.checkWithin(j)

	// Each side stores the columns that the results and the residual read.
	stored := needed.WithReads(j.residual...)
	sides := [2]*record{
		g.newRecord(j.left, stored.Intersect(g.Columns(n.Left))),
		g.newRecord(j.right, stored.Intersect(g.Columns(n.Right))),
	}
	results := sides[0].results(ast.ScopeLeft)
	maps.Copy(results, sides[1].results(ast.ScopeRight))
	def := g.joiner(j, sides, results)
	partitionings := g.partitionBoth(sides, j.keys)
	left, right := g.send(sides[0], partitionings[0]), g.send(sides[1], partitionings[1])
	def.Left, def.Right = inputs(left), inputs(right)
	op := step{kind: ident.KindJoiner, definition: def, results: results, conditions: j.residual, weighted: j.retracts()}
	out := g.generate(left, op, needed)
	out.keys = joinedKeys(n.Type, left, right)
	g.describeJoin(j)

	// A result has the event time of its left row, if it is emitted at once or waits for the watermark.
	if n.Current {
		return out
	}
	out.unbounded = left.unbounded || right.unbounded && !n.Type.FiltersLeft()
	out.lateness = 0
	if n.Type.KeepsRight() || !j.times.byWatermark {
		clear(out.times)
	}
	return out
}

// divideConditions sets the keys, the times and the residual.
func (g *generator) divideConditions(j *joinParts) {
	for _, condition := range j.On {
		g.rejectVolatile(condition)
		if x, op, y, _ := condition.Between(g.Columns(j.Left), g.Columns(j.Right)); op.IsEquality() {
			j.addKey(x, op, y)
		} else {
			j.residual = append(j.residual, condition)
		}
	}
	switch {
	case j.Current && j.Type.KeepsRight():
		g.Fail(fault.SQLUnsupported, "FOR SYSTEM_TIME AS OF now() is not supported in a RIGHT or FULL JOIN",
			"use JOIN or LEFT JOIN")
	case j.Current && j.left.weighted:
		g.Fail(fault.SQLVolatile, "FOR SYSTEM_TIME AS OF now() could find another row when the left row is retracted",
			"look the rows up before they are grouped or ranked, or use an ordinary JOIN")
	case j.Current:
	case j.AsOf && !j.Type.FiltersLeft():
		g.chooseAsOf(j)
	default:
		j.times, j.residual = g.intervalTimes(j.Join, j.left, j.right, j.residual)
		if j.times.clause == nil {
			g.chooseThreshold(j)
		}
	}
}

// checkWithin fails if a join has WITHIN, but the watermark cannot free its rows.
func (g *generator) checkWithin(j *joinParts) {
	switch {
	case j.Within == 0, j.times.byWatermark, g.adHoc != nil && !j.AsOf:
	case !j.left.hasEventTime() || !j.right.hasEventTime():
		g.Fail(fault.SQLUnsupported, "WITHIN needs event time, and a side of the join has none", plan.WithinHint)
	case j.AsOf:
		g.Fail(fault.SQLUnsupported, "WITHIN is not supported in this form of ASOF JOIN",
			"use an inner or LEFT join whose inequality compares the WATERMARK columns")
	default:
		g.Fail(fault.SQLUnsupported, "WITHIN cannot bound the event times of this join",
			"remove conditions that contradict it, or write both bounds in ON instead")
	}
}

// joiner returns the operator without its inputs and routes. It adds its operands to the records.
func (g *generator) joiner(j *joinParts, sides [2]*record, columns map[*plan.Column]ast.Expr) *ast.CreateJoiner {
	def := &ast.CreateJoiner{Type: j.Type, Times: j.times.clause, Current: j.Current}
	def.OneMatch = j.Current && g.IsKey(j.Right, copiedColumns(j.keys[1]))
	for i, op := range j.keyOps {
		x, y := path(ast.ScopeLeft, sides[0].field(j.keys[0][i])), path(ast.ScopeRight, sides[1].field(j.keys[1][i]))
		equality := &ast.Binary{Op: ast.OpEq, X: x, Y: y}
		switch {
		case op == plan.OpNotDistinct:
			def.Key = append(def.Key, &ast.Distinct{X: x, Y: y, Not: true})
		case j.keys[0][i].Type.IsScalar():
			def.On = and(def.On, equality)
		default:
			def.Key = append(def.Key, equality)
		}
	}
	if len(j.residual) > 0 {
		def.On = and(def.On, g.translateOver(plan.FilterAnd(j.residual...), columns))
	}
	if def.On == nil {
		def.On = g.constant(plan.Bool(true))
	}
	if def.Times != nil {
		def.Times.Left = path(ast.ScopeLeft, sides[0].field(j.times.left))
		def.Times.Right = path(ast.ScopeRight, sides[1].field(j.times.right))
	}
	if j.times.byWatermark {
		def.Lateness = duration(max(j.left.lateness, j.right.lateness))
	}
	if j.AsOf && j.Within > 0 {
		def.Within = duration(j.Within)
	}
	return def
}

// copiedColumns returns the columns that are among some values.
func copiedColumns(values []*plan.Expr) (columns plan.ColumnSet) {
	for _, value := range values {
		if value.Op == plan.OpColumn {
			columns = columns.With(value.Column)
		}
	}
	return columns
}

// describeJoin notes the state and the work of a join, and warns if they grow without bound.
func (g *generator) describeJoin(j *joinParts) {
	growing := j.left
	if j.right.unbounded {
		growing = j.right
	}
	switch {
	case j.Current:
		g.keepsForever(j.right, "every row of the right side of the join")
	case j.times.byWatermark && j.times.clause.AsOf && j.Within == 0:
		g.keeps("the latest right row of each key, and other rows until the watermark passes")
	case j.times.byWatermark:
		g.keeps("each row until the watermark passes")
	case j.ForFilter:
		g.keeps("a row for each group")
	case j.ForOver:
		g.keepsForever(growing, "every row, to update its result of OVER")
	case j.left.hasEventTime() && j.right.hasEventTime():
		g.keepsForeverWithHint(growing, "every row of both sides of the join",
			"add WITHIN INTERVAL '1' HOUR after the condition, or join by a window")
	default:
		g.keepsForever(growing, "every row of both sides of the join")
	}

	switch {
	case j.times.clause != nil && !j.times.byWatermark:
		g.describe("sorted by " + sqlList([]*plan.Expr{j.times.left}))
	case j.times.clause != nil || len(j.keyOps) > 0:
	case g.AtMostOneRow(j.Left) || g.AtMostOneRow(j.Right) || j.Type.FiltersLeft() && len(j.residual) == 0:
		g.describe("runs on one core")
	default:
		g.describe("compares all pairs on one core")
		if j.left.unbounded && j.right.unbounded {
			g.Warn(fault.SQLUnbounded, "the work of `"+string(g.name)+"` is quadratic: a join without a key "+
				"compares all pairs of two inputs that grow without bound", "add an equality, as in ON a.id = b.id")
		}
	}
}
