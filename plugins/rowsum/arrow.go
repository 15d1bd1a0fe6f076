// SPDX-License-Identifier: Apache-2.0

package rowsum

import (
	"encoding/json"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// appendText appends a value that is not null, as Encoder.AppendTexts expects it.
func appendText(dst []byte, values arrow.Array, row int) []byte {
	switch a := values.(type) {
	case *array.Int64:
		return strconv.AppendInt(dst, a.Value(row), 10)
	case *array.String:
		return append(dst, a.Value(row)...)
	case *array.Binary:
		return append(dst, a.Value(row)...)
	case *array.Decimal128:
		return decimal.Values(a.Data())[row].Append(dst, int(a.DataType().(*arrow.Decimal128Type).Scale))
	case *array.Timestamp:
		if t := temporal.Timestamp(a.Value(row)); types.IsWide(a.DataType()) && !t.Finite() {
			return t.Append(dst)
		}
		return appendTimestamp(dst, a.Value(row).ToTime(a.DataType().(*arrow.TimestampType).Unit))
	case *array.Time64:
		return temporal.Time(a.Value(row)).Append(dst)
	case *array.MonthDayNanoInterval:
		return temporal.Interval(a.Value(row)).Append(dst)
	case array.ListLike:
		return appendList(dst, a, row)
	}
	return append(dst, values.ValueStr(row)...)
}

// appendTimestamp is t.AppendFormat with time.RFC3339Nano for a time in UTC, but faster.
func appendTimestamp(dst []byte, t time.Time) []byte {
	year, month, day := t.Date()
	if year < 0 || year > 9999 {
		return t.AppendFormat(dst, time.RFC3339Nano)
	}
	hour, minute, second := t.Clock()
	start := len(dst)
	dst = append(dst, "0000-00-00T00:00:00.000000000"...)
	setDigits := func(last, value int) {
		for rest := uint32(value); rest > 0; rest /= 10 {
			dst[start+last] = '0' + byte(rest%10)
			last--
		}
	}
	setDigits(3, year)
	setDigits(6, int(month))
	setDigits(9, day)
	setDigits(12, hour)
	setDigits(15, minute)
	setDigits(18, second)
	setDigits(28, t.Nanosecond())
	return append(trimFraction(dst), 'Z')
}

func appendList(dst []byte, lists array.ListLike, row int) []byte {
	values := lists.ListValues()
	start, end := lists.ValueOffsets(row)
	elements := make([]any, end-start)
	for i := range elements {
		at := int(start) + i
		switch {
		case values.IsNull(at):
		case values.DataType().ID() == arrow.BINARY:
			elements[i] = values.ValueStr(at) // base64
		default:
			elements[i] = string(appendText(nil, values, at))
		}
	}
	encoded, _ := json.Marshal(elements) // strings cannot fail
	return append(dst, encoded...)
}

// ParseKeys returns a column for each value of some keys. It leaves out the keys with a value
// that its type cannot hold. The columns are garbage collected.
func ParseKeys(keys []string, keyTypes []arrow.DataType) []arrow.Array {
	var builders, trials []array.Builder
	for _, t := range keyTypes {
		builders = append(builders, array.NewBuilder(memory.DefaultAllocator, t))
		trials = append(trials, array.NewBuilder(memory.DefaultAllocator, t))
	}
	for _, key := range keys {
		if appendKey(trials, key) { // a builder cannot take a value back
			appendKey(builders, key)
		}
	}
	var columns []arrow.Array
	for _, b := range builders {
		columns = append(columns, b.NewArray())
	}
	return columns
}

func appendKey(builders []array.Builder, key string) (ok bool) {
	values, err := SplitKey([]byte(key), len(builders))
	for i, text := range values {
		if text == nil {
			builders[i].AppendNull()
		} else if !appendParsed(builders[i], text) {
			return false
		}
	}
	return err == nil
}

// appendParsed appends the value of a canonical text, unless the builder would change it.
func appendParsed(builder array.Builder, text []byte) (ok bool) {
	switch b := builder.(type) {
	case *array.StringBuilder:
		b.Append(string(text))
		return true
	case *array.BinaryBuilder:
		b.Append(text)
		return true
	case *array.TimestampBuilder:
		t, ok := parseTimestamp(string(text), types.IsWide(b.Type()))
		b.Append(arrow.Timestamp(t))
		return ok
	case *array.MonthDayNanoIntervalBuilder:
		value, err := sqltime.ParseInterval(text, true)
		b.Append(arrow.MonthDayNanoInterval(value))
		return err == nil
	case *array.Decimal128Builder:
		whole, fraction, _ := strings.Cut(string(text), ".")
		padding := int(b.Type().(*arrow.Decimal128Type).Scale) - len(fraction)
		unscaled, valid := new(big.Int).SetString(whole+fraction+strings.Repeat("0", max(padding, 0)), 10)
		if !valid || padding < 0 || unscaled.BitLen() > 127 {
			return false
		}
		b.Append(decimal128.FromBigInt(unscaled))
		return true
	}
	return builder.AppendValueFromString(string(text)) == nil
}

// parseTimestamp reads a canonical text as a DATETIME, or as a WIDE_DATETIME if wide is set. ok is false
// if that type cannot hold the value.
func parseTimestamp(text string, wide bool) (_ int64, ok bool) {
	t, err := time.Parse(time.DateTime[:min(len(text), len(time.DateTime))], text)
	switch {
	case !wide:
		return t.UnixNano(), err == nil && time.Unix(0, t.UnixNano()).Equal(t)
	case text == "infinity":
		return int64(temporal.Infinity), true
	case text == "-infinity":
		return int64(temporal.MinusInfinity), true
	}
	return t.UnixMicro(), err == nil && time.UnixMicro(t.UnixMicro()).Equal(t)
}
