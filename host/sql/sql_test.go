// SPDX-License-Identifier: Apache-2.0

package sql_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// These tests cover errors and the shape of plans. Package test/sql/oracle checks results.

const domain = `
CREATE TABLE a (k BIGINT, n BIGINT, s VARCHAR, t TIMESTAMP, l BIGINT[], pin VARCHAR SENSITIVE)
  FROM FILE 'a' FOLLOW DECODE JSON;
CREATE TABLE e (k BIGINT, price DECIMAL(9,2), t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '4' SECOND)
  FROM FILE 'e' FOLLOW DECODE JSON;
CREATE TABLE stock (item BIGINT PRIMARY KEY, since DATE) FROM FILE 'stock' DECODE DEBEZIUM;
CREATE VIEW totals AS SELECT k, sum(n) AS total FROM a GROUP BY k;
CREATE VIEW cheap AS SELECT k, t FROM e WHERE price < 1`

// A compilation is the result of some statements, with the stages of the last table or view among them.
type compilation struct {
	text           string
	catalog        catalog.Catalog
	errs, warnings fault.Diagnostics
	// plan is nil if the compiler has failed. bound is nil for a table.
	plan  *sql.Plan
	bound *plan.Query
}

// compile checks statements as a server does. A query stands for the view v.
func compile(base catalog.Catalog, text string) *compilation {
	if !strings.HasPrefix(strings.TrimSpace(text), "CREATE") {
		text = "CREATE VIEW v AS " + text
	}
	parsed, errs := parse.Text(text)
	c := &compilation{text: text, errs: errs}
	if len(errs) > 0 {
		return c
	}
	var statements []ast.Statement
	for _, s := range parsed {
		if def, ok := s.Stmt.(ast.Definition); ok {
			statements = append(statements, def)
		}
	}
	compiler := sql.Compiler()
	compiler.CompileTable = func(t *ast.CreateTable, env sql.Environment) (_ *sql.Plan, errs fault.Diagnostics) {
		c.plan, errs = sql.CompileTable(t, env)
		return c.plan, errs
	}
	compiler.CompileView = func(v *ast.CreateView, env sql.Environment) (_ *sql.Plan, warnings, errs fault.Diagnostics) {
		c.plan, warnings, errs = sql.CompileView(v, env)
		if c.plan != nil && !c.plan.Computed {
			c.bound = bind.New(plan.NewContext(v.Span), env).View(v, nil).Query
		}
		return c.plan, warnings, errs
	}
	checked, errs := model.CheckChanges(base, statements, model.CompileSQL(compiler))
	c.errs = errs
	if len(errs) == 0 {
		c.catalog, c.warnings = checked.Catalog, checked.Warnings
	}
	return c
}

func newDomain(t testing.TB, text string) catalog.Catalog {
	t.Helper()
	c := compile(catalog.Catalog{Domain: "d"}, text)
	if len(c.errs) > 0 {
		t.Fatal(c.errs[0].Render(text))
	}
	return c.catalog
}

// checkInvariants requires that diagnostics are usable, and that definitions can be stored as text.
func (c *compilation) checkInvariants(t *testing.T) {
	t.Helper()
	for _, d := range slices.Concat(c.errs, c.warnings) {
		if d.Span.End() > len(c.text) || d.Hint == "" && strings.HasPrefix(string(d.Code), "sql.") {
			t.Fatalf("%+v lacks a hint, or does not point into %q", d, c.text)
		}
	}
	if c.plan == nil {
		return
	}
	for _, def := range c.plan.Definitions {
		text := print.Statement(def)
		parsed, errs := parse.Statement(text)
		if len(errs) > 0 || !astutil.Equivalent(def, parsed.(ast.Definition)) {
			t.Fatalf("another definition is read back from\n%s\n%v", text, errs)
		}
	}
}

func (c *compilation) diagnostics(kind string, list fault.Diagnostics) (text string) {
	for _, d := range list {
		text += fmt.Sprintf("%s[%s] at `%s`: %s\n", kind, d.Code, c.text[d.Span.Offset:d.Span.End()], d.Message)
		if kind == "error" {
			text += "hint: " + d.Hint + "\n"
		}
	}
	return text
}

var (
	privatePrefix = regexp.MustCompile(`\w+__1_`)
	operatorName  = regexp.MustCompile(`^CREATE (?:ATTACHED )?([A-Z ]+) \S+`)
	routeFields   = regexp.MustCompile(`( TO \S+) SET .*?( BRANCHED BY .*)?$`)
)

// definitions prints a line for each definition, with #3 for the name v__1_3. Unless all is set, it prints
// only the operators, without their names and the fields that they write.
func (c *compilation) definitions(all bool) (text string) {
	for _, def := range c.plan.Definitions {
		line := privatePrefix.ReplaceAllString(strings.Join(strings.Fields(print.Statement(def)), " "), "#")
		if all {
			text += line + "\n"
		} else if def.DefKind().Operator() {
			text += routeFields.ReplaceAllString(operatorName.ReplaceAllString(line, "$1"), "$1$2") + "\n"
		}
	}
	return text
}

