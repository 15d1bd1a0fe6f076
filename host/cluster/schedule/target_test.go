// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

func TestFailoverAvoidsANodeWithoutCapacity(t *testing.T) {
	for _, c := range []struct {
		n2, n3 int
		want   string
	}{{100, 100, "n2 [n3]"}, {99, 100, "n3 [n2]"}, {10, 10, "n2 [n3]"}} {
		w := newWorld(t, 3)
		w.run("d")
		w.run("e")
		w.usage.Capacity = map[ident.Node]int{2: c.n2, 3: c.n3}
		w.usage.Instances = map[ident.ShardID]int{{Domain: "d"}: 50, {Domain: "e"}: 50}
		w.down[1] = schedule.Lost
		w.becomes(equipped, c.want)
	}
}

func TestAPlannedMoveGoesToTheLeastLoadedNode(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.run("e")
	w.becomes(nil, "n1 [n2]")
	if target, _ := w.plan().Target(shard(w.state, "d"), equipped); target != 3 {
		t.Errorf("target %v", target)
	}
}

func TestAFullOwnerLosesItsStatefulShards(t *testing.T) {
	for _, kind := range []ident.Kind{ident.KindWASM, ident.KindWindow, ident.KindDeduplicator} {
		t.Run(kind.String(), func(t *testing.T) { testFullOwner(t, kind, "P") })
	}
	testFullOwner(t, ident.KindRelay, "CREATE RELAY p WITH MATERIALIZED STATE")
}

func testFullOwner(t *testing.T, kind ident.Kind, text string) {
	w := newWorld(t, 3)
	w.run("d", registry.Put{Key: registry.Key{Kind: kind, Name: "p"}, Text: text, Grammar: 1})
	w.full = []ident.Node{1, 2, 3}
	w.becomes(equipped, "n1 [n2] its owner n1 has a full disk; n2 has a full disk; n3 has a full disk")
	w.full = nil
	w.becomes(equipped, "n1 [n2]")
	w.full = []ident.Node{1}
	w.becomes(equipped, "n2 [n3]")
	if sh := shard(w.state, "d"); !sh.Forced || sh.Preferred != 1 || sh.Reason != "failover: n1 has a full disk" {
		t.Errorf("%+v", sh.Ownership)
	}
}

func TestAFullOwnerDrainsItsOtherShards(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.full = []ident.Node{1}
	w.becomes(equipped, "n1 [n2]")
	if move, due := schedule.NewBalancer().Next(w.plan(), vtime.Boot{}); !due || move.Reason != "n1 has a full disk" {
		t.Errorf("%+v, %v", move, due)
	}
}

func TestSuggestTimeout(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ timeout, roundTrip, fsync, want time.Duration }{
		{time.Second, 160 * ms, 10 * ms, 0},
		{time.Second, 300 * ms, 0, 3 * time.Second},
		{time.Second, 0, 250 * ms, 4 * time.Second},
		{4 * time.Second, 450 * ms, 250 * ms, 0},
		{time.Second, 0, time.Hour, schedule.MaxFailureTimeout},
	} {
		if got := schedule.SuggestTimeout(c.timeout, c.roundTrip, c.fsync); got != c.want {
			t.Errorf("%v: got %v", c, got)
		}
	}
}

func TestALoweredTimeoutKeepsTheOldFenceUntilItsLeasesExpire(t *testing.T) {
	w, now := newWorld(t, 3), vtime.BootFromNS(1e12)
	node := schedule.TimeoutSync{Node: 1, Incarnation: 1, Timeout: 4 * time.Second}
	w.must(node.Next(w.state, now))
	node.Timeout = time.Second
	w.must(node.Next(w.state, now))
	if got := schedule.TimingOf(w.state); got.Lease != defaults.Lease || got.Fence != 7*time.Second {
		t.Errorf("%+v", got)
	}
	if node.Next(w.state, now) != nil || node.Next(w.state, now.Add(7*time.Second-1)) != nil {
		t.Error("the fence shrinks early")
	}
	w.must(node.Next(w.state, now.Add(7*time.Second)))
	if schedule.TimingOf(w.state) != defaults {
		t.Errorf("%+v", schedule.TimingOf(w.state))
	}
}

func TestFailbackNeedsCapacityAndAnUninterruptedDelay(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.down[1] = schedule.Lost
	w.becomes(equipped, "n2 [n3]")
	w.fill()
	delete(w.down, 1)
	b, now := schedule.NewBalancer(), vtime.BootFromNS(1e12)
	due := func(after time.Duration) bool {
		now = now.Add(after)
		b.Observe(w.state, func(ident.Node) schedule.Condition { return schedule.Condition{Status: schedule.Up} }, now)
		_, ok := b.Next(w.plan(), now)
		return ok
	}
	if due(0) || !due(w.state.Failback) {
		t.Fatal("no failback exactly after the delay")
	}
	w.usage.Capacity, w.usage.Instances = map[ident.Node]int{1: 1}, map[ident.ShardID]int{{Domain: "d"}: 2}
	if due(0) {
		t.Error("failback to a node without capacity")
	}
	w.usage.Capacity = nil
	restarted := w.state.Nodes[1]
	restarted.Incarnation++
	w.state.Nodes[1] = restarted
	if due(0) || !due(w.state.Failback) {
		t.Error("a restart of the node does not restart the delay")
	}

	// The lease of the failed owner can outlast the delay.
	restarted.FailureTimeout = 10 * w.state.Failback
	w.state.Nodes[1] = restarted
	b = schedule.NewBalancer()
	if due(0) || due(w.state.Failback) || !due(schedule.TimingOf(w.state).Fence) {
		t.Error("a failback does not wait for the lease")
	}
}
