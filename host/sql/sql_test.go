// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// These tests cover errors and the shape of plans. Package test/sql/oracle checks results.

const domain = `
CREATE TABLE a (k BIGINT, n BIGINT, s VARCHAR, t TIMESTAMP, l BIGINT[], pin VARCHAR SENSITIVE) FROM FILE 'a' DECODE JSON;
CREATE TABLE e (k BIGINT, price DECIMAL(9,2), t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '4' SECOND) FROM FILE 'e' DECODE JSON;
CREATE VIEW totals AS SELECT k, sum(n) AS total FROM a GROUP BY k;
CREATE VIEW cheap AS SELECT k, t FROM e WHERE price < 1;
CREATE VIEW loop AS SELECT * FROM v;`

// compile compiles the view v over endless tables. It returns the errors, or else the warnings.
func compile(t *testing.T, query string) (plan *Plan, findings fault.Diagnostics, text string) {
	text = domain + "\nCREATE VIEW v AS " + query
	statements, errs := parse.Text(text)
	if len(errs) > 0 {
		return nil, errs, text
	}
	var definitions catalog.Catalog
	known := strings.Count(domain, ";")
	for _, s := range statements[:known] {
		definitions = definitions.With(s.Stmt.(ast.Definition))
	}
	env := Environment{Catalog: definitions, Generation: 1, Endless: func(ident.Name) bool { return true }}
	plan, warnings, errs := CompileView(statements[known].Stmt.(*ast.CreateView), env)
	for _, d := range slices.Concat(warnings, errs) {
		if d.Span.Offset < len(domain) || d.Span.End() > len(text) || d.Hint == "" {
			t.Errorf("%+v lacks a hint, or does not point into %q", d, query)
		}
	}
	return plan, append(errs, warnings...), text
}

var rejections = []struct {
	query     string
	code      fault.Code
	at, words string
}{
	{"SELECT prize FROM e", fault.SQLName, "prize", "did you mean `price`"},
	{"SELECT k FROM a JOIN e ON a.k = e.k", fault.SQLName, "k", "a.k or e.k"},
	{"SELECT x.k FROM a", fault.SQLName, "x", "no table"},
	{"SELECT k, n AS k FROM a", fault.SQLName, "n AS k", "two columns"},
	{"SELECT k FROM missing", fault.SQLName, "missing", "no table"},
	{"SELECT lowr(s) FROM a", fault.SQLName, "lowr(s)", "`lower`"},
	{"SELECT count(*) AS _op FROM a", fault.SQLName, "count(*)", "reserved"},
	{"SELECT k FROM a GROUP BY 2", fault.SQLName, "2", "no column 2"},
	{"SELECT k, n + 1 FROM a GROUP BY k", fault.SQLGrouping, "n", "`n` is neither"},
	{"SELECT m, count(*) FROM (SELECT n + 1 AS m FROM a)", fault.SQLGrouping, "m", "`m` is neither"},
	{"SELECT k FROM a WHERE sum(n) > 1", fault.SQLGrouping, "sum(n)", "WHERE"},
	{"SELECT sum(n) AS m FROM a WHERE m > 1", fault.SQLGrouping, "m", "HAVING"},
	{"SELECT sum(max(n)) FROM a", fault.SQLGrouping, "max(n)", "another aggregate"},
	{"SELECT DISTINCT k FROM a ORDER BY n LIMIT 1", fault.SQLGrouping, "n", "DISTINCT"},
	{"SELECT read_header('x') FROM a", fault.SQLType, "read_header('x')", "column of a table"},
	{"SELECT s + 1 FROM a", fault.SQLType, "s + 1", "VARCHAR"},
	{"SELECT sum(s) FROM a", fault.SQLType, "sum(s)", "VARCHAR"},
	{"SELECT k FROM a WHERE t > 'soon'", fault.SQLType, "t > 'soon'", "TIMESTAMP"},
	{"SELECT k FROM a WHERE t > n", fault.SQLType, "t > n", "epoch_ms"},
	{"SELECT k FROM a WHERE s -> 'kind' = 'click'", fault.SQLType, "s -> 'kind' = 'click'", "->>"},
	{"SELECT s ->> '$.a[*]' FROM a", fault.SQLType, "'$.a[*]'", "wildcards"},
	{"SELECT hour(t - t) FROM a", fault.SQLUnsupported, "t - t", "date_diff"},
	{"SELECT to_char(t, 'YYYY') FROM a", fault.SQLName, "to_char(t, 'YYYY')", "strftime"},
	{"SELECT k FROM a WHERE n", fault.SQLType, "n", "BOOLEAN"},
	{"SELECT k FROM a UNION ALL SELECT k, t FROM e", fault.SQLType, "SELECT k, t FROM e", "2 columns"},
	{"SELECT k, upper(uuid()) FROM totals", fault.SQLVolatile, "uuid()", "uuid()"},
	{"SELECT k FROM a GROUP BY k HAVING max(t) > now()", fault.SQLVolatile, "now()", "now()"},
	{"SELECT n FROM a JOIN e ON a.k < e.k", fault.SQLUnsupported, "e", "equality"},
	{"SELECT k FROM a ORDER BY n", fault.SQLUnsupported, "n", "LIMIT"},
	{"SELECT rank() OVER (ORDER BY n) FROM a", fault.SQLUnsupported, "rank() OVER (ORDER BY n)", "limit"},
	{"SELECT stddev(total) FROM totals", fault.SQLUnsupported, "stddev(total)", "retracted"},
	{"SELECT t - t FROM a", fault.SQLUnsupported, "t - t", "epoch"},
	{"SELECT * FROM 'a.json'", fault.SQLUnsupported, "'a.json'", "nervixd sql"},
	{"SELECT * FROM loop", fault.SQLName, "loop", "`v`"},
	{"SELECT count(*) FROM SESSION(a PARTITION BY k, t, INTERVAL 1 HOUR) GROUP BY k, window_end", fault.SQLUnsupported,
		"SESSION(a PARTITION BY k, t, INTERVAL 1 HOUR)", "event time"},
}

