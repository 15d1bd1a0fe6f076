// SPDX-License-Identifier: Apache-2.0

package generations_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
)

func changePostgres(t *testing.T, base catalog.Catalog, text string) (*model.Candidate, fault.Diagnostics) {
	t.Helper()
	return model.CheckChanges(base, nspltest.Parse[ast.Statement](t, text),
		model.Started(1, true), model.Dialect(ast.Postgres), modeltest.WithSQL)
}

func mustChangePostgres(t *testing.T, base catalog.Catalog, text string) *model.Candidate {
	t.Helper()
	c, errs := changePostgres(t, base, text)
	if len(errs) > 0 {
		t.Fatalf("%s: %v", text, errs)
	}
	return c
}

const pinnedInputs = `
CREATE TABLE s (k int, ts timestamptz, WATERMARK FOR ts AS ts) FROM FILE 'in' DECODE JSON;
CREATE TABLE o (k int PRIMARY KEY, x int, "Y" int);
CREATE VIEW p AS SELECT k, "Y" FROM o;`

// versions returns a query before and after a change. In pattern, {a|b} is a before and b after it.
func versions(pattern string) (before, after string) {
	for _, part := range strings.FieldsFunc(pattern, func(r rune) bool { return r == '{' || r == '}' }) {
		was, is, changes := strings.Cut(part, "|")
		if !changes {
			is = was
		}
		before, after = before+was, after+is
	}
	return before, after
}

func TestPinColumns(t *testing.T) {
	const (
		addToView   = `CREATE OR REPLACE VIEW p AS SELECT k, "Y", x FROM o`
		addToStream = "ALTER TABLE s ADD COLUMN x int"
		p, s        = `(SELECT k, "Y" FROM p)`, "(SELECT k, ts FROM s)"
	)
	for _, test := range []struct{ change, query string }{
		{addToView, "SELECT k FROM p"},
		{addToView, "SELECT * FROM {p|" + p + " AS p}"},
		{addToView, "SELECT x FROM o JOIN {p|(SELECT k FROM p)} q USING (k)"},
		{addToView, "SELECT k FROM o WHERE k IN (SELECT p.k FROM {p|(SELECT k FROM p) AS p} WHERE x > 0)"},
		{`CREATE OR REPLACE VIEW p AS SELECT "Y", k FROM o`, "SELECT a FROM {p|" + p + "} q(a, b)"},
		{"CREATE OR REPLACE VIEW p AS SELECT k FROM o", "SELECT k FROM p"},
		{"ALTER TABLE o ADD COLUMN z int", `SELECT * FROM {o|(SELECT k, x, "Y" FROM o) AS o} GROUP BY k`},
		{addToView, `SELECT x, o."Y" FROM o JOIN {p|(SELECT k FROM p)} q ON q.k = o.k`},
		{addToView, "SELECT x FROM o NATURAL JOIN {p|" + p + "} q"},
		{addToView, "{TABLE p|SELECT * FROM " + p + " AS p}"},
		{addToView, "SELECT count(*) FROM ({TABLE p|SELECT * FROM " + p + " AS p} UNION SELECT 1, 2) u"},
		{addToStream, "SELECT k FROM s"},
		{addToStream, "SELECT * FROM TUMBLE({s|(" + s + " AS s)}, ts, INTERVAL '1' HOUR)"},
		{addToStream, "SELECT s.* FROM {s|" + s + "} l JOIN {s|" + s + " AS s} FOR SYSTEM_TIME AS OF l.ts ON l.k = s.k"},
	} {
		before, after := versions(test.query)
		create := pinnedInputs + "CREATE VIEW r AS " + before + ";"
		base := mustChangePostgres(t, catalog.Catalog{Domain: "d"}, create).Catalog
		later := mustChangePostgres(t, base, test.change)
		together := mustChangePostgres(t, catalog.Catalog{Domain: "d"}, create+test.change)
		for _, c := range []*model.Candidate{later, together} {
			view := c.Catalog.Relation("r").(*ast.CreateView)
			if got := view.Query.Text.Value; got != after || view.Compiled.Generation != 1 {
				t.Errorf("%s: got generation %d of %s, want the first of %s", test.change, view.Compiled.Generation, got, after)
			}
		}
	}
}

