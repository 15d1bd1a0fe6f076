// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/test/kit/require"
)

// These tests cover names, errors and the shape of plans. Package test/sql/oracle checks results.

const domain = `
CREATE TABLE a (k BIGINT NOT NULL, n BIGINT, s VARCHAR) FROM FILE 'a' DECODE JSON;
CREATE TABLE b (k BIGINT NOT NULL, m BIGINT) FROM FILE 'b' DECODE JSON;
CREATE TABLE c (l BIGINT[], p STRUCT(x BIGINT, y VARCHAR), pin VARCHAR SENSITIVE) FROM FILE 'c' DECODE JSON;
CREATE TABLE e (k BIGINT, n BIGINT, t TIMESTAMP, WATERMARK FOR t AS t) FROM FILE 'e' DECODE JSON`

// testCatalog holds definitions as they are parsed.
type testCatalog map[ident.Ref]ast.Definition

func (c testCatalog) Find(ref ident.Ref) ast.Definition { return c[ref] }

func (c testCatalog) OfKind(ident.Kind) iter.Seq[ast.Definition] {
	return slices.Values([]ast.Definition{})
}

func newCatalog(t testing.TB, text string) testCatalog {
	parsed, errs := parse.Text(text)
	if len(errs) > 0 {
		t.Fatal(errs[0].Render(text))
	}
	c := testCatalog{}
	for _, s := range parsed {
		def := s.Stmt.(ast.Definition)
		c[ident.Ref{Kind: def.DefKind(), Name: def.DefName()}] = def
	}
	return c
}

// bindText binds a query, and requires that its plan is valid. Both results are nil for another statement.
func bindText(t *testing.T, c testCatalog, text string) (q *plan.Query, errs fault.Diagnostics) {
	statement, errs := parse.Statement(text)
	query, ok := statement.(*ast.QueryStatement)
	if !ok {
		return nil, errs
	}
	defer plan.Recover(&errs)
	ctx := plan.NewContext(query.Span)
	q = New(ctx, sqlapi.Environment{Catalog: c}).Query(query.Query)
	if err := ctx.Validate(q); err != nil {
		t.Fatalf("%s: %v\n%s", text, err, plan.Format(q))
	}
	return q, nil
}

// TestBind runs two commands. `plan` prints the plan of one query. `columns` takes a query on each line, and
// prints its columns and key, or its error.
func TestBind(t *testing.T) {
	c := newCatalog(t, domain)
	datadriven.Walk(t, "testdata/bind", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			queries, describe := strings.Split(d.Input, "\n"), describeColumns
			if d.Cmd == "plan" {
				queries, describe = []string{d.Input}, plan.Format
			}
			var out strings.Builder
			for _, text := range queries {
				q, errs := bindText(t, c, text)
				if q != nil {
					out.WriteString(describe(q))
				}
				for _, e := range errs {
					fmt.Fprintf(&out, "%s at `%.30s`: %s; %s\n", e.Code, text[e.Span.Offset:e.Span.End()], e.Message, e.Hint)
				}
			}
			return out.String()
		})
	})
}

func describeColumns(q *plan.Query) string {
	var parts []string
	for _, output := range q.Outputs {
		t := output.Column.Type
		text := output.Name + " " + scalar.TypeName(t)
		if !t.Optional {
			text += " NOT NULL"
		}
		if t.Sensitive {
			text += " SENSITIVE"
		}
		parts = append(parts, text)
	}
	if q.Key != nil {
		parts = append(parts, fmt.Sprint("key ", q.Key))
	}
	return strings.Join(parts, ", ") + "\n"
}

func TestOnlyProtectedFunctionsHideUserFunctions(t *testing.T) {
	for name, want := range map[string]bool{"entropy": true, "levenshtein": true, "sum": false, "upper": false} {
		c := testCatalog{{Kind: ident.KindUDF, Name: ident.Name(name)}: &ast.CreateUDF{}}
		statement, _ := parse.Statement("SELECT " + name + "(1)")
		call := statement.(*ast.QueryStatement).Query.Selects[0].Items[0].Expr
		if got := New(plan.NewContext(call.Span), sqlapi.Environment{Catalog: c}).callsUserFunction(call); got != want {
			t.Errorf("%s calls the user function: got %t, want %t", name, got, want)
		}
	}
}

// chain repeats a format for 1 to n. Its first argument is that number, and its second the one before.
func chain(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i+1, i)
	}
	return text.String()
}

