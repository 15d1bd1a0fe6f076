// SPDX-License-Identifier: Apache-2.0

package capture

import (
	"slices"
	"sync"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// ChunkBytes is the size of text at which a source should hand over a Chunk.
const ChunkBytes = 256 << 10

// Chunk is consecutive entries of a stream. Its receiver owns it.
type Chunk struct {
	Entries []Entry
	Text    []byte
	// CaughtUp means that the server had nothing more to send.
	CaughtUp bool
	// Gap describes changes that the server has left out among the entries, or is empty.
	Gap string
	// LogPosition, unless it is 0, is a place in the server's log whose earlier changes are all in
	// this chunk or its predecessors.
	LogPosition uint64
}

// Transaction identifies a transaction of the log.
type Transaction struct {
	// LSN is where its commit record starts.
	LSN uint64
	// Time is when it committed, in Unix nanoseconds.
	Time int64
	XID  uint32
}

// Entry is a change, or a position without one.
type Entry struct {
	Position
	Transaction Transaction
	// LastCommit is the latest transaction from which a change has been read. It is stored with the
	// position, unless it is zero.
	LastCommit Commit
	// Number counts the changes of the transaction, or the rows of a Page, from 1.
	Number uint64
	// Continued means that the entries up to this one do not end a transaction.
	Continued bool
	// Lagging means that changes of later transactions than that of Position may have been delivered.
	Lagging bool
	// Text[start:split] of the chunk is the event, and Text[split:end] the note.
	start, split, end int

	// The fields below are set only in a source with partitions. ReadFrom is nil except in a row of a
	// snapshot, and Partition unless that is outside StreamPartition.
	serial, index uint64
	ReadFrom      *descriptor.CapturedTable
	Partition     *PagePartition
	Notice        *Notice
}

// PagePartition is a partition that has only the rows of one Page, which Digest identifies.
type PagePartition struct {
	Number uint32
	Digest uint64
}

// spareChunks has acknowledged chunks of the usual size. Others would hold more memory than they count for.
var spareChunks = sync.Pool{New: func() any { return new(Chunk) }}

func isOfUsualSize(textBytes int) bool { return ChunkBytes/2 <= textBytes && textBytes <= 2*ChunkBytes }

// Add appends an entry, and copies its event and note. A note without an event is the reason why a
// change cannot be delivered. An entry with neither is only a position.
func (c *Chunk) Add(e Entry, event, note []byte) {
	e.start, e.split = len(c.Text), len(c.Text)+len(event)
	c.Text = append(append(c.Text, event...), note...)
	e.end = len(c.Text)
	c.Entries = append(c.Entries, e)
}

// Content returns the event and note of one of the entries.
func (c *Chunk) Content(e *Entry) (event, note []byte) {
	return c.Text[e.start:e.split], c.Text[e.split:e.end]
}

// Last returns the last entry, which must exist.
func (c *Chunk) Last() *Entry { return &c.Entries[len(c.Entries)-1] }

// Cut moves the content to a new chunk, or returns nil if there is none. With holdLast, the last entry
// stays, so that the end of its transaction can still be recorded in it.
func (c *Chunk) Cut(holdLast bool) *Chunk {
	n, end := len(c.Entries), len(c.Text)
	if holdLast {
		n, end = n-1, c.Last().start
	}
	if n == 0 && !c.CaughtUp && c.Gap == "" && c.LogPosition == 0 {
		return nil
	}

	// A full chunk takes the buffers along. Any other gets copies, so that it holds no unused memory.
	cut, next := &Chunk{c.Entries[:n], c.Text[:end], c.CaughtUp, c.Gap, c.LogPosition}, c
	if isOfUsualSize(end) && isOfUsualSize(cap(c.Text)) {
		next = spareChunks.Get().(*Chunk)
		next.Entries = slices.Grow(next.Entries[:0], n)
		next.Text = slices.Grow(next.Text[:0], end)
	} else {
		cut.Entries = slices.Clone(cut.Entries)
		cut.Text = slices.Clone(cut.Text)
		if cap(c.Text) > 2*ChunkBytes && end <= 2*ChunkBytes { // large rows have ended
			next = new(Chunk)
		}
	}
	*c = Chunk{Entries: append(next.Entries[:0], c.Entries[n:]...), Text: append(next.Text[:0], c.Text[end:]...)}
	if holdLast {
		e := c.Last()
		e.start, e.split, e.end = 0, e.split-end, e.end-end
	}
	return cut
}
