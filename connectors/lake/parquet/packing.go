// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/plugins/wire"
)

// A block is packed into one piece only if it would otherwise be cut at every codec.GroupRows rows, and
// nowhere else. The host then numbers its rows as it would number those of the smaller pieces. So the origin of
// a row depends neither on packing nor on the filter, either of which may differ when it is redelivered.

// canPack reports whether the current block has no invalid value, and is far below the limits of its pieces.
func (c *cutter) canPack() bool {
	b := &c.block
	if c.filter == nil || c.limits.rows != codec.GroupRows || len(b.faults)+len(b.nulled) > 0 {
		return false
	}
	const columnOverhead = 256 // its validity bitmap, metadata and padding
	size := 0
	for i, column := range b.columns {
		width := arrow.Int32SizeBytes + c.reader.columns[i].indexes.longest
		fixed, isFixed := c.reader.schema.Field(i).Type.(arrow.FixedWidthDataType)
		if isFixed {
			width = fixed.Bytes()
		}
		largest := width * codec.GroupRows
		if !isFixed && column.Values != nil && column.Indexes == nil {
			for from := 0; from < b.rows; from += codec.GroupRows {
				largest = max(largest, batch.ValueBytes(column.Values.Data(), from, min(from+codec.GroupRows, b.rows)))
			}
		}
		if batch.IsNested(c.reader.schema.Field(i).Type) {
			largest *= 2 // the bitmaps of its members are not counted
		}
		size += largest + columnOverhead
	}
	return 2*size <= min(pieceBytes, c.limits.bytes/(blockRows/codec.GroupRows))
}

// pack returns the rows of the current block that may pass the filter, as one piece.
func (c *cutter) pack() (_ piece, err error) {
	b := &c.block
	c.selected = c.filter.apply(b.columns, allRows(c.selected, b.rows), maxAlternatives)
	if 8*len(c.selected) > 7*b.rows { // copying them out would cost more than it saves
		c.selected = allRows(c.selected, b.rows)
	}
	p := c.newPiece(0, b.rows, nil, "")
	p.weight = max(len(c.selected), 1)
	*p.message, err = c.packer.Append(*p.message, b.columns, b.rows, c.selected, wire.Allocator)
	return p, err
}
