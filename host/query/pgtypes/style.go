// SPDX-License-Identifier: Apache-2.0

package pgtypes

import (
	"bytes"
	"regexp"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Style has the settings of a session that affect the text of values. The zero value has the defaults.
type Style sqlapi.Dialect

// NewEncoder is Style.NewEncoder with the defaults.
func NewEncoder(t types.Type, oid uint32, format Format) Encoder {
	return Style{}.NewEncoder(t, oid, format)
}

// NewDecoder is Style.NewDecoder with the defaults.
func NewDecoder(t types.Type, oid uint32, format Format) Decoder {
	return Style{}.NewDecoder(t, oid, format)
}

// normalizedTypes has the types whose text the dialects can read differently.
var normalizedTypes = map[uint32]string{
	DateOID: "date", TimeOID: "time", TimestampOID: "timestamp", TimestamptzOID: "timestamptz", IntervalOID: "interval",
}

func (s Style) normalizingDecoder(typeName string) Decoder {
	return func(b array.Builder, text []byte) error {
		if !utf8.Valid(text) {
			return errEncoding
		}
		normal, err := pgfunc.Normalize(string(text), typeName, s.Zone)
		if err != nil {
			return errSyntax
		}
		return decodeScalar(b, []byte(normal))
	}
}

// timestampEncoder returns the text encoder of a timestamp or timestamptz.
func (s Style) timestampEncoder(oid uint32) Encoder {
	const year1 = temporal.Timestamp(temporal.MinDate) * temporal.MicrosPerDay
	zone := pgfunc.LoadZone(s.Zone)
	return func(dst []byte, column arrow.Array, row int) []byte {
		switch t := timestampAt(column.(*array.Timestamp), row); {
		case !t.Finite(), oid == TimestampOID && t >= year1:
			return t.Append(dst)
		case oid == TimestampOID:
			return pgfunc.AppendLocalTime(dst, t.Time(), false)
		case s.Zone == "" && t >= year1:
			return append(t.Append(dst), "+00"...)
		default:
			return pgfunc.AppendInstant(dst, t.Time(), zone, false)
		}
	}
}

func appendISOInterval(dst []byte, column arrow.Array, row int) []byte {
	return pgfunc.AppendISOInterval(dst, temporal.Interval(column.(*array.MonthDayNanoInterval).Value(row)))
}

// maxPaddedScale is the greatest scale at which a padded numeric keeps its trailing zeros. A small
// scale usually stems from a declared one, as in coalesce(price, 0).
const maxPaddedScale = 5

var trailingZeros = regexp.MustCompile(`\.0+\b|(\.\d*[1-9])0+\b`)

// ColumnEncoder is NewEncoder for a column of a result.
func (s Style) ColumnEncoder(c query.Column, format Format) Encoder {
	if c.Padded && c.Type.IsList() && format == Text {
		padded := s.NewEncoder(c.Type, ColumnOID(c), format)
		return func(dst []byte, column arrow.Array, row int) []byte {
			return append(dst, trailingZeros.ReplaceAll(padded(nil, column, row), []byte("$1"))...)
		}
	}
	if !c.Padded || c.Type.Scalar != types.Decimal || c.Type.Scale <= maxPaddedScale {
		return s.NewEncoder(c.Type, ColumnOID(c), format)
	}
	return func(dst []byte, column arrow.Array, row int) []byte {
		var buffer [decimal.MaxText]byte
		text := bytes.TrimRight(bytes.TrimRight(appendText(buffer[:0], column, row), "0"), ".")
		if format == Binary {
			return appendBinaryNumeric(dst, text)
		}
		return append(dst, text...)
	}
}
