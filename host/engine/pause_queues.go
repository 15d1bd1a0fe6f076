// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query"
)

const (
	// lastChangesWait is how long a change that drops or replaces a slow sink waits for it.
	lastChangesWait = 15 * time.Second
	// queuedRowsWait replaces it if the rows are queued, and still reach their destination after the change.
	queuedRowsWait = 2 * time.Second
	// shortQueueRows is the size of a queue that may be written while the sources are held.
	shortQueueRows = 4096
)

// releaseSinks keeps the sinks of some emitters from delaying the pause. The pause of a flush waits for most,
// because its only purpose is that they get the rows.
func (p *pause) releaseSinks(emitters []*model.Node) {
	for _, c := range p.running(emitters) {
		plan := p.whole.ByRef(c.ref)
		if c.x.built.Flushing && !p.queuesInFlush(plan) {
			continue
		}
		p.hold(c, runtime.Hold{
			Level:      runtime.NoSinkWait,
			Stops:      p.scope.restarts(plan),
			Redelivers: p.relocation != nil || p.scope.redelivering[plan],
		})
	}
}

// queuesInFlush reports whether a flush need not wait for the sink of an emitter. The handover of a view
// counts queued changes as sent. No retired emitter ends during a flush, so no successor can write.
func (p *pause) queuesInFlush(plan *model.Node) bool {
	ofView := func(table *model.Node) bool { return ast.OwnerOf(table.Definition).Kind == ident.KindView }
	return slices.ContainsFunc(p.whole.TablesOf(plan), ofView) || retired.Is(plan.Definition) ||
		model.PlanOf[model.Emitter](plan).Predecessor != ""
}

// sendPublished waits until the emitters of some result tables have the changes that queries have seen. Those wait
// in a table until its previous pass is acknowledged, so a drain would miss them. A table that
// withdraws must finish that instead.
func (p *pause) sendPublished(ctx context.Context, tables []*model.Node) error {
	published := make(map[*component]epoch.Number)
	for _, c := range p.running(tables) {
		if !model.PlanOf[model.ResultTable](c.plan).Handover.Withdraws {
			published[c] = newestPublished(ctx, c)
		} else if !poll(ctx, tableOf(c).Withdrawn) {
			return p.timeout(c)
		}
	}
	ctx, cancel := beforeDrain(ctx, lastChangesWait)
	defer cancel()
	for c, last := range published {
		readers := p.running(p.whole.Readers(c.plan.Routes[0].Relay.Ref.Name))
		poll(ctx, func() bool {
			delivered := tableOf(c).Delivered(last)
			if !delivered {
				flushAll(readers)
			}
			return delivered
		})
	}
	return nil
}

// newestPublished returns the last epoch of a result table that a query may have seen. Queries get their epochs from
// the coordinator, and the table learns of them a moment later. If the coordinator does not answer, its own will do.
func newestPublished(ctx context.Context, table *component) epoch.Number {
	const askTime = 500 * time.Millisecond
	known := tableOf(table).Published()
	if known == 0 { // a pin would wait for the load
		return 0
	}
	ctx, cancel := beforeDrain(ctx, askTime)
	defer cancel()
	x, name := table.x, table.ref.Name
	answer, release, err := x.engine.pins.Pin(ctx, x.current().domain, []ident.Name{name}, query.ReadOptions{Stale: true})
	if err != nil {
		return known
	}
	release()
	return max(known, answer.Snapshot[name])
}

// finishWrites waits until the slow sinks of some emitters have answered their current writes. The drain would
// wait for that too, but with the sources and other emitters paused.
func (p *pause) finishWrites(ctx context.Context, emitters []*model.Node) {
	ctx, cancel := beforeDrain(ctx, lastChangesWait)
	defer cancel()
	for _, c := range p.running(emitters) {
		flushes := c.observe().Sink.Flushes
		poll(ctx, func() bool {
			o := c.observe().Sink
			return !o.FinishesWrite || o.Flushes > flushes
		})
	}
}

