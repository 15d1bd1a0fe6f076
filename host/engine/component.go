// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch/driver"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// runner is a running operator of any kind. runtime.Base implements it.
//
// The engine pauses, drains, stops and observes all operators through this interface, and through those
// that several kinds share: sourceRunner, relayReader, timerRunner and operator.Stateful. Only the file
// that registers a kind knows the type of its operators.
type runner interface {
	// Start opens the operator's external resources. It may be called again after an error.
	Start(ctx context.Context) error
	// Touch reports the rows that the operator holds as alive, so that they do not time out.
	Touch(monoNS int64)
	// Flush sends the rows that wait for a batch size or deadline. It does not block.
	Flush()
	// Hold applies a hold until release is called, which must happen at most once. Neither may be called
	// on a lane.
	Hold(runtime.Hold) (release func())
	// DiscardInput acknowledges the input that a hold has left unprocessed, because the operator's drop is
	// committed. It must not be called on a lane.
	DiscardInput()
	// End fails the remaining rows and closes what Start opened. The operator has left its relays by
	// then. End may be called more than once.
	End(ctx context.Context, reason error) error

	// Activity reports what the operator is doing with its rows, and Awaits whether it waits for something
	// outside itself. They must not be called on a lane.
	Activity() runtime.Activity
	Awaits(runtime.Dependency) bool
	// Counts and Observation never wait for a lane.
	Counts() runtime.Counts
	Observation(runtime.Detail) runtime.Observation
}

// sourceRunner is a runner that brings rows into the graph. It is Busy until they are acknowledged.
type sourceRunner interface {
	// StopIntake ends reading. Rows in flight continue, and the source may stay open to acknowledge them.
	StopIntake(ctx context.Context) error
	// CloseSource closes a source that StopIntake has left open.
	CloseSource(ctx context.Context) error
}

// relayReader is a runner that takes batches from relays.
type relayReader interface{ Node() *runtime.Node }

// role is the position of an operator in the graph, as log messages name it.
type role string

const (
	source    role = "source"
	processor role = "processor"
	sink      role = "sink"
)

func roleOf(plan *model.Node) role {
	switch {
	case outline.IsSource(plan):
		return source
	case len(plan.Routes) == 0 && plan.Ref.Kind != ident.KindRelay:
		return sink
	}
	return processor
}

// component is a subtask of an operator as one topology sees it. It is immutable once the topology is published.
type component struct {
	*instance
	plan *model.Node
	// outputs leads to each subtask of a relay that the operator writes rows or error records to.
	outputs hashtrie.Map[route, *owner.Producer]
	// received and sent correspond to plan.Inputs and plan.Routes.
	received, sent []*edge
	// idleSample is the last sample of its counters while it is unscheduled, or nil. Unlike the other
	// fields it changes, under x.traffic.mu.
	idleSample *describe.OperatorSample
}

// instance is the part of a component that survives reconfiguration.
type instance struct {
	x       *execution
	ref     ident.Ref
	task    ident.Task
	role    role
	created ident.Revision // of its definition
	op      runner
	epochs  *driver.Port
	region  *region.Region // nil if it runs outside
	inputs  []*input
	binders binders // one for each input if the operator has dependencies
	// delaysCommits is set while it is in the epoch group of the write log.
	delaysCommits atomic.Bool
	// lookupInputs is the result of Grouping.LookupInputs, or nil if it is no lookup.
	lookupInputs atomic.Pointer[[]ident.Name]
	// earlier counts the work of the instances that this one replaced in the same execution.
	earlier totals
	serial  uint64       // from sampleSerial
	sink    *sinkHistory // nil unless it is an emitter; guarded by x.traffic.mu
	// lastProgress has the totals at the last sample in which rows succeeded; guarded by x.traffic.mu.
	lastProgress rowOutcomes
	// sampledRows is the sum of its edges at the last sample, and is guarded likewise. idleSamples counts the
	// samples since that has changed.
	sampledRows uint64
	idleSamples atomic.Int64
	// unscheduled is set while the upkeep omits it, because it is idle.
	unscheduled atomic.Bool

	tasks     *taskGroup            // ends when the operator stops
	opening   *taskGroup            // also ends with the execution's intake
	openErr   atomic.Pointer[error] // of the last attempt to open it
	backoff   atomic.Int64          // between the attempts of retryOpen, in nanoseconds; 0 once it has ended
	attempted chan struct{}         // closed after the first attempt

	pressure pressure

	warnedUnclosed atomic.Bool
	// released is set once a relocation has stopped the operator.
	released atomic.Bool
}

type totals struct {
	sent, warned uint64
	lastWarning  string
	rejected     map[string]uint64
}

func (x *execution) newInstance(plan *model.Node, task ident.Task, d *registry.Domain) *instance {
	i := &instance{
		x: x, ref: plan.Ref, task: task, role: roleOf(plan), created: d.Definitions.At(keyOf(plan.Ref)).Created,
		tasks: x.newTaskGroup(x.tasks.ctx), opening: x.newTaskGroup(x.intake.ctx),
		attempted: make(chan struct{}), serial: sampleSerial.Add(1),
		epochs: x.epochs.NewPort(plan.Ref.Name),
	}
	if plan.Ref.Kind == ident.KindEmitter {
		i.sink = new(sinkHistory)
	}
	return i
}

