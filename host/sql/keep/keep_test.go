// SPDX-License-Identifier: Apache-2.0

package keep_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/sql"
)

// tables cannot be replayed.
const tables = `
CREATE TABLE t (k VARCHAR, g BIGINT, n BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM STDIN DECODE JSON;
CREATE CLIENT broker TYPE KAFKA CONFIG {'bootstrap.servers' = 'localhost:1'};
CREATE TABLE wide PARALLELISM 2 (n BIGINT) FROM KAFKA broker TOPIC 'w' OFFSET BY CONSUMER GROUP readers DECODE JSON;`

const (
	totals  = "SELECT k, SUM(n) AS s, COUNT(*) AS c FROM t GROUP BY k"
	windows = "SELECT window_start, k, SUM(n) AS s FROM TUMBLE(t, ts, INTERVAL '1' HOUR) GROUP BY window_start, k"
	session = "SELECT window_end, SUM(n) AS s FROM SESSION(t, ts, INTERVAL '1' HOUR) GROUP BY window_start, window_end"
	joined  = "SELECT a.k, b.n + 1 AS m FROM t a LEFT JOIN t b ON a.g = b.n"
	latest  = "SELECT k, n FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) = 1"
)

// In each case, a text of the query is replaced. want is the kind of the last operator that is kept, followed by the
// aggregates that lack earlier rows.
var cases = []struct{ query, from, to, want string }{
	{totals, "SUM(n)", "SUM(n) / COUNT(*)", "AGGREGATOR"},
	{totals, "SUM(n)", "SUM(n + 1)", "AGGREGATOR sum(n + 1)"},
	{totals, "SUM(n)", "SUM(DISTINCT n)", "AGGREGATOR sum(DISTINCT n)"},
	{totals, "SUM(n)", "SUM(n) FILTER (WHERE g > 0)", "AGGREGATOR sum(n)"},
	{totals, "SUM(n)", "SUM(MAX(n)) OVER ()", "AGGREGATOR max(n)"},
	{totals, "FROM t", "FROM t WHERE k > 'a'", "AGGREGATOR"},
	{totals, "FROM t", "FROM t WHERE n > 0", ""},
	{totals, "BY k", "BY k, g", ""},
	{totals, "BY k", "BY ROLLUP (k)", ""},
	{totals + " HAVING SUM(n) > 5", "> 5", "< 5", "AGGREGATOR"},
	{totals + " HAVING MAX(ts) > now() - INTERVAL '1' HOUR", "'1'", "'2'", "AGGREGATOR"},
	{totals + " HAVING k > 'b'", "'b'", "'a'", ""},
	{totals + " HAVING k = 'b' AND c = 1 OR k = 'b' AND c = 2", "k = 'b' AND c = 2", "c = 2", ""},
	{"SELECT DISTINCT c FROM (" + totals + ")", "DISTINCT c", "DISTINCT k", ""},
	{"SELECT k, c FROM (" + totals + ")", "k, c FROM", "k, s FROM", "AGGREGATOR sum(n)"},
	{"SELECT k, SUM(n) AS s FROM t GROUP BY ROLLUP (k)", "SUM(n)", "-SUM(n)", "RESULT TABLE"},
	{"SELECT COUNT(*) AS c FROM t", "AS c", "AS c, MAX(n)", "AGGREGATOR max(n)"},
	{"SELECT COUNT(*) AS c FROM t WHERE ts > now() - INTERVAL '1' HOUR", "AS c", "+ 1 AS c", "AGGREGATOR"},
	{"SELECT COUNT(*) AS c FROM t WHERE ts > now() - INTERVAL '1' HOUR", "'1'", "'2'", ""},
	{"SELECT COUNT(*) + AVG(n) + SUM(n) AS x FROM wide", "+ AVG", "- AVG", "AGGREGATOR"},
	{windows, "SUM(n)", "SUM(n) + 1", "WINDOW PROCESSOR"},
	{windows, "AS s", "AS s, MAX(n)", "WINDOW PROCESSOR max(n)"},
	{windows, "'1'", "'2'", ""},
	{windows, "BY window_start, k", "BY window_start, k ORDER BY s LIMIT 3", ""},
	{session, "SUM(n)", "-SUM(n)", "WINDOW PROCESSOR"},
	{joined, "b.n + 1", "(b.n + 1) * 2", "RESULT TABLE"},
	{joined, "b.n + 1", "b.n + 2", ""},
	{joined, "a.k", "b.k", ""},
	{joined, "LEFT", "FULL", ""},
	{joined + " WHERE a.n > 0", "> 0", "> 0 AND a.k > ''", "RESULT TABLE"},
	{joined + " WHERE a.k > 'b'", "'b'", "'a'", ""},
	{"SELECT a.k, b.n FROM t a JOIN t b USING (g)", "b.n", "-b.n", "REINGESTOR"},
	{latest, "k, n", "k, n + 1", "RESULT TABLE"},
	{latest, "k, n", "k, g", ""},
	{latest, "DESC", "", ""},
	{latest, "FROM t", "FROM t WHERE n > 0", ""},
	{"SELECT k, (SELECT MAX(n) FROM t u WHERE u.g = t.n) AS m FROM t", "k,", "upper(k),", "RESULT TABLE"},
	{"SELECT k, (SELECT MAX(n) FROM t u WHERE u.g = t.n) AS m FROM t", "u.g = t.n", "t.g = u.n", ""},
}

