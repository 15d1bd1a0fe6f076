// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// pause drains the part of a graph that a change affects and keeps it empty until resume.
//
// It visits the stages of the topology in order. For each operator of a stage, it pauses every route
// into the operator's input relays and waits until the operator has passed on all that those relays
// had admitted. Two properties follow from that order:
//
//   - A visited operator stays empty, because nothing can reach it. No consistent snapshot of the
//     graph is needed, and traffic from outside the scope cannot prolong the drain.
//   - The drain cannot deadlock. The operators being drained wait only for those of later
//     stages, and no route of theirs is paused yet.
//
// Operators outside the scope keep running. One that writes to a paused route sees a full relay.
//
// Each owner of a split domain has its own pause, and a barrier separates the steps. A node may resume
// before the others, because each has also paused the links into its own drained relays.
type pause struct {
	changes []shardChange // one for each execution on this node; they have the same actions
	whole   *outline
	barrier *barrier
	level   model.Level
	modules map[ident.Name]model.Module
	// relocation shows the relocation that the pause is for. It is nil for a change of definitions.
	relocation *registry.Domain
	// These are as in operator.Change.
	requireSinks, deferrable, reportUnwritten bool

	scope     scope
	abandoned map[ident.Ref]bool  // result tables that are dropped with an abandoned emitter
	retire    bool                // operators whose keyed state is reset emit it first
	gated     map[ident.Name]bool // relays whose routes are paused
	stopped   map[*component]bool // operators that have been drained
	undo      []func()
	// scopeFacts are those that the nodes have exchanged in findScope.
	scopeFacts []string
}

// shardChange is a change as one execution sees it.
type shardChange struct {
	x *execution
	*diff
}

// The facts that nodes exchange at barriers.
const (
	retireFact  = "retire"
	abandonFact = "abandon " // followed by the name of an emitter
)

// engage drains the operators. After an error they are all running again.
func (p *pause) engage(ctx context.Context) (err error) {
	ctx, stop := p.barrier.watch(ctx)
	defer stop()
	for _, change := range p.changes {
		var release func()
		ctx, release = change.x.tasks.bind(ctx)
		defer release()
		defer change.x.evaluations.interruptAfter(ctx)()
	}
	p.changes[0].x.guarded(func() {
		if err = p.drainAll(ctx); err != nil {
			return
		}
		if err = p.checkSinks(ctx); err != nil {
			return
		}
		// Emitting keyed state early cannot be undone, so it waits until the graph has drained once.
		var facts []string
		for _, change := range p.changes {
			if slices.ContainsFunc(change.from.components, change.retires) {
				facts = []string{retireFact}
			}
		}
		// All nodes drain again if any has such state, because the emitted rows may cross to the others.
		facts, err = p.barrier.pass(ctx, p.flush, facts...)
		if err == nil && slices.Contains(facts, retireFact) {
			p.resume()
			p.retire, p.reportUnwritten = true, false
			err = p.drainAll(ctx)
		}
	})
	for _, change := range p.changes {
		if x := change.x; x.ended() {
			err = x.whyEnded()
		}
	}
	rank := 0
	if f, ok := err.(*fault.Error); ok {
		rank = 1 + slices.Index(p.whole.upstreamFirst, p.whole.byRef[f.Subject])
	}
	if err = p.barrier.finish(p.explain(err), errors.Is(ctx.Err(), context.DeadlineExceeded), rank); err != nil {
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
			components = append(components, change.from.byRef[plan.Ref]...)
		}
	}
	return components
}

// drained returns the components in scope, upstream first.
func (p *pause) drained() []*component {
	return slices.DeleteFunc(p.running(p.whole.upstreamFirst), func(c *component) bool { return p.scope[c.ref] == notDrained })
}

// flush flushes the operators that the pause has yet to drain.
func (p *pause) flush() {
	for _, c := range p.drained() {
		if !p.stopped[c] {
			c.op.Flush()
		}
	}
}