func TestLimits(t *testing.T) {
	c := newCatalog(t, domain)
	repeat := strings.Repeat
	for _, test := range []struct{ query, limit string }{
		{"SELECT 1 FROM a" + repeat(", b", plan.MaxJoins+1), "joins"},
		{"SELECT 1" + repeat(", (SELECT 1)", plan.MaxJoins+1), "joins"},
		{"WITH w0 AS (FROM b)" + chain(40, ", w%d AS (FROM w%[2]d UNION ALL FROM w%[2]d)") + " FROM w40", "steps"},
		{repeat("SELECT *, * FROM (", 20) + "FROM a" + repeat(")", 20), "columns"},
		{"PIVOT a ON k IN (1, 2)" + repeat(", k IN (1, 2)", 40), "terms"},
		{"SELECT " + repeat("(", 40) + "n > 0" + repeat(", 1) IN ((TRUE, 1), (FALSE, 2))", 40) + " FROM a", "terms"},
		{"SELECT " + repeat("lag(n) OVER w, ", 1000) + "FROM a WINDOW w AS (ORDER BY n" + repeat(", n", 1000) + ")", "terms"},
	} {
		_, errs := bindText(t, c, test.query)
		if len(errs) != 1 || errs[0].Code != fault.SQLLimit || !strings.Contains(errs[0].Message, test.limit) {
			t.Errorf("%.60s: got %v, want the limit of %s", test.query, errs, test.limit)
		}
	}
}

func TestNamedValuesGrowLinearly(t *testing.T) {
	c := newCatalog(t, domain)
	doubling := "SELECT n AS x0" + chain(60, ", x%[2]d + x%[2]d AS x%[1]d") + " FROM a"
	for _, text := range []string{
		doubling,
		doubling + " GROUP BY n",
		strings.Repeat("SELECT n + n AS n FROM (", 60) + "FROM a" + strings.Repeat(")", 60),
	} {
		q, errs := bindText(t, c, text)
		if q == nil {
			t.Fatalf("%.60s: %v", text, errs)
		}
		for _, n := range plan.Nodes(q.Root) {
			if slices.ContainsFunc(plan.Exprs(n), func(e *plan.Expr) bool { return e.Exceeds(4 * maxInlinedTerms) }) {
				t.Errorf("%.60s has a large expression", text)
			}
		}
	}
}

// FuzzBind checks that a query has either a valid plan, or an error that points into its text.
func FuzzBind(f *testing.F) {
	paths, err := filepath.Glob("testdata/bind/*")
	require.NoError(f, err)
	for _, path := range paths {
		content, err := os.ReadFile(path)
		require.NoError(f, err)
		for _, query := range regexp.MustCompile(`(?m)^(SELECT|FROM|WITH|VALUES|(UN)?PIVOT) .*(\n .*)*`).FindAll(content, -1) {
			f.Add(string(query))
		}
	}
	c := newCatalog(f, domain)
	f.Fuzz(func(t *testing.T, text string) {
		_, errs := bindText(t, c, text)
		for _, e := range errs {
			if e.Span.End() > len(text) || e.Message == "" {
				t.Errorf("unusable error %+v", e)
			}
		}
	})
}

func TestSharedColumnsKeepTheirLogicalTypes(t *testing.T) {
	c := newCatalog(t, domain)
	for _, text := range []string{
		"SELECT max(t), max(t::TIMESTAMPTZ) FROM e",
		"SELECT list(t) OVER (), list(t::TIMESTAMPTZ) OVER () FROM e",
		"SELECT lag(t) OVER (ORDER BY k), lag(t::TIMESTAMPTZ) OVER (ORDER BY k) FROM e",
		"SELECT t, t::TIMESTAMPTZ FROM e GROUP BY t",
		"SELECT DISTINCT t, t::TIMESTAMPTZ FROM e",
		"SELECT unnest([t]), unnest([t::TIMESTAMPTZ]) FROM e",
		"WITH w AS (SELECT t, t::TIMESTAMPTZ AS z, random() FROM e) SELECT x.t, y.z FROM w x, w y",
	} {
		q, errs := bindText(t, c, text)
		if q == nil {
			t.Fatalf("%s: %v", text, errs)
		}
		if q.Outputs[0].Column.Type.Logical == plan.Instant || q.Outputs[1].Column.Type.Logical != plan.Instant {
			t.Errorf("%s: want only the second column to be a TIMESTAMPTZ", text)
		}
	}
}
