// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator"
)

// sinkGrace is how long a sink that begins to fail during a pause has to recover. It leaves time to
// replace a broken connection.
const sinkGrace = 3 * time.Second

// sinkFails reports whether an emitter has an error, as opposed to a slow sink. Reconnecting clears
// that error, so it also counts if the emitter is repeating a flush at which a pause has given up.
func (c *component) sinkFails() bool {
	o := c.emitter().Observe()
	return c.openError() != nil || o.Failing() || c.stalledFlush.Load() == o.Flushes+1 && o.Attempting
}

func (c *component) errSinkFailing() error {
	return fault.WithCause(errBusy(c.ref, operator.SinkFailingText+c.stallReason()), operator.SinkFailing)
}

func (c *component) errSinkUnwritten() error {
	return fault.WithCause(errBusy(c.ref, operator.SinkUnwrittenText), operator.SinkUnwritten)
}

// blocksDrain reports whether c is an emitter with rows for a failing sink.
func (c *component) blocksDrain() bool { return c.emitter() != nil && c.sinkFails() && c.holdsRows() }

// sinkHangs reports whether an attached emitter has no error, but has had no answer for unusually long.
func (c *component) sinkHangs() bool {
	return c.plan.Attached && c.emitter().Observe().Hanging && !c.sinkFails()
}

// watchedEmitters returns the emitters in scope whose sinks must not keep other operators paused.
func (p *pause) watchedEmitters() []*component {
	if p.retire { // the state that has been emitted cannot be taken back
		return nil
	}
	return slices.DeleteFunc(p.drained(), func(c *component) bool {
		return c.emitter() == nil || !p.deferrable && !p.changes[0].mayAbandon(c)
	})
}

// awaitSinks runs before any node has paused an operator. A change that is tried again soon fails if one
// of the watched sinks fails or hangs. Any other pause waits for those that hang.
func (p *pause) awaitSinks(ctx context.Context) error {
	drops := p.changes[0].has(func(a action) bool { return a == remove })
	if !p.deferrable && !drops {
		return nil
	}
	retriedSoon := p.deferrable && p.relocation == nil
	for _, c := range p.watchedEmitters() {
		hadGrace := c.stalledFlush.Load() == c.emitter().Observe().Flushes+1
		if c.blocksDrain() && (retriedSoon || hadGrace) || retriedSoon && c.sinkHangs() {
			return c.errSinkFailing()
		}
		if !poll(ctx, func() bool { return !c.sinkHangs() }) {
			return errBusy(c.ref, "its sink did not answer in time")
		}
	}
	_, err := p.barrier.pass(ctx, func() {})
	return err
}

// whileSinksWork calls drain, and interrupts it with operator.SinkFailing once another pause would
// not wait for some emitter in scope. An idle emitter notices an outage only with its next write,
// which the drain itself may cause.
//
// The pause cannot just continue without that emitter: its backpressure may block any step on any
// node, and the nodes derive their barriers from the scope.
func (p *pause) whileSinksWork(ctx context.Context, drain func(context.Context) error) (err error) {
	watched := p.watchedEmitters()
	if len(watched) == 0 {
		return drain(ctx)
	}

	ctx, cancel := context.WithCancel(ctx)
	var failed *component
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		p.changes[0].x.guarded(func() { failed = p.awaitSinkFailure(ctx, watched) })
	})
	defer func() {
		cancel()
		watcher.Wait()
		if failed != nil && err != nil {
			err = failed.errSinkFailing()
		}
	}()
	return drain(ctx)
}

// awaitSinkFailure returns an emitter that still fails in the same flush after sinkGrace, or whose sink
// hangs. It returns nil when ctx ends. It records the flush of each emitter that has failed, for sinkFails.
func (p *pause) awaitSinkFailure(ctx context.Context, emitters []*component) (failed *component) {
	type failure struct {
		flush uint64
		grace osclock.Deadline
	}
	failures := make(map[*component]failure)
	found := poll(ctx, func() bool {
		for _, c := range emitters {
			flush := c.emitter().Observe().Flushes + 1
			switch {
			case p.relocation == nil && !c.x.built.Flushing && c.sinkHangs():
				failed = c
			case !c.blocksDrain():
			case failures[c].flush != flush:
				failures[c] = failure{flush, osclock.After(sinkGrace)}
			case failures[c].grace.Left() <= 0:
				failed = c
			}
		}
		return failed != nil
	})
	if found {
		for c, f := range failures {
			c.stalledFlush.Store(f.flush)
		}
	}
	return failed
}
