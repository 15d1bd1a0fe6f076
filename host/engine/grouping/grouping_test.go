// SPDX-License-Identifier: Apache-2.0

package grouping_test

import (
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/engine/graphcache"
	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const (
	domainName = "shop"
	self       = ident.Node(1)
)

// domain is a domain on a cluster with one node.
type domain struct {
	t      *testing.T
	state  *registry.State
	graphs *graphcache.Cache
	input  grouping.Input
}

func newDomain(t *testing.T) *domain {
	d := &domain{t: t, state: registry.NewState(), graphs: graphcache.New(slog.New(slog.DiscardHandler), nil, nil)}
	d.input.Outline = outline.Empty()
	d.input.DefersInputs = func(plan *model.Node) bool {
		return plan.Ref.Kind == ident.KindJoiner && !grouping.IsLookup(plan)
	}
	d.commit(&registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()})
	d.commit(&registry.NodeStarted{Node: registry.Node{ID: self, Incarnation: 1, Logical: "n1.node"}})
	d.commit(&registry.CreateDomain{
		Name: domainName, Text: "CREATE UNPACED DOMAIN shop;", Grammar: 1,
		Pace: registry.Unpaced, Placement: registry.PlacementNeutral,
	})
	return d
}

func (d *domain) commit(body registry.Body) {
	d.t.Helper()
	revision := d.state.Revision + 1
	command := &registry.Command{UTC: vtime.UTCFromNS(int64(revision) * 1e9), Body: body}
	next, result, err := registry.Apply(d.state, revision, command)
	require.NoError(d.t, err)
	if result.Verdict != registry.Applied {
		d.t.Fatalf("%T: %+v", body, result)
	}
	d.state = next
}

// execute commits a statement, and updates d.input.
func (d *domain) execute(text string) {
	d.t.Helper()
	statement, faults := parse.Statement(text)
	require.NoError(d.t, faults.Err())
	before := d.state.Domains[domainName]
	definitions, faults := planner.Read(before, planner.Domain{})
	require.NoError(d.t, faults.Err())
	step, findings := definitions.Change(statement)
	require.NoError(d.t, findings.In(1).Err())
	mutation := step.Mutation(before, 1)
	for i := range mutation.Assign {
		mutation.Assign[i].Node = self
	}
	d.commit(mutation)

	d.input.Domain = d.state.Domains[domainName]
	graph, err := d.graphs.Graph(d.input.Domain)
	require.NoError(d.t, err)
	d.input.Outline = d.input.Outline.Next(graph, d.input.Domain)
}

// Each file in testdata has statements, a line of dashes, and the groups after those statements.
func TestGolden(t *testing.T) {
	const separator = "----\n"
	paths, _ := filepath.Glob("testdata/*.txt")
	if len(paths) == 0 {
		t.Fatal("there are no golden files")
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			script, want, _ := strings.Cut(string(text), separator)

			d := newDomain(t)
			var g *grouping.Grouping
			for statement := range strings.SplitSeq(strings.TrimSuffix(script, ";\n"), ";\n") {
				d.execute(statement)
				g, _ = grouping.Compute(d.input, g)
				if !reflect.DeepEqual(g.Groups, fresh(d).Groups) {
					t.Fatalf("the groups depend on the previous ones after %s", statement)
				}
			}

			d.input.FinalOnly = true
			got := format(g, fresh(d))
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(script+separator+got), 0o644))
			} else if got != want {
				t.Errorf("the groups differ; if that is intended, run the test with -update. They are:\n%s", got)
			}
		})
	}
}

// format lists the groups of g. finalOnly is the result for the same domain with Input.FinalOnly.
func format(g, finalOnly *grouping.Grouping) string {
	var b strings.Builder
	field := func(indent, name string, value any) {
		text := strings.TrimPrefix(fmt.Sprint(value), "map")
		if text != "" && text != "[]" && text != "false" {
			fmt.Fprintf(&b, "%s%s: %s\n", indent, name, text)
		}
	}
	finalOnlyGroups := byFirstOperator(finalOnly.Groups)
	for i, group := range byFirstOperator(g.Groups) {
		fmt.Fprintln(&b, "group")
		field("  ", "can be deferred", finalOnlyGroups[i].Deferred)
		field("  ", "write log", group.WriteLog)
		field("  ", "lookup inputs", slices.Sorted(maps.Keys(group.LookupInputs)))
		field("  ", "deferrable inputs", group.DeferrableInputs)
		for _, name := range byLevel(group) {
			op := group.Operators.At(name)
			fmt.Fprintf(&b, "  level %d: %s of %s\n", op.Level, name, op.Title)
			field("    ", "next", op.Next)
			field("    ", "gates", op.Gates)
			field("    ", "mixed", op.Mixed)
			field("    ", "aligned", op.Aligned)
			field("    ", "event time", op.EventTime)
			field("    ", "eventual", op.Eventual)
		}
	}
	return b.String()
}

// fresh returns the groups of d without the help of earlier ones.
func fresh(d *domain) *grouping.Grouping {
	g, _ := grouping.Compute(d.input, nil)
	return g
}

func byFirstOperator(groups []*epoch.Group) []*epoch.Group {
	return slices.SortedFunc(slices.Values(groups), func(a, b *epoch.Group) int {
		x, y := byLevel(a)[0], byLevel(b)[0]
		return cmp.Or(a.Operators.At(x).Level-b.Operators.At(y).Level, cmp.Compare(x, y))
	})
}

func byLevel(group *epoch.Group) []ident.Name {
	names := slices.Sorted(group.Operators.Keys())
	slices.SortStableFunc(names, func(a, b ident.Name) int {
		return group.Operators.At(a).Level - group.Operators.At(b).Level
	})
	return names
}

