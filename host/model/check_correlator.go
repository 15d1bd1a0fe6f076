// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Correlator is the plan of a CORRELATOR. Its Inputs are those of the left side followed by those of
// the right, and InputSchema is nil. The predicates of the inputs and the routes of expired rows read
// expr.RecordInput; the written routes read expr.RecordLeft and expr.RecordRight.
type Correlator struct {
	Node
	// Sides has the left side at index 0 and the right side at index 1.
	Sides [2]CorrelatorSide
	// Index has the equalities of CORRELATE WHERE by which pending rows are looked up.
	Index []*ast.Binary
	// Residual is the rest of CORRELATE WHERE, or nil if Index covers all of it.
	Residual *expr.Program
	// Latest is MATCH LATEST.
	Latest bool
	// MaxTime is how long a row waits for its partner, in domain time.
	MaxTime time.Duration
}

// CorrelatorSide describes one side of a correlator.
type CorrelatorSide struct {
	Schema *types.Schema
	// Keys has this side's operand of each equality in Correlator.Index. Both operands have one type.
	Keys []*expr.Program
	// TimeoutRoute is the index of the route for expired rows, or -1 for DROP.
	TimeoutRoute int
}

func (n *node) correlator() {
	def := n.e.def.(*ast.CreateCorrelator)
	plan := &Correlator{Latest: def.Match == ast.MatchLatest, MaxTime: def.MaxTime.Value()}
	var ok bool
	if n.branch, ok = n.b.declared(def.Branch); !ok || !n.resolveDependencies(def.Dependencies) {
		return
	}
	left := n.sideInputs(&plan.Node, def.Left, Left, ast.ScopeLeft)
	right := n.sideInputs(&plan.Node, def.Right, Right, ast.ScopeRight)
	if left == nil || right == nil {
		return
	}
	n.left, n.right, n.inputless = left, right, true
	plan.Sides[0].Schema, plan.Sides[1].Schema = left, right
	n.correlation(plan, def.Correlate)
	n.warnOfSelfPairs(def, plan)
	n.setState(&plan.Node, stateLayout{meaning: print.Expr(n.storedExpr(def.Correlate)), rows: []*types.Schema{left, right}})
	complete := n.routes(&plan.Node, nil, def.Routes)
	for i := range plan.Routes {
		plan.Routes[i].Policy.Left, plan.Routes[i].Policy.Right = left, right
	}
	complete = n.timeoutRoute(plan, Left, def.OnTimeout.Left) && complete
	complete = n.timeoutRoute(plan, Right, def.OnTimeout.Right) && complete
	n.warnOfTTL(def.MaxTime, "the rows of an idle branch time out")
	if complete {
		n.add(plan)
	}
}

// sideInputs checks the inputs of one side and returns their schema, or nil if they have none.
func (n *node) sideInputs(plan *Node, from ast.Inputs, side Side, scope ast.Scope) *types.Schema {
	n.side = scope
	for _, in := range n.inputs(from) {
		in.Side = side
		plan.Inputs = append(plan.Inputs, in)
	}
	schema := n.input
	n.side, n.input = "", nil
	return schema
}

// pairCondition is a predicate over two sides, split into equalities between them and the rest.
type pairCondition struct {
	index []*ast.Binary
	// keys has each side's operands of index.
	keys     [2][]*expr.Program
	residual *expr.Program // nil if there is none
}

// splitCondition compiles the predicate of a correlator or joiner, and reports whether it is valid.
func (n *node) splitCondition(predicate ast.Expr, scope expr.Scope) (condition pairCondition, ok bool) {
	if _, faults := construct.CheckFilter(predicate, scope); len(faults) > 0 {
		n.r.all(faults)
		return condition, false
	}
	var residual ast.Expr
	ast.Walk(predicate, func(x ast.Expr) bool {
		b, _ := x.(*ast.Binary)
		switch {
		case b != nil && b.Op == ast.OpAnd:
			return true
		case b != nil && b.Op == ast.OpEq && condition.addIndex(b, scope):
		case residual == nil:
			residual = x
		default:
			residual = &ast.Binary{Node: ast.Node{Span: predicate.Where()}, Op: ast.OpAnd, X: residual, Y: x}
		}
		return false
	})
	if residual != nil {
		checked, faults := expr.CheckPredicate(residual, scope, expr.Options{})
		if n.r.all(faults); len(faults) == 0 {
			condition.residual = expr.Compile(checked)
		}
	}
	return condition, true
}

