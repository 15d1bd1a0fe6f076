// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/operator"
)

// sinkGrace is how long a sink that begins to fail during a pause has to recover. It leaves time to
// replace a broken connection.
const sinkGrace = 3 * time.Second

// sinkFails reports whether an emitter has an error, as opposed to a slow sink. Reconnecting clears
// that error, so an emitter that has made a pause give up must complete a flush first.
func (c *component) sinkFails() bool {
	o := c.emitter().Observe()
	return c.openError() != nil || o.Failing() || c.stalledFlush.Load() == o.Flushes+1 && o.Held > 0
}

func (c *component) errSinkFailing() error {
	return errBusy(c.ref, operator.SinkFailing+c.stallReason())
}

// blocksDrain reports whether c is an emitter with rows for a failing sink.
func (c *component) blocksDrain() bool { return c.emitter() != nil && c.sinkFails() && c.holdsRows() }

// checkDeferred fails a deferrable pause that would wait for a failing sink, before any node has
// paused an operator. A relocation is not repeated soon, so its sinks get sinkGrace instead.
func (p *pause) checkDeferred(ctx context.Context) error {
	if !p.deferrable || p.relocation != nil {
		return nil
	}
	for _, c := range p.drained() {
		if c.blocksDrain() {
			return c.errSinkFailing()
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
	change := p.changes[0]
	watched := slices.DeleteFunc(p.drained(), func(c *component) bool {
		return c.emitter() == nil || !p.deferrable && !change.mayAbandon(c)
	})
	if len(watched) == 0 {
		return drain(ctx)
	}

	ctx, cancel := context.WithCancel(ctx)
	var failed *component
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		change.x.guarded(func() { failed = awaitSinkFailure(ctx, watched) })
	})
	defer func() {
		cancel()
		watcher.Wait()
		if failed != nil {
			err = failed.errSinkFailing()
		}
	}()
	return drain(ctx)
}

// awaitSinkFailure returns an emitter that still fails in the same flush after sinkGrace, or nil when
// ctx ends. It records the flush of each emitter that has failed, for sinkFails.
func awaitSinkFailure(ctx context.Context, emitters []*component) (failed *component) {
	type failure struct {
		flush uint64
		grace osclock.Deadline
	}
	failures := make(map[*component]failure)
	found := poll(ctx, func() bool {
		for _, c := range emitters {
			flush := c.emitter().Observe().Flushes + 1
			switch {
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
