// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// leastSilence is the shortest effective ACK TIMEOUT; shorter ones are raised to it. Waiting work is
// reported alive every 100 ms, and later on a busy node, so a shorter timeout could not distinguish
// it from lost work.
const leastSilence = 500 * time.Millisecond

// instance is one source session of an ingestor, with its own lane, window and route buffers.
type instance struct {
	number  int
	plan    *model.Ingestor
	config  Config
	lane    *lanes.Lane
	session connector.SourceSession
	stats   stats
	account lanes.Account
	growth  float64

	partitions partitions
	notices    notices
	stall      stall
	lag        lagEstimator
	lookahead  lookahead
	verifier   atomic.Pointer[upstream.Reader] // tracking.Reader, for the session
	warnings   *runtime.Warnings               // of the ingestor
	failures   *failureCounter                 // of the ingestor

	// Told by holders of blocks, from any lane.
	told struct {
		sync.Mutex
		settled []*ack.Block
		failed  []*ack.Block
		parts   []*ack.Part
		posted  bool
	}

	// Lane only.
	window   *ack.Window
	credit   credit
	burst    burst
	decoders *decoderPool
	joinKeys bounds.Condition
	epoch    uint64
	identity []byte
	part     uint64 // of the source; incremented whenever reading restarts
	position []byte // durable, in this part
	next     turning
	queue    []queued
	parked   int
	working  bool // a work task is posted
	stopping bool // StopIntake came: no session is taken any more
	intake   connector.Intake
	external bool // the source stores its positions
	polls    polls
	closed   bool
	alive    runtime.Alive
	routes   []*route
	group    group
	commit   commit
	copier   copier
	tracking tracking
	losses   losses
	gate     gate
	retry    lanes.Timer
	check    lanes.Timer
}

// queued is a batch of the source that has not been taken up completely.
type queued struct {
	epoch uint64
	batch arrow.RecordBatch
	bytes int64
	next  int // first row not taken up
	batchNotes
	// caughtUp lists the partitions that had no further rows after this batch.
	caughtUp []uint32
	// loaded lists the tables whose snapshot has ended with this batch.
	loaded []uint32
	// renewed means that the source has its batch credit back already.
	renewed bool
	// laterGaps lists the tables for which the source has reported a gap after this batch.
	laterGaps []int
	// tracked is nil while tracking is off.
	tracked *upstream.Batch
	// ahead is nil unless the batch was offered to all lanes for decoding.
	ahead *decodeJob
}

func newInstance(c Config, number int, warnings *runtime.Warnings, failures *failureCounter) *instance {
	mode, first := c.Plan.Mode, c.Lanes.For(xxh3.HashString(c.Plan.Ref.String()))
	i := &instance{
		number: number, plan: c.Plan, config: c, warnings: warnings, failures: failures,
		growth: growthOf(c.Plan),
		lane:   c.Lanes.At((first.Index() + number) % c.Lanes.Len()),
		window: ack.NewWindow(max(mode.AckTimeout, leastSilence), mode.Retry.Backoff, mode.Retry.MaxBackoff),
	}
	i.window.NoAck = !mode.Ack
	i.credit = i.initialCredit()
	i.stats.init()
	i.openRoutes()
	i.group.init(i)
	return i
}

// open opens a session at the stored positions. Its batches wait until begin.
func (i *instance) open(
	ctx context.Context, identity, position []byte, stored []connector.Partition,
) (connector.SourceSession, error) {
	i.stats.setPosition(identity, position)
	var plan connector.SourcePlan
	var to events
	hasHistory := i.config.History != nil && len(i.config.History()) > 0
	i.onLane(func(l *lanes.Lane) {
		plan, to = i.sourcePlan(identity, position), events{i, i.next.life} // reads the codec, which Reconfigure replaces
		i.identity, i.position, i.commit.stored = identity, position, identity
		i.partitions.load(stored, i.owns)
		i.armCheck(l)
		i.gate.loading.hasHistory = hasHistory
		i.beginLoading(len(position) > 0 || slices.ContainsFunc(stored, hasPosition))
	})
	session, err := i.config.Sources.OpenSource(ctx, plan, to)
	if err != nil {
		i.stats.setTransient(err.Error())
		i.onLane(func(*lanes.Lane) { i.updateGate() })
	}
	return session, err
}

func hasPosition(p connector.Partition) bool { return len(p.Position) > 0 }