// awaitQueues waits until some emitters have written their queues, or only until that will not take long.
func (p *pause) awaitQueues(ctx context.Context, emitters []*model.Node, completely bool) error {
	if p.dropDeadline == nil {
		p.dropDeadline = new(osclock.After(partOf(ctx, lastChangesWait)))
		p.queuedDeadline = osclock.After(queuedRowsWait)
	}
	for _, c := range p.running(emitters) {
		fate := p.scope.fateOf(p.whole.ByRef(c.ref))
		if fate == queueStranded && !poll(ctx, c.emitterLoaded) {
			return p.timeout(c)
		}
		o := c.observe().Sink
		flushes := o.Flushes
		finished := poll(ctx, func() bool {
			busy := completely && !c.flushed()
			o = c.observe().Sink
			nearlyEmpty := !completely && o.Unwritten <= shortQueueRows && o.Flushes > flushes
			return !busy && (o.Unwritten == 0 || nearlyEmpty) || p.givesUpOn(c, fate, o)
		})
		if !finished {
			return p.timeout(c)
		}

		// Rows that a source waits for are not stranded, because it redelivers them. A changed view
		// may then select others, of which the leader warns.
		changes := model.PlanOf[model.Emitter](p.whole.ByRef(c.ref)).Changes != nil
		unqueued := o.Stalled && changes && c.activity().Has(runtime.Applying)
		if fate == queueStranded && (o.Queued > 0 || unqueued) && p.givesUpOn(c, fate, o) {
			return p.errNeedsSink(c, "only its present definition can write the rows that it has queued")
		}
	}
	return nil
}

// givesUpOn reports whether the pause stops waiting for a sink. One that hangs may only be slow, so it gets more time
// if it would otherwise never have the rows.
func (p *pause) givesUpOn(c *component, fate queueFate, o *runtime.SinkObservation) bool {
	plan := p.whole.ByRef(c.ref)
	writesLater := fate == queueDropped || fate == queueStranded && p.canRetire(c) || fate == queueRedirected &&
		sameDestination(plan, p.scope.successor(plan))
	if writesLater && o.Queued > 0 && (o.Failing || o.Slow || p.queuedDeadline.Left() <= 0) {
		return true
	}
	if writesLater && fate == queueRedirected && o.Stalled { // the source redelivers the rows
		return true
	}
	overdue := p.dropDeadline.Left() <= 0
	if !o.Stalled {
		return fate != queueStranded && overdue
	}
	return fate == queueStranded || o.Failing || c.openError() != nil || overdue
}

// emitterLoaded reports whether an emitter has read its queue, or has failed to. It does that in the background
// after a move, such as the one that precedes a rescale.
func (c *component) emitterLoaded() bool {
	return !c.observe().Sink.QueueLoading || c.openError() != nil
}

// awaitAcknowledgements waits until no row of a retiring exactly-once emitter can be redelivered to its
// continuation. That needs only the producers' next commit, since queued rows are acknowledged.
func (p *pause) awaitAcknowledgements(ctx context.Context) error {
	for _, c := range p.running(p.request.Emitters) {
		if !retired.ContinuesExactlyOnce(p.scope.to.Catalog(), c.plan.Definition) {
			continue
		}
		if !poll(ctx, func() bool { return !c.op.Awaits(runtime.Redelivery) }) {
			return p.timeout(c)
		}
	}
	return nil
}

// canRetire reports whether the leader could repeat the pause with an emitter retired. That requires a queue.
func (p *pause) canRetire(c *component) bool {
	if c.x.built.Flushing || !p.whole.MayQueue(c.ref) {
		return false
	}
	return !retired.Is(p.scope.successor(p.whole.ByRef(c.ref)).Definition)
}

// errNeedsSink returns the error for an emitter that the change keeps, and whose sink it would have to wait for.
func (p *pause) errNeedsSink(c *component, why string) error {
	cause := operator.SinkFailing
	if p.canRetire(c) {
		cause = operator.RetirementNeeded
	}
	text := why + ", and its sink fails or does not answer" + c.stallReason()
	return fault.WithCause(barrier.Busy(c.ref, text), cause)
}

func flushAll(components []*component) {
	for _, c := range components {
		c.op.Flush()
	}
}
