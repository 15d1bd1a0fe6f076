// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/backoff"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A pass retries every pending change once, in the order of the keys and one batch at a time. The
// batches are evaluated, encoded and published like input, under the current plan.
//
// Changes can depend on each other, as when two rows exchange a unique value. A sink that upserts
// therefore first gets a joint batch: as many changes as fit, in a single attempt. The pass continues
// with small batches at the first change that this attempt leaves unanswered.

const (
	// The rows of a small batch adapt between these bounds, so that it takes about retryBatchTime.
	minRetryRows, maxRetryRows = 16, 1 << 14
	retryBatchTime             = 500 * time.Millisecond
	// maxJointRows bounds a joint batch, and maxRetryBytes the stored rows of any batch.
	maxJointRows, maxRetryBytes = 1 << 18, 8 << 20
	// failurePauseFactor is the pause after a batch, as a multiple of the time spent on its failures.
	failurePauseFactor = 3
	// A drain waits at most drainGrace for a retry. None begins for drainQuiet after a drain's poll.
	drainGrace, drainQuiet = 2 * time.Second, time.Second
)

// retryBackoff separates the passes. It grows while they write nothing.
var retryBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

// notAttempted is the outcome of a change that a joint attempt has left unanswered.
const notAttempted = "not attempted"

const lacksValuesReason = "the emitter now reads a column that the change lacks; " +
	"drop the emitter, empty its target, and create it again"

// retrySchedule is the progress of the passes.
type retrySchedule struct {
	timer   lanes.Timer
	armed   bool
	current *retryBatch // nil unless a batch is in flight
	rows    int         // of the next small batch

	cursor     []byte // the key at which the pass continues; nil between passes
	small      bool   // the rest of the pass uses small batches
	progressed bool   // the pass has written a change
	idlePasses int    // consecutive passes that wrote none
	requested  int    // passes that have to end before Emitter.RetryPending is satisfied

	afterCommit bool // a batch is due, and waits for the commit of other rows
	quietUntil  vtime.Mono
	graceEnd    osclock.Deadline
}

// retryBatch is the pending changes that are in flight. Its slices have one element for each row.
type retryBatch struct {
	driver  *pendingDriver
	keys    [][]byte // ascending
	origins []origin.Origin
	// reasons records why a row has failed. At the end, the others are in the sink.
	reasons []string
	next    []byte // the first key after the batch, or nil
	joint   bool
	held    *collected // nil if no row has to be published
}

func (r *retryBatch) has(key []byte) bool {
	_, found := slices.BinarySearchFunc(r.keys, key, bytes.Compare)
	return found
}

func (r *retryBatch) fail(failures []runtime.Failure) {
	for _, f := range failures {
		r.reasons[f.Row] = f.Reason
	}
}

// RetryPending retries all pending changes without a pause. Observation.Retrying is set until that is
// done. It must not be called on a lane.
func (e *Emitter) RetryPending() {
	e.Node().Home().Call(func(l *lanes.Lane) {
		d := e.pending
		if d == nil || d.count() == 0 {
			return
		}
		s := &d.retries
		s.requested = 1
		if s.current != nil || s.cursor != nil { // the pass in progress has already passed some keys
			s.requested = 2
		}
		l.Disarm(&s.timer)
		s.armed = false
		d.schedule(l, time.Millisecond)
		d.updateStatus()
	})
}

// schedule starts the next batch after a pause, unless one is in flight or scheduled.
func (d *pendingDriver) schedule(l *lanes.Lane, pause time.Duration) {
	s := &d.retries
	if s.armed || s.current != nil || d.count() == 0 || d.e.closed {
		return
	}
	s.armed = true
	l.Arm(&s.timer, pause, lanes.Func(func(l *lanes.Lane) {
		s.armed = false
		d.retry(l)
	}))
}

// committed starts the batch that has waited for a commit, if there is one. d may be nil.
func (d *pendingDriver) committed(l *lanes.Lane) {
	if d != nil && d.retries.afterCommit {
		d.retries.afterCommit = false
		d.schedule(l, 0)
	}
}