func TestRowsAsJSONGetNewColumns(t *testing.T) {
	const change = `CREATE OR REPLACE VIEW p AS SELECT k, "Y", x FROM o`
	create := func(query string) catalog.Catalog {
		return mustChangePostgres(t, catalog.Catalog{Domain: "d"}, pinnedInputs+"CREATE VIEW r AS "+query).Catalog
	}
	for _, query := range []string{
		"WITH docs AS (SELECT to_jsonb(p) FROM p) SELECT * FROM docs",
		`SELECT {*|p.k, p."Y"}, to_jsonb(p) FROM p`,
		`SELECT {q.*|q.k, q."Y"}, to_jsonb(q.*) FROM p q`,
		`SELECT {*|q.a, q."Y", n.*}, to_jsonb(q) FROM p q(a), (SELECT count(*) FROM o) n`,
		`SELECT to_jsonb(p), c.* FROM p JOIN (SELECT * FROM {p|(SELECT k, "Y" FROM p)} i) c USING (k)`,
	} {
		before, after := versions(query)
		view := mustChangePostgres(t, create(before), change).Catalog.Relation("r").(*ast.CreateView)
		if got := view.Query.Text.Value; got != after {
			t.Errorf("got %s, want %s", got, after)
		}
	}

	// Only a pin could keep the meaning of these, and it would hide the new key.
	for _, query := range []string{
		"SELECT x, to_jsonb(q) FROM o JOIN p q ON q.k = o.k",
		"SELECT to_jsonb(p) FROM o NATURAL JOIN p",
		"SELECT *, to_jsonb(p) FROM p JOIN (SELECT k FROM o) n USING (k)",
	} {
		if _, errs := changePostgres(t, create(query), change); len(errs) == 0 || errs[0].Code != fault.SQLName {
			t.Errorf("%s: got the errors %v", query, errs)
		}
	}
}

func TestPinAfterReplacedInput(t *testing.T) {
	const (
		wider    = `SELECT k, "Y", x FROM o`
		captured = "SELECT k FROM o WHERE k IN (SELECT p.k FROM {p|(SELECT k FROM p) AS p} WHERE x > 0)"
		star     = `SELECT * FROM {p|(SELECT k, "Y" FROM p) AS p}`
	)
	changes := []string{
		"CREATE OR REPLACE VIEW p AS " + wider,
		"DROP VIEW p; CREATE VIEW p AS " + wider,
		"CREATE VIEW next AS " + wider + "; DROP VIEW p; ALTER VIEW next RENAME TO p",
	}
	for _, test := range []struct {
		dialect ast.Dialect
		query   string
	}{
		{ast.Postgres, captured},
		{ast.Postgres, star},
		{ast.DuckDB, captured},
		{ast.DuckDB, "SELECT * FROM p"},
		{ast.DuckDB, "SELECT p.*, o.x AS n FROM p JOIN o USING (k)"},
		{ast.DuckDB, "SELECT k + 1 AS x FROM {p|(SELECT k FROM p) AS p} WHERE x > 1"},
		{ast.DuckDB, `SELECT o.k FROM o NATURAL JOIN {p|(SELECT k, "Y" FROM p)} q`},
	} {
		check := func(base catalog.Catalog, text string) catalog.Catalog {
			c, errs := model.CheckChanges(base, nspltest.Parse[ast.Statement](t, text),
				model.Started(1, true), model.Dialect(test.dialect), modeltest.WithSQL)
			if len(errs) > 0 {
				t.Fatalf("%v: %s: %v", test, text, errs)
			}
			return c.Catalog
		}
		before, after := versions(test.query)
		base := check(catalog.Catalog{Domain: "d"}, pinnedInputs+"CREATE VIEW r AS "+before)
		for _, change := range changes {
			if got := check(base, change).Relation("r").(*ast.CreateView).Query.Text.Value; got != after {
				t.Errorf("%s, %s: got %s, want %s", test.dialect, change, got, after)
			}
		}
	}
}

func TestUsedColumnCannotBeRemoved(t *testing.T) {
	const remove = "CREATE OR REPLACE VIEW p AS SELECT k FROM o;"
	for _, query := range []string{"SELECT * FROM p", `SELECT k FROM o WHERE EXISTS (SELECT 1 FROM p WHERE "Y" = 1)`} {
		base := mustChangePostgres(t, catalog.Catalog{Domain: "d"}, pinnedInputs+"CREATE VIEW r AS "+query).Catalog
		if _, errs := changePostgres(t, base, remove); len(errs) == 0 || errs[0].Code != fault.SQLName {
			t.Errorf("%s: got the errors %v", query, errs)
		}
		mustChangePostgres(t, base, remove+"CREATE OR REPLACE VIEW r AS "+query)
	}
}
