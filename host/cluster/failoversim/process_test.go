// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/lease"
	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/engine/wasmop"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// process is one run of a node, wired like internal/daemon. A crashed process shuts down in the
// background, but can no longer affect the log, the network, the connectors or its node's disk.
type process struct {
	c           *cluster
	id          ident.Node
	incarnation ident.Incarnation
	timeout     time.Duration   // its --failure-timeout
	ctx         context.Context // ends with the crash
	kill        context.CancelFunc
	disk        *vfs.MemFS // after the crash, what survived it
	log         *raftLog
	engine      *engine.Engine
	lease       *lease.Holder
	owners      *owners.Controller
	// position is the row at which its source last resumed or was last acknowledged.
	position atomic.Int64
	commits  atomic.Int64 // increases with each commit of its store
}

func (p *process) alive() bool { return p.ctx.Err() == nil }

// pause waits for the duration of an operation, and then for as long as the process is frozen.
func (p *process) pause(ctx context.Context, kind delayKind) error {
	if err := osclock.Wait(ctx, p.c.delay(p.id, kind)); err != nil {
		return err
	}
	return p.c.await(ctx, func() bool { return !p.c.faults[p.id].frozen })
}

// start starts a process with the disk and the log that the node's previous process left.
func (c *cluster) start(id ident.Node, timeout time.Duration) {
	p := &process{c: c, id: id, incarnation: 1, timeout: timeout, disk: vfs.NewCrashableMem()}
	p.ctx, p.kill = context.WithCancel(c.t.Context())
	p.log = &raftLog{p: p, c: c, applied: c.state()}
	if old := c.processes[id]; old != nil {
		p.incarnation, p.disk, p.log.applied = old.incarnation+1, old.disk, old.log.State()
	}
	c.checker.logf("%v starts with a failure timeout of %v", id, timeout)
	store, err := state.Open("state", state.Options{Node: id, FS: p.disk, CommitDelay: p.delayCommit})
	if err != nil {
		c.t.Fatalf("%v cannot open its store: %v", id, err)
	}
	closeAll := p.wire(store, network{c.mesh.Start(id), p})
	c.update(func() { c.processes[id] = p })
	c.work.Go(p.log.follow)
	c.work.Go(func() {
		p.run()
		if err := errors.Join(closeAll(), store.Close()); err != nil {
			c.t.Errorf("closing %v: %v", id, err)
		}
	})
}

// crash kills a process. Its disk keeps the given percentage of the unsynced writes.
func (p *process) crash(keepPercent int, seed uint64) {
	p.c.update(p.kill)
	p.c.mesh.Cut(p.id)
	p.disk = p.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: keepPercent, RNG: rand.New(rand.NewPCG(seed, 0))})
}

// delayCommit waits for half an fsync. A crash can thus lose a write, or keep one that was never confirmed.
func (p *process) delayCommit() {
	p.commits.Add(1)
	_ = osclock.Wait(p.ctx, p.c.delay(p.id, fsyncDelay)/2)
}

func (p *process) wire(store *state.Store, net peer.Network) (closeAll func() error) {
	self := peer.Caller{Node: p.id, Incarnation: p.incarnation}
	logger := p.c.checker.logger(p)
	copies := replica.New(replica.Config{Node: p.id, Store: store, Network: net, Proposer: p, Log: logger})
	recovery := wasmproc.Recovery{
		Modules: module{p}, Graph: func(d *registry.Domain) (*model.Graph, error) { return p.engine.Graph(d) },
	}
	spare := standby.New(standby.Config{
		Node: p.id, Copies: copies, Store: store, Catalog: recovery, Clocks: p, Proposer: p, Log: logger,
	})
	p.engine = engine.New(engine.Config{
		Node: p.id, Sources: p, Sinks: p, Store: store, Log: logger, Lanes: 1,
		Kinds:  engine.KindConfig{WASM: wasmop.Config{Modules: module{p}}},
		Leased: true, Standby: spare, Prepare: spare.Prepare, Network: net, Propose: p.Propose,
		Sequenced: func(string) bool { return true },
	})
	p.lease = lease.Start(lease.Config{Self: self, Log: p.log, Network: net, Renewed: p.engine.Renew, Logger: logger})
	p.owners = owners.Start(owners.Config{
		Self: self, Log: p.log, Lease: p.lease, Network: net, Logger: logger,
		Engine: p.engine, Standby: spare, Requirements: noRequirements{},
	})
	return func() error {
		p.owners.Close()
		p.lease.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		err := p.engine.Close(ctx)
		copies.Close()
		spare.Close()
		return err
	}
}

// noRequirements implements owners.Requirements for nodes that have everything.
type noRequirements struct{}

func (noRequirements) Missing(registry.Shard) []string                  { return nil }
func (noRequirements) Needs(*registry.Domain) map[registry.Key][]string { return nil }
func (noRequirements) Rules(*registry.Domain) (*placement.Rules, error) {
	return new(placement.Rules), nil
}

func (*process) Now(*registry.Domain) (now vtime.Logical, readable bool) { return now, true }

func (p *process) Propose(ctx context.Context, b registry.Body) error {
	_, completes := b.(*registry.CompleteReplica)
	if err := p.c.await(ctx, func() bool { return !completes || !p.c.faults[p.id].slowCatchUp }); err != nil {
		return err
	}
	_, err := p.log.Propose(ctx, encode(b))
	return err
}

// run announces the process and then installs revisions, as control.Agent does, until it dies.
func (p *process) run() {
	started := &registry.NodeStarted{Node: registry.Node{ID: p.id, Incarnation: p.incarnation, Logical: "n"}}
	if p.Propose(p.ctx, started) != nil {
		return
	}
	p.c.work.Go(p.syncTimeout)
	var prev, next *registry.State
	behind := func() bool { next = p.log.applied; return next != prev }
	for ; p.c.await(p.ctx, behind) == nil && p.pause(p.ctx, installDelay) == nil; prev = next {
		if err := p.engine.Install(p.ctx, prev, next); err != nil {
			p.c.checker.failf("%v cannot install revision %d: %v", p.id, next.Revision, err)
		}
	}
}

func (p *process) syncTimeout() {
	setting := schedule.TimeoutSync{Node: p.id, Incarnation: p.incarnation, Timeout: p.timeout}
	osclock.Every(p.ctx, 250*time.Millisecond, func() {
		if b := setting.Next(p.log.State(), osclock.Boot()); b != nil {
			_ = p.Propose(p.ctx, b) // fails only when the process dies
		}
	})
}
