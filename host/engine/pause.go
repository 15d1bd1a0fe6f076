// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/engine/pauseplan"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// pause drains the part of a graph that a change affects and keeps it empty until resume. It executes the steps
// that package pauseplan chooses.
//
// Each owner of a split domain has its own pause. A node may resume before the others, because each has also
// closed the links into its own drained relays.
type pause struct {
	changes []shardChange // one for each execution on this node; they have the same actions
	whole   *outline.Outline
	barrier *barrier.Barrier
	level   model.Level
	modules map[ident.Name]model.Module
	// relocation shows the relocation that the pause is for. It is nil for a change of definitions.
	relocation *registry.Domain
	// requireSinks is as in operator.Change.
	requireSinks bool

	scope   *pauseScope
	request pauseplan.Request
	retire  bool                // operators whose keyed state is reset emit it first
	stopped map[*component]bool // operators that have been drained
	// discarding is set once the operators in request.Discarded have run out of time.
	discarding atomic.Bool
	// told has the facts for the next barrier, and learned those of all nodes at the last.
	told, learned []string
	// dropDeadline ends the wait for the sinks of dropped emitters. It is nil until that begins.
	// queuedDeadline is the same for queuedRowsWait.
	dropDeadline   *osclock.Deadline
	queuedDeadline osclock.Deadline
	// endSteps is called after the last step, and undo when the graph resumes.
	endSteps, undo []func()
}

// shardChange is a change as one execution sees it.
type shardChange struct {
	x *execution
	*diff
}

// retireFact means that a node has keyed state that the change resets.
const retireFact = "retire"

// engage drains the operators. After an error they are all running again.
func (p *pause) engage(ctx context.Context) (err error) {
	ctx, stop := p.barrier.Watch(ctx)
	defer stop()
	for _, change := range p.changes {
		var release func()
		ctx, release = change.x.tasks.bind(ctx)
		defer release()
		defer change.x.evaluations.interruptAfter(ctx)()
	}
	p.changes[0].x.guarded(func() {
		err = p.runSteps(ctx)

		// Emitting keyed state early cannot be undone, so it waits until the graph has drained once. All nodes
		// drain again if any has such state, because the emitted rows may cross to the others.
		if err == nil && slices.Contains(p.learned, retireFact) {
			p.resume()
			p.retire = true
			err = p.runSteps(ctx)
		}
	})
	for _, change := range p.changes {
		if x := change.x; x.ended() {
			err = x.whyEnded()
		}
	}
	rank := 0
	if f, ok := err.(*fault.Error); ok {
		rank = 1 + slices.Index(p.whole.UpstreamFirst, p.whole.ByRef(f.Subject))
	}
	timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded) && fault.CauseOf(err) != operator.StillStarting
	err = p.barrier.Finish(p.explain(err), timedOut, rank)
	if err != nil {
		p.resume()
		return err
	}
	for _, change := range p.changes {
		change.x.quiesced.Store(change.diff)
		p.undoLater(change.x, func() { change.x.quiesced.CompareAndSwap(change.diff, nil) })
	}
	return nil
}

// undoLater has resume call f.
func (p *pause) undoLater(x *execution, f func()) { p.undo = append(p.undo, func() { x.guarded(f) }) }

// resume reopens the graph, downstream first.
func (p *pause) resume() {
	for _, undo := range slices.Backward(p.undo) {
		undo()
	}
	p.undo = nil
}

// running returns the components of some operators on this node, in the same order.
func (p *pause) running(plans []*model.Node) (components []*component) {
	for _, plan := range plans {
		for _, change := range p.changes {
			components = append(components, change.from.byRef.At(plan.Ref)...)
		}
	}
	return components
}

// drained returns the components in scope, upstream first.
func (p *pause) drained() []*component {
	if p.scope == nil {
		return nil
	}
	return p.running(p.scope.drainedPlans)
}

// flush flushes the operators that the pause has yet to drain.
func (p *pause) flush() {
	for _, c := range p.drained() {
		if !p.stopped[c] {
			c.op.Flush()
		}
	}
}

