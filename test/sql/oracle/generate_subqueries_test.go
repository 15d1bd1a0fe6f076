// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"fmt"
	"slices"
)

// correlated returns a query with one integer column, which usually reads the outer row.
func (g *generator) correlated(outer source, depth int) query {
	from := g.operand(g.IntN(4) / 3)
	if g.IntN(8) == 0 {
		from = g.join(from, g.operand(0), "")
	}
	both := source{columns: slices.Concat(outer.columns, from.columns)}

	// The outer row appears in an equality, in another condition, or in a further subquery.
	link := g.fill(from, "#n", 0) + pick(g, " = ", " = ", " = ", " < ", " <> ", " IS NOT DISTINCT FROM ") + g.fill(outer, "#n", 1)
	where := " WHERE " + pick(g, link, link, link, g.fill(from, "#p", 1), "("+link+g.fill(both, " OR #p)", 1))
	where += g.sometimes(both, " AND #p")
	if depth > 0 && g.IntN(5) == 0 {
		where += " AND " + g.subqueryCondition(both, depth-1)
	}
	rest := from.text + where
	value := g.fill(from, "#n", 1)
	one := func(head, value, tail string) query { return selectOf(head, []term{{value, 'n'}}, rest+tail) }

	switch g.IntN(12) {
	case 0:
		return one("SELECT", "count(*)", g.fill(from, " GROUP BY #n + 0", 0))
	case 1:
		return one("SELECT", "count("+value+")", pick(g, "", " HAVING count(*) < 3"))
	case 2:
		return one("SELECT", value, " ORDER BY 1"+pick(g, " LIMIT 2", " DESC LIMIT 1 OFFSET 1"))
	case 3:
		return one("SELECT DISTINCT", value, "")
	case 4:
		return one("SELECT", "rank() OVER (ORDER BY "+value+" + 0)", "")
	case 5:
		return one("SELECT", value, g.setOperator()+"("+g.correlated(outer, 0).text+")")
	case 6:
		return one("SELECT", g.fill(both, "#n + #n", 0), "")
	}
	return one("SELECT", value, "")
}

// scalarSubquery returns an integer. Its subquery never has two rows, which would be an error.
func (g *generator) scalarSubquery(outer source, depth int) string {
	rows := g.subquery(g.correlated(outer, depth))
	form := pick(g, "count(*) FROM %[2]s", "sum(%s) FROM %s", "max(%s) + 1 FROM %s", "%s FROM %s ORDER BY 1 LIMIT 1",
		"DISTINCT %s FROM %s WHERE %[1]s + 1 = 2")
	return fmt.Sprintf("(SELECT "+form+")", rows.columns[0].text, rows.text)
}

func (g *generator) subqueryCondition(outer source, depth int) string {
	operand := g.fill(outer, "#n", 1)
	comparison := pick(g, " = ", " <> ", " < ", " >= ")
	not := pick(g, "", "NOT ")
	rows := "(" + g.correlated(outer, depth).text + ")"
	condition := pick(g, not+"EXISTS "+rows, operand+" "+not+"IN "+rows, operand+comparison+pick(g, "ANY ", "ALL ")+rows)
	if g.IntN(4) == 0 {
		condition = operand + comparison + g.scalarSubquery(outer, depth)
	}
	return "((" + condition + ")" + g.sometimes(outer, pick(g, " OR #p", " AND #p")) + ")"
}

func (g *generator) lateral(left source) source {
	rows := g.subquery(g.correlated(left, 0))
	right := g.subquery(selectOf("SELECT", rows.columns, rows.text+" ORDER BY 1 LIMIT 3"))
	text := left.text + pick(g, "", " LEFT") + " JOIN LATERAL " + right.text + " ON TRUE"
	return source{text, slices.Concat(left.columns, right.columns)}
}

// unusualJoin returns a semi or anti join, one without a key, or three tables that must be reordered.
func (g *generator) unusualJoin(depth int) source {
	left := g.operand(depth)
	right := g.operand(0)
	both := source{columns: slices.Concat(left.columns, right.columns)}
	x := g.fill(left, "#n", 0)
	y := g.fill(right, "#n", 0)
	switch g.IntN(3) {
	case 0:
		left.text += pick(g, " SEMI", " ANTI") + " JOIN " + right.text + " ON " + x + pick(g, " = ", " = ", " > ") + y +
			g.sometimes(both, " AND #p")
		return left
	case 1:
		both.text = left.text + pick(g, "", " LEFT", " RIGHT", " FULL") + " JOIN " + right.text + " ON " + x +
			pick(g, " > 9 + ", " IS NOT DISTINCT FROM ") + y
		return both
	}
	third, alias := g.table("b")
	both.text = fmt.Sprintf("%s CROSS JOIN %s JOIN %s ON %s = %s.k AND %s = %[5]s.n", left.text, right.text, third.text, x, alias, y)
	return both
}

func (g *generator) constantRows() source {
	alias := g.alias()
	rows := pick(g, "(VALUES (1), (NULL), (2), (1))", "range(4)", "generate_series(5, -1, -2)", "UNNEST([0, 3, NULL])", "(SELECT 1)")
	return source{rows + " AS " + alias + "(i)", []term{{alias + ".i", 'n'}}}
}

func (g *generator) setOperator() string {
	return pick(g, " UNION", " UNION", " INTERSECT", " EXCEPT") + pick(g, " ", " ALL ")
}

// reusedQuery joins a named query with itself.
func (g *generator) reusedQuery(from source) query {
	named := g.grouped(from, g.terms(from, 0), true)
	name := g.alias()
	use := query{"SELECT * FROM " + name, named.columns}
	both := g.join(g.subquery(use), g.subquery(use), "")
	return selectOf("WITH "+name+" AS ("+named.text+") SELECT", g.terms(both, 3), both.text)
}
