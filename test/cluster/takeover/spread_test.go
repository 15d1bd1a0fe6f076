// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// rescale changes the parallelism of everything that has one.
func (f *spreadFlow) rescale(n int) {
	f.do(fmt.Sprintf("BEGIN;\nALTER BRANCH by_lane SET PARALLELISM %[1]d;\nALTER INGESTOR feed SET PARALLELISM %[1]d;\n"+
		"ALTER EMITTER results SET PARALLELISM %[1]d;\nCOMMIT", n))
}

// The ledger fails if a guest forgets its count, and settles fails if a window forgets a line.
func TestRescalingUnderLoadKeepsState(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := startCluster(t, 3, withCores, withoutFailovers)
	f := c.spreadFlow("wide", 1)
	for range soak.Count(1, 10) {
		for _, n := range []int{3, 5, 2, 1} {
			c.smoothly(fmt.Sprint("a rescale to ", n), []*flow{f.flow}, func() {
				began := time.Now()
				f.rescale(n)
				t.Logf("a rescale to %d took %s", n, time.Since(began))
				f.spreads()
			})
			if d := f.describe("WINDOW PROCESSOR sums"); n > 1 && (d.Owner != nil || d.Parallelism != n ||
				d.Subtasks[n-1].KeyGroups[1] != 255) || d.State.Late != 0 || d.Counting != "exact" {
				t.Fatalf("at parallelism %d: %+v", n, d)
			}
		}
		f.settles()
	}
	// A stopped domain has no running operators that could divide the state.
	f.do("STOP")
	f.rescale(4)
	f.do("START")
	f.spreads()
	f.settles()
}

func TestARenamedFileKeepsItsSubtask(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a node")
	}
	t.Parallel()
	c := startCluster(t, 1)
	write := func(name string, ids ...int) {
		file, err := os.OpenFile(filepath.Join(c.Root, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		for _, id := range ids {
			if err == nil {
				_, err = fmt.Fprintf(file, "{\"id\":%d}\n", id)
			}
		}
		if err != nil || file.Close() != nil {
			t.Fatal(err)
		}
	}
	// outputs waits for a number of lines, and returns the subtask of each id.
	outputs := func(lines int) (subtasks map[int]int) {
		nodes.Eventually(t, fmt.Sprint(lines, " lines come out"), func() bool {
			subtasks = map[int]int{}
			for subtask := range 3 {
				for line := range strings.Lines(string(nodes.ReadFile(t, fmt.Sprint(c.Root, "/out-", subtask)))) {
					var id int
					if _, err := fmt.Sscanf(line, "{\"id\":%d}\n", &id); err != nil {
						return false // it is being written
					}
					if _, again := subtasks[id]; again {
						t.Fatalf("line %d is repeated", id)
					}
					subtasks[id] = subtask
				}
			}
			return len(subtasks) == lines
		})
		return subtasks
	}
	for i := range 6 {
		write(fmt.Sprint("part-", i), i)
	}
	c.do(`CREATE DOMAIN d;
USE d;
CREATE SCHEMA item (id I64);
CREATE RELAY items PARALLELISM 3 SCHEMA item UNBRANCHED;
CREATE INGESTOR feed PARALLELISM 3 FROM FILE 'part-*' FOLLOW DECODE JSON TO items;
CREATE EMITTER out PARALLELISM 3 FROM items TO FILE 'out-{{subtask}}' ENCODE JSON;
START`)
	first := outputs(6)
	if got := slices.Sorted(maps.Values(first)); !slices.Equal(got, []int{0, 0, 1, 1, 2, 2}) {
		t.Fatalf("the files went to the subtasks %v", first)
	}
	rename := func(from, to string) {
		nodes.NoError(t, os.Rename(filepath.Join(c.Root, from), filepath.Join(c.Root, to)))
	}
	rename("part-1", "part-renamed")
	write("part-renamed", 11)
	outputs(7)
	c.Nodes[0].Stop()
	rename("part-2", "part-while-stopped")
	write("part-while-stopped", 12)
	write("part-new", 6)
	c.restart(c.Nodes[0])
	if got := outputs(9); got[11] != first[1] || got[12] != first[2] {
		t.Fatalf("the subtasks were %v, and after the renames %v", first, got)
	}
}

func TestAnImpossiblePlacementMovesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := startCluster(t, 3, withCores, withoutFailovers)
	f := c.spreadFlow("wide", 3)
	f.spreads()
	c.do("ALTER CLUSTER SET REBALANCE OFF")
	s := c.dial()
	s.Use("wide")
	c.smoothly("rejected placements", []*flow{f.flow}, func() {
		before := f.owners("RELAY readings")
		c.do("CORDON NODE " + before[0])
		defer c.do("UNCORDON NODE " + before[0])
		for text, reason := range map[string]string{
			"RELOCATE RELAY readings ONTO NODE " + before[1] + " IGNORE PREFERENCES":           "SUBTASK",
			"RELOCATE RELAY readings SUBTASK 3 ONTO NODE " + before[1] + " IGNORE PREFERENCES": "subtask",
			"RELOCATE RELAY readings SUBTASK 1 ONTO NODE " + before[0] + " IGNORE PREFERENCES": "cordoned",
			"RELOCATE RELAY readings SUBTASK 1 ONTO NODE n9 IGNORE PREFERENCES":                "n9",
			"CREATE PLACEMENT p FROM trends TO out REQUIRE COLOCATION":                         "parallelism",
			"ALTER BRANCH by_lane SET PARALLELISM 2":                                           "EMITTER results",
		} {
			if said := s.Refused(text); !strings.Contains(strings.ToLower(said), strings.ToLower(reason)) {
				t.Errorf("%s: %s", text, said)
			}
		}
		if after := f.owners("RELAY readings"); !slices.Equal(before, after) && c.accidents() == 0 {
			t.Errorf("the subtasks have moved from %v to %v", before, after)
		}
	})
	// Every kind of member can move on its own, with its state.
	for i, member := range []string{"WINDOW PROCESSOR sums", "WASM PROCESSOR counter", "INGESTOR feed", "RELAY readings"} {
		c.smoothly("RELOCATE "+member, []*flow{f.flow}, func() {
			to := c.Others(c.Node(f.owners(member)[i%3]))[i%2].Name
			f.do(fmt.Sprintf("RELOCATE %s SUBTASK %d ONTO NODE %s IGNORE PREFERENCES", member, i%3, to))
			if got := f.owners(member); got[i%3] != to && c.accidents() == 0 {
				t.Fatalf("%s runs on %v, want subtask %d on %s", member, got, i%3, to)
			}
		})
	}
	f.settles()
}

