// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"encoding/hex"
	"hash/crc32"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// maxOverlapBytes bounds the payloads that are encoded while the sink stages or commits others.
	maxOverlapBytes = 8 << 20
	// maxStageBytes bounds one attempt of a sink without COMMIT EACH, which the node and the connector
	// copy. With its framing, that fits a buffer of 2 MiB. Only a commit has a high fixed cost.
	maxStageBytes = 1792 << 10
)

// OnceConfig is what an emitter with MODE EXACTLY ONCE needs in addition.
type OnceConfig struct {
	// Generation is that of the state's keyed.ID.
	Generation string
	// Floor is origin.Upstream.Floor.
	Floor func(origin.Stream) uint64
	// SourceLapse returns the reason why a source may have delivered rows again under new origins,
	// or "". It must not wait.
	SourceLapse func() string
	// Routing describes the current graph, and is nil if the emitter has left it. It must not wait.
	Routing func() *exactlyonce.Routing
	// Drained reports whether the producers have no unacknowledged rows. It is called when the
	// emitter closes, and not on a lane.
	Drained func() bool
	// Fail is called when the state cannot be stored. Nothing is committed afterwards.
	Fail func(error)
	// Failed returns an error once nothing may be stored any more, as after a panic.
	Failed func() error

	Orphans OrphanConfig
}

// onceDriver does the I/O of an exactlyonce.Machine. Only the emitter's lane may use it, except for
// its status.
type onceDriver struct {
	e       *Emitter
	config  OnceConfig
	machine *exactlyonce.Machine // nil until Start has loaded it
	log     keyed.Log
	status  atomic.Pointer[onceStatus]

	epoch   uint64 // of the open sink
	restage bool   // the sink has lost what it had staged
	stored  bool   // a write has begun since the last upkeep
	// inherited is set until the outcome of a predecessor's last commit is known.
	inherited bool
	// sinkDeferred means that the sink has staged a row which counts as rejected; see descriptor.Deferred.
	sinkDeferred bool

	origins origin.Rows // of the batch that is being collected
	// deferred has input that arrived before the emitter knew which rows it has written.
	deferred []arrival
	copies   []rowCopies
}

// onceStatus is what other goroutines know about a onceDriver.
type onceStatus struct {
	token    exactlyonce.Token
	verified bool
	lapse    string
	// working is set while a drain has to wait: rows are deferred, or the outcome of a commit is
	// not stored. Without that outcome, a change of the sink would be a lapse.
	working bool
	inDoubt bool
	// deferredRows counts the rows of onceDriver.deferred.
	deferredRows uint64
}

func newOnceDriver(e *Emitter, c OnceConfig) *onceDriver {
	d := &onceDriver{e: e, config: c}
	d.status.Store(new(onceStatus))
	return d
}

// read returns the status. d may be nil.
func (d *onceDriver) read() onceStatus {
	if d == nil {
		return onceStatus{}
	}
	return *d.status.Load()
}

func (d *onceDriver) updateStatus() {
	old, s := d.read(), onceStatus{working: len(d.deferred) > 0}
	if m := d.machine; m != nil && !d.e.closed {
		s = onceStatus{
			token: m.Token(), verified: m.Verified(), lapse: m.Lapse(),
			working: s.working || m.InDoubt(), inDoubt: m.InDoubt(),
		}
	}
	for _, a := range d.deferred {
		s.deferredRows += uint64(a.batch.Rows())
	}
	s.lapse = cmp.Or(s.lapse, old.lapse)
	if s.lapse != old.lapse {
		d.e.config.Log.Warn("the output may not have every row exactly once", "emitter", d.e.plan.Ref.Name,
			"domain", d.e.plan.Ref.Domain, "reason", s.lapse)
	}
	if s != old {
		d.status.Store(new(s))
	}
}

