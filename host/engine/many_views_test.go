// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/nervix-go/nervix/host/engine/graphcache"
	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/modeltest"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/test/kit/require"
)

// runViews starts a domain with some views over the relay outs, and returns its source.
func (n *node) runViews(count int) *nodetest.Source {
	source := n.source("probes")
	n.define(short[:strings.Index(short, "CREATE EMITTER")])
	for i := range count {
		n.must(n.apply(n.plannedMutation(fmt.Sprintf("CREATE VIEW v%d AS SELECT bed, COUNT(*) AS n FROM outs GROUP BY bed", i))))
	}
	n.must(n.startDomain(false))
	return source
}

func TestUpkeepOmitsViewsWhileTheyAreIdle(t *testing.T) {
	bubble(t, func(n *node) {
		source := n.runViews(minScheduledComponents / 2)
		x := n.e.execution(nodetest.Domain)
		activeTables := func() (count int) {
			visited, _ := new(upkeepSchedule).next(x.current(), true)
			for _, c := range visited {
				if c.ref.Kind == ident.KindResultTable {
					count++
				}
			}
			return count
		}
		for range 2 {
			source.Add(item("a", 1))
			pass(1500 * time.Millisecond)
			require.Equal(t, activeTables(), minScheduledComponents/2)
			pass(5 * time.Second)
			require.Equal(t, activeTables(), 0)
		}

		if _, relays := new(upkeepSchedule).next(x.current(), true); relays.Len() >= minScheduledComponents/2 {
			t.Errorf("the upkeep visits %d relays while all views are idle", relays.Len())
		}

		// Idle views still get an occasional round.
		var schedule upkeepSchedule
		var fullRounds int
		for round := range upkeepsPerSample + upkeepsPerIdleVisit {
			components, _ := schedule.next(x.current(), true)
			if round >= upkeepsPerSample && len(components) == len(x.current().components) {
				fullRounds++
			}
		}
		require.Equal(t, fullRounds, 1)
	})
}

func TestUpkeepFollowsAChange(t *testing.T) {
	bubble(t, func(n *node) {
		n.runViews(minScheduledComponents / 2)
		pass(5 * time.Second)
		x := n.e.execution(nodetest.Domain)
		var schedule upkeepSchedule
		schedule.next(x.current(), true)
		for _, statement := range []string{"CREATE VIEW added AS SELECT max(n) AS n FROM v0", "DROP VIEW added"} {
			n.must(n.apply(n.plannedMutation(statement)))
			current := x.current()
			components, relays := schedule.next(current, false)
			for _, c := range current.components {
				if !c.idle() && !slices.Contains(components, c) {
					t.Errorf("%s: the upkeep omits %s, which is not idle", statement, c.task)
				}
			}
			for _, c := range components {
				require.Equal(t, current.find(c.task) == c, true)
			}
			for p, b := range relays.All() {
				require.Equal(t, current.relays.At(p) == b, true)
			}
			if len(components) >= minScheduledComponents/2 {
				t.Errorf("%s: the upkeep visits %d components", statement, len(components))
			}
		}
	})
}

func TestSamplesOfIdleViewsAreReusedUntilTheyGetRows(t *testing.T) {
	bubble(t, func(n *node) {
		source := n.runViews(minScheduledComponents / 2)
		for rows := range uint64(3) {
			source.Add(item("a", 1))
			pass(6 * time.Second)
			for _, op := range n.e.Sample()[0].Operators {
				if op.Ref.Kind == ident.KindAggregator {
					require.Equal(t, op.Received, rows+1)
				}
			}
			if allocations := testing.AllocsPerRun(5, func() { n.e.Sample() }); allocations > 2*minScheduledComponents {
				t.Errorf("a sample of idle views takes %v allocations", allocations)
			}
		}
	})
}

// A changed branch must alter the fingerprints of the unchanged definitions that depend on it.
func TestReusedDefinitionsGiveTheSameFingerprints(t *testing.T) {
	bubble(t, func(n *node) {
		n.run(short)
		running := n.e.execution(nodetest.Domain).current()
		change, _ := n.plan(model.LevelDomainPause, replace(n.t, short, "TTL 1m", "TTL 2m"))
		reused, err := n.e.graphs.Plan(running.domain, change)
		n.must(err)
		fresh, err := graphcache.New(nil, nil, nil).Plan(running.domain, change)
		n.must(err)
		affected := 0
		for i, plan := range reused.Nodes {
			require.Equal(t, plan.Fingerprint, fresh.Nodes[i].Fingerprint)
			old := running.graph.Nodes[i]
			if plan.Definition == old.Definition && plan.Fingerprint != old.Fingerprint {
				affected++
			}
		}
		if affected == 0 {
			t.Error("no reused definition has a new fingerprint")
		}
	})
}

