// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// The fields of a key are packed in schema order. Each begins with a varint, 0 for null and else one more than the number of its bytes, which
// follow as Arrow has them. Two keys are packed alike exactly if their canonical texts are equal.

// keyField reads one key column without a call for each row.
type keyField struct {
	column  arrow.Array
	kind    arrow.Type
	nulls   bool
	width   int
	values  []byte
	offsets []int32
}

// read prepares key columns, which have rows; it uses the memory of dst.
func (f *KeyForm) read(dst []keyField, columns []arrow.Array) []keyField {
	dst = dst[:0]
	for i, c := range columns {
		x := keyField{column: c, kind: c.DataType().ID(), nulls: c.NullN() > 0, width: f.widths[i]}
		if x.width == 0 {
			x.values, x.offsets = binaryParts(c)
		} else if x.kind != arrow.BOOL && c.NullN() < c.Len() {
			x.values = c.Data().Buffers()[1].Bytes()[c.Data().Offset()*x.width:]
		}
		dst = append(dst, x)
	}
	return dst
}

// The bytes of the values that stand for several: both zeros are one key, and so are all NaNs.
var (
	zeroBytes = make([]byte, 8)
	nanBytes  = bytes.Repeat([]byte{0xff}, 8)
	trueBytes = []byte{1}
)

// value gives the bytes of a row that is not null.
func (x *keyField) value(row int) []byte {
	float := 1.0
	switch x.kind {
	case arrow.STRING, arrow.BINARY:
		return x.values[x.offsets[row]:x.offsets[row+1]]
	case arrow.BOOL:
		if x.column.(*array.Boolean).Value(row) {
			return trueBytes
		}
		return zeroBytes[:1]
	case arrow.FLOAT32:
		float = float64(x.column.(*array.Float32).Value(row))
	case arrow.FLOAT64:
		float = x.column.(*array.Float64).Value(row)
	}
	switch {
	case float == 0:
		return zeroBytes[:x.width]
	case math.IsNaN(float):
		return nanBytes[:x.width]
	default:
		return x.values[row*x.width : (row+1)*x.width]
	}
}

func pack(dst []byte, fields []keyField, row int) []byte {
	for i := range fields {
		x := &fields[i]
		if x.nulls && x.column.IsNull(row) {
			dst = append(dst, 0)
			continue
		}
		v := x.value(row)
		dst = append(binary.AppendUvarint(dst, uint64(len(v))+1), v...)
	}
	return dst
}

// Packed gives the fields of the key, to be stored beside its Text.
func (k *Key) Packed() string { return k.values }

// Unpack makes a key of this form again; nil if the fields do not fit the form.
func (f *KeyForm) Unpack(text string, packed []byte) *Key {
	rest := packed
	for _, width := range f.widths {
		n, head := binary.Uvarint(rest[:min(len(rest), binary.MaxVarintLen32)])
		size := max(int(n)-1, 0)
		if head <= 0 || size > len(rest)-head || n > 0 && width > 0 && size != width {
			return nil
		}
		rest = rest[head+size:]
	}
	if len(rest) > 0 {
		return nil
	}
	return f.key(text, string(packed))
}

// field gives the bytes of key field c.
func (k *Key) field(c int) (value string, valid bool) {
	for rest := k.values; ; c-- {
		n, head := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen32)]))
		end := head + max(int(n)-1, 0)
		if c == 0 {
			return rest[head:end], n > 0
		}
		rest = rest[end:]
	}
}

// KeyTextBytes bounds the text that KeyColumn makes of the groups, over all fields. Keys without a text field are not read.
func KeyTextBytes(groups []Group) (total int64) {
	if form := groups[0].Key.form; form == nil || !slices.Contains(form.widths, 0) {
		return 0
	}
	from := uint32(0)
	for _, g := range groups {
		total += int64(len(g.Key.values)) * int64(g.End-from)
		from = g.End
	}
	return total
}

// KeyColumn makes key field c a column with a value for each row of the groups, whose keys a KeyForm made. The caller releases it.
func KeyColumn(groups []Group, c int, alloc memory.Allocator) arrow.Array {
	form, rows := groups[0].Key.form, int(groups[len(groups)-1].End)
	t, width := form.schema.Arrow().Field(c).Type, form.widths[c]
	buffers := []*memory.Buffer{newBitmap(rows, alloc), nil}
	var put func(row int, value string)
	switch {
	case t.ID() == arrow.BOOL:
		buffers[1] = newBitmap(rows, alloc)
		put = func(row int, value string) { bitutil.SetBitTo(buffers[1].Bytes(), row, value == string(trueBytes)) }
	case width > 0:
		buffers[1] = newBuffer(rows*width, alloc)
		values := buffers[1].Bytes()
		clear(values)
		put = func(row int, value string) { copy(values[row*width:], value) }
	default:
		buffers = append(buffers[:1], newBuffer((rows+1)*4, alloc), newBuffer(fieldBytes(groups, c), alloc))
		offsets, values := arrow.Int32Traits.CastFromBytes(buffers[1].Bytes()), buffers[2].Bytes()
		offsets[0] = 0
		put = func(row int, value string) { offsets[row+1] = offsets[row] + int32(copy(values[offsets[row]:], value)) }
	}
	validity, row, nulls := buffers[0].Bytes(), 0, 0
	for _, g := range groups {
		value, valid := g.Key.field(c)
		for ; row < int(g.End); row++ {
			if put(row, value); valid {
				bitutil.SetBit(validity, row)
			} else {
				nulls++
			}
		}
	}
	return columnOf(t, rows, nulls, buffers)
}

func fieldBytes(groups []Group, c int) (total int) {
	from := uint32(0)
	for _, g := range groups {
		value, _ := g.Key.field(c)
		total += len(value) * int(g.End-from)
		from = g.End
	}
	return total
}