// machineConfig describes the emitter to its machine. It must not be called on a lane.
func (d *onceDriver) machineConfig() exactlyonce.Config {
	e := d.e
	c := exactlyonce.Config{
		StateTag:      crc32.ChecksumIEEE([]byte(e.config.ID + " " + d.config.Generation)),
		MinGeneration: uint64(osclock.UTC().NS() / int64(time.Millisecond)), Random: rand.Uint32,
	}
	if routing := d.config.Routing(); routing != nil {
		c.Routing = *routing
	}
	e.Node().Home().Call(func(*lanes.Lane) {
		c.Target = e.plan.SinkHash()
		c.Backfill = e.plan.BackfillHash()
		for _, in := range e.plan.Inputs {
			c.Inputs = append(c.Inputs, string(in.Relay.StorageName()))
		}
	})
	return c
}

// advance takes the next step of the protocol, and reports whether rows may be staged. While they
// may not, the emitter keeps encoding rows for the next commit, up to maxOverlapBytes.
func (d *onceDriver) advance(l *lanes.Lane) (canStage bool) {
	e := d.e
	if e.closed {
		return false
	}
	defer d.updateStatus()
	action := exactlyonce.Wait
	if e.session != nil { // the machine is loaded by then
		action = d.machine.Next()
	}
	switch action {
	case exactlyonce.Wait:
	case exactlyonce.Store:
		d.store()
	case exactlyonce.Commit:
		if !e.sink.waiting {
			previous, next := d.machine.BeginCommit()
			e.beginAttempt(true)
			e.session.(connector.TokenSession).CommitToken(d.epoch, e.sink.attempt, string(previous), string(next))
		}
	case exactlyonce.Stage:
		if !d.restage && len(d.deferred) == 0 {
			return true
		}
		d.resume(l)
		return false
	}
	e.park(l, len(d.deferred) > 0 || d.overlapFull())
	return false
}

// resume continues after the sink's token has been verified.
func (d *onceDriver) resume(l *lanes.Lane) {
	e, deferred := d.e, d.deferred
	// The deferred rows count as held until they are collected, so that a drain cannot miss them.
	e.stats.collected(0, len(deferred))
	d.deferred = nil
	e.park(l, false)
	if d.restage {
		d.restage = false
		e.unstage(l)
	}
	for _, a := range deferred {
		e.write(l, a)
	}
	e.stats.hold(e.stats.holding() - uint64(len(deferred)))
	e.publish(l)
}

// overlapFull reports whether no more rows may be encoded until the commit in progress has ended.
// d may be nil.
func (d *onceDriver) overlapFull() bool {
	if d == nil || len(d.e.held.batches) == 0 || d.machine.Next() == exactlyonce.Stage {
		return false
	}
	return !d.e.sink.open || d.e.held.bytes >= maxOverlapBytes || runtime.Tight(d.e.config.Alloc)
}

// commitStaged begins the commit of the staged rows.
func (d *onceDriver) commitStaged(l *lanes.Lane) {
	for _, o := range d.e.commit.staged.offers {
		if len(o.rejected) < len(o.ids) || d.sinkDeferred {
			d.sinkDeferred = false
			d.machine.NoteLapse(d.config.SourceLapse())
			d.followRouting()
			d.machine.Prepare()
			d.advance(l)
			return
		}
	}
	d.machine.DiscardRejected()
	d.e.commitEnded(l, nil)
}

func (d *onceDriver) followRouting() {
	if routing := d.config.Routing(); routing != nil {
		d.machine.SetRouting(*routing)
	}
}

// floor is OnceConfig.Floor for pruning. A stream also ends when a change reroutes its rows, and
// the machine must learn of that change while it still has their origins.
func (d *onceDriver) floor(stream origin.Stream) uint64 {
	floor := d.config.Floor(stream)
	if floor == origin.Ended {
		d.followRouting()
	}
	return floor
}

// prune forgets the origins below their floors, unless queued rows may be delivered again under them.
func (d *onceDriver) prune(floor func(origin.Stream) uint64) {
	if !d.e.queue.delivering() {
		d.machine.Prune(floor)
	}
}