// Otherwise the memory would grow with the square of the number of views.
func TestViewsDoNotRetainTheGraphOfTheirCreation(t *testing.T) {
	bubble(t, func(n *node) {
		n.runViews(1)
		queries := []string{
			"SELECT bed, count(*) AS n, max(bed) AS last, approx_count_distinct(bed) AS beds FROM outs GROUP BY bed",
			"SELECT n, sum(n + 1) AS total, median(n) AS middle FROM v0 WHERE bed LIKE 'a%' GROUP BY n",
			"SELECT a.bed, b.n FROM v0 a LEFT JOIN v0 b ON a.n = b.n AND a.bed < b.bed",
			"SELECT bed, sum(n) OVER (ORDER BY bed) AS total FROM v0 ORDER BY n LIMIT 3",
		}
		var graphs []weak.Pointer[model.Graph]
		for i, query := range append(queries, "FROM v0", "FROM v0") {
			n.must(n.apply(n.plannedMutation(fmt.Sprintf("CREATE VIEW w%d AS %s", i, query))))
			pass(time.Second)
			graphs = append(graphs, weak.Make(n.e.execution(nodetest.Domain).current().graph))
		}
		runtime.GC()
		for i, query := range queries {
			if graphs[i].Value() != nil {
				t.Errorf("the graph is retained after %s", query)
			}
		}
	})
}

func emptyTopology() *topology { return &topology{graph: &model.Graph{}, whole: outline.Empty()} }

// hasAllHomes reports whether t.homesOf finds exactly the buffers that the shard owns.
func hasAllHomes(t *topology) bool {
	count := 0
	for _, relay := range t.graph.Relays {
		count += len(t.homesOf(relay.Ref.Name))
	}
	for p, b := range t.owned {
		if !slices.Contains(t.homesOf(p.relay), b.Owner) {
			return false
		}
		count--
	}
	return count == 0
}

// writersPrecedeReaders reports whether each operator is in a later stage than all that write to its inputs.
func writersPrecedeReaders(whole *outline.Outline) bool {
	stageOf := make(map[*model.Node]int)
	for stage, plans := range whole.Stages {
		for _, plan := range plans {
			stageOf[plan] = stage
		}
	}
	for _, reader := range whole.Plans {
		for _, relay := range outline.InputsOf(reader) {
			for _, writer := range whole.Writers(relay) {
				if stageOf[writer] >= stageOf[reader] {
					return false
				}
			}
		}
	}
	return true
}

// A node that has followed each change must agree with one that starts from the final definitions.
func TestChangedTopologyEqualsANewOne(t *testing.T) {
	bubble(t, func(n *node) {
		n.runViews(2)
		x := n.e.execution(nodetest.Domain)
		untouched := x.current().byRef.At(x.current().whole.Writers("v1")[0].Ref)[0]
		for _, statement := range []string{
			"CREATE TABLE t (k BIGINT PRIMARY KEY, v BIGINT)",
			"CREATE VIEW a AS SELECT v, count(*) AS n FROM t GROUP BY v",
			"CREATE VIEW b AS SELECT max(n) AS n FROM a",
			"CREATE TABLE u (k BIGINT PRIMARY KEY)",
			"CREATE VIEW c AS SELECT bed, k FROM v0 JOIN u ON n = k",
			"CREATE VIEW plain AS SELECT bed FROM outs",
			"CREATE VIEW d AS SELECT count(*) AS n FROM plain",
			"DROP VIEW b",
			"DROP VIEW d",
			"ALTER TABLE t ADD COLUMN w BIGINT",
			"DROP TABLE u CASCADE",
			"CREATE TABLE w (k BIGINT PRIMARY KEY)",
			"DROP TABLE t CASCADE",
		} {
			stepsOf(t, n.scopeOf(statement))
			n.must(n.apply(n.plannedMutation(statement)))
			pass(time.Second)
			n.checkTopology(statement)
			require.Equal(t, x.current().find(untouched.task) == untouched, true)
		}
	})
}

