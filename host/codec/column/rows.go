// SPDX-License-Identifier: Apache-2.0

package column

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Enough is the reject by which the function of [Set.Decode] ends a group that has grown large. That
// payload and the following ones are left for the next call. It is valid only if done is not 0.
var Enough = new(codec.Reject)

// Decode implements [codec.Decoder] for a format with one row per payload. decode either appends one
// value to each builder of s, which holds done rows, or returns a reject. Its Row need not be set.
// decode need not validate UTF-8, and may be called twice for a payload. The values that it records
// in invalid become null.
func (s Set) Decode(
	mem memory.Allocator, payloads *array.Binary, rows []int32, invalid *InvalidValues,
	decode func(payload []byte, done int) *codec.Reject,
) (out codec.Decoded, err error) {
	count, err := countRows(rows, payloads.Len())
	if err != nil {
		return out, err
	}
	given, count := count, min(count, s.maxRows())
	// Validating each column's text at once is much faster than validating each value. Only a group
	// with invalid text is decoded again, to find the rows.
	count = s.fill(&out, payloads, rows, count, invalid, decode)
	if slices.ContainsFunc(s, func(b *Builder) bool { return !b.validText(0) }) {
		s.Truncate(0)
		count = s.fill(&out, payloads, rows, count, invalid, func(payload []byte, done int) *codec.Reject {
			if bad := decode(payload, done); bad != nil {
				return bad
			}
			return invalid.checkText(s, done)
		})
	}
	out.Left = given - count
	if out.Columns, err = s.Finish(mem); err != nil {
		return codec.Decoded{}, err
	}
	return out, nil
}

// fill decodes at most count payloads into s, sets the rows and rejects of out, and returns how many it read.
func (s Set) fill(
	out *codec.Decoded, payloads *array.Binary, rows []int32, count int, invalid *InvalidValues,
	decode func([]byte, int) *codec.Reject,
) int {
	in, kept := NewReader(payloads.Data()), make([]int32, 0, count)
	out.Rejects, out.Nulled = nil, nil
	for n := range count {
		row := int32(n)
		if rows != nil {
			row = rows[n]
		}
		if bad := decode(in.Bytes(int(row)), len(kept)); bad != nil {
			if bad == Enough {
				count = n
				break
			}
			s.Truncate(len(kept))
			invalid.Discard()
			out.Rejects = appendReject(out.Rejects, *bad, row)
			continue
		}
		if invalid.Any() {
			invalid.Commit(s, len(kept), row, out)
		}
		kept = append(kept, row)
	}
	out.Rows = kept
	return count
}

// Expansion counts values that are longer than their encoding, such as nulls and the names of enums.
type Expansion struct{ payload, group int }

// Begin starts a payload, after done rows. It reports false if the group should end with Enough instead.
func (e *Expansion) Begin(done int) bool {
	e.group += e.payload
	if done == 0 {
		e.group = 0
	}
	e.payload = 0
	return e.group < types.MaxArrayBytes
}

// Add counts text, and reports whether the payload is still within types.MaxPayload.
func (e *Expansion) Add(bytes int) bool {
	e.payload += bytes
	return e.payload <= types.MaxPayload
}

// maxRows returns the RowLimit of the columns.
func (s Set) maxRows() int {
	size := 0
	for _, b := range s {
		if b.size > 0 || b.members != nil {
			size += b.zeroSize
		}
	}
	return RowLimit(len(s), size)
}

// measureZero returns the memory that AppendZero takes.
func (b *Builder) measureZero() int {
	if b.isWide() {
		return 8 + decimal.Size
	}
	if b.size == 0 {
		size := 8
		for _, m := range b.members {
			size += m.zeroSize
		}
		return size
	}
	return 8 + b.size*b.elem.zeroSize
}

// Encode implements [codec.Encoder] for records of a schema. encode either appends the payload of a
// row to dst or returns a reject. Its Row need not be set.
func (p Payloads) Encode(
	mem memory.Allocator, schema *types.Schema, record arrow.RecordBatch, rows []int32,
	encode func(dst []byte, columns []Reader, row int) ([]byte, *codec.Reject),
) (out codec.Encoded, err error) {
	count, err := countRows(rows, int(record.NumRows()))
	if err != nil {
		return out, err
	}
	if int(record.NumCols()) != schema.Len() {
		return out, fmt.Errorf("the record has %d columns, and SCHEMA %s has %d", record.NumCols(), schema.Name(), schema.Len())
	}
	columns := make([]Reader, schema.Len())
	for i, f := range schema.Fields() {
		c := record.Column(i)
		if !arrow.TypeEqual(c.DataType(), f.Type.Arrow()) {
			return out, fmt.Errorf("column %s is %s instead of %s", f.Name, c.DataType(), f.Type)
		}
		columns[i] = NewReader(c.Data())
	}
	out.Rows = make([]int32, 0, count)
	for n := range count {
		row := int32(n)
		if rows != nil {
			row = rows[n]
		}
		buffer, bad := encode(p.Buffer(), columns, int(row))
		if bad != nil {
			out.Rejects = appendReject(out.Rejects, *bad, row)
			continue
		}
		p.Commit(buffer)
		out.Rows = append(out.Rows, row)
	}
	if out.Payloads, err = p.Finish(mem); err != nil {
		return codec.Encoded{}, err
	}
	return out, nil
}

func appendReject(list []codec.Reject, r codec.Reject, row int32) []codec.Reject {
	r.Row = row
	return append(list, r)
}

// countRows validates a selection from total rows, and returns its length.
func countRows(rows []int32, total int) (int, error) {
	if rows == nil {
		return total, nil
	}
	for _, row := range rows {
		if row < 0 || int(row) >= total {
			return 0, fmt.Errorf("row %d is outside a column of %d", row, total)
		}
	}
	return len(rows), nil
}
