// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

var nsplOperators = map[plan.Op]ast.Op{
	plan.OpAnd: ast.OpAnd, plan.OpOr: ast.OpOr, plan.OpNot: ast.OpNot, plan.OpNeg: ast.OpNeg,
	plan.OpEq: ast.OpEq, plan.OpNe: ast.OpNe, plan.OpLt: ast.OpLt, plan.OpLe: ast.OpLe, plan.OpGt: ast.OpGt,
	plan.OpGe: ast.OpGe, plan.OpAdd: ast.OpAdd, plan.OpSub: ast.OpSub, plan.OpMul: ast.OpMul, plan.OpDiv: ast.OpDiv,
	plan.OpMod: ast.OpMod,
}

// floatKernels replace the operators of NSPL, which fail a row whose result is NaN or infinite.
var floatKernels = map[plan.Op]string{
	plan.OpAdd: "sql_add", plan.OpSub: "sql_subtract", plan.OpMul: "sql_multiply", plan.OpDiv: "sql_divide",
	plan.OpMod: "sql_remainder",
}

// lazyKernels replace the operations of NSPL that evaluate all their arguments, if one can fail.
var lazyKernels = map[plan.Op]string{plan.OpAnd: "sql_and", plan.OpOr: "sql_or", plan.OpCoalesce: "sql_coalesce"}

// NSPL translates an expression. It calls column for each read of a column. The result has the type of e,
// and is optional only if e is.
func (b *Builder) NSPL(e *plan.Expr, column func(*plan.Column) ast.Expr) ast.Expr {
	if e.Op == plan.OpColumn {
		return column(e.Column)
	}
	if e.Op == plan.OpEnum {
		return b.NSPL(e.Args[0], column)
	}
	b.rejectDistantConstant(e)
	e = b.withoutDateCasts(e)
	if _, compares := e.Op.Mirror(); compares || e.Op == plan.OpIn {
		if needsOrdinals(e) {
			e = e.MapArgs(func(arg *plan.Expr) *plan.Expr { return b.Fold(ordinal(arg)) })
		}
	}
	args := make([]ast.Expr, len(e.Args))
	for i, arg := range e.Args {
		args[i] = b.NSPL(arg, column)
	}
	return nsplOperation(e, args)
}

// nsplOperation translates the operation of e, given the translations of its arguments.
func nsplOperation(e *plan.Expr, args []ast.Expr) ast.Expr {
	switch {
	case lazyKernels[e.Op] != "" && slices.ContainsFunc(e.Args[1:], needsGuard):
		return nsplCall(lazyKernels[e.Op], args...)
	case floatKernels[e.Op] != "" && e.Args[0].Type.Scalar.Float():
		return nsplCall(floatKernels[e.Op], args...)
	}
	switch e.Op {
	case plan.OpNull:
		return nsplNull(e.Type.Type)
	case plan.OpLiteral:
		return nsplLiteral(e)
	case plan.OpAnd, plan.OpOr, plan.OpAdd, plan.OpSub, plan.OpMul, plan.OpDiv, plan.OpMod:
		return nsplChain(nsplOperators[e.Op], args)
	case plan.OpNot, plan.OpNeg:
		return &ast.Unary{Op: nsplOperators[e.Op], X: args[0]}
	case plan.OpIsNull:
		return nsplCall("is_null", args...)
	case plan.OpIn:
		return nsplIn(e.Args[0].Type.Type, args)
	case plan.OpCase:
		return nsplCase(e.Type, args)
	case plan.OpCoalesce:
		return nsplCall("coalesce", args...)
	case plan.OpCast, plan.OpTryCast:
		if e.Is(types.Date) && e.Args[0].Is(types.Date) { // see RecastDate
			return args[0]
		}
		return nsplCast(args[0], e.Args[0].Type.Type, e.Type.Type, e.Op == plan.OpTryCast)
	case plan.OpShift:
		return nsplCall("date_add", nsplString("nanosecond"), nsplInteger(e.Int), args[0])
	case plan.OpNow:
		if !e.Volatile {
			return nsplCall("sql_query_time")
		}
		return nsplCall("now")
	case plan.OpArgument:
		return nsplCall("sql_argument", nsplInteger(e.Int), nsplNull(e.Type.Type))
	case plan.OpCall:
		return nsplCall(e.Text, args...)
	case plan.OpLambda, plan.OpParameter:
		return lambdaNSPL(e, args)
	}
	return nsplComparison(e.Op, e.Args[0].Type.Type, args[0], args[1])
}

// needsGuard reports whether x can fail, even if only by an overflow.
func needsGuard(x *plan.Expr) bool {
	return x.Contains(func(e *plan.Expr) bool {
		return e.Fallible || (e.Op == plan.OpAdd || e.Op == plan.OpSub || e.Op == plan.OpMul) && !e.Type.Scalar.Float()
	})
}

func nsplCall(name string, args ...ast.Expr) ast.Expr {
	return &ast.Call{Name: ast.Ident{Name: ident.Name(name)}, Args: args}
}

func nsplString(s string) ast.Expr { return &ast.Literal{Kind: ast.LiteralString, Text: s} }

func nsplInteger(n int64) ast.Expr {
	digits := strconv.FormatInt(n, 10)
	switch {
	case n == math.MinInt64:
		return ast.NewCast(nsplString(digits), integerType)
	case n < 0:
		return &ast.Unary{Op: ast.OpNeg, X: nsplInteger(-n)}
	default:
		return &ast.Literal{Kind: ast.LiteralInt, Int: uint64(n), Text: digits}
	}
}

