// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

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
	{"freeze", func(in *injector, n ident.Node) { in.update(func() { in.faults[n].frozen = true }) }},
	{"isolate", func(in *injector, n ident.Node) { in.cut(n, in.ids...) }},
	{"cut one link", func(in *injector, n ident.Node) { in.cut(n, in.anyNode()) }},
	{"partition", (*injector).partition},
	{"drop datagrams", (*injector).dropDatagrams},
	{"slow network", func(in *injector, n ident.Node) { in.slow(n, networkDelay, 200*time.Millisecond) }},
	{"very slow network", func(in *injector, n ident.Node) { in.slow(n, networkDelay, 2*time.Second) }},
	{"slow commits", func(in *injector, n ident.Node) { in.slow(n, commitDelay, 2*time.Second) }},
	{"slow engine", func(in *injector, n ident.Node) { in.slow(n, installDelay, 4*time.Second) }},
	{"slow disk", func(in *injector, n ident.Node) { in.slow(n, fsyncDelay, time.Second) }},
	{"slow sink", func(in *injector, n ident.Node) { in.slow(n, sinkDelay, maxSinkDelay) }},
	{"cordon", func(in *injector, n ident.Node) { in.command(&registry.Cordon{Node: n, Cordoned: true}) }},
	{"drain", (*injector).drain},
	{"move", func(in *injector, _ ident.Node) { in.move() }},
	{"stop", func(in *injector, _ ident.Node) { in.command(&registry.Stop{Domain: shardID.Domain}) }},
	{"stop and start", func(in *injector, _ ident.Node) {
		in.command(&registry.Stop{Domain: shardID.Domain})
		in.sleep(50 * time.Millisecond)
		in.startDomain()
	}},
	{"move with a hung sink", func(in *injector, n ident.Node) {
		in.update(func() { in.faults[n].sinkHangs = true })
		in.move()
	}},
	{"unnoticed failover", (*injector).failOverUnnoticed},
	{"move right after a failover", func(in *injector, n ident.Node) { in.failOverUnnoticed(n); in.moveTo(0) }},
	{"crash with unreplicated writes", func(in *injector, n ident.Node) {
		in.cut(n, in.ids...)
		time.Sleep(3 * rowInterval)
		in.crash(n)
		in.sleep(5 * time.Second)
	}},
	{"restart during a move", func(in *injector, n ident.Node) {
		in.slow(n, commitDelay, 2*time.Second)
		in.moveTo(0)
		in.sleep(300 * time.Millisecond)
		in.crash(n)
		in.slow(n, commitDelay, 10*time.Millisecond) // the new process overtakes the proposal of the old one
		in.slow(n, installDelay, 200*time.Millisecond)
		in.restart(n)
	}},
	{"slow catch-up", (*injector).slowCatchUp},
	{"cancel a move", (*injector).cancelMove},
	{"cancel a move and move again", func(in *injector, n ident.Node) { in.cancelMove(n); in.moveTo(0) }},
}

func (in *injector) slowCatchUp(n ident.Node) {
	in.update(func() { in.faults[n].slowCatchUp = true })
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
	in.update(func() { clear(in.faults[:]) })
	for _, n := range in.ids {
		in.restart(n)
		in.commit(encode(&registry.Cordon{Node: n}))
	}
	in.startDomain()
}

// The number of values that a step draws from rng must not depend on the state of the cluster.
// Otherwise goroutine scheduling would change all later faults of a seed.

func (in *injector) upTo(d time.Duration) time.Duration {
	return time.Duration(in.rng.Int64N(int64(d)))
}
func (in *injector) sleep(limit time.Duration) { time.Sleep(in.upTo(limit)) }
func (in *injector) anyNode() ident.Node       { return in.ids[in.rng.IntN(len(in.ids))] }

// anyShard returns the first shard or, if the domain is split, either one.
func (in *injector) anyShard() registry.Shard {
	draw, shards := in.rng.Int(), slices.Collect(in.state().Shards())
	return shards[draw%len(shards)]
}

