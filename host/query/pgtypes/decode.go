// SPDX-License-Identifier: Apache-2.0

package pgtypes

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
)

// A valueError is the beginning of a message, which the name of a type completes.
type valueError struct {
	code fault.Code
	text string
}

func (e *valueError) Error() string { return e.text }

var (
	errSyntax      = &valueError{fault.ValueSyntax, "the text is not a valid"}
	errRange       = &valueError{fault.ValueRange, "the value is out of the range of"}
	errBinary      = &valueError{fault.ValueBinary, "the binary value is not a valid"}
	errEncoding    = &valueError{fault.ValueEncoding, "invalid UTF-8 in a value of type"}
	errLength      = &valueError{fault.ValueSyntax, "the array has the wrong number of elements for"}
	errMember      = &valueError{fault.ValueSyntax, "the JSON object has a member that is repeated, or unknown in"}
	errNullElement = &valueError{fault.WriteNull, "null elements are not allowed in"}
)

// examples has valid input for the hints of syntax errors.
var examples = map[uint32]string{
	BoolOID: "true or false", ByteaOID: `\x00ff`, JSONBOID: `{"name": [1, 2]}`,
	Int2OID: "-1234", Int4OID: "-1234", Int8OID: "-1234", NumericOID: "1234.5", Float4OID: "1234.5", Float8OID: "1234.5",
	DateOID: "2026-03-01", TimeOID: "15:04:05", TimestamptzOID: "2026-03-01 15:04:05+00", IntervalOID: "1 day 02:30:00",
}

// A Decoder appends a value that is not null to a builder, and does not retain data. After an error
// the builder is unusable. A Decoder is not safe for concurrent use.
type Decoder func(b array.Builder, data []byte) error

// Append decodes data, or appends a null if it is nil.
func (d Decoder) Append(b array.Builder, data []byte) error {
	if data == nil {
		b.AppendNull()
		return nil
	}
	return d(b, data)
}

// NewDecoder returns a decoder from the PostgreSQL type oid to t. Its errors are *query.Error.
func (s Style) NewDecoder(t types.Type, oid uint32, format Format) Decoder {
	var decode Decoder
	if format == Binary {
		decode = binaryDecoder(t, oid)
	} else {
		decode = s.textDecoder(t, oid)
	}
	return func(b array.Builder, data []byte) error {
		invalid, failed := decode(b, data).(*valueError)
		if !failed {
			return nil
		}
		hint := fault.Lookup(invalid.code).Hint
		if invalid == errSyntax {
			hint = "write it like " + cmp.Or(examples[OID(t)], `{1,2} or {"a b",c}`)
		}
		return query.NewError(invalid.code, invalid.text+" "+t.Narrowed().String(), hint)
	}
}

// ParseText reads the input syntax of the PostgreSQL type oid, and returns an array with that one value.
func (s Style) ParseText(t types.Type, oid uint32, text string) (arrow.Array, error) {
	b := array.NewBuilder(memory.DefaultAllocator, t.Arrow())
	if err := s.NewDecoder(t, oid, Text)(b, []byte(text)); err != nil {
		return nil, err
	}
	return b.NewArray(), nil
}

func (s Style) textDecoder(t types.Type, oid uint32) Decoder {
	switch {
	case isArray(t) && isVector(oid):
		return listDecoder(t, vectorElements, decodeScalar)
	case isArray(t) && oid != JSONOID && oid != JSONBOID:
		return listDecoder(t, textElements, s.textDecoder(t.Item(), elementOIDs[oid]))
	case t.IsNested():
		return jsonDecoder(t)
	case s.OtherDateOrder && (t.Scalar == types.Date || t.Scalar.Timestamp()):
		s.OtherDateOrder = false
		return requireLeadingYear(s.textDecoder(t, oid))
	case s.Postgres && normalizedTypes[oid] != "":
		return s.normalizingDecoder(normalizedTypes[oid])
	case t.Scalar.Timestamp() && oid == TimestampOID:
		return func(b array.Builder, text []byte) error { return decodeTimestamp(b, text, sqltime.ParseLocal) }
	case t.Scalar == types.I64 && oid != NumericOID:
		return decodeBigint
	case t.Scalar.Integer() && oid == NumericOID:
		return func(b array.Builder, text []byte) error {
			v, err := decimal.Parse(bytes.TrimSpace(text), decimal.MaxPrecision, 0)
			if err != nil {
				return classify(err)
			}
			return decodeScalar(b, v.Append(nil, 0))
		}
	}
	return decodeScalar
}

// requireLeadingYear makes a decoder reject the dates whose meaning depends on DateStyle.
func requireLeadingYear(decode Decoder) Decoder {
	return func(b array.Builder, text []byte) error {
		if sqltime.DependsOnDateOrder.Match(text) {
			return errSyntax
		}
		return decode(b, text)
	}
}

// decodeBigint is decodeScalar with a fast path for digits that cannot overflow.
func decodeBigint(b array.Builder, text []byte) error {
	const safeDigits = 18
	builder, ok := b.(*array.Int64Builder)
	if !ok || len(text) == 0 || len(text) > safeDigits {
		return decodeScalar(b, text)
	}
	var v int64
	for _, c := range text {
		if c < '0' || c > '9' {
			return decodeScalar(b, text)
		}
		v = 10*v + int64(c-'0')
	}
	builder.Append(v)
	return nil
}

