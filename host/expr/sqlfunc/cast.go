// SPDX-License-Identifier: Apache-2.0

// Package sqlfunc implements SQL's casts and functions for single numbers, strings and blobs, with the
// results of DuckDB. It follows the conventions of package builtin.
package sqlfunc

import (
	"bytes"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// MaxFloatText is the most bytes that AppendFloat appends.
const MaxFloatText = 32

// AppendFloat appends the shortest text that reads back as f, a float of the given width in bits.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	if math.Signbit(f) {
		dst = append(dst, '-')
	}
	f = math.Abs(f)
	smallest := 1e-4
	if bits == 32 {
		smallest = float64(float32(smallest))
		if shortestIsTied(f) {
			bits = 64
		}
	}
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 0):
		return append(dst, "inf"...)
	case f >= 1e16, f < smallest && f != 0:
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	}
	dst = strconv.AppendFloat(dst, f, 'f', -1, bits)
	if f == math.Trunc(f) {
		dst = append(dst, ".0"...)
	}
	return dst
}

// shortestIsTied reports whether the shortest text of a float32 is halfway to its neighbor, or is one of two
// that are equally close. DuckDB then writes the digits of a DOUBLE.
func shortestIsTied(f float64) bool {
	short, long := strconv.FormatFloat(f, 'e', -1, 32), strconv.FormatFloat(f, 'e', -1, 64)
	written, _ := strconv.ParseFloat(short, 64)
	mirrored := written + (written - f)
	return written != f && float64(float32(mirrored)) == mirrored || len(long) == len(short)+1 && strings.Contains(long, "5e")
}

// AppendDecimal appends a decimal of type t. A type without whole digits has no zero before the point.
func AppendDecimal(dst []byte, v decimal.Value, t types.Type) []byte {
	dst = v.Append(dst, int(t.Scale))
	if t.Precision > t.Scale {
		return dst
	}
	point := len(dst) - int(t.Scale) - 1
	return append(dst[:point-1], dst[point:]...)
}

// FloatToDecimal scales f in floating point and then rounds it. ok is false if it does not fit t.
func FloatToDecimal(f float64, t types.Type) (_ decimal.Value, ok bool) {
	scaled := math.Round(f * math.Pow10(int(t.Scale)))
	magnitude := math.Abs(scaled)
	high := math.Floor(magnitude / (1 << 64))
	v := decimal.Value{Lo: uint64(magnitude - high*(1<<64)), Hi: int64(high)}
	if scaled < 0 {
		v = v.Neg()
	}
	return v, magnitude < math.Pow10(int(t.Precision))
}

const whitespace = " \t\n\v\f\r"

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// bareNumber returns s without the whitespace around it and the underscores between its digits.
func bareNumber(s []byte) []byte {
	s = bytes.Trim(s, whitespace)
	if bytes.IndexByte(s, '_') < 0 {
		return s
	}
	bare := make([]byte, 0, len(s))
	for i, c := range s {
		separates := c == '_' && i > 0 && i+1 < len(s) && isDigit(s[i-1]) && isDigit(s[i+1])
		if !separates {
			bare = append(bare, c)
		}
	}
	return bare
}

// ParseFloat reads a float of the given width in bits. A number beyond its range is infinite.
func ParseFloat(s []byte, bits int) (f float64, ok bool) {
	s = bareNumber(s)
	if bytes.HasPrefix(s, []byte("+-")) { // DuckDB accepts this
		s = s[1:]
	}
	f, ok = scan.Float(s, bits)
	if ok && s[0] == '-' {
		f = math.Copysign(f, -1) // of a NaN too
	}
	return f, ok
}

// ParseDecimal reads a number and rounds it to the scale of t.
func ParseDecimal(s []byte, t types.Type) (_ decimal.Value, ok bool) {
	v, err := decimal.Parse(bareNumber(s), int(t.Precision), int(t.Scale))
	return v, err == nil
}

