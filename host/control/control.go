// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// GrammarVersion is stored with every definition. It increases when existing text changes meaning.
const GrammarVersion = 1

// Control assembles the roles that run on one node. Its methods are safe for concurrent use.
type Control struct {
	*Frontend
	Agent *Agent
}

// Open starts the control plane. It waits for a leader, initializes an empty state, announces this
// process and installs the committed revision, which resumes running domains. ctx bounds only the
// call.
func Open(ctx context.Context, cfg Config) (*Control, error) {
	shared := newCore(context.WithoutCancel(ctx), cfg.withDefaults())
	c := &Control{
		Frontend: &Frontend{core: shared},
		Agent:    &Agent{core: shared, handedOver: newSignal(registry.NewState())},
	}
	if err := c.Agent.join(ctx); err != nil {
		c.Close()
		return nil, err
	}
	if cfg.Others == nil {
		// The Leader starts first, because resuming a paced domain needs a live tick authority.
		c.leader = newLeader(shared, singleNode{c}, c.Agent)
	}
	if err := c.Agent.start(ctx); err != nil {
		c.Close()
		return nil, fault.New(fault.ControlClosed, "control.Open", ident.Ref{},
			"the committed revision could not be installed in time", err)
	}
	if c.leader != nil {
		c.leader.recoverPending()
	}
	return c, nil
}

// Lead returns the Leader for one term, which lasts until ctx ends. The caller must close it. This
// node must have applied everything that earlier leaders committed.
func (c *Control) Lead(ctx context.Context, t Term) *Leader {
	cfg := c.cfg
	cfg.Log, cfg.Checker, cfg.Modules, cfg.Feeds, cfg.Voters = t, t, t, t.Feeds, t.Voters
	cfg.Leads = func() bool { return ctx.Err() == nil }
	leader := newLeader(newCore(ctx, cfg), t, c.Agent)
	leader.recoverPending()
	return leader
}

// Close stops all goroutines and waits for them. Waiting callers get control.uncertain, and the
// next Open finishes committed work. Close does not close the log.
func (c *Control) Close() { c.shutDown() }

// Installed returns the newest state that was passed to the Installer.
func (c *Control) Installed() *registry.State { return c.Agent.handedOver.get() }

// Reconcile is Leader.Reconcile on a single node. In a cluster it does nothing.
func (c *Control) Reconcile() {
	if c.leader != nil {
		c.leader.Reconcile()
	}
}

// AwaitAdmitted waits until the commands in progress have finished or ctx ends, and returns how
// many are still running. In a cluster it returns 0, because the next leader finishes them.
func (c *Control) AwaitAdmitted(ctx context.Context) (running int) {
	if c.leader == nil {
		return 0
	}
	return c.leader.awaitAdmitted(ctx)
}

// singleNode implements Members with direct calls.
type singleNode struct{ c *Control }

func (n singleNode) Installed(ctx context.Context, domain ident.Domain, r ident.Revision) error {
	return n.c.Agent.Installed(ctx, domain, r)
}

func (singleNode) AwaitStopped(context.Context, ident.Domain) error { return nil }

func (n singleNode) Bound(_ context.Context, id ident.Reference) bool { return n.c.Bound(id) }

func (n singleNode) Ready(ctx context.Context, domain ident.Domain, g ident.Generation) error {
	return n.c.cfg.Installer.Ready(ctx, domain, g)
}

func (n singleNode) Activated(ctx context.Context, domain ident.Domain, objects []registry.Key) error {
	return n.c.cfg.Activated(ctx, domain, objects)
}

func (n singleNode) StopError(domain ident.Domain, g ident.Generation) error {
	return n.c.cfg.StopError(domain, g)
}

func (n singleNode) Quiesce(ctx context.Context, change operator.Change) (func(), error) {
	if !n.c.caughtUp(n, change.Domain) {
		return nil, context.Cause(n.c.ctx)
	}
	ctx, cancel := osclock.WithTimeout(ctx, cmp.Or(change.Timeout, DrainTimeout))
	defer cancel()
	resume, err := n.c.cfg.Runtime.Quiesce(ctx, change)
	if err != nil {
		return nil, err
	}
	return func() {
		if n.c.caughtUp(n, change.Domain) {
			resume()
		}
	}, nil
}

func (n singleNode) PrepareReset(ctx context.Context, s *ast.ResetState) (operator.PreparedReset, error) {
	return n.c.Agent.prepareReset(ctx, s)
}

// core is what every role needs: access to the log, a cache of parsed definitions, and a lifetime
// for its goroutines. The roles of a node share one core, except that the Leader of a term has its
// own.
type core struct {
	cfg       Config
	ctx       context.Context
	cancel    context.CancelCauseFunc
	unwatch   func()
	states    *signal[*registry.State] // the committed state
	preflight preflight.Validator

	spawnMu sync.Mutex // orders group.Go before group.Wait
	closed  bool
	group   sync.WaitGroup
}

func newCore(ctx context.Context, cfg Config) *core {
	c := &core{cfg: cfg, states: newSignal(registry.NewState()), preflight: preflight.Validator{
		Checker: cfg.Checker, Connectors: cfg.Connectors, Feeds: cfg.Feeds, FileRoot: cfg.FileRoot, State: cfg.Log.State,
		Protobuf: cfg.Protobuf, HashMaps: cfg.HashMaps, Functions: cfg.Functions, ModuleChecksum: cfg.ModuleChecksum,
	}}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	c.preflight.Sources = c.describeSource
	c.preflight.Watermarks = c.watermarkOf
	c.preflight.StoredRows = c.storedRows
	c.unwatch = cfg.Log.Watch(c.states.set)
	return c
}

