// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/sql"
)

// Rebuild must give the plans that Build gives, and share those of the views that a change does not concern.
func TestRebuild(t *testing.T) {
	graph, _ := model.Build("farm", nil)
	for _, step := range []struct{ change, sharedViews string }{
		{"CREATE TABLE t (k BIGINT PRIMARY KEY, v BIGINT); CREATE VIEW a AS SELECT v, count(*) AS n FROM t GROUP BY v", ""},
		{"CREATE VIEW b AS SELECT x.k, y.v FROM t x JOIN t y ON x.v = y.k", "a"},
		{"CREATE VIEW c AS SELECT max(n) AS n FROM a", "b"},
		{"CREATE VIEW d AS SELECT min(n) AS n FROM a", "b c"},
		{"CREATE TABLE u (k BIGINT PRIMARY KEY)", "a b c d"},
		{"DROP VIEW d", "b c"},
		{"CREATE EMITTER e FROM b TO FILE 'b.json' ENCODE JSON", "a c u"},
		{"CREATE CLIENT hook TYPE HTTP CONFIG {'endpoint' = 'http://localhost'}", "a b c u"},
		{"CREATE EMITTER post FROM c TO HTTP hook METHOD 'POST' PATH '/' ENCODE JSON", "b u"},
		{"DROP CLIENT hook; CREATE CLIENT hook TYPE HTTP CONFIG {'endpoint' = 'http://localhost:1'}", "b u"},
		{"CREATE EMITTER log FROM u TO FILE 'u.json' ENCODE DEBEZIUM", "a b c"},
		{"DROP EMITTER post; DROP EMITTER log; DROP CLIENT hook", "b"},
		{"CREATE SCHEMA s (x I64); CREATE RELAY r SCHEMA s UNBRANCHED; CREATE RELAY q SCHEMA s UNBRANCHED", "a b c u"},
		{"CREATE VIEW of_relay AS SELECT x, count(*) AS n FROM q GROUP BY x", "a b c u"},
		{"CREATE JUNCTION pass FROM r TO q", "a b c u of_relay"},
		{"CREATE INGESTOR lines FROM STDIN DECODE JSON TO r", "a b c u of_relay"},
		{"ALTER JUNCTION pass RENAME TO forward", "a b c u of_relay"},
		{"ALTER RELAY q SET CAPACITY 7", "a b c u"},
		{"CREATE VIEW plain AS SELECT x FROM r; CREATE JUNCTION again FROM plain TO q", "a b c u of_relay"},
		{"DROP JUNCTION again; DROP INGESTOR lines", "a b c u of_relay"},
		{"CREATE INDEX of_table ON t (v)", "a b c u"},
		{"DROP INDEX of_table", "a b c u"},
		{"CREATE INDEX i ON b (v)", "a c u"},
		{"CREATE OR REPLACE VIEW c AS SELECT sum(n) AS n FROM a", "b"},
		{"ALTER TABLE t ADD COLUMN w BIGINT", ""},
		{"CREATE TABLE f (k BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM FILE 'f.json' DECODE JSON", "a b u"},
		{"CREATE VIEW g AS SELECT k + 1 AS k FROM f; CREATE VIEW h AS SELECT k, count(*) AS n FROM g GROUP BY k", "a b u"},
		{"CREATE VIEW j AS SELECT max(n) AS n FROM h; CREATE VIEW l AS SELECT n, count(*) AS m FROM j GROUP BY n", "a b u"},
		{"CREATE OR REPLACE VIEW h AS SELECT k, count(*) AS n FROM g WHERE k > 3 GROUP BY k", "a b u"},
		{"CREATE TABLE m (k BIGINT) FROM FILE 'm.json' DECODE JSON ON MESSAGE ERROR SEND TO bad", "a b u"},
		{"CREATE VIEW n AS SELECT count(*) AS n FROM bad", "a b u"},
		{"CREATE TABLE w (k BIGINT PRIMARY KEY)", "a b u l"},
		{"DROP VIEW g CASCADE", "a b"},
		{"ALTER TABLE u ADD COLUMN x BIGINT", "a b"},
		{"DROP TABLE u", "a b"},
		{"CREATE VIEW hourly AS SELECT window_start, count(*) AS n FROM TUMBLE(f, ts, INTERVAL '1' HOUR) GROUP BY 1", "a b"},
		{"ALTER RELAY q SET MATERIALIZED STATE LAST BY TIMESTAMP", "a b"},
		{"CREATE TABLE x (k BIGINT PRIMARY KEY, v BIGINT UNIQUE)", "a b"},
		{"ALTER RELAY q DROP MATERIALIZED STATE", "a b"},
		{"DROP VIEW hourly", "a b"},
	} {
		before := graph.Catalog()
		statements := nspltest.Parse[ast.Statement](t, step.change)
		candidate, faults := model.CheckChanges(before, statements, model.CompileSQL(sql.Compiler()))
		if len(faults) > 0 {
			t.Fatal(faults)
		}
		all := slices.Collect(candidate.Catalog.All())
		puts := slices.DeleteFunc(slices.Clone(all), func(def ast.Definition) bool { return before.Find(before.Ref(def)) == def })
		want, _ := model.Build("farm", all)
		var drops []ident.Ref
		for def := range before.All() {
			if ref := before.Ref(def); candidate.Catalog.Find(ref) == nil {
				drops = append(drops, ref)
			}
		}
		got, faults := model.Rebuild(graph, drops, puts)
		if len(faults) > 0 || len(got.Nodes) != len(want.Nodes) {
			t.Fatalf("%s: the graphs differ: %v", step.change, faults)
		}

		got.CacheFeeds()
		if !reflect.DeepEqual(got.Feeds(), want.Feeds()) {
			t.Errorf("%s: the feeds differ", step.change)
		}
		checkTraits(t, step.change, candidate.Catalog)
		if !maps.Equal(got.WindowedRelays(), want.WindowedRelays()) {
			t.Errorf("%s: the windowed relays differ", step.change)
		}
		sameRelay := func(a, b *model.Relay) bool { return a.Same(b) && a.OfView == b.OfView }
		sameCounts := len(got.Schemas) == len(want.Schemas) && len(got.Branches) == len(want.Branches)
		if !slices.EqualFunc(got.Relays, want.Relays, sameRelay) || !sameCounts || len(got.Idle) != len(want.Idle) {
			t.Errorf("%s: the relays, schemas, branches or idle tables differ", step.change)
		}
		for i, n := range got.Nodes {
			if n.Fingerprint != want.Nodes[i].Fingerprint {
				t.Errorf("%s: %v has another plan", step.change, n.Ref)
			}
			mustShare := slices.Contains(strings.Fields(step.sharedViews), string(ast.OwnerOf(n.Definition).Name))
			if mustShare && !slices.Contains(graph.Nodes, n) {
				t.Errorf("%s: %v was compiled again", step.change, n.Ref)
			}
		}
		graph = got
	}
}

