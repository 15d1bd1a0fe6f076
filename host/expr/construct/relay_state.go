// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// relayState resolves relay_state.RELAY.FIELD. The fields of Records.State are named RELAY.FIELD.
func (s *scope) relayState(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	state, relay := s.records[expr.RecordState], string(p.Relay.Name)
	if state == nil {
		_, d := s.unavailable(p)
		d.Hint = "relay_state needs the clause USING MATERIALIZED STATE " + relay + "; " + d.Hint
		return expr.Ref{}, d
	}
	if i, ok := state.Index(p.Relay.Name + "." + p.Field.Name); ok {
		return refer(expr.RecordState, state, i), nil
	}
	var relays []string
	var fields []types.Field
	for _, f := range state.Fields() {
		owner, name, _ := strings.Cut(string(f.Name), ".")
		if relays = append(relays, owner); owner == relay {
			fields = append(fields, types.Field{Name: ident.Name(name), Type: f.Type})
		}
	}
	d := fault.At(fault.StageResolve, fault.ExprScope, p.Relay.Span,
		"this "+s.place+" has no USING MATERIALIZED STATE "+relay,
		"it reads the state of "+strings.Join(slices.Compact(relays), ", "))
	if fields != nil {
		d = fault.At(fault.StageResolve, fault.ExprField, p.Field.Span,
			"relay `"+relay+"` has no field `"+string(p.Field.Name)+"`",
			expr.FieldHint(p.Field.Name, types.NewSchema(p.Relay.Name, fields)))
	}
	return expr.Ref{}, &d
}

// Constant evaluates assignments that read no fields, clock or random source, and returns one row of
// the target schema. Optional fields default to null. Missing required ones are reported at span.
func Constant(set []ast.Assignment, rec Records, target *types.Schema, span fault.Span) ([]arrow.Array, fault.Diagnostics) {
	c := &checker{
		scope: NewTransformScope(rec, target), target: target,
		plan: &Plan{target: target, record: expr.RecordOutput, setOp: OpSet},
	}
	for i, a := range set {
		if slices.ContainsFunc(set[:i], func(b ast.Assignment) bool { return b.Field.Name == a.Field.Name }) {
			c.report(a.Field.Span, fault.ModelDuplicate, "`"+string(a.Field.Name)+"` is assigned twice", "")
		}
		if literal, ok := a.Value.(*ast.Literal); ok && literal.Kind == ast.LiteralNull {
			continue
		}
		options := expr.Options{Constant: true, Place: "DEFAULT"}
		if field, ok := target.Index(a.Field.Name); ok {
			options.Want = target.Field(field).Type
		}
		_, faults := expr.Check(a.Value, c.scope, options)
		c.faults = append(c.faults, faults...)
	}
	if len(c.faults) == 0 {
		c.assignments(set)
		c.unset(span, false)
	}
	if len(c.faults) > 0 {
		return nil, c.faults
	}
	var out Outcome
	c.plan.Run(expr.ConstantEnv(), &out)
	for _, f := range out.Failures {
		if f.Index != NoIndex {
			span = set[f.Index].Value.Where()
		}
		c.report(span, fault.ConstructType, "the constant cannot be computed: "+f.Reason, "write a value that the field can hold")
	}
	return out.Columns, c.faults
}
