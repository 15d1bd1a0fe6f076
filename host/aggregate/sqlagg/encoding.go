// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A reader consumes an item, entry or state. After a failure it returns zeros.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) fail() { *r = reader{failed: true} }

func (r *reader) uvarint() uint64 {
	v, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return v
}

func (r *reader) varint() int64 {
	zigzag := r.uvarint()
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

// sized reads what appendSized wrote, which is also how rowcodec writes text.
func (r *reader) sized() []byte {
	size := r.uvarint()
	if size > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	v := r.rest[:size]
	r.rest = r.rest[size:]
	return v
}

func appendSized(dst, v []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(v))), v...)
}

// The functions below read and write values in the encoding of rowcodec.

// readInteger returns a BOOL, an integer, the digits of a DECIMAL, or a time in the unit of its type.
func readInteger(kind types.Scalar, value []byte) decimal.Value {
	switch kind {
	case types.Decimal:
		return decimal.Load(value)
	case types.I64, types.Datetime, types.WideDatetime, types.Time:
		return decimal.FromInt64(int64(binary.LittleEndian.Uint64(value)))
	default: // the narrow and the unsigned types
		var word [8]byte
		spare := 64 - 8*copy(word[:], value[:types.Of(kind).FixedBytes()])
		n := binary.LittleEndian.Uint64(word[:])
		if kind.Signed() || kind == types.Date {
			return decimal.FromInt64(int64(n) << spare >> spare)
		}
		return decimal.Value{Lo: n}
	}
}

// readFloat returns a number of any type.
func readFloat(t *types.Type, value []byte) float64 {
	if t.Scalar == types.F64 {
		return math.Float64frombits(binary.LittleEndian.Uint64(value))
	}
	if t.Scalar == types.F32 {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(value)))
	}
	return readInteger(t.Scalar, value).Float64(int(t.Scale))
}

func appendInteger(dst []byte, n int64) []byte {
	return binary.LittleEndian.AppendUint64(dst, uint64(n))
}

// appendFloat writes every NaN with the same bits, so that equal results are equal rows.
func appendFloat(dst []byte, v float64) []byte {
	if math.IsNaN(v) {
		v = math.NaN()
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
}

// appendInterval fails if a part is out of range.
func (a *Aggregate) appendInterval(dst []byte, months, days, nanos decimal.Value) ([]byte, error) {
	v := temporal.Interval{Months: int32(months.Lo), Days: int32(days.Lo), Nanoseconds: int64(nanos.Lo)}
	if decimal.FromInt64(int64(v.Months)) != months || decimal.FromInt64(int64(v.Days)) != days || !nanos.IsInt64() {
		return nil, a.overflow()
	}
	var encoded [temporal.IntervalSize]byte
	v.Put(encoded[:])
	return append(dst, encoded[:]...), nil
}