// retry hands the next batch to the emitter.
func (d *pendingDriver) retry(l *lanes.Lane) {
	e, s := d.e, &d.retries
	snapshot, err := e.Clock.Snapshot()
	sinkReady := e.sink.open && !e.sink.waiting && (e.once == nil || e.once.machine.CanAdmit())
	draining := s.requested == 0 && osclock.Mono().Before(s.quietUntil) || e.diversion.suspends()
	if err != nil || !sinkReady || draining || d.failed || d.blocksInput() {
		d.schedule(l, retryBackoff.Min)
		return
	}
	alone := len(e.held.batches) == 0 && len(e.commit.staged.batches) == 0
	if !alone && e.passes.atomic() {
		s.afterCommit = true
		return
	}
	r, record, err := d.readBatch()
	if err != nil {
		d.fail(e.unreadableState(err))
		return
	}
	s.current, s.graceEnd = r, osclock.After(drainGrace)
	d.updateStatus()
	if record != nil {
		times := slices.Repeat([]int64{snapshot.Now.NS()}, len(r.keys))
		e.evaluate(l, 0, batch.NewBundle(record, nil, lineage.Lineage{}, times, times), snapshot.Now, r)
	}
	switch {
	case r.held == nil:
		r.finish()
	case alone: // otherwise it is flushed with the other rows
		e.drain(l)
	}
}

// readBatch decodes the changes from the cursor on, and deletes obsolete ones. The record is nil if
// the batch has no rows.
func (d *pendingDriver) readBatch() (r *retryBatch, record arrow.RecordBatch, err error) {
	s := &d.retries
	upserts := d.e.plan.Sink.Traits.Changes == descriptor.ChangesUpserted
	r = &retryBatch{driver: d, joint: upserts && !s.small && !runtime.Tight(d.e.config.Alloc)}
	left := s.rows
	if r.joint {
		left = maxJointRows
	}
	if err := d.readLayouts(); err != nil {
		return nil, nil, err
	}

	// Skipped entries count toward the limit too, which bounds the work for one batch.
	decoder := rowcodec.NewSchemaDecoder(d.schema)
	d.tables.Scan(pendingBranch, tableChanges, s.cursor, nil, false, func(key, value []byte) bool {
		if left == 0 || decoder.Bytes() >= maxRetryBytes {
			r.next = bytes.Clone(key)
			return false
		}
		left--
		err = d.readChange(r, decoder, bytes.Clone(key), value)
		return err == nil
	})
	err = cmp.Or(err, d.tables.Err())
	if err != nil || len(r.keys) == 0 {
		return r, nil, err
	}
	r.reasons = make([]string, len(r.keys))
	return r, finishRecord(decoder, d.schema, d.e.config.Alloc), nil
}

// finishRecord returns the rows of a decoder. The caller releases them.
func finishRecord(decoder *rowcodec.Decoder, schema *arrow.Schema, alloc memory.Allocator) arrow.RecordBatch {
	rows := decoder.Len()
	columns := decoder.Finish(alloc)
	defer releaseColumns(columns)
	for i, column := range columns {
		if column.NullN() > 0 && !schema.Field(i).Nullable { // a delete that is older than the column
			columns[i] = zeroNulls(column)
		}
	}
	return array.NewRecordBatch(schema, columns, int64(rows))
}

// readLayouts adds the conversions that d.conversions lacks.
func (d *pendingDriver) readLayouts() error {
	return readConversions(d.tables, pendingBranch, d.conversions, d.layout, d.e.plan.Parallelism > 1)
}

// readChange adds an entry to a batch if it can be retried. It takes ownership of key.
func (d *pendingDriver) readChange(r *retryBatch, rows *rowcodec.Decoder, key, value []byte) error {
	change, err := decodeChange(value)
	conversion := d.conversions[change.layout]
	switch {
	case err != nil || conversion == nil:
		return rowcodec.ErrMalformed
	case !conversion.keeps(change):
		d.tables.Delete(pendingBranch, tableChanges, key)
		return nil
	case conversion.lacksValues && !change.deleted:
		d.reason = lacksValuesReason
		return nil
	}
	d.row, err = conversion.mapping.Append(d.row[:0], change.row)
	if err != nil {
		return err
	}
	r.keys = append(r.keys, key)
	r.origins = append(r.origins, change.origin)
	_, err = rows.Append(d.row)
	return err
}

