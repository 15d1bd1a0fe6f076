// SPDX-License-Identifier: Apache-2.0

package pgtypes

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// binaryDecoder converts most values to text first. Any type that a client sends can thus be read as
// any type of ours, with the range checks of the text decoder.
func binaryDecoder(t types.Type, oid uint32) Decoder {
	switch element := elementOIDs[oid]; {
	case t.IsList() && element != 0:
		decode := listDecoder(t, binaryElements, binaryDecoder(t.Item(), element))
		return func(b array.Builder, data []byte) error {
			if len(data) < 12 || builtins[binary.BigEndian.Uint32(data[8:])].scalar != builtins[element].scalar {
				return errBinary
			}
			return decode(b, data)
		}
	case t.Scalar == types.Bytes && oid == ByteaOID:
		return func(b array.Builder, data []byte) error {
			b.(*array.BinaryBuilder).Append(data)
			return nil
		}
	}
	decode, size, scratch := Style{}.textDecoder(t, oid), int(Size(oid)), make([]byte, 0, 48)
	switch oid {
	case TextOID, VarcharOID, BPCharOID, NameOID, CharOID, JSONOID, UnknownOID:
		return decode
	}
	return func(b array.Builder, data []byte) error {
		if size > 0 && len(data) != size {
			return errBinary
		}
		text, err := binaryToText(scratch, oid, data)
		if err != nil {
			return err
		}
		return decode(b, text)
	}
}

// binaryToText converts a value whose size has been checked. The result may use scratch or data.
func binaryToText(scratch []byte, oid uint32, data []byte) ([]byte, error) {
	var word uint64
	for _, octet := range data[:min(8, len(data))] {
		word = word<<8 | uint64(octet)
	}
	switch oid {
	case BoolOID:
		return strconv.AppendBool(scratch, word != 0), nil
	case Int2OID:
		return strconv.AppendInt(scratch, int64(int16(word)), 10), nil
	case Int4OID:
		return strconv.AppendInt(scratch, int64(int32(word)), 10), nil
	case Int8OID, OIDOID, XIDOID, RegclassOID, RegtypeOID, RegprocOID:
		return strconv.AppendInt(scratch, int64(word), 10), nil
	case Float4OID:
		return pgfunc.AppendFloat(scratch, float64(math.Float32frombits(uint32(word))), 32), nil
	case Float8OID:
		return pgfunc.AppendFloat(scratch, math.Float64frombits(word), 64), nil
	case NumericOID:
		return appendNumericText(scratch, data)
	case UUIDOID:
		return fmt.Appendf(scratch, "%x-%x-%x-%x-%x", data[:4], data[4:6], data[6:8], data[8:10], data[10:]), nil
	case JSONBOID:
		if len(data) > 0 && data[0] == jsonbVersion {
			return data[1:], nil
		}
	case DateOID:
		date, ok := temporal.DateFromDays(int64(int32(word)) + epochDays)
		if !ok {
			return nil, errRange
		}
		return date.Append(scratch), nil
	case TimeOID:
		if word > temporal.MicrosPerDay {
			return nil, errRange
		}
		return temporal.Time(word).Append(scratch), nil
	case TimestampOID, TimestamptzOID:
		switch t := temporal.Timestamp(word); {
		case !t.Finite():
			return t.Append(scratch), nil
		case t < temporal.MinTimestamp-epochMicros, t > temporal.MaxTimestamp-epochMicros:
			return nil, errRange
		default:
			return append((t + epochMicros).Append(scratch), "+00"...), nil
		}
	case IntervalOID:
		v := temporal.Interval{Nanoseconds: int64(word) * 1000}
		v.Days, v.Months = int32(binary.BigEndian.Uint32(data[8:])), int32(binary.BigEndian.Uint32(data[12:]))
		if v.Nanoseconds/1000 != int64(word) {
			return nil, errRange
		}
		return pgfunc.AppendInterval(scratch, v), nil
	}
	return nil, errBinary
}
