// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// AwaitedInput describes a machine that waits until an input has delivered what its sources had at some
// domain time. The machine sets an EventTime timer for that time, which fires when the wait has ended.
//
// The drain of an epoch ends the waits of an assertion. A lookup waits for the end of a backlog, which can
// take many epochs, and follows origin.Phase instead. So does an operator outside an epoch group.
type AwaitedInput struct {
	// Input is an index into the operator's inputs.
	Input int
	// Lookup means that the results are rows of the first input, and so follow only its event time. The
	// machine holds them back while it waits.
	Lookup bool
}

const (
	// maxPhaseAge allows for the phase of a producer on another node, which is polled.
	maxPhaseAge = int64(time.Second)
	// maxTransit is the time after which a row is taken to have arrived, if the sources have caught up
	// but are never quiescent.
	maxTransit = int64(10 * time.Second)
	// violationLogInterval is the least time between two log lines of a unit about its assertion.
	violationLogInterval = 10 * time.Second
)

// inputWait is what a unit knows about its AwaitedInput.
type inputWait struct {
	// caughtUp means that the input has not been loading from the domain time since on.
	caughtUp bool
	since    int64
	loaded   bool // see Step.Loaded
	lagging  bool // Config.LookupLags in the current Run
	nextLog  vtime.Mono
}

// arrivedUntil records a phase, and returns the domain time whose rows have all arrived, if there is one.
func (w *inputWait) arrivedUntil(phase origin.Phase, now int64) (until int64, ok bool) {
	if !w.caughtUp {
		w.since = now
	}
	w.caughtUp = phase != origin.Loading
	switch phase {
	case origin.Exhausted:
		return never, true
	case origin.Quiescent:
		return now - maxPhaseAge, true
	default:
		return now - maxTransit, w.caughtUp && now-w.since >= maxTransit
	}
}

// oldestWait returns the earliest time for which the machine waits. The caller holds stateMu.
func (u *unit) oldestWait() (at int64, ok bool) {
	if u.spec.Awaits == nil {
		return 0, false
	}
	return u.state.NextTimer(keyed.EventTime)
}

// endWaits runs one step for the waits that have ended, and reports whether there were any.
func (u *unit) endWaits(l *lanes.Lane, now vtime.Logical) bool {
	if u.spec.Awaits == nil {
		return false
	}
	// A unit is drained only if nothing upstream of it lags.
	lookupLags := u.op.config.LookupLags
	u.wait.lagging = u.spec.Awaits.Lookup && u.group.stage != epoch.Draining && lookupLags != nil && lookupLags()

	var oldest int64
	var waiting bool
	u.locked(func() { oldest, waiting = u.oldestWait() })
	if !waiting || u.wait.lagging {
		u.wait.caughtUp = false // the phase is not observed until the next wait
		return false
	}
	until, ok := int64(never), true
	switch lookup := u.spec.Awaits.Lookup; {
	case u.progress.Final, lookup && u.wait.loaded:
	case !lookup && u.epoch != nil:
		ok = u.group.stage == epoch.Draining
	default:
		until, ok = u.wait.arrivedUntil(u.op.awaitedPhase(now.NS()), now.NS())
	}
	if !ok || oldest > until {
		return false
	}

	u.wait.loaded = true
	u.group.changed = true
	u.run(l, now, func(s *Step) {
		for fired := 0; fired == 0 || fired < timersPerStep && !s.ShouldYield() && !s.Again; fired++ {
			t, ok := s.State.PopTimer(keyed.EventTime, until)
			if !ok {
				break
			}
			u.machine.Timer(s, t)
		}
	})
	if u.spec.Violation != "" && u.step.Held > 0 && !l.Now().Before(u.wait.nextLog) {
		u.wait.nextLog = l.Now().Add(violationLogInterval)
		u.op.logger().Warn("rows are skipped until their input changes", "reason", u.spec.Violation, "rows", u.step.Held)
	}
	return true
}

func (o *Operator) awaitedPhase(now int64) origin.Phase {
	return o.config.Upstream.InputProgress(o.spec.Load().Awaits.Input, now, origin.Idleness{WithPhase: true}).Phase
}

// hasEndedWait reports whether a unit has a wait that is over, whatever its time. A run must not end
// before the unit has noticed that.
func (o *Operator) hasEndedWait(now int64) bool {
	awaits := o.spec.Load().Awaits
	if awaits == nil || o.paused.Load() > 0 || !o.sum().waiting {
		return false
	}
	if !awaits.Lookup && o.Epochs != nil && o.Epochs.State() != nil {
		return false
	}
	phase := o.awaitedPhase(now)
	return phase == origin.Exhausted || phase == origin.Quiescent && awaits.Lookup
}

// phase returns the phase of the operator's results. Like output.Progress, it reads upstream first.
func (o *Operator) phase(now int64, ask origin.Idleness) origin.Phase {
	upstream := o.config.Upstream.Progress(now, ask).Phase
	spec := o.spec.Load()
	final := spec.EventTime && o.readProgress(now, origin.Idleness{Memo: ask.Memo}).Final // also raises the watermark
	s := o.sum()
	tracked := o.units[0].tracker != nil
	timersDue := final && s.timed || s.nextEvent <= o.watermark.Load() || s.nextDomain != never && !spec.KeepsTimers
	switch {
	case !s.started || s.starting || s.extension.Loading || s.full || s.overdue || s.queueing || s.queuedLoad,
		s.waiting && spec.Awaits.Lookup:
		return origin.Loading
	case s.holding || s.feeding || s.differing || len(s.awaited) > 0 || timersDue || s.delayed:
		return min(upstream, origin.Streaming)
	case ask.Lasting && (s.timed || s.nextDomain != never || s.waiting || !spec.DefersWrites || tracked):
		return min(upstream, origin.Streaming)
	case spec.Paces && s.nextDomain <= now:
		return min(upstream, origin.Streaming)
	case spec.Paces && s.held > 0, spec.TakesCalls:
		return min(upstream, origin.Quiescent)
	}
	return upstream
}