func (c *core) shutDown() {
	c.spawnMu.Lock()
	c.closed = true
	c.spawnMu.Unlock()
	c.cancel(fault.New(fault.ControlClosed, "control.Close", ident.Ref{}, "", nil))
	c.group.Wait()
	c.unwatch()
}

// spawn runs f in a goroutine that shutDown waits for. After shutDown it returns false instead.
func (c *core) spawn(f func()) bool {
	c.spawnMu.Lock()
	defer c.spawnMu.Unlock()
	if c.closed {
		return false
	}
	c.group.Go(f)
	return true
}

// State returns the newest committed state on this node.
func (c *core) State() *registry.State { return c.cfg.Log.State() }

// selected returns the domain that a statement acts on, or the response that rejects the statement.
func (c *core) selected(h call) (*registry.Domain, response, bool) {
	if h.draft != nil {
		return h.draft.Domain, response{}, true
	}
	if h.domain == "" {
		return nil, reject(fault.StageResolve, fault.DomainUnselected, h.span, "no domain is selected"), false
	}
	d := c.State().Domains[h.domain]
	if d == nil {
		return nil, reject(fault.StageResolve, fault.DomainUnknown, h.span, "there is no domain "+string(h.domain)), false
	}
	return d, response{}, true
}

// proposeTimeout is how long one proposal waits for the log before its outcome counts as uncertain.
const proposeTimeout = 30 * time.Second

func (c *core) proposeContext() (context.Context, context.CancelFunc) {
	return osclock.WithTimeout(c.ctx, proposeTimeout)
}

// propose timestamps a command and appends it to the log. The entry is decoded first, because a
// replica halts on an entry that it cannot read.
func (c *core) propose(ctx context.Context, cmd *registry.Command) (registry.Result, error) {
	cmd.UTC = osclock.UTC()
	entry := stored.EncodeCommand(cmd)
	if _, err := stored.DecodeCommand(entry); err != nil {
		return registry.Result{}, fault.New(fault.ControlCorrupt, "control.propose", ident.Ref{},
			"the command cannot be stored", err)
	}
	return c.cfg.Log.Propose(ctx, entry)
}

// proposeWithRetry proposes an idempotent command until it is stored, logging failure after each
// attempt. It returns false only on shutdown.
func (c *core) proposeWithRetry(cmd *registry.Command, failure string, name ident.Domain) (registry.Result, bool) {
	retry := osclock.FixedBackoff(minBackoff)
	for c.ctx.Err() == nil {
		ctx, cancel := c.proposeContext()
		res, err := c.propose(ctx, cmd)
		cancel()
		if err == nil {
			return res, true
		}
		if osclock.Wait(c.ctx, retry.Next()) != nil {
			break
		}
		c.cfg.Logger.Warn(failure+"; retrying", "domain", string(name), "error", err)
	}
	return registry.Result{}, false
}

// proposeUntilCertain proposes a command that paused operators wait for. They cannot resume while
// the command might still commit, so an uncertain proposal is repeated. A definite failure is
// returned.
func (c *core) proposeUntilCertain(cmd *registry.Command) (registry.Result, error) {
	ctx, cancel := c.proposeContext()
	defer cancel()
	res, err := c.propose(ctx, cmd)
	if fault.Has(err, fault.ControlUncertain) {
		if res, ok := c.proposeWithRetry(cmd, "the change to a paused operator could not be stored", cmd.Domain); ok {
			return res, nil
		}
	}
	return res, err
}

// asAdmitted returns the conclusion that makes the provisional outcome of ref final, or nil if ref
// is unknown.
func (c *core) asAdmitted(ref ident.Reference) *registry.Conclusion {
	if e, known := c.State().Execution(ref); known {
		return &registry.Conclusion{Reference: ref, Outcome: e.Outcome}
	}
	return nil
}

// installWaiter is implemented by the Agent for this node and by Members for the whole cluster.
type installWaiter interface {
	Installed(ctx context.Context, domain ident.Domain, revision ident.Revision) error
}

// caughtUp waits until everything committed so far is installed. It returns false on shutdown.
func (c *core) caughtUp(on installWaiter, domain ident.Domain) bool {
	return on.Installed(c.ctx, domain, c.State().Revision) == nil && c.ctx.Err() == nil
}

// signal holds a value and lets goroutines wait for it to change. set never blocks.
type signal[T any] struct {
	mu struct {
		sync.Mutex
		value   T
		changed osclock.Signal
	}
}

func newSignal[T any](v T) *signal[T] {
	s := &signal[T]{}
	s.mu.value = v
	return s
}

func (s *signal[T]) set(v T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.value = v
	s.mu.changed.Notify()
}

func (s *signal[T]) get() T {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.value
}

// next returns the value and a channel that is closed when the value is replaced.
func (s *signal[T]) next() (T, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.value, s.mu.changed.Chan()
}

// wait blocks until the value satisfies ok or ctx ends.
func (s *signal[T]) wait(ctx context.Context, ok func(T) bool) error {
	for {
		v, changed := s.next()
		if ok(v) {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}

func reached(r ident.Revision) func(*registry.State) bool {
	return func(s *registry.State) bool { return s.Revision >= r }
}
