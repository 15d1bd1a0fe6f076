// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/engine/lifecycle"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// reconciler drives the lifecycle of one shard on this node, whichever node owns the shard. Only its
// goroutine builds, changes and stops the shard's executions.
type reconciler struct {
	engine *Engine
	shard  ident.ShardID
	domain *domainState
	wake   chan struct{}

	// The remaining fields are guarded by engine.mu. The goroutine is the only writer of execution and
	// reads it without the lock.
	machine   *lifecycle.Machine
	execution *execution

	// While behind is set, reached is the newest revision for which Installed may return.
	behind  bool
	reached ident.Revision

	// cleared is the domain as of revision clearedAt. Whatever it stops in this shard has stopped.
	cleared   *registry.Domain
	clearedAt ident.Revision
	splitOff  bool // the shard is new in a running domain, and the machine does not know that yet

	preparing     lifecycle.Epoch
	cancelPrepare context.CancelFunc

	buildErr  error                // of the last build
	stopErr   error                // of the last stop
	unwritten operator.StopWarning // describes the rows that emitters held at the last stop
	stopped   ident.Generation     // that stopErr and unwritten belong to
}

func (e *Engine) startReconcilerLocked(shard ident.ShardID, ds *domainState) {
	r := &reconciler{
		engine: e, shard: shard, domain: ds,
		splitOff: shard.Shard != 0 && ds.committed != nil && ds.committed.Status == registry.Running,
		wake:     make(chan struct{}, 1), cancelPrepare: func() {},
		machine: lifecycle.New(lifecycle.Config{
			Node: e.config.Node, Shard: shard, Leased: e.config.Leased, Prepares: e.config.Prepare != nil,
			Fence: func(s *registry.State) time.Duration { return schedule.TimingOf(s).Fence },
		}),
	}
	r.machine.Renew(e.mu.read, e.mu.readUntil)
	if e.mu.retired {
		r.machine.Retire()
	}
	e.mu.shards[shard], ds.reconcilers = r, append(ds.reconcilers, r)
	e.reconciling.Go(r.run)
}

// event reports something to the state machine.
func (r *reconciler) event(f func(*lifecycle.Machine)) {
	r.engine.mu.Lock()
	defer r.engine.mu.Unlock()
	f(r.machine)
	r.notifyLocked()
}

// notifyLocked follows every event. It applies the decisions that cannot wait for the goroutine,
// which may be in the middle of a drain, and wakes it for the rest.
func (r *reconciler) notifyLocked() {
	if r.execution != nil && r.machine.Revoked() != "" {
		r.execution.revoke()
	}
	if r.preparing != r.machine.Epoch() {
		r.cancelPrepare()
	}
	signal(r.wake)
}

// run performs the machine's actions until the shard no longer exists or the engine closes.
func (r *reconciler) run() {
	e := r.engine
	retry := osclock.NewAlarm(time.Hour)
	defer retry.Stop()
	var installed ident.Revision
	backoff := osclock.Backoff{Min: minBackoff, Max: maxBackoff}
	for e.ctx.Err() == nil {
		action, dropped := r.next(installed)
		if dropped {
			return
		}
		switch action.Step {
		case lifecycle.None:
			select {
			case <-r.wake:
			case <-retry.C():
				r.event((*lifecycle.Machine).Retry)
			case <-e.ctx.Done():
			}
		case lifecycle.Install:
			if r.install(action) {
				installed = action.State.Revision
			}
		case lifecycle.Prepare:
			r.startPrepare(action.Epoch)
		case lifecycle.Build:
			if action.Resume && !e.mayRestart(action.Domain) {
				r.event((*lifecycle.Machine).BuildFailed)
				retry.Reset(announceRetry)
			} else if err := r.build(action); err != nil {
				e.config.Log.Error("cannot build the domain; retrying", "domain", r.shard.Domain, "error", err)
				retry.Reset(backoff.Next())
			} else {
				backoff.Reset()
			}
		case lifecycle.Stop:
			r.stop()
		}
	}
	if r.execution != nil {
		r.close(closeTimeout)
	}
}

// next publishes the progress so far and returns the next action. If the shard no longer exists and
// nothing is left to do, it unregisters the reconciler.
func (r *reconciler) next(installed ident.Revision) (action lifecycle.Action, dropped bool) {
	e := r.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.broadcastLocked()
	action = r.machine.Next(osclock.Boot())
	switch {
	case action.Step == lifecycle.None:
		r.behind = false
		d := r.machine.Domain()
		if dropped = d == nil || d.Shard(r.shard.Shard) == nil; dropped {
			delete(e.mu.shards, r.shard)
			ds := r.domain
			ds.reconcilers = slices.DeleteFunc(ds.reconcilers, func(other *reconciler) bool { return other == r })
			if len(ds.reconcilers) == 0 {
				delete(e.mu.domains, r.shard.Domain)
			}
		}
	case r.execution != nil: // otherwise the revision may still need a build
		r.reached = max(r.reached, installed)
	}
	return action, dropped
}

