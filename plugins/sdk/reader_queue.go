// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"sync"
)

// A chunk is full at either of these sizes.
const (
	chunkBytes   = 256 << 10
	chunkEntries = 16 << 10
)

// entryKind identifies the call of an Output that has made an entry.
type entryKind uint8

// The kinds before checkpointEntry are numbered, and become rows of a batch.
const (
	rowEntry     entryKind = iota // its data is the payload
	invalidEntry                  // its data is the reason
	beginEntry
	endEntry
	checkpointEntry // its data is the cursor
	caughtUpEntry
	tablesEntry  // its data is checkpoint.tables of the checkpoints that follow
	barrierEntry // later entries wait until all earlier ones are durable
	// The data of the remaining kinds is a tableReport.
	progressEntry
	unreadEntry
	catalogEntry
	logPositionEntry
)

func (k entryKind) numbered() bool { return k < checkpointEntry }

type entry struct {
	kind entryKind
	size uint32 // of its data
}

// chunk holds consecutive entries, and their data in the same order.
type chunk struct {
	entries []entry
	data    []byte
	// first is the number of its first numbered entry. readerSource sets it.
	first uint64
}

func (c *chunk) add(kind entryKind, data []byte) {
	c.entries = append(c.entries, entry{kind, uint32(len(data))})
	c.data = append(c.data, data...)
}

func (c *chunk) full() bool { return len(c.data) >= chunkBytes || len(c.entries) >= chunkEntries }

func (c *chunk) reset() { c.entries, c.data = c.entries[:0], c.data[:0] }

// chunkQueue passes entries from the goroutine of a Reader to that of its channel. It collects them in one
// chunk, so batches grow while the host is busy.
type chunkQueue struct {
	// filled and taken each hold at most one wake-up, for the channel and for the Reader.
	filled, taken chan struct{}

	mu      sync.Mutex
	waiting chunk
	ended   error
}

func newChunkQueue() *chunkQueue {
	return &chunkQueue{filled: make(chan struct{}, 1), taken: make(chan struct{}, 1)}
}

// put copies the entries of c. It waits while the queue is full, and fails only if ctx ends meanwhile.
func (q *chunkQueue) put(ctx context.Context, c *chunk) error {
	q.mu.Lock()
	for q.waiting.full() {
		q.mu.Unlock()
		select {
		case <-q.taken:
		case <-ctx.Done():
			return ctx.Err()
		}
		q.mu.Lock()
	}
	if len(q.waiting.entries) == 0 {
		wake(q.filled)
	}
	q.waiting.entries = append(q.waiting.entries, c.entries...)
	q.waiting.data = append(q.waiting.data, c.data...)
	q.mu.Unlock()
	return nil
}

// end records why no more entries follow. err must not be nil.
func (q *chunkQueue) end(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ended = err
	wake(q.filled)
}

// take exchanges an empty chunk for the waiting entries. If there are none, it returns false and the error
// that end has recorded, if any.
func (q *chunkQueue) take(empty *chunk) (bool, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting.entries) == 0 {
		return false, q.ended
	}
	*empty, q.waiting = q.waiting, *empty
	wake(q.taken)
	return true, nil
}

// wake leaves a wake-up in a channel with room for one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
