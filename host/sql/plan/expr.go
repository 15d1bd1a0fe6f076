// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// An Expr is a typed scalar expression with SQL's meaning. Its implicit casts are written out.
type Expr struct {
	Op   Op
	Type Type
	Args []*Expr
	// Column, Int and Text are used as Op describes.
	Column *Column
	Int    int64
	Text   string

	// Volatile means that the arguments do not determine the result of this operation. Fallible means
	// that ordinary data can make it fail. IsVolatile and CanFail also consider the arguments.
	Volatile, Fallible bool
	// Strict means that a call is null if an argument is, or that a CASE is null unless its first
	// condition holds. A rule may then evaluate it for rows that an outer join would not have matched.
	Strict bool

	// SQL is the expression as the user wrote it, possibly shortened, and Span is its place. They are
	// empty for what the compiler has added, and do not affect equality.
	SQL  string
	Span fault.Span
	// Alias is the name by which the query refers to this computed value, if SQL is its definition.
	Alias string
}

// Op is the operation of an expression.
type Op uint8

// The operations.
const (
	// OpColumn reads Column.
	OpColumn Op = iota
	// OpNull is the null of its type.
	OpNull
	// OpLiteral is a constant. An integer or BOOL is in Int, and any other value is spelled in Text.
	OpLiteral
	// OpAnd and OpOr have two or more arguments. One that can fail is evaluated only for the rows that
	// the earlier ones leave undecided.
	OpAnd
	OpOr
	OpNot
	OpIsNull
	// The comparisons have two arguments of one type. NaN equals itself and exceeds all numbers.
	OpEq
	OpNe
	OpLt
	OpLe
	OpGt
	OpGe
	// OpNotDistinct is an equality under which null equals null.
	OpNotDistinct
	// OpIn compares its first argument with the others, which are literals.
	OpIn
	// OpCase has pairs of a condition and a result, followed by the default.
	OpCase
	OpCoalesce
	// The arithmetic operators are those of NSPL. Their result is null if an argument is.
	OpAdd
	OpSub
	OpMul
	OpDiv
	OpMod
	OpNeg
	// OpCast and OpTryCast convert their argument to Type.
	OpCast
	OpTryCast
	// OpShift adds Int nanoseconds to a DATETIME.
	OpShift
	// OpNow is the time of the domain's clock. It is not volatile in a query that runs once.
	OpNow
	// OpCall calls the NSPL function or user function that Text names.
	OpCall
	// OpLambda is an argument of a call. Its arguments are its parameters, followed by its body.
	OpLambda
	// OpParameter is the parameter of an enclosing lambda that Int identifies.
	OpParameter
	// OpArgument is the argument of the query with the index Int.
	OpArgument
	// OpEnum is its argument, which was cast to the enum that Text names. It keeps constants from being compared as
	// text, and exists only until the binder has rewritten the comparisons.
	OpEnum
)

// IsEquality reports whether op is a comparison by which rows can be looked up.
func (op Op) IsEquality() bool { return op == OpEq || op == OpNotDistinct }

// Mirror returns the comparison that holds for exchanged arguments. ok is false for other operations.
func (op Op) Mirror() (mirrored Op, ok bool) {
	mirrored, ok = mirrors[op]
	return mirrored, ok
}

var mirrors = map[Op]Op{
	OpEq: OpEq, OpNe: OpNe, OpLt: OpGt, OpLe: OpGe, OpGt: OpLt, OpGe: OpLe, OpNotDistinct: OpNotDistinct,
}

// Negate returns the opposite of one of the six comparisons. ok is false for other operations.
func (op Op) Negate() (opposite Op, ok bool) {
	opposite, ok = opposites[op]
	return opposite, ok
}

var opposites = map[Op]Op{OpEq: OpNe, OpNe: OpEq, OpLt: OpGe, OpLe: OpGt, OpGt: OpLe, OpGe: OpLt}

// Is reports whether e has a type of the given kind.
func (e *Expr) Is(s types.Scalar) bool { return e.Type.Scalar == s }

// IsBool reports whether e is the literal TRUE or FALSE with the given value.
func (e *Expr) IsBool(value bool) bool {
	return e.Op == OpLiteral && e.Is(types.Bool) && (e.Int != 0) == value
}

// IsInteger reports whether e is an integer literal.
func (e *Expr) IsInteger() bool { return e.Op == OpLiteral && e.Type.Scalar.Integer() }

// Contains reports whether match holds for e or for a part of it. e may be nil.
func (e *Expr) Contains(match func(*Expr) bool) bool {
	if e == nil {
		return false
	}
	return match(e) || slices.ContainsFunc(e.Args, func(arg *Expr) bool { return arg.Contains(match) })
}

// IsVolatile reports whether two evaluations for one row can differ.
func (e *Expr) IsVolatile() bool { return e.Contains(func(part *Expr) bool { return part.Volatile }) }

// CanFail reports whether ordinary data can make e fail, so that a preceding condition must guard it.
func (e *Expr) CanFail() bool { return e.Contains(func(part *Expr) bool { return part.Fallible }) }

