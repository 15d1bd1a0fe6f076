// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
)

// compactRows has buffered rows that are each the first of a payload of one writer, and whose sequences
// ascend in step with their arrival numbers. The handle of a row is the distance of both from those of the
// first row, so only its earlier time needs to be stored.
type compactRows struct {
	token, sequence uint64 // of the first row
	handles         uint64 // exceeds the handle of every row; a filter leaves gaps
	// earlier is by handle, and shared by the tables of a flush. It is nil while all times are NoTime.
	earlier []int64
	// lastHandles is the number of handles at the previous flush, which predicts that of the next.
	lastHandles uint64
}

// compactWriter is the index of the rows' writer in Buffer.writers.
const compactWriter = 1

// maxHandles returns how many handles, including gaps, n compact rows may use.
func maxHandles(n int) uint64 { return uint64(8*n + 64) }

// addCompact buffers the leading rows that fit b.compact, as Add does, and returns their number.
func (b *Buffer) addCompact(tokens []uint64, stamps []Stamp, rows []uint32) int {
	c, ring := &b.compact, &b.reader.ring
	if len(b.rows) > 0 || stamps == nil {
		return 0
	}
	if c.handles == 0 {
		e := ring.at(ack.Arrival(tokens[0]))
		if e == nil || e.reading == nil {
			return 0
		}
		c.token, c.sequence, b.writers = tokens[0], e.sequence, append(b.writers, e.reading.writer)
	}
	n := 0
	if rows == nil {
		n = b.addConsecutive(tokens, stamps)
	}
	for writer, limit := b.writers[compactWriter], maxHandles(b.waiting); n < len(tokens); n++ {
		row := n
		if rows != nil {
			row = int(rows[n])
		}
		e, handle := ring.at(ack.Arrival(tokens[n])), ack.Arrival(tokens[n])-ack.Arrival(c.token)
		if handle < c.handles || handle >= limit || tokens[n] != ack.Following(c.token, handle) || e == nil ||
			e.reading == nil || e.reading.writer != writer || e.sequence != c.sequence+handle || stamps[row].index != 0 {
			break
		}
		c.addTimes(handle, stamps[row:row+1])
		tokens[n] = handle
	}
	return n
}

// addConsecutive buffers the leading rows that fit b.compact without a gap, and returns their number.
func (b *Buffer) addConsecutive(tokens []uint64, stamps []Stamp) int {
	c, entries := &b.compact, b.reader.ring.span(tokens)
	if len(entries) == 0 || tokens[0] != ack.Following(c.token, c.handles) {
		return 0
	}
	rd, first, n := entries[0].reading, c.handles, 0
	if rd == nil || rd.writer != b.writers[compactWriter] {
		return 0
	}
	for ; n < len(entries); n++ {
		handle := first + uint64(n)
		if e := &entries[n]; e.reading != rd || e.sequence != c.sequence+handle || stamps[n].index != 0 {
			break
		}
		tokens[n] = handle
	}
	c.addTimes(first, stamps[:n])
	return n
}

// addTimes stores the earlier times of rows whose handles count up from first.
func (c *compactRows) addTimes(first uint64, stamps []Stamp) {
	c.handles = first + uint64(len(stamps))
	if c.earlier == nil {
		if !slices.ContainsFunc(stamps, func(s Stamp) bool { return s.earlier != origin.NoTime }) {
			return
		}
		c.earlier = make([]int64, 0, max(c.lastHandles, c.handles))
	}
	earlier := c.earlier
	for uint64(len(earlier)) < first {
		earlier = append(earlier, origin.NoTime)
	}
	for i := range stamps {
		earlier = append(earlier, stamps[i].earlier)
	}
	c.earlier = earlier
}

// expand moves the compact rows to b.rows, where they keep their handles.
func (b *Buffer) expand() {
	c := &b.compact
	for handle := range c.handles {
		m := origin.Member{Sequence: c.sequence + handle, Earlier: origin.NoTime, Writer: compactWriter}
		if c.earlier != nil {
			m.Earlier = c.earlier[handle]
		}
		b.rows = append(b.rows, buffered{ack.Following(c.token, handle), m})
	}
	*c = compactRows{}
}

// flush replaces handles with tokens, and returns the origins of their rows.
func (c *compactRows) flush(handles []uint64) *origin.Compact {
	offsets := make([]uint32, len(handles))
	for i, handle := range handles {
		offsets[i], handles[i] = uint32(handle), ack.Following(c.token, handle)
	}
	return &origin.Compact{Writer: compactWriter, First: c.sequence, Offsets: offsets, Earlier: c.earlier}
}
