// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/nspltest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

const (
	chain = `CREATE SCHEMA s (k STRING); CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO a; CREATE JUNCTION j FROM a TO b;
		CREATE EMITTER e FROM b TO FILE 'out' ENCODE JSON;`
	parallelChain = `CREATE SCHEMA s (k STRING); CREATE BRANCH keys PARALLELISM 3 SCHEMA s TTL 1h;
		CREATE RELAY a SCHEMA s BRANCHED BY keys; CREATE RELAY b SCHEMA s BRANCHED BY keys;
		CREATE INGESTOR i FROM FILE 'in' DECODE JSON TO a INHERIT ALL BRANCHED BY keys SET k = message.k;
		CREATE JUNCTION j FROM a TO b; CREATE EMITTER e FROM b TO FILE 'out' ENCODE JSON;`
)

var (
	ingestorKey = registry.Key{Kind: ident.KindIngestor, Name: "i"}
	emitterKey  = registry.Key{Kind: ident.KindEmitter, Name: "e"}
)

// spreadWorld has the stopped domain d on n1, with the given definitions.
func spreadWorld(t *testing.T, voters int, policy registry.Placement, text string) *world {
	w := newWorld(t, voters)
	w.must(&registry.CreateDomain{Name: "d", Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: policy, Owner: 1})
	w.review("d", nil)
	w.change(text)
	return w
}

func (w *world) domain() *registry.Domain { return w.state.Domains["d"] }

func (w *world) needs() schedule.Needs {
	all := schedule.Needs{}
	for n := range w.state.Nodes {
		all[n] = nil
	}
	return all
}

func (w *world) rules() *placement.Rules {
	at, bad := planner.Read(w.domain(), planner.Domain{})
	rules, worse := placement.New(at.Catalog, placement.Default(w.domain()))
	if bad = append(bad, worse...); len(bad) > 0 {
		w.t.Fatal(bad)
	}
	return rules
}

// change commits definitions as the leader does, with the relocations before and after.
func (w *world) change(text string) {
	w.t.Helper()
	at, _ := planner.Read(w.domain(), planner.Domain{})
	steps, bad := at.Batch(nspltest.Parse[ast.Statement](w.t, text))
	if len(bad) > 0 {
		w.t.Fatal(bad)
	}
	s := steps[0]
	rules, _ := placement.New(s.After.Catalog, placement.Default(w.domain()))
	w.carryOut(w.plan().Prepare(w.domain(), rules, w.needs()))
	w.must(s.Mutation(w.domain(), 1))
	fresh := func(k registry.Key) bool { return w.domain().Generation > 0 && at.Catalog.Find(k.In("d")) == nil }
	w.carryOut(w.plan().Arrange(w.domain(), rules, fresh, false, w.needs()))
}

func (w *world) start() {
	fresh := func(registry.Key) bool { return w.domain().Generation == 0 }
	w.carryOut(w.plan().Arrange(w.domain(), w.rules(), fresh, true, w.needs()))
	w.must(&registry.Start{Domain: "d", Base: w.domain().Model})
}

// settle reviews all shards and reports what their owners would, until nothing changes.
func (w *world) settle() {
	for before := ident.Revision(0); before != w.state.Revision; {
		before = w.state.Revision
		for n := range w.domain().Shards() {
			sh, _ := w.state.Shard(ident.ShardID{Domain: "d", Shard: n})
			if r := w.plan().Review(sh, equipped); r != nil {
				w.must(r)
			}
			o := w.domain().Shard(n)
			if o.Recovering {
				w.must(&registry.EndRecovery{Domain: "d", Shard: n, OwnerEpoch: o.OwnerEpoch})
			}
			for _, r := range o.Replicas {
				if !r.Complete {
					w.must(&registry.CompleteReplica{Domain: "d", Shard: n, OwnerEpoch: o.OwnerEpoch, Node: r.Node, Since: r.Since})
				}
			}
		}
	}
}

// snapshot continues from a snapshot of the state.
func (w *world) snapshot() {
	data := stored.EncodeSnapshot(w.state)
	restored, err := stored.DecodeSnapshot(data)
	if err != nil || !bytes.Equal(data, stored.EncodeSnapshot(restored)) {
		w.t.Fatal("the snapshot does not restore the state: ", err)
	}
	w.state = restored
}

func (w *world) tasks() (all []ident.Task) {
	for a := range w.domain().Assignments() {
		for _, s := range ident.Subtasks(w.domain().Parallelism(a.Key)) {
			all = append(all, ident.Task{Ref: a.Key.In("d"), Subtask: s})
		}
	}
	return all
}

