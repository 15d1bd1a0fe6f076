// SPDX-License-Identifier: Apache-2.0

package generations_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// formerCapacity marks the relays of formerCompiler.
const formerCapacity = 77

// formerCompiler stands for an earlier release. It generates other definitions, records no layout, and
// stores the column day of a table as a DATETIME.
func formerCompiler() *sqlapi.Compiler {
	age := func(plan *sql.Plan) {
		plan.Layout = nil
		useFormerCasts(plan.Definitions)
		for _, def := range plan.Definitions {
			if relay, ok := def.(*ast.CreateRelay); ok {
				relay.Capacity.Value = formerCapacity
			}
		}
	}
	former := sql.Compiler()
	former.CompileTable = func(t *ast.CreateTable, env sql.Environment) (*sql.Plan, fault.Diagnostics) {
		env.Retained = &ast.CreateSchema{Fields: []ast.FieldDecl{{Name: ast.Ident{Name: "day"}, Type: types.Of(types.Datetime)}}}
		plan, errs := sql.CompileTable(t, env)
		age(plan)
		return plan, errs
	}
	former.CompileView = func(v *ast.CreateView, env sql.Environment) (*sql.Plan, fault.Diagnostics, fault.Diagnostics) {
		plan, warnings, errs := sql.CompileView(v, env)
		age(plan)
		return plan, warnings, errs
	}
	former.CompileCapture = func(tables []*ast.CreateTable, env sql.Environment) ([]ast.Definition, fault.Diagnostics) {
		definitions, errs := sql.CompileCapture(tables, env)
		useFormerCasts(definitions)
		schema := definitions[0].(*ast.CreateSchema)
		marker := ast.FieldDecl{Name: ast.Ident{Name: "former"}, Type: types.Of(types.I64), Optional: true}
		schema.Fields = append(schema.Fields, marker)
		return definitions, errs
	}
	return former
}

const (
	formerPiped = `CREATE TABLE piped (k BIGINT, day DATE, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL 4 SECOND)
		FROM STDIN DECODE JSON;`
	formerFiles = "CREATE TABLE files PARALLELISM 2 (k BIGINT, day DATE) FROM FILE 'in/a*' DECODE JSON;"
	formerStock = `CREATE TABLE stock (k BIGINT PRIMARY KEY, day DATE)
		FROM POSTGRES db SLOT 's' PUBLICATION 'p' SNAPSHOT TABLE 'public.stock';`
)

// formerCatalog returns a running domain that formerCompiler has compiled. The view late replays its table.
func formerCatalog(t *testing.T) catalog.Catalog {
	t.Helper()
	definitions := catalog.Catalog{Domain: "d"}
	for _, text := range []string{
		formerPiped + formerFiles + formerStock + `
		CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://localhost/shop?sslmode=disable'};
		CREATE VIEW passed AS SELECT k, ts FROM piped WHERE k > 0;
		CREATE VIEW days AS SELECT day, count(*) AS n FROM piped JOIN stock USING (day) GROUP BY day;
		CREATE VIEW total AS SELECT sum(k) AS n FROM files`,
		"CREATE VIEW late AS SELECT count(*) AS n FROM files",
	} {
		statements := nspltest.Parse[ast.Statement](t, text)
		c, errs := model.CheckChanges(definitions, statements, model.Started(1, true), model.CompileSQL(formerCompiler()))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		definitions = c.Catalog
	}
	return definitions
}

// partsText prints the parts of a table or view.
func partsText(definitions catalog.Catalog, kind ident.Kind, name ident.Name) (text string) {
	for ref := range definitions.Parts(ident.Ref{Domain: "d", Kind: kind, Name: name}) {
		text += print.Statement(definitions.Find(ref)) + "\n"
	}
	return text
}

func TestFormerPlansSurviveChanges(t *testing.T) {
	base := formerCatalog(t)
	for _, tc := range []struct{ change, old, new string }{
		{change: "DROP TABLE piped;" + strings.Replace(formerPiped, "(", "(added DATE, ", 1)},
		{change: "DROP TABLE stock;" + strings.Replace(formerStock, "DATE", "DATE, added DATE", 1)},
		{change: "DROP VIEW total; CREATE VIEW total AS SELECT sum(f.k) AS n FROM files f"},
		{"DROP TABLE files;" + strings.Replace(formerFiles, "in/a*", "in/*", 1), "in/a*", "in/*"},
		{"ALTER TABLE files SET PARALLELISM 3", "PARALLELISM 2", "PARALLELISM 3"},
	} {
		c := modeltest.MustChangeRunning(t, base, tc.change)
		if len(modeltest.Restarted(c)) > 0 || len(c.StateLosses()) > 0 {
			t.Errorf("%s: restarts %v, losses %v", tc.change, modeltest.Restarted(c), c.StateLosses())
		}
		for view := range base.OfKind(ident.KindView) {
			want := strings.ReplaceAll(partsText(base, ident.KindView, view.DefName()), tc.old, tc.new)
			if got := partsText(c.Catalog, ident.KindView, view.DefName()); got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", tc.change, got, want)
			}
		}
	}
}

