// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Lambdas", []function{
		{"list_transform|array_transform|list_apply|array_apply|apply(list LIST, f LAMBDA)", listTransform,
			"The result of f for each element. A second parameter gets the position.",
			"list_transform([4, 5], lambda x, i: x * i) = [4, 10]"},
		{"list_filter|array_filter|filter(list LIST, f LAMBDA)", listFilter,
			"The elements for which f is true.", "list_filter([4, 5], lambda x: x > 4) = [5]"},
		{"list_reduce|array_reduce|reduce(list LIST, f LAMBDA, [initial ANY])", listReduce,
			"The elements combined from the left. Without an initial value, an empty list is an error.",
			"list_reduce([4, 5], lambda total, x: total + x, 100) = 109"},
		{"list_comprehension(list LIST, condition LAMBDA, f LAMBDA)", listComprehension,
			"The result of f for the elements that meet the condition, with their original positions.",
			"[i FOR x, i IN [4, 5] IF x > 4] = [2]"},
	})
}

// TakesLambda reports whether an argument of a function, counting from 0, must be a lambda.
func TakesLambda(function string, argument int) bool {
	return slices.ContainsFunc(overloadsByName[function], func(o *Overload) bool {
		return argument < len(o.Parameters) && o.Parameters[argument].Type == "LAMBDA"
	})
}

// Lambda returns a lambda with the given number of parameters, as an argument for a function. others
// are the arguments that are not lambdas, of which the first is the list. body may be called twice.
func (b *Builder) Lambda(
	function string, others []*plan.Expr, parameters int, body func([]*plan.Expr) *plan.Expr,
) *plan.Expr {
	if !TakesLambda(function, 1) || len(others) == 0 {
		b.Fail(fault.SQLType, function+" takes no lambda here",
			"write list_transform(list, lambda x: ..), or the same with list_filter or list_reduce")
	}
	defer b.enterLambda(others...)()
	element := b.asList(others[0]).Type.Element()
	offered := []plan.Type{element, plan.TypeOf(types.I64)}
	reduces := overloadsByName[function][0].Names[0] == "list_reduce"
	if reduces {
		offered = slices.Insert(offered, 0, element.OrNull())
	}
	if most := len(offered); parameters != most && parameters != most-1 {
		b.Fail(fault.SQLType, fmt.Sprintf("the lambda of %s must have %d or %d parameters", function, most-1, most),
			"the last one is optional, and gets the position of the element")
	}
	if reduces {
		return b.reducer(offered[:parameters], others[1:], body)
	}
	return b.lambda(offered[:parameters], body)
}

// maxOuterParameters bounds the nesting of list_reduce, each level of which can bind its body twice.
const maxOuterParameters = 15

// reducer returns a lambda whose result has the type of its first parameter, the accumulator. That type
// is widened once, to hold both the start value and the result of the first step.
func (b *Builder) reducer(parameters []plan.Type, initial []*plan.Expr, body func([]*plan.Expr) *plan.Expr) *plan.Expr {
	if b.parameters > maxOuterParameters {
		b.Fail(fault.SQLLimit, fmt.Sprintf("the lambdas around list_reduce have more than %d parameters", maxOuterParameters),
			"compute the inner ones in a subquery")
	}
	if len(initial) > 0 && !isNull(initial[0]) {
		parameters[0] = b.Unify(initial[0])[0].Type.OrNull()
	}
	f := b.lambda(parameters, body)
	accumulator := b.Unify(f.Args[0], standIn(lambdaBody(f)))[0].Type.OrNull()
	if !sameType(accumulator, parameters[0]) {
		parameters[0] = accumulator
		if len(initial) == 0 {
			parameters[1] = accumulator
		}
		f = b.lambda(parameters, body)
	}
	return withBody(f, b.Cast(lambdaBody(f), accumulator))
}

// lambda numbers parameters by their depth, so lambdas that are written alike are equal.
func (b *Builder) lambda(of []plan.Type, body func([]*plan.Expr) *plan.Expr) *plan.Expr {
	var parameters []*plan.Expr
	for _, t := range of {
		b.Spend()
		b.parameters++
		parameters = append(parameters, &plan.Expr{Op: plan.OpParameter, Type: t, Int: int64(b.parameters)})
	}
	defer func() { b.parameters -= len(of) }()
	result := typedLiteral(body(slices.Clone(parameters)))
	return &plan.Expr{Op: plan.OpLambda, Type: result.Type, Args: append(parameters, result)}
}

