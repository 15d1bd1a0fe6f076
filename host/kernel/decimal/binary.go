// SPDX-License-Identifier: Apache-2.0

package decimal

import (
	"encoding/binary"
	"math/bits"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
)

// Size is the number of bytes of a Value.
const Size = 16

// View returns the values in a buffer of a column. They share its memory.
func View(buffer []byte) []Value {
	if len(buffer) < Size {
		return nil
	}
	return unsafe.Slice((*Value)(unsafe.Pointer(&buffer[0])), len(buffer)/Size)
}

// Values returns one value for each row of a decimal128 column. They share its memory, and those of
// null rows are arbitrary.
func Values(column arrow.ArrayData) []Value {
	if column.Len() == 0 {
		return nil
	}
	return View(column.Buffers()[1].Bytes())[column.Offset():][:column.Len()]
}

// AppendRow appends the text of a row of a decimal128 column, which must not be null.
func AppendRow(dst []byte, column arrow.ArrayData, row int) []byte {
	return Values(column)[row].Append(dst, int(column.DataType().(*arrow.Decimal128Type).Scale))
}

// Load reads the first Size bytes of b, which are little-endian as in Arrow.
func Load(b []byte) Value {
	return Value{binary.LittleEndian.Uint64(b), int64(binary.LittleEndian.Uint64(b[8:]))}
}

// AppendLittleEndian appends the bytes that Load reads.
func (v Value) AppendLittleEndian(dst []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, v.Lo), uint64(v.Hi))
}

// AppendKey appends Size bytes that sort like the values. They are part of the stored format.
func (v Value) AppendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(v.Hi)^1<<63), v.Lo)
}

// ByteLen returns the least number of bytes that hold v in two's complement.
func (v Value) ByteLen() int {
	sign := v.Hi >> 63
	if v.Hi != sign {
		return 9 + bits.Len64(uint64(v.Hi^sign))/8
	}
	return 1 + bits.Len64(v.Lo^uint64(sign))/8
}

// AppendBigEndian appends the low n bytes of v in two's complement, sign-extended if n exceeds Size.
func (v Value) AppendBigEndian(dst []byte, n int) []byte {
	for ; n > 8; n-- {
		dst = append(dst, byte(v.Hi>>(8*(n-9))))
	}
	for ; n > 0; n-- {
		dst = append(dst, byte(v.Lo>>(8*(n-1))))
	}
	return dst
}

// FromBigEndian reads two's complement of any length, and reports whether it fits MaxPrecision.
func FromBigEndian(b []byte) (v Value, ok bool) {
	if len(b) > 0 && b[0] >= 0x80 {
		v = FromInt64(-1)
	}
	for _, c := range b {
		if v.Hi<<8>>8 != v.Hi {
			return Value{}, false
		}
		v = Value{v.Lo<<8 | uint64(c), v.Hi<<8 | int64(v.Lo>>56)}
	}
	return v, v.Fits(MaxPrecision)
}
