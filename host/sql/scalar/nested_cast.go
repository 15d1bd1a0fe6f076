// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/nested"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A cast of a nested value is taken apart into casts of its scalars, so those follow the ordinary rules.
// For example, CAST(list AS BIGINT[]) becomes list_transform(list, lambda x: CAST(x AS BIGINT)).

// castNested converts from or to a nested type or JSON. It returns nil for other conversions.
func (b *Builder) castNested(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	convertPart := func(part *plan.Expr, i int) *plan.Expr { return b.Fold(b.convert(part, partType(to, i), try)) }
	switch from := x.Type; {
	case isJSON(to) && isVarchar(from) && try:
		return asJSON(b.SafeCall("sql_try_cast_to_json", x))
	case isJSON(to) && isVarchar(from):
		return asJSON(b.Call("sql_cast_to_json", x))
	case isJSON(to):
		return b.toJSON(x)
	case isJSON(from) && !isVarchar(to) && try:
		return b.fromJSON(x, to, nested.StrictSpelling)
	case isJSON(from) && !isVarchar(to):
		return b.fromJSON(x, to, nested.StrictSpelling|nested.RejectMismatch|nested.RejectUnknown)
	case from.IsNested() && isVarchar(to):
		return b.nestedText(x)
	case isVarchar(from) && to.IsList() && isJSON(to.Element()):
		// Unlike in a cast from JSON, an element that is null remains a value.
		return b.let(b.convert(x, jsonType, try), func(doc *plan.Expr) *plan.Expr {
			return plan.OnlyIf(plan.IsNotNull(b.convert(doc, to, try)), b.index(doc, plan.String("$[*]")))
		})
	case isVarchar(from) && to.IsNested():
		parts := b.Call("sql_cast_from_text", x, plan.Null(withStringParts(to)), plan.Bool(try))
		return b.withListKind(b.mapParts(parts, convertPart), to, try)
	case from.IsList() && to.IsList(), x.Is(types.Map) && to.Scalar == types.Map:
		return b.withListKind(b.mapParts(x, convertPart), to, try)
	case x.Is(types.Struct) && to.Scalar == types.Struct:
		return b.castStruct(x, to, convertPart)
	case x.Is(types.Struct) && to.Scalar == types.Map && !from.IsTuple():
		return b.withMembers(x, func(members []*plan.Expr) *plan.Expr {
			return b.makeMap(b.stringList(memberNames(from)), b.list(mapIndexed(members, convertPart)...))
		})
	}
	return nil
}

// A partFunc maps member i of a struct, or any element of a list or map, for which i is 0.
type partFunc = func(part *plan.Expr, i int) *plan.Expr

func partType(t plan.Type, i int) plan.Type {
	if t.Scalar == types.Struct {
		return t.Member(i)
	}
	return t.Element()
}

func mapIndexed(parts []*plan.Expr, change partFunc) (changed []*plan.Expr) {
	for i, part := range parts {
		changed = append(changed, change(part, i))
	}
	return changed
}

// mapParts changes each member, element or value of x. It changes the arguments of a short
// constructor in place, so that literals stay literals.
func (b *Builder) mapParts(x *plan.Expr, change partFunc) *plan.Expr {
	const shortList = 16
	changeElement := func(element *plan.Expr) *plan.Expr { return change(element, 0) }
	switch {
	case x.Is(types.Struct):
		return b.withMembers(x, func(members []*plan.Expr) *plan.Expr {
			return b.structOf(memberNames(x.Type), mapIndexed(members, change))
		})
	case x.Is(types.Map):
		return b.let(x, func(x *plan.Expr) *plan.Expr {
			values := b.transform(b.keepingElements("map_values", x), changeElement)
			return refined(b.SafeCall("sql_map_with_values", x, values), values.Type)
		})
	case (isCall(x, "vec") || isCall(x, "sql_list")) && len(x.Args) <= shortList:
		element := x.Type.Element()
		changed := x.MapArgs(func(arg *plan.Expr) *plan.Expr { return changeElement(refined(arg, element)) })
		return b.keepingElements("sql_list", changed.Args...)
	}
	return b.transform(x, changeElement)
}

func isCall(x *plan.Expr, name string) bool { return x.Op == plan.OpCall && x.Text == name }

// withListKind completes a cast whose parts are converted. A cast to an array only checks the length,
// and returns a LIST, because NSPL's arrays cannot hold nulls.
func (b *Builder) withListKind(x *plan.Expr, to plan.Type, try bool) *plan.Expr {
	switch {
	case to.Scalar == types.Array:
		return mayFail(b.keepingElements("sql_cast_to_array", x, plan.Integer(int64(to.Dims[0])), plan.Bool(try)), !try)
	case !x.Is(to.Scalar) && expr.ConvertsList(x.Type.Type, to.Type):
		return mayFail(refined(conversion(x, to, try), to), to.Scalar == types.Vec)
	}
	return x
}

// withStringParts returns a type of the same kind as t whose members or elements are strings.
func withStringParts(t plan.Type) plan.Type {
	part := plan.TypeOf(types.String)
	switch t.Scalar {
	case types.Struct:
		return plan.StructOf(memberNames(t), slices.Repeat([]plan.Type{part}, len(t.Members)))
	case types.Map:
		return plan.MapOf(part)
	}
	return plan.ListOf(part)
}

