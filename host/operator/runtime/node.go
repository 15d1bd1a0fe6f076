// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/branch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Handler is the part of an operator that is specific to its kind.
type Handler interface {
	// Open prepares the state of a new branch; it is called on the branch's lane before its first batch.
	Open(l *lanes.Lane, b *Branch)
	// Handle processes a batch and takes ownership of it.
	Handle(l *lanes.Lane, b *Branch, input int, in *batch.Batch)
	// Quiet reports whether the branch is idle, so that it may be evicted.
	Quiet(b *Branch) bool
}

// Evictor is a Handler whose branches hold resources that eviction must release.
type Evictor interface {
	// Evicted is called on the lane of an expired or displaced branch after Quiet returned true. The
	// key may return at once, as a new branch on the same lane.
	Evicted(l *lanes.Lane, b *Branch)
}

// Node is the part of an operator that takes batches from relays and schedules them on lanes.
type Node struct {
	ref      ident.Ref
	exec     *lanes.Executor
	handler  Handler
	setup    *Setup // has the COLLECT clauses; nil without a Base
	inputs   []*Input
	merged   bool
	ordered  bool
	growth   float64
	segments segmenter         // of a stateless node; only its single unit uses it
	keys     func(bytes int64) // reports the size of the branch table to the memory budget; may be nil
	shares   []*Branch         // one per partition in a stateless node

	// maxPortionRows is 0 unless the results of a batch have been too large; see Faults.redeliverInPortions.
	maxPortionRows atomic.Int64
	dispatchers    []*dispatcher // one per partition in a node with state
	seed           uint64
	now            func() (vtime.Logical, bool)
	alive          []Alive // one per lane

	warnings Warnings
	account  lanes.Account

	mu struct {
		sync.Mutex
		branches  *branch.Table[*Branch]
		leaving   map[string]*Branch // displaced by newer branches but not evicted yet, by key text
		closed    bool
		gated     bool
		abandoned error
		working   int // branches and dispatchers with a task posted or running, or parked with work
	}
}

// Account returns the running time of the operator's tasks.
func (n *Node) Account() *lanes.Account { return &n.account }

// Config describes a node.
type Config struct {
	Ref    ident.Ref
	Lanes  *lanes.Executor
	Inputs int
	// TTL is the branch declaration's; 0 in unbranched nodes.
	TTL time.Duration
	// MaxInstances limits the live branches by evicting the least recently used. 0 means no limit. A
	// stateless node evicts nothing, but its handler gets at most that many distinct keys at a time.
	MaxInstances uint64
	// Ordered makes all keys one partition, so that the rows of different keys keep their order.
	Ordered bool
	// Now is domain time, for TTL; it may be nil when TTL is 0.
	Now func() (vtime.Logical, bool)
	// Merged makes all branches one unit of work: emitters consume a relay as a whole.
	Merged bool
	// Stateless makes each partition of keys one unit of work: the kind keeps nothing for a branch and
	// takes bundles as they are.
	Stateless bool
	// Growth estimates how much text the operator produces from a batch (see expr.Growth). A batch
	// that would grow too much is processed in portions.
	Growth float64
	// Alloc allocates the rows that are copied out of bundles. The default is Go's allocator.
	Alloc memory.Allocator
}

// NewNode returns a node without work.
func NewNode(c Config, handler Handler) *Node {
	n := &Node{ref: c.Ref, exec: c.Lanes, handler: handler, seed: xxh3.HashString(c.Ref.String()), merged: c.Merged, now: c.Now, alive: make([]Alive, c.Lanes.Len())}
	n.mu.branches = branch.NewTable[*Branch](c.TTL, c.MaxInstances)
	n.growth, n.ordered = c.Growth, c.Ordered || c.MaxInstances > 0
	if c.Stateless {
		n.segments.limit = c.MaxInstances
	}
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
	partitions := Partitions(c.Lanes)
	if n.ordered {
		partitions = 1
	}
	for i := range partitions {
		lane := c.Lanes.At(i)
		if c.Lanes.Len() > partitions { // nodes use different lanes
			lane = c.Lanes.At((n.Home().Index() + i) % c.Lanes.Len())
		}
		if c.Stateless {
			n.shares = append(n.shares, &Branch{node: n, lane: lane})
		} else if !c.Merged {
			n.dispatchers = append(n.dispatchers, &dispatcher{
				node: n, lane: lane,
				splitter: splitter{alloc: cmp.Or(c.Alloc, memory.DefaultAllocator), segments: segmenter{limit: c.MaxInstances}},
			})
		}
	}
	return n
}

// Ref names the node.
func (n *Node) Ref() ident.Ref { return n.ref }

// Input returns the i-th input, to be attached to its relay.
func (n *Node) Input(i int) *Input { return n.inputs[i] }

// Connect sets the input's subscription. It must be called once, before a lane processes a batch of
// this input.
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
	refused bool // the relay must be resumed when that batch starts
}

// Offer implements owner.Consumer. Bundles queue by partition, so that no partition blocks another,
// and count toward CAPACITY until they start. The unit of all rows accepts one waiting batch.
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
		unit = n.shares[n.Partition(b.Groups)]
	default:
		n.dispatchers[n.Partition(b.Groups)].arriveLocked(a)
	}
	post := unit != nil && unit.arriveLocked(a)
	n.mu.Unlock()
	if post {
		unit.lane.Post(unit)
	}
	return true
}

// Wake creates a branch without input, starts its TTL and calls opened on its lane. It does nothing
// and returns false if the branch exists, the table is full or the node is closed.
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

// comeLocked returns a new branch, or the displaced one of the same key if that is not evicted yet.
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

// Home is the lane of unbranched work; it differs between nodes so that unbranched graphs use more
// than one lane.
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