// spreadTrial is a cluster with a spread domain, to which one fault after another happens.
type spreadTrial struct {
	*faultCluster
	flow *spreadFlow
}

// spreadFaults are over when they return. Each gets the node of a random subtask.
var spreadFaults = map[string]func(spreadTrial, []*nodes.Node){
	"kill":     func(r spreadTrial, v []*nodes.Node) { r.continuesWithout(v, r.kill(v)) },
	"freeze":   func(r spreadTrial, v []*nodes.Node) { r.continuesWithout(v, freeze(v)) },
	"isolate":  func(r spreadTrial, v []*nodes.Node) { r.continuesWithout(v, r.part(v, r.rest(v))) },
	"bounce":   func(r spreadTrial, v []*nodes.Node) { r.briefly(r.kill(v)) },
	"stall":    func(r spreadTrial, v []*nodes.Node) { r.briefly(freeze(v)) },
	"flicker":  func(r spreadTrial, v []*nodes.Node) { r.briefly(r.part(v, r.rest(v))) },
	"blackout": func(r spreadTrial, _ []*nodes.Node) { r.kill(r.rest(nil))() },
	// Two owners reach the leader, but not each other. Their shards have to come together.
	"sever": func(r spreadTrial, _ []*nodes.Node) {
		nodes.Eventually(r.t, "all shards have failed back", func() bool {
			return !slices.ContainsFunc(r.shards(), func(s shardStatus) bool { return s.Owner != s.Preferred })
		})
		followers := r.rest([]*nodes.Node{r.Leader()})
		r.continuesWithout(followers, r.part(followers[:1], followers[1:]))
	},
	"terminate": func(r spreadTrial, v []*nodes.Node) {
		v[0].Stop()
		r.continuesWithout(v, func() { r.restart(v...) })
	},
	"kill-in-move":        func(r spreadTrial, v []*nodes.Node) { r.during(r.move(v[0]), v) },
	"kill-leader-in-move": func(r spreadTrial, v []*nodes.Node) { r.during(r.move(v[0]), []*nodes.Node{r.Leader()}) },
	"kill-in-rescale": func(r spreadTrial, v []*nodes.Node) {
		r.during(fmt.Sprint("ALTER INGESTOR feed SET PARALLELISM ", 2+r.random.IntN(3)), v)
		r.heals()
		v = []*nodes.Node{r.Node(v[0].Name)} // it is a new process
		r.during(fmt.Sprintf("BEGIN; ALTER BRANCH by_lane SET PARALLELISM %[1]d; "+
			"ALTER EMITTER results SET PARALLELISM %[1]d; COMMIT", 2+r.random.IntN(3)), v)
	},
}