func TestErrorsPointIntoTheQuery(t *testing.T) {
	for _, tc := range rejections {
		plan, errs, text := compile(t, tc.query)
		if plan != nil {
			t.Errorf("accepted: %s", tc.query)
			continue
		}
		d := errs[0]
		if d.Code != tc.code || text[d.Span.Offset:d.Span.End()] != tc.at || !strings.Contains(d.Message+d.Hint, tc.words) {
			t.Errorf("want %s at %q with %q, got\n%s", tc.code, tc.at, tc.words, d.Render(text))
		}
	}
}

// The operators are the stateful ones. has and lacks are parts of the generated text.
var plans = []struct {
	query, operators, key string
	unbounded             bool
	has, lacks            string
}{
	{query: "SELECT m FROM (SELECT n + 1 AS m, upper(s) FROM a) WHERE m > 2", lacks: "upper"},
	{query: "SELECT date_sub('months', t, DATE '2024-02-29') FROM a", has: "date_add('month'"},
	{query: "SELECT CASE t::TIMESTAMP AT TIME ZONE 'Asia/Tokyo' WHEN t THEN 1 END FROM a", has: "from_local"},
	{query: "SELECT to_date(s, 'dd.MM.yy'), from_unixtime(n / 1000), convert_tz(s, 'UTC', 'Asia/Tokyo') FROM a", has: "%y"},
	{query: "SELECT count(*) FROM a", operators: "AGGREGATOR, RESULT TABLE"},
	{query: "SELECT * FROM totals", operators: "AGGREGATOR, RESULT TABLE", key: "k", unbounded: true, has: "JUNCTION"},
	{query: "SELECT total FROM totals", operators: "AGGREGATOR, RESULT TABLE", key: "total _copy", unbounded: true},
	{query: "SELECT k, k AS j FROM a GROUP BY k, n", operators: "AGGREGATOR, RESULT TABLE", key: "k j _copy", unbounded: true},
	{query: "SELECT DISTINCT pin FROM a", operators: "RESULT TABLE", key: "pin", unbounded: true,
		has: "_group I64 SENSITIVE"},
	{query: "SELECT k FROM a ORDER BY n LIMIT 3", operators: "RANKER, RESULT TABLE", key: "k _copy", lacks: "input._1"},
	{query: "SELECT k, count(*) FROM a WHERE t >= now() - INTERVAL 1 SECOND GROUP BY k",
		operators: "EXPIRER, AGGREGATOR, RESULT TABLE", key: "k", has: "'nanosecond', 1000000001,"},
	{query: "SELECT k, count(*) FROM TUMBLE(cheap, t, INTERVAL 1 HOUR) GROUP BY k, window_end",
		operators: "WINDOW PROCESSOR", has: "LATENESS 4s", lacks: "price"},
	{query: "SELECT count(DISTINCT k) FROM HOP(e, t, INTERVAL 1 HOUR, INTERVAL 2 HOUR) GROUP BY window_start",
		operators: "EXPANDER, AGGREGATOR", has: "CLOSE AT"},
	{query: "SELECT count(DISTINCT k) FROM TUMBLE(e, t, INTERVAL 1 HOUR) GROUP BY window_end",
		operators: "AGGREGATOR", has: "LATENESS 4s"},
	{query: "SELECT n FROM a, e WHERE a.k = e.k AND price > 1", operators: "JOINER", unbounded: true, lacks: "price_"},
	{query: "SELECT x.k FROM e x FULL JOIN e y ON x.k = y.k AND y.t > x.t AND y.t <= x.t + INTERVAL 1 SECOND",
		operators: "JOINER", has: "FROM 1 TO 1000000000"},
	{query: `SELECT e.k FROM (SELECT k, window_end FROM TUMBLE(e, t, INTERVAL 1 HOUR) GROUP BY k, window_end) w
		JOIN e ON w.k = e.k AND e.t >= window_end AND e.t <= window_end + INTERVAL 1 SECOND`,
		operators: "WINDOW PROCESSOR, JOINER", lacks: "LATENESS 0s"},
}