// abandon closes a session that has not begun, because another instance could not be opened.
func (i *instance) abandon(session connector.SourceSession) {
	i.onLane(func(*lanes.Lane) {
		i.next.life++
		i.forget()
		i.stats.lost("")
	})
	i.leave(session)
}

// begin starts to take up the batches of a session. If the instance was stopped meanwhile, it closes
// the session and returns false.
func (i *instance) begin(ctx context.Context, session connector.SourceSession) (ok bool) {
	var begun <-chan struct{}
	i.onLane(func(l *lanes.Lane) {
		if ok = !i.stopping; ok {
			if i.commit.begun {
				begun = i.commit.marked.Chan()
			}
			i.use(l, session)
		}
	})
	if !ok {
		_ = session.Close(ctx)
	} else if begun != nil { // the next START must resume what this one began
		select {
		case <-begun:
		case <-ctx.Done():
		}
	}
	return ok
}

// use makes session the current one.
func (i *instance) use(l *lanes.Lane, session connector.SourceSession) {
	if i.session = session; i.intake != connector.Reading {
		i.sendIntake(i.intake)
	}
	i.schedule(l)
	i.poll(l)
	i.turn(l)
}

func (i *instance) sourcePlan(identity, position []byte) connector.SourcePlan {
	p := i.plan
	format, initial := formatOf(p.Codec), i.initialCredit()
	pushdown := p.Pushdown()
	if pushdown.Packed {
		pushdown.JoinKeys = i.joinKeys
	}
	format.Layout = pushdown.AppendTo(format.Layout)
	return connector.SourcePlan{
		Ingestor: p.Ref, Kind: p.Source.Kind, Client: p.Client.Config, Options: p.Source.Options,
		Identity: identity, Position: position, Partitions: i.resumeAt, Verify: i.verify, Metadata: metadataColumns(p),
		Framing: string(format.Framing), Format: format, ID: i.config.ID, Start: i.config.Start,
		Instance: i.number, Instances: max(p.Source.Instances, 1), Handover: i.config.Handover,
		Mode: modeOf(p.Mode), AckTimeout: p.Mode.AckTimeout, Quiesce: connector.Quiesce(p.Quiesce),
		CreditBatches: creditBatches, CreditBytes: creditBytes,
		CreditRows: initial.rows.limit, MaxCreditRows: initial.maxRows, Lease: i.config.Lease,
		Paths: pathsOf(p), HasRead: i.config.HasRead, History: i.config.History, Ordered: feedsKeyedTable(p),
		Changes: p.Codec.Snapshots,
	}
}

func modeOf(m model.SourceMode) descriptor.Mode {
	switch {
	case m.Ack && m.Parallel:
		return descriptor.AckParallel
	case m.Ack:
		return descriptor.AckSequential
	case m.Parallel:
		return descriptor.NoAckParallel
	}
	return descriptor.NoAckSequential
}

// rowCredit returns the current window.
func (i *instance) rowCredit() int64 { return i.credit.rows.limit }

// onLane runs f on the lane and waits for it. It must not be called on a lane.
func (i *instance) onLane(f func(*lanes.Lane)) { i.lane.Call(f) }

func (i *instance) setIntake(intake connector.Intake) {
	i.onLane(func(l *lanes.Lane) {
		if i.stopping || intake == i.intake {
			return
		}
		i.releaseHeld(l)
		i.updateGate()
		if i.intake = intake; i.tracking.Reader != nil {
			i.tracking.Pause(intake != connector.Reading)
		}
		i.sendIntake(intake)
		i.schedule(l)
		i.poll(l)
	})
}

func (i *instance) sendIntake(intake connector.Intake) {
	if control, ok := i.session.(connector.SourceControl); ok {
		control.SetIntake(intake)
	}
}

// stopIntake closes the session, unless the source has to be told about the rows in flight.
func (i *instance) stopIntake(ctx context.Context) error {
	keep := false
	i.onLane(func(l *lanes.Lane) {
		i.releaseHeld(l)
		i.updateGate()
		keep = i.external && i.window.Volatile() > 0
		if keep && !i.stopping && i.intake == connector.Reading {
			i.sendIntake(connector.Held)
		}
		if i.stopping = true; i.tracking.Reader != nil {
			i.tracking.Pause(true)
		}
		i.dropQueue()
		i.stats.setStatus(Stopped)
	})
	err := i.stopTurning(ctx)
	if !keep {
		err = cmp.Or(i.closeSession(ctx), err)
	}
	return err
}