// findScope sets the scope, which all nodes must agree on.
func (p *pause) findScope(ctx context.Context) error {
	change := p.changes[0]
	p.scope = change.scope(p.level)
	if p.relocation != nil {
		// Acknowledgements cannot follow a move, so no row that has passed what moves may be retained.
		moved := change.plans(action.stops)
		for _, relay := range movedRelays(p.relocation, change.to) {
			moved = append(moved, change.from.whole.readers[relay]...)
		}
		p.scope.include(change.from.whole.downstream(moved), drainRetained)
	}
	facts := p.blockedInboxes()
	for _, change := range p.changes {
		for _, c := range change.components(action.stops) {
			if !change.abandons(c) {
				continue
			}
			if p.reportUnwritten && c.plan.Attached {
				c.stalledFlush.Store(c.emitter().Observe().Flushes + 1) // it may reconnect before the next pause
				return c.errSinkUnwritten()
			}
			facts = append(facts, abandonFact+string(c.ref.Name))
			c.warnAbandoned()
		}
	}
	facts, err := p.barrier.pass(ctx, func() {}, facts...)
	p.scopeFacts = facts
	p.abandoned = make(map[ident.Ref]bool)
	for _, fact := range facts {
		if name, ok := strings.CutPrefix(fact, abandonFact); ok {
			p.abandon(ident.Name(name))
		}
	}
	return err
}

// drainAll finds the scope and drains it.
func (p *pause) drainAll(ctx context.Context) error {
	// Components must not come or go while the execution opens them. This also keeps a new sink from
	// opening while a former owner may still write.
	for _, change := range p.changes {
		if change.has(action.starts) || change.has(action.drains) || p.relocation != nil {
			if err := receive(ctx, change.x.started); err != nil {
				return fault.New(fault.DomainBusy, "engine.Quiesce", domainRef(change.x.shard.Domain),
					"it is still starting", err)
			}
		}
	}
	if err := p.findScope(ctx); err != nil {
		return err
	}
	if err := p.awaitSinks(ctx); err != nil {
		return err
	}
	return p.whileSinksWork(ctx, p.drainScope)
}

// drainScope pauses and drains the operators in scope, stage by stage.
func (p *pause) drainScope(ctx context.Context) error {
	if err := p.awaitLastChanges(ctx); err != nil {
		return err
	}
	if err := p.withdrawRows(ctx); err != nil {
		return err
	}
	p.gated = make(map[ident.Name]bool)
	p.stopped = make(map[*component]bool)
	for _, change := range p.changes {
		shed := change.components(func(a action) bool { return a == remove })
		if p.relocation != nil {
			shed = slices.DeleteFunc(p.drained(), func(c *component) bool { return c.x != change.x })
		}
		p.undoLater(change.x, change.x.streams.feed.Drain())
		defer change.x.shedLater(shed)()
		p.awaitUntracked(ctx, change)
	}
	reason := describe.QuiesceEntity
	if p.relocation != nil {
		reason = describe.QuiesceHandoff
	} else if p.level == model.LevelDomainPause {
		reason = describe.QuiesceDomain
	}
	// The sources stop first and the stages follow in order, so no row reaches a drained operator.
	for _, c := range p.drained() {
		if c.role == source {
			p.undoLater(c.x, c.hold(reason))
		} else if c.makesRows() {
			p.undoLater(c.x, c.keyed().Throttle())
		}
	}
	p.closeEpochs(ctx)
	if err := p.finishPasses(ctx); err != nil {
		return err
	}
	for _, stage := range p.whole.stages() {
		if err := p.drain(ctx, stage); err != nil {
			return err
		}
	}
	if p.relocation != nil {
		return p.awaitMoved(ctx)
	}
	if err := p.gate(ctx, p.resultRelays()); err != nil {
		return err
	}
	if err := p.awaitStopped(ctx); err != nil {
		return err
	}
	return p.gateStoredRows(ctx)
}

