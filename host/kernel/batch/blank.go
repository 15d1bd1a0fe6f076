// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// zeroBuffer backs all blank columns. Nothing writes to it, and it has no reference count.
var (
	zeroWords  [1 << 18]uint64
	zeroBuffer = memory.NewBufferBytes(arrow.GetBytes(zeroWords[:]))
)

// MaxBlankRows is the greatest length of a blank column.
const MaxBlankRows = len(zeroWords) / 2

// Blank returns a column of a scalar type whose values are all null, or else all zero or empty. It
// stands in for a column that nothing reads: it has no memory of its own, and Gather does not copy it.
func Blank(t arrow.DataType, rows int, null bool) arrow.Array {
	buffers, nulls := []*memory.Buffer{nil, zeroBuffer}, 0
	if null {
		buffers[0], nulls = zeroBuffer, rows
	}
	if bitWidth(t) == 0 {
		buffers = append(buffers, zeroBuffer)
	}
	return columnOf(t, rows, nulls, buffers)
}

// gatherBlank returns a blank column if column c is the same kind of blank in all pieces, and otherwise nil.
func gatherBlank(t arrow.DataType, c int, pieces []Piece, rows int) arrow.Array {
	if rows == 0 || rows > MaxBlankRows {
		return nil
	}
	var validity *memory.Buffer
	for i := range pieces {
		buffers := pieces[i].Record.Column(c).Data().Buffers()
		if len(buffers) < 2 || buffers[1] != zeroBuffer || i > 0 && buffers[0] != validity {
			return nil
		}
		validity = buffers[0]
	}
	if validity != nil && validity != zeroBuffer {
		return nil
	}
	return Blank(t, rows, validity != nil)
}