// carryOut commits a relocation and checks the invariants of its end: whoever holds a subtask afterwards
// had its state before, and exactly the subtasks that Moves reports change shard or epoch.
func (w *world) carryOut(b *registry.BeginRelocation, err error) {
	w.t.Helper()
	require.NoError(w.t, err)
	if b == nil {
		return
	}
	w.must(b)
	if w.domain().Relocation == nil {
		return
	}
	w.snapshot()
	w.settle()
	before := w.domain()
	w.must(&registry.EndRelocation{Domain: "d", Result: registry.RelocationResult{Began: before.Relocation.Began}})
	w.snapshot()
	after := w.domain()
	if f := after.Relocated.Failure; f.Code != "" {
		w.t.Fatalf("%+v failed: %s", b, f.Text)
	}
	for _, task := range w.tasks() {
		from, to := before.ShardOfTask(task), after.ShardOfTask(task)
		old, now := before.Shard(from), after.Shard(to)
		if changed := from != to || old.OwnerEpoch != now.OwnerEpoch; changed != before.Moves(task) {
			w.t.Fatalf("%s: changed=%t, but Moves reports otherwise for %+v", task, changed, b)
		}
		for _, n := range now.Holders() {
			if !slices.Contains(old.Holders(), n) {
				w.t.Fatalf("%s holds %s without having its state", n, task)
			}
		}
	}
	w.settle()
}

func (w *world) planRelocation(text string, needs schedule.Needs) (*registry.BeginRelocation, error) {
	w.t.Helper()
	stmt := nspltest.Parse[ast.Statement](w.t, "RELOCATE "+text)[0].(*ast.Relocate)
	selection, bad := w.rules().Select(stmt)
	if len(bad) > 0 {
		w.t.Fatal(bad)
	}
	return w.plan().Relocate(w.domain(), selection.Tasks("d"), ident.Node(stmt.Onto.Name[1]-'0'), needs)
}

func (w *world) relocate(text string) {
	w.t.Helper()
	w.carryOut(w.planRelocation(text, w.needs()))
}

