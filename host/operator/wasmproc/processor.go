// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"cmp"
	"context"
	"encoding/binary"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Target is where one route leads.
type Target = runtime.Targets

// Config configures a processor. Follow and Reconfigure change its plan and lifetimes later.
type Config struct {
	Plan    *model.WASM
	Subtask ident.Subtask
	Targets []Target // one per route
	Modules protocol.Modules
	// Checkpoints keeps the state of branches. DomainCreated, Created and Schemas are those of every
	// StateKey of this processor. A slot error that is not a *protocol.Failure is reported at stage
	// `local state persistence`, or at `state restore` if it comes from Load.
	Checkpoints            operator.Checkpoints
	DomainCreated, Created uint64
	Schemas                [32]byte
	// Lifetimes may be nil if the processor was never reset.
	Lifetimes Lifetimes
	// Resets is nil on a node without a coordinator: NoResets.
	Resets Resets
	// DomainType is told to guests as descriptive text that nothing depends on.
	DomainType string
	// Recycling says when instances are replaced for their memory.
	Recycling Recycling
	Clock     runtime.Clock
	Now       func() (vtime.Logical, bool)
	Lanes     *lanes.Executor
	Benches   runtime.Benches
	Alloc     memory.Allocator
	// Losses may be nil.
	Losses runtime.LossRecorder
	// Random fills a slice with random bytes; from any goroutine.
	Random func([]byte)
	Log    *slog.Logger
}

// Processor is a running WASM processor.
type Processor struct {
	*runtime.Base
	plan   *model.WASM
	config Config
	kits   []*laneKit // one per lane
	init   *protocol.Init
	fields *fieldMap

	installed atomic.Pointer[revisionSettings]
	module    atomic.Pointer[heldModule] // nil until Start
	candidate atomic.Pointer[heldModule] // of a change that is not committed yet
	turn      chan struct{}              // full while there is a Pause
	pause     atomic.Pointer[Pause]      // the one that stops branches
	confirmed atomic.Uint64              // of Confirmed
	queues    [queueClasses]callQueue
	active    atomic.Int64 // branches that are held for work outside of Branch.Run
	unflushed atomic.Int64 // branches whose guest got input since it was flushed
	timeouts  atomic.Int64 // that guests wait for
	handles   atomic.Int64 // handles up to here were used by branches that were evicted

	rows    struct{ given, acked, nacked, failed atomic.Uint64 }
	unsaved struct{ authority, snapshot, persistence, replication atomic.Uint64 }

	instances, made, lost, recycled atomic.Uint64

	awaiting       atomic.Int64  // branches with an awaitedTimeout
	awaitedChanged chan struct{} // see AwaitedChanged

	errors reporter
	live   branchSet

	mu struct {
		sync.Mutex
		ending error
		left   int           // branches that have not ended yet, and lanes that have not looked
		over   chan struct{} // closed when none is left after End
		// detached has the guests without a branch, by its fingerprint.
		detached map[string]detachedGuest
	}
}

// heldModule makes an atomic pointer of an interface. content is for diagnostics.
type heldModule struct {
	protocol.Module
	content string
}

// contentDigits is how much of a content hash a diagnostic shows: half of it, as elsewhere of a
// branch's fingerprint.
const contentDigits = 32

// contentOf names the module in diagnostics.
func contentOf(m protocol.Module) string {
	if x, ok := m.(protocol.Identified); ok {
		id := x.Identity()
		return id[:min(len(id), contentDigits)]
	}
	return ""
}

// New builds a processor without inputs attached.
func New(c Config) (*Processor, error) {
	if c.Resets == nil {
		c.Resets = NoResets{}
	}
	p := &Processor{plan: c.Plan, config: c, init: initOf(c.Plan, c.DomainType), fields: newFieldMap(c.Plan)}
	p.Follow(c.Plan, cmp.Or[Lifetimes](c.Lifetimes, firstLifetimes{}))
	p.openQueues(c.Lanes.Len())
	p.live.set = make(map[string]*state)
	p.mu.detached = make(map[string]detachedGuest)
	p.turn = make(chan struct{}, 1)
	p.awaitedChanged = make(chan struct{}, 1)
	nc := runtime.Config{Now: c.Now}
	if c.Plan.Branch != nil {
		nc.TTL, nc.MaxInstances = c.Plan.Branch.TTL, c.Plan.Branch.InstancesOf(c.Subtask)
	}
	setup := runtime.Setup{
		Plan: &c.Plan.Node, Targets: c.Targets, Losses: c.Losses,
		Clock: c.Clock, Lanes: c.Lanes, Benches: c.Benches, Alloc: c.Alloc, Log: c.Log,
	}
	p.Base = runtime.NewBase(setup, nc, p)
	for range c.Lanes.Len() {
		kit, err := newKit(p)
		if err != nil {
			return nil, err
		}
		p.kits = append(p.kits, kit)
	}
	return p, nil
}

