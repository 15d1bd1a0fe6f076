// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// Bytes is the logical Arrow size of the chosen rows: values, offsets and validity of the live slice, spare capacity not counted.
// MAX BATCH SIZE is compared with it.
func (p Piece) Bytes() int64 {
	n := int64(p.Len())
	var total int64
	for c := range int(p.Record.NumCols()) {
		column := p.Record.Column(c)
		if column.NullN() > 0 {
			total += (n + 7) / 8
		}
		switch t := column.DataType(); t.ID() {
		case arrow.BOOL:
			total += (n + 7) / 8
		case arrow.STRING, arrow.BINARY:
			total += 4*(n+1) + p.binaryBytes(column)
		case arrow.LIST, arrow.FIXED_SIZE_LIST, arrow.MAP, arrow.STRUCT:
			total += p.listBytes(column.Data())
		default:
			if w, ok := t.(arrow.FixedWidthDataType); ok {
				total += n * int64(w.BitWidth()/8)
			}
		}
	}
	return total
}

func (p Piece) binaryBytes(column arrow.Array) int64 {
	_, o := binaryParts(column)
	if p.Rows == nil {
		return int64(o[len(o)-1] - o[0])
	}
	var total int64
	for _, r := range p.Rows {
		total += int64(o[r+1] - o[r])
	}
	return total
}

// RowBytes gives the share of each chosen row in Bytes, bits rounded up to bytes. It uses the memory of dst.
func (p Piece) RowBytes(dst []uint32) []uint32 {
	dst = slices.Grow(dst[:0], p.Len())[:p.Len()]
	clear(dst)
	fixedBits := 0
	for _, column := range p.Record.Columns() {
		if column.NullN() > 0 {
			fixedBits++
		}
		if w, ok := column.DataType().(arrow.FixedWidthDataType); ok {
			fixedBits += w.BitWidth()
			continue
		}
		if IsNested(column.DataType()) {
			for i := range dst {
				r := rowAt(p.Rows, i)
				dst[i] += uint32(ValueBytes(column.Data(), r, r+1))
			}
			continue
		}
		fixedBits += 32
		_, o := binaryParts(column)
		for i := range dst {
			r := rowAt(p.Rows, i)
			dst[i] += uint32(o[r+1] - o[r])
		}
	}
	for i := range dst {
		dst[i] += uint32(fixedBits+7) / 8
	}
	return dst
}

// rowAt is the i-th of the chosen rows, where nil stands for all.
func rowAt(rows []uint32, i int) int {
	if rows == nil {
		return i
	}
	return int(rows[i])
}
