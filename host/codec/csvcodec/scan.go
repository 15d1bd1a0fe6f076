// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"strconv"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Text is examined eight bytes at a time. Loads may extend past the length of a slice into its
// capacity; those bytes never affect a result.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
	zeros = 0x3030303030303030
)

func load(b []byte, i int) uint64 { return binary.LittleEndian.Uint64(b[i : i+8]) }

// equal sets the high bit of the first byte of w that is c. Later bytes may be marked falsely.
func equal(w uint64, c byte) uint64 {
	w ^= ones * uint64(c)
	return (w - ones) &^ w & highs
}

// fieldEnd returns the index of the first c in row at or after i, or len(row).
func fieldEnd(row []byte, i int, c byte) int {
	// Most fields are too short to pay for a call of IndexByte.
	if i+16 <= cap(row) {
		if m := equal(load(row, i), c); m != 0 {
			return min(i+bits.TrailingZeros64(m)>>3, len(row))
		}
		if m := equal(load(row, i+8), c); m != 0 || i+16 >= len(row) {
			return min(i+8+bits.TrailingZeros64(m)>>3, len(row))
		}
		i += 16
	}
	if n := bytes.IndexByte(row[i:], c); n >= 0 {
		return i + n
	}
	return len(row)
}

func isASCII(text []byte) bool {
	var all uint64
	for ; len(text) >= 32; text = text[32:] {
		all |= load(text, 0) | load(text, 8) | load(text, 16) | load(text, 24)
	}
	for _, c := range text {
		all |= uint64(c)
	}
	return all&highs == 0
}

// shortDigits returns the value of 1 to 8 decimal digits. It may also fail for such digits at the
// end of a buffer.
func shortDigits(text []byte) (v uint64, ok bool) {
	if uint(len(text)-1) >= 8 || cap(text) < 8 {
		return 0, false
	}
	return leadingDigits(load(text, 0), len(text))
}

// leadingDigits returns the value of the first 1 to 8 bytes of a word, if they are decimal digits.
func leadingDigits(word uint64, size int) (v uint64, ok bool) {
	v = (word ^ zeros) << ((64 - 8*uint(size)) & 63)
	ok = ((v+0x7676767676767676)|v)&highs == 0
	v = v*10 + v>>8
	return (v&0x000000ff000000ff*0x000f424000000064 + v>>16&0x000000ff000000ff*0x0000271000000001) >> 32, ok
}

func cutSign(text []byte) (rest []byte, negative bool) {
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		return text[1:], text[0] == '-'
	}
	return text, false
}

// integer appends any integer. outOfRange reports that the caller has already found it too large.
func (d *decoder) integer(f *field, to *column.Builder, text []byte, outOfRange bool) bool {
	digits, negative := cutSign(text)
	var v uint64
	n := 0
	for ; n < len(digits) && digits[n]-'0' <= 9; n++ {
		next := uint64(digits[n] - '0')
		outOfRange = outOfRange || v > math.MaxUint64/10 || v*10 > math.MaxUint64-next
		v = v*10 + next
	}
	// Data frames write 5 as 5.0. In 5.000, however, the point may separate thousands.
	rest := digits[n:]
	if n == 0 || len(rest) > 0 && (rest[0] != d.plan.point || len(rest) == 4 || len(bytes.Trim(rest[1:], "0")) > 0) {
		return d.failNumber("INTEGER", text)
	}
	if !outOfRange && (negative && v <= 1<<63 && to.AppendInt(int64(-v)) || !negative && to.AppendUint(v)) {
		return true
	}
	return d.failRange(f)
}

func (d *decoder) failRange(f *field) bool {
	return d.fail(codec.Range, 0, "is a number outside the range of %s", d.plan.schema.Field(f.column).Type)
}

func (d *decoder) decimal(f *field, to *column.Builder, text []byte) bool {
	number := text
	if d.plan.DecimalComma {
		if bytes.IndexByte(text, '.') >= 0 {
			return d.failNumber("NUMBER", text)
		}
		d.converted = append(d.converted[:0], text...)
		number = d.converted
		if i := bytes.IndexByte(number, ','); i >= 0 {
			number[i] = '.'
		}
	}
	switch err := to.ParseDecimal(number); {
	case err == nil:
		return true
	case errors.Is(err, decimal.ErrRange):
		return d.failRange(f)
	}
	return d.failNumber("NUMBER", text)
}

