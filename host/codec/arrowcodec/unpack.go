// SPDX-License-Identifier: Apache-2.0

package arrowcodec

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/batch"
)

var errMalformed = errors.New("the packed payload is malformed")

// An unpacker validates and decodes packed payloads.
type unpacker struct {
	schema  *arrow.Schema
	readers []*arrowipc.Reader // by field; created when first needed

	// rest is the unread part of the current payload, and textRoom what is left of MaxUnpackedBytes.
	rest     []byte
	textRoom int

	rowIndexes []uint16
	entries    []int32
}

// unpack sets the Columns, Omitted and Indexes of a payload. The caller releases them, also after an error.
func (u *unpacker) unpack(mem memory.Allocator, payload []byte, out *codec.Decoded) error {
	covered, rows := int(binary.LittleEndian.Uint16(payload[1:])), PackedRows(payload)
	if rows > covered || covered > MaxPackedRows {
		return errMalformed
	}
	u.rest, u.textRoom = payload[packedHeaderSize:], MaxUnpackedBytes
	out.Omitted = covered - rows
	if rows < covered {
		if !u.readRowIndexes(rows, covered) {
			return errMalformed
		}
		out.Indexes = u.rowIndexes
	}
	for field := 0; rows > 0 && field < u.schema.NumFields(); field++ {
		column, err := u.readColumn(mem, field, rows)
		if err != nil {
			return err
		}
		out.Columns = append(out.Columns, column)
	}
	if len(u.rest) > 0 {
		return errMalformed
	}
	return nil
}

func (u *unpacker) next(n int) (data []byte, ok bool) {
	if n > len(u.rest) {
		return nil, false
	}
	data, u.rest = u.rest[:n], u.rest[n:]
	return data, true
}

// readRowIndexes sets u.rowIndexes, and reports whether they are valid. Origins are made of them.
func (u *unpacker) readRowIndexes(rows, covered int) bool {
	data, ok := u.next(2 * rows)
	indexes, previous := u.rowIndexes[:0], -1
	for ; ok && len(data) >= 2; data = data[2:] {
		index := binary.LittleEndian.Uint16(data)
		ok = int(index) > previous
		indexes, previous = append(indexes, index), int(index)
	}
	u.rowIndexes = indexes
	return ok && previous < covered
}

func (u *unpacker) readColumn(mem memory.Allocator, field, rows int) (arrow.Array, error) {
	f := u.schema.Field(field)
	encoding, ok := u.next(1)
	switch {
	case !ok || encoding[0] > plainColumn || encoding[0] != plainColumn && batch.IsNested(f.Type):
		return nil, errMalformed
	case encoding[0] == blankColumn:
		return batch.Blank(f.Type, rows, f.Nullable), nil
	}
	record, err := u.readMessage(mem, field)
	if err != nil {
		return nil, err
	}
	defer record.Release()
	values := record.Column(0)
	if encoding[0] == plainColumn {
		if values.Len() != rows {
			return nil, errMalformed
		}
		values.Retain()
		return values, nil
	}
	longest := LongestValue(values)
	u.textRoom -= rows * longest
	if u.textRoom < 0 || !u.readEntries(rows, int(encoding[0]), values.Len()) {
		return nil, errMalformed
	}
	text, isText := values.(*array.String)
	if isText && text.NullN() == 0 && text.Len() <= 1<<8 && longest <= shortText {
		return expandShortText(mem, text, u.entries, longest), nil
	}
	return batch.TakeColumn(values, u.entries, mem), nil
}

// shortText is the length of the longest value that one instruction copies.
const shortText = 16

// expandShortText is batch.TakeColumn for up to 256 short strings without nulls.
func expandShortText(mem memory.Allocator, dictionary *array.String, entries []int32, longest int) arrow.Array {
	var padded [1 << 8][shortText]byte
	var lengths [1 << 8]uint8
	for i := range dictionary.Len() {
		lengths[i] = uint8(copy(padded[i][:], dictionary.Value(i)))
	}
	offsets, text := memory.NewResizableBuffer(mem), memory.NewResizableBuffer(mem)
	defer offsets.Release()
	defer text.Release()
	offsets.Resize(arrow.Int32SizeBytes * (len(entries) + 1))
	text.Resize(longest*len(entries) + shortText)

	// Each value overwrites the padding of the one before it.
	starts, out, end := arrow.GetData[int32](offsets.Bytes()), text.Bytes(), 0
	for row, entry := range entries {
		starts[row] = int32(end)
		*(*[shortText]byte)(out[end : end+shortText]) = padded[uint8(entry)]
		end += int(lengths[uint8(entry)])
	}
	starts[len(entries)] = int32(end)
	text.ResizeNoShrink(end)
	data := array.NewData(dictionary.DataType(), len(entries), []*memory.Buffer{nil, offsets, text}, nil, 0, 0)
	defer data.Release()
	return array.NewStringData(data)
}

func (u *unpacker) readMessage(mem memory.Allocator, field int) (_ arrow.RecordBatch, err error) {
	data, ok := u.next(4)
	if ok {
		data, ok = u.next(int(binary.LittleEndian.Uint32(data)))
	}
	if !ok {
		return nil, errMalformed
	}
	if u.readers[field] == nil {
		schema := arrow.NewSchema([]arrow.Field{u.schema.Field(field)}, nil)
		u.readers[field], err = arrowipc.NewReader(schema, arrowipc.Limits{MaxRows: MaxPackedRows})
		if err != nil {
			return nil, err
		}
	}
	return decodeCopy(u.readers[field], mem, data)
}

// readEntries sets u.entries to indexes of size bytes each, and reports whether all are below limit.
func (u *unpacker) readEntries(rows, size, limit int) bool {
	data, ok := u.next(rows * size)
	if !ok {
		return false
	}
	u.entries = slices.Grow(u.entries[:0], rows)[:rows]
	entries, last, signs := u.entries, int32(limit-1), int32(0)
	if size == byteIndexes {
		for i, index := range data[:len(entries)] {
			entries[i] = int32(index)
			signs |= last - int32(index)
		}
		return signs >= 0
	}
	for i := range entries {
		entries[i] = int32(binary.LittleEndian.Uint16(data[2*i:]))
		signs |= last - entries[i]
	}
	return signs >= 0
}

// LongestValue returns the length of the longest string or binary value of a column, and 0 for other types.
func LongestValue(values arrow.Array) (longest int) {
	text, ok := values.(interface{ ValueOffsets() []int32 })
	if !ok || values.Len() == 0 {
		return 0
	}
	offsets := text.ValueOffsets()
	for i, end := range offsets[1:] {
		longest = max(longest, int(end-offsets[i]))
	}
	return longest
}
