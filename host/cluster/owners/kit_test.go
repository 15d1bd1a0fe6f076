// SPDX-License-Identifier: Apache-2.0

package owners_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/lease"
	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

// cluster is three controllers with their leases on one log in memory. Replicas fill and owners
// recover within 100 ms.
type cluster struct {
	t           *testing.T
	log         *memlog.Log
	mesh        *peertest.Mesh
	controllers [4]*owners.Controller
	cutOff      [4]atomic.Bool
	apart       atomic.Bool   // no datagram passes between n1 and n2
	leader      atomic.Uint64 // also its term
	// hooks has, under words like `prove a n2`, what that call does; trace has the calls of prove, relocate and flush.
	hooks sync.Map
	trace chan string
}

type nodeLog struct {
	*memlog.Log
	c    *cluster
	self ident.Node
}

type nodeNetwork struct {
	peer.Network
	c    *cluster
	self ident.Node
}

func (n nodeNetwork) Send(to ident.Node, topic string, payload []byte) {
	if !n.c.apart.Load() || n.self == 3 || to == 3 {
		n.Network.Send(to, topic, payload)
	}
}

var errCut = errors.New("cut off")

func (l nodeLog) Term() uint64 { return l.c.leader.Load() }
func (l nodeLog) Leadership() (ident.Node, uint64, <-chan struct{}) {
	return ident.Node(l.Term()), l.Term(), nil
}

func (l nodeLog) Resign(_ context.Context, to ident.Node) error {
	l.c.leader.CompareAndSwap(uint64(l.self), uint64(to))
	return nil
}

func (l nodeLog) Read(context.Context) (*registry.State, error) {
	if l.c.cutOff[l.self].Load() {
		return nil, errCut
	}
	return l.State(), nil
}

func (l nodeLog) Propose(ctx context.Context, entry []byte) (registry.Result, error) {
	if _, err := l.Read(ctx); err != nil || ctx.Err() != nil {
		return registry.Result{}, errCut
	}
	return l.Log.Propose(ctx, entry)
}

func (l nodeLog) ProposeIn(ctx context.Context, _ uint64, entry []byte) (registry.Result, error) {
	return l.Propose(ctx, entry)
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, log: memlog.New(), mesh: peertest.New(t), trace: make(chan string, 1000)}
		c.leader.Store(3)
		c.do(&registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()})
		for n := range ident.Node(3) {
			c.start(n + 1)
		}
		c.do(&registry.RaiseVersion{Version: registry.CurrentVersion})
		go osclock.Every(t.Context(), 100*time.Millisecond, c.replicate)
		time.Sleep(2 * time.Second)
		test(t, c)
	})
}

func (c *cluster) start(n ident.Node) {
	c.do(&registry.NodeStarted{Node: registry.Node{ID: n, Incarnation: 1, Logical: "n"}})
	self, log, network, quiet := peer.Caller{Node: n, Incarnation: 1}, nodeLog{c.log, c, n}, nodeNetwork{c.mesh.Start(n), c, n}, slog.New(slog.DiscardHandler)
	held := lease.Start(lease.Config{Self: self, Log: log, Network: network, Logger: quiet, Renewed: func(*registry.State, vtime.Boot) {}})
	node := fakeNode{c, n}
	c.controllers[n] = owners.Start(owners.Config{
		Self: self, Log: log, Lease: held, Network: network, Logger: quiet,
		Engine: node, Standby: node, Requirements: node, Capacity: 100,
	})
	c.t.Cleanup(held.Close)
	c.t.Cleanup(c.controllers[n].Close)
}

// fakeNode implements the ports of a controller with the cluster's hooks.
type fakeNode struct {
	c  *cluster
	id ident.Node
}

func (n fakeNode) call(ctx context.Context, verb string, d ident.Domain) error {
	words := fmt.Sprintf("%s %s %s", verb, d, n.id)
	if verb != "lacks" {
		n.c.trace <- words
	}
	if hook, ok := n.c.hooks.Load(words); ok {
		return hook.(func(context.Context) error)(ctx)
	}
	return nil
}

func (n fakeNode) Instances() map[ident.ShardID]int               { return n.c.instances(n.id) }
func (fakeNode) Rules(*registry.Domain) (*placement.Rules, error) { return new(placement.Rules), nil }

func (n fakeNode) Prove(ctx context.Context, d *registry.Domain, _ ident.Shard) error {
	return n.call(ctx, "prove", d.Name)
}

