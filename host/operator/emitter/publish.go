// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"errors"
	"math"
	"sort"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// leastCut is the smallest attempt that bundles are cut into. Each attempt costs the sink an fsync, and
// a tiny MAX BATCH SIZE asks for prompt flushes, not for one fsync per row.
const leastCut = 64 << 10

// maxAttemptRows keeps the identities and offsets of tiny payloads within a frame.
const maxAttemptRows = 1 << 20

// slowAttempt is the duration from which an incomplete attempt without an error counts as
// backpressure. The sink has already waited, so the remaining rows are offered without a backoff.
const slowAttempt = 900 * time.Millisecond

// backlog is rows that are not acknowledged yet, in order.
type backlog struct {
	batches []*collected
	// offers has the payloads of batches[:offered].
	offers  []*offer
	offered int
	bytes   int64
}

// add moves everything in later to the end of b, all of whose batches must be offered.
func (b *backlog) add(later *backlog) {
	b.batches, b.offers = append(b.batches, later.batches...), append(b.offers, later.offers...)
	b.offered, b.bytes = b.offered+later.offered, b.bytes+later.bytes
	later.reset()
}

func (b *backlog) reset() {
	clear(b.batches)
	clear(b.offers)
	*b = backlog{batches: b.batches[:0], offers: b.offers[:0]}
}

// end acknowledges the rows, or fails them if reason is not nil, and returns their number, without
// retries of pending changes.
func (b *backlog) end(reason error) (rows int) {
	for _, o := range b.offers {
		o.record.Release()
	}
	for _, c := range b.batches {
		if c.record != nil {
			c.record.Release()
		}
		if c.source != nil {
			c.source.Release()
		}
		if c.retry == nil {
			rows += c.rows
		} else if reason == nil {
			c.retry.finish()
		}
		if reason != nil {
			c.lineage.Fail(reason)
		} else {
			c.lineage.Settle()
		}
	}
	b.reset()
	return rows
}

// endUnanswered is end for a sink that does not stage. It fails only the rows without an answer.
func (b *backlog) endUnanswered(reason error) {
	for _, c := range b.batches[:b.offered] {
		var rows []uint32
		for _, o := range b.offers {
			rows = o.appendUnanswered(rows, c)
		}
		c.lineage.FailRows(rows, reason)
		c.lineage.Settle()
		c.lineage = lineage.Lineage{}
	}
	b.end(reason)
}

// unanswered counts the payloads without an answer.
func (b *backlog) unanswered() (n int) {
	for _, o := range b.offers {
		n += o.open
	}
	for _, c := range b.batches[b.offered:] {
		n += c.rows
	}
	return n
}

// oldest returns the identity of the first offered payload without an answer, or math.MaxUint64.
func (b *backlog) oldest() uint64 {
	for _, o := range b.offers {
		if o.open > 0 {
			return o.ids[o.first]
		}
	}
	return math.MaxUint64
}

// linger flushes unless the plan's Linger grants the held rows more time than they have waited.
func (e *Emitter) linger(l *lanes.Lane, waited time.Duration) {
	wait := e.plan.Linger.Wait(e.held.unanswered(), e.expectedFlush())
	if !e.plan.Flush.Immediate || wait <= waited {
		e.flush(l)
		return
	}
	l.Arm(&e.lingering, wait-waited, lanes.Func(func(l *lanes.Lane) { e.linger(l, wait) }))
}

// batchFull reports whether the held rows have reached the size that ends their wait.
func (e *Emitter) batchFull() bool {
	if e.plan.Flush.Immediate {
		return e.plan.Linger.Max > 0 && e.held.bytes >= e.plan.Linger.MaxBytes*int64(e.flushScale())
	}
	return e.held.bytes >= e.plan.Flush.MaxBytes
}

// flush makes the held rows due.
func (e *Emitter) flush(l *lanes.Lane) {
	if len(e.held.batches) > 0 {
		e.due = true
		e.publish(l)
	}
}

// publish starts the next attempt if one is due and the sink is free: as many unanswered payloads as
// an attempt holds, or else a commit. The relays are blocked until nothing is due, except as
// mayEncodeAhead allows.
func (e *Emitter) publish(l *lanes.Lane) {
	if e.once != nil && !e.once.advance(l) {
		return
	}
	if !e.due && !e.commit.due || e.closed {
		return
	}
	if e.clients != nil {
		e.clients.flush(l)
		return
	}
	if e.due {
		e.deadline.Disarm(l)
		l.Disarm(&e.lingering)
		e.makeOffers()
	}
	e.park(l, !e.mayEncodeAhead())
	if e.target.status.MissingTarget && e.rejectWithoutTarget(l) {
		return
	}
	if e.sink.under || e.sink.waiting || !e.sink.open || e.session == nil || e.pending.blocksSink() {
		return
	}
	if e.diversion.suspends() {
		return
	}
	if e.due && e.held.unanswered() == 0 { // a sink was lost that had rejected all it was offered
		e.complete(l)
		return
	}
	if !e.due && e.once != nil {
		e.once.commitStaged(l)
		return
	}
	e.beginAttempt(!e.due)
	if e.commit.under {
		e.session.(connector.SinkCommitter).Commit(e.sink.attempt)
		return
	}
	records := e.portion()
	ids := records[len(records)-1].Column(connector.SinkID).(*array.Uint64)
	e.sink.last = ids.Value(ids.Len() - 1)
	if e.once != nil {
		e.session.(connector.TokenSession).Stage(e.once.epoch, e.sink.attempt, records...)
	} else {
		e.session.Publish(e.sink.attempt, records...)
	}
	for _, r := range records {
		r.Release()
	}
}

