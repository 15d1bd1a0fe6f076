// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/edge/ingest"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/httpbody"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// noAckTimeout takes the place of ACK TIMEOUT under NO_ACK.
	noAckTimeout = 30 * time.Second
	// A buffer's MAX SIZE counts bodies only. The headers and bookkeeping of its requests may take as
	// much again, and at least minOverheadLimit.
	minOverheadLimit = 16 << 20
	requestOverhead  = 512
)

const (
	notRunning = "the ingestor is not running"
	// partly ends the reason for a request that may have been started.
	partly = "; some rows may have been processed"
)

// queue holds the unfinished requests of one ingestor in order of arrival. It outlives its source,
// because ALTER closes the paused source and opens another one.
//
// A body is read only under mu, and never once its delivery is finished.
type queue struct {
	mu      sync.Mutex
	source  *source           // nil between two sources
	request sdk.SourceRequest // of the last source
	paused  bool
	// started are the deliveries that the source has begun, by ascending number. Only the last can
	// have rows left. waiting follow them.
	started, waiting []*delivery
	numbered         uint64 // the last number given
	// buffered and overhead are the sums over the deliveries.
	buffered, overhead int64
	// unreported counts the requests that a pause has buffered or refused, for DESCRIBE. dropped counts those
	// that have failed after their sender got a 202.
	unreported struct{ buffered, refused, dropped int }
	// backlog counts the deliveries that have backlogged set, and their bodies.
	backlog struct{ requests, bytes int64 }
}

// delivery is one request for one ingestor.
type delivery struct {
	message httpbody.Message
	// response is set when done is closed.
	response ingest.Response
	done     chan struct{}
	// startBy ends the wait of a delivery that has no number yet.
	startBy osclock.Deadline
	// detached means that the sender has had its 202, and the delivery owns a copy of the body.
	detached bool
	// buffered and overhead are its share of the buffer; zero unless it arrived during a pause.
	buffered, overhead int64
	// backlogged is set from its arrival during a pause until it is first started, or is finished.
	backlogged bool

	number      uint64
	cursor      *httpbody.Cursor // nil unless it is started and has records left
	rows, acked uint32           // passed to the host, and acknowledged by it
	invalid     int              // rows that the host has rejected
	firstRow    uint32           // the least of those rows
	firstReason string
}

func (q *queue) acknowledged() bool {
	return q.request.Mode == descriptor.AckParallel || q.request.Mode == descriptor.AckSequential
}

// footprint returns what a message takes of a buffer.
func footprint(m httpbody.Message) (buffered, overhead int64) {
	overhead = requestOverhead
	for name, values := range m.Header {
		for _, value := range values {
			overhead += int64(len(name) + len(value) + 64)
		}
	}
	return int64(len(m.Body)), overhead
}