func TestRebuildAfterRandomChanges(t *testing.T) {
	for seed := range uint64(4) {
		graph, _ := model.Build("farm", nil)
		for change := range modeltest.RandomChanges(seed, 60) {
			c := changeRunning(t, graph.Catalog(), change)
			checkTraits(t, change, c.Catalog)
			graph = rebuildAfter(t, graph, c)
			graph.CacheFeeds()
			want, _ := model.Build("farm", slices.Collect(c.Catalog.All()))
			if !slices.EqualFunc(graph.Nodes, want.Nodes, model.SamePlan) {
				t.Fatalf("seed %d, %s: the plans differ", seed, change)
			}
			if !reflect.DeepEqual(graph.Feeds(), want.Feeds()) {
				t.Fatalf("seed %d, %s: the feeds differ", seed, change)
			}
			if !slices.Equal(routedTables(t, graph), routedTables(t, want)) {
				t.Fatalf("seed %d, %s: the routes of the write log differ", seed, change)
			}
		}
	}
}

// A window gets its peers from the join downstream. Rebuild plans windows again after any change, so it must
// also analyze a join whose plan it shares.
func TestRebuildKeepsThePeersOfJoinedWindows(t *testing.T) {
	const side = `
		CREATE TABLE # (k BIGINT, ts TIMESTAMP, WATERMARK FOR ts AS ts) FROM FILE '#.json' FOLLOW DECODE JSON;
		CREATE VIEW hourly_# AS SELECT window_start, window_end, count(*) AS n
			FROM TUMBLE(#, ts, INTERVAL '1' HOUR) GROUP BY 1, 2;`
	const join = `CREATE VIEW joined AS SELECT a.n FROM hourly_a a LEFT JOIN hourly_b b
		ON a.window_start = b.window_start AND a.window_end = b.window_end`

	graph, _ := model.Build("farm", nil)
	for _, step := range []struct {
		change    string
		wantPeers bool
	}{
		{strings.ReplaceAll(side, "#", "a") + strings.ReplaceAll(side, "#", "b"), false},
		{join, true},
		{"CREATE TABLE unrelated (k BIGINT PRIMARY KEY)", true},
		{"DROP VIEW joined", false},
	} {
		c := changeRunning(t, graph.Catalog(), step.change)
		graph = rebuildAfter(t, graph, c)
		graph.CacheFeeds()
		want, _ := model.Build("farm", slices.Collect(c.Catalog.All()))
		if !reflect.DeepEqual(graph.Feeds(), want.Feeds()) {
			t.Errorf("%s: the feeds differ", step.change)
		}
		hasPeers := false
		for _, feed := range graph.Feeds().All() {
			hasPeers = hasPeers || len(feed.Peers) > 0
		}
		if hasPeers != step.wantPeers {
			t.Errorf("%s: some feed has peers: %v, want %v", step.change, hasPeers, step.wantPeers)
		}
	}
}

