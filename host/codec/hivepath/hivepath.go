// SPDX-License-Identifier: Apache-2.0

// Package hivepath reads the values in the directory names of a partitioned data set, such as
// year=2025/city=New%20York, as Hive, Spark, DuckDB and Arrow write them.
package hivepath

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Null is the text that stands for a null value.
const Null = "__HIVE_DEFAULT_PARTITION__"

// Directory is a directory named key=value. Both parts are unescaped.
type Directory struct{ Key, Value string }

// Parse returns the key=value directories of a file's path, outermost first. The file's own name is
// ignored. If a key occurs twice, in any case, its innermost value counts.
func Parse(path string) (directories []Directory) {
	names := strings.Split(path, "/")
next:
	for _, name := range names[:len(names)-1] {
		key, value, found := strings.Cut(name, "=")
		if !found || key == "" {
			continue
		}
		d := Directory{unescape(key), unescape(value)}
		for i := range directories {
			if strings.EqualFold(directories[i].Key, d.Key) {
				directories[i] = d
				continue next
			}
		}
		directories = append(directories, d)
	}
	return directories
}

// unescape decodes %XX. As in Hive, any other percent sign and a plus sign stand for themselves.
func unescape(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' && i+2 < len(text) {
			if code, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				c, i = byte(code), i+2
			}
		}
		out = append(out, c)
	}
	return string(out)
}

// IsNull reports whether the value is null for a field of type t. Older versions of DuckDB write
// NULL, which in a STRING or BYTES field is ordinary text, as is the empty value.
func (d Directory) IsNull(t arrow.DataType) bool {
	if t.ID() == arrow.STRING || t.ID() == arrow.BINARY {
		return d.Value == Null
	}
	return d.Value == Null || d.Value == "" || strings.EqualFold(d.Value, "NULL")
}

// Column returns a column that holds the value n times. The error is a predicate, such as "is not an
// integer", and does not quote the value.
func (d Directory) Column(mem memory.Allocator, field arrow.Field, n int) (arrow.Array, error) {
	b := array.NewBuilder(mem, field.Type)
	defer b.Release()
	add := b.AppendNull
	if !d.IsNull(field.Type) {
		var err error
		if add, err = appender(b, d.Value); err != nil {
			return nil, err
		}
	} else if !field.Nullable {
		return nil, errors.New("is null, but a value is required")
	}
	b.Reserve(n)
	for range n {
		add()
	}
	return b.NewArray(), nil
}

// appender parses text and returns a function that appends it to b.
func appender(b array.Builder, text string) (func(), error) {
	switch b := b.(type) {
	case *array.StringBuilder:
		if !utf8.ValidString(text) {
			return nil, errors.New("is not valid UTF-8")
		}
		return func() { b.Append(text) }, nil
	case *array.BinaryBuilder:
		return func() { b.AppendString(text) }, nil
	case *array.BooleanBuilder:
		v, err := strconv.ParseBool(text)
		if err != nil {
			return nil, errors.New("is neither true nor false")
		}
		return func() { b.Append(v) }, nil
	case *array.Int8Builder:
		return integer(b.Append, text)
	case *array.Int16Builder:
		return integer(b.Append, text)
	case *array.Int32Builder:
		return integer(b.Append, text)
	case *array.Int64Builder:
		return integer(b.Append, text)
	case *array.Uint8Builder:
		return integer(b.Append, text)
	case *array.Uint16Builder:
		return integer(b.Append, text)
	case *array.Uint32Builder:
		return integer(b.Append, text)
	case *array.Uint64Builder:
		return integer(b.Append, text)
	case *array.Float32Builder:
		return float(b.Append, text, 32)
	case *array.Float64Builder:
		return float(b.Append, text, 64)
	case *array.Decimal128Builder:
		t := b.Type().(*arrow.Decimal128Type)
		v, err := decimal.Parse([]byte(text), int(t.Precision), int(t.Scale))
		if err != nil {
			return nil, errors.New("is not a number that fits the field")
		}
		return func() { b.Append(decimal128.New(v.Hi, v.Lo)) }, nil
	case *array.Date32Builder:
		day, ok := column.ParseDate([]byte(text))
		if !ok {
			return nil, errors.New(column.NotADate)
		}
		return func() { b.Append(arrow.Date32(day)) }, nil
	case *array.Time64Builder, *array.MonthDayNanoIntervalBuilder:
		return nil, errors.New("cannot be a TIME or an INTERVAL; declare it as text")
	case *array.TimestampBuilder:
		ns, ok := ParseTime(text)
		if !ok {
			return nil, errors.New("is not a date or time between the years 1677 and 2262")
		}
		return func() { b.Append(arrow.Timestamp(ns)) }, nil
	}
	return nil, errors.New("is not a list")
}

func integer[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32 | uint64](add func(T), text string) (func(), error) {
	// pandas writes 2025.0 for a column of integers that has nulls.
	digits, negative := strings.CutPrefix(strings.TrimSuffix(text, ".0"), "-")
	magnitude, err := strconv.ParseUint(digits, 10, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		return nil, errors.New("is not an integer")
	}
	v := T(magnitude)
	fits := v >= 0 && uint64(v) == magnitude
	if negative && magnitude > 0 {
		v = -v
		fits = v < 0 && magnitude <= -math.MinInt64 && int64(v) == -int64(magnitude)
	}
	if err != nil || !fits {
		return nil, errors.New("is out of range")
	}
	return func() { add(v) }, nil
}

func float[T float32 | float64](add func(T), text string, bits int) (func(), error) {
	v, err := strconv.ParseFloat(text, bits)
	if err != nil {
		return nil, errors.New("is not a number that fits the field")
	}
	return func() { add(T(v)) }, nil
}

// ParseTime reads a date, or a time such as "2025-03-01 09:30:00.5", as Unix nanoseconds. The offset
// may lack its minutes. Without an offset the time is UTC.
func ParseTime(text string) (ns int64, ok bool) {
	for _, missing := range []string{"", "Z", "T00:00:00Z", ":00"} {
		if ns, flaw := vtime.Parse([]byte(text + missing)); flaw == vtime.Sound {
			return ns, true
		}
	}
	return 0, false
}
