// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxSinkDelay is just below the time that schedule.Timing allows for a write after its lease check.
const maxSinkDelay = 240 * time.Millisecond

// injector injects faults and issues an operator's commands, all from the test's goroutine.
type injector struct {
	*cluster
	rng *rand.Rand
	// mixedTimeouts gives every process a random failure timeout.
	mixedTimeouts bool
}

// actions is what can happen to a node. Compound actions reach orders of events that independent
// ones would need many more seeds for.
var actions = []struct {
	name string
	do   func(*injector, ident.Node)
}{
	{"crash", (*injector).crash},
	{"restart", func(in *injector, n ident.Node) { in.crash(n); in.restart(n) }},
	{"power loss on all nodes", (*injector).powerLoss},
	{"freeze", func(in *injector, n ident.Node) { in.freeze(n, true) }},
	{"isolate", func(in *injector, n ident.Node) { in.Cut(n, in.Nodes...) }},
	{"cut one link", func(in *injector, n ident.Node) { in.Cut(n, in.anyNode()) }},
	{"partition", (*injector).partition},
	{"drop datagrams", (*injector).dropDatagrams},
	{"slow network", func(in *injector, n ident.Node) { in.slow(n, clustertest.NetworkDelay, 200*time.Millisecond) }},
	{"very slow network", func(in *injector, n ident.Node) { in.slow(n, clustertest.NetworkDelay, 2*time.Second) }},
	{"slow commits", func(in *injector, n ident.Node) { in.slow(n, clustertest.CommitDelay, 2*time.Second) }},
	{"slow engine", func(in *injector, n ident.Node) { in.slow(n, clustertest.InstallDelay, 4*time.Second) }},
	{"slow disk", func(in *injector, n ident.Node) { in.slow(n, clustertest.FsyncDelay, time.Second) }},
	{"slow sink", func(in *injector, n ident.Node) { in.slow(n, clustertest.SinkDelay, maxSinkDelay) }},
	{"cordon", func(in *injector, n ident.Node) { in.Commit(&registry.Cordon{Node: n, Cordoned: true}) }},
	{"drain", (*injector).drain},
	{"move", func(in *injector, _ ident.Node) { in.move() }},
	{"stop", func(in *injector, _ ident.Node) { in.Commit(&registry.Stop{Domain: shardID.Domain}) }},
	{"stop and start", func(in *injector, _ ident.Node) {
		in.Commit(&registry.Stop{Domain: shardID.Domain})
		in.sleep(50 * time.Millisecond)
		in.startDomain()
	}},
	{"move with a hung sink", func(in *injector, n ident.Node) {
		in.mu.Update(func() { in.faults[n].sinkHangs = true })
		in.move()
	}},
	{"unnoticed failover", (*injector).failOverUnnoticed},
	{"move right after a failover", func(in *injector, n ident.Node) { in.failOverUnnoticed(n); in.moveTo(0) }},
	{"crash with unreplicated writes", func(in *injector, n ident.Node) {
		in.Cut(n, in.Nodes...)
		time.Sleep(3 * rowInterval)
		in.crash(n)
		in.sleep(5 * time.Second)
	}},
	{"restart during a move", func(in *injector, n ident.Node) {
		in.slow(n, clustertest.CommitDelay, 2*time.Second)
		in.moveTo(0)
		in.sleep(300 * time.Millisecond)
		in.crash(n)
		in.slow(n, clustertest.CommitDelay, 10*time.Millisecond) // the new process overtakes the proposal of the old one
		in.slow(n, clustertest.InstallDelay, 200*time.Millisecond)
		in.restart(n)
	}},
	{"slow catch-up", (*injector).slowCatchUp},
	{"cancel a move", (*injector).cancelMove},
	{"cancel a move and move again", func(in *injector, n ident.Node) { in.cancelMove(n); in.moveTo(0) }},
}

func (in *injector) slowCatchUp(n ident.Node) {
	in.mu.Update(func() { in.faults[n].slowCatchUp = true })
}

// round injects up to three actions, lets them take effect, and usually heals the cluster.
func (in *injector) round() {
	for range 1 + in.rng.IntN(3) {
		action, n := actions[in.rng.IntN(len(actions))], in.target()
		in.checker.logf("ACTION %s (%v)", action.name, n)
		action.do(in, n)
		in.sleep(time.Second)
	}
	in.sleep(5 * time.Second)
	if in.rng.IntN(5) > 0 {
		in.heal()
		in.sleep(5 * time.Second)
	}
}

// heal ends all faults and starts whatever is stopped.
func (in *injector) heal() {
	in.checker.logf("HEAL")
	in.ClearFaults()
	in.mu.Update(func() { clear(in.faults[:]) })
	for _, n := range in.Nodes {
		in.restart(n)
		in.MustCommit(&registry.Cordon{Node: n})
	}
	in.startDomain()
}

// The number of values that a step draws from rng must not depend on the state of the cluster.
// Otherwise goroutine scheduling would change all later faults of a seed.

func (in *injector) upTo(d time.Duration) time.Duration {
	return time.Duration(in.rng.Int64N(int64(d)))
}
func (in *injector) sleep(limit time.Duration) { time.Sleep(in.upTo(limit)) }
func (in *injector) anyNode() ident.Node       { return in.Nodes[in.rng.IntN(len(in.Nodes))] }

// anyShard returns the first shard or, if the domain is split, either one.
func (in *injector) anyShard() registry.Shard {
	draw, shards := in.rng.Int(), slices.Collect(in.State().Shards())
	return shards[draw%len(shards)]
}

