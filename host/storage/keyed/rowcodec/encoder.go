// SPDX-License-Identifier: Apache-2.0

// Package rowcodec converts rows of Arrow columns to bytes and back, for operators that store rows
// or order them by key. It supports every NSPL type. All its encodings are part of the stored format.
//
// A row is a bitmap with one bit per column, set for null, followed by the values that are not null.
// Numbers and times are little-endian, and a BOOL is one byte. A STRING or BYTES is its length as a
// uvarint and its bytes. A VEC is its length as a uvarint and its elements; an ARRAY is its elements.
// A DECIMAL is its unscaled value, as a 128-bit integer.
//
// A STRUCT is its members, a LIST is like a VEC, and a MAP is like a VEC of keys and values. Each part
// that can be null begins with the byte 1, or is only the byte 2 for null. The same holds in keys.
//
// A key compares with bytes.Compare as its values do, column by column. Null sorts first and NaN
// last. Both zeros are equal, and so are all NaNs. No key is a prefix of another of the same types.
package rowcodec

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
)

// class groups the Arrow types that are encoded alike.
type class uint8

const (
	unsigned class = iota
	signed
	float
	boolean
	text
	vec
	fixedList
	structure
)

// The first byte of a member or element that can be null.
const (
	presentMark = 1
	nullMark    = 2
)

// classify returns the class of t, and the bytes of a number or the length of an ARRAY.
func classify(t arrow.DataType) (c class, width int) {
	switch id := t.ID(); {
	case id == arrow.BOOL:
		return boolean, 1
	case id == arrow.STRING || id == arrow.BINARY:
		return text, 0
	case id == arrow.STRUCT:
		return structure, 0
	case id == arrow.LIST || id == arrow.MAP:
		return vec, 0
	case id == arrow.FIXED_SIZE_LIST:
		return fixedList, int(t.(*arrow.FixedSizeListType).Len())
	case arrow.IsFloating(id):
		c = float
	case !arrow.IsUnsignedInteger(id):
		c = signed
	}
	return c, t.(arrow.FixedWidthDataType).Bytes()
}

// An Encoder encodes rows of one set of columns at a time. The zero value is ready for Reset.
type Encoder struct {
	columns []source
	words   []int64 // scratch
}

// source holds the buffers of a column for direct access.
type source struct {
	class    class
	width    int
	offset   int
	validity []byte // nil without nulls
	values   []byte
	offsets  []int32
	items    *source
	members  []source
	// marked is set for members and elements that can be null.
	marked bool
	// interval distinguishes an INTERVAL from a DECIMAL, which has the same class and width.
	interval bool
}

// Reset selects the columns to encode. They are borrowed until the next Reset; Reset(nil) drops them.
func (e *Encoder) Reset(columns []arrow.Array) {
	clear(e.columns)
	e.columns = e.columns[:0]
	for _, c := range columns {
		s := sourceOf(c.Data())
		if c.NullN() > 0 {
			s.validity = c.NullBitmapBytes()
		}
		e.columns = append(e.columns, s)
	}
}

func sourceOf(d arrow.ArrayData) source {
	s := source{offset: d.Offset(), interval: d.DataType().ID() == arrow.INTERVAL_MONTH_DAY_NANO}
	s.class, s.width = classify(d.DataType())
	buffer := func(i int) []byte {
		if b := d.Buffers(); i < len(b) && b[i] != nil {
			return b[i].Bytes()
		}
		return nil
	}
	switch s.class {
	case text, vec:
		s.offsets, s.values = arrow.GetData[int32](buffer(1)), buffer(2)
	default:
		s.values = buffer(1)
	}
	if s.class == structure {
		for i, member := range d.Children() {
			s.members = append(s.members, partSource(member, d.DataType().(*arrow.StructType).Field(i)))
		}
	} else if s.class >= vec {
		s.items = new(partSource(d.Children()[0], d.DataType().(arrow.ListLikeType).ElemField()))
	}
	return s
}

// partSource is sourceOf for a member or the elements of a column.
func partSource(d arrow.ArrayData, f arrow.Field) source {
	s := sourceOf(d)
	s.marked = f.Nullable
	if bitmap := d.Buffers()[0]; d.NullN() != 0 && bitmap != nil && bitmap.Len() > 0 {
		s.validity = bitmap.Bytes()
	}
	return s
}

