// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/internal/soak"
)

var journalID = keyed.ID{Ref: ident.Ref{Domain: shop, Kind: ident.KindJunction, Name: "journal"}, Generation: "1"}

// openJournal loads keyed state that is a list of entries.
func (c *cluster) openJournal(p *replica.Primary) *keyed.Tables {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	logs, err := p.OpenKeyed(ctx, journalID, 1)
	c.must(err)
	tables, err := keyed.Load(keyed.Config{Layouts: []keyed.Layout{keyed.Ordered}, Log: logs[0]})
	c.must(err)
	return tables
}

func appendTo(journal *keyed.Tables, entry string) chan error {
	journal.Put(keyed.Shared(0), 0, binary.BigEndian.AppendUint64(nil, uint64(journal.Count(0))), []byte(entry))
	done := make(chan error, 1)
	journal.Commit(func(err error) { done <- err })
	return done
}

func entriesOf(journal *keyed.Tables) (all string) {
	journal.Scan(keyed.Shared(0), 0, nil, nil, false, func(_, v []byte) bool { all += string(v); return true })
	return all
}

// heads returns the heads of a node's operators.
func (c *cluster) heads(id ident.Node) map[keyed.ID]state.Stamp {
	shard := ident.ShardID{Domain: shop}
	heads := c.nodes[id].store.KeyedHeads(state.Scope{ShardID: shard})
	delete(heads, state.CommitID(shard))
	return heads
}

func TestADeltaWaitsForItsReplicaAndSurvivesTheOwner(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		journal := c.openJournal(c.own())
		c.ends(appendTo(journal, "a"), "")
		c.crash(2, 0)
		done := appendTo(journal, "b")
		c.waits(done)
		pass(time.Minute) // the owner merges
		c.heal(2)
		pass(time.Second)
		c.ends(done, "")

		c.cut(1)
		pass(time.Millisecond)
		unconfirmed := appendTo(journal, "X")
		c.assign(2, 3)
		journal = c.openJournal(c.own())
		c.ends(appendTo(journal, "c"), "")
		c.heal(1)
		c.ends(unconfirmed, fault.StateNotOwner)

		c.crash(2, 0)
		c.assign(1, 3)
		if got := entriesOf(c.openJournal(c.own())); got != "abc" {
			c.t.Errorf("the first owner has %q", got)
		}
	})
}

// A replica deletes the state of a dropped operator when it applies the drop, which may be before the owner does.
func TestOnlyALastingFailureIsLogged(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		journal := c.openJournal(c.own())
		for range 2 {
			c.ends(appendTo(journal, "a"), "")
			swept := make(chan error, 1)
			isJournal := func(id keyed.ID) bool { return id == journalID }
			c.nodes[2].store.SweepKeyed(isJournal, func(err error) { swept <- err })
			c.must(<-swept)
			c.must(<-appendTo(journal, "b"))
			pass(time.Second)
		}
		if n := c.nodes[1].warnings.Load(); n != 0 {
			c.t.Errorf("got %d warnings for deleted state, want none", n)
		}

		c.crash(2, 0)
		done := appendTo(journal, "c")
		pass(time.Minute)
		if c.nodes[1].warnings.Load() == 0 {
			c.t.Error("got no warning for a replica that is down")
		}
		c.heal(2)
		c.must(<-done)
	})
}

// A snapshot of large state would stop acknowledgements for minutes.
func TestAReplicaThatMissedOneDeltaGetsNoSnapshot(t *testing.T) {
	for _, restart := range []bool{false, true} {
		inCluster(t, 3, func(c *cluster) {
			journal := c.openJournal(c.own())
			c.ends(appendTo(journal, "a"), "")
			c.cut(2)
			pass(time.Millisecond)
			done := appendTo(journal, "b")
			c.waits(done)
			if restart {
				c.crash(1, 100)
				c.heal(1)
				owner, opened := c.own(), make(chan error, 1)
				go func() {
					_, err := owner.OpenKeyed(context.Background(), journalID, 1)
					opened <- err
				}()
				done = opened
			}
			pass(time.Minute) // the owner merges
			c.heal(2)
			pass(time.Second)
			c.ends(done, "")
			if c.nodes[1].snapshots.Load() != 0 {
				c.t.Errorf("restart %v: the replica got a snapshot", restart)
			}
			c.crash(1, 0)
			c.assign(2, 3)
			if got := entriesOf(c.openJournal(c.own())); got != "ab" {
				c.t.Errorf("restart %v: the replica has %q", restart, got)
			}
		})
	}
}

func TestAnImportWaitsForItsReplicaAndSurvivesTheOwner(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner := c.own()
		importEntries := func(entries string) chan error {
			im, err := c.nodes[1].store.ImportKeyed(journalID, owner.Epoch())
			c.must(err)
			defer im.Close()
			for i := range entries {
				c.must(im.Add(append([]byte{0, 0, 0}, byte(i)), []byte(entries[i:i+1])))
			}
			done := make(chan error, 1)
			owner.ImportKeyed(im.Commit, func(err error) { done <- err })
			return done
		}
		check := func(done chan error) {
			c.t.Helper()
			c.must(<-done)
			if len(c.heads(1)) != 1 || !maps.Equal(c.heads(1), c.heads(2)) {
				c.t.Fatalf("heads %v and %v", c.heads(1), c.heads(2))
			}
		}
		c.must(<-put(owner, "a", 1, "one")) // the replica is connected
		check(importEntries("abcd"))
		c.cut(2)
		pass(time.Millisecond)
		done := importEntries("xyz")
		c.waits(done)
		c.heal(2)
		check(done)
		check(importEntries("ef"))

		c.crash(1, 0)
		c.assign(2, 3)
		logs, err := c.own().OpenKeyed(context.Background(), journalID, 1)
		c.must(err)
		var got string
		c.must(logs[0].Scan(nil, nil, false, func(_, value []byte) bool { got += string(value); return true }))
		if got != "ef" {
			c.t.Errorf("the replica has %q", got)
		}
	})
}