// classify converts the error of a parser, which may be nil.
func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, strconv.ErrRange), errors.Is(err, decimal.ErrRange), errors.Is(err, sqltime.ErrRange):
		return errRange
	}
	return errSyntax
}

// decodeScalar is the text Decoder of all scalar types.
func decodeScalar(builder array.Builder, raw []byte) error {
	text := bytes.TrimSpace(raw)
	switch b := builder.(type) {
	case *array.StringBuilder:
		if !utf8.Valid(raw) {
			return errEncoding
		}
		b.BinaryBuilder.Append(raw)
		return nil
	case *array.BinaryBuilder:
		return decodeBytea(b, raw)
	case *array.BooleanBuilder:
		v, err := ParseBool(string(text))
		b.Append(v)
		return err
	case *array.Int8Builder:
		return decodeInteger(b.Append, text)
	case *array.Int16Builder:
		return decodeInteger(b.Append, text)
	case *array.Int32Builder:
		return decodeInteger(b.Append, text)
	case *array.Int64Builder:
		return decodeInteger(b.Append, text)
	case *array.Uint8Builder:
		return decodeInteger(b.Append, text)
	case *array.Uint16Builder:
		return decodeInteger(b.Append, text)
	case *array.Uint32Builder:
		return decodeInteger(b.Append, text)
	case *array.Uint64Builder:
		v, err := strconv.ParseUint(strings.TrimPrefix(string(text), "-"), 10, 64)
		if v > 0 && text[0] == '-' {
			return errRange
		}
		b.Append(v)
		return classify(err)
	case *array.Float32Builder:
		v, err := parseFloat(string(text), 32)
		b.Append(float32(v))
		return classify(err)
	case *array.Float64Builder:
		v, err := parseFloat(string(text), 64)
		b.Append(v)
		return classify(err)
	case *array.Decimal128Builder:
		t := b.Type().(*arrow.Decimal128Type)
		v, err := decimal.Parse(text, int(t.Precision), int(t.Scale))
		b.Append(decimal128.New(v.Hi, v.Lo))
		return classify(err)
	case *array.TimestampBuilder:
		return decodeTimestamp(b, text, sqltime.ParseInstant)
	case *array.Date32Builder:
		day, err := parseMoment(text, sqltime.ParseDate)
		v, ok := sqltime.ToDate(day)
		if err == nil && !ok {
			return errRange
		}
		b.Append(arrow.Date32(v))
		return err
	case *array.Time64Builder:
		v, err := sqltime.ParseTime(text)
		b.Append(arrow.Time64(v))
		return classify(err)
	case *array.MonthDayNanoIntervalBuilder:
		v, err := sqltime.ParseInterval(text, true)
		if err != nil && bytes.HasPrefix(text, []byte("P")) {
			v, err = pgfunc.ParseInterval(string(text))
		}
		b.Append(arrow.MonthDayNanoInterval(v))
		return classify(err)
	}
	return errSyntax
}

// parseFloat is strconv.ParseFloat, but as in PostgreSQL, a number that would become zero is out of range.
func parseFloat(text string, bits int) (float64, error) {
	v, err := strconv.ParseFloat(text, bits)
	if v == 0 && err == nil && !floatHolds(text, bits) {
		return 0, strconv.ErrRange
	}
	return v, err
}

func decodeInteger[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32](add func(T), text []byte) error {
	v, err := strconv.ParseInt(string(text), 10, 64)
	if int64(T(v)) != v {
		return errRange
	}
	add(T(v))
	return classify(err)
}

// ParseBool reads true, yes, on, 1 and their opposites, in any case, and their unique prefixes.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
		return true, nil
	case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
		return false, nil
	}
	return false, errSyntax
}

func decodeTimestamp(b array.Builder, text []byte, read func([]byte) (time.Time, error)) error {
	if types.IsWide(b.Type()) {
		t, err := sqltime.ParseTimestamp(text, func(text []byte) (time.Time, error) { return parseMoment(text, read) })
		b.(*array.TimestampBuilder).Append(arrow.Timestamp(t))
		return classify(err)
	}
	instant, err := parseMoment(text, read)
	nanos, ok := sqltime.ToDatetime(instant)
	if err == nil && !ok {
		return errRange
	}
	b.(*array.TimestampBuilder).Append(arrow.Timestamp(nanos))
	return err
}

// parseMoment reads a date or timestamp that starts with a year of four digits. Other orders are
// ambiguous: PostgreSQL reads 01/02/03 as a day of 2003, and a cast as one of the year 1.
func parseMoment(text []byte, read func([]byte) (time.Time, error)) (time.Time, error) {
	const dateLength = len("2026-03-01")
	digits := len(text) - len(bytes.TrimLeft(text, "0123456789"))
	if digits > 0 && digits < 4 {
		return time.Time{}, errSyntax
	}
	// JDBC sends a date with an offset, but without a time.
	if rest := text[min(dateLength, len(text)):]; bytes.HasPrefix(rest, []byte(" +")) || bytes.HasPrefix(rest, []byte(" -")) {
		text = slices.Concat(text[:dateLength], []byte(" 00:00:00"), rest[1:])
	}
	moment, err := read(text)
	return moment, classify(err)
}

func decodeBytea(b *array.BinaryBuilder, text []byte) error {
	value, err := pgfunc.ParseBytea(text)
	b.Append(value)
	return classify(err)
}