func (s *source) null(row int) bool {
	return s.validity != nil && !bitutil.BitIsSet(s.validity, s.offset+row)
}

// span returns the bytes of a text, or the elements of a list. i includes the column's offset.
func (s *source) span(i int) (from, to int) {
	if s.class == fixedList {
		return i * s.width, (i + 1) * s.width
	}
	return int(s.offsets[i]), int(s.offsets[i+1])
}

// HasNull reports whether any column is null in the row.
func (e *Encoder) HasNull(row int) bool {
	for i := range e.columns {
		if e.columns[i].null(row) {
			return true
		}
	}
	return false
}

// Bytes estimates the encoded size of the rows in [from, to).
func (e *Encoder) Bytes(from, to int) (size int) {
	for i := range e.columns {
		size += e.columns[i].size(from, to)
	}
	return size
}

func (s *source) size(from, to int) int {
	if s.class <= boolean || from == to {
		return (to - from) * s.width
	}
	size := to - from
	if s.class == structure {
		for m := range s.members {
			size += s.members[m].size(s.offset+from, s.offset+to)
		}
		return size
	}
	first, _ := s.span(s.offset + from)
	_, end := s.span(s.offset + to - 1)
	if s.class == text {
		return size + end - first
	}
	return size + s.items.size(first, end)
}

// AppendRow appends the encoding of a row, from which a Decoder restores it exactly.
func (e *Encoder) AppendRow(dst []byte, row int) []byte {
	bitmap := len(dst)
	for range (len(e.columns) + 7) / 8 {
		dst = append(dst, 0)
	}
	for i := range e.columns {
		switch s := &e.columns[i]; {
		case s.null(row):
			dst[bitmap+i/8] |= 1 << (i % 8)
		case s.width == 8 && s.class <= float:
			dst = binary.LittleEndian.AppendUint64(dst, binary.LittleEndian.Uint64(s.values[8*(s.offset+row):]))
		case s.width == decimal.Size && s.class <= float:
			dst = decimal.Load(s.values[decimal.Size*(s.offset+row):]).AppendLittleEndian(dst)
		default:
			dst = s.appendValues(dst, row, row+1)
		}
	}
	return dst
}

func (s *source) appendValues(dst []byte, from, to int) []byte {
	if s.class <= float && from < to {
		return append(dst, s.values[(s.offset+from)*s.width:(s.offset+to)*s.width]...)
	}
	for i := s.offset + from; i < s.offset+to; i++ {
		if s.class == boolean {
			dst = append(dst, s.values[i/8]>>(i%8)&1)
			continue
		}
		if s.class == structure {
			for m := range s.members {
				dst = s.members[m].appendParts(dst, i, i+1)
			}
			continue
		}
		first, end := s.span(i)
		if s.class != fixedList {
			dst = binary.AppendUvarint(dst, uint64(end-first))
		}
		if s.class == text {
			dst = append(dst, s.values[first:end]...)
		} else {
			dst = s.items.appendParts(dst, first, end)
		}
	}
	return dst
}

// appendParts is appendValues for members or elements.
func (s *source) appendParts(dst []byte, from, to int) []byte {
	if !s.marked {
		return s.appendValues(dst, from, to)
	}
	for i := from; i < to; i++ {
		if s.null(i) {
			dst = append(dst, nullMark)
		} else {
			dst = s.appendValues(append(dst, presentMark), i, i+1)
		}
	}
	return dst
}

// AppendKey appends the order-preserving key of a row. Two keys are equal exactly if the values are,
// with null equal to null.
func (e *Encoder) AppendKey(dst []byte, row int) []byte {
	for i := range e.columns {
		if s := &e.columns[i]; s.null(row) {
			dst = append(dst, 0)
		} else if s.class == signed && s.width == 8 { // integers and times, the most frequent keys
			dst = binary.BigEndian.AppendUint64(append(dst, 1), binary.LittleEndian.Uint64(s.values[8*(s.offset+row):])^1<<63)
		} else {
			dst = s.appendKey(append(dst, 1), row)
		}
	}
	return dst
}