// correlation checks CORRELATE WHERE.
func (n *node) correlation(plan *Correlator, predicate ast.Expr) {
	condition, ok := n.splitCondition(predicate, construct.PairScope(n.records()))
	if !ok {
		return
	}
	plan.Index, plan.Residual = condition.index, condition.residual
	plan.Sides[0].Keys, plan.Sides[1].Keys = condition.keys[0], condition.keys[1]
	if _, constant := predicate.(*ast.Literal); len(plan.Index) == 0 && !constant {
		n.r.warn(fault.At(fault.StageCheck, fault.ModelRange, predicate.Where(),
			"this condition has no index, so each row is compared with all pending rows of its branch",
			"join an equality with AND, such as left.id = right.id, whose operands have the same type"))
	}
}

// warnOfSelfPairs warns if both sides read all rows of a relay, and the condition is true for a row and itself.
func (n *node) warnOfSelfPairs(def *ast.CreateCorrelator, plan *Correlator) {
	comparesOtherFields := slices.ContainsFunc(plan.Index, func(equality *ast.Binary) bool {
		x, _ := equality.X.(*ast.Path)
		y, _ := equality.Y.(*ast.Path)
		return x == nil || y == nil || x.Field.Name != y.Field.Name
	})
	if n.r.failed || plan.Residual != nil || comparesOtherFields {
		return
	}
	for _, left := range def.Left.From {
		for _, right := range def.Right.From {
			if left.Relay.Name == right.Relay.Name && left.Where == nil && right.Where == nil {
				n.r.warn(fault.At(fault.StageCheck, fault.ModelRange, right.Relay.Span,
					"both sides read every row of RELAY "+string(right.Relay.Name)+", so a row can be paired with itself",
					"give each side a WHERE, or add a condition such as left.at < right.at"))
			}
		}
	}
}

// addIndex adds an equality to the index if each operand depends on one side only, and reports whether
// it did. The value of an operand is stored with the pending row, so it must not change over time.
func (p *pairCondition) addIndex(equality *ast.Binary, scope expr.Scope) bool {
	var operands [2]*expr.Checked
	for _, x := range []ast.Expr{equality.X, equality.Y} {
		checked, faults := expr.Check(x, scope, expr.Options{})
		if len(faults) > 0 || !checked.Type.IsScalar() || checked.Volatile {
			return false
		}
		scopes, stable := map[ast.Scope]bool{}, true
		ast.Walk(x, func(x ast.Expr) bool {
			switch x := x.(type) {
			case *ast.Path:
				scopes[x.Scope] = true
			case *ast.Call:
				stable = stable && x.Name.Name != ast.LookupFunction
			}
			return true
		})
		switch delete(scopes, ast.ScopeBranch); {
		case !stable || len(scopes) != 1:
			return false
		case scopes[ast.ScopeLeft]:
			operands[0] = checked
		case scopes[ast.ScopeRight]:
			operands[1] = checked
		}
	}
	if operands[0] == nil || operands[1] == nil || !operands[0].Type.Equal(operands[1].Type) {
		return false
	}
	p.index = append(p.index, equality)
	for i, operand := range operands {
		p.keys[i] = append(p.keys[i], expr.Compile(operand))
	}
	return true
}

// timeoutRoute adds the route that forwards the expired rows of a side unchanged. It reports whether
// the relay is valid.
func (n *node) timeoutRoute(plan *Correlator, side Side, to *ast.Ident) bool {
	s := &plan.Sides[side-Left]
	if s.TimeoutRoute = -1; to == nil {
		return true
	}
	relay := n.b.g.Relay(to.Name)
	if relay == nil || !n.sameBranch(relay, n.branch, to.Span, "") {
		return false
	}
	if relay.Schema.Name() != s.Schema.Name() {
		n.r.at(fault.StageCheck, fault.ModelSchema, to.Span,
			object(relay.Ref)+" has SCHEMA "+string(relay.Schema.Name())+
				", but the rows that time out have SCHEMA "+string(s.Schema.Name()),
			"rows are sent unchanged; the first action is for the left side and the second for the right", relay.Ref)
		return false
	}
	unchanged, faults := construct.Check(construct.Route{
		Construct: ast.Construct{Inherit: &ast.Inherit{All: true}}, Records: construct.Records{Input: s.Schema},
		Output: s.Schema, Span: to.Span,
	})
	n.r.all(faults)
	s.TimeoutRoute = len(plan.Routes)
	plan.Routes = append(plan.Routes, Route{
		Index: s.TimeoutRoute, Relay: relay, Construct: unchanged, Flush: Flush{Immediate: true},
		Policy: Policy{Kind: PolicyIgnore}, Side: side, // a copy cannot fail
	})
	return true
}
