// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

const (
	// drainPollInterval is the pause between two polls of one shard, and splitPollInterval of all shards.
	drainPollInterval = 2 * time.Millisecond
	splitPollInterval = 5 * time.Millisecond
	// stuckAfter is how long nothing must move in a split domain before retained rows end a drain. The
	// acknowledgements of the other rows travel meanwhile.
	stuckAfter = 250 * time.Millisecond
	// aloneAfter is how long a node that shuts down waits for other nodes that keep running.
	aloneAfter = time.Second
	// A drain normally empties the stateful operators one by one, each when nothing else moves. After
	// forceDrainAfter it asks all of them, every forceDrainInterval, so that one stalled sink or branch
	// does not keep the rows of all others from being emitted.
	forceDrainAfter    = 2 * time.Second
	forceDrainInterval = 100 * time.Millisecond
)

// drain stops the sources for good, calls settle, and closes them while the lease still lets them
// commit their last positions. It does not wait for a sink that is down if queues is true of its emitter.
func (x *execution) drain(ctx context.Context, queues func(*runtime.SinkObservation) bool) bool {
	defer x.evaluations.interruptAfter(ctx)()
	if x.failed() == nil {
		x.stopIntake(ctx)
	}
	watching := x.newTaskGroup(x.tasks.ctx)
	defer watching.stop()
	watching.spawn(func(ctx context.Context) { x.releaseStalledSinks(ctx, queues) })
	// With the intake stopped, the rows in flight can only decrease. The sources stay open until the
	// end, because they still have to acknowledge those rows.
	d := x.current().domain
	settled := x.settle(ctx, d != nil && d.Split())
	if !x.ended() {
		x.guarded(func() { x.repeating.Store(new(x.current().repeatingEmitters())) })
	}
	x.cutInlets()
	if x.failed() == nil {
		x.closeSources(x.authority, closeTimeout)
	}
	return settled
}

// releaseStalledSinks makes the selected emitters queue their rows once their sinks are down. A queue is
// durable, so the drain need not wait for it. The holds of these emitters end with the execution.
func (x *execution) releaseStalledSinks(ctx context.Context, queues func(*runtime.SinkObservation) bool) {
	released := make(map[*instance]bool)
	for range osclock.Attempts(ctx, forceDrainInterval) { // a sink can fail at any time
		if ctx.Err() != nil || x.ended() {
			return
		}
		for _, c := range x.current().ofKind(ident.KindEmitter) {
			if o := c.observe().Sink; !released[c.instance] && o.Stalled && queues(o) {
				released[c.instance] = true
				c.hold(runtime.Hold{Level: runtime.NoSinkWait, Stops: true})
			}
		}
	}
}

// drainForStop drains for stopDrain, and beyond that until deadline while a sink is slow but working.
func (x *execution) drainForStop(deadline osclock.Deadline) bool {
	ctx, cancel := osclock.WithTimeout(x.tasks.ctx, deadline.Left())
	defer cancel()
	x.tasks.spawn(func(context.Context) {
		defer cancel()
		// A working sink is briefly idle between two flushes, so allow it one more interval.
		delivering := false
		for tick := range osclock.Ticks(ctx, stopDrain) {
			tick.Interval = time.Second
			was := delivering
			delivering = x.current().delivering() || x.peersDelivering.Load()
			if !delivering && !was {
				return
			}
		}
	})
	// A STOP begins no queue. It often precedes a change that replaces a broken emitter by one of another
	// name, which gets the rows that their producers still have, but not those in the old emitter's queue.
	return x.drain(ctx, func(o *runtime.SinkObservation) bool { return o.Queued > 0 })
}

// delivering reports whether any sink is slow but working.
func (t *topology) delivering() bool {
	return slices.ContainsFunc(t.ofKind(ident.KindEmitter), func(c *component) bool { return c.observe().Sink.Delivering })
}

// unwritten describes the emitters that hold rows because their sink fails, those that may write
// rows again after the next start, and the guests that lose their timeouts.
func (x *execution) unwritten() (all operator.StopWarning) {
	if x.ended() {
		return all
	}
	for _, c := range x.current().ofKind(ident.KindEmitter) {
		if o := c.observe().Sink; o.Failing && (o.Queued > 0 || c.op.Activity().Has(runtime.Busy)) {
			all.Add(operator.UnwrittenRows(c.ref.Name, o.Detail, o.Queued))
		}
	}
	for _, ref := range x.mayRepeat() {
		all.Add(operator.RepeatedRows(ref.Name))
	}
	for _, c := range x.current().components {
		if ast.StateOf(c.ref.Kind) == ast.Checkpoints && c.op.Activity().Has(runtime.Timed) {
			all.Add(operator.LostTimeouts(c.ref))
		}
	}
	return all
}

