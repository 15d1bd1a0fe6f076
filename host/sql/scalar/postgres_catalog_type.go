// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// This file has the types of PostgreSQL's catalog. A name or "char" converts implicitly to text. An
// integer converts implicitly to an oid, and all kinds of OIDs convert to each other.

func init() {
	for logical, name := range plan.CatalogTypes {
		t := plan.Type{Type: stringType, Logical: logical}
		if logical.IsOID() {
			t.Type = integerType
		}
		pgTypes[pgType(name)] = t
	}
}

func (t pgType) isOID() bool     { return pgTypes[t].Logical.IsOID() }
func (t pgType) isInteger() bool { return t == "int2" || t == "int4" || t == "int8" }
func (t pgType) isName() bool    { return t == "name" || t == "char" }

// CatalogType returns the type of the catalog that an ast.TypeSpelling names, if it does.
func CatalogType(spelling ast.TypeSpelling) (_ plan.Type, found bool) {
	vector := plan.ListOf(pgTypes["int2"])
	switch spelling.Name {
	case "":
		return plan.Type{}, false
	case "ACLITEM", "PG_NODE_TREE":
		return pgTypes["text"], true
	case ast.InternalChar:
		return pgTypes["char"], true
	case "OIDVECTOR":
		vector = plan.ListOf(pgTypes["oid"])
		fallthrough
	case "INT2VECTOR":
		vector.Bounds = plan.Vector
		return vector, true
	case "CHAR":
		return plan.Type{}, false
	}
	t := pgTypes[pgType(strings.ToLower(spelling.Name))]
	return t, t.Logical.IsCatalog()
}

// WithoutCatalogType returns a name or "char" as text, an oid as int8, and a vector as an array that
// starts at 1. It returns other values unchanged, including those of alias types.
func WithoutCatalogType(x *plan.Expr) *plan.Expr {
	if logical := x.Type.Logical; logical.IsCatalog() && !logical.IsAlias() {
		x = withLogical(x, plan.Plain)
	}
	return withBounds(x, plan.FromOne)
}

// pgCastCatalog is pgCast for two scalars, of which one has a type of the catalog and neither is text.
func (b *Builder) pgCastCatalog(x *plan.Expr, to plan.Type) *plan.Expr {
	from, target := pgTypeOf(x.Type), pgTypeOf(to)
	switch {
	case from.isName(), target.isName():
		return b.pgInput(b.pgText(x), to)
	case target.isOID() && (from.isOID() || from.isInteger()):
		return withLogical(b.widen(x), to.Logical)
	case from.isOID() && target.isNumber():
		return b.pgCast(withLogical(x, plan.Plain), to)
	}
	b.RejectInPostgres(fmt.Sprintf("a cast from %s to %s", from, target), "")
	return nil
}

// pgCatalogInput is pgInput for a scalar type of the catalog.
func (b *Builder) pgCatalogInput(text *plan.Expr, to plan.Type) *plan.Expr {
	switch {
	case to.Logical.IsAlias():
		return b.catalogCall(string(pgTypeOf(to))+"in", text)
	case to.Logical.IsOID():
		return withLogical(b.Cast(b.pgNormalize(text, "oid"), pgTypes["int8"]), to.Logical)
	case to.Logical == plan.InternalChar:
		text = b.Fold(b.pgNormalize(text, "char"))
	}
	return withLogical(text, to.Logical)
}

// pgNormalize applies pgfunc.Normalize. An invalid literal fails the statement.
func (b *Builder) pgNormalize(text *plan.Expr, t pgType) *plan.Expr {
	if text.Op != plan.OpLiteral {
		return b.Call("sql_pg_input", text, plan.String(string(t)), plan.String(""))
	}
	normal, err := pgfunc.Normalize(text.Text, string(t), "")
	b.checkLiteral(err)
	return plan.String(normal)
}

// pgFitCatalogType is the part of a written cast or an assignment that an implicit conversion lacks. It
// cuts a name to its length, and checks the range of an OID. x has been converted from the type from.
func (b *Builder) pgFitCatalogType(x *plan.Expr, from pgType, assigned bool) *plan.Expr {
	logical := x.Type.Logical
	fitted := pgType("oid")
	switch {
	case x.Op == plan.OpNull:
		return x
	case logical == plan.Name && !b.ReadsOnlyCatalog(): // the names of objects can be longer
		fitted = "name"
	case !logical.IsOID() || !assigned && !from.element().isInteger():
		return x
	}
	return b.pgEach(x, func(x *plan.Expr) *plan.Expr {
		return b.Cast(b.pgNormalize(b.plainText(withLogical(x, plan.Plain)), fitted), pgTypes[pgTypeOf(x.Type)])
	})
}

