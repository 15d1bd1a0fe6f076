// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// A block holds consecutive rows column by column, which is smaller and faster than one row after
// another. It does not record the number of rows. Each column starts with one of these bytes.
const (
	// blockMarked: each value is presentMark and its form in a row, or only nullMark.
	blockMarked = iota
	// blockPlain: each value has its form in a row.
	blockPlain
	// blockRepeated: one short text, which all rows have.
	blockRepeated
	// blockPacked: numbers of 4, 8 or 16 bytes that fit in an int64, as written by AppendPacked.
	blockPacked
	// blockOffsets: the end of each text and the start of the first, packed, and then their bytes.
	blockOffsets
)

const (
	// MaxBlockRows is the greatest number of rows in a block. With maxRepeatedBytes, it bounds the
	// memory that decoding a few damaged bytes can take.
	MaxBlockRows     = 1 << 14
	maxRepeatedBytes = 16
)

// AppendPacked appends at least one integer: their minimum as a varint, a width from 0 to 8 as a
// byte, and each one's distance from the minimum in that many little-endian bytes.
func AppendPacked[T int32 | int64](dst []byte, values []T) []byte {
	low, high := values[0], values[0]
	for _, v := range values {
		low = min(low, v)
		high = max(high, v)
	}
	width := (bits.Len64(uint64(high)-uint64(low)) + 7) / 8
	dst = append(binary.AppendVarint(dst, int64(low)), byte(width))
	if width == 0 {
		return dst
	}
	// Each value is written as a whole word, whose excess bytes the next one overwrites.
	at := len(dst)
	dst = slices.Grow(dst, width*len(values)+8)
	for _, v := range values {
		binary.LittleEndian.PutUint64(dst[at:at+8], uint64(v)-uint64(low))
		at += width
	}
	return dst[:at]
}

// Unpack appends to dst the n integers that AppendPacked wrote at the start of src, and returns the
// bytes after them. It fails with ErrMalformed, also if n exceeds what a block needs.
func Unpack(dst []int64, src []byte, n int) (_ []int64, rest []byte, err error) {
	low, size := binary.Varint(src)
	if size <= 0 || size == len(src) || uint(n) > MaxBlockRows+1 {
		return dst, nil, ErrMalformed
	}
	width := int(src[size])
	src = src[size+1:]
	if width > 8 || n*width > len(src) {
		return dst, nil, ErrMalformed
	}
	dst = slices.Grow(dst, n)[:len(dst)+n]
	values, mask := dst[len(dst)-n:], uint64(1)<<(8*width)-1
	if width == 0 {
		for i := range values {
			values[i] = low
		}
		return dst, src, nil
	}
	for i := range values {
		values[i] = low + int64(loadPadded(src[i*width:])&mask)
	}
	return dst, src[n*width:], nil
}

// AppendBlock appends the rows in [from, to) as a block. There must be 1 to MaxBlockRows of them.
func (e *Encoder) AppendBlock(dst []byte, from, to int) []byte {
	for i := range e.columns {
		s := &e.columns[i]
		if words := e.packable(s, from, to); words != nil {
			dst = AppendPacked(append(dst, blockPacked), words)
		} else {
			dst = s.appendBlock(dst, from, to)
		}
	}
	return dst
}

// AppendBlockOf is AppendBlock for ascending rows. Its cost includes the gaps between them.
func (e *Encoder) AppendBlockOf(dst []byte, rows []uint32) []byte {
	from, to := int(rows[0]), int(rows[len(rows)-1])+1
	if to-from == len(rows) {
		return e.AppendBlock(dst, from, to)
	}
	for i := range e.columns {
		s := &e.columns[i]
		if words := e.packable(s, from, to); words != nil {
			// words may be e.words, of which each is read before it is overwritten.
			picked := slices.Grow(e.words[:0], len(rows))[:len(rows)]
			for n, row := range rows {
				picked[n] = words[int(row)-from]
			}
			e.words = picked
			dst = AppendPacked(append(dst, blockPacked), picked)
			continue
		}
		marked := *s
		marked.marked = true
		dst = append(dst, blockMarked)
		for _, row := range rows {
			dst = marked.appendParts(dst, int(row), int(row)+1)
		}
	}
	return dst
}

