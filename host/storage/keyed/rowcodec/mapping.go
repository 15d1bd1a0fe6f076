// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// A Mapping converts rows to another list of columns. Its JSON form is part of the stored format.
type Mapping struct {
	// Columns describes the columns of the old rows.
	Columns []Encoding `json:"columns"`
	// Sources has, for each new column, the index of the old one that it continues, or -1 for null.
	Sources []int `json:"sources"`
	// Defaults has, by new column, the encoded value that takes the place of null for a source of -1.
	Defaults map[int][]byte `json:"-"`
}

// An Encoding describes the values of a column well enough to find their ends.
type Encoding struct {
	// Length is the number of bytes of a scalar or of elements of a list. 0 means that each value starts
	// with its length.
	Length uint32 `json:"length,omitempty"`
	// Items describes the elements of a list. It is nil for a scalar.
	Items *Encoding `json:"items,omitempty"`
	// Members describes the members of a STRUCT.
	Members []Encoding `json:"members,omitempty"`
	// Marked means that a byte before each value tells whether it is null.
	Marked bool `json:"marked,omitempty"`
}

// EncodingOf returns the encoding of a column type.
func EncodingOf(t arrow.DataType) Encoding {
	_, width := classify(t)
	e := Encoding{Length: uint32(width)}
	if list, ok := t.(arrow.ListLikeType); ok {
		e.Items = new(partEncoding(list.ElemField()))
	} else if members, ok := t.(*arrow.StructType); ok {
		for _, f := range members.Fields() {
			e.Members = append(e.Members, partEncoding(f))
		}
	}
	return e
}

func partEncoding(f arrow.Field) Encoding {
	e := EncodingOf(f.Type)
	e.Marked = f.Nullable
	return e
}

// AppendZero appends a value whose numbers are zero, and whose strings and lists are empty.
func (e *Encoding) AppendZero(dst []byte) []byte {
	switch {
	case e.Marked:
		return append(dst, nullMark)
	case len(e.Members) > 0:
		for i := range e.Members {
			dst = e.Members[i].AppendZero(dst)
		}
	case e.Length > 0 && e.Items != nil:
		for range e.Length {
			dst = e.Items.AppendZero(dst)
		}
	default:
		dst = append(dst, make([]byte, max(e.Length, 1))...)
	}
	return dst
}

// skip returns what follows the value at the start of src.
func (e *Encoding) skip(src []byte) (rest []byte, ok bool) {
	if e.Marked {
		if len(src) == 0 {
			return nil, false
		}
		if src[0] != presentMark {
			return src[1:], src[0] == nullMark
		}
		src = src[1:]
	}
	if len(e.Members) > 0 {
		for i := range e.Members {
			if src, ok = e.Members[i].skip(src); !ok {
				return nil, false
			}
		}
		return src, true
	}
	length := uint64(e.Length)
	if length == 0 {
		var size int
		if length, size = binary.Uvarint(src); size <= 0 {
			return nil, false
		}
		src = src[size:]
	}
	if length > uint64(len(src)) { // each element takes at least one byte
		return nil, false
	}
	if e.Items == nil {
		return src[length:], true
	}
	for range length {
		if src, ok = e.Items.skip(src); !ok {
			return nil, false
		}
	}
	return src, true
}

// Append appends the converted form of row to dst. It fails with ErrMalformed unless row is exactly one
// row of the old columns.
func (m *Mapping) Append(dst, row []byte) ([]byte, error) {
	bitmap := (len(m.Columns) + 7) / 8
	if len(row) < bitmap {
		return nil, ErrMalformed
	}
	values := make([][]byte, 0, 24)                               // so that most rows need no allocation
	values = slices.Grow(values, len(m.Columns))[:len(m.Columns)] // nil for null
	rest := row[bitmap:]
	for i := range m.Columns {
		if row[i/8]>>(i%8)&1 != 0 {
			continue
		}
		after, ok := m.Columns[i].skip(rest)
		if !ok {
			return nil, ErrMalformed
		}
		values[i], rest = rest[:len(rest)-len(after)], after
	}
	if len(rest) > 0 {
		return nil, ErrMalformed
	}

	start := len(dst)
	dst = append(dst, make([]byte, (len(m.Sources)+7)/8)...)
	for i, source := range m.Sources {
		switch {
		case source >= len(values):
			return nil, ErrMalformed
		case source < 0 && m.Defaults[i] != nil:
			dst = append(dst, m.Defaults[i]...)
		case source < 0 || values[source] == nil:
			dst[start+i/8] |= 1 << (i % 8)
		default:
			dst = append(dst, values[source]...)
		}
	}
	return dst, nil
}