// resultRelays returns the outputs of the result tables in scope that may lose routes. Their links
// must be empty even if they have no reader.
func (p *pause) resultRelays() (relays []ident.Name) {
	for _, plan := range p.whole.plans {
		inScope := sendsStoredRows(plan) && p.scope[plan.Ref] != notDrained
		if inScope && p.changes[0].actions[plan.Ref].drains() {
			relays = append(relays, p.whole.outputs[plan]...)
		}
	}
	return relays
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
		// in REQUIRED WAIT did not, so its successor reads them again.
		t := change.from
		for _, c := range change.components(action.stops) {
			acknowledged := func() bool {
				return !c.op.Activity().Has(runtime.Busy) || t.abandonWaiting(t.whole.byRef[c.ref])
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

// drain empties the operators of one stage that are in scope. They flush concurrently, so that the
// fsyncs of several sinks overlap. An operator that changes in place is paused even outside the scope.
func (p *pause) drain(ctx context.Context, all []*model.Node) error {
	stage := slices.DeleteFunc(slices.Clone(all), func(plan *model.Node) bool { return p.scope[plan.Ref] == notDrained })
	var relays []ident.Name
	for _, plan := range stage {
		relays = append(relays, inputsOf(plan)...)
	}
	components := p.running(stage)
	for _, c := range components {
		for _, b := range c.binders {
			p.undoLater(c.x, b.Pause())
		}
	}
	// Close the inputs before waiting. An operator that is found empty afterwards stays empty.
	if err := p.gate(ctx, relays); err != nil {
		return err
	}
	busy := slices.Clone(components)
	allFlushed := func() bool {
		busy = slices.DeleteFunc(busy, func(c *component) bool { return c.flushed() || p.keepsPass(c) })
		return len(busy) == 0
	}
	if !poll(ctx, allFlushed) {
		return p.timeout(busy[0])
	}
	for _, c := range p.running(all) {
		if err := p.pauseStateful(ctx, c); err != nil {
			return err
		}
		p.stopped[c] = p.scope[c.ref] != notDrained
	}
	return nil
}

// pauseStateful pauses a stateful operator that is about to change or must emit the rows it retains.
func (p *pause) pauseStateful(ctx context.Context, c *component) error {
	change := p.changes[0]
	s, a := c.stateful(), change.actions[c.ref]
	needed := a == reconfigurePaused || a.drains() || p.scope[c.ref] == drainRetained
	if s == nil || !needed || p.abandoned[c.ref] {
		return nil
	}
	if p.retire && change.retires(c) {
		if err := c.keyed().Retire(ctx, p.flush); err != nil {
			return p.timeout(c)
		}
	}
	var resume func()
	var err error
	if p.skipsSinks(c) {
		resume, err = c.keyed().PauseUntracked(ctx)
	} else {
		resume, err = s.Pause(ctx, p.modules[c.ref.Name])
	}
	if err == nil {
		p.undoLater(c.x, resume)
	}
	return err
}

// skipsSinks reports whether a result table is paused without waiting for its emitters.
func (p *pause) skipsSinks(c *component) bool {
	return p.scope[c.ref] == notDrained && p.changes[0].endsExport(p.whole.byRef[c.ref])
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
	for _, other := range p.running(p.whole.downstream([]*model.Node{p.whole.byRef[c.ref]})) {
		if other != c && len(clauses) <= maxNamed && other.holdsRows() {
			clauses = append(clauses, keyOf(other.ref).In("").String()+" still holds rows"+other.stallReason())
		}
	}
	return errBusy(c.ref, strings.Join(clauses, "; "))
}

// explain adds to the error of a pause over several nodes which operators of this one are stalled. The
// node that has given up may only have seen their backpressure.
func (p *pause) explain(err error) error {
	f, ok := err.(*fault.Error)
	if !ok || f.Code != fault.DomainBusy || f.Err != nil || len(p.barrier.peers) == 0 || p.changes[0].x.ended() {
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
	return fault.WithCause(errBusy(f.Subject, text), f.Cause)
}

// holdsRows reports whether an operator has rows.
func (c *component) holdsRows() bool {
	a := c.op.Activity()
	if c.stateful() != nil && c.keyed() == nil { // a paused WASM processor is busy even without rows
		return a.Has(runtime.Applying | runtime.Retaining)
	}
	return a.Has(runtime.Busy)
}

// stallReason returns the error of the operator's connector in parentheses, or "".
func (c *component) stallReason() string {
	if err := c.openError(); err != nil {
		return " (" + err.Error() + ")"
	}
	if _, blocked := c.absences(); blocked {
		return " (too many of its rows are in REQUIRED WAIT)"
	}
	if e := c.emitter(); e != nil {
		if detail := e.Observe().Detail; detail != "" {
			return " (" + detail + ")"
		}
	}
	return ""
}

// poll calls done until it returns true, and reports whether it did before ctx ended. Polling keeps
// notifications off the data path. The interval is an eighth of the time waited so far, within fixed
// bounds, so it adds little to a short drain and costs little in a long one.
func poll(ctx context.Context, done func() bool) bool {
	const minInterval, maxInterval = 100 * time.Microsecond, 10 * time.Millisecond
	for began := osclock.Mono(); !done(); {
		if osclock.Wait(ctx, min(max(osclock.Mono().Sub(began)/8, minInterval), maxInterval)) != nil {
			return false
		}
	}
	return true
}
