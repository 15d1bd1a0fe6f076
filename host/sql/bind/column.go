// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// column resolves a dotted name: a column with or without its table, and then members.
func (c *clause) column(names []ast.SQLName) *plan.Expr {
	value, members := c.resolve(names)
	for _, member := range members {
		value = c.member(value, member.Text)
	}
	return value
}

func (b *Binder) member(value *plan.Expr, name string) *plan.Expr {
	return b.Operator("index", value, b.String(name))
}

// resolve returns the value that the first one or two names stand for, and the remaining names.
func (c *clause) resolve(names []ast.SQLName) (value *plan.Expr, members []ast.SQLName) {
	names = c.joinQualifier(names)
	first := names[0]
	for _, parameter := range slices.Backward(c.parameters) {
		if strings.EqualFold(parameter.name, first.Text) {
			return parameter.value, names[1:]
		}
	}

	// The innermost query that has the name wins, unless exactOwner finds it further out. But t.x prefers an
	// outer table t to an inner column t that cannot have members.
	var visible []binding
	var fallback *plan.Expr
	for level := cmp.Or(c.exactOwner(names), c); level != nil; level = level.outer {
		if i := level.qualifiedIndex(names); i >= 0 {
			level.from.lookups++
			return level.from.bindings[i].value, names[2:]
		}
		value = level.unqualified(first)
		if value != nil && (len(names) == 1 || !value.Type.IsScalar()) {
			level.from.lookups++
			return value, names[1:]
		}
		if columns := level.tableColumns(first.Text); len(names) == 1 && len(columns) > 0 {
			level.from.lookups++
			return c.tableValue(columns), nil
		}
		fallback = cmp.Or(fallback, value)
		visible = append(visible, level.from.bindings...)
	}
	switch {
	case fallback != nil:
		return fallback, names[1:]
	case len(names) == 1 && (first.Text == "current_time" || first.Text == "localtime"):
		if c.Dialect.Postgres {
			return c.PostgresFunction(first.Text), nil
		}
		return c.Function("localtime"), nil
	case len(names) > 1 && first.Text == "alias" && c.aliasIndex(names[1].Text) >= 0:
		return c.readAlias(names[1]), names[2:]
	case names[len(names)-1].Text == "rowid":
		c.Fail(fault.SQLUnsupported, "rowid is not supported", "number the rows with ROW_NUMBER() OVER (ORDER BY ..)")
	case len(names) == 1:
		return c.unnamedColumn(visible, first), nil
	case slices.ContainsFunc(visible, func(column binding) bool { return column.table == first.Text }):
	case first.Text == "unnamed_subquery":
		anonymous := slices.DeleteFunc(visible, func(column binding) bool { return column.table != "" })
		return anonymous[c.mustLookUp(anonymous, "", names[1])].value, names[2:]
	case c.Dialect.PostgresNames() && len(names) > 2 && (first.Text == ast.PublicSchema || names[1].Text == ast.PublicSchema):
		// joinQualifier has not found the table, and one of another schema must not take its place.
		at := slices.IndexFunc(names, func(name ast.SQLName) bool { return name.Text == ast.PublicSchema })
		first = ast.SQLName{Text: ast.PublicSchema + "." + names[at+1].Text, Span: first.Span}
	case len(ast.UnqualifiedColumn(names)) < len(names):
		return c.resolve(ast.UnqualifiedColumn(names))
	}
	c.requireTable(visible, first)
	c.mustLookUp(visible, first.Text, names[1])
	return nil, nil
}

// tableValue returns what the name of a table with some columns stands for.
func (c *clause) tableValue(columns []binding) *plan.Expr {
	if !c.Dialect.Postgres {
		return c.namedCall("struct_pack", columns)
	}
	if len(columns) > 1 || !columns[0].wholeRow {
		c.RejectInPostgres("a whole row as a value", "name its columns, or write to_jsonb(t)")
	}
	return columns[0].value
}

// sessionValues are the functions of DuckDB that need no parentheses and describe the session.
var sessionValues = []string{"current_catalog", "current_role", "current_schema", "current_user", "session_user"}

// unnamedColumn resolves a name that no column has. DuckDB names a column without an alias by its text, such
// as "sum(n)" or "(n + 1)".
func (c *clause) unnamedColumn(visible []binding, name ast.SQLName) *plan.Expr {
	written := strings.ReplaceAll(name.Text, "count_star()", "count(*)")
	for _, column := range visible {
		if !column.unnamed || column.syntax == nil {
			continue
		}
		if text := sqlText(column.syntax); strings.EqualFold(written, text) || strings.EqualFold(written, "("+text+")") {
			return column.value
		}
	}
	if slices.Contains(sessionValues, name.Text) {
		if value := c.sessionValue(name.Text); value != nil {
			return value
		}
		if c.IsCatalogFunction(name.Text) {
			return c.CatalogFunction(name.Text)
		}
		return c.Function(name.Text)
	}
	if name.Text == "user" && c.Dialect.Postgres && c.IsCatalogFunction(name.Text) {
		return c.CatalogFunction(name.Text)
	}
	return visible[c.mustLookUp(visible, "", name)].value
}