// runSteps plans the pause and executes its steps.
func (p *pause) runSteps(ctx context.Context) error {
	// Components must not come or go while the execution opens them. This also keeps a new sink from
	// opening while a former owner may still write.
	for _, change := range p.changes {
		if change.has(action.starts) || change.has(action.drains) || p.relocation != nil {
			if err := change.x.awaitStarted(ctx); err != nil {
				return err
			}
		}
	}
	p.scope = newPauseScope(p.changes[0].diff, p.level, p.relocation)
	p.request = p.scope.request(p.scope.involved())
	p.stopped = make(map[*component]bool)
	p.allowFlushedPasses()
	defer func() {
		for _, end := range p.endSteps {
			end()
		}
		p.endSteps = nil
		p.showStep(nil)
	}()

	var previous pauseplan.Step
	for _, step := range pauseplan.Steps(p.request) {
		p.showStep(&step)
		if err := p.runStep(ctx, step, previous); err != nil {
			return err
		}
		previous = step
	}
	if !p.request.Split {
		p.learned, p.told = p.told, nil
	}
	return nil
}

// awaitStarted waits until the execution has opened its components. If ctx ends first, but some have been
// opened meanwhile, the error has the cause operator.StillStarting.
func (x *execution) awaitStarted(ctx context.Context) error {
	before := x.opened.Load()
	err := receive(ctx, x.started)
	if err == nil {
		return nil
	}
	err = fault.New(fault.DomainBusy, "engine.Quiesce", domainRef(x.shard.Domain), "it is still starting", err)
	if x.opened.Load() != before {
		return fault.WithCause(err, operator.StillStarting)
	}
	return err
}

// showStep records the step that DESCRIBE DOMAIN shows. step is nil after the last.
func (p *pause) showStep(step *pauseplan.Step) {
	for _, change := range p.changes {
		change.x.pauseStep.Store(step)
	}
}

// runStep executes one step. previous is the step before it, which gives a barrier its name.
func (p *pause) runStep(ctx context.Context, step, previous pauseplan.Step) (err error) {
	relays := make(map[ident.Name]bool, len(step.Relays))
	for _, name := range step.Relays {
		relays[name] = true
	}
	producerLink := func(l link) bool { return relays[l.Relay] && l.Side == outbox }
	consumerLink := func(l link) bool { return relays[l.Relay] && l.Side != outbox && p.feedsScope(l) }

	switch step.Kind {
	case pauseplan.Meet:
		waiting := p.flush
		if previous.Kind == "" { // another node may yet reject the pause
			waiting = func() {}
		}
		p.learned, err = p.barrier.Pass(ctx, previous.String(), waiting, p.told)
		p.told = nil
	case pauseplan.ReleaseSinks:
		p.releaseSinks(step.Operators)
	case pauseplan.SendPublished:
		err = p.sendPublished(ctx, step.Operators)
	case pauseplan.ShortenQueues, pauseplan.EmptyQueues:
		err = p.awaitQueues(ctx, step.Operators, step.Kind == pauseplan.EmptyQueues)
	case pauseplan.FinishWrites:
		p.finishWrites(ctx, step.Operators)
	case pauseplan.HoldSources:
		p.holdSources(ctx)
	case pauseplan.CloseEpochs:
		p.closeEpochs(ctx)
	case pauseplan.HoldPasses:
		p.holdPasses(step.Operators)
	case pauseplan.FinishPasses:
		p.finishPasses(ctx, step.Operators)
	case pauseplan.DiscardLater:
		p.discardLater(step.Operators)
	case pauseplan.PauseBinders:
		p.pauseBinders(step.Operators)
	case pauseplan.CloseRoutes:
		p.pauseWriters(relays)
	case pauseplan.DrainProducerLinks:
		err = p.drainLinks(ctx, producerLink)
	case pauseplan.CloseProducerLinks:
		p.pauseInlets(producerLink)
	case pauseplan.DrainConsumerLinks:
		err = p.drainLinks(ctx, consumerLink)
	case pauseplan.CloseConsumerLinks:
		p.pauseInlets(consumerLink)
	case pauseplan.Drain:
		err = p.drain(ctx, step.Operators)
	case pauseplan.PauseState:
		err = p.pauseStateful(ctx, step.Operators)
	case pauseplan.AwaitMoved:
		err = p.awaitMoved(ctx)
	case pauseplan.AwaitStopped:
		err = p.awaitStopped(ctx)
	case pauseplan.CloseStoredRelays:
		p.pauseWriters(relays)
		p.pauseInlets(func(l link) bool { return relays[l.Relay] })
	case pauseplan.Finish:
		err = p.finish(ctx)
	}
	return err
}

