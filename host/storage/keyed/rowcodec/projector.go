// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// A Projector decodes some columns of many rows, a column at a time. It is not safe for concurrent use.
type Projector struct {
	encodings []Encoding
	selected  []int
	decoder   *Decoder
	// data has the added rows, and cursors locates each.
	data    []byte
	cursors []rowCursor
}

// rowCursor has offsets into Projector.data: those of a row, of its next value, and of its end.
type rowCursor struct{ start, next, end int }

// NewProjector returns a projector for rows of a schema. selected has the ascending indexes of the wanted columns.
func NewProjector(schema *arrow.Schema, selected []int) *Projector {
	p := &Projector{selected: selected}
	for _, field := range schema.Fields() {
		p.encodings = append(p.encodings, EncodingOf(field.Type))
	}
	var types []arrow.DataType
	for _, i := range selected {
		types = append(types, schema.Field(i).Type)
	}
	p.decoder = NewDecoder(types)
	return p
}

// Len returns the number of rows that were added since the last Finish or Reset.
func (p *Projector) Len() int { return len(p.cursors) }

// Bytes returns the memory that those rows take.
func (p *Projector) Bytes() int { return len(p.data) }

// Add copies a row. Finish reports it if it is malformed.
func (p *Projector) Add(row []byte) {
	start := len(p.data)
	if len(p.selected) > 0 {
		p.data = append(p.data, row...)
	}
	p.cursors = append(p.cursors, rowCursor{start, start + (len(p.encodings)+7)/8, len(p.data)})
}

// Reset discards the added rows.
func (p *Projector) Reset() {
	p.decoder.Reset()
	p.data, p.cursors = p.data[:0], p.cursors[:0]
	if cap(p.data) > 2*keepBytes {
		p.data = nil
	}
}

// Finish returns the selected columns, which the caller releases, and empties the projector. It fails like
// Decoder.Append, but does not read the values after the last selected column.
func (p *Projector) Finish(alloc memory.Allocator) ([]arrow.Array, error) {
	defer p.Reset()
	next := 0
	for i, index := range p.selected {
		for ; next < index; next++ {
			if !p.skipColumn(next) {
				return nil, ErrMalformed
			}
		}
		if err := p.decodeColumn(&p.decoder.columns[i], index); err != nil {
			return nil, err
		}
		next++
	}
	return p.decoder.Finish(alloc), nil
}

// skipColumn moves each cursor past a value. A cursor may then be beyond its end, which the next column notices.
func (p *Projector) skipColumn(index int) (ok bool) {
	e, data := &p.encodings[index], p.data
	nullByte, nullBit := index/8, byte(1)<<(index%8)
	fixed := e.Length > 0 && e.Items == nil
	for i := range p.cursors {
		switch r := &p.cursors[i]; {
		case r.next > r.end:
			return false
		case data[r.start+nullByte]&nullBit != 0:
		case fixed:
			r.next += int(e.Length)
		default:
			rest, ok := e.skip(data[r.next:r.end])
			if !ok {
				return false
			}
			r.next = r.end - len(rest)
		}
	}
	return true
}

// decodeColumn appends the next value of each row to c.
func (p *Projector) decodeColumn(c *column, index int) error {
	data := p.data
	nullByte, nullBit := index/8, byte(1)<<(index%8)
	isWord := c.width == 8 && c.class <= float
	for i := range p.cursors {
		switch r := &p.cursors[i]; {
		case r.next > r.end:
			return ErrMalformed
		case data[r.start+nullByte]&nullBit != 0:
			c.appendNull()
		case isWord && r.next+8 <= r.end:
			c.values = binary.LittleEndian.AppendUint64(c.values, binary.LittleEndian.Uint64(data[r.next:]))
			c.length++
			r.next += 8
		case c.class == text && r.next < r.end && int(data[r.next]) < min(r.end-r.next, 0x80) && len(c.values) < keepBytes:
			end := r.next + 1 + int(data[r.next])
			c.values = append(c.values, data[r.next+1:end]...)
			c.offsets = append(c.offsets, int32(len(c.values)))
			c.length++
			r.next = end
		default:
			rest, err := c.decode(data[r.next:r.end], 1)
			if err != nil {
				return err
			}
			r.next = r.end - len(rest)
		}
	}
	return nil
}