// closeSession closes the session, if there is one, after acknowledging what has settled.
func (i *instance) closeSession(ctx context.Context) error {
	var session connector.SourceSession
	i.onLane(func(l *lanes.Lane) {
		if i.external {
			i.takeTold(l)
		}
		session, i.session = i.session, nil
	})
	if session == nil {
		return nil
	}
	return session.Close(ctx)
}

func (i *instance) close(l *lanes.Lane) {
	i.saveCopies(l)
	i.closed = true
	i.dropQueue()
	l.Disarm(&i.retry)
	l.Disarm(&i.gate.timer)
	l.Disarm(&i.check)
	l.Disarm(&i.burst.timer)
	l.Disarm(&i.commit.timer)
	l.Disarm(&i.polls.timer)
	i.alive.Each(func(o *runtime.Outlet) { o.Drop(l, errEnded, func([]uint64) {}) })
	i.window.Reset()
	i.marked()
	i.stats.setStatus(Stopped)
}

func (i *instance) flush() {
	i.lane.Post(lanes.Func(func(l *lanes.Lane) {
		i.alive.Each(func(o *runtime.Outlet) { o.Flush(l) })
		i.saveCopies(l)
	}))
}

func (i *instance) dropQueue() {
	i.dropHeld()
	for _, in := range i.queue {
		in.ahead.discard()
		in.batch.Release()
	}
	i.queue = nil
}

// Park implements runtime.Holder: a publication waits, so nothing more is taken up.
func (i *instance) Park() { i.parked++ }

// Unpark implements runtime.Holder.
func (i *instance) Unpark(l *lanes.Lane) {
	i.parked--
	if i.parked == 0 {
		i.updateGate()
		i.schedule(l)
	}
}

// BlockSettled implements ack.Owner.
func (i *instance) BlockSettled(b *ack.Block) { tell(i, &i.told.settled, b) }

// BlockFailed implements ack.Owner.
func (i *instance) BlockFailed(b *ack.Block) { tell(i, &i.told.failed, b) }

// PartReleased implements ack.PartOwner.
func (i *instance) PartReleased(p *ack.Part) { tell(i, &i.told.parts, p) }

// tell adds to one of the lists of i.told and sees that the lane takes them up.
func tell[T any](i *instance, list *[]T, report T) {
	i.told.Lock()
	*list = append(*list, report)
	post := !i.told.posted
	i.told.posted = true
	i.told.Unlock()
	if post {
		i.lane.Post(lanes.Func(i.takeTold))
	}
}

// takeTold moves what holders reported into the window, and the position on.
func (i *instance) takeTold(l *lanes.Lane) {
	i.told.Lock()
	settled, failed, parts := i.told.settled, i.told.failed, i.told.parts
	i.told.settled, i.told.failed, i.told.parts, i.told.posted = nil, nil, nil, false
	i.told.Unlock()
	if i.closed {
		return
	}
	now := osclock.Mono()
	for _, b := range failed {
		i.window.Failed(b, now)
	}
	for _, p := range parts {
		i.window.Released(p, now)
	}
	for _, b := range settled {
		i.window.Settled(b, now)
	}
	if t := &i.tracking; t.Reader != nil {
		for _, b := range settled {
			t.Settled(b.Origins())
		}
		t.Refresh(i.domainTime())
	}
	i.advance(l)
}

// armCheck looks for silent blocks a few times within each ACK TIMEOUT.
func (i *instance) armCheck(l *lanes.Lane) {
	every := max(cmp.Or(i.plan.Mode.AckTimeout, leastSilence)/4, 5*time.Millisecond)
	l.Arm(&i.check, every, lanes.Func(func(l *lanes.Lane) {
		if i.closed {
			return
		}
		n := i.window.Silent(osclock.Mono(), func(silence time.Duration) error {
			return fault.New(fault.AckTimeout, "ingestor", i.plan.Ref,
				"no sign of life for "+silence.Round(time.Millisecond).String(), nil)
		})
		if n > 0 {
			i.config.Log.Warn("deliveries timed out and will be redelivered", "ingestor", i.plan.Ref.Name,
				"domain", i.plan.Ref.Domain, "batches", n)
			i.advance(l)
		}
		if oldest, _ := i.window.Oldest(); oldest.Blocked { // a retry that succeeds may not be acknowledged soon
			i.observe()
		}
		i.window.Shrink()
		i.armCheck(l)
	}))
}
