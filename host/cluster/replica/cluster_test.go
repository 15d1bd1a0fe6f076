// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/host/storage/state/transfertest"
	"github.com/nervix-go/nervix/test/kit/require"
)

const shop ident.Domain = "shop"

var quiet = slog.New(slog.DiscardHandler)

// cluster is real stores and copies in a bubble, around the real registry. The test is its leader.
type cluster struct {
	t     *testing.T
	mesh  *peertest.Mesh
	nodes []*node // by number, from 1
	// work, if set, is what a node does in each of its ownership epochs.
	work func(ctx context.Context, n *node, d *registry.Domain)
	// keyedMemory is the state.Options.KeyedMemory of the nodes that start.
	keyedMemory int64

	mu  sync.Mutex
	log []*registry.State
}

// node is one run of a process.
type node struct {
	id      ident.Node
	fs      *vfs.MemFS
	mounted *transfertest.Disk // fs, while the node is up
	store   *state.Store
	network peer.Network
	copies  *replica.Copies
	stop    func() // nil when it is down

	warnings lineCounter

	deaf          atomic.Bool // it neither learns nor proposes entries
	cannotPropose atomic.Bool
	syncTime      atomic.Int64 // of its disk
	readTime      atomic.Int64
	syncs         atomic.Int64
	// snapshots counts the snapshots of keyed state that it has read.
	snapshots atomic.Int64
	// sentStageFrame is set once it has sent a part of a commit for a replica to stage.
	sentStageFrame atomic.Bool
	// failedOpens is how many of the next attempts to open a state file fail with EMFILE.
	failedOpens atomic.Int64
	// beforeOpen, if set, is called before it opens a file, or creates a segment or a file of deltas.
	beforeOpen atomic.Pointer[func(path string)]
}

// lineCounter counts the records of a log.
type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

// inCluster gives n1 a domain that has run, with its next nodes as replicas.
func inCluster(t *testing.T, size ident.Node, use func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		s := &registry.State{Revision: 1, Cluster: "c", Nodes: map[ident.Node]registry.Node{}}
		s.Domains = map[ident.Domain]*registry.Domain{shop: {Name: shop, Created: 1, Generation: 1}}
		c := &cluster{t: t, mesh: peertest.New(t), log: []*registry.State{s}, nodes: make([]*node, size+1)}
		for id := range size {
			s.Nodes[id+1] = registry.Node{ID: id + 1}
			c.nodes[id+1] = &node{fs: vfs.NewCrashableMem()}
		}
		c.assign(1, []ident.Node{2, 3}[:size/2]...)
		for id := range size {
			c.start(id+1, nil)
			defer c.crash(id+1, 0)
		}
		pass(time.Second)
		use(c)
	})
}

// smallMemory makes a store merge, use segments and spill staged deltas from 64 KiB on.
const smallMemory = 1 << 20

func (c *cluster) restartWithMemory(keyedMemory int64) {
	c.keyedMemory = keyedMemory
	for _, n := range c.nodes[1:] {
		c.crash(n.id, 0)
		c.heal(n.id)
	}
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (c *cluster) must(err error) {
	c.t.Helper()
	require.NoError(c.t, err)
}

func (c *cluster) history() []*registry.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clip(c.log)
}

func (c *cluster) state() *registry.State {
	all := c.history()
	return all[len(all)-1]
}

func (c *cluster) domain() *registry.Domain { return c.state().Domains[shop] }

func (c *cluster) commit(b registry.Body) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.log[len(c.log)-1]
	next, _, err := registry.Apply(s, s.Revision+1, &registry.Command{Body: b})
	if err != nil {
		c.t.Error(err)
	}
	c.log = append(c.log, next)
}

func (c *cluster) assign(owner ident.Node, replicas ...ident.Node) {
	c.commit(&registry.Reassign{Domain: shop, Base: c.domain().Ownership.Changed, Generation: 1, Owner: owner, Replicas: replicas})
}

