// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// All tables have these columns. Tables a and b are unsorted, and e and f have an event time.
const columnList = "k BIGINT, n BIGINT, d DECIMAL(9,2), x DOUBLE, s VARCHAR, p BOOLEAN, t TIMESTAMP, l BIGINT[]"

var tableNames = []string{"a", "b", "e", "f"}

func hasEventTime(table string) bool { return table >= "e" }

// A kind is the letter of the table column that has a type, or inexact.
type kind = byte

const (
	exactKinds = "ndxspt"
	// inexact is a double whose last digits may differ from DuckDB's. Such a column is only passed on.
	inexact kind = '~'
)

type term struct {
	text string
	kind kind
}

// A source is an operand of FROM.
type source struct {
	text    string
	columns []term
}

type generator struct {
	*rand.Rand
	aliases int
	// dialect, if set, rewrites each form.
	dialect *strings.Replacer
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// rows returns NDJSON lines with nulls, ties, duplicates and a skewed key. The times cross the start of
// daylight saving time in Europe.
func (g *generator) rows(table string, count int) (lines []string) {
	start := time.Date(2026, 3, 29, 0, 59, 0, 0, time.UTC)
	for i := range count {
		row := map[string]any{
			"k": g.IntN(1 + g.IntN(12)), "n": g.IntN(21) - 8, "x": float64(g.IntN(41)-15) / 4, "p": g.IntN(2) == 0,
			"d": json.Number(fmt.Sprintf("%.2f", float64(g.IntN(4000)-1000)/100)), "l": g.Perm(g.IntN(4)),
			"s": pick(g, "", "a", "ab", "Ab c", " b ", "é/ü/z", "it's", `a\b`, "12", "a%"),
			"t": start.Add(time.Duration(g.IntN(2000)-1000) * pick(g, 250*time.Millisecond, 7*time.Hour)),
		}
		for _, name := range "k" + exactKinds + "l" {
			if g.IntN(8) == 0 {
				row[string(name)] = nil
			}
		}
		if hasEventTime(table) {
			row["t"] = start.Add(time.Duration(i-g.IntN(5)) * time.Second)
		}
		line, _ := json.Marshal(row)
		// A duplicate shares its element, so that all tables are cut into runs at the same event time.
		// A finished table does not hold the watermark, so the rows of one that lagged would be late.
		lines = append(lines, strings.Repeat(string(line)+"\n", pick(g, 1, 1, 1, 1, 2)))
	}
	return lines
}

// changes turns NDJSON rows into Debezium events that insert or update them, with deletes in between. It
// also returns the rows that remain.
func (g *generator) changes(rows string) (events []string, final string) {
	current := make([]string, strings.Count(rows, "\n"))
	for line := range strings.Lines(rows) {
		id := g.IntN(len(current))
		op := "c"
		if current[id] != "" {
			op = "u"
		}
		current[id] = fmt.Sprintf(`{"row_id":%d,%s`, id, line[1:])
		events = append(events, fmt.Sprintf(`{"op":%q,"after":%s}`+"\n", op, strings.TrimSpace(current[id])))

		id = g.IntN(len(current))
		if current[id] != "" && g.IntN(2) == 0 {
			current[id] = ""
			events = append(events, fmt.Sprintf(`{"op":"d","before":{"row_id":%d}}`+"\n", id))
		}
	}
	return events, strings.Join(current, "")
}

// In a form, # and a kind stand for an expression. The first form of each kind is a constant.
// Rounded decimals get the scale 2, because DuckDB drops digits when it combines two of precision 38.
var forms = map[kind][]string{
	'n': {"3", "(#n + #n)", "(#n - 1)", "(#n * 2)", "(#n % 3)", "(#n // 2)", "abs(#n)", "length(#s)", "#d::BIGINT",
		"#x::BIGINT", "second(#t)", "(- #n)", "(#t::DATE - DATE '2026-03-01')", "[#n, #n][2]",
		"list_reduce(list_transform([1, 2], lambda v: v + 1), lambda u, w: u + w)", "{'m': #n}.m"},
	'd': {"1.50", "(#d + #n)", "(#d - #d)", "(#d * 2)", "round(#d, 1)::DECIMAL(18,2)", "(#d * 0.5)::DECIMAL(18,2)",
		"floor(#d)::DECIMAL(18,2)"},
	'x': {"25e-2", "(#x + #x)", "(#x - #n)", "(#n / 4)", "round(#x)", "(#x * 1.5)"},
	's': {"'ab'", "(#s || #s)", "upper(#s)", "substr(#s, 2, 2)", "concat(#s, #n)", "#n::VARCHAR", "left(#s, 1)",
		"#t::DATE::VARCHAR", "#t::TIME::VARCHAR", "(#t - #t)::VARCHAR", "[#n, NULL]::VARCHAR"},
	'p': {"TRUE", "(#n < #n)", "(#d >= #n)", "(#x <> #n)", "(#s <= #s)", "(#p AND #p)", "(#p OR #p)", "(NOT #p)",
		"(#n IS NULL)", "(#s LIKE 'a%')", "(#n IN (0, 1, 4))", "(#n NOT IN (2, #n))", "(#d BETWEEN 0 AND 20.5)",
		"(#t <= #t)", "(#n IS DISTINCT FROM #n)", "([#n, 1] < [#n])", "(#n / 0 > 1)"},
	't': {"TIMESTAMP '2026-03-29 01:00:00'", "(#t + INTERVAL 3 SECOND)", "date_trunc('minute', #t)"},
}

func (g *generator) expression(from source, k kind, depth int) string {
	if depth == 0 || g.IntN(3) == 0 {
		matching := slices.DeleteFunc(slices.Clone(from.columns), func(c term) bool { return c.kind != k })
		if len(matching) == 0 {
			return forms[k][0]
		}
		return pick(g, matching...).text
	}
	form := pick(g, forms[k]...)
	if g.IntN(4) == 0 {
		form = pick(g, "coalesce(#, #)", "nullif(#, #)", "greatest(#, #)", "(CASE WHEN ? THEN # ELSE # END)", "if(?, #, NULL)")
		form = strings.NewReplacer("#", "#"+string(k), "?", "#p").Replace(form)
	}
	return g.fill(from, form, depth-1)
}

func (g *generator) fill(from source, form string, depth int) string {
	if g.dialect != nil {
		form = g.dialect.Replace(form)
	}
	parts := strings.Split(form, "#")
	for i, part := range parts[1:] {
		parts[i+1] = g.expression(from, part[0], depth) + part[1:]
	}
	return strings.Join(parts, "")
}

// terms returns an integer column, which can be a join key, and up to extra exact expressions.
func (g *generator) terms(from source, extra int) []term {
	list := []term{{g.expression(from, 'n', 0), 'n'}}
	for range g.IntN(extra + 1) {
		k := pick(g, []kind(exactKinds)...)
		list = append(list, term{g.expression(from, k, 2), k})
	}
	return list
}

func (g *generator) sometimes(from source, form string) string {
	if g.IntN(3) > 0 {
		return ""
	}
	return g.fill(from, form, 2)
}

func (g *generator) alias() string {
	g.aliases++
	return fmt.Sprintf("r%d", g.aliases)
}

func (g *generator) table(text string) (s source, alias string) {
	alias = g.alias()
	s = source{text + " AS " + alias, []term{{alias + ".k", 'n'}}}
	for _, k := range []kind(exactKinds) {
		s.columns = append(s.columns, term{alias + "." + string(k), k})
	}
	return s, alias
}

// A query has the columns c1, c2 and so on.
type query struct {
	text    string
	columns []term
}

func selectOf(head string, columns []term, rest string) query {
	var list []string
	for i, c := range columns {
		list = append(list, fmt.Sprintf("%s AS c%d", c.text, i+1))
	}
	return query{head + " " + strings.Join(list, ", ") + " FROM " + rest, columns}
}

func (g *generator) subquery(q query) source {
	alias := g.alias()
	s := source{text: "(" + q.text + ") AS " + alias}
	for i, c := range q.columns {
		s.columns = append(s.columns, term{fmt.Sprintf("%s.c%d", alias, i+1), c.kind})
	}
	return s
}

func (g *generator) operand(depth int) source {
	if depth > 0 && g.IntN(3) > 0 {
		return g.subquery(g.query(depth - 1))
	}
	if g.IntN(15) == 0 {
		return g.constantRows()
	}
	s, _ := g.table(pick(g, tableNames...))
	return s
}

func (g *generator) join(left, right source, condition string) source {
	both := source{columns: slices.Concat(left.columns, right.columns)}
	both.text = left.text + pick(g, "", " LEFT", " RIGHT", " FULL") + " JOIN " + right.text + " ON " +
		g.fill(left, "#n = ", 0) + g.fill(right, "#n", 0) + condition + g.sometimes(both, " AND #p")
	return both
}

func (g *generator) from(depth int) source {
	switch g.IntN(12) {
	case 4:
		return g.unusualJoin(depth)
	case 5:
		return g.lateral(g.operand(depth))
	case 0, 1:
		return g.join(g.operand(depth), g.operand(min(depth, 1)), "")
	case 2:
		left, l := g.table("e")
		right, r := g.table(pick(g, "e", "f"))
		return g.join(left, right, fmt.Sprintf(" AND %s.t %s %s.t - INTERVAL %d SECOND AND %[3]s.t + INTERVAL 4 SECOND %[5]s %[1]s.t",
			l, pick(g, ">", ">="), r, g.IntN(9), pick(g, ">", ">=")))
	case 3:
		s, table := g.table(pick(g, tableNames...))
		alias := g.alias()
		s.text += fmt.Sprintf(" CROSS JOIN UNNEST(%s.l) AS %s(i)", table, alias)
		s.columns = append(s.columns, term{alias + ".i", 'n'})
		return s
	}
	return g.operand(depth)
}

var aggregates = []term{
	{"count(*)", 'n'}, {"count(#s)", 'n'}, {"sum(#n)", 'n'}, {"sum(#d)", 'd'}, {"sum(#x)", 'x'}, {"min(#s)", 's'},
	{"max(#d)", 'd'}, {"min(#t)", 't'}, {"max(#n)", 'n'}, {"min(#x)", 'x'}, {"avg(#n)", inexact}, {"avg(#d)", inexact},
}

func (g *generator) grouped(from source, keys []term, distinct bool) query {
	columns := slices.Clone(keys)
	var ordinals []string
	for i := range keys {
		ordinals = append(ordinals, fmt.Sprint(i+1))
	}
	for range 1 + g.IntN(3) {
		a := pick(g, aggregates...)
		if g.IntN(4) == 0 {
			a = g.holisticAggregate(from)
		} else if distinct && g.IntN(4) == 0 {
			a.text = strings.Replace(a.text, "#", "DISTINCT #", 1)
		}
		columns = append(columns, term{g.fill(from, a.text, 1) + g.sometimes(from, " FILTER (WHERE #p)"), a.kind})
	}
	rest := from.text + g.sometimes(from, " WHERE #p")
	if len(keys) > 0 {
		rest += " GROUP BY " + strings.Join(ordinals, ", ")
	}
	return selectOf("SELECT", append(columns, aggregates[0]), rest+g.sometimes(from, " HAVING sum(#n) > 2"))
}

// windowed returns a grouping whose first columns are an integer and the end of a window.
func (g *generator) windowed() query {
	table := pick(g, "a", "e", "e", "f")
	text := fmt.Sprintf("TUMBLE(%s, t, INTERVAL %d SECOND)", table, pick(g, 7, 10, 10))
	session := hasEventTime(table) && g.IntN(4) == 0
	if session {
		text = fmt.Sprintf("SESSION(%s PARTITION BY k, t, INTERVAL %d SECOND)", table, 2+g.IntN(9))
	} else if g.IntN(3) == 0 {
		text = fmt.Sprintf("HOP(%s, t, INTERVAL 5 SECOND, INTERVAL %d SECOND)", table, pick(g, 10, 12))
	} else if g.IntN(4) == 0 {
		text = fmt.Sprintf("CUMULATE(%s, t, INTERVAL 5 SECOND, INTERVAL %d SECOND)", table, pick(g, 10, 20))
	}
	from, alias := g.table(text)
	keys := []term{from.columns[0], {alias + ".window_end", 't'}, {alias + ".window_start", 't'}}
	if !session {
		keys = append(keys, g.terms(from, 1)[1:]...)
	}
	return g.grouped(from, keys, !session)
}

// order returns a random order by the exact ones among columns.
func (g *generator) order(columns []term) string {
	var keys []string
	for _, i := range g.Perm(len(columns)) {
		if columns[i].kind != inexact {
			keys = append(keys, columns[i].text+pick(g, "", " DESC", " NULLS FIRST", " DESC NULLS FIRST"))
		}
	}
	return " ORDER BY " + strings.Join(keys, ", ")
}

// ordered applies a rank, a frame or LIMIT. Where ties would be broken arbitrarily, it sorts by all columns.
func (g *generator) ordered(from source) query {
	columns := slices.DeleteFunc(slices.Clone(from.columns), func(c term) bool { return c.kind == inexact })
	partition := pick(g, "", "PARTITION BY "+pick(g, columns...).text, "PARTITION BY "+columns[min(1, len(columns)-1)].text)
	over := " OVER (" + partition + g.order(columns)
	rank := "row_number()" + over + ")"
	switch g.IntN(8) {
	case 5, 6, 7:
		return g.windowFunctions(source{from.text, columns}, partition)
	case 0:
		limit := pick(g, " LIMIT %d", " LIMIT %d", " LIMIT %d OFFSET 2", " OFFSET %d")
		return selectOf("SELECT", columns, from.text+g.order(columns)+fmt.Sprintf(limit, g.IntN(9)))
	case 1:
		a := pick(g, aggregates...)
		frame := fmt.Sprintf("%s%s ROWS BETWEEN %d PRECEDING AND CURRENT ROW)", g.fill(from, a.text, 1), over, g.IntN(4))
		lag := g.fill(from, pick(g, "lag(#n)", "lag(#n, 2, -1)"), 1) + over + ")"
		return selectOf("SELECT", append(columns, term{frame, a.kind}, term{lag, 'n'}), from.text)
	case 2:
		rank = pick(g, "rank", "dense_rank") + "() OVER (" + partition + g.order([]term{pick(g, columns...)}) + ")"
	}
	if g.IntN(2) == 0 {
		columns = append(columns, term{rank, 'n'})
	}
	return selectOf("SELECT", columns, fmt.Sprint(from.text, " QUALIFY ", rank, pick(g, " <= ", " < ", " = "), 1+g.IntN(3)))
}

func (g *generator) query(depth int) query {
	from := g.from(depth)
	rest := from.text + g.sometimes(from, " WHERE #p")
	switch g.IntN(19) {
	case 12, 13:
		return selectOf("SELECT", g.terms(from, 2), from.text+" WHERE "+g.subqueryCondition(from, 1))
	case 14:
		return selectOf("SELECT", append(g.terms(from, 1), term{g.subqueryCondition(from, 1), 'p'}), rest)
	case 15:
		return selectOf("SELECT", append(g.terms(from, 1), term{g.scalarSubquery(from, 1), 'n'}), rest)
	case 16:
		return g.groupingSets(from)
	case 17:
		return g.reusedQuery(from)
	case 0, 1:
		return g.grouped(from, g.terms(from, 1), true)
	case 2:
		return g.grouped(from, nil, true)
	case 3:
		return selectOf("SELECT DISTINCT", g.terms(from, 2), rest)
	case 4, 5, 18:
		return g.ordered(g.subquery(selectOf("SELECT", g.terms(from, 3), rest)))
	case 6:
		return g.windowed()
	case 7:
		return g.overWindows()
	case 8, 9:
		first := selectOf("SELECT", g.terms(from, 2), rest)
		other := g.operand(depth)
		var columns []term
		for _, c := range first.columns {
			columns = append(columns, term{g.expression(other, c.kind, 1), c.kind})
		}
		return selectOf(first.text+g.setOperator()+"SELECT", columns, other.text)
	}
	return selectOf("SELECT", append(g.terms(from, 3), pick(g, from.columns...)), rest)
}

// overWindows ranks, groups or joins the results of windows, often by their end.
func (g *generator) overWindows() query {
	from := g.subquery(g.windowed())
	switch g.IntN(3) {
	case 0:
		return g.ordered(from)
	case 1:
		return g.grouped(from, from.columns[1:2], true)
	}
	other := g.subquery(g.windowed())
	both := g.join(from, other, " AND "+from.columns[1].text+" = "+other.columns[1].text)
	return g.grouped(both, from.columns[1:2], true)
}
