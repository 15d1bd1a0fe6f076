// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"errors"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/osclock"
)

// leastCut is the smallest attempt that bundles are cut into. Each attempt costs the sink a sync, and a tiny MAX BATCH SIZE asks for prompt
// flushes, not for one sync a row.
const leastCut = 64 << 10

// slowAttempt is the duration from which an incomplete attempt without an error counts as
// backpressure. The sink has already waited, so the remaining rows are offered without a backoff.
const slowAttempt = 900 * time.Millisecond

// payloads is what one collected batch became: encoded rows with consecutive identities, their lineage, and the source rows for error records.
type payloads struct {
	record  arrow.RecordBatch // sinkSchema
	firstID uint64
	rows    int
	open    int               // rows without an answer
	first   int               // no row before it is without an answer
	answer  []bool            // allocated with the first partial answer
	refused []runtime.Failure // by the sink, and not reported yet
	lineage lineage.Lineage
	source  arrow.RecordBatch // the input record
	origin  []uint32          // source row of each payload; nil: the same
	now     vtime.Logical

	// Of the source rows, for error records.
	low, high []int64
	groups    []batch.Group
}

var sinkSchema = arrow.NewSchema([]arrow.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Uint64},
	{Name: "payload", Type: arrow.BinaryTypes.Binary},
}, nil)

// releaseSource returns the source rows back; they are kept only for error records.
func (p *payloads) releaseSource() {
	if p.source != nil {
		p.source.Release()
	}
}

func (p *payloads) answered(row int) bool { return p.answer != nil && p.answer[row] }

// flush makes what is held due.
func (e *Emitter) flush(l *lanes.Lane) {
	if len(e.held) > 0 {
		e.due = true
		e.publish(l)
	}
}

// publish offers the unanswered payloads, as many as one attempt holds. From here until all are answered the relays are held back.
func (e *Emitter) publish(l *lanes.Lane) {
	if !e.due || len(e.held) == 0 || e.closed {
		return
	}
	e.deadline.Disarm(l)
	if !e.sink.parked {
		e.sink.parked = true
		e.branch.Park()
	}
	if e.sink.under || e.sink.waiting || !e.sink.open || e.session == nil {
		return
	}
	records := e.portion()
	e.sink.attempt++
	e.sink.under, e.sink.started = true, osclock.Mono()
	e.stats.publishing()
	e.session.Publish(e.sink.attempt, records...)
	for _, r := range records {
		r.Release()
	}
}

// portion lists the oldest unanswered payloads: those of the whole flush, unless they are more than an attempt may hold.
func (e *Emitter) portion() []arrow.RecordBatch {
	pieces := make([]arrow.RecordBatch, 0, len(e.held))
	room := connector.MaxAttemptBytes
	if f := e.plan.Flush; e.bundled && !f.Immediate { // no MAX BATCH SIZE upstream bounds a bundle as a whole
		room = int(min(int64(room), max(f.MaxBytes, leastCut)))
	}
	for _, p := range e.held {
		if p.open == 0 {
			continue
		}
		rows, size, whole := p.oldest(room, len(pieces) == 0)
		if !whole && len(rows) == 0 {
			break
		}
		pieces = p.appendRuns(pieces, rows)
		e.sink.last = p.firstID + uint64(p.rows) - 1
		if room -= size; !whole {
			e.sink.last = p.firstID + uint64(rows[len(rows)-1])
			break
		}
	}
	return pieces
}

// appendRuns adds a reference to each run of consecutive rows; nil stands for all rows.
func (p *payloads) appendRuns(pieces []arrow.RecordBatch, rows []uint32) []arrow.RecordBatch {
	if rows == nil {
		p.record.Retain()
		return append(pieces, p.record)
	}
	first := 0
	for n, r := range rows {
		if n+1 == len(rows) || rows[n+1] != r+1 {
			pieces = append(pieces, p.record.NewSlice(int64(rows[first]), int64(r)+1))
			first = n + 1
		}
	}
	return pieces
}

