// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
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
	// blockPacked: the values of eight bytes, as written by AppendPacked.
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
	var word [8]byte
	for range n {
		src = src[copy(word[:width], src):]
		dst = append(dst, low+int64(binary.LittleEndian.Uint64(word[:])))
	}
	return dst, src, nil
}

// AppendBlock appends the rows in [from, to) as a block. There must be 1 to MaxBlockRows of them.
func (e *Encoder) AppendBlock(dst []byte, from, to int) []byte {
	for i := range e.columns {
		dst = e.columns[i].appendBlock(dst, from, to)
	}
	return dst
}

func (s *source) appendBlock(dst []byte, from, to int) []byte {
	switch {
	case s.validity != nil:
		marked := *s
		marked.marked = true
		return marked.appendParts(append(dst, blockMarked), from, to)
	case s.width == 8 && s.class <= float:
		return AppendPacked(append(dst, blockPacked), arrow.GetData[int64](s.values)[s.offset+from:s.offset+to])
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
	case form == blockPacked && c.width == 8 && c.class <= float:
		words, rest, err := Unpack(make([]int64, 0, n), src, n)
		c.values = append(c.values, arrow.GetBytes(words)...)
		c.length += len(words)
		return rest, err
	case form == blockOffsets && c.class == text:
		return c.decodeTexts(src, n)
	}
	return nil, ErrMalformed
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
