// SPDX-License-Identifier: Apache-2.0

package pgtypes

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// PostgreSQL counts from 2000-01-01. These are its distance from 1970-01-01.
const (
	epochDays   = 10957
	epochMicros = epochDays * temporal.MicrosPerDay
)

const jsonbVersion = 1

// An Encoder appends a value that is not null. It is safe for concurrent use.
type Encoder func(dst []byte, column arrow.Array, row int) []byte

// NewEncoder returns the encoder for columns of type t that clients know under an OID.
func (s Style) NewEncoder(t types.Type, oid uint32, format Format) Encoder {
	switch {
	case oid == JSONBOID && format == Binary:
		text := s.NewEncoder(t, oid, Text)
		return func(dst []byte, column arrow.Array, row int) []byte {
			return text(append(dst, jsonbVersion), column, row)
		}
	case t.IsNested() && (oid == JSONBOID || oid == JSONOID):
		return batch.DateStyle.AppendValue
	case t.IsList() && format == Binary:
		return binaryArrayEncoder(t.Item(), oid)
	case t.IsList():
		return s.textArrayEncoder(t.Item(), oid)
	case format == Text && t.Scalar.Timestamp():
		return s.timestampEncoder(oid)
	case format == Text && t.Scalar == types.Interval && s.ISOIntervals:
		return appendISOInterval
	case format == Text:
		return appendText
	case oid == UUIDOID:
		return appendBinaryUUID
	case oid == NumericOID && t.Scalar == types.String:
		return func(dst []byte, column arrow.Array, row int) []byte {
			return appendBinaryNumeric(dst, appendText(nil, column, row))
		}
	case t.Scalar.Integer() && oid != NumericOID:
		size := int(Size(oid))
		return func(dst []byte, column arrow.Array, row int) []byte {
			return binary.BigEndian.AppendUint64(dst, uint64(integerAt(column, row))<<(64-8*size))[:len(dst)+size]
		}
	}
	return appendBinary
}

// AppendField appends a value after its length, which is -1 for a null. Data rows, binary arrays and
// binary COPY share this form.
func (e Encoder) AppendField(dst []byte, column arrow.Array, row int) []byte {
	dst = append(dst, 0xff, 0xff, 0xff, 0xff)
	if column.IsNull(row) {
		return dst
	}
	start := len(dst)
	dst = e(dst, column, row)
	binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst
}

func integerAt(column arrow.Array, row int) int64 {
	switch c := column.(type) {
	case *array.Int8:
		return int64(c.Value(row))
	case *array.Int16:
		return int64(c.Value(row))
	case *array.Int32:
		return int64(c.Value(row))
	case *array.Uint8:
		return int64(c.Value(row))
	case *array.Uint16:
		return int64(c.Value(row))
	case *array.Uint32:
		return int64(c.Value(row))
	}
	return column.(*array.Int64).Value(row)
}

func appendText(dst []byte, column arrow.Array, row int) []byte {
	switch c := column.(type) {
	case *array.String:
		return append(dst, c.Value(row)...)
	case *array.Binary:
		return hex.AppendEncode(append(dst, `\x`...), c.Value(row))
	case *array.Boolean:
		if c.Value(row) {
			return append(dst, 't')
		}
		return append(dst, 'f')
	case *array.Uint64:
		return strconv.AppendUint(dst, c.Value(row), 10)
	case *array.Float32:
		return pgfunc.AppendFloat(dst, float64(c.Value(row)), 32)
	case *array.Float64:
		return pgfunc.AppendFloat(dst, c.Value(row), 64)
	case *array.Decimal128:
		return decimal.AppendRow(dst, c.Data(), row)
	case *array.Date32:
		return temporal.Date(c.Value(row)).Append(dst)
	case *array.Time64:
		return temporal.Time(c.Value(row)).Append(dst)
	case *array.MonthDayNanoInterval:
		return pgfunc.AppendInterval(dst, temporal.Interval(c.Value(row)))
	}
	return strconv.AppendInt(dst, integerAt(column, row), 10)
}

// timestampAt returns a value of either type of timestamp. It drops the nanoseconds of a DATETIME.
func timestampAt(column *array.Timestamp, row int) temporal.Timestamp {
	if types.IsWide(column.DataType()) {
		return temporal.Timestamp(column.Value(row))
	}
	micros, _ := temporal.FloorDiv(int64(column.Value(row)), 1000)
	return temporal.Timestamp(micros)
}

func appendBinary(dst []byte, column arrow.Array, row int) []byte {
	switch c := column.(type) {
	case *array.String:
		return append(dst, c.Value(row)...)
	case *array.Binary:
		return append(dst, c.Value(row)...)
	case *array.Boolean:
		if c.Value(row) {
			return append(dst, 1)
		}
		return append(dst, 0)
	case *array.Float32:
		return binary.BigEndian.AppendUint32(dst, math.Float32bits(c.Value(row)))
	case *array.Float64:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(c.Value(row)))
	case *array.Timestamp:
		t := timestampAt(c, row)
		if t.Finite() {
			t -= epochMicros
		}
		return binary.BigEndian.AppendUint64(dst, uint64(t))
	case *array.Date32:
		return binary.BigEndian.AppendUint32(dst, uint32(c.Value(row)-epochDays))
	case *array.Time64:
		return binary.BigEndian.AppendUint64(dst, uint64(c.Value(row)))
	case *array.MonthDayNanoInterval:
		v := c.Value(row)
		dst = binary.BigEndian.AppendUint64(dst, uint64(v.Nanoseconds/1000))
		dst = binary.BigEndian.AppendUint32(dst, uint32(v.Days))
		return binary.BigEndian.AppendUint32(dst, uint32(v.Months))
	}
	var text [decimal.MaxText]byte
	return appendBinaryNumeric(dst, appendText(text[:0], column, row))
}

// AppendRow appends the number of columns and their fields, as in a data row or in binary COPY.
func AppendRow(dst []byte, encoders []Encoder, columns []arrow.Array, row int) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(encoders)))
	for i, encode := range encoders {
		dst = encode.AppendField(dst, columns[i], row)
	}
	return dst
}

func appendBinaryUUID(dst []byte, column arrow.Array, row int) []byte {
	digits := strings.ReplaceAll(column.(*array.String).Value(row), "-", "")
	dst, _ = hex.AppendDecode(dst, []byte(digits)) // the cast to uuid has validated them
	return dst
}