func (e *Emitter) beginAttempt(commit bool) {
	e.sink.attempt++
	e.sink.under, e.sink.started, e.commit.under = true, osclock.Mono(), commit
	e.stats.publishing(e.sink.started)
}

// makeOffers turns the held batches that have no offer yet into offers.
func (e *Emitter) makeOffers() {
	h := &e.held
	for h.offered < len(h.batches) {
		rest, packed := h.batches[h.offered:], 0
		for packed < len(rest) && rest[packed].pack != (model.Batch{}) {
			packed++
		}
		if c := rest[0]; packed == 0 {
			h.offers, c.record = append(h.offers, newOffer(c.record, c.firstID+uint64(c.rows))), nil
		} else {
			e.pack(rest[:packed])
		}
		h.offered += max(packed, 1)
	}
}

// portion returns references to the oldest unanswered payloads that fit into one attempt.
func (e *Emitter) portion() []arrow.RecordBatch {
	r := room{rows: maxAttemptRows, bytes: connector.MaxAttemptBytes * e.flushScale()}
	if e.once != nil && e.plan.Sink.Commit.Each == 0 {
		r.bytes = maxStageBytes
	}
	if f := e.plan.Flush; e.bundled && !f.Immediate { // no MAX BATCH SIZE upstream bounds a bundle as a whole
		r.bytes = int(min(int64(r.bytes), max(f.MaxBytes, leastCut)))
	}
	if b := e.plan.Batch; b.MaxMessages > 0 && e.encoder == nil {
		r = room{rows: b.MaxMessages, bytes: int(min(int64(r.bytes), b.MaxBytes)), exact: true}
	}
	pieces, all := make([]arrow.RecordBatch, 0, len(e.held.offers)), true
	for _, o := range e.held.offers {
		if o.open > 0 && e.pending.isJoint(o) { // it gets an attempt of its own, whatever the limits are
			if len(pieces) == 0 {
				pieces, _ = o.take(pieces, &room{rows: maxAttemptRows, bytes: connector.MaxAttemptBytes})
			}
			break
		}
		if o.open > 0 && all {
			pieces, all = o.take(pieces, &r)
		}
	}
	return pieces
}

// attemptEnded handles the outcome of an attempt.
func (e *Emitter) attemptEnded(l *lanes.Lane, attempt uint64, answers []connector.SinkAnswer, failure error) {
	if attempt != e.sink.attempt || !e.sink.under || e.closed {
		return
	}
	e.sink.under = false
	switch {
	case failure != nil:
		e.stats.attemptEnded(attemptFailed)
	case e.commit.under || len(answers) > 0:
		e.stats.attemptEnded(attemptAnswered)
	default:
		e.stats.attemptEnded(attemptUnanswered)
	}
	if e.commit.under && e.once != nil {
		e.once.commitEnded(l, failure)
		return
	}
	if e.commit.under {
		e.commitEnded(l, failure)
		return
	}
	took := osclock.Mono().Sub(e.sink.started)
	e.sink.thisFlush += took
	e.applyAnswers(l, answers)
	if failure == nil {
		e.endJointAttempt(l)
	}
	for _, c := range e.held.batches {
		e.reportRefused(l, c)
	}
	if e.held.unanswered() == 0 {
		e.complete(l)
		return
	}
	if failure != nil || e.held.oldest() <= e.sink.last && took < slowAttempt {
		e.retry(l, failure)
		return
	}
	e.sink.slow = e.sink.slow || took >= slowAttempt
	e.stats.waited(took, len(answers) > 0)
	e.sink.failures = 0
	e.publish(l)
}

// retry schedules the next attempt after a failed one. failure is nil if the sink gave no reason.
func (e *Emitter) retry(l *lanes.Lane, failure error) {
	e.sink.failures++
	wait := e.backoff(e.sink.failures)
	var asked interface{ RetryAfter() time.Duration }
	if errors.As(failure, &asked) {
		wait = max(wait, asked.RetryAfter()) // a receiver may lengthen the pause, never shorten it
	}
	e.stats.failed(failure, wait)
	if failure != nil && e.sink.failures == 1 && e.plan.GeneralLog {
		e.config.Log.Error("publishing failed; retrying", "emitter", e.plan.Ref.Name, "domain", e.plan.Ref.Domain,
			"error", failure)
	}
	e.sink.waiting = true
	l.Arm(&e.sink.retry, wait, lanes.Func(func(l *lanes.Lane) {
		e.sink.waiting = false
		e.publish(l)
	}))
}

// apply applies one answer to the payloads that it names.
func (e *Emitter) apply(l *lanes.Lane, a connector.SinkAnswer) {
	offers := e.held.offers
	for _, o := range offers[sort.Search(len(offers), func(i int) bool { return offers[i].end > a.FirstID }):] {
		if o.ids[0] > a.LastID {
			return
		}
		o.answer(a, func(from, to uint64) { e.rejected(l, from, to, a.Rejected) })
	}
}

// complete ends a flush whose payloads are all answered.
func (e *Emitter) complete(l *lanes.Lane) {
	defer e.flushAhead(l)
	e.bundled, e.due, e.sink.slow = false, false, false
	e.sink.lastFlush, e.sink.thisFlush = e.sink.thisFlush, 0
	e.partitions.reset()
	// Staging the rows of a failing commit again is no success, so the backoff keeps growing.
	if c := &e.commit; !c.due && !(c.stages && c.forced) {
		e.sink.failures, e.sink.reported = 0, ""
	}
	if e.commit.stages {
		e.stage(l)
		return
	}
	e.stats.completed(e.held.end(nil))
	e.park(l, false)
}
