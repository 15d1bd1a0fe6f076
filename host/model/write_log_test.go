// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
)

var writeLog = ident.Ref{Domain: "farm", Kind: ident.KindExpander, Name: ast.WriteLogName}

// changeRunning checks a change of a running domain.
func changeRunning(t *testing.T, base catalog.Catalog, text string) *model.Candidate {
	t.Helper()
	statements := nspltest.Parse[ast.Statement](t, text)
	c, faults := model.CheckChanges(base, statements, model.CompileSQL(sql.Compiler()), model.Started(1, true))
	if len(faults) > 0 {
		t.Fatal(text, faults)
	}
	return c
}

// withTables returns a domain with the writable tables t000, t001 and so on.
func withTables(t *testing.T, count int) catalog.Catalog {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, "CREATE TABLE t%03d (k BIGINT PRIMARY KEY, v TEXT);", i)
	}
	return changeRunning(t, catalog.New("farm", nil), text.String()).Catalog
}

// routedTables returns the tables of the write log's routes, in order.
func routedTables(t *testing.T, g *model.Graph) (tables []string) {
	if g.WriteLog() == nil {
		return nil
	}
	log := model.PlanOf[model.Expander](g.WriteLog())
	for i, route := range log.Routes {
		name := strings.TrimSuffix(string(route.Relay.Ref.Name), ast.ChangesSuffix)
		table := ast.AsWritableTable(g.Catalog().Relation(ident.Name(name)))
		if log.Logged[i] != model.LoggedTableOf(table) || route.Index != i || route.Construct == nil {
			t.Errorf("the route to %s is %+v, for %+v", name, route, log.Logged[i])
		}
		if written := log.Node.Definition.(*ast.CreateExpander).Routes[i]; route.Relay != g.Relay(written.To.Name) {
			t.Errorf("the route to %s has an outdated relay", name)
		}
		tables = append(tables, name)
	}
	return tables
}

// rebuildAfter returns the graph after a change, from only what the change stores.
func rebuildAfter(t *testing.T, g *model.Graph, c *model.Candidate) *model.Graph {
	t.Helper()
	drops := slices.Clone(c.Drops)
	for _, r := range c.Renames {
		drops = append(drops, r.From)
	}
	var puts []ast.Definition
	for _, put := range slices.Concat(c.Puts, c.StoragePuts) {
		puts = append(puts, put.Definition)
	}
	next, faults := model.Rebuild(g, drops, puts)
	if len(faults) > 0 {
		t.Fatal(faults)
	}
	return next
}

func TestChangeCostsTheSameAmongManyTables(t *testing.T) {
	few, many := withTables(t, 10), withTables(t, 400)
	for _, change := range []string{
		"CREATE TABLE fresh (k BIGINT)",
		"DROP TABLE t005",
		"DROP TABLE t000", // it has the write log
		"ALTER TABLE t005 ADD COLUMN w BIGINT",
		"ALTER TABLE t005 RENAME TO other",
		"CREATE VIEW totals AS SELECT v, count(*) AS n FROM t005 GROUP BY v",
	} {
		measure := func(base catalog.Catalog) (stored int, allocations float64) {
			allocations = testing.AllocsPerRun(1, func() {
				c := changeRunning(t, base, change)
				c.EmitterStates()
				stored = 0
				for _, put := range c.Puts {
					stored += len(print.Statement(put.Definition)) + len(put.Dependencies)
				}
			})
			return stored, allocations
		}
		storedAmongFew, allocationsAmongFew := measure(few)
		stored, allocations := measure(many)
		// The indexes of the catalog are trees, so an update of a larger one copies a longer path.
		if stored != storedAmongFew || allocations > 1.5*allocationsAmongFew {
			t.Errorf("%s stores %d bytes with %.0f allocations among 10 tables, but %d with %.0f among 400",
				change, storedAmongFew, allocationsAmongFew, stored, allocations)
		}
	}
}

func TestRebuildCostsTheSameAmongManyTables(t *testing.T) {
	graphOf := func(tables int) *model.Graph {
		g, _ := model.Build("farm", slices.Collect(withTables(t, tables).All()))
		g.CacheFeeds()
		return g
	}
	few, many := graphOf(10), graphOf(400)
	for _, change := range []string{
		"CREATE TABLE fresh (k BIGINT)",
		"DROP TABLE t005",
		"CREATE VIEW totals AS SELECT v, count(*) AS n FROM t005 GROUP BY v",
	} {
		allocations := func(g *model.Graph) float64 {
			c := changeRunning(t, g.Catalog(), change)
			return testing.AllocsPerRun(1, func() { rebuildAfter(t, g, c).CacheFeeds() })
		}
		amongFew, amongMany := allocations(few), allocations(many)
		if amongMany > 1.5*amongFew {
			t.Errorf("%s takes %.0f allocations among 10 tables, but %.0f among 400", change, amongFew, amongMany)
		}
	}
}