// powers are exact in a float64.
var powers = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

// float appends the nearest value. With at most 15 digits, both operands of the division are exact,
// so the result is rounded once.
func (d *decoder) float(f *field, to *column.Builder, text []byte) bool {
	digits, negative := cutSign(text)
	if f.scalar == types.F64 && len(digits) < len(powers) {
		var v int64
		point, i := -1, 0
		for ; i < len(digits); i++ {
			if c := digits[i] - '0'; c <= 9 {
				v = v*10 + int64(c)
			} else if digits[i] == d.plan.point && point < 0 {
				point = i
			} else {
				break
			}
		}
		if i == len(digits) && (i > 1 || i == 1 && point < 0) {
			x := float64(v)
			if point >= 0 {
				x /= powers[i-1-point]
			}
			if negative {
				x = -x
			}
			to.AppendFloat(x)
			return true
		}
	}
	if !validFloat(text, d.plan.point) {
		x, size := codec.ParseNonFinite(text)
		if !d.options.NonFinite || size == 0 || size < len(text) {
			return d.failNumber("NUMBER", text)
		}
		to.AppendFloat(x)
		return true
	}
	d.converted = append(d.converted[:0], text...)
	if i := bytes.IndexByte(text, ','); i >= 0 {
		d.converted[i] = '.'
	}
	width := 64
	if f.scalar == types.F32 {
		width = 32
	}
	x, err := strconv.ParseFloat(string(d.converted), width)
	to.AppendFloat(x)
	return err == nil || d.failRange(f)
}

// validFloat reports whether text is a decimal number with an optional exponent. That excludes the
// hexadecimal numbers, underscores, NaN and infinities that strconv accepts.
func validFloat(text []byte, point byte) bool {
	skipDigits := func() (n int) {
		for len(text) > 0 && text[0]-'0' <= 9 {
			text, n = text[1:], n+1
		}
		return n
	}
	text, _ = cutSign(text)
	n := skipDigits()
	if len(text) > 0 && text[0] == point {
		text = text[1:]
		n += skipDigits()
	}
	if n > 0 && len(text) > 0 && text[0]|0x20 == 'e' {
		text, _ = cutSign(text[1:])
		n = skipDigits()
	}
	return n > 0 && len(text) == 0
}

func parseBool(text []byte) (v, ok bool) {
	const lower, isTrue, isFals = 0x20202020, 't' | 'r'<<8 | 'u'<<16 | 'e'<<24, 'f' | 'a'<<8 | 'l'<<16 | 's'<<24
	if len(text) < 4 {
		return false, false
	}
	word := binary.LittleEndian.Uint32(text) | lower
	v = len(text) == 4 && word == isTrue
	return v, v || len(text) == 5 && word == isFals && text[4]|0x20 == 'e'
}

// Split appends the fields of a row to fields, without their quotes, and reports whether the quotes
// are well formed. A null field is nil. The fields may alias row.
func Split(fields [][]byte, row []byte, delimiter byte) (_ [][]byte, ok bool) {
	for at := 0; at <= len(row); at++ {
		var text []byte
		if start := at; at == len(row) || row[at] != '"' {
			if at = fieldEnd(row, at, delimiter); at > start {
				text = row[start:at]
			}
		} else if text, at = unquote(row, at, new([]byte)); at < 0 || at < len(row) && row[at] != delimiter {
			return fields, false
		}
		fields = append(fields, text)
	}
	return fields, true
}

// unquote reads the field whose opening quote is at row[at]. It returns the content, which aliases
// row or scratch, and the offset after the closing quote, or -1 if there is none.
func unquote(row []byte, at int, scratch *[]byte) (text []byte, next int) {
	*scratch = (*scratch)[:0]
	for from := at + 1; ; from = next + 1 {
		closing := fieldEnd(row, from, '"')
		switch next = closing + 1; {
		case closing == len(row):
			return nil, -1
		case next < len(row) && row[next] == '"':
			*scratch = append(*scratch, row[from:next]...)
		case len(*scratch) == 0:
			return row[from:closing], next
		default:
			*scratch = append(*scratch, row[from:closing]...)
			return *scratch, next
		}
	}
}
