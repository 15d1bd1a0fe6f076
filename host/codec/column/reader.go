// SPDX-License-Identifier: Apache-2.0

package column

import (
	"encoding/binary"
	"math"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// Reader reads the values of an Arrow column without copying it. It is valid as long as the column
// is. The caller must use the methods that suit the column's type.
type Reader struct {
	// Elem reads the elements of a list, or the entries of a MAP.
	Elem *Reader
	// Members read the members of a STRUCT, with the indexes of the STRUCT itself.
	Members []Reader

	id      arrow.Type
	offset  int
	valid   []byte // nil without nulls
	values  []byte
	offsets []int32
	size    int // the length of a fixed-size list
}

// NewReader returns a reader for a column of an NSPL type.
func NewReader(data arrow.ArrayData) Reader { return readerFrom(data, 0) }

// readerFrom returns a reader whose value 0 is row first of data.
func readerFrom(data arrow.ArrayData, first int) Reader {
	r := Reader{id: data.DataType().ID(), offset: data.Offset() + first}
	buffer := func(i int) []byte {
		if b := data.Buffers()[i]; b != nil {
			return b.Bytes()
		}
		return nil
	}
	if data.NullN() != 0 {
		r.valid = buffer(0)
	}
	switch r.id {
	case arrow.STRING, arrow.BINARY:
		r.offsets, r.values = arrow.GetData[int32](buffer(1)), buffer(2)
	case arrow.STRUCT:
		for _, member := range data.Children() {
			r.Members = append(r.Members, readerFrom(member, r.offset))
		}
	case arrow.LIST, arrow.MAP:
		r.offsets, r.Elem = arrow.GetData[int32](buffer(1)), new(NewReader(data.Children()[0]))
	case arrow.FIXED_SIZE_LIST:
		r.size, r.Elem = int(data.DataType().(*arrow.FixedSizeListType).Len()), new(NewReader(data.Children()[0]))
	default:
		r.values = buffer(1)
	}
	return r
}

func bit(bits []byte, i int) bool { return bits[i>>3]&(1<<(i&7)) != 0 }

// IsNull reports whether value i is null.
func (r *Reader) IsNull(i int) bool { return len(r.valid) > 0 && !bit(r.valid, r.offset+i) }

// Bool returns a BOOL.
func (r *Reader) Bool(i int) bool { return bit(r.values, r.offset+i) }

// Int returns an integer, or the nanoseconds of a DATETIME. For a U64 above MaxInt64, it returns the
// bits and false.
func (r *Reader) Int(i int) (v int64, ok bool) {
	le := binary.LittleEndian
	switch i += r.offset; r.id {
	case arrow.INT8:
		return int64(int8(r.values[i])), true
	case arrow.UINT8:
		return int64(r.values[i]), true
	case arrow.INT16:
		return int64(int16(le.Uint16(r.values[2*i:]))), true
	case arrow.UINT16:
		return int64(le.Uint16(r.values[2*i:])), true
	case arrow.INT32, arrow.DATE32:
		return int64(int32(le.Uint32(r.values[4*i:]))), true
	case arrow.UINT32:
		return int64(le.Uint32(r.values[4*i:])), true
	}
	v = int64(le.Uint64(r.values[8*i:]))
	return v, v >= 0 || r.id != arrow.UINT64
}

// Float returns an F32 or F64.
func (r *Reader) Float(i int) float64 {
	if i += r.offset; r.id == arrow.FLOAT32 {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(r.values[4*i:])))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(r.values[8*i:]))
}

// Decimal returns the unscaled value of a DECIMAL.
func (r *Reader) Decimal(i int) decimal.Value {
	return decimal.Load(r.values[decimal.Size*(r.offset+i):])
}

// Bytes returns a STRING or BYTES. The result aliases the column.
func (r *Reader) Bytes(i int) []byte {
	return r.values[r.offsets[r.offset+i]:r.offsets[r.offset+i+1]]
}

// List returns the range of Elem that holds the elements of a VEC or ARRAY.
func (r *Reader) List(i int) (from, to int) {
	if i += r.offset; r.id == arrow.FIXED_SIZE_LIST {
		return i * r.size, (i + 1) * r.size
	}
	return int(r.offsets[i]), int(r.offsets[i+1])
}
