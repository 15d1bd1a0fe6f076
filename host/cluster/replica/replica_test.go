// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/internal/soak"
)

// ends wants a write to have ended with a code within a second; the empty code is success.
func (c *cluster) ends(done chan error, want fault.Code) {
	c.t.Helper()
	pass(time.Second)
	if len(done) == 0 {
		c.t.Fatal("the write still waits")
	}
	if err := <-done; fault.CodeOf(err) != want || want == "" && err != nil {
		c.t.Fatalf("the write ended with %v, want %q", err, want)
	}
}

func (c *cluster) waits(done chan error) {
	c.t.Helper()
	pass(3 * time.Second)
	if len(done) > 0 {
		c.t.Fatalf("the write ended with %v", <-done)
	}
}

// plant puts a record into a store behind the back of the owner.
func (c *cluster) plant(id ident.Node, branch string, revision uint64, value string) {
	done := make(chan error, 1)
	c.nodes[id].store.CopyRecord(state.NewRecord(branchKey(branch), 1, operator.Checkpoint{State: []byte(value), Revision: revision}), func(err error) { done <- err })
	c.must(<-done)
}

func TestAWriteEndsWithTheSyncOfItsSlowestReplica(t *testing.T) {
	// req: W-193, H-039
	inCluster(t, 5, func(c *cluster) {
		c.ends(put(c.own(), "a", 1, "creates the databases"), "")
		owner, began := c.own(), time.Now()
		c.nodes[3].syncTime.Store(int64(4 * time.Second))
		done := put(owner, "a", 2, "one")
		c.waits(done)
		if owner.Waiting("count")["a"] != 1 {
			c.t.Errorf("confirmed: %v", owner.Waiting("count"))
		}
		c.cut(2)
		pass(time.Millisecond)
		if owner.Waiting("count")["a"] != 1 {
			c.t.Fatal("a confirmation ended with its stream")
		}
		c.must(<-done)
		if time.Since(began) != 4*time.Second {
			c.t.Errorf("it took %s", time.Since(began))
		}
		c.crash(3, 0)
		c.crash(1, 0)
		c.heal(3)
		c.has(3, "a=one")
	})
}

func TestAPositionWaitsForTheSyncOfItsReplica(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner, done := c.own(), make(chan error, 1)
		c.nodes[2].syncTime.Store(int64(3500 * time.Millisecond))
		write := func() state.Ticket { return c.nodes[1].store.PutPosition(feed, state.Position{Sequence: 4}) }
		owner.Save(state.Selection{Positions: []state.PositionKey{feed}}, write, func(err error) { done <- err })
		c.waits(done)
		c.ends(done, "")
		c.crash(1, 0)
		c.crash(2, 0)
		if at, _, err := c.start(2, nil).store.GetPosition(feed); at.Sequence != 4 {
			c.t.Errorf("after a loss of power the replica has %+v, %v", at, err)
		}
	})
}

// The domain goes away and comes back while its owner hears nothing of the log, so only the number
// of the ownership epoch differs.
func TestAReplicaRejectsAnEarlierEpochOfItsOwner(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		former := c.own()
		c.nodes[1].deaf.Store(true)
		c.assign(3, 2)
		c.ends(put(c.own(), "a", 1, "kept"), "")
		c.assign(1, 2)
		pass(time.Second)
		done := make(chan error, 1)
		w := former.Put(branchKey("a"), operator.Checkpoint{State: []byte("stale"), Revision: 9}, 1, func(err error) { done <- err })
		c.waits(done)
		c.has(2, "a=kept")
		if !strings.Contains(fmt.Sprint(w.Unconfirmed()), "knows a later owner") {
			c.t.Error(w.Unconfirmed())
		}
	})
}

func TestTheWaitFollowsTheSchedule(t *testing.T) {
	// req: W-200
	// req: W-199 half: no generation changes under the same owner
	// req: H-040 half: offers are repeated; their pace and their end are not looked at
	// req: W-198 half: the wait, not the status
	inCluster(t, 3, func(c *cluster) {
		owner := c.own()
		c.cut(2)
		done := put(owner, "a", 1, "healed")
		c.waits(done)
		c.heal(2)
		c.ends(done, "")

		c.cut(2)
		done = put(owner, "a", 2, "replaced")
		c.waits(done)
		c.cut(3)
		c.assign(1, 3)
		c.waits(done)
		c.heal(3)
		c.ends(done, "")
		c.has(3, "a=replaced")

		c.cut(3)
		done = put(owner, "a", 3, "fewer")
		c.assign(1)
		c.ends(done, fault.StateReplication)
		c.ends(put(owner, "a", 4, "alone"), "")

		c.assign(1, 3)
		pass(time.Second)
		done = put(owner, "a", 5, "deposed")
		c.assign(2, 3)
		c.ends(done, fault.StateNotOwner)
		c.ends(put(owner, "b", 1, "late"), fault.StateNotOwner)
		c.has(1, "a=deposed")
	})
}

