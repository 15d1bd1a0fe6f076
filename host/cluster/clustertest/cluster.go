// SPDX-License-Identifier: Apache-2.0

// Package clustertest models what surrounds the processes of a cluster, for simulations under
// testing/synctest:
//
//   - Raft is one committed state, which is available while a leader reaches a majority. Nodes apply
//     it late and skip revisions, and a proposal can commit after its proposer has given up or died.
//     Membership is fixed.
//   - The network is peertest, with delays, datagram loss and partitions between pairs of nodes.
//   - A disk is an in-memory file system that loses unsynced writes in a crash.
//
// A frozen process cannot use the log or the network, but its timers still fire. All nodes share one
// clock.
package clustertest

import (
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// MaxNodes is the highest number of a node.
const MaxNodes = 9

// electionInterval is the time between two attempts to replace a leader without a quorum.
const electionInterval = 300 * time.Millisecond

// Config describes a cluster.
type Config struct {
	// Seed selects the delays, and the winners of elections.
	Seed            uint64
	Voters, Workers int
	// Name and Users are committed first.
	Name  string
	Users []registry.User
	Trace *Trace
	// Committed, if not nil, is called for each entry of the log. It must not call the Cluster.
	Committed func(prev, next *registry.State)
}

// Cluster holds the committed log, the network and the active faults. It ends with its test, and is
// safe for concurrent use.
type Cluster struct {
	// Nodes lists all members. Voters is a prefix of it, and the others are workers.
	Nodes, Voters []ident.Node
	// Work has the goroutines that the end of the test waits for.
	Work sync.WaitGroup

	t      *testing.T
	config Config
	mesh   *peertest.Mesh

	// The remaining fields are guarded by mu.
	mu        Monitor
	jitter    *rand.Rand
	committed *registry.State
	leader    ident.Node
	term      uint64
	appended  []*proposal            // the undecided proposals of this term, in order
	processes [MaxNodes + 1]*Process // the newest process of each node, which may be dead
	faults    [MaxNodes + 1]Faults
}

// Faults are the active faults of one node. The zero value is a healthy node.
type Faults struct {
	// CutFrom has the nodes with which it exchanges nothing, in either direction.
	CutFrom        [MaxNodes + 1]bool
	Frozen         bool
	DropsDatagrams bool
	// DiskFull makes its disk report no free space.
	DiskFull bool
	// FreeBytes, unless 0, is the free space that it reports otherwise.
	FreeBytes uint64
	// Delays has the longest duration of each operation. An operation takes at least half of it.
	Delays [delayKinds]time.Duration
}

// DelayKind is an operation that can be slow.
type DelayKind int

// The operations. A simulation applies the last two itself, with Process.Pause or Cluster.Delay.
const (
	NetworkDelay DelayKind = iota
	CommitDelay            // from a proposal to its commit
	FsyncDelay
	InstallDelay // from applying a revision to passing it to the engine
	SinkDelay    // from the lease check to the end of the write
	delayKinds
)

// New returns a cluster whose members have all joined and run the current version. It has no
// processes yet, and n1 is its leader.
func New(t *testing.T, config Config) *Cluster {
	c := &Cluster{
		t: t, config: config, mesh: peertest.New(t), jitter: rand.New(rand.NewPCG(config.Seed, 1)),
		committed: registry.NewState(), leader: 1,
	}
	c.MustCommit(&registry.Bootstrap{Cluster: config.Name, Limits: registry.DefaultLimits(), Users: config.Users})
	join := func(id ident.Node) {
		c.Nodes = append(c.Nodes, id)
		c.mesh.Start(id) // the incarnation that has joined, and has ended since
		c.mesh.Cut(id)
		c.MustCommit(&registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: 1, Logical: "n"}})
	}
	for id := ident.Node(1); int(id) <= config.Voters; id++ {
		join(id)
	}
	c.MustCommit(&registry.RaiseVersion{Version: registry.CurrentVersion})
	c.Voters = c.Nodes
	for range config.Workers {
		id := ident.Node(len(c.Nodes) + 1)
		invite := registry.Digest{byte(id)}
		c.MustCommit(&registry.InviteNode{Hash: invite, Expires: vtime.UTCFromNS(math.MaxInt64)})
		c.MustCommit(&registry.AdmitNode{Invite: invite, Worker: true})
		join(id)
	}
	c.Work.Go(func() { osclock.Every(t.Context(), electionInterval, c.elect) })
	t.Cleanup(c.Work.Wait)
	return c
}

// State returns the committed state, which no node may have applied yet.
func (c *Cluster) State() *registry.State {
	return Locked(&c.mu, func() *registry.State { return c.committed })
}

// Leader returns the node that was elected last. It may be dead or lack a quorum.
func (c *Cluster) Leader() ident.Node {
	return Locked(&c.mu, func() ident.Node { return c.leader })
}

// Faults returns the active faults of a node.
func (c *Cluster) Faults(n ident.Node) Faults {
	return Locked(&c.mu, func() Faults { return c.faults[n] })
}

// Inject changes the faults of a node. change must not call the Cluster.
func (c *Cluster) Inject(n ident.Node, change func(*Faults)) {
	c.mu.Update(func() { change(&c.faults[n]) })
}

// Cut separates a node from others.
func (c *Cluster) Cut(n ident.Node, from ...ident.Node) {
	c.Inject(n, func(f *Faults) {
		for _, other := range from {
			f.CutFrom[other] = true
		}
	})
}

// ClearFaults ends the faults of all nodes. It starts no process.
func (c *Cluster) ClearFaults() {
	c.mu.Update(func() { clear(c.faults[:]) })
}

// Delay returns a random duration for one operation of a node.
func (c *Cluster) Delay(n ident.Node, kind DelayKind) time.Duration {
	return Locked(&c.mu, func() time.Duration {
		limit := max(c.faults[n].Delays[kind], 2*time.Millisecond)
		return limit/2 + time.Duration(c.jitter.Int64N(int64(limit/2)))
	})
}

func (c *Cluster) reachesLocked(a, b ident.Node) bool {
	up := func(n ident.Node) bool { return c.processes[n] != nil && c.processes[n].Alive() && !c.faults[n].Frozen }
	return up(a) && up(b) && (a == b || !c.faults[a].CutFrom[b] && !c.faults[b].CutFrom[a])
}
