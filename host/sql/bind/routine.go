// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// findRoutine returns the routine that a call means, or nil, and the call without its schema. A name without a
// schema is looked up in public, after the built-in functions.
func (c *clause) findRoutine(e *ast.SQLExpr) (*ast.CreateRoutine, *ast.SQLExpr) {
	find := func(schema string) *ast.CreateRoutine {
		routine, _ := c.find(ident.KindRoutine, string(ast.InNamespace(schema, e.Text))).(*ast.CreateRoutine)
		return routine
	}
	if schema := e.CallQualifier(); schema != "" {
		call := *e
		call.Args = e.Args[1:]
		if e.Names != nil {
			call.Names = e.Names[1:]
		}
		if routine := find(schema); routine != nil {
			return routine, &call
		}
		if schema == ast.PublicSchema {
			c.Fail(fault.QueryFunction, "there is no function public."+e.Text, "LIST ROUTINES shows the functions in SQL")
		}
	}
	if e.Callee.Text == "" || scalar.IsPostgresFunction(e.Text) {
		return nil, nil
	}
	return find(ast.PublicSchema), e
}

// inlineRoutine binds the body of a routine in the place of its call.
func (c *clause) inlineRoutine(routine *ast.CreateRoutine, call *ast.SQLExpr) *plan.Expr {
	name := string(routine.DefName())
	if call.Over != nil || call.Distinct || call.Filter != nil || call.OrderBy != nil || call.IgnoreNulls {
		c.Fail(fault.SQLType, name+" is not an aggregate, so it takes no OVER, DISTINCT, FILTER or ORDER BY", "remove the clause")
	}
	if slices.Contains(c.routines, routine) {
		c.Fail(fault.SQLUnsupported, "the function "+name+" calls itself, which is not supported", "use WITH RECURSIVE")
	}
	c.dependOn(ident.Ref{Kind: ident.KindRoutine, Name: routine.DefName()})
	args := c.routineArguments(routine, call)

	// The positions in the definition mean nothing in this statement.
	defer c.Pin()()
	c.routines = append(c.routines, routine)
	defer func() { c.routines = c.routines[:len(c.routines)-1] }()
	body := c.scalarClause("the function "+name, &scope{})
	for i, parameter := range routine.Parameters {
		if args[i] == nil {
			args[i] = body.convertTo(parameter, body.expression(parameter.Default))
		}
	}

	uses := make([]int, len(args))
	use := func(i int) *plan.Expr {
		uses[i]++
		if uses[i] > 1 && args[i].Contains(scalar.IsRandom) {
			c.Fail(fault.SQLUnsupported, "a random argument of "+name+" would be computed twice, which is not supported",
				"select it in a subquery")
		}
		return c.reuse(args[i])
	}
	body.intercept = func(e *ast.SQLExpr) *plan.Expr {
		if i := parameterIndex(routine, e); i >= 0 {
			return use(i)
		}
		return nil
	}
	result := body.convertTo(routine.Result, body.expression(routine.Body))
	var present []*plan.Expr
	for i, arg := range args {
		if routine.Strict && arg.Type.Optional {
			present = append(present, plan.IsNotNull(use(i)))
		}
	}
	if present == nil {
		return result
	}
	return plan.OnlyIf(plan.And(present...), result)
}

// routineArguments returns a value for each parameter, or nil where its default applies.
func (c *clause) routineArguments(routine *ast.CreateRoutine, call *ast.SQLExpr) []*plan.Expr {
	mismatch := func() {
		c.Fail(fault.QueryFunction, fmt.Sprintf("the arguments do not match the function %s%s", routine.DefName(), routine.Text),
			"pass one value for each parameter without a default, and cast those of a wider or another type")
	}
	args := make([]*plan.Expr, len(routine.Parameters))
	for i, written := range call.Args {
		if call.Names != nil && call.Names[i].Text != "" {
			i = slices.IndexFunc(routine.Parameters, func(p ast.TableColumn) bool { return p.Name.Text == call.Names[i].Text })
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			mismatch()
		}
		value := c.expression(written)
		if !scalar.ConvertsImplicitly(value.Type, c.routineType(routine.Parameters[i])) {
			mismatch()
		}
		args[i] = c.convertTo(routine.Parameters[i], value)
	}
	for i, parameter := range routine.Parameters {
		if args[i] == nil && parameter.Default == nil {
			mismatch()
		}
	}
	return args
}

// parameterIndex returns the position of the parameter that e names, or -1.
func parameterIndex(routine *ast.CreateRoutine, e *ast.SQLExpr) int {
	if e.Kind == ast.SQLParameter {
		number, _ := strconv.Atoi(e.Text) // the parser has checked it
		return number - 1
	}
	if e.Kind != ast.SQLColumn {
		return -1
	}
	names := e.Names
	if len(names) == 2 && names[0].Text == ast.LastPart(routine.SpelledName()) {
		names = names[1:]
	}
	return slices.IndexFunc(routine.Parameters, func(p ast.TableColumn) bool {
		return len(names) == 1 && p.Name.Text == names[0].Text
	})
}

// routineType returns the type of a parameter or result. As in PostgreSQL, the digits of a numeric are ignored.
func (b *Binder) routineType(declared ast.TableColumn) plan.Type {
	names := declared.TypeNames
	if declared.Type.Leaf() == types.Decimal {
		names = []string{"NUMERIC"}
	}
	return b.PostgresType(castTarget(declared.Cast("cast", nil)), names, declared.Spelling)
}

// convertTo converts a value to the type of a parameter or result.
func (b *Binder) convertTo(declared ast.TableColumn, value *plan.Expr) *plan.Expr {
	value = b.PostgresCast(value, b.routineType(declared), 0, false)
	if enum := declared.Spelling.Enum; enum != "" {
		return b.asEnum(value, enum, false)
	}
	return b.withoutOrigin(value)
}
