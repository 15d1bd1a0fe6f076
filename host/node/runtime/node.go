// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"cmp"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/branch"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
)

// Handler is the work of a node kind.
type Handler interface {
	// Open prepares the state of a new branch; it is called on the branch's lane before its first batch.
	Open(l *lanes.Lane, b *Branch)
	// Handle works one batch; the branch owns it from here on.
	Handle(l *lanes.Lane, b *Branch, input int, in *batch.Batch)
	// Quiet says whether the branch holds nothing, so that it may be forgotten when its TTL is over.
	Quiet(b *Branch) bool
}

// Evictor is a Handler whose branches hold something that has to be let go of when they are forgotten.
type Evictor interface {
	// Evicted ends a branch whose TTL is over, or that gave way to others; Quiet has said yes. It is called on the branch's lane. Its key may come
	// back at once, as a new branch on the same lane.
	Evicted(l *lanes.Lane, b *Branch)
}

// Node is a runtime node that consumes relays.
type Node struct {
	ref     ident.Ref
	exec    *lanes.Executor
	handler Handler
	inputs  []*Input
	merged  bool
	growth  float64
	keys    func(bytes int64) // reports the size of the branch table to the memory budget; may be nil
	shares  []*Branch         // one a partition in a stateless node
	dealers []*dealer         // one a partition in a node with state
	seed    uint64
	now     func() (vtime.Logical, bool)
	alive   []Alive // one a lane

	warnings Warnings

	mu struct {
		sync.Mutex
		branches  *branch.Table[*Branch]
		leaving   map[string]*Branch // gave way to newer branches and are not evicted yet, by key text
		closed    bool
		gated     bool
		abandoned error
		working   int // branches and dealers with a task posted or running, or parked with work
	}
}

// Config describes a node.
type Config struct {
	Ref    ident.Ref
	Lanes  *lanes.Executor
	Inputs int
	// TTL is the branch declaration's; 0 in unbranched nodes.
	TTL time.Duration
	// MaxInstances bounds the live branches; the least recently used ones give way. 0 means no bound: nodes whose branches hold next to nothing
	// leave it to the relay owners.
	MaxInstances uint64
	// Now is domain time, for TTL; it may be nil when TTL is 0.
	Now func() (vtime.Logical, bool)
	// Merged makes all branches one unit of work: emitters consume a relay as a whole.
	Merged bool
	// Stateless makes each partition of keys one unit of work: the kind keeps nothing for a branch and takes bundles as they are.
	Stateless bool
	// Growth is the text that the kind makes of a batch (expr.Growth); one that would grow too much is handled in portions.
	Growth float64
	// Alloc gives the memory of rows that are copied out of bundles; nil is Go's.
	Alloc memory.Allocator
}

// NewNode makes a node without work.
func NewNode(c Config, handler Handler) *Node {
	n := &Node{ref: c.Ref, exec: c.Lanes, handler: handler, seed: xxh3.HashString(c.Ref.String()), merged: c.Merged, now: c.Now, alive: make([]Alive, c.Lanes.Len())}
	n.mu.branches = branch.NewTable[*Branch](c.TTL, c.MaxInstances)
	n.growth = c.Growth
	if account, ok := c.Alloc.(interface{ StateKeys(ident.Ref) func(int64) }); ok && !c.Stateless && !c.Merged {
		n.keys = account.StateKeys(c.Ref)
	}
	n.mu.leaving = make(map[string]*Branch)
	for i := range c.Inputs {
		n.inputs = append(n.inputs, &Input{node: n, index: i})
	}
	if c.TTL == 0 {
		n.now = nil
	}
	for i := range Partitions(c.Lanes) {
		lane := c.Lanes.At(i)
		if c.Lanes.Len() > maxPartitions { // nodes use different lanes
			lane = c.Lanes.At((n.Home().Index() + i) % c.Lanes.Len())
		}
		if c.Stateless {
			n.shares = append(n.shares, &Branch{node: n, lane: lane})
		} else if !c.Merged {
			n.dealers = append(n.dealers, &dealer{node: n, lane: lane, hand: hand{alloc: cmp.Or(c.Alloc, memory.DefaultAllocator)}})
		}
	}
	return n
}

