// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
)

// This file numbers the rows of columnar payloads, which have thousands each. The index of a Stamp is that of
// the row among all that its payload covers, so it does not depend on which rows the source has filtered out.
// Whole multiples of origin.SequenceRows are then moved from the index to the sequence. A row thus has the
// same origin whether it arrives in a payload of that many rows or in a larger one.

// StampColumnar is Stamp for n rows of one delivery. indexes has the index of each, or is nil if they
// count up from 0.
func (r *Reader) StampColumnar(token uint64, n int, indexes []uint16) []Stamp {
	s, last := &r.stamps, n-1
	if indexes != nil {
		last = int(indexes[n-1])
	}
	// After two rows, further ones would change nothing in the reader but the end of the indexes.
	var leading [2]Stamp
	s.entered = false
	r.stampEach([]uint64{token, token}[:min(last+1, 2)], leading[:])

	s.result = slices.Grow(s.result[:0], n)[:n]
	stamps, first := s.result, leading[0].index
	switch {
	case first == noIndex:
		for i := range stamps {
			stamps[i] = leading[0]
		}
		return stamps
	case indexes == nil:
		for i := range stamps {
			stamps[i] = Stamp{origin.NoTime, first + uint32(i)}
		}
	default:
		for i, index := range indexes[:len(stamps)] {
			stamps[i] = Stamp{origin.NoTime, first + uint32(index)}
		}
	}
	e := r.ring.at(ack.Arrival(token))
	e.end = max(e.end, stamps[n-1].index+1)
	return stamps
}

// carried returns the part of an index that is added to the sequence.
func (r *Reader) carried(index uint32) uint32 {
	if !r.config.Columnar || index > math.MaxUint16 { // only a row without an origin has such an index
		return 0
	}
	return index - index%origin.SequenceRows
}

// columnarRows has buffered rows of one writer that have no earlier times. The handle of a row is its
// offset in an origin.Compact with these sequences.
type columnarRows struct {
	tokens, sequences []uint64
}

// maxColumnarSequences keeps the handles within 32 bits. Those of other rows follow, from columnarHandles on.
const (
	maxColumnarSequences = 1 << 20
	columnarHandles      = maxColumnarSequences * origin.SequenceRows
)

// addColumnar buffers rows as Add does if they fit b.columnar, and reports whether they do.
func (b *Buffer) addColumnar(tokens []uint64, stamps []Stamp, rows []uint32) bool {
	r, c := b.reader, &b.columnar
	e := r.ring.at(ack.Arrival(tokens[0]))
	if !r.config.Clocked || stamps == nil || stamps[0].index == noIndex || e == nil || e.reading == nil {
		return false
	}
	if len(b.writers) == compactWriter {
		b.writers = append(b.writers, e.reading.writer)
	}
	if b.writers[compactWriter] != e.reading.writer || len(c.sequences) >= maxColumnarSequences/2 {
		return false
	}
	base := uint64(len(c.sequences)) * origin.SequenceRows
	for index := uint32(0); index <= stamps[len(stamps)-1].index; index += origin.SequenceRows {
		c.tokens, c.sequences = append(c.tokens, tokens[0]), append(c.sequences, e.sequence+uint64(index))
	}
	if rows == nil {
		for i := range stamps[:len(tokens)] {
			tokens[i] = base + uint64(stamps[i].index)
		}
	}
	for i, row := range rows {
		tokens[i] = base + uint64(stamps[row].index)
	}
	return true
}

// addAfterColumnar buffers the rows that do not fit b.columnar.
func (b *Buffer) addAfterColumnar(tokens []uint64, stamps []Stamp, rows []uint32) {
	b.addEach(tokens, stamps, rows)
	for i, handle := range tokens {
		m := &b.rows[handle]
		carried := b.reader.carried(m.Index)
		m.Sequence, m.Index = m.Sequence+uint64(carried), m.Index-carried
		tokens[i] += columnarHandles
	}
}

// flushColumnar replaces handles with tokens, and sets the members of t.
func (b *Buffer) flushColumnar(handles []uint64, t *origin.Table) {
	tokens, sequences := b.columnar.tokens, b.columnar.sequences
	if len(b.rows) == 0 {
		offsets := make([]uint32, len(handles))
		for i, handle := range handles {
			offsets[i], handles[i] = uint32(handle), tokens[handle/origin.SequenceRows]
		}
		t.Compact = &origin.Compact{Writer: compactWriter, First: slices.Min(sequences), Offsets: offsets, Sequences: sequences}
		return
	}
	t.Members = make([]origin.Member, len(handles))
	for i, handle := range handles {
		if handle >= columnarHandles {
			row := &b.rows[handle-columnarHandles]
			t.Members[i], handles[i] = row.Member, row.token
			continue
		}
		n, index := handle/origin.SequenceRows, uint32(handle%origin.SequenceRows)
		t.Members[i] = origin.Member{Sequence: sequences[n], Earlier: origin.NoTime, Index: index, Writer: compactWriter}
		handles[i] = tokens[n]
	}
}
