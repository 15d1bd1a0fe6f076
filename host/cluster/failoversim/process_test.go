// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/clustertest"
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
	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// process is one run of a node, wired like internal/daemon. After a crash it can no longer affect the
// connectors.
type process struct {
	*clustertest.Process
	c       *cluster
	id      ident.Node
	timeout time.Duration   // its --failure-timeout
	ctx     context.Context // ends with the crash
	log     *clustertest.Log
	engine  *engine.Engine
	lease   *lease.Holder
	owners  *owners.Controller
	// position is the row at which its source last resumed or was last acknowledged.
	position atomic.Int64
	commits  atomic.Int64 // increases with each commit of its store
}

func (p *process) alive() bool { return p.Alive() }

// start starts a process with the disk and the log that the node's previous process left.
func (c *cluster) start(id ident.Node, timeout time.Duration) {
	run := c.Start(id)
	p := &process{Process: run, c: c, id: id, timeout: timeout, ctx: run.Context(), log: run.Log}
	c.checker.logf("%v starts with a failure timeout of %v", id, timeout)
	store, err := state.Open("state", state.Options{Node: id, FS: p.Disk, CommitDelay: p.delayCommit})
	if err != nil {
		c.t.Fatalf("%v cannot open its store: %v", id, err)
	}
	closeAll := p.wire(store, p.Network)
	c.mu.Update(func() { c.processes[id] = p })
	c.Work.Go(func() {
		p.run()
		if err := errors.Join(closeAll(), store.Close()); err != nil {
			c.t.Errorf("closing %v: %v", id, err)
		}
	})
}

func (p *process) delayCommit() {
	p.commits.Add(1)
	p.DelayCommit()
}

func (p *process) wire(store *state.Store, net peer.Network) (closeAll func() error) {
	self := peer.Caller{Node: p.id, Incarnation: p.Incarnation}
	logger := p.Logger(slog.LevelWarn)
	copies := replica.New(replica.Config{Node: p.id, Store: store, Network: net, Proposer: p, Log: logger})
	recovery := wasmproc.Recovery{
		Modules: module{p}, Graph: func(d *registry.Domain) (*model.Graph, error) { return p.engine.Graph(d) },
	}
	spare := standby.New(standby.Config{
		Node: p.id, Copies: copies, Store: store, Catalog: recovery, Clocks: p, Proposer: p, Log: logger,
	})
	p.engine = engine.New(engine.Config{
		Node: p.id, Sources: p, Sinks: p, Store: store, Log: logger, Lanes: 1,
		Kinds:  engine.KindConfig{WASM: wasmop.Config{Modules: module{p}}, IdleGuests: new(invoker.Pool)},
		Leased: true, Standby: spare, Prepare: spare.Prepare, Network: net, Propose: p.Propose,
		Sequenced: func(string) bool { return true },
	})
	p.lease = lease.Start(lease.Config{Self: self, Log: p.log, Network: net, Renewed: p.engine.Renew, Logger: logger})
	p.owners = owners.Start(owners.Config{
		Self: self, Log: p.log, Lease: p.lease, Network: net, Logger: logger,
		Engine: p.engine, Standby: spare, Requirements: noRequirements{},
	})
	var transfers sync.WaitGroup
	if p.c.bank == nil { // the tests of views count commits
		transfers.Go(func() { p.makeTransfers(copies) })
		transfers.Go(func() { p.auditTransfers(store) })
	}
	return func() error {
		transfers.Wait()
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
func (noRequirements) MissingConnectors(registry.Shard) []string        { return nil }
func (noRequirements) Needs(*registry.Domain) map[registry.Key][]string { return nil }
func (noRequirements) Rules(*registry.Domain) (*placement.Rules, error) {
	return new(placement.Rules), nil
}

func (*process) Now(*registry.Domain) (now vtime.Logical, readable bool) { return now, true }

func (p *process) Propose(ctx context.Context, b registry.Body) error {
	_, completes := b.(*registry.CompleteReplica)
	if err := p.c.mu.Await(ctx, func() bool { return !completes || !p.c.faults[p.id].slowCatchUp }); err != nil {
		return err
	}
	_, err := p.log.Propose(ctx, clustertest.Encode(b))
	return err
}

// run announces the process and then installs revisions, as control.Agent does, until it dies.
func (p *process) run() {
	started := &registry.NodeStarted{Node: registry.Node{ID: p.id, Incarnation: p.Incarnation, Logical: "n"}}
	if p.Propose(p.ctx, started) != nil {
		return
	}
	p.c.Work.Go(p.syncTimeout)
	applied := make(chan struct{}, 1)
	defer p.log.Watch(func(*registry.State) {
		select {
		case applied <- struct{}{}:
		default:
		}
	})()
	var prev, next *registry.State
	for ; ; prev = next {
		select {
		case <-applied:
		case <-p.ctx.Done():
		}
		next = p.log.State()
		if next == prev && p.alive() {
			continue
		}
		if p.Pause(p.ctx, clustertest.InstallDelay) != nil {
			return
		}
		if err := p.engine.Install(p.ctx, prev, next); err != nil {
			p.c.checker.failf("%v cannot install revision %d: %v", p.id, next.Revision, err)
		}
	}
}

func (p *process) syncTimeout() {
	setting := schedule.TimeoutSync{Node: p.id, Incarnation: p.Incarnation, Timeout: p.timeout}
	osclock.Every(p.ctx, 250*time.Millisecond, func() {
		if b := setting.Next(p.log.State(), osclock.Boot()); b != nil {
			_ = p.Propose(p.ctx, b) // fails only when the process dies
		}
	})
}
