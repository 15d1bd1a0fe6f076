// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/internal/simd"
)

// Pick names a row of the record of one of several pieces.
type Pick struct{ Piece, Row uint32 }

// Interleave copies rows of pieces, in any order, into one record with its watermarks. The pieces, none of them empty, stay the caller's.
func Interleave(schema *arrow.Schema, pieces []Piece, picks []Pick, alloc memory.Allocator) (record arrow.RecordBatch, low, high []int64) {
	columns := make([]arrow.Array, schema.NumFields())
	from := make([]arrow.Array, len(pieces))
	for c := range columns {
		for i := range pieces {
			from[i] = pieces[i].Record.Column(c)
		}
		columns[c] = pickColumn(schema.Field(c).Type, from, picks, alloc)
	}
	record = array.NewRecordBatch(schema, columns, int64(len(picks)))
	for _, c := range columns {
		c.Release()
	}
	low = pickMarks(pieces, picks, func(p *Piece) []int64 { return p.Low })
	if !slices.ContainsFunc(pieces, func(p Piece) bool { return !sameSlice(p.Low, p.High) }) {
		return record, low, low
	}
	return record, low, pickMarks(pieces, picks, func(p *Piece) []int64 { return p.High })
}

func pickMarks(pieces []Piece, picks []Pick, marks func(*Piece) []int64) []int64 {
	src := make([][]int64, len(pieces))
	for i := range pieces {
		src[i] = marks(&pieces[i])
	}
	if len(src) == 1 && len(picks) <= len(src[0]) && isConstant(src[0]) { // rows that arrived together
		return src[0][:len(picks):len(picks)]
	}
	dst := make([]int64, len(picks))
	pickValues(dst, src, picks)
	return dst
}

func isConstant(values []int64) bool {
	all := arrow.GetBytes(values)
	return bytes.HasPrefix(all, all[arrow.Int64SizeBytes:])
}

// maxPrefetchValues keeps the values that pickValues prefetches within the second-level cache.
const maxPrefetchValues = 48 << 10

// pickValues copies the picked values to dst. If it will read nearly every cache line of the sources, it
// first prefetches them in order, which is much faster than missing each in random order.
func pickValues[T any](dst []T, src [][]T, picks []Pick) {
	total := 0
	for _, values := range src {
		total += len(values)
	}
	if total <= min(4*len(picks), maxPrefetchValues) {
		for _, values := range src {
			simd.PrefetchSlice(values)
		}
	}
	dst = dst[:len(picks)]
	if len(src) == 1 {
		values := src[0]
		for i, p := range picks {
			dst[i] = values[p.Row]
		}
		return
	}
	for i, p := range picks {
		dst[i] = src[p.Piece][p.Row]
	}
}

func pickColumn(t arrow.DataType, from []arrow.Array, picks []Pick, alloc memory.Allocator) arrow.Array {
	if IsNested(t) {
		return pickList(t, from, picks, alloc)
	}
	buffers, nulls := make([]*memory.Buffer, 2, 3), 0
	if slices.ContainsFunc(from, func(a arrow.Array) bool { return a.NullN() > 0 }) {
		buffers[0], nulls = pickBits(picks, alloc, func(p Pick) bool { return from[p.Piece].IsValid(int(p.Row)) })
	}
	switch bitWidth(t) {
	case 0:
		buffers = buffers[:3]
		buffers[1], buffers[2] = pickBinary(from, picks, alloc)
	case 1:
		buffers[1], _ = pickBits(picks, alloc, func(p Pick) bool { return from[p.Piece].(*array.Boolean).Value(int(p.Row)) })
	case 8:
		buffers[1] = pickFixed[uint8](from, picks, 1, alloc)
	case 16:
		buffers[1] = pickFixed[uint16](from, picks, 2, alloc)
	case 32:
		buffers[1] = pickFixed[uint32](from, picks, 4, alloc)
	case 128:
		buffers[1] = pickFixed[decimal128.Num](from, picks, 16, alloc)
	default:
		buffers[1] = pickFixed[uint64](from, picks, 8, alloc)
	}
	return columnOf(t, len(picks), nulls, buffers)
}

// bitWidth is the size of a value of a scalar type, 0 for text and bytes.
func bitWidth(t arrow.DataType) int {
	if w, ok := t.(arrow.FixedWidthDataType); ok && w.BitWidth() <= 128 {
		return w.BitWidth()
	}
	if t.ID() != arrow.STRING && t.ID() != arrow.BINARY {
		panic("batch: no gather for columns of type " + t.String())
	}
	return 0
}

func pickBits(picks []Pick, alloc memory.Allocator, set func(Pick) bool) (b *memory.Buffer, zeros int) {
	b = newBitmap(len(picks), alloc)
	for i, p := range picks {
		if set(p) {
			bitutil.SetBit(b.Bytes(), i)
		} else {
			zeros++
		}
	}
	return b, zeros
}

func newBitmap(rows int, alloc memory.Allocator) *memory.Buffer {
	b := newBuffer((rows+7)/8, alloc)
	clear(b.Bytes())
	return b
}

func pickFixed[T arrow.FixedWidthType](from []arrow.Array, picks []Pick, width int, alloc memory.Allocator) *memory.Buffer {
	src := make([][]T, len(from))
	for i, a := range from {
		src[i] = arrow.GetValues[T](a.Data(), 1)
	}
	b := newBuffer(len(picks)*width, alloc)
	pickValues(arrow.GetData[T](b.Bytes()), src, picks)
	return b
}

func pickBinary(from []arrow.Array, picks []Pick, alloc memory.Allocator) (offsets, values *memory.Buffer) {
	texts, starts := make([][]byte, len(from)), make([][]int32, len(from))
	for i, a := range from {
		texts[i], starts[i] = binaryParts(a)
	}
	offsets = newBuffer((len(picks)+1)*4, alloc)
	out := arrow.Int32Traits.CastFromBytes(offsets.Bytes())
	out[0] = 0
	var end int32
	for i, p := range picks {
		o := starts[p.Piece]
		end += o[p.Row+1] - o[p.Row]
		out[i+1] = end
	}
	values = newBuffer(int(out[len(picks)]), alloc)
	dst := values.Bytes()
	for i, p := range picks {
		// A short text is copied as one vector, whose excess bytes the next text overwrites.
		const vector = 16
		to, text := dst[out[i]:], texts[p.Piece][starts[p.Piece][p.Row]:]
		if size := out[i+1] - out[i]; size > vector || len(to) < vector || len(text) < vector {
			copy(to[:size], text)
		} else {
			*(*[vector]byte)(to) = [vector]byte(text)
		}
	}
	return offsets, values
}
