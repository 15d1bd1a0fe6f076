// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// The functions in this file build expressions from arguments that already have the right types.
// Package scalar checks and converts the arguments that users write.

// Read returns the value of a column.
func Read(column *Column) *Expr { return &Expr{Op: OpColumn, Type: column.Type, Column: column} }

// ReadAll returns the values of some columns.
func ReadAll(columns []*Column) []*Expr { return mapAll(columns, Read) }

// Null returns the null of a type.
func Null(t Type) *Expr { return &Expr{Op: OpNull, Type: t.OrNull()} }

// Argument returns the argument of the query with an index.
func Argument(index int, t Type) *Expr {
	return &Expr{Op: OpArgument, Type: t.OrNull(), Int: int64(index)}
}

// Integer returns a BIGINT literal.
func Integer(n int64) *Expr { return &Expr{Op: OpLiteral, Type: TypeOf(types.I64), Int: n} }

// String returns a VARCHAR literal.
func String(s string) *Expr { return &Expr{Op: OpLiteral, Type: TypeOf(types.String), Text: s} }

// Bool returns TRUE or FALSE.
func Bool(value bool) *Expr {
	e := &Expr{Op: OpLiteral, Type: TypeOf(types.Bool)}
	if value {
		e.Int = 1
	}
	return e
}

// Operation returns an expression of type t that is also optional or sensitive if an argument is.
func Operation(op Op, t Type, args ...*Expr) *Expr {
	for _, arg := range args {
		t.Optional = t.Optional || arg.Type.Optional
		t.Sensitive = t.Sensitive || arg.Type.Sensitive
	}
	return &Expr{Op: op, Type: t, Args: args}
}

// Compare returns a comparison.
func Compare(op Op, x, y *Expr) *Expr {
	e := Operation(op, TypeOf(types.Bool), x, y)
	e.Type.Optional = e.Type.Optional && op != OpNotDistinct
	return e
}

// And returns the conjunction of any number of conditions.
func And(conditions ...*Expr) *Expr { return logic(OpAnd, conditions) }

// FilterAnd is And for a filter, where null rejects a row as FALSE does. A condition that can fail is
// evaluated only for the rows for which all earlier ones are true.
func FilterAnd(conditions ...*Expr) *Expr {
	guards := 0 // the number of conditions before the last one that can fail
	for i, condition := range conditions {
		if condition.CanFail() {
			guards = i
		}
	}
	var parts []*Expr
	for i, condition := range conditions {
		switch {
		case i >= guards || !condition.Type.Optional:
			parts = append(parts, condition)
		case condition.Contains(func(part *Expr) bool { return part.Op == OpCall || part.Fallible }):
			parts = append(parts, Coalesce(condition, Bool(false)))
		default: // cheap to repeat, and a source can still skip rows by it
			parts = append(parts, condition, IsNotNull(condition))
		}
	}
	return And(parts...)
}

// Or returns the disjunction of any number of conditions.
func Or(conditions ...*Expr) *Expr { return logic(OpOr, conditions) }

func logic(op Op, conditions []*Expr) *Expr {
	switch len(conditions) {
	case 0:
		return Bool(op == OpAnd)
	case 1:
		return conditions[0]
	}
	return Operation(op, TypeOf(types.Bool), conditions...)
}

// Not returns the negation of a condition.
func Not(condition *Expr) *Expr { return Operation(OpNot, TypeOf(types.Bool), condition) }

// IsNull returns `x IS NULL`.
func IsNull(x *Expr) *Expr {
	e := Operation(OpIsNull, TypeOf(types.Bool), x)
	e.Type.Optional = false
	return e
}

// IsNotNull returns `x IS NOT NULL`.
func IsNotNull(x *Expr) *Expr { return Not(IsNull(x)) }

// Case returns a CASE. args has pairs of a condition and a result, followed by the default.
func Case(args ...*Expr) *Expr {
	last := args[len(args)-1]
	if len(args) == 1 {
		return last
	}
	e := Operation(OpCase, args[1].Type, args...)
	e.Type.Optional = last.Type.Optional
	for i := 1; i < len(args); i += 2 {
		e.Type.Optional = e.Type.Optional || args[i].Type.Optional
	}
	return e
}

// OnlyIf returns x where a condition holds, and null elsewhere.
func OnlyIf(condition, x *Expr) *Expr { return Case(condition, x, Null(x.Type)).WrittenAs(x) }

// Coalesce returns the first of its arguments that is not null.
func Coalesce(args ...*Expr) *Expr {
	e := Operation(OpCoalesce, args[0].Type, args...)
	e.Type.Optional = !slices.ContainsFunc(args, func(arg *Expr) bool { return !arg.Type.Optional })
	return e
}

// Shift returns the time t plus ns nanoseconds.
func Shift(t *Expr, ns int64) *Expr {
	if ns == 0 {
		return t
	}
	e := Operation(OpShift, t.Type, t)
	e.Int = ns
	return e
}

// NotNull returns x with a type that is not optional. A row in which x is null fails.
func NotNull(x *Expr) *Expr {
	if !x.Type.Optional {
		return x
	}
	e := Operation(OpCall, x.Type, x)
	e.Text = "not_null"
	e.Type.Optional = false
	return e
}

// MaxTextPrefix is the greatest length of a TextPrefix, in code points. A join can sort such values.
const MaxTextPrefix = 256

// TextPrefix returns the first code points of a text.
func TextPrefix(text *Expr, length int64) *Expr {
	e := Operation(OpCall, TypeOf(types.String), text, Integer(length))
	e.Text = "left"
	return e
}

// IsTextPrefix reports whether e is a TextPrefix of at most MaxTextPrefix code points.
func (e *Expr) IsTextPrefix() bool {
	if e.Op != OpCall || e.Text != "left" {
		return false
	}
	length := e.Args[1]
	return length.IsInteger() && length.Int >= 0 && length.Int <= MaxTextPrefix
}