// oldest lists the unanswered rows that fit into room, nil for all rows there are; whole says that no unanswered row is left out. With first
// set the oldest row is among them whatever its size.
func (p *payloads) oldest(room int, first bool) (rows []uint32, size int, whole bool) {
	offsets := p.record.Column(connector.SinkPayload).(*array.Binary).ValueOffsets()
	if size = int(offsets[p.rows] - offsets[0]); p.open == p.rows && size <= room {
		return nil, size, true
	}
	size = 0
	for r := p.first; r < p.rows; r++ {
		if p.answered(r) {
			continue
		}
		more := int(offsets[r+1] - offsets[r])
		if size+more > room && (len(rows) > 0 || !first) {
			return rows, size, false
		}
		rows, size = append(rows, uint32(r)), size+more
	}
	return rows, size, true
}

// oldest is the identity of the oldest payload without an answer; there is one.
func (e *Emitter) oldest() uint64 {
	for _, p := range e.held {
		if p.open > 0 {
			return p.firstID + uint64(p.first)
		}
	}
	return e.nextID
}

// attemptEnded takes up the outcome of an attempt.
func (e *Emitter) attemptEnded(l *lanes.Lane, attempt uint64, answers []connector.SinkAnswer, failure error) {
	if attempt != e.sink.attempt || !e.sink.under || e.closed {
		return
	}
	e.sink.under = false
	for _, a := range answers {
		e.judge(l, a)
	}
	for _, p := range e.held {
		e.reportRefused(l, p)
	}
	if e.complete(l) {
		return
	}
	took := osclock.Mono().Sub(e.sink.started)
	if failure == nil && (e.oldest() > e.sink.last || took >= slowAttempt) {
		e.sink.slow = e.sink.slow || took >= slowAttempt
		e.stats.waited(took, len(answers) > 0)
		e.sink.failures = 0
		e.publish(l)
		return
	}
	e.sink.failures++
	wait := e.backoff(e.sink.failures)
	var asked interface{ RetryAfter() time.Duration }
	if errors.As(failure, &asked) {
		wait = max(wait, asked.RetryAfter()) // a receiver may lengthen the pause, never shorten it
	}
	e.stats.failed(failure, wait)
	if failure != nil && e.sink.failures == 1 && e.plan.GeneralLog {
		e.config.Log.Error("publishing failed; retrying", "emitter", e.plan.Ref.Name, "domain", e.plan.Ref.Domain, "error", failure)
	}
	e.retryAfter(l, wait)
}

func (e *Emitter) retryAfter(l *lanes.Lane, wait time.Duration) {
	e.sink.waiting = true
	e.sink.retryAt = osclock.Mono().Add(wait)
	l.Arm(&e.sink.retry, wait, lanes.Func(func(l *lanes.Lane) {
		e.sink.waiting = false
		e.publish(l)
	}))
}

// judge applies one answer to the payloads it names.
func (e *Emitter) judge(l *lanes.Lane, a connector.SinkAnswer) {
	for _, p := range e.held {
		from, to := max(a.FirstID, p.firstID), min(a.LastID, p.firstID+uint64(p.rows)-1)
		if from > to || p.open == 0 {
			continue
		}
		if p.answer == nil && p.open == p.rows && to-from+1 == uint64(p.rows) && a.Rejected == "" {
			p.open = 0
			continue
		}
		if p.answer == nil {
			p.answer = make([]bool, p.rows)
		}
		for id := from; id <= to; id++ {
			row := int(id - p.firstID)
			if p.answer[row] {
				continue
			}
			p.answer[row] = true
			p.open--
			if a.Rejected != "" {
				e.rejected(l, p, row, a.Rejected)
			}
		}
		for p.first < p.rows && p.answer[p.first] {
			p.first++
		}
	}
}

// complete settles the held payloads if every one of them was answered, and lets the relays go on.
func (e *Emitter) complete(l *lanes.Lane) bool {
	sent := 0
	for _, p := range e.held {
		if p.open > 0 {
			return false
		}
		sent += p.rows
	}
	for i, p := range e.held {
		p.record.Release()
		p.releaseSource()
		p.lineage.Settle()
		e.held[i] = nil
	}
	e.held = e.held[:0]
	e.bytes, e.bundled, e.due, e.sink.failures, e.sink.slow = 0, false, false, 0, false
	e.stats.completed(sent)
	if e.sink.parked {
		e.sink.parked = false
		e.branch.Unpark(l)
	}
	return true
}