// packable returns some values of a column as integers, or nil if blockPacked does not apply. They are
// valid until the next call.
func (e *Encoder) packable(s *source, from, to int) []int64 {
	if s.validity != nil || s.class > float || s.width < 4 {
		return nil
	}
	values := s.values[(s.offset+from)*s.width : (s.offset+to)*s.width]
	if s.width == 8 {
		return arrow.GetData[int64](values)
	}
	words := slices.Grow(e.words[:0], to-from)[:to-from]
	e.words = words
	if s.width == 4 {
		for i, v := range arrow.GetData[int32](values) {
			words[i] = int64(v)
		}
		return words
	}
	for i, v := range decimal.View(values) {
		if v.Hi != int64(v.Lo)>>63 {
			return nil
		}
		words[i] = int64(v.Lo)
	}
	return words
}

func (s *source) appendBlock(dst []byte, from, to int) []byte {
	switch {
	case s.validity != nil:
		marked := *s
		marked.marked = true
		return marked.appendParts(append(dst, blockMarked), from, to)
	case s.class != text:
		return s.appendValues(append(dst, blockPlain), from, to)
	}
	offsets := s.offsets[s.offset+from : s.offset+to+1]
	texts := s.values[offsets[0]:offsets[to-from]]
	if isRepeated(offsets, texts) {
		return s.appendValues(append(dst, blockRepeated), from, from+1)
	}
	return append(AppendPacked(append(dst, blockOffsets), offsets), texts...)
}

// isRepeated reports whether all the texts are one short value.
func isRepeated(offsets []int32, texts []byte) bool {
	size := offsets[1] - offsets[0]
	if size > maxRepeatedBytes || !bytes.HasPrefix(texts, texts[size:]) {
		return false
	}
	for i, end := range offsets[1:] {
		if end-offsets[i] != size {
			return false
		}
	}
	return true
}

// AppendBlock is Append for a block of n rows.
func (d *Decoder) AppendBlock(src []byte, n int) (rest []byte, err error) {
	if n < 1 || n > MaxBlockRows {
		return nil, ErrMalformed
	}
	rest = src
	for i := range d.columns {
		rest, err = d.columns[i].decodeBlock(rest, n)
		if err != nil {
			d.discardPartialRows()
			return nil, err
		}
	}
	d.rows += n
	d.bytes += len(src) - len(rest)
	return rest, nil
}

func (c *column) decodeBlock(src []byte, n int) (rest []byte, err error) {
	if len(src) < 2 {
		return nil, ErrMalformed
	}
	form, src := src[0], src[1:]
	switch {
	case form == blockMarked:
		return c.decodeMarked(src, n)
	case form == blockPlain:
		return c.decode(src, n)
	case form == blockRepeated && c.class == text && src[0] <= maxRepeatedBytes:
		for ; n > 0 && err == nil; n-- {
			rest, err = c.decode(src, 1)
		}
		return rest, err
	case form == blockPacked && c.width >= 4 && c.class <= float:
		return c.decodePacked(src, n)
	case form == blockOffsets && c.class == text:
		return c.decodeTexts(src, n)
	}
	return nil, ErrMalformed
}

func (c *column) decodePacked(src []byte, n int) (rest []byte, err error) {
	c.words, rest, err = Unpack(c.words[:0], src, n)
	values := c.extend(len(c.words))
	switch c.width {
	case 8:
		copy(values, arrow.GetBytes(c.words))
	case 4:
		for i, word := range c.words {
			binary.LittleEndian.PutUint32(values[4*i:], uint32(word))
		}
	default:
		for i, word := range c.words {
			binary.LittleEndian.PutUint64(values[decimal.Size*i:], uint64(word))
			binary.LittleEndian.PutUint64(values[decimal.Size*i+8:], uint64(word>>63))
		}
	}
	return rest, err
}

func (c *column) decodeTexts(src []byte, n int) (rest []byte, err error) {
	offsets, src, err := Unpack(make([]int64, 0, n+1), src, n+1)
	if err != nil || offsets[0] < 0 || !slices.IsSorted(offsets) || offsets[n]-offsets[0] > int64(len(src)) {
		return nil, ErrMalformed
	}
	size := int(offsets[n] - offsets[0])
	if len(c.values)+size > math.MaxInt32 {
		return nil, ErrTooLarge
	}
	for _, end := range offsets[1:] {
		c.offsets = append(c.offsets, int32(len(c.values))+int32(end-offsets[0]))
	}
	c.values = append(c.values, src[:size]...)
	c.length += n
	return src[size:], nil
}