// stateful returns the operator if it has state, and nil otherwise. c may be nil.
func (c *component) stateful() operator.Stateful {
	if c == nil {
		return nil
	}
	s, _ := c.op.(operator.Stateful)
	return s
}

// node returns the part of the operator that reads relays, or nil for a source.
func (i *instance) node() *runtime.Node {
	if reader, ok := i.op.(relayReader); ok {
		return reader.Node()
	}
	return nil
}

// totals returns the work of the operator and of those that it replaced.
func (i *instance) totals() totals {
	counts := i.op.Counts()
	sent, _ := sum(counts.Sent)
	return totals{
		sent: i.earlier.sent + sent, rejected: describe.SumCounts(i.earlier.rejected, counts.Rejected),
		warned: i.earlier.warned + counts.Warned, lastWarning: cmp.Or(counts.LastWarning, i.earlier.lastWarning),
	}
}

// open makes one attempt to start the operator. One that is held starts after its release; until then
// only openError reports the hold.
func (i *instance) open() error {
	err := i.op.Start(i.opening.ctx)
	if i.openErr.Swap(&err) == nil {
		close(i.attempted)
		i.x.opened.Add(1)
	}
	if held := holdIn(err); held != nil {
		openWhenReleased(i, held)
		return nil
	}
	return err
}

// openInBackground starts an operator of a running graph, and retries that until it succeeds.
func (c *component) openInBackground() {
	c.opening.spawn(func(context.Context) {
		if err := c.open(); err != nil {
			c.retryOpen(err)
		}
		c.restore()
	})
}

// openError returns the error of the last attempt to start the operator, or nil.
func (i *instance) openError() error { return *cmp.Or(i.openErr.Load(), new(error)) }

// retryOpen keeps trying to start the operator in the background after open returned err.
func (i *instance) retryOpen(err error) {
	i.opening.spawn(func(ctx context.Context) {
		i.x.engine.config.Log.Warn("a "+string(i.role)+" is missing; retrying", "domain", i.ref.Domain, "error", err)
		defer i.backoff.Store(0)
		retry := osclock.Backoff{Min: minBackoff, Max: maxBackoff}
		next := func() time.Duration {
			wait := retry.Next()
			i.backoff.Store(int64(retry.Delay))
			return wait
		}
		for tick := range osclock.Ticks(ctx, next()) {
			if i.open() == nil {
				return
			}
			tick.Interval = next()
		}
	})
}

// restore runs Stateful.Restore in the background.
func (c *component) restore() {
	if s := c.stateful(); s != nil {
		c.tasks.spawn(func(ctx context.Context) { s.Restore(ctx, c.opening.ctx) })
	}
}

// hold applies a hold to the operator until release is called, and contains its panics.
func (i *instance) hold(h runtime.Hold) (release func()) {
	// A source whose execution is ending must not resume, since some readers of its rows may be gone.
	ending := func() bool { return i.role == source && i.tasks.ctx.Err() != nil }
	end := func() {}
	if !ending() {
		i.x.guarded(func() { end = i.op.Hold(h) })
	}
	return func() {
		if !ending() {
			i.x.guarded(end)
		}
	}
}

// observe returns the operator's observation without the costly details.
func (i *instance) observe() runtime.Observation { return i.op.Observation(runtime.WithCounters) }

// call runs f with a context that also ends with the operator, and turns a panic into an error.
func (i *instance) call(ctx context.Context, f func(context.Context) error) (err error) {
	ctx, release := i.tasks.bind(ctx)
	defer release()
	i.x.guarded(func() { err = f(ctx) })
	if i.tasks.ctx.Err() != nil {
		err = errNotRunning(i.ref.Domain)
	}
	return cmp.Or(i.x.failed(), err)
}

// stopIntake ends the attempts to open the operator, and the rows that no input causes.
func (i *instance) stopIntake(ctx context.Context) {
	defer i.x.contain()
	i.opening.stop()
	if s, ok := i.op.(sourceRunner); ok {
		i.warnUnclosed(s.StopIntake(ctx))
	} else {
		i.op.Hold(runtime.Hold{Level: runtime.NoNewRows}) // it ends with the operator
	}
}

// stop detaches the operator from its relays, fails the rows that it still has and closes it.
// stopIntake must have been called.
func (i *instance) stop(ctx context.Context) error {
	i.tasks.cancel()
	i.x.guarded(func() {
		if n := i.node(); n != nil {
			n.Close(errStopped)
			n.Abandon(errStopped)
		}
	})
	err := errStopped // remains if End panics
	i.x.guarded(func() { err = i.op.End(ctx, errStopped) })
	i.warnUnclosed(err)
	i.tasks.stop()
	return err
}

// warnUnclosed logs the first error in closing the operator.
func (i *instance) warnUnclosed(err error) {
	if err == nil || i.warnedUnclosed.Swap(true) {
		return
	}
	what := " failed while closing"
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		what = " did not close in time"
	}
	i.x.engine.config.Log.Warn("a "+string(i.role)+what, "domain", i.ref.Domain, "name", i.ref.Name, "error", err)
}