// refuses returns why offer would refuse m now, or "". q may be nil.
func (q *queue) refuses(m httpbody.Message) string {
	if q == nil {
		return notRunning
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.refusesLocked(m)
}

func (q *queue) report(b *sdk.Batch) {
	b.Buffered(q.unreported.buffered)
	b.Refused(q.unreported.refused)
	b.Dropped(q.unreported.dropped)
	b.Backlog(int(q.backlog.requests), q.backlog.bytes)
	q.unreported.buffered, q.unreported.refused, q.unreported.dropped = 0, 0, 0
}

func (q *queue) leaveBacklog(d *delivery) {
	if d.backlogged {
		d.backlogged = false
		q.backlog.requests, q.backlog.bytes = q.backlog.requests-1, q.backlog.bytes-d.buffered
	}
}

func (q *queue) refusesLocked(m httpbody.Message) string {
	quiesce := q.request.Quiesce
	switch {
	case !q.paused && q.source == nil:
		return notRunning
	case !q.paused:
		return ""
	case quiesce.Mode != descriptor.Buffer:
		return "the ingestor is paused"
	}
	buffered, overhead := footprint(m)
	if q.buffered+buffered > quiesce.BufferBytes || q.overhead+overhead > max(quiesce.BufferBytes, minOverheadLimit) {
		return "the ingestor is paused and its buffer is full"
	}
	return ""
}

// offer queues a request. The result may be finished already. q may be nil.
func (q *queue) offer(m httpbody.Message) *delivery {
	if q == nil {
		return answered(ingest.Unavailable(notRunning))
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if reason := q.refusesLocked(m); reason != "" {
		q.unreported.refused++
		return answered(ingest.Unavailable(reason))
	}
	d := &delivery{message: m, done: make(chan struct{})}
	d.startBy = osclock.After(cmp.Or(q.request.AckTimeout, noAckTimeout))
	q.waiting = append(q.waiting, d)
	if !q.paused {
		q.source.wakeUp()
		return d
	}
	q.unreported.buffered++
	d.buffered, d.overhead = footprint(m)
	q.buffered, q.overhead = q.buffered+d.buffered, q.overhead+d.overhead
	d.backlogged, q.backlog.requests, q.backlog.bytes = true, q.backlog.requests+1, q.backlog.bytes+d.buffered
	if q.acknowledged() {
		return d // the buffer is volatile, so the sender waits for its rows as always
	}
	d.detached, d.message.Body = true, bytes.Clone(m.Body)
	return answered(ingest.Response{Status: http.StatusAccepted})
}

// answered returns a finished delivery that is in no queue.
func answered(r ingest.Response) *delivery { return &delivery{response: r} }

// await returns the outcome of d. Once d is started, only the host or ctx ends the wait: refusing a
// request whose rows are still being processed would only add duplicates.
func (q *queue) await(ctx context.Context, d *delivery) ingest.Response {
	if d.done == nil {
		return d.response
	}
	late := osclock.NewAlarm(d.startBy.Left())
	defer late.Stop()
	for {
		select {
		case <-d.done:
			return d.response
		case <-late.C():
			q.withdraw(d, false, "the pipeline is applying backpressure")
		case <-ctx.Done():
			q.withdraw(d, true, "the request was cancelled"+partly)
		}
	}
}

func (q *queue) withdraw(d *delivery, evenIfStarted bool, reason string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if d.response.Status == 0 && (evenIfStarted || d.number == 0) {
		q.abort(d, ingest.Unavailable(reason))
	}
}

// abort removes d from the queue and finishes it. Later reports on its rows are ignored.
func (q *queue) abort(d *delivery, r ingest.Response) {
	is := func(other *delivery) bool { return other == d }
	q.started, q.waiting = slices.DeleteFunc(q.started, is), slices.DeleteFunc(q.waiting, is)
	q.finish(d, r)
}

// finish responds to a delivery that has been removed from the queue.
func (q *queue) finish(d *delivery, r ingest.Response) {
	if d.detached && !r.Accepted() {
		q.unreported.dropped++
		q.request.Environment.Log.Warn("a buffered request failed", "ingestor", q.request.Name, "reason", r.Text)
	}
	q.buffered, q.overhead = q.buffered-d.buffered, q.overhead-d.overhead
	q.leaveBacklog(d)
	d.message, d.cursor, d.response = httpbody.Message{}, nil, r
	close(d.done)
}

// fill passes rows to the host until b is full or no request is left.
func (q *queue) fill(b *sdk.Batch) {
	defer q.report(b)
	for room := true; room; {
		d := q.current()
		if d == nil {
			return
		}
		room = d.cursor.Fill(b)
		if d.rows = d.cursor.Rows(); d.cursor.Done() {
			d.cursor = nil
			if d.acked >= d.rows { // no acknowledgement will follow: the body has no further row
				q.started = q.started[:len(q.started)-1]
				q.complete(d)
			}
		}
	}
}

// current returns the delivery that has rows left, starting the next one if necessary, or nil.
func (q *queue) current() *delivery {
	if n := len(q.started); n > 0 && q.started[n-1].cursor != nil {
		return q.started[n-1]
	}
	for len(q.waiting) > 0 {
		d := shift(&q.waiting)
		q.leaveBacklog(d)
		q.numbered++
		cursor, err := httpbody.NewCursor(d.message, q.numbered, &q.request)
		switch {
		case errors.Is(err, httpbody.ErrTooLarge):
			q.finish(d, ingest.Response{Status: http.StatusRequestEntityTooLarge, Text: err.Error()})
		case err != nil:
			q.finish(d, ingest.Response{Status: http.StatusBadRequest, Text: "the body cannot be read: " + err.Error()})
		default:
			cursor.Skip(d.acked)
			d.number, d.cursor, q.started = q.numbered, cursor, append(q.started, d)
			return d
		}
	}
	return nil
}

func shift(list *[]*delivery) *delivery {
	first := (*list)[0]
	(*list)[0], *list = nil, (*list)[1:]
	return first
}

// acknowledge completes the deliveries whose rows are all at or before p.
func (q *queue) acknowledge(p httpbody.Position) {
	for len(q.started) > 0 && q.started[0].number <= p.Body {
		d := q.started[0]
		if d.acked = d.rows; d.number == p.Body {
			d.acked = p.Row
		}
		if d.cursor != nil || d.acked < d.rows {
			return
		}
		q.complete(shift(&q.started))
	}
}

// complete responds to a delivery whose rows have all been acknowledged.
func (q *queue) complete(d *delivery) {
	switch {
	case d.invalid > 0 && d.rows == 1: // one payload, which may be an array of many records
		text := "the body has an invalid record; any valid ones were processed. The first error is on " + d.firstReason
		q.finish(d, ingest.Response{Status: http.StatusBadRequest, Text: text})
	case d.invalid > 0:
		text := fmt.Sprintf("%d of %d records are invalid; the others were processed. The first is on %s",
			d.invalid, d.rows, d.firstReason)
		q.finish(d, ingest.Response{Status: http.StatusBadRequest, Text: text})
	case q.acknowledged():
		q.finish(d, ingest.Response{Status: http.StatusOK})
	default:
		q.finish(d, ingest.Response{Status: http.StatusAccepted})
	}
}

// fail records that the row at p was not processed. An invalid row does not stop the rest of its
// request. Any other failure does, because the sender will repeat all of it.
func (q *queue) fail(p httpbody.Position, f sdk.Failure) {
	i, found := slices.BinarySearchFunc(q.started, p.Body, func(d *delivery, n uint64) int { return cmp.Compare(d.number, n) })
	if !found || !q.acknowledged() {
		return
	}
	d := q.started[i]
	if !f.Invalid {
		q.abort(d, ingest.Unavailable("a row could not be delivered"+partly))
		return
	}
	d.invalid++
	if d.invalid == 1 || p.Row < d.firstRow { // failures arrive in any order
		d.firstRow, d.firstReason = p.Row, q.explain(p, f)
	}
}

// explain returns the message for a sender whose row is invalid. Only the ingestor's own reasons
// are passed on; those of other operators may name hosts and tables that the sender should not
// learn of.
func (q *queue) explain(p httpbody.Position, f sdk.Failure) string {
	subject := fmt.Sprintf("INGESTOR %s in domain %s: ", q.request.Name, q.request.Client["domain"])
	reason, own := strings.CutPrefix(f.Reason, subject)
	switch {
	case !own:
		reason = "the pipeline rejected the row; see the node's log"
	case strings.HasPrefix(reason, "line "):
		return fmt.Sprintf("%.1000s", reason)
	}
	return fmt.Sprintf("line %d: %.1000s", p.Line, reason)
}

// attach makes s the source of the queue.
func (q *queue) attach(s *source, r sdk.SourceRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.detachLocked()
	if r.Framing != q.request.Framing || r.Format.Name != q.request.Format.Name {
		for _, d := range q.waiting {
			d.acked, d.invalid = 0, 0 // rows are counted differently now
		}
	}
	q.source, q.request, q.paused = s, r, false
}

// detachLocked ends the use of the current source, if any. After a pause, the next source continues
// each request after its acknowledged rows. Otherwise, senders that are still waiting must retry.
func (q *queue) detachLocked() {
	unfinished := append(q.started, q.waiting...)
	q.source, q.started, q.waiting = nil, nil, nil
	for _, d := range unfinished {
		if d.cursor = nil; q.paused || d.detached {
			q.waiting = append(q.waiting, d)
		} else {
			q.finish(d, ingest.Unavailable("the ingestor has stopped"+partly))
		}
	}
}

// discard empties a queue that has no source, and returns how many of its requests had been accepted.
// It does nothing, and closed is false, if the queue has a source.
func (q *queue) discard() (lost int, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.source != nil {
		return 0, false
	}
	q.paused = false
	q.detachLocked()
	lost, q.waiting = len(q.waiting), nil
	return lost, true
}