func TestWhatAFormerOwnerKeptIsReplaced(t *testing.T) {
	// req: H-038
	// req: W-132 half: no handoff that was prepared earlier
	for _, returnsAs := range []string{"replica", "owner"} {
		inCluster(t, 3, func(c *cluster) {
			former := c.own()
			c.ends(put(former, "a", 1, "agreed"), "")
			c.nodes[1].deaf.Store(true)
			c.assign(2, 3)
			c.own()
			c.waits(put(former, "a", 1<<60, "stale"))
			c.waits(put(former, "b", 1<<60, "stale"))
			c.has(2, "a=agreed")
			c.crash(1, 0)
			if returnsAs == "replica" {
				c.assign(2, 1)
				c.heal(1)
				pass(time.Second)
			}
			c.crash(2, 0)
			c.assign(1, 3)
			c.heal(1)
			c.own()
			c.has(1, "a=agreed")
		})
	}
}

func TestAReplicaThatReplaysItsLogTakesNothingOldAndDropsNothing(t *testing.T) {
	// req: H-038
	// req: H-033 half: the replay; the record is proved in host/operator/wasmproc
	inCluster(t, 3, func(c *cluster) {
		former, old := c.own(), c.state()
		c.nodes[1].deaf.Store(true)
		c.assign(3, 2)
		recovering := c.state()
		c.ends(put(c.own(), "a", 1, "kept"), "")
		for _, id := range []ident.Node{2, 3} {
			c.crash(id, 0)
			c.start(id, old)
		}
		c.waits(put(former, "a", 9, "stale"))
		c.has(2, "a=kept")
		c.has(3, "a=kept")
		c.crash(2, 0)
		c.crash(3, 0)
		c.crash(1, 0)
		c.start(1, recovering)
		c.start(3, recovering)
		pass(3 * time.Second)
		c.has(3, "a=kept")
	})
}

func TestRecoveryTakesTheNewestAndNamesConflicts(t *testing.T) {
	// req: W-224
	inCluster(t, 5, func(c *cluster) {
		c.crash(1, 0)
		for id, states := range map[ident.Node][]string{2: {"old", "newer", "one"}, 3: {"newer", "old", "two"}} {
			for b, value := range states {
				c.plant(id, fmt.Sprint(b), uint64(len(value)), value)
			}
		}
		c.assign(2, 3, 4)
		if lost := c.own().Losses(); lost.Unknown || len(lost.Conflicts) != 1 || lost.Conflicts[0] != branchKey("2") {
			c.t.Errorf("lost %+v", lost)
		}
		pass(time.Second)
		for _, id := range []ident.Node{2, 3, 4} {
			c.has(id, "0=newer 1=newer 2=")
		}
	})
}

func TestACheckpointThatCannotBeReadIsNamed(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		c.ends(put(c.own(), "a", 1, strings.Repeat("x", 1<<20)), "")
		c.ends(put(c.own(), "b", 1, "kept"), "")
		c.crash(1, 0)
		c.must(c.nodes[2].fs.Remove("state/guests.blob/state-0000000000000001.blob"))
		c.assign(3, 2)
		if lost := c.own().Losses(); len(lost.Missing) != 1 || lost.Missing[0] != branchKey("a") {
			c.t.Errorf("lost %+v", lost)
		}
		c.has(3, "a= b=kept")
	})
}

func TestRunningOutOfFileDescriptorsLosesNoCheckpoint(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		const size = 1 << 20
		c.ends(put(c.own(), "a", 1, strings.Repeat("x", size)), "")
		c.crash(1, 0)
		c.nodes[2].failedOpens.Store(2)
		c.assign(3, 2)
		lost := c.own().Losses()
		if stored := c.nodes[3].store.CheckpointBytes(); len(lost.Missing) > 0 || stored != size {
			c.t.Errorf("recovered %d bytes, lost %+v", stored, lost)
		}
	})
}

func TestOneOwnerAfterAnotherIsLostBeforeAReplicaIsFilled(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		c.ends(put(c.own(), "idle", 1, "first"), "")
		c.ends(put(c.own(), "busy", 7, "first"), "")
		c.crash(1, 0)
		c.plant(2, "busy", 0, "") // so that the next ownership epoch can write a smaller revision
		c.cut(3)
		c.assign(2, 3)
		done := put(c.own(), "busy", 1, "second")
		c.waits(done)
		c.nodes[2].syncTime.Store(int64(time.Second))
		c.nodes[3].syncTime.Store(int64(time.Millisecond))
		c.heal(3)
		c.must(<-done)
		c.crash(2, 0)
		c.plant(3, "idle", 0, "")
		c.assign(3, 1)
		c.heal(1)
		if c.own().Losses().Unknown {
			c.t.Error("a loss is reported")
		}
		c.has(3, "busy=second idle=first")
	})
}

