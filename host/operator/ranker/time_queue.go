// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// blockBytes is the size at which a block ends. It bounds what is rewritten if only some of its rows are due.
const blockBytes = 4 << 10

// retainedBytes is the largest buffer that a timeQueue keeps between steps.
const retainedBytes = 1 << 20

// A queuedRow is a row in a timeQueue: its event time as a word, the offsets after its partition key, sort
// key and subkey as little-endian uint16, its subkey, and a payload. The sort key omits the event time.
type queuedRow []byte

const queuedHeader = stateful.WordSize + 3*2

// appendQueuedRow appends a queuedRow without its payload.
func appendQueuedRow(dst []byte, eventTime int64, c *change) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(eventTime))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(queuedHeader+c.partitionEnd))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(queuedHeader+c.sortEnd))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(queuedHeader+len(c.subkey)))
	return append(dst, c.subkey...)
}

func (r queuedRow) offset(n int) uint16 { return binary.LittleEndian.Uint16(r[stateful.WordSize+2*n:]) }
func (r queuedRow) time() int64         { return stateful.Word(r, 0) }
func (r queuedRow) partition() []byte   { return r[queuedHeader:r.offset(0)] }
func (r queuedRow) peerKey() []byte     { return r[queuedHeader:r.offset(1)] }
func (r queuedRow) subkey() []byte      { return r[queuedHeader:r.offset(2)] }
func (r queuedRow) payload() []byte     { return r[r.offset(2):] }

func (r queuedRow) isPeer(other queuedRow) bool {
	return r.time() == other.time() && bytes.Equal(r.peerKey(), other.peerKey())
}

// compareQueuedRows orders rows by partition, event time and the rest of their subkeys.
func compareQueuedRows(a, b queuedRow) int {
	if order := cmp.Or(bytes.Compare(a.partition(), b.partition()), cmp.Compare(a.time(), b.time())); order != 0 {
		return order
	}
	return bytes.Compare(a.subkey(), b.subkey())
}

// A timeQueue holds the rows of each branch until the watermark passes them.
//
// It stores them as they arrive, with their lengths, in blocks. The subkey in queueBlocks is a block's
// least event time and a serial number. queueHead has two words: the deadline of the branch's only timer,
// which is just after its least time or else never, and the next serial number.
type timeQueue struct {
	// block is the block being filled for a branch, and least is its least time.
	block  []byte
	branch keyed.Branch
	least  int64

	// rows has the contents of the blocks that take has removed. Those from dueRows on were not due.
	rows    []queuedRow
	dueRows int
	taken   []byte // a copy of those blocks
	subkey  []byte
}

// add copies a row into the queue. The caller must call flush within the step.
func (q *timeQueue) add(s *stateful.Step, b keyed.Branch, row queuedRow) {
	if b != q.branch || len(q.block) >= blockBytes {
		q.flush(s)
	}
	if len(q.block) == 0 {
		q.branch, q.least = b, never
	}
	q.least = min(q.least, row.time())
	q.block = stateful.AppendSized(q.block, row)
}

func (q *timeQueue) flush(s *stateful.Step) {
	if len(q.block) == 0 {
		return
	}
	serial := q.lowerDeadline(s, q.branch, q.least+1)
	q.subkey = binary.AppendUvarint(stateful.AppendTimeKey(q.subkey[:0], q.least), uint64(serial))
	s.State.Put(q.branch, queueBlocks, q.subkey, q.block)
	q.block = q.block[:0]
}

// head returns the entry of a branch in queueHead, for modification.
func (q *timeQueue) head(s *stateful.Step, b keyed.Branch) []byte {
	head, created := s.State.Update(b, queueHead, nil, 2*stateful.WordSize)
	if created {
		stateful.PutWord(head, 0, never)
	}
	return head
}

// lowerDeadline makes the timer of a branch fire at the given time or earlier, and draws a serial number.
func (q *timeQueue) lowerDeadline(s *stateful.Step, b keyed.Branch, at int64) (serial int64) {
	head := q.head(s, b)
	old, serial := stateful.Word(head, 0), stateful.Word(head, 1)
	stateful.PutWord(head, 0, min(old, at))
	stateful.PutWord(head, 1, serial+1)
	if at < old {
		if old != never {
			s.State.ClearTimer(keyed.Timer{Clock: keyed.EventTime, At: old, Branch: b})
		}
		s.State.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: at, Branch: b})
	}
	return serial
}

// take is called when the timer of a branch has fired. It removes and returns all rows before the watermark
// or, if those are many, before an earlier time. They are unsorted, and valid until the call of putBack,
// which must follow.
func (q *timeQueue) take(s *stateful.Step, b keyed.Branch, watermark int64) []queuedRow {
	first, next := int64(never), int64(never)
	s.Scan(b, queueBlocks, nil, nil, false, func(subkey, block []byte) bool {
		least := stateful.TimeOfKey(subkey)
		enough := len(q.rows) >= pageRows || len(q.taken) >= pageBytes
		if least >= watermark || enough && (least > first || !s.AdmitRows(len(q.taken))) {
			next = least
			return false
		}
		first = min(first, least)
		q.taken = append(q.taken, block...)
		for block = q.taken[len(q.taken)-len(block):]; len(block) > 0; {
			var row []byte
			row, block = stateful.CutSized(block)
			q.rows = append(q.rows, row)
		}
		s.State.Delete(b, queueBlocks, subkey)
		return true
	})
	stateful.PutWord(q.head(s, b), 0, never)
	q.lowerDeadline(s, b, timeAfter(next, 0))

	// Move the rows that are due to the front. They keep their order, which is often sorted already.
	q.dueRows = 0
	for i, row := range q.rows {
		if row.time() < min(watermark, next) {
			q.rows[i], q.rows[q.dueRows] = q.rows[q.dueRows], row
			q.dueRows++
		}
	}
	return q.rows[:q.dueRows]
}

// putBack stores the rows that were not due, and the unused end of the result of take. It sorts them, so
// that few of the new blocks have to be divided again.
func (q *timeQueue) putBack(s *stateful.Step, b keyed.Branch, unused []queuedRow) {
	rest := q.rows[q.dueRows-len(unused):]
	slices.SortFunc(rest, func(a, b queuedRow) int { return cmp.Compare(a.time(), b.time()) })
	for _, row := range rest {
		q.add(s, b, row)
	}
	q.flush(s)
	clear(q.rows)
	q.rows = q.rows[:0]
	if cap(q.rows) > 4*pageRows {
		q.rows = nil
	}
	q.taken = q.taken[:0]
	if cap(q.taken) > retainedBytes {
		q.taken = nil
	}
}