// store writes the changes of the state, unless a write is in flight.
func (d *onceDriver) store() {
	e := d.e
	if d.machine == nil || e.closed {
		return
	}
	d.prune(d.floor)
	delta := d.machine.BeginStore()
	if delta == nil {
		return
	}
	d.stored = true
	d.log.Append(delta, func(err error) {
		e.Node().PostHome(func(l *lanes.Lane) {
			switch {
			case e.closed:
			case err != nil:
				d.config.Fail(err)
			default:
				d.machine.Stored()
				e.publish(l)
			}
		})
	})
}

// upkeep reports the waiting rows as alive. Once commits have paused, it stores the outcome of the
// last one, which otherwise goes with the next intent.
func (d *onceDriver) upkeep(monoNS int64) {
	touchAll(d.deferred, monoNS)
	if d.machine == nil || d.e.closed {
		return
	}
	d.resolveCopies()
	for _, c := range d.copies {
		c.lineage.Touch(monoNS)
	}
	d.machine.NoteLapse(d.config.SourceLapse())
	d.followRouting()
	if !d.stored {
		d.store()
	}
	d.stored = false
	d.updateStatus()
}

func (d *onceDriver) sinkOpened(l *lanes.Lane, s connector.SinkStatus) {
	d.epoch = s.Epoch
	expected, lapse := d.machine.Token(), d.machine.Lapse()
	if cause := d.machine.LostRows(exactlyonce.Token(s.Token)); cause != "" && d.e.config.Losses != nil {
		// Nothing waits for the mark. If a crash loses it, the stored lapse remains.
		event := loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}
		update := loss.Update{Op: loss.Add, Event: event, IDs: []uint64{xxh3.HashString(string(expected))}}
		d.e.config.Losses.Record(d.e.plan.Ref, update, func() {})
	}
	published := d.machine.SinkOpened(exactlyonce.Token(s.Token))
	if d.machine.Lapse() != lapse {
		d.e.config.Log.Info("the commit token at the time of the lapse", "emitter", d.e.plan.Ref.Name,
			"domain", d.e.plan.Ref.Domain, "found", hex.EncodeToString([]byte(s.Token)),
			"last_known", hex.EncodeToString([]byte(expected)))
	}
	d.tokenKnown(l, published)
}

// sinkLost leaves the staged rows where they are, because they may turn out to be published.
func (d *onceDriver) sinkLost() {
	d.machine.SinkLost()
	d.restage = true
	d.updateStatus()
}

func (d *onceDriver) commitEnded(l *lanes.Lane, failure error) {
	if failure != nil {
		d.sinkLost()
		d.e.retry(l, failure)
		return
	}
	d.tokenKnown(l, d.machine.Committed())
	d.e.publish(l)
}

// tokenKnown acknowledges the staged rows if they are published.
func (d *onceDriver) tokenKnown(l *lanes.Lane, published bool) {
	e := d.e
	if d.inherited && d.machine.CanAdmit() {
		d.inherited = false
		if e.pending != nil {
			e.pending.deleteApplied()
		}
	}
	switch {
	case published:
		d.resolveCopies()
		e.commitEnded(l, nil)
	case d.machine.Next() == exactlyonce.Stage && e.stats.holding() == 0:
		// No later attempt would clear the error of a failed fence.
		e.sink.failures, e.sink.reported = 0, ""
		e.stats.opened()
	}
}

// storeLast begins the last write. If it is lost, a successor merely assumes unacknowledged rows.
func (d *onceDriver) storeLast(drained bool) {
	if d.machine == nil || d.config.Failed() != nil {
		return
	}
	if drained {
		d.prune(d.config.Floor)
		d.machine.Drained(d.config.Floor)
	} else {
		d.prune(d.floor)
	}
	if delta := d.machine.LastDelta(); delta != nil {
		d.log.Append(delta, func(error) {})
	}
}

// close fails the waiting rows and releases the state.
func (d *onceDriver) close(reason error) {
	d.failCopies(reason)
	if d.log != nil {
		d.log.Close()
	}
	d.updateStatus()
}