func change(t *testing.T, base catalog.Catalog, starts uint64, text string) catalog.Catalog {
	t.Helper()
	return check(t, base, starts, text).Catalog
}

func check(t *testing.T, base catalog.Catalog, starts uint64, text string) *model.Candidate {
	t.Helper()
	statements := nspltest.Parse[ast.Statement](t, text)
	c, errs := model.CheckChanges(base, statements, model.Started(starts, false), model.CompileSQL(sql.Compiler()))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	return c
}

func TestDecisions(t *testing.T) {
	base := change(t, catalog.Catalog{Domain: "d"}, 0, tables)
	for _, c := range cases {
		query := strings.Replace(c.query, c.from, c.to, 1)
		t.Run(query, func(t *testing.T) {
			before := change(t, base, 0, "CREATE VIEW v AS "+c.query)
			after := change(t, before, 1, "CREATE OR REPLACE VIEW v ACCEPT LOSS AS "+query)
			compiled := after.Find(ident.Ref{Kind: ident.KindView, Name: "v"}).Head().Compiled
			var kind string
			for _, r := range compiled.Retained {
				kind = r.Operator.Kind.String()
			}
			if got := strings.Join(append([]string{kind}, compiled.Partial...), " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestJoinOfAddedWindowsStays(t *testing.T) {
	c := change(t, catalog.Catalog{Domain: "d"}, 0, tables+"CREATE VIEW v AS "+windows)
	c = change(t, c, 1, "CREATE OR REPLACE VIEW v ACCEPT LOSS AS "+strings.Replace(windows, "AS s", "AS s, MAX(n)", 1))
	after := change(t, c, 2, "CREATE OR REPLACE VIEW v AS "+strings.Replace(windows, "AS s", "AS s, -MAX(n)", 1))
	joiners := slices.Collect(c.OfKind(ident.KindJoiner))
	if len(joiners) != 1 || after.Find(c.Ref(joiners[0])) == nil {
		t.Errorf("none of %d joiners is kept", len(joiners))
	}
}

func TestSequences(t *testing.T) {
	const (
		file    = "CREATE TABLE f (k VARCHAR, n BIGINT) FROM FILE 'f' FOLLOW DECODE JSON;"
		create  = "CREATE VIEW v AS "
		replace = "CREATE OR REPLACE VIEW v AS "
		casts   = "SELECT COUNT(*) AS c, SUM(k::INT) AS s FROM "
		pairs   = "SELECT a.k, a.k::INT AS i FROM f a LEFT JOIN f b USING (k)"
		tried   = "SELECT a.k, try(a.k::INT) AS i FROM f a LEFT JOIN f b USING (k)"
		keyed   = "CREATE OR REPLACE VIEW v PRIMARY KEY (k) AS SELECT a.k, b.n FROM f a LEFT JOIN f b USING (k)"
		kept    = "it is computed from the state that it has"
		rebuilt = "it is computed again, because its query changes; it reads TABLE f again"
	)
	// want explains the last change.
	for _, c := range []struct {
		name, want string
		changes    []string
	}{
		{"failing expression stays", kept, []string{create + casts + "f", replace + "SELECT -SUM(k::INT) AS s FROM f"}},
		{"failing expression is removed", rebuilt, []string{create + casts + "f", replace + "SELECT COUNT(*) AS c FROM f"}},
		{"failing expression without history", kept + ", without any rows for which its former query fails", []string{
			create + casts + "t", replace + "SELECT COUNT(*) AS c FROM t",
		}},
		{"failing expression over groups", kept, []string{
			create + "SELECT 1 // SUM(n) AS s FROM f", replace + "SELECT SUM(n) AS s FROM f",
		}},
		{"condition guards an expression", rebuilt, []string{create + pairs, replace + pairs + " WHERE a.k <> 'x'"}},
		{"CASE guards an expression", rebuilt, []string{
			create + pairs, replace + strings.Replace(pairs, "a.k::INT", "CASE WHEN a.k <> 'x' THEN a.k::INT END", 1),
		}},
		{"try guards an expression", rebuilt, []string{
			create + pairs, replace + strings.Replace(pairs, "a.k::INT", "try(a.k::INT)", 1),
		}},
		{"guard moves forward", rebuilt, []string{
			create + pairs + " WHERE a.k::INT > b.n AND a.n > b.n", replace + pairs + " WHERE a.n > b.n AND a.k::INT > b.n",
		}},
		{"guard comes with an aggregation", rebuilt, []string{
			create + pairs, replace + "SELECT k, SUM(i) AS s FROM (" + pairs + ") WHERE k <> 'x' GROUP BY k",
		}},
		{"FILTER guards an expression", rebuilt, []string{
			create + pairs, replace + "SELECT SUM(a.k::INT) FILTER (a.k <> 'x') AS s FROM f a LEFT JOIN f b USING (k)",
		}},
		{"only the filtered aggregate stays", rebuilt, []string{
			create + "SELECT SUM(k::INT) AS a, SUM(k::INT) FILTER (n > 0) AS b FROM f",
			replace + "SELECT SUM(k::INT) FILTER (n > 0) AS b FROM f",
		}},
		{"condition beside try", kept, []string{create + tried, replace + tried + " WHERE a.k <> 'x'"}},
		{"guard stays", kept, []string{
			create + pairs + " WHERE a.k <> 'x'", replace + strings.Replace(pairs, "a.k,", "upper(a.k),", 1) + " WHERE a.k <> 'x'",
		}},
		{"condition on a key guards an aggregate", rebuilt, []string{
			create + casts + "f GROUP BY k", replace + casts + "f WHERE k <> 'x' GROUP BY k",
		}},
		{"condition on an aggregate", kept, []string{
			create + casts + "f GROUP BY k", replace + casts + "f GROUP BY k HAVING COUNT(*) > 1",
		}},
		{"expression under a key", kept, []string{keyed, strings.Replace(keyed, "b.n", "b.n + 1", 1)}},
		{"condition under a key", rebuilt, []string{keyed, keyed + " WHERE b.n IS NULL"}},
		{"renamed view", kept, []string{
			create + totals, replace + "SELECT k, SUM(n) AS s FROM t GROUP BY k", "ALTER VIEW v RENAME TO w",
			"CREATE OR REPLACE VIEW w AS " + totals,
		}},
		{"unread new column", kept, []string{
			create + totals, replace + "SELECT k, SUM(n) AS s FROM t GROUP BY k", "ALTER TABLE t ADD COLUMN x INT",
			replace + totals,
		}},
		{"new column under a former star", rebuilt, []string{
			create + "SELECT COUNT(*) AS c FROM (SELECT DISTINCT * FROM f)",
			replace + "SELECT -COUNT(*) AS c FROM (SELECT DISTINCT k, n FROM f)", "ALTER TABLE f ADD COLUMN x INT",
			replace + "SELECT COUNT(*) AS c FROM (SELECT DISTINCT * FROM f)",
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			last := check(t, catalog.Catalog{Domain: "d"}, 0, tables+file+c.changes[0])
			for i, text := range c.changes[1:] {
				last = check(t, last.Catalog, uint64(i+1), text)
			}
			if len(last.ViewChanges) != 1 || last.ViewChanges[0].Text != c.want {
				t.Errorf("got %+v, want %q", last.ViewChanges, c.want)
			}
		})
	}
}