func withBounds(x *plan.Expr, bounds plan.Bounds) *plan.Expr {
	if x.Type.Bounds == bounds {
		return x
	}
	return x.With(func(e *plan.Expr) { e.Type.Bounds = bounds })
}

// pgCastVector is a written cast from or to a vector. As in PostgreSQL, the subscripts keep their start.
func (b *Builder) pgCastVector(x *plan.Expr, to plan.Type) *plan.Expr {
	bounds := cmp.Or(to.Bounds, plan.FromZero)
	to.Bounds = plan.FromOne
	if x.Is(types.String) {
		words := b.PostgresFunction("regexp_split_to_array", b.pgText(x), plan.String(`\s+`))
		x = b.PostgresFunction("array_remove", words, plan.String(""))
	}
	return withBounds(b.pgCast(withBounds(x, plan.FromOne), to), bounds)
}

// pgVectorText returns the elements of a vector with spaces between them.
func (b *Builder) pgVectorText(x *plan.Expr) *plan.Expr {
	return b.SafeCall("join", b.transform(x, b.pgOutput), plan.String(" "))
}

// withVectorLiterals converts in place the string literals that are compared or combined with a vector.
func (b *Builder) withVectorLiterals(values []*plan.Expr) {
	vector := slices.IndexFunc(values, func(x *plan.Expr) bool { return x.Type.Bounds == plan.Vector })
	for i, x := range values {
		if vector >= 0 && isStringLiteral(x) {
			values[i] = b.pgCastVector(x, values[vector].Type)
		}
	}
}

// commonBounds returns the bounds that all values have, apart from nulls, or else plan.FromOne.
func commonBounds(values []*plan.Expr) (common plan.Bounds) {
	for _, x := range values {
		if isNull(x) {
			continue
		}
		if x.Type.Bounds == plan.FromOne {
			return plan.FromOne
		}
		common = max(common, x.Type.Bounds)
	}
	return common
}

// subscriptFunctions return subscripts of their first argument.
var subscriptFunctions = strings.Fields("array_lower array_upper array_position array_positions generate_subscripts")

// pgFromZero applies a function to an array whose subscripts start at 0.
func (b *Builder) pgFromZero(name string, args []*plan.Expr) *plan.Expr {
	fromOne := slices.Concat([]*plan.Expr{withBounds(args[0], plan.FromOne)}, args[1:])
	return b.pgEach(b.PostgresFunction(name, fromOne...), func(subscript *plan.Expr) *plan.Expr {
		return b.PostgresFunction("-", subscript, b.PostgresNumber("1"))
	})
}

// pgPosition converts a subscript of an array to a position that counts from 1. subscript may be nil.
func (b *Builder) pgPosition(array, subscript *plan.Expr) *plan.Expr {
	if subscript == nil || array.Type.Bounds == plan.FromOne {
		return subscript
	}
	return b.PostgresFunction("+", b.pgCoerce(subscript, "int4"), b.PostgresNumber("1"))
}

// ResultWithoutCatalogType converts a selected value that clients get as text: that of an alias type,
// and in a query of the catalog a row. It also converts arrays of those.
func (b *Builder) ResultWithoutCatalogType(x *plan.Expr) *plan.Expr {
	if x.Type.Logical.IsAlias() || b.ReadsOnlyCatalog() && x.Type.Has(types.Struct) {
		return b.pgEach(x, b.pgText)
	}
	return x
}

// pgRowText returns the text of a struct, such as (1,"a b",).
func (b *Builder) pgRowText(row *plan.Expr) *plan.Expr {
	quote := func(text *plan.Expr) *plan.Expr {
		escaped := b.SafeCall("sql_regexp_replace_all", text, plan.String(`["\\]`), plan.String(`\0\0`))
		quoted := b.Operator("||", plan.String(`"`), escaped, plan.String(`"`))
		return plan.Case(b.Function("regexp_matches", text, plan.String(`^$|[(),"\\\s]`)), quoted, text)
	}
	return b.unlessNull(row, func(row *plan.Expr) *plan.Expr {
		members := b.members(row)
		for i, member := range members {
			members[i] = plan.Coalesce(b.let(b.pgOutput(member), quote), plan.String(""))
		}
		return b.enclosed("()", ",", members)
	})
}

// requireComparableOIDs rejects the comparison of an OID with a text, for which there is no operator.
func (b *Builder) requireComparableOIDs(operands []*plan.Expr) {
	isOID := func(x *plan.Expr) bool { return pgTypeOf(x.Type).isOID() }
	isText := func(x *plan.Expr) bool { return pgTypeOf(x.Type).preferred() == "text" }
	if slices.ContainsFunc(operands, isOID) && slices.ContainsFunc(operands, isText) {
		b.rejectPostgresCall("=", operands)
	}
}