// install applies a revision and reports whether it succeeded. Stored state is deleted after the
// operators that use it have stopped, and before new operators of the same name start.
func (r *reconciler) install(a lifecycle.Action) bool {
	if x := r.execution; x == nil || x.failed() != nil {
		r.installDomain(a)
	} else if err := x.install(a.Domain, func() { r.installDomain(a) }); err != nil {
		if x.failed() != nil {
			return false // repeated without the execution, which the control plane will stop
		}
		if x.authority.Err() == nil {
			r.engine.config.Log.Warn("the change cannot be applied in place, so the domain restarts",
				"domain", r.shard.Domain, "reason", err)
		}
		r.event((*lifecycle.Machine).Rebuild)
		return false
	}
	r.event(func(m *lifecycle.Machine) { m.Installed(a.State) })
	return true
}

// startPrepare calls Config.Prepare in the background until it succeeds or the epoch ends.
func (r *reconciler) startPrepare(epoch lifecycle.Epoch) {
	e := r.engine
	ctx, cancel := context.WithCancel(e.ctx)
	r.event(func(*lifecycle.Machine) { r.preparing, r.cancelPrepare = epoch, cancel })
	e.reconciling.Go(func() {
		retry := osclock.Backoff{Min: minBackoff, Max: time.Second}
		for {
			e.mu.Lock()
			d := r.machine.Domain()
			e.mu.Unlock()
			if ctx.Err() != nil { // checked after reading d, so that d belongs to the epoch
				return
			}
			err := e.config.Prepare(ctx, d, r.shard.Shard)
			if err == nil {
				r.event(func(m *lifecycle.Machine) { m.Prepared(epoch) })
				return
			}
			if osclock.Wait(ctx, retry.Next()) == nil {
				e.config.Log.Warn("cannot prepare the state of the domain; retrying", "domain", r.shard.Domain, "error", err)
			}
		}
	})
}

// build creates an execution and starts it, if the machine still allows that afterwards.
func (r *reconciler) build(a lifecycle.Action) error {
	e := r.engine
	e.mu.Lock()
	delete(e.mu.failures, r.shard.Domain)
	e.mu.Unlock()

	x := newExecution(e, r.shard, a.Domain)
	x.leaseExpired = func() { r.event(func(m *lifecycle.Machine) { m.Tick(osclock.Boot()) }) }
	x.sinkUnclosed = func() { r.event(func(m *lifecycle.Machine) { m.SinkUnclosed(osclock.Boot()) }) }
	x.evaluations.rebuild = func() {
		r.event(func(m *lifecycle.Machine) {
			if r.execution == x {
				m.Rebuild()
			}
		})
	}
	err := x.build()
	r.event(func(m *lifecycle.Machine) {
		r.buildErr = err
		if err != nil {
			m.BuildFailed()
		} else if m.Built(osclock.Boot()) {
			r.execution = x
			x.extendLease(m.LeaseEnd())
			x.start(a.Resume, a.SinksAt)
		}
	})
	e.supervising.Go(x.supervise)
	if r.execution == nil {
		_ = x.close(closeTimeout) // no sink was opened
		close(x.removed)
	}
	return err
}

// stop drains the execution, unless it is revoked, and closes it.
func (r *reconciler) stop() {
	e, x := r.engine, r.execution
	deadline := osclock.After(e.config.DrainTimeout)
	var revoked string
	var d *registry.Domain
	var epoch lifecycle.Epoch
	r.event(func(m *lifecycle.Machine) { revoked, d, epoch = m.Revoked(), m.Domain(), m.Epoch() })
	sameEpoch := epoch == lifecycle.EpochOf(x.built, r.shard.Shard)
	if runOf(x.built).continuesIn(d) && sameEpoch && (d.Split() || x.current().domain.Split()) {
		// The other shards would overtake the rows that this one loses, so they all restart.
		x.revoke()
		reason := fmt.Sprintf("shard %d restarts on node %s: %s", r.shard.Shard, e.NodeName(), revoked)
		x.restart(strings.TrimSuffix(reason, ": "))
	} else if revoked != "" && !sameEpoch && x.quiesced.Load() != nil && runOf(x.built).continuesIn(d) {
		e.config.Log.Debug("a drained shard ends on this node", "domain", r.shard.Domain, "shard", r.shard.Shard)
	} else if revoked != "" {
		e.config.Log.Warn("the domain ends on this node; unacknowledged rows will be redelivered",
			"domain", r.shard.Domain, "reason", revoked)
	} else if !x.drainForStop(deadline) && !x.ended() { // an execution that failed has logged why
		e.config.Log.Warn("the domain stopped with rows in flight; they will be redelivered after START",
			"domain", r.shard.Domain)
	}
	r.close(deadline.Left())
}

func (r *reconciler) close(timeout time.Duration) {
	x := r.execution
	unwritten := x.unwritten()
	err := x.close(timeout)
	r.event(func(m *lifecycle.Machine) {
		result, _ := x.startResult()
		m.Stopped(lifecycle.Outcome{Started: result.opened, SinksClosed: err == nil}, osclock.Boot())
		r.execution, r.stopErr, r.unwritten, r.stopped = nil, err, unwritten, x.built.Generation
	})
	close(x.removed)
}