func nsplNull(t types.Type) ast.Expr {
	null := &ast.Literal{Kind: ast.LiteralNull}
	switch {
	case t.Scalar == types.Array: // no cast names it
		return nsplCall("first", nsplNull(types.ListOf(t)))
	case t.IsNested():
		return ast.NewCast(null, t)
	}
	return nsplCall("sql_null", ast.NewCast(null, t))
}

func nsplLiteral(e *plan.Expr) ast.Expr {
	switch t := e.Type.Type; {
	case e.Is(types.Bool):
		return &ast.Literal{Kind: ast.LiteralBool, Bool: e.Int != 0}
	case e.Is(types.String):
		return nsplString(e.Text)
	case e.Is(types.Bytes):
		return nsplCall("hex_decode", nsplString(e.Text))
	case e.Is(types.I64):
		return nsplInteger(e.Int)
	case e.IsInteger():
		return ast.NewCast(nsplString(strconv.FormatInt(e.Int, 10)), t)
	case isFiniteLiteral(e):
		return ast.NewCast(nsplString(e.Text), t)
	case t.Scalar.Float():
		return nsplCast(nsplString(e.Text), stringType, t, false)
	}
	return timeLiteral(e)
}

// isFiniteLiteral reports whether e is a numeric literal other than nan and inf.
func isFiniteLiteral(e *plan.Expr) bool {
	return e.Op == plan.OpLiteral && isNumber(e) && !strings.Contains(e.Text, "n")
}

func nsplCast(x ast.Expr, from, to types.Type, try bool) ast.Expr {
	var cast ast.Expr = ast.NewCast(x, to)
	if try {
		cast = (*ast.TryCast)(ast.NewCast(x, to))
	}
	if expr.NeedsSQLCast(from, to) {
		return nsplCall("sql_cast", cast)
	}
	return cast
}

// nsplChain joins operands as a balanced tree, which stays within the parser's limit on depth.
func nsplChain(op ast.Op, operands []ast.Expr) ast.Expr {
	if len(operands) == 1 {
		return operands[0]
	}
	middle := (len(operands) + 1) / 2
	return &ast.Binary{Op: op, X: nsplChain(op, operands[:middle]), Y: nsplChain(op, operands[middle:])}
}

func nsplCase(t plan.Type, args []ast.Expr) ast.Expr {
	// The results of NSPL's CASE cannot be a VEC or an ARRAY, so those are wrapped in a LIST.
	wrapped := t.IsList() && !t.IsComposite()
	result := func(x ast.Expr) ast.Expr {
		if wrapped {
			return nsplCall("list_of", x)
		}
		return x
	}
	c := &ast.Case{Else: result(args[len(args)-1])}
	for i := 0; i+1 < len(args); i += 2 {
		c.Whens = append(c.Whens, ast.When{Match: args[i], Then: result(args[i+1])})
	}
	switch {
	case !wrapped:
		return c
	case t.Optional:
		return nsplCall("first", c)
	}
	return nsplCall("not_null", nsplCall("first", c))
}

// needsOrdinals reports whether a comparison or IN would have another result in NSPL, where booleans have
// no order, and NaN is neither equal to nor greater than anything.
func needsOrdinals(e *plan.Expr) bool {
	x, isOrder := e.Args[0], e.Op >= plan.OpLt && e.Op <= plan.OpGe
	switch {
	case !x.Type.Scalar.Float():
		return x.Is(types.Bool) && isOrder
	case e.Op == plan.OpGt, e.Op == plan.OpGe:
		return !isFiniteLiteral(x)
	}
	return slices.ContainsFunc(e.Args[1:], func(y *plan.Expr) bool { return !isFiniteLiteral(y) })
}

// ordinal maps a float or a boolean to an integer with the same order. It returns other values unchanged.
func ordinal(x *plan.Expr) *plan.Expr {
	switch {
	case x.Is(types.Bool):
		return conversion(x, plan.TypeOf(types.I64), false)
	case x.Type.Scalar.Float():
		e := plan.Operation(plan.OpCall, plan.TypeOf(types.I64), x)
		e.Text = "sql_ordinal"
		return e
	}
	return x
}

// comparisonKey returns the scalar by which x, a value of type t, is compared. It returns nil if NSPL
// compares and orders the type itself.
func comparisonKey(x ast.Expr, t types.Type) ast.Expr {
	if t.Scalar == types.Bytes {
		return x
	}
	return nestedKey(x, t)
}

func nsplComparison(op plan.Op, t types.Type, x, y ast.Expr) ast.Expr {
	key := comparisonKey(x, t)
	if key != nil {
		x, y = key, comparisonKey(y, t)
	}
	switch {
	case op == plan.OpNotDistinct:
		return &ast.Distinct{X: x, Y: y, Not: true}
	case key == nil, op == plan.OpEq, op == plan.OpNe:
		return &ast.Binary{Op: nsplOperators[op], X: x, Y: y}
	case op == plan.OpGt, op == plan.OpLe:
		x, y = y, x
	}
	less := nsplCall("sql_less", x, y)
	if op == plan.OpLe || op == plan.OpGe {
		return &ast.Unary{Op: ast.OpNot, X: less}
	}
	return less
}

// nsplIn translates OpIn for values of type t. The elements of NSPL's IN cannot be calls.
func nsplIn(t types.Type, args []ast.Expr) ast.Expr {
	native := true
	for i, arg := range args {
		args[i] = cmp.Or(comparisonKey(arg, t), arg)
		if _, isCall := args[i].(*ast.Call); isCall && i > 0 {
			native = false
		}
	}
	if native {
		return &ast.In{X: args[0], List: args[1:]}
	}
	return nsplCall("sql_in", args...)
}
