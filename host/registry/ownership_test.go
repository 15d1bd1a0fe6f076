// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"fmt"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

func (w *world) ownership() registry.Ownership { return w.state.Domains["d"].Ownership }

func (w *world) reassignment(owner, successor ident.Node, replicas ...ident.Node) *registry.Reassign {
	return &registry.Reassign{Domain: "d", Base: w.ownership().Changed, Generation: 1, Owner: owner, Replicas: replicas, Successor: successor}
}

// ends applies a body and goes on from the snapshot of the result.
func (w *world) ends(want registry.Verdict, b registry.Body) {
	w.t.Helper()
	if res, _ := w.do(b); res.Verdict != want {
		w.t.Fatalf("%T%+v is %v, want %v", b, b, res.Verdict, want)
	}
	o, nodes := w.ownership(), w.state.Nodes
	if w.state = restore(w.t, stored.EncodeSnapshot(w.state)); !reflect.DeepEqual(o, w.ownership()) || !maps.Equal(nodes, w.state.Nodes) {
		w.t.Fatalf("a snapshot changes %+v or %+v", o, nodes)
	}
}

// once wants a body to apply, and its repetition to be stale.
func (w *world) once(b registry.Body) {
	w.t.Helper()
	w.ends(registry.Applied, b)
	w.ends(registry.Stale, b)
}

func (w *world) starts(n ident.Node) {
	w.ends(registry.Applied, &registry.NodeStarted{Node: registry.Node{ID: n, Incarnation: w.state.Nodes[n].Incarnation + 1, Logical: "n"}})
}

// replicatedWorld has domain d on n1, complete on n2, and an idle n3.
func replicatedWorld(t *testing.T) *world {
	w := guestWorld(t)
	w.starts(3)
	w.once(w.reassignment(1, 0, 2))
	w.once(&registry.CompleteReplica{Domain: "d", Node: 2, Since: w.ownership().Replica(2).Since})
	return w
}

func TestAForcedChangeIsOneEntry(t *testing.T) {
	// req: W-135, W-138
	w := replicatedWorld(t)
	w.want(w.reset("aa"), "")
	w.once(w.reassignment(2, 0, 3))
	o, l, d := w.ownership(), w.lifetimes(), w.state.Domains["d"]
	a, _ := d.Assignment(watchKey)
	if got := fmt.Sprint(o.From, o.Forced, o.Recovering, o.Sources, a.Node, a.Replicas); got != "n1 true true [n1 n2] n2 [n3]" {
		t.Error(got)
	}
	if got := fmt.Sprint(l.Generation("aa"), l.Generation("bb"), l.Origin("aa"), l.Origin("bb")); got != "3 3 2 1" {
		t.Error(got)
	}
	w.ends(registry.Stale, &registry.CompleteReplica{Domain: "d", Node: 3, Since: o.Replica(3).Since})
	w.ends(registry.Stale, &registry.EndRecovery{Domain: "d"})
	w.once(&registry.EndRecovery{Domain: "d", OwnerEpoch: o.OwnerEpoch, Recovered: []registry.Recovered{{Key: watchKey, Resets: []string{"wasm_processor:conflict"}, All: true}}})
	if w.ownership().Recovering || w.lifetimes().Origin("aa") != 4 {
		t.Errorf("%+v %+v", w.ownership(), w.lifetimes())
	}
}

func TestAChangeThatMeetsACordonIsStale(t *testing.T) {
	// req: G-048 half: the term is the log's part
	// req: D-010, D-011
	w := replicatedWorld(t)
	planned := w.reassignment(2, 0, 3)
	w.ends(registry.Applied, &registry.Cordon{Node: 2, Cordoned: true})
	w.ends(registry.Applied, &registry.Terminate{Node: 2, Incarnation: 1})
	w.starts(2)
	w.ends(registry.Stale, planned)
	w.ends(registry.Applied, &registry.Cordon{Node: 2})
	w.ends(registry.Applied, &registry.Terminate{Node: 2, Incarnation: 2})
	w.ends(registry.Stale, planned)
	w.starts(2)
	w.ends(registry.Stale, &registry.Terminate{Node: 2, Incarnation: 2})
	w.once(planned)
}

func TestOnlyTheMoveUnderWayReleases(t *testing.T) {
	// req: H-020, W-134
	w := replicatedWorld(t)
	release := func() *registry.EndMove { return &registry.EndMove{Domain: "d", Move: w.ownership().Move} }
	w.once(w.reassignment(1, 3, 2, 3))
	w.once(release())
	if w.ownership().Node != 1 || w.ownership().Failure.Code != fault.ClusterMove {
		t.Fatalf("released to an incomplete replica: %+v", w.ownership())
	}
	w.once(w.reassignment(1, 2, 2))
	late := release()
	w.starts(2)
	w.ends(registry.Stale, late)
	w.once(w.reassignment(1, 2, 2))
	w.ends(registry.Stale, late)
	w.once(release())
	if o := w.ownership(); o.Node != 2 || o.Forced || o.Recovering || !o.Replica(1).Complete || w.lifetimes().Generation("aa") != 1 {
		t.Errorf("%+v", o)
	}
}

func TestTheHaltOfAFormerOwnerStopsNothing(t *testing.T) {
	w := replicatedWorld(t)
	halt := func() *registry.Stop {
		return &registry.Stop{Domain: "d", Generation: 1, OwnedBefore: w.ownership().OwnerEpoch + 1}
	}
	late := halt()
	w.once(w.reassignment(2, 0, 3))
	w.do(late)
	if w.state.Domains["d"].Status != registry.Running {
		t.Fatal("it stopped the next ownership epoch")
	}
	w.ends(registry.Applied, halt())
}

func TestThePreferredOwnerIsRecordedOnlyAfterTheUpgrade(t *testing.T) {
	w := replicatedWorld(t)
	failOver := func(to, wantPreferred ident.Node) {
		t.Helper()
		w.once(w.reassignment(to, 0))
		if w.ownership().PreferredOwner() != wantPreferred {
			t.Fatalf("%+v, want %v preferred", w.ownership(), wantPreferred)
		}
	}
	failOver(2, 2)
	w.ends(registry.Applied, &registry.RaiseVersion{Version: registry.CurrentVersion})
	failOver(3, 2)
	failOver(1, 2)
	w.ends(registry.Applied, &registry.DropNode{Node: 2, Incarnation: w.state.Nodes[2].Incarnation})
	failOver(3, 1)

	otherShard := w.reassignment(1, 0)
	otherShard.Shard = 1
	w.ends(registry.Stale, otherShard)
}

func TestFailbackSurvivesASnapshot(t *testing.T) {
	w := replicatedWorld(t)
	if w.state.Failback != registry.DefaultFailback {
		t.Errorf("default %v", w.state.Failback)
	}
	for _, delay := range []time.Duration{0, registry.FailbackOff, time.Hour} {
		w.ends(registry.Applied, &registry.SetFailback{Delay: delay})
		if w.state.Failback != delay {
			t.Errorf("got %v, want %v", w.state.Failback, delay)
		}
	}
}