// layout compares the owner and members of each shard.
func (w *world) layout(want string) {
	w.t.Helper()
	var shards []string
	for n, o := range w.domain().Shards() {
		line := o.Owner().String() + ":"
		for _, task := range w.tasks() {
			if w.domain().ShardOfTask(task) != n {
				continue
			}
			line += " " + string(task.Name)
			if task.Subtask.Parallel() {
				line += fmt.Sprint(task.Subtask.Index)
			}
		}
		shards = append(shards, line)
	}
	if got := strings.Join(shards, "; "); got != want {
		w.t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestRelocateSplitsMovesAndMerges(t *testing.T) {
	w := spreadWorld(t, 3, registry.PlacementNeutral, chain)
	w.start()
	w.layout("n1: a b i j e")
	epoch := w.domain().Ownership.OwnerEpoch
	w.relocate("FROM RELAY a TO RELAY b ONTO NODE n3 IGNORE PREFERENCES")
	w.layout("n1: i e; n3: a b j")
	if got := w.domain().Shard(1).ReplicaNodes(); !slices.Equal(got, []ident.Node{1}) {
		t.Errorf("the replicas are %v, want the former owner", got)
	}
	w.relocate("RELAY a, RELAY b, JUNCTION j ONTO NODE n1 IGNORE PREFERENCES")
	w.layout("n1: i e; n1: a b j") // a merge would restart the source and the sink
	if w.domain().Ownership.OwnerEpoch != epoch {
		t.Error("the operators that did not move were restarted")
	}
	w.must(&registry.Stop{Domain: "d"})
	w.start()
	w.layout("n1: a b i j e")
	w.relocate("FROM INGESTOR i TO EMITTER e ONTO NODE n2 IGNORE PREFERENCES")
	w.layout("n2: a b i j e")
	w.relocate("EMITTER e ONTO NODE n3 IGNORE PREFERENCES")
	w.change("DROP EMITTER e")
	w.layout("n2: a b i j")
}

func TestAnImpossibleRelocationIsRejected(t *testing.T) {
	w := spreadWorld(t, 3, registry.PlacementNeutral, chain)
	w.start()
	rejected := func(needs schedule.Needs, want string) {
		t.Helper()
		b, err := w.planRelocation("INGESTOR i, RELAY a ONTO NODE n2 IGNORE PREFERENCES", needs)
		if b != nil || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, %v; want %s", b, err, want)
		}
	}
	rejected(schedule.Needs{1: nil, 2: {ingestorKey: {`file "in"`}}}, `node n2 lacks file "in", which INGESTOR i needs`)
	rejected(schedule.Needs{1: nil}, "node n2 did not report")
	w.must(&registry.Cordon{Node: 2, Cordoned: true})
	rejected(w.needs(), "node n2 is cordoned")
	w.must(&registry.Terminate{Node: 2, Incarnation: 1})
	rejected(w.needs(), "node n2 is shutting down")
	w.down[2] = schedule.Lost
	rejected(w.needs(), "node n2 is unavailable")
}

func TestRulesPlaceNewMembersAndMoveRunningOnes(t *testing.T) {
	w := spreadWorld(t, 3, registry.PlacementSuggestSeparation, chain)
	w.layout("n1: a b i j e")
	w.start()
	w.layout("n1: a e; n2: b; n3: i j")

	w = spreadWorld(t, 3, registry.PlacementNeutral, chain)
	w.start()
	w.change("CREATE PLACEMENT apart FROM j TO e SUGGEST SEPARATION")
	w.layout("n1: a b i j e") // soft rules move nothing that is placed
	w.change("CREATE EMITTER f FROM b TO FILE 'f' ENCODE JSON; CREATE PLACEMENT far FROM b TO f SUGGEST SEPARATION")
	w.layout("n1: a b i j e; n2: f")
	w.relocate("RELAY a, JUNCTION j ONTO NODE n3 IGNORE PREFERENCES")
	w.change("CREATE PLACEMENT near FROM i TO j REQUIRE COLOCATION RANK 1")
	w.layout("n1: b e; n2: f; n3: a i j")
	w.relocate("RELAY a ONTO NODE n2 IGNORE PREFERENCES")
	w.layout("n1: b e; n2: f; n2: a i j")

	needs := schedule.Needs{1: {ingestorKey: {"x"}}, 2: {emitterKey: {"y"}}, 3: {emitterKey: {"y"}}}
	w.change("DROP PLACEMENT apart")
	at, _ := planner.Read(w.domain(), planner.Domain{})
	rules, _ := placement.New(at.Catalog, ast.PlacementRequireColocation)
	if b, err := w.plan().Prepare(w.domain(), rules, needs); b != nil || !strings.Contains(fmt.Sprint(err), "n1 lacks x") {
		t.Errorf("got %v, %v", b, err)
	}
}

func TestSubtasksAreSpreadAndRescaled(t *testing.T) {
	w := spreadWorld(t, 3, registry.PlacementNeutral, parallelChain)
	w.layout("n1: a0 b0 i j0 e; n2: a1 b1 j1; n3: a2 b2 j2")
	w.start()
	w.change("CREATE RELAY c SCHEMA s BRANCHED BY keys")
	w.layout("n1: a0 b0 c0 i j0 e; n2: a1 b1 c1 j1; n3: a2 b2 c2 j2")
	w.change("DROP RELAY c")

	at, _ := planner.Read(w.domain(), planner.Domain{})
	step, _ := at.Change(nspltest.Parse[ast.Statement](t, "ALTER BRANCH keys SET PARALLELISM 5")[0])
	if v := w.do(step.Mutation(w.domain(), 1)); v != registry.Stale {
		t.Fatalf("a change of parallelism is %v although the state is on several nodes", v)
	}
	w.change("ALTER BRANCH keys SET PARALLELISM 5")
	w.layout("n1: a0 b0 i j0 e; n2: a1 b1 j1; n3: a2 b2 j2; n2: a3 b3 j3; n3: a4 b4 j4")

	w.down[2] = schedule.Lost
	w.settle()
	if d := w.domain(); d.Shard(1).Owner() != d.Shard(3).Owner() || d.Shard(1).PreferredOwner() != 2 || d.Attempt == 0 {
		t.Errorf("after the failover: %+v and %+v, attempt %d", d.Shard(1), d.Shard(3), d.Attempt)
	}
	delete(w.down, 2)
	w.change("ALTER BRANCH keys SET PARALLELISM 1")
	w.layout("n1: a b i j e")
}

func TestASubtaskAvoidsNodesThatCannotRunIt(t *testing.T) {
	w := spreadWorld(t, 3, registry.PlacementNeutral, parallelChain)
	at, _ := planner.Read(w.domain(), planner.Domain{})
	steps, bad := at.Batch(nspltest.Parse[ast.Statement](t, "DROP EMITTER e; CREATE EMITTER e PARALLELISM 3 FROM b TO FILE 'out-{{subtask}}' ENCODE JSON"))
	if len(bad) > 0 {
		t.Fatal(bad)
	}
	w.must(steps[0].Mutation(w.domain(), 1))
	needs := schedule.Needs{1: nil, 2: {emitterKey: {"root"}}, 3: nil}
	w.carryOut(w.plan().Arrange(w.domain(), w.rules(), func(registry.Key) bool { return false }, false, needs))
	for subtask, want := range []ident.Node{1, 3, 3} {
		if a, _ := w.domain().SubtaskAssignment(emitterKey, subtask); a.Node == 2 || subtask != 1 && a.Node != want {
			t.Errorf("subtask %d is on %s", subtask, a.Node)
		}
	}
}

func TestWhatCancelsARelocation(t *testing.T) {
	for want, event := range map[string]func(*world){
		"node n3 started again": func(w *world) {
			w.must(&registry.NodeStarted{Node: registry.Node{ID: 3, Incarnation: 2, Logical: "n"}})
		},
		"failed over":       func(w *world) { w.down[1] = schedule.Lost; w.settle() },
		"stopped":           func(w *world) { w.must(&registry.Stop{Domain: "d"}) },
		"definitions":       func(w *world) { w.change("CREATE SCHEMA other (n I64)") },
		"restarted":         func(w *world) { w.must(&registry.RaiseAttempt{Domain: "d", Generation: 1, Reason: "x"}) },
		"n3 can no longer":  func(*world) {}, // its copy is incomplete
		"n3 can no longer ": func(w *world) { w.settle(); w.must(&registry.Cordon{Node: 3, Cordoned: true}) },
	} {
		w := spreadWorld(t, 3, registry.PlacementNeutral, chain)
		w.start()
		b, _ := w.planRelocation("JUNCTION j ONTO NODE n3 IGNORE PREFERENCES", w.needs())
		w.must(b)
		began := w.state.Revision
		event(w)
		w.do(&registry.EndRelocation{Domain: "d", Result: registry.RelocationResult{Began: began}})
		if d := w.domain(); d.Split() || d.Relocation != nil || !strings.Contains(d.Relocated.Failure.Text, want) {
			t.Errorf("split=%t with %+v, want %s", d.Split(), d.Relocated, want)
		}
		if v := w.do(b); v != registry.Stale {
			t.Errorf("%s: a repeated command is %v", want, v)
		}
	}
}

func TestRandomRelocationsKeepTheLayoutValid(t *testing.T) {
	for seed := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := spreadWorld(t, 5, registry.PlacementNeutral, parallelChain+"CREATE PLACEMENT p FROM j TO b REQUIRE COLOCATION")
		w.start()
		for range 40 {
			n := ident.Node(1 + random.IntN(5))
			d := w.domain()
			switch random.IntN(8) {
			case 0:
				w.change(fmt.Sprint("ALTER BRANCH keys SET PARALLELISM ", 1+random.IntN(7)))
			case 1:
				w.down[n] = schedule.Lost
				w.settle()
				delete(w.down, n)
			case 2:
				if d.Status == registry.Running {
					w.must(&registry.Stop{Domain: "d"})
				} else {
					w.start()
				}
			case 3:
				w.carryOut(w.plan().MoveShards(d, map[ident.Shard]ident.Node{0: n}, random.IntN(2) == 0, ""))
			default:
				task := w.tasks()[random.IntN(len(w.tasks()))]
				text := fmt.Sprint(task.Kind, " ", task.Name)
				if task.Subtask.Parallel() {
					text += fmt.Sprint(" SUBTASK ", task.Subtask.Index)
				}
				w.relocate(fmt.Sprint(text, " ONTO NODE ", n, " IGNORE PREFERENCES"))
				if w.domain().OwnerOf(task) != n {
					t.Fatalf("seed %d: %s is not on %s", seed, task, n)
				}
			}
			d = w.domain()
			j, b := d.ShardsOf(registry.Key{Kind: ident.KindJunction, Name: "j"}), d.ShardsOf(registry.Key{Kind: ident.KindRelay, Name: "b"})
			if !slices.Equal(j, b) {
				t.Fatalf("seed %d: a group is in the shards %v and %v", seed, j, b)
			}
			for n, o := range d.Shards() {
				if len(o.Holders()) != 3 {
					t.Fatalf("seed %d: shard %d has the holders %v", seed, n, o.Holders())
				}
			}
		}
	}
}

// Shards of one node merge before their number reaches the limit.
func TestManyRelocationsStayWithinTheShardLimit(t *testing.T) {
	text := "CREATE SCHEMA s (k STRING);"
	for i := range 24 {
		text += fmt.Sprintf("CREATE RELAY r%d SCHEMA s UNBRANCHED;", i)
	}
	w := spreadWorld(t, 3, registry.PlacementNeutral, text)
	w.start()
	for _, task := range w.tasks()[1:] {
		w.carryOut(w.plan().Relocate(w.domain(), []ident.Task{task}, 2, w.needs()))
	}
	if n := len(slices.Collect(w.state.Shards())); n > 17 {
		t.Errorf("%d shards", n)
	}
}
