// SPDX-License-Identifier: Apache-2.0

package generations_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
)

func TestSQLRestarts(t *testing.T) {
	base := modeltest.SQLCatalog(t)
	for text, want := range map[string]string{
		"ALTER VIEW w SET PARALLELISM 3": "",
		"ALTER UDF twice RENAME TO abs":  "",
		"ALTER RELAY once RENAME TO first; ALTER TABLE t RENAME TO u; ALTER VIEW v RENAME TO t":  "",
		"DROP VIEW v; CREATE VIEW v AS SELECT k, twice(n) AS m FROM t":                           "",
		"DROP VIEW v; CREATE VIEW v AS SELECT k, n AS m FROM t":                                  "d v w",
		"DROP UDF twice; CREATE UDF twice WITH NSPL_1 ARGS (x I64) RETURNS I64 CODE $$ x * 3 $$": "d v w",
		"RESET INGESTOR t": "d t v w",

		"DROP TABLE t; CREATE TABLE t (z INT, k VARCHAR NOT NULL, n BIGINT NOT NULL) FROM FILE 'in' DECODE JSON": "",
		"DROP TABLE t; CREATE TABLE t (k VARCHAR NOT NULL, n BIGINT NOT NULL) FROM FILE 'in' DECODE CSV":         "d v w",
		"DROP TABLE t; CREATE TABLE t (k VARCHAR NOT NULL, n BIGINT NOT NULL AS 1) FROM FILE 'in' DECODE JSON":   "d v w",
	} {
		c := modeltest.MustChangeRunning(t, base, text)
		got := modeltest.Restarted(c)
		if strings.Join(got, " ") != want || want == "" && len(c.StateLosses()) > 0 {
			t.Errorf("%s: restarts %v, losses %v, want %q", text, got, c.StateLosses(), want)
		}
		for view := range c.Catalog.OfKind(ident.KindView) {
			printed := nspltest.Parse[*ast.CreateView](t, print.Statement(view))[0]
			if _, errs := model.CompileView(sql.Compiler(), c.Catalog, printed); len(errs) > 0 {
				t.Errorf("%s: the text of %s is outdated: %v", text, view.DefName(), errs)
			}
		}
	}
}

func TestSQLHistoryWarning(t *testing.T) {
	definitions := modeltest.SQLCatalog(t)
	for _, step := range []struct {
		text  string
		warns bool
	}{
		{"CREATE VIEW a AS SELECT n FROM unread; CREATE VIEW b AS SELECT n FROM unread", false},
		{"CREATE VIEW c AS SELECT n FROM a", true},
		{"DROP VIEW a; DROP VIEW b; DROP VIEW c", false},
		{"CREATE VIEW a AS SELECT n FROM unread", true},
		{"CREATE VIEW b AS SELECT k FROM once", true},
		{"CREATE VIEW c AS SELECT k FROM v", false},
		{"CREATE EMITTER late FROM c TO STDOUT ENCODE JSON", true},
		{"CREATE VIEW stamped AS SELECT k, now() AS seen FROM t", false},
		{"CREATE VIEW copied AS SELECT * FROM stamped", true},
	} {
		c := modeltest.MustChangeRunning(t, definitions, step.text)
		definitions = c.Catalog
		if warns := len(c.Warnings) > 0 && c.Warnings[0].Code == fault.SQLHistory; warns != step.warns {
			t.Errorf("%s: got the warnings %v", step.text, c.Warnings)
		}
	}
}

func TestUnusedColumnKeepsState(t *testing.T) {
	const table = "CREATE TABLE t (k VARCHAR, n BIGINT) FROM FILE 'in' DECODE JSON;"
	base := modeltest.MustChangeRunning(t, catalog.Catalog{Domain: "d"},
		table+"CREATE VIEW v AS SELECT k, SUM(b.n + 1) FROM t LEFT JOIN t AS b USING (k) GROUP BY k").Catalog
	c := modeltest.MustChangeRunning(t, base, "DROP TABLE t;"+strings.Replace(table, "(", "(z INT, ", 1))
	if len(modeltest.Restarted(c)) > 0 {
		t.Errorf("restarts %v", modeltest.Restarted(c))
	}
}

// The parts of a view may come from another version of the compiler. Here they have another capacity.
func TestStoredPartsAreNotRecompiled(t *testing.T) {
	base := modeltest.SQLCatalog(t)
	ref := ident.Ref{Kind: ident.KindRelay, Name: "w"}
	relay := *base.Find(ref).(*ast.CreateRelay)
	relay.Capacity.Value = 77
	var archived []ast.Statement
	for def := range base.With(&relay).All() {
		archived = append(archived, def)
	}
	c, errs := model.Check("d", nil, archived, modeltest.WithSQL)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	for _, text := range []string{"ALTER VIEW w SET PARALLELISM 2", "ALTER RELAY once SET MATERIALIZED STATE LAST BY TIMESTAMP"} {
		c = modeltest.MustChangeRunning(t, c.Catalog, text)
		graph, errs := model.Build("d", slices.Collect(c.Catalog.All()))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		if got := graph.Relay("w"); got.Capacity != 77 || got.Parallelism != 2 {
			t.Errorf("%s: capacity %d, parallelism %d", text, got.Capacity, got.Parallelism)
		}
	}
}

func TestTableIsReplayedAfterFailedStart(t *testing.T) {
	add := nspltest.Parse[ast.Statement](t, "CREATE VIEW x AS SELECT k FROM t")
	for failed := range 2 {
		c, errs := model.CheckChanges(modeltest.SQLCatalog(t), add, model.FailedStarts(uint64(failed)), modeltest.WithSQL)
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		replayed := c.Catalog.Find(ident.Ref{Kind: ident.KindView, Name: "x"}).Head().Compiled.Replayed
		if len(replayed) != failed {
			t.Errorf("after %d failed starts, the view replays %v", failed, replayed)
		}
	}
}