// holdSources suspends the sources in scope, and the operators that make rows of their own.
func (p *pause) holdSources(ctx context.Context) {
	for _, change := range p.changes {
		shed := change.components(func(a action) bool { return a == remove })
		if p.relocation != nil {
			shed = slices.DeleteFunc(p.drained(), func(c *component) bool { return c.x != change.x })
		}
		p.undoLater(change.x, change.x.streams.feed.Drain())
		p.endSteps = append(p.endSteps, change.x.shedLater(shed))
		p.awaitUntracked(ctx, change)
	}
	hold := runtime.Hold{Level: runtime.NoNewRows, Reason: runtime.ForChange}
	if p.relocation != nil {
		hold.Reason = runtime.ForMove
	} else if p.level == model.LevelDomainPause {
		hold.Reason = runtime.ForDomainPause
	}
	for _, c := range p.drained() {
		p.hold(c, hold)
	}
}

// hold applies a hold to an operator until the graph resumes.
func (p *pause) hold(c *component, h runtime.Hold) { p.undo = append(p.undo, c.hold(h)) }

// finish checks the drained graph, and notes whether it has keyed state to emit.
func (p *pause) finish(ctx context.Context) error {
	if err := p.awaitAcknowledgements(ctx); err != nil {
		return err
	}
	if p.retire {
		return nil
	}
	for _, change := range p.changes {
		if slices.ContainsFunc(change.components(action.stops), change.retires) {
			p.told = []string{retireFact}
		}
	}
	return p.checkSinks(ctx)
}

// awaitStopped waits until the rows of the operators that a change stops are acknowledged.
func (p *pause) awaitStopped(ctx context.Context) error {
	for _, change := range p.changes {
		if change.from.domain.Split() { // the sources cannot tell whether rows wait in another shard
			change.from.abandonWaiting(change.stoppingSources()...)
		}
	}
	for _, change := range p.changes {
		// A source that stops must first store the position of the rows that have just drained. Rows
		// in REQUIRED WAIT did not, nor did those that have failed, so its successor reads them again.
		t := change.from
		for _, c := range change.components(action.stops) {
			acknowledged := func() bool {
				a := c.op.Activity()
				onlyFailed := a.Has(runtime.Retrying) && !a.Has(runtime.Moving)
				return !a.Has(runtime.Busy) || onlyFailed || p.discards(c) || t.abandonWaiting(t.whole.ByRef(c.ref))
			}
			if c.role == source && !poll(ctx, acknowledged) {
				return p.timeout(c)
			}
		}
		for _, c := range change.components(action.drains) {
			if err := p.awaitOutbox(ctx, c); err != nil {
				return err
			}
		}
		// A shard ends with its last member. Rows that still depend on it then are redelivered.
		stays := func(c *component) bool { return change.actions[c.ref] != remove }
		if t.shard != 0 && len(t.components) > 0 && !slices.ContainsFunc(t.components, stays) {
			brief, cancel := osclock.WithTimeout(ctx, time.Second)
			_ = change.x.awaitResolved(brief)
			cancel()
		}
	}
	return nil
}

func (p *pause) pauseBinders(plans []*model.Node) {
	for _, c := range p.running(plans) {
		for _, b := range c.binders {
			p.undoLater(c.x, b.Pause())
		}
	}
}