func (n fakeNode) Relocate(ctx context.Context, d *registry.Domain) error {
	return n.call(ctx, "relocate", d.Name)
}

func (n fakeNode) Flush(ctx context.Context, d *registry.Domain, _ ident.Shard) error {
	return n.call(ctx, "flush", d.Name)
}

func (n fakeNode) Needs(d *registry.Domain) map[registry.Key][]string {
	if lacking, ok := n.c.hooks.Load("needs"); ok {
		return map[registry.Key][]string{lacking.(map[ident.Node]registry.Key)[n.id]: {"file"}}
	}
	if err := n.call(n.c.t.Context(), "lacks", d.Name); err != nil {
		return map[registry.Key][]string{relayKey("s"): {err.Error()}}
	}
	return nil
}

func (n fakeNode) Missing(sh registry.Shard) []string {
	if err := n.call(n.c.t.Context(), "lacks", sh.ID.Domain); err != nil {
		return []string{err.Error()}
	}
	return nil
}

func (n fakeNode) MissingConnectors(sh registry.Shard) []string {
	if _, enabled := n.c.hooks.Load("connectors"); !enabled {
		return nil
	}
	return slices.DeleteFunc(n.Missing(sh), func(what string) bool { return !strings.HasPrefix(what, "connector ") })
}

func (c *cluster) do(b registry.Body) {
	if _, err := c.log.Propose(c.t.Context(), stored.EncodeCommand(&registry.Command{Body: b})); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) replicate() {
	for sh := range c.log.State().Shards() {
		name, shard := sh.ID.Domain, sh.ID.Shard
		if sh.Recovering {
			c.do(&registry.EndRecovery{Domain: name, Shard: shard, OwnerEpoch: sh.OwnerEpoch})
		}
		for _, r := range sh.Replicas {
			if !r.Complete {
				c.do(&registry.CompleteReplica{Domain: name, Shard: shard, OwnerEpoch: sh.OwnerEpoch, Node: r.Node, Since: r.Since})
			}
		}
	}
}

// run creates domains with one relay on n1, and starts them where Place puts them.
func (c *cluster) run(names ...ident.Domain) {
	relay := registry.Key{Kind: ident.KindRelay, Name: "r"}
	for _, name := range names {
		c.do(&registry.CreateDomain{Name: name, Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: 1, Owner: 1})
		c.do(&registry.MutateModels{Domain: name, Base: c.log.State().Domains[name].Model, Puts: []registry.Put{{Key: relay, Text: "R", Grammar: 1}}})
		c.controllers[3].Place(c.t.Context(), name)
		c.do(&registry.Start{Domain: name, Base: c.log.State().Domains[name].Model, Assign: []registry.Assignment{{Key: relay, Node: 1}}})
		time.Sleep(time.Second)
	}
}

func (c *cluster) cut(n ident.Node) {
	c.cutOff[n].Store(true)
	c.mesh.Cut(n)
}

func (c *cluster) fails(call, why string) {
	c.hooks.Store(call, func(context.Context) error { return errors.New(why) })
}

func (c *cluster) takes(call string, d time.Duration) {
	c.hooks.Store(call, func(ctx context.Context) error { return osclock.Wait(ctx, d) })
}

func (c *cluster) want(name ident.Domain, want string) {
	c.t.Helper()
	o := c.log.State().Domains[name].Ownership
	if got := strings.TrimSpace(fmt.Sprintf("%v %v forced=%v %s", o.Node, o.ReplicaNodes(), o.Forced, o.Waiting)); got != want || o.Successor != 0 {
		c.t.Fatalf("domain %s, successor %v:\ngot  %s\nwant %s", name, o.Successor, got, want)
	}
}

func (c *cluster) drain(n ident.Node) owners.Report {
	outcomes, err := c.controllers[3].Drain(c.t.Context(), n)
	require.NoError(c.t, err)
	return owners.DrainReport(n, outcomes)
}

// instances gives each domain whose name starts with "big" more than half the capacity of a node.
func (c *cluster) instances(n ident.Node) map[ident.ShardID]int {
	counts := map[ident.ShardID]int{}
	for sh := range c.log.State().Shards() {
		if sh.Owner() == n && strings.HasPrefix(string(sh.ID.Domain), "big") {
			counts[sh.ID] = 60
		}
	}
	return counts
}