// castStruct matches members by name, or by position if a side is a tuple. Missing members are null.
func (b *Builder) castStruct(x *plan.Expr, to plan.Type, convert partFunc) *plan.Expr {
	from := x.Type
	byPosition := from.IsTuple() || to.IsTuple()
	shared := slices.ContainsFunc(to.Members, func(m types.Member) bool { return from.MemberIndex(m.Name) >= 0 })
	if byPosition && len(from.Members) != len(to.Members) || !byPosition && !shared {
		b.Fail(fault.SQLType, TypeName(from)+" cannot be converted to "+TypeName(to),
			"structs must share the name of a member, and a tuple must have as many members as the other side")
	}
	return b.withMembers(x, func(members []*plan.Expr) *plan.Expr {
		if !byPosition {
			byName := slices.Repeat([]*plan.Expr{b.Null()}, len(to.Members))
			for i, m := range to.Members {
				if source := from.MemberIndex(m.Name); source >= 0 {
					byName[i] = members[source]
				}
			}
			members = byName
		}
		return b.structOf(memberNames(to), mapIndexed(members, convert))
	})
}

// nestedText returns the text of a nested value, as DuckDB prints it.
func (b *Builder) nestedText(x *plan.Expr) *plan.Expr {
	return b.SafeCall("sql_nested_to_text", b.mapParts(x, func(part *plan.Expr, _ int) *plan.Expr {
		text := b.Cast(part, plan.TypeOf(types.String))
		if part.Type.IsNested() || isNumber(part) || isJSON(part.Type) && isList(x) {
			return text
		}
		return b.SafeCall("sql_quote_part", text)
	}))
}

// DistinguishingText returns a text that differs between equal values that are not identical, such as 0 and -0,
// or 1 month and 30 days. It returns nil if the type of x has no such values.
func (b *Builder) DistinguishingText(x *plan.Expr) *plan.Expr {
	switch {
	case x.Type.Scalar.Float(), x.Is(types.Interval):
		return plan.Operation(plan.OpCast, plan.TypeOf(types.String), x)
	case !x.Type.IsNested(), !x.Type.Has(types.F32, types.F64, types.Interval):
		return nil
	}
	return b.SafeCall("sql_nested_to_text", b.mapParts(x, func(part *plan.Expr, _ int) *plan.Expr {
		return cmp.Or(b.DistinguishingText(part), plan.String(""))
	}))
}

func sameType(x, y plan.Type) bool { return x.Identical(y) }

// commonNestedType is CommonType for two different types, if they are nested or one is JSON.
func (b *Builder) commonNestedType(x, y plan.Type) (_ plan.Type, ok bool) {
	switch {
	case !isJSON(x) && !isJSON(y):
		return combineParts(x, y, b.CommonType)
	case isVarchar(x) || isVarchar(y): // DuckDB fails on text that is not JSON
		return plan.TypeOf(types.String), true
	}
	return jsonType, true
}

// A combineFunc returns the type to which two others convert, if there is one.
type combineFunc = func(x, y plan.Type) (_ plan.Type, ok bool)

// comparingJSON adapts a rule for comparisons, in which JSON converts to a number or boolean on the other side.
func comparingJSON(combine combineFunc) combineFunc {
	return func(x, y plan.Type) (plan.Type, bool) {
		for _, t := range []plan.Type{x, y} {
			switch {
			case !isJSON(x) && !isJSON(y), isNullType(t):
			case t.Scalar == types.Decimal:
				return plan.Type{Type: decimalType(decimal.MaxPrecision, int(t.Scale))}, true
			case isNumberType(t), t.Scalar == types.Bool:
				return t, true
			}
		}
		return combine(x, y)
	}
}

// combineParts returns the type whose parts combine those of two nested types of one kind.
func combineParts(x, y plan.Type, combine combineFunc) (_ plan.Type, ok bool) {
	switch {
	case x.IsList() && y.IsList():
		element, ok := combine(x.Element(), y.Element())
		return plan.ListOf(element), ok
	case x.Scalar == types.Map && y.Scalar == types.Map:
		value, ok := combine(x.Element(), y.Element())
		return plan.MapOf(value), ok
	case x.Scalar != types.Struct || y.Scalar != types.Struct:
		return x, false
	case x.IsTuple():
		x, y = y, x
	}

	// The result has the members of x, and then the other members of y. A tuple matches by position.
	byPosition := y.IsTuple()
	if byPosition && len(x.Members) != len(y.Members) {
		return x, false
	}
	names, members := memberNames(x), memberTypes(x)
	for i, m := range y.Members {
		at := i
		if !byPosition {
			at = x.MemberIndex(m.Name)
		}
		if at < 0 {
			names = append(names, m.Name)
			members = append(members, y.Member(i))
			continue
		}
		members[at], ok = combine(members[at], y.Member(i))
		if !ok {
			return x, false
		}
	}
	return plan.StructOf(names, members), true
}
