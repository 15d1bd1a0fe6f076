// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"slices"
)

// Lines describes the rows that [Batch.AppendLines] added. It is valid until the next row is added.
type Lines struct {
	// Ends holds, for each row, the offset in the text just after its line terminator.
	Ends []int32
	// Positions holds the positions of the rows, concatenated. It is not zeroed, so the source must
	// write every byte.
	Positions []byte

	b *Batch
}

// AppendLines adds a row for each line at the start of text, without its LF or CRLF, until the
// batch is full. It is faster than calling [Batch.Append] for each line.
//
// It stops before the first line that is unterminated, is empty, begins with a space or a control
// character, or has more than longest bytes before its LF. The source must handle that line itself.
//
// Each row gets a position of positionBytes bytes, which the source writes to Lines.Positions.
// Metadata is unset, as after Append.
func (b *Batch) AppendLines(text []byte, longest, positionBytes int) Lines {
	b.takeLines(text, longest)
	return b.describeLines(positionBytes)
}

// AppendLinesWhile is like [Batch.AppendLines], but also stops before the first line for which
// accept returns false. accept receives each line with its terminator.
func (b *Batch) AppendLinesWhile(text []byte, longest, positionBytes int, accept func([]byte) bool) Lines {
	before, start := b.Rows(), int32(0)
	b.takeLines(text, longest)
	for i, end := range b.ends {
		if !accept(text[start:end]) {
			b.ends, b.payload.offsets = b.ends[:i], b.payload.offsets[:before+i+1]
			b.payload.values = b.payload.values[:b.payload.offsets[before+i]]
			break
		}
		start = end
	}
	return b.describeLines(positionBytes)
}

// takeLines appends the payloads of leading lines and sets b.ends.
func (b *Batch) takeLines(text []byte, longest int) {
	at := b.copyLines(text, longest)
	values, offsets, ends := b.payload.values, b.payload.offsets, b.ends
	for len(offsets) <= b.rowLimit && len(values) < b.targetBytes {
		line := text[at:]
		n := bytes.IndexByte(line, '\n')
		if n <= 0 || n > longest || line[0] <= ' ' {
			break
		}
		at += n + 1
		if line[n-1] == '\r' {
			n--
		}
		values = append(values, line[:n]...)
		offsets, ends = append(offsets, int32(len(values))), append(ends, int32(at))
	}
	b.payload.values, b.payload.offsets, b.ends = values, offsets, ends
}

// describeLines extends the other columns by the rows of takeLines.
func (b *Batch) describeLines(positionBytes int) Lines {
	b.extendRows(len(b.ends))
	return Lines{Ends: b.ends, Positions: b.position.reserve(len(b.ends), positionBytes), b: b}
}

// extendRows extends the errors and the metadata by some rows that are good, and have none set.
func (b *Batch) extendRows(rows int) {
	if b.bad {
		b.errors = append(b.errors, make([]string, rows)...)
	}
	for i := range b.meta {
		b.meta[i].addRows(rows)
	}
}

// reserve adds rows values of the given size and returns their bytes, which are not zeroed.
func (c *bytesColumn) reserve(rows, size int) []byte {
	from, first := len(c.values), len(c.offsets)
	c.values = slices.Grow(c.values, rows*size)[:from+rows*size]
	c.offsets = slices.Grow(c.offsets, rows)[:first+rows]
	added := c.offsets[first:]
	for row := range added {
		added[row] = int32(from + (row+1)*size)
	}
	return c.values[from:]
}

// Int64s returns a slice with one element for each row, in which the source stores the values of a
// numeric metadata column. column is the index in the descriptor.
func (l Lines) Int64s(column int) []int64 {
	if !l.b.Wants(column) {
		l.b.spare = slices.Grow(l.b.spare[:0], len(l.Ends))
		return l.b.spare[:len(l.Ends)]
	}
	m := &l.b.meta[l.b.index[column]]
	m.markSet(len(l.Ends))
	return m.number[len(m.number)-len(l.Ends):]
}

// SetText sets a metadata column of all the rows to v. column is the index in the descriptor. It
// may be called only once for each column.
func (l Lines) SetText(column int, v string) {
	if i := l.b.index[column]; i >= 0 {
		l.b.meta[i].markSet(len(l.Ends))
		c := &l.b.meta[i].text
		c.offsets = c.offsets[:len(c.offsets)-len(l.Ends)]
		for room := c.reserve(len(l.Ends), len(v)); len(room) > 0; {
			room = room[copy(room, v):]
		}
	}
}
