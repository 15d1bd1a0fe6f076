// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"slices"

	"github.com/nervix-go/nervix/host/ack"
	"github.com/nervix-go/nervix/host/origin"
)

// compactRows has buffered rows that are each the first of a payload of one writer, and whose sequences
// ascend in step with their arrival numbers. The handle of a row is the distance of both from those of the
// first row, so only its earlier time needs to be stored.
type compactRows struct {
	token, sequence uint64  // of the first row
	earlier         []int64 // by handle; a filter leaves gaps. The tables of a flush share it.
	lastSize        int     // the length of earlier at the previous flush
}

// compactWriter is the index of the rows' writer in Buffer.writers.
const compactWriter = 1

// maxHandles returns how many handles, including gaps, n compact rows may use.
func maxHandles(n int) uint64 { return uint64(8*n + 64) }

// addCompact is Add for the leading rows that fit b.compact. It returns their number.
func (b *Buffer) addCompact(tokens []uint64, stamps []Stamp, rows []uint32) int {
	c, ring := &b.compact, b.reader.ring
	if len(b.rows) > 0 || stamps == nil {
		return 0
	}
	if c.earlier == nil {
		e := ring.at(ack.Arrival(tokens[0]))
		if e == nil || e.reading == nil {
			return 0
		}
		c.token, c.sequence, c.earlier = tokens[0], e.sequence, make([]int64, 0, max(c.lastSize, len(tokens)))
		b.writers = append(b.writers, e.reading.writer)
	}
	n := 0
	if rows == nil {
		n = b.addConsecutive(tokens, stamps)
	}
	earlier, writer, limit := c.earlier, b.writers[compactWriter], maxHandles(b.waiting)
	for ; n < len(tokens); n++ {
		row := n
		if rows != nil {
			row = int(rows[n])
		}
		e, handle := ring.at(ack.Arrival(tokens[n])), ack.Arrival(tokens[n])-ack.Arrival(c.token)
		if handle < uint64(len(earlier)) || handle >= limit || tokens[n] != ack.Following(c.token, handle) || e == nil ||
			e.reading == nil || e.reading.writer != writer || e.sequence != c.sequence+handle || stamps[row].index != 0 {
			break
		}
		for uint64(len(earlier)) < handle {
			earlier = append(earlier, origin.NoTime)
		}
		earlier, tokens[n] = append(earlier, stamps[row].earlier), handle
	}
	c.earlier = earlier
	return n
}

// addConsecutive is addCompact for the leading rows that leave no gap.
func (b *Buffer) addConsecutive(tokens []uint64, stamps []Stamp) int {
	c, entries := &b.compact, b.reader.ring.span(tokens)
	first := uint64(len(c.earlier))
	if len(entries) == 0 || tokens[0] != ack.Following(c.token, first) {
		return 0
	}
	rd, sequence, n := entries[0].reading, c.sequence+first, 0
	if rd == nil || rd.writer != b.writers[compactWriter] {
		return 0
	}
	c.earlier = slices.Grow(c.earlier, len(entries))
	earlier := c.earlier[first:][:len(entries)]
	for ; n < len(entries) && entries[n].reading == rd && entries[n].sequence == sequence+uint64(n) && stamps[n].index == 0; n++ {
		earlier[n], tokens[n] = stamps[n].earlier, first+uint64(n)
	}
	c.earlier = c.earlier[:int(first)+n]
	return n
}

// expand moves the compact rows to b.rows, where they keep their handles.
func (b *Buffer) expand() {
	c := &b.compact
	b.rows = slices.Grow(b.rows, len(c.earlier))
	for i, earlier := range c.earlier {
		m := origin.Member{Sequence: c.sequence + uint64(i), Earlier: earlier, Writer: compactWriter}
		b.rows = append(b.rows, buffered{ack.Following(c.token, uint64(i)), m})
	}
	c.earlier = nil
}

// flush replaces handles with tokens, and returns the origins of their rows.
func (c *compactRows) flush(handles []uint64) *origin.Compact {
	offsets := make([]uint32, len(handles))
	for i, handle := range handles {
		offsets[i], handles[i] = uint32(handle), ack.Following(c.token, handle)
	}
	return &origin.Compact{Writer: compactWriter, First: c.sequence, Offsets: offsets, Earlier: c.earlier}
}
