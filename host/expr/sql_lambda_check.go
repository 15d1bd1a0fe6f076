// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Lambdas need no syntax of their own. SQL's list_transform(l, lambda x: x + n) is stored as
//
//	sql_list_transform(input.l, sql_lambda(sql_parameter(1), sql_parameter(1) + input.n))
//
// The lambda is always the last argument. A parameter hides outer ones that have its number.
func init() {
	registerSQLCheck("sql_parameter", (*checker).lambdaParameter)
	registerSQLCheck("sql_let", (*checker).let)
	registerSQLCheck("sql_list_transform", (*checker).listLambda)
	registerSQLCheck("sql_list_filter", (*checker).listLambda)
	registerSQLCheck("sql_list_reduce", (*checker).listLambda)
}

// A lambda is a checked function. Its body reads nothing but run.variables, which holds its parameters
// followed by its captures.
type lambda struct {
	body   node
	result types.Type
	// captures read the fields and outer parameters that the body uses, in the scope of the caller.
	captures                     []node
	parameterTypes, captureTypes []types.Type
	volatile                     bool
}

// A lambdaScope is a lambda whose body is being checked.
type lambdaScope struct {
	*lambda
	outer      *lambdaScope
	numbers    []uint64
	parameters []operand
}

// variable reads a parameter or capture of the innermost lambda.
type variable int

func (x variable) eval(r *run, _ []byte) column { return r.variables[x] }

// capture returns v as a variable if it reads a column from outside all lambdas. s may be nil.
func (s *lambdaScope) capture(v operand) operand {
	if s != nil {
		switch v.node.(type) {
		case *reference, *parameter:
			return s.addCapture(s.outer.capture(v))
		}
	}
	return v
}

// addCapture makes an operand of the enclosing scope available in s.
func (s *lambdaScope) addCapture(v operand) operand {
	field, isField := v.node.(*reference)
	i := slices.IndexFunc(s.captures, func(n node) bool {
		other, ok := n.(*reference)
		return n == v.node || ok && isField && other.ref.Record == field.ref.Record && other.ref.Column == field.ref.Column
	})
	if i < 0 {
		i = len(s.captures)
		s.captures = append(s.captures, v.node)
		s.captureTypes = append(s.captureTypes, v.typ)
	}
	v.node = variable(len(s.numbers) + i)
	return v
}

// resolve finds the innermost parameter with a number.
func (s *lambdaScope) resolve(number uint64) (v operand, ok bool) {
	if s == nil {
		return v, false
	}
	if i := slices.Index(s.numbers, number); i >= 0 {
		p := s.parameters[i]
		return operand{node: variable(i), typ: p.typ, optional: p.optional, sensitive: p.sensitive}, true
	}
	v, ok = s.outer.resolve(number)
	if !ok {
		return v, false
	}
	return s.addCapture(v), true
}

// parameterNumber returns the n of sql_parameter(n), and 0 for any other expression.
func parameterNumber(e ast.Expr) uint64 {
	if call, ok := e.(*ast.Call); ok && call.Name.Name == "sql_parameter" && len(call.Args) == 1 {
		if literal, ok := call.Args[0].(*ast.Literal); ok {
			return literal.Int
		}
	}
	return 0
}

func (c *checker) lambdaParameter(e *ast.Call) operand {
	v, ok := c.lambda.resolve(parameterNumber(e))
	if !ok {
		return c.report(e.Where(), fault.ExprPlace, "no enclosing lambda has this parameter", "")
	}
	return v
}

// lambdaOf checks the last argument of a call. The lambda may omit the parameters after the required ones.
func (c *checker) lambdaOf(e *ast.Call, required int, parameters ...operand) (_ *lambda, body operand) {
	written, ok := e.Args[len(e.Args)-1].(*ast.Call)
	if !ok || written.Name.Name != "sql_lambda" || len(written.Args) <= required || len(written.Args) > len(parameters)+1 {
		return nil, c.wrongArguments(e)
	}
	s := &lambdaScope{lambda: &lambda{}, outer: c.lambda, parameters: parameters}
	for i, declared := range written.Args[:len(written.Args)-1] {
		if parameterNumber(declared) == 0 {
			return nil, c.wrongArguments(e)
		}
		s.numbers = append(s.numbers, parameterNumber(declared))
		s.parameterTypes = append(s.parameterTypes, parameters[i].typ)
	}
	c.lambda = s
	body = c.expr(written.Args[len(written.Args)-1])
	c.lambda = s.outer
	body.bad = !c.typed(body)
	s.body, s.result, s.volatile = body.node, body.typ, c.volatile
	return s.lambda, body
}

// let checks sql_let(value, lambda), which applies the lambda to the value.
func (c *checker) let(e *ast.Call) operand {
	if len(e.Args) != 2 {
		return c.wrongArguments(e)
	}
	value := c.expr(e.Args[0])
	if !c.typed(value) {
		return bad(e.Where())
	}
	f, body := c.lambdaOf(e, 1, value)
	v := c.derived(body.typ, &let{value.node, f}, value, body)
	v.optional = body.optional
	return v
}

// listLambda checks a call with a list and a lambda. sql_list_reduce may have an initial value between them.
func (c *checker) listLambda(e *ast.Call) operand {
	reduces := e.Name.Name == "sql_list_reduce"
	if len(e.Args) != 2 && (len(e.Args) != 3 || !reduces) {
		return c.wrongArguments(e)
	}
	args := c.exprs(e.Args[:len(e.Args)-1])
	if !c.all(args...) {
		return bad(e.Where())
	}
	list := args[0]
	if !list.typ.IsList() {
		return c.wrongArguments(e)
	}

	// The parameters are the accumulator of a reduction, the element, and optionally its position.
	element := operand{typ: list.typ.Item(), optional: list.typ.Scalar == types.List, sensitive: list.sensitive}
	parameters := []operand{element, {typ: types.Of(types.I64)}}
	if reduces {
		accumulator := c.derived(element.typ, nil, args...)
		accumulator.optional = true
		if len(args) > 1 {
			accumulator.typ = args[1].typ
		}
		parameters = slices.Insert(parameters, 0, accumulator)
	}
	f, body := c.lambdaOf(e, len(parameters)-1, parameters...)
	if body.bad {
		return body
	}

	x := &listLambda{site: newSite("", types.ListOf(body.typ), args), lambda: f, work: (*lambdaRun).transform}
	want := body.typ
	switch {
	case reduces:
		x.result, x.work, want = body.typ, (*lambdaRun).reduce, parameters[0].typ
	case e.Name.Name == "sql_list_filter":
		x.result, x.work, want = types.ListOf(element.typ), (*lambdaRun).filter, boolType
	case len(f.captures) > 0 && (textual(body.typ.Scalar) || body.typ.IsNested()):
		c.expectGrowth(rarity) // each element can repeat a captured value
	}
	if !body.typ.Equal(want) {
		return c.wrongArguments(e)
	}
	v := c.derived(x.result, x, append(args, body)...)
	v.optional = list.optional || reduces
	v.bad = !c.listFits(e.Where(), x.result)
	return v
}