// start runs a node on what its disk has. With replayed it knows that state and is deaf.
func (c *cluster) start(id ident.Node, replayed *registry.State) *node {
	n := &node{id: id, fs: c.nodes[id].fs, network: c.mesh.Start(id)}
	n.mounted = &transfertest.Disk{MemFS: n.fs}
	c.nodes[id] = n
	var err error
	n.store, err = state.Open("state", state.Options{
		Node: id, FS: n.disk(), CommitDelay: n.delayCommit, KeyedMemory: c.keyedMemory,
	})
	c.must(err)
	n.copies = replica.New(replica.Config{
		Node: id, Store: slowStore{n.store, n}, Network: watchedNetwork{n.network, n},
		Proposer: proposer{c, n},
		Log:      slog.New(slog.NewTextHandler(&n.warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	n.deaf.Store(replayed != nil)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	work := c.work
	running.Go(func() { c.follow(ctx, n, replayed, work) })
	n.stop = func() {
		cancel()
		n.syncTime.Store(0)
		n.copies.Close()
		running.Wait()
		c.must(n.store.Close())
	}
	return n
}

func (c *cluster) follow(ctx context.Context, n *node, s *registry.State, work func(context.Context, *node, *registry.Domain)) {
	var epochs sync.WaitGroup
	defer epochs.Wait()
	for owned := map[ident.Revision]bool{}; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if s == nil || !n.deaf.Load() {
			s = c.state()
		}
		n.copies.Follow(s)
		if d := s.Domains[shop]; work != nil && d != nil && d.Owner() == n.id && !owned[d.Ownership.OwnerEpoch] {
			owned[d.Ownership.OwnerEpoch] = true
			epochs.Go(func() { work(ctx, n, d) })
		}
	}
}

// crash ends a node without a word. Of what was not synchronized some percent stay: all after a
// kill, fewer after a power loss.
func (c *cluster) crash(id ident.Node, percent int) {
	n := c.nodes[id]
	if n.stop == nil {
		return
	}
	c.cut(id)
	left := n.mounted.Crash(percent, uint64(id))
	n.stop()
	n.fs, n.stop = left, nil
}

func (c *cluster) cut(id ident.Node) {
	c.nodes[id].deaf.Store(true)
	c.mesh.Cut(id)
}

func (c *cluster) heal(id ident.Node) {
	if c.nodes[id].stop == nil {
		c.start(id, nil)
	}
	c.nodes[id].deaf.Store(false)
	c.mesh.Heal(id)
}

// own waits for the present ownership epoch and ends its recovery.
func (c *cluster) own() *replica.Primary {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	d := c.domain()
	t, err := c.nodes[d.Owner()].copies.Own(ctx, d, 0)
	c.must(err)
	c.commit(&registry.EndRecovery{Domain: shop, OwnerEpoch: d.Ownership.OwnerEpoch})
	return t
}

func branchKey(branch string) operator.StateKey {
	return operator.StateKey{Domain: shop, Processor: "count", Branch: branch, Generation: 1}
}

// put begins a checkpoint and gives where its outcome arrives.
func put(t *replica.Primary, branch string, revision uint64, value string) chan error {
	done := make(chan error, 1)
	t.Put(branchKey(branch), operator.Checkpoint{State: []byte(value), Revision: revision}, t.Replicas(), func(err error) { done <- err })
	return done
}

// content is `branch=state` for all that a node has.
func (c *cluster) content(id ident.Node) string {
	store := c.nodes[id].store
	var all []string
	for last := []byte(nil); ; {
		page, err := store.ListRecords(state.Scope{ShardID: ident.ShardID{Domain: shop}}, last)
		c.must(err)
		if len(page) == 0 {
			return strings.Join(all, " ")
		}
		for _, r := range page {
			value := make(chan []byte, 1)
			store.GetRecord(r.Key, func(r state.Record, _ error) { value <- r.Value })
			p, _ := r.StateKey()
			all, last = append(all, p.Branch+"="+string(<-value)), r.Key
		}
	}
}

func (c *cluster) has(id ident.Node, want string) {
	c.t.Helper()
	if got := c.content(id); got != want {
		c.t.Fatalf("%s has %.200q, want %.200q", id, got, want)
	}
}

// delayCommit waits for half an fsync.
func (n *node) delayCommit() { time.Sleep(time.Duration(n.syncTime.Load() / 2)) }

// disk counts the fsyncs of logs, and fails the next failedOpens reads of checkpoint files.
func (n *node) disk() vfs.FS {
	return errorfs.Wrap(n.mounted, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && strings.Contains(op.Path, "/state-") && n.failedOpens.Add(-1) >= 0 {
			return syscall.EMFILE
		}
		if f := n.beforeOpen.Load(); f != nil && op.Kind == errorfs.OpOpen {
			(*f)(op.Path)
		}
		if op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log") {
			n.syncs.Add(1)
		}
		return nil
	}))
}

// slowStore lets time pass between reading a record and its use, so that writes come in between.
type slowStore struct {
	*state.Store
	n *node
}

func (s slowStore) GetRecord(key []byte, done func(state.Record, error)) {
	s.Store.GetRecord(key, func(r state.Record, err error) {
		time.AfterFunc(time.Duration(3*s.n.syncTime.Load()+s.n.readTime.Load()), func() { done(r, err) })
	})
}

// proposer commits the commands of a node unless it is deaf.
type proposer struct {
	c *cluster
	n *node
}

func (p proposer) Propose(_ context.Context, b registry.Body) error {
	if p.n.deaf.Load() || p.n.cannotPropose.Load() {
		return context.DeadlineExceeded
	}
	p.c.commit(b)
	return nil
}