// HasSensitivePart reports whether e uses a sensitive value, even through leak_sensitive. e may be nil.
func (e *Expr) HasSensitivePart() bool {
	return e.Contains(func(part *Expr) bool {
		return part.Type.Sensitive || part.Op == OpColumn && part.Column.Type.Sensitive
	})
}

// ReadsNoColumn reports whether e is a constant, or depends only on volatile functions.
func (e *Expr) ReadsNoColumn() bool { return ColumnSet{}.Covers(e) }

// Exceeds reports whether e has more than limit parts. A part counts each time that it is used.
func (e *Expr) Exceeds(limit int) bool {
	return e.Contains(func(*Expr) bool {
		limit--
		return limit < 0
	})
}

// Equal reports whether two expressions compute the same in the same way. Either may be nil.
// It ignores logical types, so an expression that replaces an equal one needs TypedAs.
func (e *Expr) Equal(other *Expr) bool {
	if e == other || e == nil || other == nil {
		return e == other
	}
	return e.Op == other.Op && e.Column == other.Column && e.Int == other.Int && e.Text == other.Text &&
		slices.EqualFunc(e.Args, other.Args, (*Expr).Equal) && (e.Op == OpColumn || e.Type.Equal(other.Type.Type))
}

// TypedAs returns e with the logical types of t, whose stored type must be that of e. For example,
// ts and ts::TIMESTAMPTZ can share a column, although they are printed differently.
func (e *Expr) TypedAs(t Type) *Expr {
	if t.Logical == Untyped || e.Type.Identical(t) {
		return e
	}
	t.Optional = e.Type.Optional
	t.Sensitive = e.Type.Sensitive
	return e.With(func(e *Expr) { e.Type = t })
}

// Hash returns a number that equal expressions share. It differs between processes.
func (e *Expr) Hash() uint64 {
	type operation struct {
		op     Op
		column *Column
		number int64
		text   string
	}
	hash := maphash.Comparable(hashSeed, operation{e.Op, e.Column, e.Int, e.Text})
	for _, arg := range e.Args {
		hash = hash*31 + arg.Hash()
	}
	return hash
}

var hashSeed = maphash.MakeSeed()

// With returns a copy of e to which change has been applied. The copy shares Args with e.
func (e *Expr) With(change func(*Expr)) *Expr {
	clone := *e
	change(&clone)
	return &clone
}

// Replace substitutes the outermost parts of e for which replace does not return nil. It returns e
// itself if there is no such part.
func (e *Expr) Replace(replace func(*Expr) *Expr) *Expr {
	if replacement := replace(e); replacement != nil {
		return replacement
	}
	return e.MapArgs(func(arg *Expr) *Expr { return arg.Replace(replace) })
}

// MapArgs returns e with other arguments, or e itself if none changes.
func (e *Expr) MapArgs(change func(*Expr) *Expr) *Expr {
	args := mapAll(e.Args, change)
	if slices.Equal(args, e.Args) {
		return e
	}
	return e.With(func(e *Expr) { e.Args = args })
}

// Substitute replaces the columns that have an entry in values.
func (e *Expr) Substitute(values map[*Column]*Expr) *Expr {
	return e.Replace(func(part *Expr) *Expr { return values[part.Column] })
}

// Conjuncts splits a condition at AND. A part without SQL of its own gets that of the whole.
func (e *Expr) Conjuncts() (parts []*Expr) {
	if e.Op != OpAnd {
		return []*Expr{e}
	}
	for _, arg := range e.Args {
		parts = append(parts, arg.WrittenAs(e).Conjuncts()...)
	}
	return parts
}

// WrittenAs returns e with the SQL and place of original, unless it has its own.
func (e *Expr) WrittenAs(original *Expr) *Expr {
	if e.SQL != "" || original.SQL == "" {
		return e
	}
	return e.With(func(e *Expr) {
		e.SQL = original.SQL
		e.Span = original.Span
	})
}

// Comparison matches e as `x op y`, in the order in which accept takes the operands.
func (e *Expr) Comparison(accept func(x, y *Expr) bool) (x *Expr, op Op, y *Expr, ok bool) {
	mirrored, isComparison := e.Op.Mirror()
	switch {
	case !isComparison:
	case accept(e.Args[0], e.Args[1]):
		return e.Args[0], e.Op, e.Args[1], true
	case accept(e.Args[1], e.Args[0]):
		return e.Args[1], mirrored, e.Args[0], true
	}
	return nil, 0, nil, false
}

// Between matches a comparison whose operands each read some columns of one set, and no others.
func (e *Expr) Between(left, right ColumnSet) (x *Expr, op Op, y *Expr, ok bool) {
	return e.Comparison(func(x, y *Expr) bool {
		return left.Covers(x) && right.Covers(y) && !x.ReadsNoColumn() && !y.ReadsNoColumn()
	})
}

// Unshift splits e into a time and the nanoseconds that are added to it, which are at most MaxDuration.
func (e *Expr) Unshift() (base *Expr, ns int64) {
	for e.Op == OpShift && math.Abs(float64(ns)+float64(e.Int)) <= float64(MaxDuration) {
		ns += e.Int
		e = e.Args[0]
	}
	return e, ns
}

// ColumnName returns a name for a column that holds e.
func (e *Expr) ColumnName() string {
	if e.Op == OpColumn {
		return e.Column.Name
	}
	return "value"
}