// split moves the window and the emitter of the guest into a shard on the last node. Rows then cross
// between the shards in both directions, and each shard has state and a sink.
func (in *injector) split() {
	to, needs := in.Nodes[len(in.Nodes)-1], schedule.Needs{}
	needs[to] = nil
	tasks := []ident.Task{
		{Ref: ident.Ref{Domain: shardID.Domain, Kind: ident.KindWindow, Name: "pairing"}},
		{Ref: ident.Ref{Domain: shardID.Domain, Kind: ident.KindEmitter, Name: "writer"}},
	}
	plan := schedule.New(in.State(), in.leading().lease.Condition, schedule.Usage{})
	begin, err := plan.Relocate(in.shard().Domain, tasks, to, needs)
	if err == nil {
		in.Commit(begin)
	}
	if !in.eventually(time.Minute, func() bool { return in.shard().Domain.Split() }) {
		in.checker.failf("the domain was not split: %v, %+v", err, in.shard().Domain.Relocated)
	}
}

// target returns a node, preferring those that a shard depends on.
func (in *injector) target() ident.Node {
	sh, other := in.anyShard(), in.anyNode()
	nodes := []ident.Node{sh.Owner(), sh.Owner(), sh.Owner(), append(sh.ReplicaNodes(), other)[0], in.leading().id, other}
	return nodes[in.rng.IntN(len(nodes))]
}

func (in *injector) leading() *process {
	return in.process(in.Leader())
}

// eventually reports whether cond becomes true within timeout.
func (in *injector) eventually(timeout time.Duration, cond func() bool) bool {
	for deadline := time.Now().Add(timeout); !cond(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

func (in *injector) crash(n ident.Node) {
	in.processes[n].Crash([]int{0, 0, 50, 100}[in.rng.IntN(4)], in.rng.Uint64())
}

func (in *injector) powerLoss(ident.Node) {
	for _, n := range in.Nodes {
		in.crash(n)
	}
}

// restart starts a node unless it is running.
func (in *injector) restart(n ident.Node) {
	timeout := registry.DefaultFailureTimeout
	if in.mixedTimeouts {
		timeout = []time.Duration{schedule.MinFailureTimeout, timeout / 2, timeout, 3 * timeout}[in.rng.IntN(4)]
	}
	if p := in.processes[n]; p == nil || !p.alive() {
		time.Sleep(maxSinkDelay) // the last write of a process ends before the next process is up
		in.start(n, timeout)
	}
}

// partition separates n and one random node from the rest.
func (in *injector) partition(n ident.Node) {
	with := in.anyNode()
	for _, other := range in.Nodes {
		if other != n && other != with {
			in.Cut(other, n, with)
		}
	}
}

// dropDatagrams makes a node look lost although it keeps renewing its lease.
func (in *injector) dropDatagrams(n ident.Node) {
	in.Inject(n, func(f *clustertest.Faults) { f.DropsDatagrams = true })
}

func (in *injector) slow(n ident.Node, kind clustertest.DelayKind, limit time.Duration) {
	in.Inject(n, func(f *clustertest.Faults) { f.Delays[kind] = limit/2 + in.upTo(limit/2) })
}

func (in *injector) freeze(n ident.Node, frozen bool) {
	in.Inject(n, func(f *clustertest.Faults) { f.Frozen = frozen })
}

func (in *injector) startDomain() {
	if sh := in.shard(); !sh.Running() {
		in.Commit(&registry.Start{Domain: shardID.Domain, Base: sh.Domain.Model})
	}
}

func (in *injector) drain(n ident.Node) {
	p := in.leading()
	in.Work.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
		defer cancel()
		_, _ = p.owners.Drain(ctx, n) // faults may prevent it
	})
}

// move begins a planned move to a random node.
func (in *injector) move() { in.moveTo(in.rng.IntN(clustertest.MaxNodes)) }

// moveTo begins a planned move to the candidate with the given rank. Rank 0 is normally a complete
// replica. Half of the moves are undone by failback.
func (in *injector) moveTo(rank int) {
	permanent := in.rng.IntN(2) == 0
	sh, plan := in.anyShard(), schedule.New(in.State(), in.leading().lease.Condition, schedule.Usage{})
	nodes := plan.Candidates(sh)
	if len(nodes) == 0 || sh.Domain.Relocation != nil {
		return
	}
	targets := map[ident.Shard]ident.Node{sh.ID.Shard: nodes[rank%len(nodes)]}
	if begin, _ := plan.MoveShards(sh.Domain, targets, permanent, "move"); begin != nil {
		in.Commit(begin)
	}
}

// cancelMove begins a move and cancels it before n can commit it. The engine of n learns that late.
func (in *injector) cancelMove(n ident.Node) {
	in.slow(n, clustertest.CommitDelay, 2*time.Second)
	in.moveTo(0)
	in.sleep(100 * time.Millisecond)
	in.slow(n, clustertest.InstallDelay, 500*time.Millisecond)
	if r := in.shard().Domain.Relocation; r != nil {
		cancelled := registry.MoveFailure{Code: fault.ClusterMove, Text: "cancelled"}
		result := registry.RelocationResult{Began: r.Began, Failure: cancelled}
		in.Commit(&registry.EndRelocation{Domain: shardID.Domain, Result: result})
	}
	in.sleep(50 * time.Millisecond)
}

// failOverUnnoticed takes the shard from n while its reads succeed and its engine is behind the log.
func (in *injector) failOverUnnoticed(n ident.Node) {
	if in.Leader() == n { // a leader never declares itself lost
		in.TransferLeadership(in.Voters[int(n)%len(in.Voters)])
	}
	in.slow(n, clustertest.InstallDelay, 8*time.Second)
	in.dropDatagrams(n)
	in.eventually(5*time.Second, func() bool { return in.shard().Owner() != n })
}
