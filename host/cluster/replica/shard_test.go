// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/peer/peertest"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// twoShards puts the operators whose names end in 1 into shard 1.
type twoShards [2]registry.Ownership

func (l *twoShards) Shards() iter.Seq2[ident.Shard, *registry.Ownership] {
	return func(yield func(ident.Shard, *registry.Ownership) bool) { _ = yield(0, &l[0]) && yield(1, &l[1]) }
}

func (l *twoShards) Shard(s ident.Shard) *registry.Ownership { return &l[s] }

func (*twoShards) ShardOf(k registry.Key) ident.Shard {
	if strings.HasSuffix(string(k.Name), "1") {
		return 1
	}
	return 0
}

// splitCluster is three nodes with a domain of two shards. No command splits a domain, so the test
// writes the revisions itself.
type splitCluster struct {
	*cluster
	layouts  sync.Map // *registry.Domain to *twoShards
	complete sync.Map // "shard/node" of each replica that has caught up
}

func (c *splitCluster) open(id ident.Node) {
	n := c.nodes[id]
	var err error
	n.store, err = state.Open("state", state.Options{Node: id, FS: n.fs})
	c.must(err)
	n.copies = replica.New(replica.Config{
		Node: id, Store: n.store, Network: c.mesh.Start(id), Log: quiet,
		Layout: func(d *registry.Domain) replica.Layout {
			l, _ := c.layouts.Load(d)
			return l.(*twoShards)
		},
		Complete: func(_ context.Context, _ *registry.Domain, shard ident.Shard, r registry.Replica) error {
			c.complete.Store(fmt.Sprintf("%d/%s", shard, r.Node), nil)
			return nil
		},
	})
}

func (c *splitCluster) close(id ident.Node) {
	c.nodes[id].copies.Close()
	c.must(c.nodes[id].store.Close())
}

// publish applies the next revision on all nodes. A nil layout drops the domain.
func (c *splitCluster) publish(l *twoShards) {
	s := &registry.State{Revision: ident.Revision(len(c.log) + 1), Nodes: map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}}}
	if l != nil {
		s.Domains = map[ident.Domain]*registry.Domain{shop: {Name: shop, Created: 1}}
		c.layouts.Store(s.Domains[shop], l)
	}
	c.log = append(c.log, s)
	for _, n := range c.nodes[1:] {
		n.copies.Follow(s)
	}
	pass(time.Second)
}

func sourceOf(shard ident.Shard) state.PositionKey {
	return state.PositionKey{Domain: shop, Ingestor: ident.Name(fmt.Sprint("in", shard))}
}

// write stores a version of a shard's checkpoints, position and traffic. Shard 0 has more
// checkpoints than fit on a page, which a listing of shard 1 must skip.
func (c *splitCluster) write(owner ident.Node, shard ident.Shard, version uint64) {
	c.t.Helper()
	n := c.nodes[owner]
	p, err := n.copies.Own(c.t.Context(), c.domain(), shard)
	c.must(err)
	done := make(chan error, []int{1100, 2}[shard])
	for b := range cap(done) {
		key := operator.StateKey{Domain: shop, Processor: ident.Name(fmt.Sprint("op", shard)), Branch: fmt.Sprint(b)}
		p.Put(key, operator.Checkpoint{Revision: version}, 1, func(err error) { done <- err })
	}
	c.ends(done, "")
	n.store.PutPosition(sourceOf(shard), state.Position{Sequence: version})
	n.store.PutTraffic(ident.ShardID{Domain: shop, Shard: shard},
		[]state.Traffic{{Edge: state.Edge{Kind: "k", Node: "n", Relay: "r"}, Total: version}})
	c.must(p.Flush(c.t.Context()))
}

// holds checks the version of each shard on a node. Version 0 means that nothing is stored.
func (c *splitCluster) holds(id ident.Node, versions ...uint64) {
	c.t.Helper()
	store := c.nodes[id].store
	for i, want := range versions {
		shard := ident.ShardID{Domain: shop, Shard: ident.Shard(i)}
		checkpoint := make(chan uint64, 1)
		store.GetCheckpoint(operator.StateKey{Domain: shop, Processor: ident.Name(fmt.Sprint("op", i)), Branch: "1"},
			func(c operator.Checkpoint, _ error) { checkpoint <- c.Revision })
		position, _, _ := store.GetPosition(sourceOf(shard.Shard))
		traffic := append(store.GetTraffic(shard), state.Traffic{})[0]
		got, mark := [...]uint64{<-checkpoint, position.Sequence, traffic.Total}, store.Marks()[shard]
		if got != [...]uint64{want, want, want} || mark.Filled != (want > 0) {
			c.t.Fatalf("%s, shard %d: checkpoint, position and traffic are %v with mark %+v, want %d", id, i, got, mark, want)
		}
	}
}

func TestShardsAreReplicatedIndependently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &splitCluster{cluster: &cluster{t: t, mesh: peertest.New(t), nodes: []*node{nil}}}
		for id := ident.Node(1); id <= 3; id++ {
			c.nodes = append(c.nodes, &node{fs: vfs.NewMem()})
			c.open(id)
			defer c.close(id)
		}
		on := func(owner, copy ident.Node, complete bool) registry.Ownership {
			return registry.Ownership{Node: owner, Replicas: []registry.Replica{{Node: copy, Since: 1, Complete: complete}}}
		}

		// Each owner is the other's replica, so each receives "all positions" next to its own.
		c.publish(&twoShards{on(1, 2, true), on(2, 1, true)})
		c.write(1, 0, 10)
		c.write(2, 1, 20)
		c.holds(1, 10, 20)
		c.holds(2, 10, 20)

		// A new replica gets only its shard, and the old one drops only that.
		c.publish(&twoShards{on(1, 2, true), on(2, 3, false)})
		if _, ok := c.complete.Load("1/n3"); !ok {
			t.Error("the new replica of shard 1 was not reported complete")
		}
		c.holds(3, 0, 20)
		c.holds(1, 10, 20)
		c.publish(&twoShards{on(1, 2, true), on(2, 3, true)})
		c.holds(1, 10, 0)

		// Shard 0 fails over to a node without a copy, while shard 1 keeps its epoch.
		unaffected := c.nodes[2].copies.Primary(c.domain(), 1)
		moved := on(3, 2, true)
		moved.OwnerEpoch, moved.From, moved.Recovering, moved.Sources = 4, 1, true, []ident.Node{1, 2}
		c.publish(&twoShards{moved, on(2, 3, true)})
		c.holds(3, 10, 20)
		c.write(3, 0, 11)
		c.write(2, 1, 21)
		c.must(unaffected.Err())
		c.close(2)
		c.open(2)
		c.holds(2, 11, 21)

		c.publish(nil)
		for id := ident.Node(1); id <= 3; id++ {
			if c.holds(id, 0, 0); len(c.nodes[id].store.Marks()) > 0 {
				t.Errorf("%s keeps the marks %v", id, c.nodes[id].store.Marks())
			}
		}
	})
}
