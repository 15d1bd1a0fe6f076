// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/sqlfunc"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// maxFoldedBytes is the longest string that folding writes into a plan.
const maxFoldedBytes = 1 << 10

// Fold returns a scalar constant as an OpLiteral or OpNull. It returns anything else unchanged, also a
// constant that fails or is expensive.
func (b *Builder) Fold(x *plan.Expr) *plan.Expr {
	folded, _ := b.fold(x)
	return folded
}

// fold is Fold, and also reports whether x is a constant that fails.
func (b *Builder) fold(x *plan.Expr) (_ *plan.Expr, fails bool) {
	folded, failure := b.evaluate(x)
	return folded, failure.Kind != 0 && failure.Kind != expr.Unavailable
}

// evaluate is Fold, and also returns the failure of a constant. Its Kind is zero if there is none.
func (b *Builder) evaluate(x *plan.Expr) (*plan.Expr, expr.Failure) {
	if x.Op == plan.OpLiteral || x.Op == plan.OpNull || !x.Type.IsScalar() || x.Contains(variesAtRunTime) {
		return x, expr.Failure{}
	}
	if b.roundsProducts() && !isPadded(x) && b.MayOverflow(x) { // a literal would lose the exact product
		return x, expr.Failure{}
	}
	checked, errs := b.check(x)
	if len(errs) > 0 { // it reads the parameter of an enclosing lambda
		return x, expr.Failure{}
	}
	scratch := expr.NewMeteredScratch(&foldingMeter{statement: &b.foldingCost})
	result := expr.Compile(checked).Eval(&expr.Env{Rows: 1, Scratch: scratch})
	defer result.Array.Release()
	if result.Failed.Len() > 0 {
		return x, result.Failed.Rows[0]
	}
	if text, ok := result.Array.(array.BinaryLike); ok && text.ValueLen(0) > maxFoldedBytes {
		return x, expr.Failure{}
	}
	literal := literalOf(result.Array, plan.Type{Type: x.Type.Type, Logical: x.Type.Logical})
	if literal == nil || len(literal.Text) > maxFoldedBytes {
		return x, expr.Failure{}
	}
	return literal.WrittenAs(x), expr.Failure{}
}

// variesAtRunTime reports whether an operation depends on more than its arguments.
func variesAtRunTime(e *plan.Expr) bool {
	if e.Op == plan.OpCall && (strings.HasPrefix(e.Text, ast.UDFPrefix) || e.Text == "lookup_hash_map") {
		return true
	}
	if e.Op == plan.OpCall && e.Text == expr.CatalogKernel {
		return true
	}
	return e.Op == plan.OpColumn || e.Op == plan.OpNow || e.Op == plan.OpArgument || e.Op == plan.OpEnum || e.Volatile
}

// literalOf returns the first of some values of type t, or nil if no literal spells it.
func literalOf(values arrow.Array, t plan.Type) *plan.Expr {
	e := &plan.Expr{Op: plan.OpLiteral, Type: t}
	switch s := t.Scalar; {
	case values.IsNull(0):
		return plan.Null(t)
	case s == types.Bool:
		return plan.Bool(values.(*array.Boolean).Value(0))
	case s == types.F32:
		return floatLiteral(float64(values.(*array.Float32).Value(0)), s)
	case s == types.F64:
		return floatLiteral(values.(*array.Float64).Value(0), s)
	case s == types.Decimal:
		e.Text = string(decimal.AppendRow(nil, values.Data(), 0))
	case s == types.String:
		e.Text = strings.Clone(values.ValueStr(0))
	case s == types.Bytes:
		e.Text = hex.EncodeToString(values.(*array.Binary).Value(0))
	case s.Integer():
		n, err := strconv.ParseInt(values.ValueStr(0), 10, 64)
		if err != nil {
			return nil
		}
		e.Int = n
	default:
		return foldedTime(values, t)
	}
	return e
}

func floatLiteral(f float64, s types.Scalar) *plan.Expr {
	return &plan.Expr{Op: plan.OpLiteral, Type: plan.TypeOf(s), Text: string(sqlfunc.AppendFloat(nil, f, s.Bits()))}
}

// literalText returns the value of an argument that must be a constant string.
func (b *Builder) literalText(x *plan.Expr) string {
	x = b.Fold(x)
	if x.Op != plan.OpLiteral || !x.Is(types.String) {
		b.FailAt(x.Span, fault.SQLType, "this argument must be a string literal", "write its value in single quotes")
	}
	return x.Text
}

// literalInteger returns the value of an argument that must be a constant integer.
func (b *Builder) literalInteger(x *plan.Expr) int64 {
	x = b.Fold(x)
	if !x.IsInteger() {
		b.FailAt(x.Span, fault.SQLType, "this argument must be a constant integer", "write its value")
	}
	return x.Int
}