// initOf is what all branches of a plan tell nervix_init.
func initOf(plan *model.WASM, domainType string) *protocol.Init {
	input := protocol.ShapeOf(plan.InputName(), plan.GuestInput().Schema)
	init := &protocol.Init{DomainName: string(plan.Ref.Domain), DomainType: domainType, Input: input}
	for i, name := range plan.OutputNames() {
		init.Outputs = append(init.Outputs, protocol.ShapeOf(name, plan.GuestOutput(i).Schema))
	}
	return init
}

// messageLimit returns the size above which a batch is split. It is well below the guest's memory
// limit, because the guest also needs room for its output. A single row may exceed it.
func messageLimit(maxMemory uint64) int {
	return int(min(protocol.MaxBuffer, max(64<<10, maxMemory/4)))
}

// Start acquires the module; it may take seconds. Batches that come before wait in their branches. The
// error is a *protocol.Diagnostic of stage `module compilation`, and was reported; Start may be called
// again then.
func (p *Processor) Start(ctx context.Context) error {
	if p.module.Load() != nil {
		return nil
	}
	if err := p.acquire(ctx, p.installed.Load().module, &p.module); err != nil {
		p.report(err, 0)
		return err
	}
	p.passOn()
	return nil
}

// acquire loads a module and stores it in into, unless that is already set.
func (p *Processor) acquire(ctx context.Context, m model.Module, into *atomic.Pointer[heldModule]) error {
	module, err := p.config.Modules.Acquire(ctx, protocol.Pin{Domain: p.plan.Ref.Domain, Resource: m.Resource, Version: m.Version, File: m.File})
	if err != nil {
		failure := p.diagnostic(failureOf(err, protocol.StageCompilation), "", 0)
		failure.Resource, failure.Version, failure.File = string(m.Resource), m.Version, m.File
		return failure
	}
	p.mu.Lock()
	kept := p.mu.ending == nil && into.CompareAndSwap(nil, &heldModule{module, contentOf(module)})
	p.mu.Unlock()
	if !kept {
		module.Release()
	}
	return nil
}

// Open implements runtime.Handler.
func (p *Processor) Open(l *lanes.Lane, b *runtime.Branch) {
	s := &state{
		p: p, b: b, lane: l, pending: inputs.NewPending(p.firstToken(), &p.kit(l).inputs),
		instance: instance{handle: p.handles.Load() + 1},
	}
	b.State = s
	s.trouble.reason = p.enter()
	s.closed = s.trouble.reason != nil
	if s.closed {
		return // the branch was in flight to its lane when the processor ended
	}
	s.print = Fingerprint(b.Key)
	s.follow()
	s.turn.revive = p.hasDetached(s.print) // so that its overdue timeouts precede a row
	p.live.add(s)
	p.kit(l).enlist(s)
	s.join(l, p.pause.Load())
}

// firstToken is a random number, so that a token which a guest kept in its state is unknown after a
// restart.
func (p *Processor) firstToken() uint64 {
	var b [8]byte
	p.config.Random(b[:])
	return binary.LittleEndian.Uint64(b[:]) >> 2
}

// Quiet implements runtime.Handler. What the guest still holds does not keep a branch alive.
func (p *Processor) Quiet(b *runtime.Branch) bool {
	s, ok := b.State.(*state)
	return !ok || s.quiet()
}

// Evicted implements runtime.Evictor: the instance stops without a flush, the checkpoint stays.
func (p *Processor) Evicted(l *lanes.Lane, b *runtime.Branch) {
	if s, ok := b.State.(*state); ok {
		s.markEvictedTimeout()
		s.end(l, errEvicted(p.plan.Ref))
	}
}

// Handle implements runtime.Handler.
func (p *Processor) Handle(l *lanes.Lane, b *runtime.Branch, input int, in *batch.Batch) {
	s := b.State.(*state)
	if s.closed {
		in.Fail(s.trouble.reason)
		return
	}
	if in = s.sift(l, input, in); in == nil {
		return
	}
	p.rows.given.Add(uint64(in.Rows()))
	s.pending.Enqueue(s.unbind(in))
	s.list()
	s.next(l)
}

// kit is the working memory of a lane.
func (p *Processor) kit(l *lanes.Lane) *laneKit { return p.kits[l.Index()] }

// storeDeadline bounds a checkpoint from the save to the last replica. It is physical.
const storeDeadline = 10 * time.Second