// ReadKeyed counts the snapshots that its reader has.
func (s slowStore) ReadKeyed(selected func(keyed.ID) bool, heads map[keyed.ID]state.Stamp) (*state.KeyedReader, error) {
	if r, err := s.Store.ReadKeyed(selected, heads); err == nil {
		defer r.Close()
		for record, ok, _ := r.Next(); ok; record, ok, _ = r.Next() {
			if kind, _, _, _ := record.Keyed(); kind == state.KeyedBegin {
				s.n.snapshots.Add(1)
			}
		}
	}
	return s.Store.ReadKeyed(selected, heads)
}

// Otherwise the operator could emit a result from a delta that a failover then undoes.
func TestOpeningWaitsUntilTheReplicaHasTheState(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner := c.own()
		journal := c.openJournal(owner)
		c.cut(2)
		pass(time.Millisecond)
		c.waits(appendTo(journal, "a"))
		opened := make(chan error, 1)
		go func() {
			_, err := owner.OpenKeyed(context.Background(), journalID, 1)
			opened <- err
		}()
		c.waits(opened)
		c.heal(2)
		c.must(<-opened)
		if !maps.Equal(c.heads(1), c.heads(2)) {
			c.t.Errorf("heads %v and %v", c.heads(1), c.heads(2))
		}
	})
}

func TestDeltasDoNotWaitForTheFirstCopyOfAMove(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		journal := c.openJournal(c.own())
		c.ends(appendTo(journal, "a"), "")
		pass(time.Minute)
		c.nodes[3].syncTime.Store(int64(4 * time.Second))
		c.assign(1, 2, 3)
		pass(6 * time.Second) // the hello has been answered
		c.ends(appendTo(journal, "b"), "")
		if len(c.heads(3)) != 0 {
			c.t.Fatal("the copy was too fast for this test")
		}
		c.nodes[3].syncTime.Store(0)
		pass(time.Minute)
		c.assign(3, 2)
		if got := entriesOf(c.openJournal(c.own())); got != "ab" {
			c.t.Errorf("the destination has %q", got)
		}
		pass(time.Minute)
		if len(c.heads(1)) != 0 {
			c.t.Errorf("the former owner keeps %v", c.heads(1))
		}
	})
}

func TestDeletedStateBlocksNoOtherWrite(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner := c.own()
		journal := c.openJournal(owner)
		c.ends(appendTo(journal, "a"), "")
		c.cut(2)
		pass(time.Millisecond)
		c.waits(appendTo(journal, "b"))
		swept := make(chan error, 1)
		c.nodes[1].store.SweepKeyed(func(keyed.ID) bool { return true }, func(err error) { swept <- err })
		c.must(<-swept)
		c.heal(2)
		c.must(<-put(owner, "a", 1, "one"))
		if len(c.heads(2)) != 0 {
			c.t.Errorf("the replica keeps %v", c.heads(2))
		}
	})
}

// Owners and replicas lose power at random moments with deltas in flight. Each new owner must have what
// was acknowledged, followed by nothing but a prefix of what was in flight.
func TestKeyedStateOverRandomFailovers(t *testing.T) {
	for seed := range soak.Seeds(2, 60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inCluster(t, 3, func(c *cluster) {
				r := rand.New(rand.NewPCG(seed, 2))
				var written string
				var pending []chan error
				acknowledged := 0
				for range 6 {
					for _, n := range c.nodes[1:] {
						n.syncTime.Store(r.Int64N(int64(5 * time.Millisecond)))
					}
					journal := c.openJournal(c.own())
					got := entriesOf(journal)
					if len(got) < acknowledged || len(got) > len(written) || got != written[:len(got)] {
						c.t.Fatalf("recovered %q of %q, of which %d were acknowledged", got, written, acknowledged)
					}
					written, acknowledged, pending = got, len(got), nil
					for range r.IntN(12) {
						entry := string(rune('a' + r.IntN(26)))
						written, pending = written+entry, append(pending, appendTo(journal, entry))
						pass(time.Duration(r.Int64N(int64(6 * time.Millisecond))))
						if r.IntN(10) == 0 {
							pass(40 * time.Second)
						}
					}
					for ; len(pending) > 0 && len(pending[0]) > 0; pending = pending[1:] {
						c.must(<-pending[0])
						acknowledged++
					}
					owner := c.domain().Owner()
					victim := []ident.Node{owner, owner, c.domain().Ownership.Replicas[0].Node}[r.IntN(3)]
					c.crash(victim, 50*r.IntN(3))
					a, b := victim%3+1, (victim+1)%3+1
					if victim == owner && r.IntN(2) == 0 || victim != owner && a != owner {
						a, b = b, a
					}
					c.assign(a, b)
					c.heal(victim)
				}
			})
		})
	}
}
