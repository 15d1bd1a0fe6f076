// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/osclock"
)

// Config is what an emitter is built from. Nothing in it changes while it runs.
type Config struct {
	Plan *model.Emitter
	// Error is the relay of error records, nil unless the policy is SEND TO.
	Error runtime.Target
	Sinks connector.Sinks
	Lease *connector.Lease // nil on a node without peers
	Clock runtime.Clock
	Lanes *lanes.Executor
	// Benches are the workbenches of the lanes.
	Benches runtime.Benches
	Alloc   memory.Allocator
	Log     *slog.Logger
}

var errEnded = errors.New("the emitter has ended")

// Emitter is a running emitter.
type Emitter struct {
	*runtime.Base
	plan    *model.Emitter
	config  Config
	session connector.SinkSession
	stats   stats

	closeOnce sync.Once
	closeErr  error

	// Lane only.
	branch   *runtime.Branch
	encoder  codec.Encoder
	faults   *runtime.Faults
	errors   *runtime.Route    // of error records, nil unless the policy is SEND TO
	outlets  []*runtime.Outlet // of error records, by partition of keys
	held     []*payloads       // collected and not completely answered, in order
	bytes    int64
	bundled  bool // something held had several branches
	nextID   uint64
	due      bool // the held payloads are to be published
	deadline runtime.Deadline
	sink     sinkState
	closed   bool
}

// sinkState is where the sink and the attempt on it stand.
type sinkState struct {
	open     bool
	parked   bool // the relays are held back
	attempt  uint64
	last     uint64     // the newest payload of the attempt
	under    bool       // an attempt is under way
	slow     bool       // an attempt of this flush was incomplete because of backpressure
	failures int        // attempts that failed since the last completed flush
	started  vtime.Mono // of the last attempt
	retryAt  vtime.Mono
	waiting  bool // a retry waits
	retry    lanes.Timer
}

// New builds an emitter that takes nothing yet.
func New(c Config) *Emitter {
	e := &Emitter{plan: c.Plan, config: c}
	setup := runtime.Setup{Plan: &c.Plan.Node, Clock: c.Clock, Lanes: c.Lanes, Benches: c.Benches, Alloc: c.Alloc, Log: c.Log}
	growth := runtime.RouteGrowth(c.Plan.Construct, c.Plan.Policy.Record) + c.Plan.Construct.Growth().Result // the last is the encoder's
	e.Base = runtime.NewBase(setup, runtime.Config{Merged: true, Growth: growth}, e)
	e.encoder = c.Plan.Codec.NewEncoder()
	e.stats.o.Status, e.deadline.Reached = "OK", e.flush
	return e
}

// Start opens the sink. A sink that cannot be opened now is reported and tried again; an error is a definitive refusal.
func (e *Emitter) Start(ctx context.Context) error {
	session, err := e.config.Sinks.OpenSink(ctx, connector.SinkPlan{
		Emitter: e.plan.Ref, Kind: e.plan.Sink.Kind, Client: e.plan.Client.Config, Options: e.plan.Sink.Options, Lease: e.config.Lease,
	}, events{e})
	if err != nil {
		return fault.New(fault.NodeFailed, "emitter.Start", e.plan.Ref, "the sink cannot be opened", err)
	}
	e.Node().Home().Call(func(l *lanes.Lane) {
		e.session = session
		e.publish(l)
	})
	return nil
}

// Open implements runtime.Handler.
func (e *Emitter) Open(_ *lanes.Lane, b *runtime.Branch) {
	e.branch = b
	e.faults = e.newFaults()
}

// Touch reports everything held as alive.
func (e *Emitter) Touch(monoNS int64) {
	e.Node().PostHome(func(*lanes.Lane) {
		for _, p := range e.held {
			p.lineage.Touch(monoNS)
		}
	})
	e.Node().Touch(monoNS)
}

// Flush publishes what is held without waiting for size or deadline.
func (e *Emitter) Flush() {
	e.Node().PostHome(e.flush)
	e.Node().ForceFlush()
}

// Busy reports whether rows are held, worked or published. It looks in the order in which rows move, so that none slips between two looks: from
// the node to the held payloads, and from there, as error records, back to the node's outlets.
func (e *Emitter) Busy() bool { return e.Node().Busy() || e.stats.holding() > 0 || e.Node().Busy() }

// Close fails the rows still held, which stay unacknowledged at their source, and waits until the
// sink has finished or ctx ends. It returns an error if the sink did not finish cleanly or was too
// slow to accept every row. Later calls return the same result.
func (e *Emitter) Close(ctx context.Context, reason error) error {
	e.closeOnce.Do(func() { e.closeErr = e.close(ctx, reason) })
	return e.closeErr
}

func (e *Emitter) close(ctx context.Context, reason error) error {
	remaining := 0
	var session connector.SinkSession
	e.Node().Home().Call(func(l *lanes.Lane) {
		e.closed = true
		slow := e.sink.under && e.Delivering() && (e.sink.slow || osclock.Mono().Sub(e.sink.started) >= slowAttempt/2)
		session, e.session = e.session, nil
		e.deadline.Disarm(l)
		l.Disarm(&e.sink.retry)
		for _, p := range e.held {
			if slow {
				remaining += p.open
			}
			p.record.Release()
			p.releaseSource()
			p.lineage.Fail(reason)
		}
		e.held = nil
		e.stats.hold(0)
	})
	if session == nil {
		return nil
	}
	err := session.Close(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("%s: the sink did not finish within the drain timeout, so its output may be incomplete: %w",
			e.plan.Ref, err)
	case err != nil:
		return fmt.Errorf("%s: %w", e.plan.Ref, err)
	case remaining > 0:
		return fmt.Errorf("%s: the sink had not accepted %d rows when the drain ended", e.plan.Ref, remaining)
	}
	return nil
}

// End is Close, as the engine calls it of every kind.
func (e *Emitter) End(ctx context.Context, reason error) error { return e.Close(ctx, reason) }

// backoff is the pause after n failed attempts in a row.
func (e *Emitter) backoff(n int) time.Duration {
	d := e.plan.Retry.Backoff
	for ; n > 1 && d < e.plan.Retry.MaxBackoff; n-- {
		d *= 2
	}
	return min(d, e.plan.Retry.MaxBackoff)
}