func TestPlans(t *testing.T) {
	for _, tc := range plans {
		plan, findings, _ := compile(t, tc.query)
		if plan == nil {
			t.Fatalf("%s: %v", tc.query, findings)
		}
		var operators []string
		var text string
		for _, def := range plan.Definitions {
			text += print.Statement(def) + "\n"
			if ast.StateOf(def.DefKind()).Keyed() {
				operators = append(operators, def.DefKind().String())
			}
		}
		unbounded := slices.ContainsFunc(findings, func(d fault.Diagnostic) bool { return d.Code == fault.SQLUnbounded })
		if strings.Join(operators, ", ") != tc.operators || fmt.Sprint(plan.Key) != "["+tc.key+"]" || unbounded != tc.unbounded ||
			!strings.Contains(text, tc.has) || tc.lacks != "" && strings.Contains(text, tc.lacks) {
			t.Errorf("%+v\nkey %v, warnings %v\n%s", tc, plan.Key, findings, text)
		}
	}
}

// Each of these short queries would have a plan of exponential size, or too many joins.
func TestLimits(t *testing.T) {
	chain := func(step string) string {
		text := "WITH q0 AS (SELECT k FROM a)"
		for i := range 60 {
			text += fmt.Sprintf(", q%d AS (%s)", i+1, strings.ReplaceAll(step, "?", fmt.Sprint("q", i)))
		}
		return text + " SELECT * FROM q60"
	}
	aliases := "SELECT k AS c0"
	for i := range 60 {
		aliases += fmt.Sprintf(", c%d + c%[1]d AS c%d", i, i+1)
	}
	for _, query := range []string{
		chain("SELECT k FROM ? UNION ALL SELECT k FROM ?"), chain("SELECT k FROM ? JOIN e USING (k)"), aliases + " FROM a",
		strings.Replace(aliases, "k AS", "INTERVAL '1 month 1 day' AS", 1) + ", t + c60 FROM a",
	} {
		if _, errs, _ := compile(t, query); len(errs) != 1 || errs[0].Code != fault.SQLLimit {
			t.Errorf("%.80s: %v", query, errs)
		}
	}
	if plan, errs, _ := compile(t, chain("SELECT k + k AS k FROM ?")); plan == nil {
		t.Errorf("the columns of subqueries are not computed once: %v", errs)
	}
}

func FuzzCompile(f *testing.F) {
	for _, tc := range rejections {
		f.Add(tc.query)
	}
	for _, tc := range plans {
		f.Add(tc.query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		_, findings, _ := compile(t, query)
		if len(query) < 200 && strings.Contains(findings.Error(), "cannot be compiled") {
			t.Errorf("the generated text is invalid: %v", findings)
		}
	})
}
