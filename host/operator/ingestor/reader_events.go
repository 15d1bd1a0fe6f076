// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"context"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/connector"
)

// A sourceEvent is a batch, a notice or a change of state.
type sourceEvent struct {
	batch  arrow.RecordBatch
	bytes  int64
	notice *connector.Notice
	status connector.SourceStatus
}

// An eventQueue passes the events of a session to a Reader. It never blocks the session, whose
// credit bounds the batches.
type eventQueue struct {
	// added has a capacity of 1.
	added chan struct{}

	mu     sync.Mutex
	events []sourceEvent
}

// SourceBatch implements connector.SourceEvents.
func (q *eventQueue) SourceBatch(_ uint64, batch arrow.RecordBatch, bytes int64) {
	q.add(sourceEvent{batch: batch, bytes: bytes})
}

// SourceState implements connector.SourceEvents.
func (q *eventQueue) SourceState(s connector.SourceStatus) { q.add(sourceEvent{status: s}) }

// SourceNotice implements connector.NoticeEvents.
func (q *eventQueue) SourceNotice(_ uint64, n connector.Notice) { q.add(sourceEvent{notice: &n}) }

func (q *eventQueue) add(e sourceEvent) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.events = append(q.events, e)
	select {
	case q.added <- struct{}{}:
	default:
	}
}

// next waits for an event. Once ctx has ended, it returns only those that are queued.
func (q *eventQueue) next(ctx context.Context) (_ sourceEvent, ok bool) {
	for {
		q.mu.Lock()
		if len(q.events) > 0 {
			e := q.events[0]
			q.events = q.events[1:]
			q.mu.Unlock()
			return e, true
		}
		q.mu.Unlock()
		select {
		case <-q.added:
		case <-ctx.Done():
			return sourceEvent{}, false
		}
	}
}

// isEmpty reports whether next would wait.
func (q *eventQueue) isEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.events) == 0
}

// discard releases the queued batches.
func (q *eventQueue) discard() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.events {
		if e.batch != nil {
			e.batch.Release()
		}
	}
	q.events = nil
}