// isVisible reports whether a bare name is a parameter of a lambda, or belongs to this query or an outer one.
func (c *clause) isVisible(name ast.SQLName) bool {
	known := slices.ContainsFunc(c.parameters, func(parameter binding) bool { return parameter.name == name.Text })
	for level := c; level != nil && !known; level = level.outer {
		known = level.knows([]ast.SQLName{name})
	}
	return known
}

// qualifiedIndex returns the column of FROM that the first two names stand for, or -1.
func (c *clause) qualifiedIndex(names []ast.SQLName) int {
	if len(names) < 2 {
		return -1
	}
	return c.lookUpInFrom(names[0].Text, names[1])
}

// knows reports whether a dotted name belongs to the query of c, and not to an outer one.
func (c *clause) knows(names []ast.SQLName) bool {
	names = c.joinQualifier(names)
	return c.qualifiedIndex(names) >= 0 || c.lookUpInFrom("", names[0]) >= 0 ||
		len(names) == 1 && (c.aliasIndex(names[0].Text) >= 0 || len(c.from.starColumns(names[0].Text)) > 0)
}

// belongsTo reports whether a dotted name in c can stand for a column of owner, which is c or an outer query.
func (c *clause) belongsTo(owner *clause, names []ast.SQLName) bool {
	if exact := c.exactOwner(names); exact != nil {
		return exact == owner
	}
	return owner.knows(names)
}

// unqualified returns the column of FROM or else of SELECT that has a name, or nil. After GROUP BY, a
// selected column is preferred to one that is not grouped, as in `SUM(n) AS n .. HAVING n > 1`.
func (c *clause) unqualified(name ast.SQLName) *plan.Expr {
	alias := c.aliasIndex(name.Text)
	if c.Dialect.Postgres && c.block != nil && c.name != "GROUP BY" && c.name != "QUALIFY" {
		alias = -1 // it must not hide a column of an outer query
	}
	if c.Dialect.PostgresNames() && c.block != nil && alias >= 0 {
		isAlias, isInput := c.selected[alias].name == name.Text, c.hasExactColumn("", name.Text)
		if isInput && !isAlias {
			alias = -1
		} else if isAlias && !isInput && c.name == "QUALIFY" {
			return c.readAlias(name)
		}
	}
	afterGrouping := c.allowed&allowAggregates != 0 && c.keysBound
	// From GROUP BY on, a selected name also settles which of several tables is meant.
	if alias < 0 || !(afterGrouping || c.name == "GROUP BY") || !c.isAmbiguous(name.Text) {
		if i := c.lookUpInFrom("", name); i >= 0 {
			input := c.from.bindings[i].value
			if alias < 0 || !afterGrouping || !c.isGrouped() || c.keyIndex(input) >= 0 {
				return input
			}
		}
	}
	if alias < 0 {
		return nil
	}
	return c.readAlias(name)
}

// readAlias returns the selected column with a name, if the clause is evaluated late enough to use it.
func (c *clause) readAlias(name ast.SQLName) *plan.Expr {
	alias := c.aliasIndex(name.Text)
	if c.block == nil {
		return c.selected[alias].value
	}
	value := c.alias(alias)
	if c.allowed&allowAggregates == 0 && c.dependsOn(value, c.aggregated.Union(c.windowed)) {
		c.Fail(fault.SQLGrouping, "`"+name.Text+"` is computed from several rows and cannot be used in "+c.name,
			"filter aggregates with HAVING, and the results of OVER with QUALIFY")
	}
	if c.allowed&allowWindows == 0 && c.dependsOn(value, c.windowed) {
		c.Fail(fault.SQLGrouping, "the result of OVER is not available here", "use QUALIFY or a subquery")
	}
	return value
}

// aliasIndex returns the last selected column with a name, or -1. It prefers the exact spelling.
func (c *clause) aliasIndex(name string) int {
	found := -1
	for _, i := range slices.Backward(c.indexes.selectedByName.candidates(c.selected, binding{name: name}, hashName)) {
		column := &c.selected[i]
		if column.name == name {
			return i
		}
		if found < 0 && strings.EqualFold(column.name, name) {
			found = i
		}
	}
	return found
}

// alias returns a further use of a selected column. The value gets a column of its own if it is random, or if
// it is large and later items could double it again. now() stays visible, so that conditions can expire rows.
func (c *clause) alias(i int) *plan.Expr {
	column := &c.selected[i]
	if scalar.IsRandom(column.value) || c.name == "SELECT" && column.value.Exceeds(maxInlinedTerms) {
		if c.keyIndex(column.value) < 0 {
			column.value = c.deferValue(column.name, column.value)
		}
	}
	return column.value
}
