// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	goruntime "runtime"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// settleSpins is how often Settle looks again at once, before it starts to sleep between polls.
const settleSpins = 200

// Simulation configures an engine whose clocks are stopped between calls of StepClock and have the
// rate 1. Settle, StepClock and NextTimer must not be called concurrently.
type Simulation struct {
	// Adapt may modify each graph before it is used.
	Adapt func(*model.Graph)
	// Random is the source of random bytes for expressions. It must be safe for concurrent use.
	Random func([]byte)
	// Losses, if not nil, receives the losses of tables and views, which a simulation does not mark.
	Losses runtime.LossRecorder

	// watermarks has the watermark of each operator at the last call of NextTimer.
	watermarks map[ident.Ref]int64
}

// random fills b with random bytes. s is nil outside a simulation.
func (s *Simulation) random(b []byte) {
	if s == nil {
		_, _ = rand.Read(b)
		return
	}
	s.Random(b)
}

// timerRunner is a runner that acts at certain domain times, without input.
type timerRunner interface {
	// Deadlines returns those times, as of the domain time now. It must not be called on a lane.
	Deadlines(now int64) runtime.Deadlines
	// Wake makes the operator do what has become due. It does not wait for that.
	Wake()
}

// Settle flushes all buffers and waits until nothing more can happen without new input or a step of
// the clock. It returns the failure of a domain, or describes the rows in flight if ctx ends first.
func (e *Engine) Settle(ctx context.Context) (err error) {
	e.eachHealthy(func(x *execution) {
		retry := osclock.FixedBackoff(time.Millisecond)
		for n := 0; err == nil && !x.ended() && !x.simulationIdle(); n++ {
			t := x.current()
			t.flush()
			x.epochs.Flush()
			t.wakeTimers()
			goruntime.Gosched()
			if n > settleSpins && osclock.Wait(ctx, retry.Next()) != nil {
				err = fmt.Errorf("domain %s is still busy (%s)", x.shard.Domain, x.outstanding())
			}
		}
		if failure := x.failed(); failure != nil {
			err = failure
		}
	})
	if err == nil {
		err = errors.Join(e.Failures()...)
	}
	return err
}

// simulationIdle reports whether the execution has nothing to do until input arrives or the clock advances.
//
// The activity alone does not tell, because acknowledgements and watermarks travel as tasks that no
// operator counts. So the tasks that were posted before the probes must have run, and none may have
// been posted since. Work off the lanes keeps its operator busy until it has posted its result.
func (x *execution) simulationIdle() bool {
	if _, started := x.startResult(); !started {
		return false
	}
	before, t := x.posts(), x.current()
	x.awaitLanes()
	now, _ := x.clock.Now()
	for _, c := range t.withRole(source) {
		if timers, ok := c.op.(timerRunner); ok && timers.Deadlines(now.NS()).Domain <= now.NS() {
			return false // no activity shows a tick that is due
		}
	}
	a := x.activity(t)
	x.awaitLanes()
	return !a.Has(runtime.Moving) && x.posts() == before
}

func (x *execution) posts() (n uint64) {
	for i := range x.exec.Len() {
		n += x.exec.At(i).Posts()
	}
	return n
}

func (x *execution) awaitLanes() {
	for i := range x.exec.Len() {
		x.exec.At(i).Call(func(*lanes.Lane) {})
	}
}

// wakeTimers makes the operators run the timers that are due, upstream first.
func (t *topology) wakeTimers() {
	for _, c := range t.upstreamFirst() {
		if timers, ok := c.op.(timerRunner); ok {
			timers.Wake()
		}
	}
}

// StepClock calls step, which advances the clocks, and settles everything that has become due. Branches
// expire first, then timers fire, and generators tick last, so that they read the resulting state.
func (e *Engine) StepClock(ctx context.Context, step func()) error {
	var releases []func()
	e.eachHealthy(func(x *execution) {
		for _, c := range x.current().ofKind(ident.KindGenerator) {
			releases = append(releases, c.hold(runtime.Hold{Level: runtime.NoNewRows}))
		}
	})
	step()
	e.eachHealthy(func(x *execution) {
		t := x.current()
		for _, r := range t.relays.All() {
			r.Scan()
		}
		for _, c := range t.components {
			if n := c.node(); n != nil {
				n.Scan()
			}
		}
		t.wakeTimers()
	})
	err := e.Settle(ctx)
	for _, release := range releases {
		release()
	}
	if err != nil {
		return err
	}
	return e.Settle(ctx)
}

// NextTimer returns how far the clocks of a settled engine can advance before an operator may act, or
// math.MaxInt64. silences are the times for which the sources have sent nothing. The clocks must
// advance between two calls.
func (e *Engine) NextTimer(silences []time.Duration) time.Duration {
	s, next := e.config.Simulation, time.Duration(math.MaxInt64)
	if s.watermarks == nil {
		s.watermarks = make(map[ident.Ref]int64)
	}
	between := func(from, to int64) {
		if d := time.Duration(to - from); from < to && to != math.MaxInt64 && d > 0 { // d can overflow
			next = min(next, d)
		}
	}
	e.eachHealthy(func(x *execution) {
		reading, _ := x.clock.Now()
		now := reading.NS()
		for _, table := range x.current().graph.TimedTables() {
			for _, silence := range silences {
				between(int64(silence), int64(table.IdleTimeout))
			}
		}
		for _, c := range x.current().components {
			timers, ok := c.op.(timerRunner)
			if !ok {
				continue
			}
			d := timers.Deadlines(now)
			between(now, d.Domain)
			for _, silence := range silences {
				between(int64(silence), int64(d.Idle))
			}
			// A watermark that moved with the last step is assumed to follow the clock. One that did not
			// is held by a source, until new rows or the idle timeout.
			if last, known := s.watermarks[c.ref]; d.Watermark != origin.NoTime && (!known || last != d.Watermark) {
				between(d.Watermark, d.Event)
			}
			s.watermarks[c.ref] = d.Watermark
		}
	})
	return next
}