// zeroNulls takes ownership of a decoded column, and returns one with zero values in place of nulls.
func zeroNulls(column arrow.Array) arrow.Array {
	defer column.Release()
	buffers := slices.Clone(column.Data().Buffers())
	buffers[0] = nil
	data := array.NewData(column.DataType(), column.Len(), buffers, column.Data().Children(), 0, 0)
	defer data.Release()
	return array.MakeFromData(data)
}

// inFlight returns the rows of the retry that the emitter holds, or nil. d may be nil.
func (d *pendingDriver) inFlight() *collected {
	if d == nil || d.retries.current == nil {
		return nil
	}
	return d.retries.current.held
}

// isJoint reports whether an offer is that of a joint batch. d may be nil.
func (d *pendingDriver) isJoint(o *offer) bool {
	c := d.inFlight()
	return c != nil && c.retry.joint && c.firstID == o.ids[0]
}

// endJointAttempt withdraws the rows of a joint batch that the last attempt has left unanswered.
func (e *Emitter) endJointAttempt(l *lanes.Lane) {
	if c := e.pending.inFlight(); c != nil && c.retry.joint && c.has(e.sink.last) {
		e.apply(l, connector.SinkAnswer{FirstID: c.firstID, LastID: c.firstID + uint64(c.rows) - 1, Rejected: notAttempted})
	}
}

// finish deletes the changes that the sink has committed, and schedules the next batch.
//
// Under MODE EXACTLY ONCE, the deletions precede the write that forgets the commit's intent. After a
// crash in between, deleteApplied repeats them.
func (r *retryBatch) finish() {
	d, s := r.driver, &r.driver.retries
	written, failed := 0, 0
	for row, reason := range slices.Backward(r.reasons) {
		switch {
		case reason == notAttempted:
			r.next, s.small = r.keys[row], true
		case reason == "":
			written++
			d.tables.Delete(pendingBranch, tableChanges, r.keys[row])
		case d.e.plan.Policy.Kind == model.PolicyIgnore:
			d.tables.Delete(pendingBranch, tableChanges, r.keys[row])
		default:
			failed++
			d.reason = reason
		}
	}
	var took time.Duration
	if r.held != nil {
		took = d.e.sink.lastFlush
	}
	pause := s.advance(r, written, failed, took)
	d.e.stats.retried(written)
	d.commit()
	// The emitter is in the middle of ending a flush, so it cannot take input yet.
	d.e.Node().PostHome(func(l *lanes.Lane) {
		d.resume(l)
		d.schedule(l, pause)
	})
}

// advance records the outcome of a batch, and returns the pause before the next.
func (s *retrySchedule) advance(r *retryBatch, written, failed int, took time.Duration) time.Duration {
	s.current, s.cursor = nil, r.next
	s.progressed = s.progressed || written > 0
	switch {
	case r.joint:
	case took > retryBatchTime:
		s.rows = max(s.rows/2, minRetryRows)
	case took < retryBatchTime/2 && r.next != nil:
		s.rows = min(2*s.rows, maxRetryRows)
	}
	pause := failurePauseFactor * took * time.Duration(failed) / time.Duration(max(written+failed, 1))
	if s.cursor == nil { // the pass has ended
		s.idlePasses++
		if s.progressed || r.driver.count() == 0 {
			s.idlePasses = 0
		}
		s.small, s.progressed = false, false
		s.requested = max(s.requested-1, 0)
		pause = max(pause, retryBackoff.Delay(s.idlePasses+1))
	}
	if s.requested > 0 {
		pause = 0
	}
	return min(max(pause, time.Millisecond), retryBackoff.Max)
}

// deleteApplied deletes the changes whose retry a predecessor has committed under MODE EXACTLY ONCE.
// It must run before their origins can be pruned.
func (d *pendingDriver) deleteApplied() {
	d.tables.Scan(pendingBranch, tableChanges, nil, nil, false, func(key, value []byte) bool {
		if change, err := decodeChange(value); err == nil && d.e.once.machine.Applied(0, change.origin) {
			d.tables.Delete(pendingBranch, tableChanges, key)
		}
		return true
	})
	d.commit()
}
