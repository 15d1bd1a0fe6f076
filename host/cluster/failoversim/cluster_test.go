// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

const maxNodes = 9

var shardID = ident.ShardID{Domain: nodetest.Domain}

// cluster is everything outside the processes: the committed log, the network and the active faults.
type cluster struct {
	t       *testing.T
	ids     []ident.Node
	voters  []ident.Node // the first of ids; the others are workers
	mesh    *peertest.Mesh
	checker *checker
	bank    *bank // nil unless the domain has the views instead of the pipeline
	work    sync.WaitGroup

	mu        sync.Mutex
	changed   chan struct{} // closed and replaced by update
	jitter    *rand.Rand
	committed *registry.State
	leader    ident.Node
	term      uint64
	processes [maxNodes + 1]*process // the newest process of each node, which may be dead
	faults    [maxNodes + 1]nodeFaults
}

// nodeFaults are the active faults of one node. The zero value is a healthy node.
type nodeFaults struct {
	cutFrom        [maxNodes + 1]bool
	frozen         bool
	dropsDatagrams bool
	sinkHangs      bool // closing the sink fails and leaves it writing until its lease expires
	slowCatchUp    bool // its new replicas confirm writes, but do not become complete
	delays         [delayKinds]time.Duration
}

// delayKind is an operation that can be slow.
type delayKind int

const (
	networkDelay delayKind = iota
	commitDelay            // from a proposal to its commit
	installDelay           // from applying a revision to passing it to the engine
	fsyncDelay
	sinkDelay // from the lease check to the end of the write
	delayKinds
)

// definer returns the definitions of an empty domain.
type definer func(*testing.T, *registry.Domain) *registry.MutateModels

func definePipeline(t *testing.T, domain *registry.Domain) *registry.MutateModels {
	define := &registry.MutateModels{Domain: domain.Name, Base: domain.Model}
	for _, d := range nodetest.Definitions(t, pipeline) {
		key := registry.Key{Kind: d.DefKind(), Name: d.DefName()}
		define.Puts = append(define.Puts, registry.Put{Key: key, Text: print.Statement(d), Grammar: 1})
	}
	return define
}

// newCluster returns a cluster with a stopped domain and no processes.
func newCluster(t *testing.T, seed uint64, voters, workers int, define definer) *cluster {
	c := &cluster{
		t: t, mesh: peertest.New(t), checker: newChecker(), changed: make(chan struct{}),
		jitter: rand.New(rand.NewPCG(seed, 1)), committed: registry.NewState(), leader: 1,
	}
	must := func(b registry.Body) {
		if res := c.commit(encode(b)); res.Verdict != registry.Applied {
			t.Fatalf("%T: %+v", b, res)
		}
	}
	must(&registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()})
	for id := ident.Node(1); int(id) <= voters; id++ {
		c.ids = append(c.ids, id)
		must(&registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: 1, Logical: "n"}})
	}
	must(&registry.RaiseVersion{Version: registry.CurrentVersion})
	c.voters = c.ids
	for range workers {
		id := ident.Node(len(c.ids) + 1)
		c.ids = append(c.ids, id)
		invite := registry.Digest{byte(id)}
		must(&registry.InviteNode{Hash: invite, Expires: vtime.UTCFromNS(math.MaxInt64)})
		must(&registry.AdmitNode{Invite: invite, Worker: true})
		must(&registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: 1, Logical: "n"}})
	}
	owner := c.ids[voters%len(c.ids)] // the first worker, or else n1
	must(&registry.SetFailback{Delay: 2 * time.Second})
	must(&registry.CreateDomain{
		Name: shardID.Domain, Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: registry.PlacementNeutral,
		Owner: owner,
	})
	must(define(t, c.shard().Domain))
	c.work.Go(func() { osclock.Every(t.Context(), 300*time.Millisecond, c.elect) })
	t.Cleanup(c.work.Wait)
	return c
}

// update calls f with c.mu held and wakes the callers of await.
func (c *cluster) update(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
	close(c.changed)
	c.changed = make(chan struct{})
}

// await waits until cond, which is called with c.mu held, returns true.
func (c *cluster) await(ctx context.Context, cond func() bool) error {
	for ctx.Err() == nil {
		c.mu.Lock()
		done, changed := cond(), c.changed
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// locked returns the result of calling f with c.mu held.
func locked[T any](c *cluster, f func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f()
}

func (c *cluster) state() *registry.State {
	return locked(c, func() *registry.State { return c.committed })
}

func (c *cluster) shard() registry.Shard {
	sh, _ := c.state().Shard(shardID)
	return sh
}

// delay returns a random duration for one operation of a node.
func (c *cluster) delay(n ident.Node, kind delayKind) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := max(c.faults[n].delays[kind], 2*time.Millisecond)
	return limit/2 + time.Duration(c.jitter.Int64N(int64(limit/2)))
}

func (c *cluster) reachesLocked(a, b ident.Node) bool {
	up := func(n ident.Node) bool { return c.processes[n] != nil && c.processes[n].alive() && !c.faults[n].frozen }
	return up(a) && up(b) && (a == b || !c.faults[a].cutFrom[b] && !c.faults[b].cutFrom[a])
}
