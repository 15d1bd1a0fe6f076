// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// longEvaluation is the time for one batch from which its expressions may be interrupted.
	longEvaluation = 250 * time.Millisecond
	// interruptGrace is how long a drain may overrun its deadline before it interrupts them.
	interruptGrace = time.Second
	// changePatience is how long DROP VIEW, and the installation of a committed change, wait for them.
	changePatience = 2 * stopDrain
)

// evaluations implements budget.Supervisor for an execution.
//
// A costly expression can occupy a lane for hours, and every drain waits for the lanes. So a drain that is
// overdue interrupts long evaluations. Their rows are not acknowledged, and the execution ends as it would
// in a crash. If its domain is still running, a new one takes over.
type evaluations struct {
	x *execution
	// rebuild has the reconciler replace the execution.
	rebuild     func()
	overdue     atomic.Int32 // drains and changes
	interrupted atomic.Bool
}

func (v *evaluations) newMeter() runtime.Meter { return v.x.alloc.NewOperatorMeter(v) }

// Continue implements budget.Supervisor.
func (v *evaluations) Continue(elapsed time.Duration) bool {
	x := v.x
	if v.interrupted.Load() {
		return false
	}
	if elapsed < longEvaluation || v.overdue.Load() == 0 && !x.ended() {
		return true
	}
	if !v.interrupted.Swap(true) && !x.ended() {
		x.engine.config.Log.Warn("a slow expression was interrupted for a stop or a change; "+
			"unacknowledged rows will be redelivered", "domain", x.shard.Domain)
		x.tasks.cancel()
		v.rebuild()
	}
	return false
}

// OutOfMemory implements budget.Supervisor.
func (v *evaluations) OutOfMemory() {
	v.interrupted.Store(true)
	err := fault.New(fault.NodeFailed, "engine", domainRef(v.x.shard.Domain),
		"its expressions make large rows, and the node's heap is nearly full; "+
			"compute shorter values, use fewer such views, or give the node more memory", nil)
	v.x.fail(err, "the domain is stopped because it exceeds the memory budget")
}

// interruptAfter interrupts long evaluations from interruptGrace after the end of ctx until done is called.
func (v *evaluations) interruptAfter(ctx context.Context) (done func()) {
	waiting, cancel := context.WithCancel(v.x.tasks.ctx)
	ended := v.x.tasks.spawn(func(context.Context) {
		if receive(waiting, ctx.Done()) == nil && osclock.Wait(waiting, interruptGrace) == nil {
			v.overdue.Add(1)
			<-waiting.Done()
			v.overdue.Add(-1)
		}
	})
	return func() {
		cancel()
		<-ended
	}
}

// interruptForChange is interruptAfter with a deadline of changePatience.
func (v *evaluations) interruptForChange() (done func()) {
	ctx, cancel := osclock.WithTimeout(v.x.tasks.ctx, changePatience)
	stop := v.interruptAfter(ctx)
	return func() {
		stop()
		cancel()
	}
}

// engageFor is engage for a change of definitions. Dropping a view is how users get rid of a costly
// expression, so that succeeds without a drain if one had to be interrupted: the execution has ended, and
// its rows are redelivered to the remaining operators.
func (p *pause) engageFor(ctx context.Context, c operator.Change) error {
	x := p.changes[0].x
	dropsView := slices.ContainsFunc(c.Objects, func(k registry.Key) bool { return k.Kind == ident.KindView })
	if !dropsView || len(c.Puts) > 0 || x.current().domain.Split() {
		return p.engage(ctx)
	}
	defer x.evaluations.interruptForChange()()
	err := p.engage(ctx)
	if x.evaluations.interrupted.Load() && x.failed() == nil {
		return nil
	}
	return err
}

// whyEnded returns the error for a pause during which the execution has ended.
func (x *execution) whyEnded() error {
	switch {
	case x.failed() != nil:
		return x.failed()
	case x.evaluations.interrupted.Load():
		err := barrier.Busy(domainRef(x.shard.Domain), "an expression is too slow for it to drain; STOP it, and try again")
		return fault.WithCause(err, fault.DrainTimedOut)
	}
	return errNotRunning(x.shard.Domain)
}