// TestStages runs the files in testdata; the flag -rewrite updates them. The commands are:
//
//   - plan: prints a query after binding, after the rules as EXPLAIN does, and as operators.
//   - definitions: prints all that a table or view generates.
//   - nexmark qN: is plan for a query of the benchmark.
func TestStages(t *testing.T) {
	base := newDomain(t, domain)
	nexmarkTables, nexmark := readNexmark(t)
	datadriven.Walk(t, "testdata/stages", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			tables, text := base, d.Input
			if d.Cmd == "nexmark" {
				tables, text = nexmarkTables, nexmark[d.CmdArgs[0].Key]
			}
			c := compile(tables, text)
			c.checkInvariants(t)
			if len(c.errs) > 0 {
				return c.diagnostics("error", c.errs)
			}
			if again := compile(tables, text); again.definitions(true) != c.definitions(true) {
				t.Errorf("%s: a second compilation differs", d.Pos)
			}
			if d.Cmd == "definitions" {
				return c.definitions(true)
			}
			if c.plan.Computed {
				return c.plan.Explain() + c.diagnostics("notice", c.warnings)
			}
			return "-- bind\n" + plan.Printer{Written: true}.Query(c.bound) + "-- rules\n" + c.plan.Explain() +
				"-- stream\n" + c.definitions(false) + c.diagnostics("warning", c.warnings)
		})
	})
}

// readNexmark returns the tables of the benchmark, and its queries by name.
func readNexmark(t *testing.T) (catalog.Catalog, map[string]string) {
	text, err := os.ReadFile("../../bench/nexmark/nervix.sql")
	if err != nil {
		t.Fatal(err)
	}
	sections := strings.Split(string(text), "\n-- q")
	queries := map[string]string{}
	for _, section := range sections[1:] {
		number, query, _ := strings.Cut(section, "\n")
		queries["q"+number] = query
	}
	shared := sections[0][strings.Index(sections[0], "CREATE"):]
	return newDomain(t, strings.ReplaceAll(shared, "VERSION LATEST", "VERSION 1")), queries
}

func TestLimits(t *testing.T) {
	base := newDomain(t, domain)
	chain := func(links int, step string) string {
		text := "WITH q0 AS (SELECT k FROM a)"
		for i := range links {
			text += fmt.Sprintf(", q%d AS (%s)", i+1, strings.ReplaceAll(step, "?", fmt.Sprint("q", i)))
		}
		return text + fmt.Sprint(" SELECT * FROM q", links)
	}
	var doublings, columns string
	for i := range 60 {
		doublings += fmt.Sprintf(", c%d + c%[1]d AS c%d", i, i+1)
		columns += fmt.Sprintf(", c%d AS c%d + c%[2]d", i+1, i)
	}
	for name, text := range map[string]string{
		"unions":           chain(60, "SELECT k FROM ? UNION ALL SELECT k FROM ?"),
		"joins":            chain(plan.MaxJoins+1, "SELECT k FROM ? JOIN e USING (k)"),
		"computed columns": "CREATE TABLE v (c0 BIGINT" + columns + ") FROM FILE 'v' DECODE JSON",
		"name":             "CREATE VIEW " + strings.Repeat("n", ident.MaxNameBytes) + " AS SELECT k FROM a",
	} {
		if errs := compile(base, text).errs; len(errs) != 1 || errs[0].Code != fault.SQLLimit {
			t.Errorf("%s: %v", name, errs)
		}
	}
	for _, text := range []string{chain(60, "SELECT k + k AS k FROM ?"), "SELECT k AS c0" + doublings + " FROM a"} {
		if errs := compile(base, text).errs; len(errs) > 0 {
			t.Errorf("%.60s: large columns are not computed once: %v", text, errs)
		}
	}
}

// A column is sensitive exactly if it depends on a sensitive one, also behind an expander.
func TestSensitiveColumns(t *testing.T) {
	base := newDomain(t, `CREATE TABLE s (open BIGINT[], l BIGINT[] SENSITIVE, n BIGINT SENSITIVE, t TIMESTAMP SENSITIVE)
		FROM FILE 's' DECODE JSON`)
	for _, query := range []string{
		"SELECT open, place FROM s, unnest(l) WITH ORDINALITY u(item, place)",
		"SELECT open, place FROM s, range(n) WITH ORDINALITY u(item, place)",
		"SELECT unnest(open), unnest(l) FROM s",
		"SELECT open, window_end FROM CUMULATE(s, t, INTERVAL 1 HOUR, INTERVAL 2 HOUR)",
	} {
		c := compile(base, query)
		if len(c.errs) > 0 {
			t.Fatalf("%s: %v", query, c.errs)
		}
		fields := c.catalog.Find(ident.Ref{Kind: ident.KindSchema, Name: "v"}).(*ast.CreateSchema).Fields
		if fields[0].Sensitive || !fields[1].Sensitive {
			t.Errorf("%s: the fields are %+v", query, fields)
		}
	}
}

// Whatever the compiler accepts must pass the checks of package model, and be read back from its text.
func FuzzCompile(f *testing.F) {
	base := newDomain(f, domain)
	files, _ := filepath.Glob("testdata/stages/*")
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err != nil {
			f.Fatal(err)
		}
		for _, query := range regexp.MustCompile(`(?m)^(SELECT|WITH) .*`).FindAllString(string(text), -1) {
			f.Add(query)
		}
	}
	f.Fuzz(func(t *testing.T, query string) {
		if len(query) > 400 || strings.Contains(query, ";") {
			t.Skip()
		}
		c := compile(base, "CREATE VIEW v AS "+query)
		c.checkInvariants(t)
		if c.plan != nil && len(c.errs) > 0 {
			t.Errorf("the generated definitions are invalid: %v", c.errs)
		}
	})
}