// split moves the window and the emitter of the guest into a shard on the last node. Rows then cross
// between the shards in both directions, and each shard has state and a sink.
func (in *injector) split() {
	to, needs := in.ids[len(in.ids)-1], schedule.Needs{}
	needs[to] = nil
	tasks := []ident.Task{
		{Ref: ident.Ref{Domain: shardID.Domain, Kind: ident.KindWindow, Name: "pairing"}},
		{Ref: ident.Ref{Domain: shardID.Domain, Kind: ident.KindEmitter, Name: "writer"}},
	}
	plan := schedule.New(in.state(), in.leading().lease.Condition, schedule.Usage{})
	begin, err := plan.Relocate(in.shard().Domain, tasks, to, needs)
	if err == nil {
		in.command(begin)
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
	return locked(in.cluster, func() *process { return in.processes[in.leader] })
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
	in.processes[n].crash([]int{0, 0, 50, 100}[in.rng.IntN(4)], in.rng.Uint64())
}

func (in *injector) powerLoss(ident.Node) {
	for _, n := range in.ids {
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

func (in *injector) cut(n ident.Node, from ...ident.Node) {
	in.update(func() {
		for _, other := range from {
			in.faults[n].cutFrom[other] = true
		}
	})
}

// partition separates n and one random node from the rest.
func (in *injector) partition(n ident.Node) {
	with := in.anyNode()
	for _, other := range in.ids {
		if other != n && other != with {
			in.cut(other, n, with)
		}
	}
}

// dropDatagrams makes a node look lost although it keeps renewing its lease.
func (in *injector) dropDatagrams(n ident.Node) {
	in.update(func() { in.faults[n].dropsDatagrams = true })
}

func (in *injector) slow(n ident.Node, kind delayKind, limit time.Duration) {
	in.update(func() { in.faults[n].delays[kind] = limit/2 + in.upTo(limit/2) })
}

// command commits b if the cluster has a quorum. The registry may reject it.
func (in *injector) command(b registry.Body) {
	in.update(func() {
		if in.hasQuorumLocked(in.leader) {
			in.commitLocked(encode(b))
		}
	})
}

func (in *injector) startDomain() {
	if sh := in.shard(); !sh.Running() {
		in.command(&registry.Start{Domain: shardID.Domain, Base: sh.Domain.Model})
	}
}

func (in *injector) drain(n ident.Node) {
	p := in.leading()
	in.work.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 5*time.Second)
		defer cancel()
		_, _ = p.owners.Drain(ctx, n) // faults may prevent it
	})
}

// move begins a planned move to a random node.
func (in *injector) move() { in.moveTo(in.rng.IntN(maxNodes)) }

// moveTo begins a planned move to the candidate with the given rank. Rank 0 is normally a complete
// replica. Half of the moves are undone by failback.
func (in *injector) moveTo(rank int) {
	permanent := in.rng.IntN(2) == 0
	sh, plan := in.anyShard(), schedule.New(in.state(), in.leading().lease.Condition, schedule.Usage{})
	nodes := plan.Candidates(sh)
	if len(nodes) == 0 || sh.Domain.Relocation != nil {
		return
	}
	targets := map[ident.Shard]ident.Node{sh.ID.Shard: nodes[rank%len(nodes)]}
	if begin, _ := plan.MoveShards(sh.Domain, targets, permanent, "move"); begin != nil {
		in.command(begin)
	}
}

// cancelMove begins a move and cancels it before n can commit it. The engine of n learns that late.
func (in *injector) cancelMove(n ident.Node) {
	in.slow(n, commitDelay, 2*time.Second)
	in.moveTo(0)
	in.sleep(100 * time.Millisecond)
	in.slow(n, installDelay, 500*time.Millisecond)
	if r := in.shard().Domain.Relocation; r != nil {
		cancelled := registry.MoveFailure{Code: fault.ClusterMove, Text: "cancelled"}
		result := registry.RelocationResult{Began: r.Began, Failure: cancelled}
		in.command(&registry.EndRelocation{Domain: shardID.Domain, Result: result})
	}
	in.sleep(50 * time.Millisecond)
}

// failOverUnnoticed takes the shard from n while its reads succeed and its engine is behind the log.
func (in *injector) failOverUnnoticed(n ident.Node) {
	in.update(func() {
		if next := in.voters[int(n)%len(in.voters)]; in.leader == n && in.hasQuorumLocked(next) {
			in.leader, in.term = next, in.term+1 // a leader never declares itself lost
		}
	})
	in.slow(n, installDelay, 8*time.Second)
	in.dropDatagrams(n)
	in.eventually(5*time.Second, func() bool { return in.shard().Owner() != n })
}
