// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"sync"
	"sync/atomic"
)

// A chunk is full at either of these sizes, but has room for one more checkpoint. So a row and the checkpoint
// after it are published together. A longer entry gets a chunk of its own.
const (
	chunkBytes   = 256 << 10
	chunkEntries = 8 << 10
)

// unreadChunks is the number of chunks that a Reader may begin after the one that its channel reads.
const unreadChunks = 2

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

// chunk holds consecutive entries, and their data in the same order. Its slices never grow.
type chunk struct {
	entries []entry
	data    []byte
	// published is the number of entries that the channel may read. It is final once next is set.
	published atomic.Int32
	next      atomic.Pointer[chunk]
	// first is the number of its first numbered entry. readerSource sets it.
	first uint64
}

var spareChunks = sync.Pool{New: func() any {
	return &chunk{entries: make([]entry, chunkEntries+1), data: make([]byte, chunkBytes+MaxCursorBytes)}
}}

// newChunk returns an empty chunk with room for an entry of size bytes.
func newChunk(size int) *chunk {
	if size > chunkBytes {
		return &chunk{entries: make([]entry, 2), data: make([]byte, size+MaxCursorBytes)}
	}
	return spareChunks.Get().(*chunk)
}

// release makes c available for reuse. It must have a successor, which shows that the Reader has left it.
func (c *chunk) release() {
	if len(c.data) == chunkBytes+MaxCursorBytes {
		c.published.Store(0)
		c.next.Store(nil)
		spareChunks.Put(c)
	}
}

// chunkQueue passes entries from the goroutine of a Reader to that of its channel, without a lock or a copy.
//
// The chunks form a linked list. The Reader appends to the last one, and publishes its entries at each
// checkpoint and when the chunk is full. The channel reads all that are published, so batches grow while the
// host is busy. For example, with A full and three of five entries of B published:
//
//	A: row row checkpoint row -> B: row row checkpoint | row row
//	           ^ the channel                                     ^ the Reader
type chunkQueue struct {
	// unread has an element for each chunk after the one that the channel reads. That is the backpressure.
	unread chan struct{}
	// filled wakes the channel. The Reader uses it only while waiting is set.
	filled  chan struct{}
	waiting atomic.Bool
	// heartbeats counts the signs of life that add no entry: repeated checkpoints, and returns of Read.
	heartbeats atomic.Uint64
	// ended is the reason why no more entries follow.
	ended atomic.Pointer[error]
}

func newChunkQueue() *chunkQueue {
	return &chunkQueue{unread: make(chan struct{}, unreadChunks), filled: make(chan struct{}, 1)}
}

// end records why no more entries follow. err must not be nil.
func (q *chunkQueue) end(err error) {
	q.ended.Store(&err)
	wake(q.filled)
}

// chunkWriter is the Reader's place in a chunkQueue.
type chunkWriter struct {
	queue *chunkQueue
	chunk *chunk
	// entries and size are what chunk holds, whether published or not.
	entries, size int
}

// fits reports whether the chunk has room for an entry with size bytes of data.
func (w *chunkWriter) fits(kind entryKind, size int) bool {
	entries, bytes := len(w.chunk.entries)-w.entries, len(w.chunk.data)-w.size
	if kind == checkpointEntry {
		return entries > 0 && size <= bytes
	}
	return entries > 1 && size+MaxCursorBytes <= bytes
}

// add appends an entry that fits.
func (w *chunkWriter) add(kind entryKind, data []byte) {
	w.chunk.entries[w.entries] = entry{kind, uint32(len(data))}
	w.entries++
	w.size += copy(w.chunk.data[w.size:], data)
}

// publish lets the channel read the entries so far.
func (w *chunkWriter) publish() {
	w.chunk.published.Store(int32(w.entries))
	if w.queue.waiting.Load() && w.queue.waiting.Swap(false) {
		wake(w.queue.filled)
	}
}

// extend publishes the chunk, and begins one with room for size bytes. It waits while the channel is
// behind, and fails only if ctx ends meanwhile.
func (w *chunkWriter) extend(ctx context.Context, size int) error {
	w.publish()
	select {
	case w.queue.unread <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	next := newChunk(size)
	w.chunk.next.Store(next)
	w.chunk, w.entries, w.size = next, 0, 0
	return nil
}

// chunkReader is the channel's place in a chunkQueue.
type chunkReader struct {
	queue *chunkQueue
	chunk *chunk
	// unsent has the published entries that were seen but not taken, and data begins with that of the first.
	unsent []entry
	data   []byte
	seen   int
}

// take removes the first unsent entry, and returns its data.
func (r *chunkReader) take() []byte {
	size := r.unsent[0].size
	data := r.data[:size]
	r.unsent, r.data = r.unsent[1:], r.data[size:]
	return data
}

// refill sets unsent, which must be empty, to further entries. If it finds none, it returns the reason why none
// will follow, if there is one. It moves on by one chunk at most, since only the first can be left empty.
func (r *chunkReader) refill() error {
	// Each of these loads must precede the next, since the Reader stores them in the opposite order.
	ended := r.queue.ended.Load()
	next := r.chunk.next.Load()
	published := int(r.chunk.published.Load())
	if published == r.seen && next != nil {
		<-r.queue.unread
		r.chunk, r.data, r.seen = next, next.data, 0
		published = int(next.published.Load())
	}
	r.unsent, r.seen = r.chunk.entries[r.seen:published], published
	if len(r.unsent) == 0 && ended != nil {
		return *ended
	}
	return nil
}

// await is refill, but waits until there are entries, the Reader ends or ctx does.
func (r *chunkReader) await(ctx context.Context) error {
	for {
		r.queue.waiting.Store(true)
		if err := r.refill(); err != nil || len(r.unsent) > 0 {
			r.queue.waiting.Store(false)
			return err
		}
		select {
		case <-r.queue.filled:
		case <-ctx.Done():
			return nil
		}
	}
}

// wake leaves a wake-up in a channel with room for one.
func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