func TestAFreshReplicaIsFilledAndThenTheOldCopyGoes(t *testing.T) {
	// req: H-019 half: exact copies; not that a present one is used without a transfer
	// req: W-192 half: shared syncs at a replica; the owner's are proved in host/storage/state
	// req: H-041 half: an idle replica gets no request at all; pages have 1,024 keys
	inCluster(t, 3, func(c *cluster) {
		owner, store := c.own(), c.nodes[1].store
		c.ends(put(owner, "large", 1, strings.Repeat("x", 3<<20)), "")
		c.nodes[2].syncTime.Store(int64(time.Millisecond))
		for b := range 2500 {
			put(owner, fmt.Sprint(b), 1, "small")
		}
		c.ends(put(owner, "7", 0, ""), "")
		store.PutTraffic(ident.ShardID{Domain: shop}, []state.Traffic{{Edge: state.Edge{Kind: "k", Node: "n", Relay: "r"}, Total: 9}})
		store.PutPosition(feed, state.Position{Sequence: 4})
		c.must(owner.Flush(c.t.Context()))
		if n := c.nodes[2].syncs.Load(); n > 100 {
			c.t.Errorf("%d synchronizations", n)
		}
		want := c.content(1)
		c.cut(3)
		c.assign(1, 3)
		pass(time.Second)
		c.has(2, want)
		c.heal(3)
		pass(time.Second)
		c.has(3, want)
		c.has(2, "")
		for id, has := range map[ident.Node]bool{2: false, 3: true} {
			_, found, _ := c.nodes[id].store.GetPosition(feed)
			if traffic := c.nodes[id].store.GetTraffic(ident.ShardID{Domain: shop}); found != has || (len(traffic) == 1) != has {
				c.t.Errorf("%s: position %v, traffic %v", id, found, traffic)
			}
		}
	})
}

func TestADomainThatWasDroppedMeanwhileLeavesNothing(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		c.ends(put(c.own(), "a", 1, "one"), "")
		c.crash(2, 0)
		dropped := &registry.State{Revision: 99}
		n := c.start(2, dropped)
		pass(time.Second)
		c.has(2, "")
		if len(n.store.Marks()) > 0 {
			c.t.Errorf("marks: %v", n.store.Marks())
		}
	})
}

func TestABacklogBeyondItsBoundIsReadFromTheDisk(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner := c.own()
		c.cut(2)
		size := 256 << 10
		if soak.On() {
			size = 8 << 20
		}
		owner.Charge(64<<20 - 8*size)
		var done chan error
		for revision := range uint64(10) {
			done = put(owner, "a", revision+1, strings.Repeat(fmt.Sprint(revision), size))
			pass(time.Millisecond)
		}
		if held := owner.Held(); held != 8*size {
			c.t.Errorf("%d bytes are held", held)
		}
		c.heal(2)
		c.ends(done, "")
		c.has(2, "a="+strings.Repeat("9", size))
	})
}

func TestARecoveryWaitsForTheOnlyCopyThoughItIsSlow(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		c.assign(1)
		pass(time.Second)
		c.plant(1, "a", 1, "kept")
		c.nodes[1].syncTime.Store(int64(2 * time.Second))
		c.assign(3, 2)
		pass(time.Minute)
		c.has(3, "a=kept")
	})
}

func TestARecoveryGoesOnWithoutACopyWhoseDiskHangs(t *testing.T) {
	inCluster(t, 5, func(c *cluster) {
		c.crash(1, 0)
		c.plant(2, "a", 1, "acknowledged")
		c.plant(3, "a", 2, "newer")
		c.nodes[3].readTime.Store(int64(2 * time.Minute))
		c.assign(2, 4, 5)
		pass(time.Minute)
		c.has(4, "a=acknowledged")
	})
}

func TestStateThatWasNeverCopiedIsWaitedFor(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		c.ends(put(c.own(), "a", 1, "kept"), "")
		c.crash(1, 0)
		c.crash(2, 0)
		c.assign(1, 3)
		c.nodes[2].fs = vfs.NewCrashableMem() // as after the growth of a single node
		c.start(2, nil)
		c.assign(3, 2)
		pass(time.Minute)
		c.start(1, nil)
		if c.own().Losses().Unknown {
			c.t.Error("a loss is reported")
		}
		c.has(3, "a=kept")
	})
}