func (r spreadTrial) continuesWithout(victims []*nodes.Node, end func()) {
	r.away = victims
	r.flow.goesOn()
	end()
	r.away = nil
}

// move returns a statement that moves a random part of the domain onto a node.
func (r spreadTrial) move(to *nodes.Node) string {
	member := pick(r.faultCluster, []string{"WINDOW PROCESSOR sums", "WASM PROCESSOR counter", "INGESTOR feed", "RELAY readings"})
	return fmt.Sprintf("RELOCATE %s SUBTASK %d ONTO NODE %s IGNORE PREFERENCES", member, r.random.IntN(2), to.Name)
}

// during kills a node while a statement is being executed, which may then fail.
func (r spreadTrial) during(text string, victims []*nodes.Node) {
	s, done := r.rest(victims)[0].Dial(), make(chan struct{})
	s.Use(r.flow.domain)
	go func() {
		defer close(done)
		_, _ = s.Try(text)
	}()
	time.Sleep(time.Duration(r.random.IntN(300)) * time.Millisecond)
	r.kill(victims)()
	<-done
	_ = s.Close()
}

// The soak makes 200 faults. NERVIX_SEED repeats its choices, NERVIX_FAULTS lists other faults, and
// NERVIX_FAILURE_TIMEOUT sets that of the nodes.
func TestFaultsOfASpreadDomain(t *testing.T) {
	// req
	if testing.Short() {
		t.Skip("injects process faults")
	}
	t.Parallel()
	withNetwork(t, func(between network) {
		seed := soak.Seed(0)
		t.Logf("NERVIX_SEED=%d", seed)
		// With the default of 1 s, leases on a busy machine expire every few seconds, and each time the
		// domain restarts on all nodes.
		timeout := cmp.Or(os.Getenv("NERVIX_FAILURE_TIMEOUT"), "3s")
		c := startCluster(t, 3, between.Attach, withCores, func(_ int, o *nodes.Options) {
			o.Flags = append(o.Flags, "--failure-timeout="+timeout)
		})
		c.do("ALTER CLUSTER SET REBALANCE AFTER 500ms")
		r := spreadTrial{&faultCluster{cluster: c, network: between, random: rand.New(rand.NewPCG(seed, 0))}, c.spreadFlow("wide", 3)}
		r.flow.spreads()
		steps, all := []string{"kill", "isolate", "kill-leader-in-move"}, slices.Sorted(maps.Keys(spreadFaults))
		if given := os.Getenv("NERVIX_FAULTS"); given != "" {
			steps = strings.Split(given, ",")
		} else if soak.On() {
			for steps = slices.Clone(all); len(steps) < soak.Count(0, 200); {
				steps = append(steps, pick(r.faultCluster, all))
			}
		}
		for _, step := range steps {
			c.heals()
			victim := c.Node(pick(r.faultCluster, r.flow.owners("WASM PROCESSOR counter")))
			t.Log(time.Now().UTC().Format("15:04:05.000"), step, victim.Name)
			spreadFaults[step](r, []*nodes.Node{victim})
			r.flow.settles()
		}
		t.Logf("%d faults, %d lines, %d repeated", len(steps), len(r.flow.counts), r.flow.repeated)
	})
}

func TestARescaleKeepsMaterializedEntries(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Parallel()
	c := startCluster(t, 3, withCores, withoutFailovers)
	const keys = 40
	var text []byte
	for k := range keys {
		text = fmt.Appendf(text, "{\"k\":%d}\n", k)
	}
	nodes.WriteFile(t, c.Root+"/keys", text)
	c.do(`CREATE DOMAIN d;
USE d;
CREATE SCHEMA item (k I64);
CREATE BRANCH by_k PARALLELISM 3 SCHEMA item TTL 1h;
CREATE RELAY latest SCHEMA item BRANCHED BY by_k WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR feed FROM FILE 'keys' FOLLOW DECODE JSON TO latest;
START`)
	show := func() string {
		_, entries, _ := strings.Cut(c.do("USE d;\nSHOW RELAY latest MATERIALIZED STATE"), "entries")
		return entries
	}
	var want string
	nodes.Eventually(t, "all keys have an entry", func() bool {
		want = show()
		return strings.Count(want, `{"k":`) == 2*keys // as key and as payload
	})
	rescale := "ALTER BRANCH by_k SET PARALLELISM "
	for _, change := range []string{rescale + "2", "STOP", rescale + "4", rescale + "1"} {
		c.do("USE d;\n" + change)
		if got := show(); got != want {
			t.Fatalf("after %s:\n%s\nwant:\n%s", change, got, want)
		}
	}
}