// drain empties some operators whose inputs are closed. They flush concurrently, so that the fsyncs of several
// sinks overlap.
func (p *pause) drain(ctx context.Context, plans []*model.Node) error {
	busy := p.running(plans)
	allFlushed := func() bool {
		busy = slices.DeleteFunc(busy, func(c *component) bool { return c.flushed() || p.keepsPass(c) })
		return len(busy) == 0
	}
	if !poll(ctx, allFlushed) {
		return p.timeout(busy[0])
	}
	for _, c := range p.running(plans) {
		p.stopped[c] = true
	}
	return nil
}

// pauseStateful pauses the stateful operators among some that are about to change or must emit the rows they retain.
func (p *pause) pauseStateful(ctx context.Context, plans []*model.Node) error {
	for _, c := range p.running(plans) {
		s := c.stateful()
		if s == nil {
			continue
		}
		if p.retire && p.changes[0].retires(c) {
			if err := s.Retire(ctx, p.flush); err != nil {
				return p.timeout(c)
			}
		}
		resume, err := s.Pause(ctx, p.modules[c.ref.Name])
		if err != nil {
			return err
		}
		p.undoLater(c.x, resume)
	}
	return nil
}

// flushed reports whether the operator has passed on all its input, and otherwise flushes it. It
// flushes only once the relays are empty, because each flush may cost a sink an fsync.
func (c *component) flushed() bool {
	for _, in := range c.inputs {
		if !in.caughtUp() {
			return false
		}
	}
	if c.activity().Has(runtime.Applying) {
		c.op.Flush()
		return false
	}
	return true
}

// maxNamed is the number of other operators that the error of a drain names.
const maxNamed = 3

// timeout returns the error for an operator that did not drain. It also names the operators
// downstream that hold rows, since backpressure from one of them is the usual cause.
func (p *pause) timeout(c *component) error {
	if c.x.ended() {
		return errStopped
	}

	clauses := []string{"it did not drain in time" + c.stallReason()}
	for _, other := range p.running(p.whole.Downstream([]*model.Node{p.whole.ByRef(c.ref)})) {
		if other != c && len(clauses) <= maxNamed && other.holdsRows() {
			clauses = append(clauses, keyOf(other.ref).In("").String()+" still holds rows"+other.stallReason())
		}
	}
	return barrier.Busy(c.ref, strings.Join(clauses, "; "))
}

// explain adds to the error of a pause over several nodes which operators of this one are stalled. The
// node that has given up may only have seen their backpressure.
func (p *pause) explain(err error) error {
	f, ok := err.(*fault.Error)
	if !ok || f.Code != fault.DomainBusy || f.Err != nil || p.barrier.Alone() || p.changes[0].x.ended() {
		return err
	}
	text, named := f.Detail, 0
	for _, c := range slices.Backward(p.drained()) {
		name := keyOf(c.ref).In("").String()
		known := c.ref == f.Subject || strings.Contains(text, name+" still")
		if c.role != source && !known && named < maxNamed && c.holdsRows() {
			text, named = text+"; "+name+" still holds rows"+c.stallReason(), named+1
		}
	}
	return fault.WithCause(barrier.Busy(f.Subject, text), f.Cause)
}

// holdsRows reports whether an operator has rows. Being busy is not enough, since a paused one may count as that.
func (c *component) holdsRows() bool {
	return c.op.Activity().Has(runtime.Applying | runtime.Retaining | runtime.Unacknowledged | runtime.Retrying)
}

// stallReason returns the error of the operator's connector in parentheses, or "".
func (c *component) stallReason() string {
	if err := c.openError(); err != nil {
		return " (" + err.Error() + ")"
	}
	if _, blocked := c.binders.absences(); blocked {
		return " (too many of its rows are in REQUIRED WAIT)"
	}
	if o := c.observe().Sink; o != nil && o.Detail != "" {
		return " (" + o.Detail + ")"
	}
	return ""
}

// poll calls done until it returns true, and reports whether it did before ctx ended. Polling keeps
// notifications off the data path.
func poll(ctx context.Context, done func() bool) bool {
	return osclock.Poll(ctx, 10*time.Millisecond, done) == nil
}
