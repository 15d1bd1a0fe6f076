// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// CheckWindow validates and compiles the route of a window processor. set and where resolve the
// aggregates and window functions of the two clauses. Input fields are readable only inside
// aggregates, so r.Records.Input serves hints alone. The plan runs with Run over expr.RecordWindow.
func CheckWindow(r Route, set, where expr.WindowCalls) (*Plan, fault.Diagnostics) {
	rec := r.Records
	rec.Input = nil
	c := &checker{
		scope: NewTransformScope(rec, r.Output), target: r.Output, keepConstants: r.KeepConstants,
		plan: &Plan{target: r.Output, record: expr.RecordOutput, setOp: OpSet},
	}
	c.scope.message = readNone
	inAggregate := map[fault.Span]bool{}
	c.window = func(call *ast.Call, scope expr.Scope) (expr.Ref, fault.Diagnostics, bool) {
		ref, faults, ok := set(call, scope)
		for _, d := range faults {
			inAggregate[d.Span] = true
		}
		return ref, faults, ok
	}
	c.assignments(r.Construct.Set)
	c.unset(r.Span, false)
	c.window = where
	c.where(r.Construct.Where)

	for i, d := range c.faults {
		if d.Stage == fault.StageResolve && !inAggregate[d.Span] && aboutInput(d, r) {
			c.faults[i].Hint = "a window has many rows: read input fields inside an aggregate, such as LAST(input.f)"
			if rec.Branch != nil {
				c.faults[i].Hint += ", and key fields as branch.f"
			}
		}
	}
	return c.done()
}

// aboutInput reports whether a path failed to resolve because it names the input or one of its fields.
func aboutInput(d fault.Diagnostic, r Route) bool {
	path := pathAt(r, d.Span)
	if path == nil {
		return false
	}
	if d.Code == fault.ExprScope {
		return path.Scope == ast.ScopeInput || path.Scope == ast.ScopeMessage
	}
	unsetOutput := d.Code == fault.ExprUnreadable && path.Scope == ast.ScopeOutput
	_, inInput := r.Records.Input.Index(path.Field.Name)
	return inInput && !unsetOutput
}

// pathAt returns the path in SET or WHERE that has a span, or whose field has it. It returns nil if there is none.
func pathAt(r Route, span fault.Span) (found *ast.Path) {
	visit := func(x ast.Expr) bool {
		if path, ok := x.(*ast.Path); ok && (path.Where() == span || path.Field.Span == span) {
			found = path
		}
		return found == nil
	}
	for _, a := range r.Construct.Set {
		ast.Walk(a.Value, visit)
	}
	ast.Walk(r.Construct.Where, visit)
	return found
}
