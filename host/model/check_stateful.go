// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// keyedState compiles the key clause of a kind and sets the layout of its state. The key clause is the
// one that holds a list of expressions and resets the state.
func (n *node) keyedState(plan *Node) {
	var layout stateLayout
	for _, c := range n.kind.Clauses {
		if !c.Resets {
			continue
		}
		if list, ok := c.In(n.e.def).(*[]ast.Expr); ok {
			keys, text := n.keys(*list, c.Words)
			plan.Keys = append(plan.Keys, keys...)
			layout.meaning += text
		} else {
			layout.meaning += print.Clause(n.kind, c, n.e.def) + "\n"
		}
	}
	if n.kind.State == ast.StoresRows {
		layout.rows = []*types.Schema{n.input}
	}
	n.setState(plan, layout)
}

func (n *node) reorderer() {
	n.fromRow()
	n.warnOfTTL(n.e.def.(*ast.CreateReorderer).MaxTime, "the rows of an idle branch are released")
}

func (n *node) pacer() {
	if n.relationalBranch() {
		n.fromRow()
	}
}

// keys compiles the expressions of a clause that compares rows by scalar values. text has the
// expressions with their types.
func (n *node) keys(list []ast.Expr, clause string) (programs []*expr.Program, text string) {
	if n.input == nil {
		return nil, ""
	}
	scope := construct.FilterScope(n.records())
	for _, x := range list {
		checked, faults := expr.Check(x, scope, expr.Options{Warn: n.r.warn})
		if n.r.all(faults); len(faults) > 0 {
			continue
		}
		if !checked.Type.IsScalar() {
			n.r.at(fault.StageCheck, fault.ExprType, x.Where(), clause+" takes scalar values, but this is "+checked.Type.String(),
				"use an element of the list, or a function of it")
			continue
		}
		if literal, ok := x.(*ast.Literal); ok {
			n.r.warn(fault.At(fault.StageCheck, fault.ExprType, literal.Span, "this key is the same for all rows",
				"write a field's name without quotes; a number does not select a column"))
		}
		programs = append(programs, expr.Compile(checked))
		text += print.Expr(n.storedExpr(x)) + " " + checked.Type.String() + "\n"
	}
	return programs, text
}

// setState sets the layout of a plan's state and computes Node.State from it. The result is stored, so the
// computation must not change.
func (n *node) setState(plan *Node, layout stateLayout) {
	layout.functions = n.storedFunctions()
	text := n.kind.String() + "\n" + layout.meaning
	if layout.aggregates != nil {
		text += "\n" + layout.aggregates.Signature() + "\n" + strings.Join(aggregatesOf(n.storedWindow()), "; ")
	}
	text += layout.functions
	for _, schema := range layout.rows {
		if schema != nil {
			text += "\nrows " + schema.StoredFingerprint().String()
		}
	}
	if current := layout.history.current(); current > 0 { // a dropped column and a new one can have the same field
		text += "\nlayout " + strconv.Itoa(current)
	}
	plan.layout, plan.State = layout, sha256.Sum256([]byte(text+storedBranch(n.branch)))
}

// warnOfTTL warns if the branch can expire before MAX TIME is over.
func (n *node) warnOfTTL(maxTime ast.Duration, consequence string) {
	if n.branch.expiresWithin(maxTime.Value()) {
		n.r.warn(fault.At(fault.StageCheck, fault.ModelRange, maxTime.Span,
			"MAX TIME exceeds the TTL of "+object(n.branch.Ref)+": "+consequence+" after "+n.branch.TTL.String(),
			"give the branch a TTL of at least "+maxTime.Text+", or TTL NONE"))
	}
}