func TestChangeDescribesOnlyWhatItAffects(t *testing.T) {
	d := newDomain(t)
	d.execute("CREATE TABLE orders (id BIGINT PRIMARY KEY, amount BIGINT)")
	d.execute("CREATE VIEW total AS SELECT sum(amount) AS amount FROM orders")
	before := fresh(d)
	total := d.input.Outline.Writers("total")[0]
	require.Equal(t, before.IsMember(total), true)
	require.Equal(t, before.Unchanged(total), false)

	d.execute("CREATE VIEW largest AS SELECT max(amount) AS amount FROM orders")
	after, _ := grouping.Compute(d.input, before)
	require.Equal(t, after.Unchanged(total), true)
	require.Equal(t, after.Unchanged(d.input.Outline.Writers("largest")[0]), false)
	require.Equal(t, after.Groups[0].ID == before.Groups[0].ID, false)
}

func TestChangeVisitsNoOtherTable(t *testing.T) {
	d := newDomain(t)
	for i := range 10 {
		d.execute(fmt.Sprintf("CREATE TABLE t%d (k BIGINT PRIMARY KEY, v BIGINT)", i))
	}
	g := fresh(d)
	for _, step := range []struct{ statement, want string }{
		{"CREATE TABLE added (k BIGINT)", ""},
		{"CREATE VIEW total AS SELECT v, count(*) AS n FROM t4 GROUP BY v", "TABLE t4"},
		{"CREATE TABLE clicks (page TEXT) FROM FILE 'clicks.ndjson' DECODE JSON", ""},
		{"CREATE VIEW visits AS SELECT count(*) AS n FROM clicks", ""},
		{"DROP VIEW total", "TABLE t4"},
		{"DROP TABLE t7", ""},
	} {
		d.execute(step.statement)
		var revised []*model.Node
		g, revised = grouping.Compute(d.input, g)
		titles := make(map[string]bool)
		for _, plan := range revised {
			if title := g.Title(plan); strings.HasPrefix(title, "TABLE t") {
				titles[title] = true
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(titles)), ", "); got != step.want {
			t.Errorf("%s visits %q, want %q", step.statement, got, step.want)
		}
	}
}

// Each of these views is created and dropped at random. They merge and split groups, and change what all
// operators of a group share.
var toggledViews = []string{
	"SELECT count(*) AS n FROM clicks",
	"SELECT page, count(*) AS n FROM clicks GROUP BY page",
	"SELECT sum(amount) AS n FROM sales",
	"SELECT count(*) AS n FROM clicks JOIN items ON page = item",
	"SELECT count(*) AS n FROM clicks JOIN sales ON id = amount",
	"SELECT count(*) AS n FROM clicks a JOIN clicks b ON a.id = b.id",
	"SELECT id, shelf FROM clicks LEFT JOIN items FOR SYSTEM_TIME AS OF now() ON page = item",
	"SELECT count(shelf) AS n FROM clicks LEFT JOIN items FOR SYSTEM_TIME AS OF now() ON page = item",
	"SELECT shelf, count(*) AS n FROM items WHERE 10 / length(item) > 1 GROUP BY shelf",
	"SELECT max(n) AS n FROM (SELECT count(*) AS n FROM (SELECT DISTINCT shelf FROM items) s GROUP BY shelf) c",
	"SELECT item FROM items UNION ALL SELECT shelf FROM items",
	"SELECT window_start, count(*) AS n FROM TUMBLE(sales, sold, INTERVAL '1' MINUTE) " +
		"JOIN items ON amount = length(item) GROUP BY window_start, window_end",
	"SELECT count(*) AS n FROM (VALUES (1), (2)) c (x)",
}

func TestGroupsAfterRandomChangesEqualNewOnes(t *testing.T) {
	for seed := range soak.Seeds(2, 100) {
		d, random := newDomain(t), rand.New(rand.NewPCG(seed, 91))
		var g *grouping.Grouping
		step := func(statement string) {
			d.execute(statement)
			if random.IntN(5) == 0 { // a node can skip revisions
				return
			}
			g, _ = grouping.Compute(d.input, g)
			want := fresh(d)
			if len(g.Groups)+len(want.Groups) > 0 && !reflect.DeepEqual(g.Groups, want.Groups) {
				t.Fatalf("seed %d, %s: got\n%swant\n%s", seed, statement, format(g, g), format(want, want))
			}
			for _, plan := range d.input.Outline.Plans {
				if g.Has(plan) != want.Has(plan) || g.SharesWriteLog(plan) != want.SharesWriteLog(plan) {
					t.Fatalf("seed %d, %s: %v is in another group", seed, statement, plan.Ref)
				}
			}
		}
		step("CREATE TABLE clicks (id BIGINT, page TEXT) FROM FILE 'clicks.ndjson' DECODE JSON")
		step("CREATE TABLE sales (amount BIGINT, sold TIMESTAMP, WATERMARK FOR sold AS sold - INTERVAL '1' SECOND) " +
			"FROM FILE 'sales.ndjson' DECODE JSON")
		step("CREATE TABLE items (item TEXT PRIMARY KEY, shelf TEXT)")

		exists := make(map[int]bool)
		for statement := range modeltest.RandomChanges(seed, 40) {
			step(statement)
			i := random.IntN(len(toggledViews))
			if exists[i] {
				step(fmt.Sprintf("DROP VIEW toggled%d", i))
			} else {
				step(fmt.Sprintf("CREATE VIEW toggled%d AS %s", i, toggledViews[i]))
			}
			exists[i] = !exists[i]
		}
	}
}
