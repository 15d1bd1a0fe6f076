// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Joiner is the plan of a JOINER. Its Inputs are those of the left side followed by those of the right.
// The routes read expr.RecordLeft and expr.RecordRight, and Result has only the weight.
type Joiner struct {
	Relational
	// Sides has the left side at index 0 and the right side at index 1.
	Sides [2]JoinerSide
	// Index has the equalities of ON by which rows are looked up. There is at least one.
	Index []*ast.Binary
	// Residual is the rest of ON, or nil.
	Residual *expr.Program
	// AsOf selects the latest right row at or before each left row, or only before it if Strict is set.
	AsOf, Strict bool
}

// JoinerSide describes one side of a joiner. Its programs and indexes refer to RowSchema.Values.
type JoinerSide struct {
	RowSchema
	// Keys has this side's operand of each equality in Joiner.Index.
	Keys []*expr.Program
	// Outer is set if a row without a match is padded with nulls.
	Outer bool
	// Time is the field in TIMES, or NoField.
	Time int
	// Low and High bound, inclusively, the other side's time minus this side's in an interval join.
	Low, High int64
}

func (n *node) joiner() {
	def := n.e.def.(*ast.CreateJoiner)
	plan := new(Joiner)
	if !n.relationalBranch() {
		return
	}
	leftInput := n.sideInputs(&plan.Node, def.Left, Left, ast.ScopeLeft)
	rightInput := n.sideInputs(&plan.Node, def.Right, Right, ast.ScopeRight)
	if leftInput == nil || rightInput == nil {
		return
	}
	left, right := &plan.Sides[0], &plan.Sides[1]
	*left = JoinerSide{RowSchema: n.rowSchema(leftInput), Outer: def.Type.KeepsLeft(), Time: NoField}
	*right = JoinerSide{RowSchema: n.rowSchema(rightInput), Outer: def.Type.KeepsRight(), Time: NoField}
	n.left, n.right, n.inputless = left.Values, right.Values, true
	n.joinCondition(plan, def.On)
	n.joinTimes(plan, def)

	if left.Outer {
		n.right = construct.PartialSchema(n.right)
	}
	if right.Outer {
		n.left = construct.PartialSchema(n.left)
	}
	if n.resultRoutes(&plan.Relational, []types.Field{weightField()}) {
		n.relationalState(&plan.Relational, "", leftInput, rightInput)
		n.add(plan)
	}
}

// joinCondition checks ON. A retraction must match the same rows as its insertion, so the condition may
// depend on nothing but the pair.
func (n *node) joinCondition(plan *Joiner, on ast.Expr) {
	records := n.records()
	records.Branch, records.HashMap = nil, nil
	condition, ok := n.splitCondition(on, construct.PairScope(records))
	if !ok {
		return
	}
	ast.Walk(on, func(x ast.Expr) bool {
		if call, ok := x.(*ast.Call); ok && records.UDFs.IsVolatile(call) {
			n.r.at(fault.StageCheck, fault.ExprPlace, x.Where(), "the condition of a join cannot depend on time or randomness",
				"compute the value before the join")
		}
		return true
	})
	if len(condition.index) == 0 {
		n.r.at(fault.StageCheck, fault.ModelRange, on.Where(), "the condition of a join needs an equality between its sides",
			"join one with AND, such as left.id = right.id, whose operands have the same type")
	}
	plan.Index, plan.Residual = condition.index, condition.residual
	plan.Sides[0].Keys, plan.Sides[1].Keys = condition.keys[0], condition.keys[1]
}

// joinTimes checks TIMES and ALLOWED LATENESS.
func (n *node) joinTimes(plan *Joiner, def *ast.CreateJoiner) {
	times := def.Times
	if def.Lateness != nil {
		plan.EventTime, plan.Lateness = true, def.Lateness.Value()
		if times == nil {
			n.r.at(fault.StageCheck, fault.ModelRange, def.Lateness.Span, "ALLOWED LATENESS needs TIMES",
				"name the event time of each side, or leave the clause out")
		}
	}
	if times == nil {
		return
	}
	for i, path := range []*ast.Path{times.Left, times.Right} {
		side := &plan.Sides[i]
		field := &ast.Path{Node: path.Node, Scope: ast.ScopeInput, Field: path.Field}
		side.Time = n.timeOperand(side.Values, field, "TIMES", plan.EventTime)
		if plan.EventTime {
			n.requireUnweighted(side.RowSchema, "ALLOWED LATENESS", def.Lateness.Span)
		}
	}
	plan.AsOf, plan.Strict = times.AsOf, times.Strict
	low, high := max(times.Low, -math.MaxInt64), max(times.High, -math.MaxInt64)
	plan.Sides[0].Low, plan.Sides[0].High = low, high
	plan.Sides[1].Low, plan.Sides[1].High = -high, -low

	switch {
	case !times.AsOf && !plan.EventTime:
		n.r.at(fault.StageCheck, fault.ModelRange, times.Span, "an interval join needs ALLOWED LATENESS",
			"without event time, write the bounds in ON")
	case times.AsOf && def.Type.KeepsRight():
		n.r.at(fault.StageCheck, fault.ModelRange, times.Span, "an ASOF join cannot pad right rows", "use TYPE INNER or LEFT")
	case times.AsOf && plan.Residual != nil:
		n.r.at(fault.StageCheck, fault.ModelRange, def.On.Where(), "the condition of an ASOF join takes only equalities",
			"filter the inputs or the results instead")
	}
}