// AppendShortKey is like AppendKey, but omits the leading bytes of 64-bit integers and times that only
// repeat the sign. The byte before such a value is 0x80 plus its length, or for a negative one 0x7f
// minus its length.
func (e *Encoder) AppendShortKey(dst []byte, row int) []byte {
	for i := range e.columns {
		switch s := &e.columns[i]; {
		case s.null(row):
			dst = append(dst, 0)
		case s.class <= signed && s.width == 8:
			v, sign := binary.LittleEndian.Uint64(s.values[8*(s.offset+row):]), uint64(0)
			if s.class == signed {
				sign = uint64(int64(v) >> 63)
			}
			n := (bits.Len64(v^sign) + 7) / 8
			dst = binary.BigEndian.AppendUint64(append(dst, byte(0x80+n)^byte(sign)), v<<((64-8*n)&63))
			dst = dst[:len(dst)-8+n]
		case s.class == text:
			dst = s.appendTextKey(dst, row)
		default:
			dst = s.appendKey(append(dst, 1), row)
		}
	}
	return dst
}

// appendTextKey appends the byte 1 and the key of a text. It moves a short text as two words.
func (s *source) appendTextKey(dst []byte, row int) []byte {
	const width, ones = 16, 0x0101010101010101
	from, to, at := int(s.offsets[s.offset+row]), int(s.offsets[s.offset+row+1]), len(dst)
	size := uint(to - from)
	if size > width || from+width > len(s.values) || at+width+3 > cap(dst) {
		return s.appendKey(append(dst, 1), row)
	}
	value, out := s.values[from:from+width], dst[at:at+width+3]
	low, high := binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint64(value[8:])
	lowMask, highMask := uint64(1)<<(8*size)-1, uint64(1)<<(8*(max(size, 8)-8))-1
	if ((low-ones)&^low&lowMask|(high-ones)&^high&highMask)&(ones<<7) != 0 { // a zero byte must be escaped
		return s.appendKey(append(dst, 1), row)
	}
	out[0], out[width+1], out[width+2] = 1, 0, 0
	binary.LittleEndian.PutUint64(out[1:], low&lowMask)
	binary.LittleEndian.PutUint64(out[9:], high&highMask)
	return dst[:at+3+int(size)]
}

func (s *source) appendKey(dst []byte, row int) []byte {
	i := s.offset + row
	switch s.class {
	case boolean:
		return append(dst, s.values[i/8]>>(i%8)&1)
	case text:
		// A zero byte is written as 00 ff, and 00 00 ends the text.
		from, to := s.span(i)
		rest := s.values[from:to]
		for n := bytes.IndexByte(rest, 0); n >= 0; n = bytes.IndexByte(rest, 0) {
			dst, rest = append(append(dst, rest[:n+1]...), 0xff), rest[n+1:]
		}
		return append(append(dst, rest...), 0, 0)
	case structure:
		for m := range s.members {
			dst = s.members[m].appendPartKey(dst, i)
		}
		return dst
	case vec, fixedList:
		for item, to := s.span(i); item < to; item++ {
			dst = s.items.appendPartKey(append(dst, 1), item)
		}
		return append(dst, 0)
	}
	if s.interval {
		days, nanos := temporal.ReadInterval(s.values[i*temporal.IntervalSize:]).Length()
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(days)^1<<63), uint64(nanos))
	}
	if s.width == decimal.Size {
		return decimal.Load(s.values[i*decimal.Size:]).AppendKey(dst)
	}
	return binary.BigEndian.AppendUint64(slices.Grow(dst, 8), s.ordered(i))[:len(dst)+s.width]
}

// appendPartKey is appendKey for a member or element.
func (s *source) appendPartKey(dst []byte, row int) []byte {
	switch {
	case !s.marked:
		return s.appendKey(dst, row)
	case s.null(row):
		return append(dst, nullMark)
	}
	return s.appendKey(append(dst, presentMark), row)
}

// ordered returns number i in the high bytes of an integer whose unsigned order is that of the values.
func (s *source) ordered(i int) (word uint64) {
	const sign = 1 << 63
	value := 1.0
	switch v := s.values[i*s.width:]; s.width {
	case 1:
		word = uint64(v[0]) << 56
	case 2:
		word = uint64(binary.LittleEndian.Uint16(v)) << 48
	case 4:
		word = uint64(binary.LittleEndian.Uint32(v)) << 32
		value = float64(math.Float32frombits(uint32(word >> 32)))
	default:
		word = binary.LittleEndian.Uint64(v)
		value = math.Float64frombits(word)
	}
	switch {
	case s.class == unsigned:
		return word
	case s.class == signed || value > 0:
		return word ^ sign
	case value < 0:
		return ^word
	case value == 0:
		return sign
	}
	return math.MaxUint64
}
