// SPDX-License-Identifier: Apache-2.0

package oracle

import (
	"fmt"
	"slices"
	"strings"
)

// view returns a whole query. Only that can have EMIT FINAL.
func (g *generator) view() string {
	if g.IntN(20) > 0 {
		// Most queries are short, because a long one costs as much as ten, and its failure is hard to read.
		for {
			text := g.query(g.IntN(3)).text
			if len(text) < 700 || g.IntN(10) == 0 {
				return text
			}
		}
	}
	from, alias := g.table(pick(g, "e", "f"))
	window := " OVER (" + pick(g, "", "PARTITION BY k") + " ORDER BY t"
	total := window + ", " + strings.TrimPrefix(g.order(from.columns), " ORDER BY ")
	call := pick(g, "sum(n)"+window, "rank()"+window, "lead(n)"+total, "lag(n IGNORE NULLS)"+total,
		"max(n)"+total+" ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING", "count(*)"+window+" RANGE INTERVAL 5 SECOND PRECEDING")
	return selectOf("SELECT", []term{{alias + ".t", 't'}, {call + ")", 'n'}}, from.text+" EMIT FINAL").text
}

// holisticAggregate returns an aggregate that needs more than a sum or an extreme. None depends on ties.
func (g *generator) holisticAggregate(from source) term {
	call := pick(g, term{"median($n)", 'x'}, term{"quantile_disc($n, 0.25)", 'n'}, term{"quantile_cont($n, 0.75)", 'x'},
		term{"string_agg($s, ',' ORDER BY $s || '')", 's'}, term{"array_agg($n ORDER BY $n + 0 DESC)", inexact},
		term{"arg_max($n + 1, $n)", 'n'}, term{"first($s ORDER BY $s || '')", 's'}, term{"bool_or(#p)", 'p'},
		term{"bit_xor($n)", 'n'}, term{"var_pop($n)", inexact})
	call.text = strings.NewReplacer("$n", g.fill(from, "#n::BIGINT", 1), "$s", g.fill(from, "#s", 1)).Replace(call.text)
	return call
}

func (g *generator) groupingSets(from source) query {
	values := []term{{g.fill(from, "#n", 0), 'n'}, {g.fill(from, "#p", 1), 'p'}, {g.fill(from, "#n", 1), 'n'}}
	rows := g.subquery(selectOf("SELECT", values, from.text+g.sometimes(from, " WHERE #p")))
	if g.IntN(5) == 0 {
		return selectOf("SELECT", []term{{"c1", 'n'}, {"yes", 'n'}, {"nay", 'n'}},
			rows.text+" PIVOT (sum(c3) FOR c2 IN (TRUE AS yes, FALSE AS nay)) AS "+g.alias())
	}
	x := rows.columns[0]
	y := rows.columns[1]
	sets := pick(g, "ROLLUP (%s, %s)", "CUBE (%s, %s)", "%s, ROLLUP (%s)", "GROUPING SETS ((), (%s), (), (%s), (%[1]s))")
	columns := []term{x, y, {g.fill(rows, "sum(#n)", 0), 'n'}, aggregates[0], {"GROUPING(" + x.text + ", " + y.text + ")", 'n'}}
	return selectOf("SELECT", columns[:4+g.IntN(2)], rows.text+" GROUP BY "+fmt.Sprintf(sets, x.text, y.text))
}

// windowFunctions adds calls that share a window. Those that tell peers apart get an order by all columns.
func (g *generator) windowFunctions(from source, partition string) query {
	unit := pick(g, " ROWS", " ROWS", " RANGE", " GROUPS")
	calls := append(slices.Clone(aggregates), g.holisticAggregate(from),
		term{"rank()", 'n'}, term{"dense_rank()", 'n'}, term{"percent_rank()", inexact}, term{"cume_dist()", inexact})
	order := g.order(from.columns[:1])
	if unit == " ROWS" {
		order = g.order(from.columns)
		for _, text := range []string{
			"row_number()", "ntile(3)", "lead(#n)", "lead(#n, 2, -1)", "lag(#n IGNORE NULLS)", "first_value(#n)",
			"last_value(#n IGNORE NULLS)", "nth_value(#n, 2)",
		} {
			calls = append(calls, term{text, 'n'})
		}
	} else if g.IntN(4) == 0 {
		order = ""
	}

	// Ranks and offsets ignore a frame, and DuckDB rejects EXCLUDE for them.
	columns := slices.Clone(from.columns)
	for range 1 + g.IntN(2) {
		call := pick(g, calls...)
		var frame string
		name, _, _ := strings.Cut(call.text, "(")
		if order != "" && g.IntN(3) > 0 && !strings.Contains("dense_rank percent_rank cume_dist row_number ntile lead lag", name) {
			frame = g.frame(unit)
		}
		columns = append(columns, term{g.fill(from, call.text, 1) + " OVER (" + partition + order + frame + ")", call.kind})
	}
	return selectOf("SELECT", columns, from.text)
}

func (g *generator) frame(unit string) string {
	bounds := []string{
		"UNBOUNDED PRECEDING", "3 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING", "UNBOUNDED FOLLOWING",
	}
	start := g.IntN(len(bounds) - 1)
	return unit + " BETWEEN " + bounds[start] + " AND " + pick(g, bounds[max(start, 1):]...) +
		pick(g, "", "", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES")
}
