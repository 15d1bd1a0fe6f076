// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// The functions of the catalog depend on the client, so sqlapi.AdHoc supplies their signatures. Both
// dialects have them, but only in a query that runs once.

// expandArray returns a row with each element x of an array and its position n.
const expandArray = "_pg_expandarray"

// onlyInCatalog lists the functions that only a query of the catalog has. Elsewhere, like_escape can be
// DuckDB's function.
var onlyInCatalog = []string{expandArray, "like_escape", "txid_current"}

// ReadsOnlyCatalog returns sqlapi.AdHoc.OnlyCatalog.
func (b *Builder) ReadsOnlyCatalog() bool { return b.env.AdHoc != nil && b.env.AdHoc.OnlyCatalog }

func (b *Builder) catalogOverloads(name string) []*sqlapi.CatalogFunction {
	if b.env.AdHoc == nil || b.env.AdHoc.CatalogFunction == nil {
		return nil
	}
	return b.env.AdHoc.CatalogFunction(name)
}

// IsCatalogFunction reports whether CatalogFunction takes a name.
func (b *Builder) IsCatalogFunction(name string) bool {
	if name == "pg_typeof" {
		return b.Dialect.Postgres
	}
	return b.catalogOverloads(name) != nil || b.ReadsOnlyCatalog() && slices.Contains(onlyInCatalog, name)
}

// CatalogReturnsSet reports whether CatalogFunction builds a list of rows, each of which is a struct.
func (b *Builder) CatalogReturnsSet(name string) bool {
	overloads := b.catalogOverloads(name)
	return overloads != nil && overloads[0].Columns != nil || name == expandArray && b.ReadsOnlyCatalog()
}

// CatalogFunction applies a function of the catalog.
func (b *Builder) CatalogFunction(name string, args ...*plan.Expr) *plan.Expr {
	var result *plan.Expr
	switch {
	case name == "pg_typeof" && len(args) == 1:
		t := pgTypeOf(args[0].Type)
		if !b.ReadsOnlyCatalog() && (t.element() == "text" || t == pgRecord) { // it could be a varchar or an enum
			b.RejectInPostgres("pg_typeof of a text or a row", "read the type of a column in information_schema.columns")
		}
		if args[0].Type.Bounds == plan.Vector {
			t = pgType(args[0].Type.Refinement())
		}
		result = b.catalogCall("regtypein", plan.String(`"`+strings.Replace(string(t)+`"`, `[]"`, `"[]`, 1)))
	case name == "like_escape" && len(args) == 2:
		result = pgKernel("backslashes")(b, args)
	case name == "txid_current" && len(args) == 0: // transactions have no numbers, but this also grows
		result = b.Function("epoch_us", b.Function("now"))
	case name == expandArray && len(args) == 1 && isList(args[0]):
		result = b.let(withBounds(args[0], plan.FromOne), b.numberedElements)
	default:
		result = b.catalogCall(name, args...)
	}
	if !b.Dialect.Postgres {
		return WithoutCatalogType(result)
	}
	return result
}

func (b *Builder) numberedElements(array *plan.Expr) *plan.Expr {
	positions := b.PostgresFunction("generate_subscripts", array, b.PostgresNumber("1"))
	return b.transform(positions, func(n *plan.Expr) *plan.Expr {
		return b.structOf([]string{"x", "n"}, []*plan.Expr{b.index(array, n), n})
	})
}

// catalogCall calls the first overload that takes the arguments.
func (b *Builder) catalogCall(name string, args ...*plan.Expr) *plan.Expr {
	overloads := b.catalogOverloads(name)
	if overloads == nil && !b.ReadsOnlyCatalog() {
		b.Fail(fault.SQLUnsupported, "reading the catalog is not supported in this query", "use a SELECT of its own")
	}
	chosen := slices.IndexFunc(overloads, func(f *sqlapi.CatalogFunction) bool { return b.takesArguments(f, args) })
	if chosen < 0 {
		b.rejectPostgresCall(name, args)
	}
	f := overloads[chosen]
	kernel := expr.CatalogKernel
	if f.HasEffect {
		kernel = expr.EffectKernel
	}
	if f.HasEffect && !b.ReadsOnlyCatalog() {
		b.Fail(fault.SQLUnsupported, name+" works only in a query that reads no table",
			"read its arguments first, and call it in a SELECT of its own")
	}

	// The kernel takes only integers and texts. A text can name an object that does not exist.
	result, takesText := catalogResult(f), false
	operands := []*plan.Expr{plan.Integer(int64(f.ID)), plan.Null(result)}
	for i, x := range args {
		if parameter := pgType(f.Parameters[i]); parameter != "any" {
			x = b.pgCoerce(x, parameter)
		}
		if x.Type.Scalar.Integer() && !isNull(x) {
			x = withLogical(b.widen(x), plan.Plain)
		} else {
			takesText = takesText || !x.Is(types.Bool)
			x = b.pgText(x)
		}
		operands = append(operands, x)
	}
	return mayFail(refined(b.SafeCall(kernel, operands...), result), takesText || f.HasEffect)
}

func (b *Builder) takesArguments(f *sqlapi.CatalogFunction, args []*plan.Expr) bool {
	if len(args) < f.Required || len(args) > len(f.Parameters) {
		return false
	}
	for i, x := range args {
		given, parameter := pgTypeOf(x.Type), pgType(f.Parameters[i])
		isText := given.coercesTo("text") && (parameter == "regclass" || parameter == "name")
		isInteger := parameter.isInteger() && (given.isOID() || given.isInteger() && !b.Dialect.Postgres)
		if parameter != "any" && !given.coercesTo(parameter) && !isText && !isInteger {
			return false
		}
	}
	return true
}

func catalogResult(f *sqlapi.CatalogFunction) plan.Type {
	if f.Columns == nil {
		return pgType(f.Result).representation()
	}
	var names []string
	var members []plan.Type
	for _, column := range f.Columns {
		names = append(names, column.Name)
		members = append(members, pgType(column.Type).representation())
	}
	return plan.ListOf(plan.StructOf(names, members))
}

// pgTransactionAge is 0 for any transaction; see sqlapi.VersionField.
func pgTransactionAge(b *Builder, args []*plan.Expr) *plan.Expr {
	return plan.OnlyIf(plan.IsNotNull(args[0]), b.PostgresNumber("0"))
}

// HasEffect reports whether x calls a function that must run even if nothing reads its result.
func HasEffect(x *plan.Expr) bool {
	return x.Contains(func(e *plan.Expr) bool { return e.Op == plan.OpCall && e.Text == expr.EffectKernel })
}

// FailIf returns a condition that is true, or that fails its row if another one is.
func (b *Builder) FailIf(condition *plan.Expr, message string) *plan.Expr {
	return b.pgFailIf(condition, message, plan.Bool(true))
}