// typedLiteral turns a string literal into a VARCHAR, and returns anything else unchanged.
func typedLiteral(x *plan.Expr) *plan.Expr {
	if isVarchar(x.Type) {
		return withLogical(x, plan.Plain)
	}
	return x
}

func lambdaBody(f *plan.Expr) *plan.Expr { return f.Args[len(f.Args)-1] }

func withBody(f, body *plan.Expr) *plan.Expr {
	last := len(f.Args) - 1
	return &plan.Expr{Op: plan.OpLambda, Type: body.Type, Args: append(f.Args[:last:last], body)}
}

// unaryLambda is lambda for one parameter.
func (b *Builder) unaryLambda(of plan.Type, body func(*plan.Expr) *plan.Expr) *plan.Expr {
	return b.lambda([]plan.Type{of}, func(parameters []*plan.Expr) *plan.Expr { return body(parameters[0]) })
}

// let returns body(x), in which x is computed once however often it is used.
func (b *Builder) let(x *plan.Expr, body func(x *plan.Expr) *plan.Expr) *plan.Expr {
	if len(x.Args) == 0 && !x.Volatile {
		return body(x)
	}
	defer b.enterLambda(x)()
	f := b.unaryLambda(x.Type, body)
	return refined(b.SafeCall("sql_let", x, f), f.Type)
}

// unlessNull is let with a result that is null where x is.
func (b *Builder) unlessNull(x *plan.Expr, body func(x *plan.Expr) *plan.Expr) *plan.Expr {
	return b.let(x, func(x *plan.Expr) *plan.Expr {
		if !x.Type.Optional {
			return body(x)
		}
		return plan.OnlyIf(plan.IsNotNull(x), body(x))
	})
}

// transform returns the list of the results of body for each element.
func (b *Builder) transform(list *plan.Expr, body func(element *plan.Expr) *plan.Expr) *plan.Expr {
	defer b.enterLambda(list)()
	return listTransform(b, []*plan.Expr{list, b.unaryLambda(list.Type.Element(), body)})
}

func listTransform(b *Builder, args []*plan.Expr) *plan.Expr {
	list, f := b.asList(args[0]), args[1]
	if lambdaBody(f).Equal(f.Args[0]) {
		return refined(list, f.Type)
	}
	return refined(b.SafeCall("sql_list_transform", list, f), f.Type)
}

func listFilter(b *Builder, args []*plan.Expr) *plan.Expr {
	f := withBody(args[1], b.Condition(lambdaBody(args[1])))
	return b.keepingElements("sql_list_filter", b.asList(args[0]), f)
}

func listReduce(b *Builder, args []*plan.Expr) *plan.Expr {
	f := args[1]
	operands := []*plan.Expr{b.castElements(b.asList(args[0]), f.Args[1].Type)}
	operands = append(operands, b.castAll(args[2:], f.Type)...)
	return refined(b.Call("sql_list_reduce", append(operands, f)...), f.Type)
}

// listComprehension maps each element to a list of one result or to null, and flattens those. Both
// lambdas have the same depth, and so number their parameters alike.
func listComprehension(b *Builder, args []*plan.Expr) *plan.Expr {
	f := slices.MaxFunc(args[1:], func(x, y *plan.Expr) int { return len(x.Args) - len(y.Args) })
	result := plan.OnlyIf(b.Condition(lambdaBody(args[1])), b.keepingElements("sql_list", lambdaBody(args[2])))
	return b.keepingElements("sql_flatten", listTransform(b, []*plan.Expr{args[0], withBody(f, result)}))
}

// lambdaNSPL translates OpLambda or OpParameter, given the translations of its arguments.
func lambdaNSPL(e *plan.Expr, args []ast.Expr) ast.Expr {
	if e.Op == plan.OpParameter {
		return nsplCall("sql_parameter", nsplInteger(e.Int))
	}
	return nsplCall("sql_lambda", args...)
}
