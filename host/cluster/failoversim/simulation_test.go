// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/soak"
)

var (
	firstSeed = flag.Uint64("seed", soak.Seed(0), "the first seed")
	seedCount = flag.Uint64("seeds", 0, "the number of seeds; 0 selects the default")
	showTrace = flag.Bool("trace-all", false, "log the traces of passing runs too")
)

const (
	rounds = 8
	// recoveryTimeout is the virtual time that a healed cluster has to recover. It allows for the
	// backoff after failed failbacks.
	recoveryTimeout = 3 * time.Minute
)

func seeds() uint64 {
	if *seedCount > 0 {
		return *seedCount
	}
	return uint64(soak.Count(5, 2000)) // five cover both sizes, equal and mixed timeouts, and workers
}

// TestEachAction applies each action to the owner in a healthy cluster, so that even a short run
// covers all of them.
func TestEachAction(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a few seconds")
	}
	for _, action := range actions {
		t.Run(action.name, func(t *testing.T) {
			simulate(t, *firstSeed, func(in *injector) {
				action.do(in, in.shard().Owner())
				time.Sleep(4 * time.Second)
			})
		})
	}
}

// TestRevisionDuringMove changes a shard after its owner has released it and before the move is committed.
// The owner must not open its sinks again.
func TestRevisionDuringMove(t *testing.T) {
	simulate(t, 0, func(in *injector) {
		in.slow(in.leading().id, clustertest.CommitDelay, 2*time.Second)
		in.moveTo(0)
		time.Sleep(300 * time.Millisecond) // the commit of the move takes at least 500 ms
		before := in.shard()
		in.Commit(&registry.Reassign{
			Domain: shardID.Domain, Base: before.Changed, Generation: before.Domain.Generation,
			Owner: before.Owner(), Replicas: before.ReplicaNodes(), Waiting: "a note",
		})
		if after := in.shard(); after.Domain == before.Domain || after.Domain.Relocation == nil {
			in.checker.failf("the shard did not change during the move")
		}
		time.Sleep(100 * time.Millisecond)
		in.slow(before.Owner(), clustertest.InstallDelay, 2*time.Second) // it learns of the move after its successor
		time.Sleep(5 * time.Second)
	})
}

// TestCrashDuringRelease closes an owner while a move is stopping its operators, which wait for a slow disk.
func TestCrashDuringRelease(t *testing.T) {
	simulate(t, 0, func(in *injector) {
		owner := in.shard().Owner()
		in.slow(in.shard().ReplicaNodes()[0], clustertest.FsyncDelay, 200*time.Millisecond)
		in.moveTo(0)
		time.Sleep(10 * time.Millisecond)
		in.crash(owner)
	})
}

// TestMoveAfterASinkFailedToClose repeats a move that failed because a sink hung. The reopened sink
// closes, but the hung one can write until its lease expires.
func TestMoveAfterASinkFailedToClose(t *testing.T) {
	simulate(t, 0, func(in *injector) {
		owner := in.shard().Owner()
		in.mu.Update(func() { in.faults[owner].sinkHangs = true })
		in.moveTo(0)
		in.eventually(time.Minute, func() bool { return in.shard().Domain.Relocation == nil })
		time.Sleep(100 * time.Millisecond)
		in.heal()
		in.moveTo(0)
		if !in.eventually(time.Minute, func() bool { return in.shard().Owner() != owner }) {
			in.checker.failf("the second move failed too")
		}
	})
}

func TestRandomFaults(t *testing.T) {
	// req: H-031, H-035, H-036, H-038 half: Raft, the link and the connectors are modelled
	var runs, rows, failovers, moves int
	for seed := *firstSeed; seed < *firstSeed+seeds(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := simulate(t, seed, func(in *injector) {
				for range rounds {
					in.round()
				}
			})
			runs, rows, failovers, moves = runs+1, rows+r.acknowledged, failovers+r.failovers, moves+r.moves
		})
	}
	t.Logf("%d seeds: %d rows, %d failovers, %d planned moves", runs, rows, failovers, moves)
	if runs >= 4 && min(failovers, moves) == 0 {
		t.Error("the faults did not cause both kinds of ownership change")
	}
}

// simulate runs inject on a working cluster and checks the invariants. The seed also selects the
// numbers of voters and workers, whether they agree on the failure timeout, and whether the domain is
// split.
func simulate(t *testing.T, seed uint64, inject func(*injector)) (r report) {
	synctest.Test(t, func(t *testing.T) {
		voters := 3 + 2*int(seed%2)
		workers := 4 * int(seed/4%2)
		c := newCluster(t, seed, voters, workers, definePipeline)
		in := &injector{cluster: c, rng: rand.New(rand.NewPCG(seed, 0)), mixedTimeouts: seed%4 >= 2}
		in.checkProgress()
		if seed%4 == 1 || seed%4 == 2 {
			in.split()
			in.checkProgress()
		}
		inject(in)
		in.checkProgress()
		if r = c.checker.result(); r.violation != "" {
			t.Errorf("seed %d: %s\n%s", seed, r.violation, c.checker.trace)
			t.Logf("repeat with: go test ./host/cluster/failoversim -run '%s$' -count 20 -failfast -seed %d", t.Name(), seed)
		} else if *showTrace {
			t.Log(c.checker.trace)
		}
	})
	return r
}

// checkProgress heals the cluster and waits until the shards are stable and every branch has
// processed a row. That checks the state of the guest, and closes the windows that were open.
func (in *injector) checkProgress() {
	in.heal()
	const rows = 1 << (branches - 1)
	before := in.checker.result().acknowledged
	goal, transfers := before+rows, in.ledger.Acknowledged()
	recovered := in.eventually(recoveryTimeout, func() bool {
		in.startDomain() // heal may have found no leader
		s, r := in.State(), in.checker.result()
		for sh := range s.Shards() {
			home := sh.Owner() == sh.PreferredOwner() || !s.Schedulable(sh.PreferredOwner()) // a drain can commit late
			if !home || sh.Domain.Relocation != nil || len(sh.Holders()) != 1+s.ReplicasWanted() {
				goal = r.acknowledged + rows
			}
		}
		transferred := in.ledger.Acknowledged() > transfers
		return r.acknowledged >= goal && in.checker.paired(before) && transferred || r.violation != ""
	})
	if !recovered {
		in.checker.failf("no progress for %v after healing (all rows paired: %t): %+v",
			recoveryTimeout, in.checker.paired(before), *in.shard().Ownership)
	}
}
