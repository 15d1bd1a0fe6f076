// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// systemRows adds to the scan of a system relation what its schema cannot express.
func (b *Binder) systemRows(s *scope, relation *sqlapi.Relation) {
	scan := s.node.(*plan.Scan)
	hasOID := slices.ContainsFunc(s.bindings, func(column binding) bool { return column.name == "oid" })
	last := len(s.bindings) - 1
	b.catalogRows = append(b.catalogRows, s.bindings[last].value.Column)
	s.bindings = s.bindings[:last]
	for i := range s.bindings {
		column := &s.bindings[i]
		column.notInStar = column.name == sqlapi.TableOIDField || column.name == sqlapi.VersionField
		if !b.Dialect.Postgres {
			column.value = scalar.WithoutCatalogType(column.value)
			continue
		}
		if hasOID {
			column.keyedScan, column.inPrimaryKey = scan, column.name == "oid"
		}
		if relation.Layout.Logical[column.name] == "varchar" {
			b.origins[column.value.Column] = sqlapi.Origin{Length: -1}
		}
	}
}

// catalogOrder returns the last sort keys of a query of the catalog. Many clients omit ORDER BY, and
// still expect the columns of a table in their order, which a join would lose.
func (b *Binder) catalogOrder(s *scope) (order []plan.SortKey) {
	if !b.ReadsOnlyCatalog() || len(b.catalogRows) < 2 || b.env.AdHoc.Intermediate ||
		slices.ContainsFunc(s.values(), scalar.HasEffect) { // a sort would call it for the rows after LIMIT
		return nil
	}
	for _, column := range b.catalogRows {
		if b.Columns(s.node).Has(column) {
			order = append(order, plan.SortKey{Value: plan.Read(column)})
		}
	}
	if order == nil {
		return nil
	}
	return append(order, s.elementOrder...)
}

// keepEffects makes a subquery call its functions with effects, even if nothing reads their results.
func (b *Binder) keepEffects(s *scope) {
	if !b.ReadsOnlyCatalog() {
		return
	}
	written := s.values()
	b.materialize(s, scalar.HasEffect)
	for i, value := range written {
		if scalar.HasEffect(value) {
			nulls := b.PostgresFunction("num_nulls", s.bindings[i].value)
			s.node = plan.Where(s.node, b.Operator(">=", nulls, plan.Integer(0))) // it holds for all rows
		}
	}
}

// callsCatalog reports whether e calls a function of the catalog. In an ordinary query, the values of the
// session are constants instead, so that they can select rows by their key.
func (b *Binder) callsCatalog(e *ast.SQLExpr) bool {
	if e.Kind != ast.SQLCall || e.Over != nil || b.callsUserFunction(e) {
		return false
	}
	if len(e.Args) == 0 && b.sessionValue(e.Text) != nil || e.Text == "current_setting" && b.isConstantSetting(e.Args) {
		return false
	}
	return b.IsCatalogFunction(e.Text)
}

// catalogCall binds such a call outside FROM.
func (c *clause) catalogCall(e *ast.SQLExpr) *plan.Expr {
	if e.Names != nil || e.Distinct || e.Filter != nil || e.OrderBy != nil || e.IgnoreNulls {
		c.Fail(fault.SQLGrouping, e.Text+" takes only arguments, by position", "remove the names and clauses")
	}
	if e.IsCall("pg_typeof") && len(e.Args) == 1 && c.Dialect.Postgres {
		return c.postgresTypeOf(e.Args[0])
	}
	if !c.CatalogReturnsSet(e.Text) {
		return c.CatalogFunction(e.Text, c.expressions(e.Args)...)
	}
	if c.allowed&allowUnnest == 0 {
		c.Fail(fault.SQLUnsupported, e.Text+" is not supported in "+c.name, "call it in FROM")
	}
	inner := c.in(c.name, c.allowed)
	inner.unnestDepth++
	row := c.zipWith(c.unnestDepth, c.CatalogFunction(e.Text, inner.expressions(e.Args)...))
	if members := row.Type.Members; len(members) == 1 {
		return c.member(row, members[0].Name)
	}
	return row
}

// postgresTypeOf binds pg_typeof(x), which does not evaluate x.
func (c *clause) postgresTypeOf(x *ast.SQLExpr) *plan.Expr {
	returnsSet := func(e *ast.SQLExpr) bool {
		return e.Kind == ast.SQLCall && (e.IsCall("unnest") || scalar.ReturnsSet(e.Text) || c.CatalogReturnsSet(e.Text))
	}
	if findPart(x, returnsSet) != nil { // its rows would be missing
		c.RejectInPostgres("pg_typeof of a function that returns rows", "call that function in FROM")
	}
	value := c.expression(x)
	if value.Type.Logical == plan.Untyped && (x.Kind == ast.SQLColumn || isSubquery(x)) { // a selected literal is a text
		regtype, _ := scalar.CatalogType(ast.TypeSpelling{Name: "REGTYPE"})
		return c.PostgresCast(c.String("text"), regtype, 0, false)
	}
	return c.CatalogFunction("pg_typeof", value)
}

// isCatalogTable reports whether catalogTable binds a function in FROM. A query of the catalog can have
// any scalar function there.
func (b *Binder) isCatalogTable(e *ast.SQLExpr) bool {
	isScalar := !scalar.ReturnsSet(e.Text) && !e.IsCall("unnest")
	return b.ReadsOnlyCatalog() && isScalar || b.callsCatalog(e)
}

// catalogTable is like postgresTableFunction.
func (c *clause) catalogTable(s *scope, e *ast.SQLExpr) (unnamed []*plan.Expr) {
	if c.CatalogReturnsSet(e.Text) {
		s.bindings = c.members(c.zipWith(0, c.CatalogFunction(e.Text, c.expressions(e.Args)...)))
		return nil
	}
	// A list of one element is evaluated even if the query reads no column.
	value := typed(c.expression(e))
	return []*plan.Expr{c.zipWith(0, c.Function("list_value", value)).TypedAs(value.Type)}
}

// aliasCast binds a cast from or to a type such as regclass in DuckDB's dialect. It returns nil for others.
func (c *clause) aliasCast(e *ast.SQLExpr, x *plan.Expr) *plan.Expr {
	if to, _ := scalar.CatalogType(e.Spelling); !to.Logical.IsAlias() && !x.Type.Logical.IsAlias() {
		return nil
	}
	to := c.PostgresType(castTarget(e), e.TypeNames, e.Spelling)
	return scalar.WithoutCatalogType(c.PostgresCast(x, to, 0, false))
}

// catalogResults converts the selected columns whose types clients do not know. The order of s keeps
// the values as they were, so that a regclass sorts by its OID.
func (b *Binder) catalogResults(s *scope) {
	if b.env.AdHoc.Intermediate {
		return
	}
	for i, selected := range s.bindings {
		s.bindings[i].value = b.ResultWithoutCatalogType(selected.value)
	}
}

// originOf returns the origin of a selected column. In a query of the catalog, that of a cast to varchar(n)
// has only its type.
func (b *Binder) originOf(selected binding) sqlapi.Origin {
	e := selected.syntax
	if b.ReadsOnlyCatalog() && e != nil && e.Kind == ast.SQLCast && e.Spelling.HasLength && selected.value.Is(types.String) {
		return sqlapi.Origin{Length: -1}
	}
	return b.origins[selected.value.Column]
}
