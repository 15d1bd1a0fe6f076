// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
)

// Buffer has the origins of the rows in one outlet. The outlet is given handles in place of tokens. It
// reorders them with its rows, and Flush turns them back.
type Buffer struct {
	reader *Reader
	// The rows are in compact as long as all fit it, and otherwise in rows, by handle.
	compact compactRows
	// columnar replaces compact for a columnar source, and can be used beside rows.
	columnar columnarRows
	rows     []buffered
	writers  []*origin.Writer // shared by the tables of one flush; the first is nil
	waiting  int              // rows that have not been flushed
	hold     hold
}

// buffered is half a cache line, because Flush reads rows in random order.
type buffered struct {
	token uint64
	origin.Member
}

// hold has the least arrival number and the earliest domain time of some rows.
type hold struct {
	arrival uint64
	stamp   int64
}

var noHold = hold{math.MaxUint64, math.MaxInt64}

func (h hold) and(o hold) hold { return hold{min(h.arrival, o.arrival), min(h.stamp, o.stamp)} }

// holds lists the unsettled rows of a source whose acknowledged positions do not bound its time: one
// with NO_ACK, or one whose rows take the time of their arrival.
type holds struct {
	rows    map[any]hold // by *Buffer or *origin.Table
	waiting []*Write
	// stamp is the last reading of the clock.
	stamp int64
}

func (h *holds) oldest() hold {
	oldest := noHold
	for _, one := range h.rows {
		oldest = oldest.and(one)
	}
	return oldest
}

// NewBuffer returns the buffer for an empty outlet.
func (r *Reader) NewBuffer() *Buffer { return &Buffer{reader: r, hold: noHold} }

// Add buffers rows, and replaces their tokens with handles. Row i has stamps[rows[i]], or stamps[i] if
// rows is nil. Without stamps, the rows have no origin.
func (b *Buffer) Add(tokens []uint64, stamps []Stamp, rows []uint32, now int64) {
	if len(tokens) == 0 {
		return
	}
	if b.writers == nil {
		b.writers = make([]*origin.Writer, 1, 2)
	}
	if r := b.reader; r.config.NoAck || r.config.Clocked {
		oldest := tokens[0] // the stamped rows of a columnar source come one payload at a time
		if !r.config.Columnar || stamps == nil {
			oldest = slices.Min(tokens)
		}
		b.hold = b.hold.and(hold{ack.Arrival(oldest), now})
		r.holds.rows[b] = b.hold
	}
	b.waiting += len(tokens)
	if b.reader.config.Columnar {
		if !b.addColumnar(tokens, stamps, rows) {
			b.addAfterColumnar(tokens, stamps, rows)
		}
	} else if n := b.addCompact(tokens, stamps, rows); n < len(tokens) {
		if rows != nil {
			rows = rows[n:]
		} else if stamps != nil {
			stamps = stamps[n:]
		}
		b.expand()
		b.addEach(tokens[n:], stamps, rows)
	}
}

// addEach is the general path of Add.
func (b *Buffer) addEach(tokens []uint64, stamps []Stamp, rows []uint32) {
	first := len(b.rows)
	b.rows = slices.Grow(b.rows, len(tokens))[:first+len(tokens)]
	added, ring := b.rows[first:], &b.reader.ring
	var current *reading // its writer is the last of b.writers
	for i, token := range tokens {
		m := &added[i]
		m.token, tokens[i] = token, uint64(first+i)
		e := ring.at(ack.Arrival(token))
		if e == nil || e.reading == nil || stamps == nil {
			m.Member = origin.Member{Earlier: origin.NoTime}
			continue
		}
		row := i
		if rows != nil {
			row = int(rows[i])
		}
		m.Sequence, m.Earlier, m.Index, m.Writer = e.sequence, stamps[row].earlier, stamps[row].index, 0
		if m.Index == noIndex {
			continue
		}
		if e.reading != current {
			current = e.reading
			if current.writer != b.writers[len(b.writers)-1] {
				b.writers = append(b.writers, current.writer)
			}
		}
		m.Writer = uint32(len(b.writers) - 1)
	}
}

// Flush replaces the handles of one flushed batch with tokens, and returns the origins of its rows. The
// table must be passed to Reader.Settled when its block has settled.
func (b *Buffer) Flush(handles []uint64) *origin.Table {
	t := &origin.Table{Writers: b.writers}
	if b.reader.config.Columnar {
		b.flushColumnar(handles, t)
	} else if rows := b.rows; len(rows) == 0 {
		t.Compact = b.compact.flush(handles)
	} else {
		t.Members = make([]origin.Member, len(handles))
		for i, handle := range handles {
			t.Members[i], handles[i] = rows[handle].Member, rows[handle].token
		}
	}
	holds := b.reader.holds.rows
	if b.hold != noHold {
		holds[t] = b.hold
	}
	// An outlet flushes all its rows at once, in one batch for each partition of the keys.
	b.waiting -= len(handles)
	if b.waiting == 0 {
		b.rows, b.writers, b.hold = b.rows[:0], nil, noHold
		b.compact = compactRows{lastHandles: b.compact.handles}
		b.columnar = columnarRows{}
		delete(holds, b)
	}
	return t
}

// Settled reports that nothing holds the rows of a table any more. Refresh must follow.
func (r *Reader) Settled(t *origin.Table) { delete(r.holds.rows, t) }

// Reading must be called before the clock is read for a group of rows. An operator that reads the
// clock later then finds the group's rows held. Refresh must follow the group.
func (r *Reader) Reading() {
	if r.config.Clocked {
		r.oldest.Store(min(r.oldest.Load(), r.holds.stamp))
	}
}

// Refresh publishes what the settled rows have released.
func (r *Reader) Refresh(now int64) {
	r.holds.stamp = max(r.holds.stamp, now)
	if r.config.Clocked {
		r.oldest.Store(r.holds.oldest().stamp)
	}
	r.publish(now)
}