// Ref names the node.
func (n *Node) Ref() ident.Ref { return n.ref }

// Input gives the i-th input, to be attached to its relay.
func (n *Node) Input(i int) *Input { return n.inputs[i] }

// Connect gives the input its place at the relay. It is called once, before the relay's first offer can be refused.
func (in *Input) Connect(up Upstream) {
	in.node.mu.Lock()
	in.up = up
	in.node.mu.Unlock()
}

// Input is where batches of one relay arrive.
type Input struct {
	node  *Node
	index int
	up    Upstream

	// Guarded by node.mu.
	waiting bool // a batch waits for the unit of all rows
	refused bool // and the relay for its place
}

// Offer implements the consumer port of relays. Bundles queue by partition, so that none holds up another; they count in CAPACITY until their work
// begins. The unit of all rows has one place.
func (in *Input) Offer(b *batch.Batch, seq uint64) bool {
	n := in.node
	a := arrival{batch: b, seq: seq, input: in.index}
	n.mu.Lock()
	if n.mu.closed || n.mu.gated || in.waiting {
		in.refused = in.waiting
		n.mu.Unlock()
		return false
	}
	var unit *Branch
	switch {
	case b.Groups == nil || n.merged:
		unit, in.waiting = n.branchLocked(nil, vtime.Logical{}), true
	case n.shares != nil:
		unit = n.shares[Partition(n.exec, b.Groups)]
	default:
		n.dealers[Partition(n.exec, b.Groups)].arriveLocked(a)
	}
	post := unit != nil && unit.arriveLocked(a)
	n.mu.Unlock()
	if post {
		unit.lane.Post(unit)
	}
	return true
}

// Wake makes a branch without input, and calls opened on its lane. Its TTL begins now. It reports false and does nothing if the branch exists,
// another would have to give way, or the node is closed.
func (n *Node) Wake(key *batch.Key, now vtime.Logical, opened func(*lanes.Lane, *Branch)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.closed || n.mu.branches.Full() || n.mu.branches.Find(key) != nil || key != nil && n.mu.leaving[key.Text] != nil {
		return false
	}
	b := n.branchLocked(key, now)
	b.queued = true
	n.mu.working++
	b.lane.Post(lanes.Func(func(l *lanes.Lane) {
		b.Run(l)
		opened(l, b)
	}))
	return true
}

// branchLocked finds or makes the branch of a key and records the input.
func (n *Node) branchLocked(key *batch.Key, now vtime.Logical) *Branch {
	e, created, evicted := n.mu.branches.Accept(key, now)
	if created {
		e.Value = n.comeLocked(key)
		n.reportKeysLocked()
	}
	if evicted != nil {
		n.mu.leaving[evicted.Key.Text] = evicted.Value
		evicted.Value.leaving.Store(true)
		evicted.Value.tryLeaving(evicted.Value.lane)
	}
	return e.Value
}

func (n *Node) reportKeysLocked() {
	switch {
	case n.keys == nil:
	case n.mu.closed:
		n.keys(0)
	default:
		n.keys(n.mu.branches.Bytes())
	}
}

// comeLocked makes a branch, or finds the one of the same key that has not left yet.
func (n *Node) comeLocked(key *batch.Key) *Branch {
	if key != nil {
		if b := n.mu.leaving[key.Text]; b != nil {
			delete(n.mu.leaving, key.Text)
			b.leaving.Store(false)
			return b
		}
	}
	return &Branch{Key: key, node: n, lane: n.laneOf(key)}
}

// Home is the lane of unbranched work; it differs between nodes so that unbranched graphs use more than one lane.
func (n *Node) Home() *lanes.Lane { return n.exec.For(n.seed) }

// PostHome runs f on the home lane, later.
func (n *Node) PostHome(f lanes.Func) { n.Home().Post(f) }

// PostAll runs f once on every lane, later.
func (n *Node) PostAll(f lanes.Func) {
	for i := range n.exec.Len() {
		n.exec.At(i).Post(f)
	}
}

func (n *Node) laneOf(key *batch.Key) *lanes.Lane {
	if key == nil {
		return n.Home()
	}
	return n.exec.At(laneIndex(uint32(key.Hash), n.exec.Len()))
}