func TestFormerCaptureSurvivesChanges(t *testing.T) {
	base := formerCatalog(t)
	for _, change := range []string{"DROP TABLE stock;" + formerStock, "CREATE VIEW v AS SELECT * FROM stock"} {
		after := modeltest.MustChangeRunning(t, base, change).Catalog
		if got := partsText(after, ident.KindTable, "stock"); got != partsText(base, ident.KindTable, "stock") {
			t.Errorf("%s: the parts are now\n%s", change, got)
		}
	}
}

func TestNewViewsReadFormerRelays(t *testing.T) {
	base := formerCatalog(t)
	for query, want := range map[string]string{
		"SELECT day + 1 AS next FROM piped": "SCHEMA v (next DATE OPTIONAL)",
		"SELECT day + 1 AS next FROM files": "SCHEMA v (next DATE OPTIONAL)",
		"SELECT k, day FROM stock":          "SCHEMA v (_op STRING, k I64, day DATE OPTIONAL)",

		"SELECT count(*) FROM TUMBLE(passed, ts, INTERVAL 1 HOUR) GROUP BY window_end": "ALLOWED LATENESS 4s",
	} {
		after := modeltest.MustChangeRunning(t, base, "CREATE VIEW v AS "+query).Catalog
		if got := partsText(after, ident.KindView, "v"); !strings.Contains(got, want) {
			t.Errorf("%s: %q is missing from\n%s", query, want, got)
		}
	}
}

// A reader takes the layout from the stored record, which here differs from what the SQL would give.
func TestLayoutIsReadFromTheRecord(t *testing.T) {
	base := modeltest.MustChangeRunning(t, catalog.Catalog{Domain: "d"},
		formerPiped+"CREATE VIEW v AS SELECT ts, {'n': k, 'j': '1'::JSON} AS s FROM piped").Catalog
	layoutOf := func(definitions catalog.Catalog, view ident.Name) *ast.Layout {
		return definitions.Find(ident.Ref{Kind: ident.KindView, Name: view}).Head().Compiled.Layout
	}
	layoutOf(base, "v").Lateness = 9
	want := &ast.Layout{
		Dialect: 1, Logical: map[string]string{"s.1": "json"},
		Times: map[ident.Name]ast.EventTime{"ts": {Exact: true}}, Lateness: 9,
	}
	after := modeltest.MustChangeRunning(t, base, "CREATE VIEW w AS SELECT * FROM v").Catalog
	if got := layoutOf(after, "w"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestFormerTablesKeepTheirExpressions(t *testing.T) {
	const (
		columns  = "(k BIGINT, s VARCHAR, ts TIMESTAMP AS s::TIMESTAMP, "
		slot     = " FROM POSTGRES db SLOT 's' PUBLICATION 'p' SNAPSHOT TABLE "
		files    = "CREATE TABLE t " + columns + "WATERMARK FOR ts AS ts) FROM FILE 'in/a*' DECODE JSON;"
		keyed    = "CREATE TABLE t " + columns + "PRIMARY KEY (ts)) FROM FILE 'in/a*' DECODE JSON;"
		captured = "CREATE TABLE t " + columns + "PRIMARY KEY (k))" + slot + "'t';"
		client   = "CREATE CLIENT db TYPE POSTGRES CONFIG {'addr' = 'postgres://localhost/shop?sslmode=disable'};"
	)
	edit := func(table, old, new string) string { return "DROP TABLE t;" + strings.Replace(table, old, new, 1) }
	for _, tc := range []struct {
		table, change, want string
		count               int
	}{
		{files, edit(files, "a*", "*"), "to_datetime(input.s)", 2},
		{files, edit(files, "k BIGINT,", ""), "to_datetime(input.s)", 2},
		{files, "ALTER TABLE t SET PARALLELISM 2", "to_datetime(input.s)", 2},
		{files, edit(files, "s::", "trim(s)::"), "to_datetime(", 0},
		{keyed, edit(keyed, "a*", "*"), "to_datetime(input.s)", 1},
		{captured, edit(captured, "(k", "(added BIGINT, k"), "to_datetime(input.s)", 1},
		{captured, "CREATE TABLE u (k BIGINT PRIMARY KEY)" + slot + "'u'", "to_datetime(input.s)", 1},
		{captured, edit(captured, "s::", "trim(s)::"), "to_datetime(", 0},
	} {
		statements := nspltest.Parse[ast.Statement](t, client+tc.table)
		base, errs := model.CheckChanges(catalog.Catalog{Domain: "d"}, statements, model.CompileSQL(formerCompiler()))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		got := partsText(modeltest.MustChangeRunning(t, base.Catalog, tc.change).Catalog, ident.KindTable, "t")
		if strings.Count(got, tc.want) != tc.count {
			t.Errorf("%s: want %s %d times in\n%s", tc.change, tc.want, tc.count, got)
		}
	}
}

// useFormerCasts makes generated ingestors convert text to a timestamp with another function.
func useFormerCasts(definitions []ast.Definition) {
	replace := func(x ast.Expr) bool {
		if call, ok := x.(*ast.Call); ok && call.Name.Name == "sql_timestamp" {
			call.Name.Name = "to_datetime"
		}
		return true
	}
	for _, def := range definitions {
		ingestor, ok := def.(*ast.CreateIngestor)
		if !ok {
			continue
		}
		for _, assignment := range ingestor.Routes[0].Construct.Set {
			ast.Walk(assignment.Value, replace)
		}
		if clause := ingestor.Timestamp; clause != nil && clause.Expr != nil {
			ast.Walk(clause.Expr, replace)
		}
	}
}