// checkTraits compares the indexes of a catalog with a scan of its definitions.
func checkTraits(t *testing.T, change string, c catalog.Catalog) {
	t.Helper()
	var materialized, timed, withSource []ident.Ref
	var tableSerial, feedSerial int
	deriving := map[string][]ident.Ref{"t_pkey": nil, "u_pkey": nil} // TestRebuild drops those tables
	for def := range c.All() {
		if relay, ok := def.(*ast.CreateRelay); ok && relay.Materialized {
			materialized = append(materialized, c.Ref(def))
		}
		if astutil.UsesWatermark(def) {
			timed = append(timed, c.Ref(def))
		}
		feedSerial = max(feedSerial, sqlparts.FeedOf(def).LastSerial)
		table, ok := def.(*ast.CreateTable)
		if !ok {
			continue
		}
		if !table.Writable {
			withSource = append(withSource, c.Ref(def))
		}
		tableSerial = max(tableSerial, astutil.CompiledOf(table).LastSerial)
		for _, name := range table.DerivedNames() {
			deriving[name] = append(deriving[name], c.Ref(def))
		}
	}
	expect := func(what string, got, want any) {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the catalog has %v as %s, want %v", change, got, what, want)
		}
	}
	expect("materialized relays", slices.Collect(c.MaterializedRelays()), materialized)
	expect("users of watermarks", slices.Collect(c.WatermarkUsers()), timed)
	expect("tables with a source", slices.Collect(c.TablesWithSource()), withSource)
	expect("last serial of tables", c.LastTableSerial(), tableSerial)
	expect("last serial of feeds", c.LastFeedSerial(), feedSerial)
	for name, tables := range deriving {
		expect("tables deriving "+name, slices.Collect(c.TablesDeriving(name)), tables)
	}
}

func TestSerialOutlivesTheTableThatRecordsIt(t *testing.T) {
	definitions := catalog.New("farm", nil)
	apply := func(text string) *model.Candidate {
		c, faults := model.CheckChanges(definitions, nspltest.Parse[ast.Statement](t, text), model.CompileSQL(sql.Compiler()))
		if len(faults) > 0 {
			t.Fatal(faults)
		}
		definitions = c.Catalog
		return c
	}
	for _, name := range strings.Fields("a b c d e f") {
		apply("CREATE TABLE " + name + " (k BIGINT PRIMARY KEY)")
	}
	last := 0
	for _, change := range []string{
		"DROP TABLE a", "ALTER TABLE b ADD COLUMN v BIGINT", "ALTER TABLE b RENAME TO x; DROP TABLE x",
		"DROP TABLE c; ALTER TABLE d RENAME TO c", "DROP TABLE c",
	} {
		for _, put := range apply("CREATE VIEW v AS SELECT count(*) AS n FROM e").Puts {
			if put.Ref.Name == "f" {
				t.Error("a view has changed every table")
			}
			if put.Ref.Kind == ident.KindView {
				serial := put.Definition.Head().Compiled.Serial
				if serial <= last {
					t.Errorf("before %s: serial %d follows %d", change, serial, last)
				}
				last = serial
			}
		}
		apply("DROP VIEW v")
		apply(change)
	}
}