func TestTopologyAfterRandomChangesEqualsANewOne(t *testing.T) {
	for seed := range uint64(3) {
		bubble(t, func(n *node) {
			n.runViews(1)
			for statement := range modeltest.RandomChanges(seed, 50) {
				n.must(n.apply(n.plannedMutation(statement)))
				pass(time.Second)
				n.checkTopology(fmt.Sprintf("seed %d, %s", seed, statement))
			}
		})
	}
}

// checkTopology compares what the execution has derived step by step with what its graph gives at once.
func (n *node) checkTopology(statement string) {
	expect := func(what string, got, want any) {
		if !reflect.DeepEqual(got, want) {
			n.t.Errorf("%s: %s differs", statement, what)
		}
	}
	x := n.e.execution(nodetest.Domain)
	current := x.current()
	whole := current.whole
	expect("the revision", current.domain.Model, n.state.Domains[nodetest.Domain].Model)
	expect("the outline", whole, outline.Empty().Next(current.graph, current.domain))
	expect("the order", slices.Equal(whole.UpstreamFirst, whole.Upstream(whole.Plans)), true)
	expect("the order of stages", writersPrecedeReaders(whole), true)
	expect("the number of operators", current.byRef.Len(), len(whole.Plans))
	expect("the number of buffers", current.relays.Len(), len(current.graph.Relays))
	expect("the list of components", slices.Equal(current.components, current.running(whole.Plans)), true)

	relays := changedRelays(emptyTopology(), &topology{graph: current.graph, whole: whole})
	expect("the internal relays", current.internal, current.internalRelays(region.Relays{}, nil, relays, current.components))
	expect("the homes of the relays", hasAllHomes(current), true)
	for _, c := range current.components {
		expect("the plan of "+c.ref.String(), c.plan == whole.ByRef(c.ref), true)
		expect("the feed of "+c.ref.String(), x.hub.Feed(c.ref) == current.graph.Feeds().At(c.ref), true)
		var written []ident.Name
		for r := range c.outputs.Keys() {
			written = append(written, r.relay)
		}
		slices.Sort(written)
		expect("an output of "+c.ref.String(), slices.Equal(written, whole.Outputs(c.plan)), true)

		_, sent := loadEdges(c.plan, c.task.Subtask, c.created, nil, keptEdges{})
		sameEdge := func(a, b *edge) bool { return a.name == b.name && a.relay == b.relay }
		x.traffic.mu.Lock()
		expect("an edge of "+c.ref.String(), slices.EqualFunc(c.sent, sent, sameEdge), true)
		x.traffic.mu.Unlock()
	}

	fresh, _ := grouping.Compute(grouping.Input{Outline: whole, Domain: current.domain, DefersInputs: defersInputs}, nil)
	x.changing.Lock()
	defer x.changing.Unlock()
	expect("an epoch group", x.epochs.grouping.Groups, fresh.Groups)
	ungrouped := make(map[*instance]*component)
	for _, c := range current.components {
		expect("the membership of "+c.ref.String(), c.epochs.State() != nil, fresh.IsMember(c.plan))
		expect("the delay of commits by "+c.ref.String(), c.delaysCommits.Load(), fresh.SharesWriteLog(c.plan))
		if !fresh.Has(c.plan) {
			ungrouped[c.instance] = c
		}
	}
	expect("the set of ungrouped components", maps.Equal(x.epochs.ungrouped, ungrouped), true)
}

func TestChangeInSplitDomainKeepsUntouchedComponents(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.source("probes")
		c.spread(short, places{"outs": {2}, "sink": {3}})
		change := func(statement string) {
			m := c.plannedMutation(statement)
			c.must(c.applyPaused(operator.Change{Domain: nodetest.Domain, Level: model.LevelEntityPause, Puts: m.Puts}, m))
			pass(time.Second)
		}
		current := func(node ident.Node) *topology { return c.engines[node].executionsOf(nodetest.Domain)[0].current() }
		change("CREATE VIEW a AS SELECT bed, count(*) AS n FROM outs GROUP BY bed")
		untouched := current(1).byRef.At(current(1).whole.Writers("a")[0].Ref)[0]
		change("CREATE VIEW b AS SELECT count(*) AS n FROM outs")
		require.Equal(t, current(1).find(untouched.task) == untouched, true)

		empty := emptyTopology()
		for node := range c.engines {
			got := current(node)
			want := got.links(empty, changedRelays(empty, got))
			require.Equal(t, hasAllHomes(got), true)
			require.Equal(t, len(got.linked()), len(want))
			for _, l := range got.linked() {
				require.Equal(t, want[l], true)
			}
		}
	})
}