// IntegerDigits converts a spelling such as 0x1F, 0b11, 1_000, 2.5 or 1e3 to the decimal digits of the
// nearest integer. It returns nil for other text.
func IntegerDigits(s []byte, signed bool) []byte {
	s = bytes.TrimLeft(s, whitespace)
	if len(s) > 2 && s[0] == '0' && strings.IndexByte("xXbB", s[1]) >= 0 && s[2] != '_' {
		n, err := strconv.ParseUint(string(s), 0, 64)
		if err != nil {
			return nil
		}
		return strconv.AppendUint(nil, n, 10)
	}
	v, ok := ParseDecimal(s, types.DecimalOf(20, 0))
	if !ok || !signed && s[0] == '-' {
		return nil
	}
	return v.Append(nil, 0)
}

// IsBoolean reports whether s spells a BOOLEAN.
func IsBoolean(s []byte) bool {
	spellings := []string{"true", "false", "t", "f", "yes", "no", "y", "n", "1", "0"}
	return slices.ContainsFunc(spellings, func(word string) bool { return bytes.EqualFold(s, []byte(word)) })
}

var (
	notABlob = &builtin.Defect{Unparsable: true, Text: `a backslash must begin an escape such as \x5C; use encode(s)`}
	notAUUID = &builtin.Defect{Unparsable: true, Text: "the value is not a UUID, which has 32 hexadecimal digits"}
)

const upperHex = "0123456789ABCDEF"

// FormatBlob writes printable ASCII as it is. Other bytes, quotes and the backslash become \xHH.
func FormatBlob(r *builtin.Row, blob []byte) {
	for _, c := range blob {
		if c < ' ' || c > '~' || c == '\\' || c == '\'' || c == '"' {
			r.Write([]byte{'\\', 'x', upperHex[c>>4], upperHex[c&15]})
		} else {
			r.Write([]byte{c})
		}
	}
}

// ParseBlob is the inverse of FormatBlob. Characters beyond ASCII stand for their UTF-8.
func ParseBlob(r *builtin.Row, s []byte) {
	for {
		plain, rest, escaped := bytes.Cut(s, []byte{'\\'})
		r.Write(plain)
		if !escaped {
			return
		}
		if len(rest) < 3 || rest[0] != 'x' {
			r.Defect = notABlob
			return
		}
		var value [1]byte
		if _, err := hex.Decode(value[:], rest[1:3]); err != nil {
			r.Defect = notABlob
			return
		}
		r.Write(value[:])
		s = rest[3:]
	}
}

// TryParseBlob is ParseBlob for TRY_CAST, which is also null for characters beyond ASCII.
func TryParseBlob(r *builtin.Row, s []byte) {
	ParseBlob(r, s)
	if r.Defect == notABlob || utf8.RuneCount(s) != len(s) {
		r.Defect = builtin.Null
	}
}

// ParseUUID writes the canonical form of 32 hexadecimal digits, which may have hyphens and be in braces.
func ParseUUID(r *builtin.Row, s []byte) {
	if len(s) > 1 && s[0] == '{' && s[len(s)-1] == '}' {
		s = s[1 : len(s)-1]
	}
	digits := make([]byte, 0, 34)
	for _, c := range s {
		if c != '-' && len(digits) < cap(digits) {
			digits = append(digits, c)
		}
	}
	n, err := hex.Decode(digits, digits)
	if err != nil {
		r.Defect = notAUUID
		return
	}
	FormatUUID(r, digits[:n])
}

// FormatUUID writes 16 bytes as a UUID.
func FormatUUID(r *builtin.Row, id []byte) {
	if len(id) != 16 {
		r.Defect = notAUUID
		return
	}
	for i := range id {
		if i == 4 || i == 6 || i == 8 || i == 10 {
			r.Text = append(r.Text, '-')
		}
		r.Text = hex.AppendEncode(r.Text, id[i:i+1])
	}
}