// settle flushes the whole graph until no row is in flight, and reports whether it got there. It
// gives up when ctx or the execution ends, or when stateful operators retain rows although they were
// drained. Unlike a pause it does not stop at a stalled operator, so that it delivers all it can.
//
// One poll proves that a single shard is idle; see probeAll. With allShards, the shards of a split domain
// are probed at different times, and rows can arrive as long as any has one. They are idle if two
// successive polls find no moving row and the same number of admissions: a row that escaped the first poll
// was admitted somewhere before the second.
func (x *execution) settle(ctx context.Context, allShards bool) bool {
	defer x.contain()
	defer x.streams.feed.Drain()()
	interval, stuckTimeout := drainPollInterval, time.Duration(0)
	if allShards {
		interval, stuckTimeout = splitPollInterval, stuckAfter
	}
	empty := func() bool {
		return !x.current().activity().Has(inFlight) && (!allShards || !x.linkStatus().Busy())
	}
	began := osclock.Mono()
	forceAt, movedAt := began.Add(forceDrainAfter), began
	status := drainStatus{Moving: true}
	wasIdle := false
	for range osclock.Attempts(ctx, interval) {
		// Nothing is acknowledged once the store has failed.
		if x.ended() || x.engine.config.Store.Err() != nil {
			return false
		}
		previous := status
		if allShards {
			status = x.probeOwners(ctx)
		} else {
			status = x.flushAndProbe(false)
			previous = status
		}
		t, now := x.current(), osclock.Mono()
		idle := !status.Reading && !status.Moving && !previous.Moving && status.Admissions == previous.Admissions
		idle = idle && !t.drainNextStateful()
		if !idle {
			movedAt = now
		}
		// The first idle poll is too early to give up: positions that were reached during it are not stored.
		stuck := idle && wasIdle && now.Sub(movedAt) >= stuckTimeout
		// Only this node stops if the run continues. The others then neither stop nor wait for it.
		alone := allShards && (status.Reading || status.Cut) && now.Sub(began) > aloneAfter &&
			runOf(x.built).continuesIn(x.engine.committed(x.shard.Domain))
		switch {
		case idle && !status.Unresolved && !previous.Unresolved:
			return true
		case stuck && (status.Retained || status.Parked):
			return !status.Retained
		case alone && (status.Cut || !anyBusy(t.withRole(source))):
			return empty()
		case forceAt.Before(now):
			forceAt = now.Add(forceDrainInterval)
			t.drainStateful()
		}
		wasIdle = idle
	}
	return x.failed() == nil && empty()
}

func (t *topology) flush() {
	for _, c := range t.components {
		c.op.Flush()
	}
}

func (t *topology) drainStateful() {
	for _, c := range t.components {
		if s := c.stateful(); s != nil {
			s.Drain()
		}
	}
}

// drainNextStateful drains the first stateful operator that needs it and reports whether there was
// one. Calling it only when the graph is idle drains each operator once, after all upstream of it.
func (t *topology) drainNextStateful() bool {
	return slices.ContainsFunc(t.upstreamFirst(), func(c *component) bool {
		s := c.stateful()
		return s != nil && s.Drain()
	})
}

// outstanding describes where the rows in flight are. x may be nil.
func (x *execution) outstanding() string {
	if x == nil || x.ended() {
		return "the execution has ended"
	}
	defer x.contain()
	t := x.current()
	if !t.activity().Has(inFlight) {
		return "no rows were found, but no flush has confirmed that"
	}
	var buffered, waiting uint64
	for _, r := range t.relays.All() {
		o := r.Observe()
		buffered, waiting = buffered+o.Depth, waiting+uint64(o.Waiting)
	}
	unsettled, retaining, moving := 0, 0, make(map[ident.Kind]int)
	for _, c := range t.components {
		a := c.op.Activity()
		if c.role == source && a.Has(runtime.Busy) {
			unsettled++
		}
		if a.Has(runtime.Retaining) {
			retaining++
		}
		if a.Has(runtime.Moving) {
			moving[c.ref.Kind]++
		}
	}
	text := fmt.Sprintf("ingestors_unsettled=%d ingestors_busy=%d relay_batches=%d relay_waiters=%d",
		unsettled, moving[ident.KindIngestor], buffered, waiting)
	for _, k := range ast.Kinds {
		words := strings.Fields(k.Noun())
		// The many kinds that SQL generates follow the emitter, and are listed only if they are busy.
		if k.Kind != ident.KindIngestor && (k.Kind <= ident.KindEmitter || moving[k.Kind] > 0) {
			text += fmt.Sprintf(" %ss_busy=%d", words[len(words)-1], moving[k.Kind])
		}
	}
	return text + fmt.Sprintf(" processors_holding=%d", retaining)
}

// deadlock returns a diagnosis if a stateful operator waits for more rows while every source waits
// for the rows that it retains, and "" otherwise. a is the activity of t.
func (t *topology) deadlock(a runtime.Activity) string {
	if !a.Has(runtime.Retaining) || !a.Has(inFlight) || a.Has(runtime.Moving|runtime.Timed) {
		return ""
	}
	at := slices.IndexFunc(t.components, func(c *component) bool { return c.op.Activity().Has(runtime.Retaining) })
	if at < 0 {
		return ""
	}
	why, timerHint := t.components[at].stateful().RetentionHints()
	for _, c := range t.ofKind(ident.KindIngestor) {
		if c.observe().Source.Status == runtime.SourceFinished {
			continue
		}
		if !c.op.Awaits(runtime.Acknowledgements) {
			return ""
		}
		why = "it holds rows and waits for no timeout, and " + c.ref.String() +
			" reads no more until these are acknowledged; raise its PARALLEL MAX, or " + timerHint
	}
	return t.components[at].ref.String() + ": " + why
}