// After any changes, the write log must reach exactly the writable tables, and Rebuild must agree with Build.
func TestWriteLogReachesAllTables(t *testing.T) {
	random := rand.New(rand.NewPCG(91, 1))
	graph, _ := model.Build("farm", nil)
	exists := map[string]bool{}
	for step := range 150 {
		var statements []string
		onlyCreates := true
		for i := range 1 + random.IntN(3) {
			name, other := fmt.Sprint("t", random.IntN(6)), fmt.Sprint("t", random.IntN(6))
			onlyCreates = onlyCreates && !exists[name]
			switch choice := random.IntN(3); {
			case !exists[name]:
				statements = append(statements, "CREATE TABLE "+name+" (k BIGINT PRIMARY KEY)")
				exists[name] = true
			case choice == 0 && !exists[other]:
				statements = append(statements, "ALTER TABLE "+name+" RENAME TO "+other)
				exists[other] = true
				delete(exists, name)
			case choice == 1:
				statements = append(statements, fmt.Sprintf("ALTER TABLE %s ADD COLUMN c%d_%d BIGINT", name, step, i))
			default:
				statements = append(statements, "DROP TABLE "+name)
				delete(exists, name)
			}
		}
		change := strings.Join(statements, "; ")
		c := changeRunning(t, graph.Catalog(), change)
		before := routedTables(t, graph)
		graph = rebuildAfter(t, graph, c)
		whole, _ := model.Build("farm", slices.Collect(c.Catalog.All()))

		routed, want := routedTables(t, graph), slices.Sorted(maps.Keys(exists))
		if !slices.Equal(slices.Sorted(slices.Values(routed)), want) || !slices.Equal(routed, routedTables(t, whole)) {
			t.Fatalf("%s: the log reaches %v, or %v after Build; want %v", change, routed, routedTables(t, whole), want)
		}
		if len(want) > 0 && graph.WriteLog().Fingerprint != whole.WriteLog().Fingerprint {
			t.Fatalf("%s: Rebuild and Build give different plans", change)
		}
		if onlyCreates && len(before) > 0 && (!slices.Equal(routed[:len(before)], before) || c.Level(true) != model.LevelEntityPause) {
			t.Fatalf("%s: the routes %v become %v, at the level %v", change, before, routed, c.Level(true))
		}
		for _, table := range want {
			relay := ident.Ref{Domain: "farm", Kind: ident.KindRelay, Name: ident.Name(table + ast.ChangesSuffix)}
			writers := slices.Collect(c.Catalog.Upstream(relay))
			if !slices.Equal(writers, []ident.Ref{writeLog}) || !slices.Contains(c.Catalog.AllDownstream(writeLog), relay) {
				t.Fatalf("%s: the catalog does not connect the log to %s", change, table)
			}
		}
	}
}

func TestChangesThatStrandLoggedRows(t *testing.T) {
	base := withTables(t, 3)
	for change, want := range map[string]bool{
		"CREATE TABLE fresh (k BIGINT)":                    false,
		"CREATE VIEW v AS SELECT count(*) AS n FROM t001":  false,
		"ALTER TABLE t001 RENAME TO other":                 false,
		"ALTER TABLE t001 ADD COLUMN w BIGINT":             true,
		"DROP TABLE t001":                                  true,
		"DROP TABLE t000":                                  true,
		"DROP TABLE t001; ALTER TABLE t002 RENAME TO t001": true,
	} {
		if got := slices.Contains(changeRunning(t, base, change).Rerouted, writeLog); got != want {
			t.Errorf("%s: the log is rerouted: %v", change, got)
		}
	}
}

// Release 0.6 stored all routes, in an order that its nodes rely on during an upgrade.
func TestWriteLogThatNamesAllRoutes(t *testing.T) {
	base := withTables(t, 3)
	log := *base.Find(writeLog).(*ast.CreateExpander)
	for _, table := range []ident.Name{"t002", "t001"} {
		route := log.Routes[0]
		route.To.Name = table + ast.ChangesSuffix
		log.Routes = append(log.Routes, route)
	}
	graph, _ := model.Build("farm", slices.Collect(base.With(&log).All()))
	for _, step := range []struct {
		change, routed string
		named          int
	}{
		{"CREATE VIEW v AS SELECT count(*) AS n FROM t000", "t000 t002 t001", 3},
		{"ALTER TABLE t002 RENAME TO other", "t000 other t001", 3},
		{"DROP TABLE t001; CREATE TABLE fresh (k BIGINT)", "t000 other fresh", 1},
	} {
		graph = rebuildAfter(t, graph, changeRunning(t, graph.Catalog(), step.change))
		routed := strings.Join(routedTables(t, graph), " ")
		named := len(graph.Catalog().Find(writeLog).(*ast.CreateExpander).Routes)
		if routed != step.routed || named != step.named {
			t.Errorf("%s: the log reaches %s and names %d routes", step.change, routed, named)
		}
	}
}
