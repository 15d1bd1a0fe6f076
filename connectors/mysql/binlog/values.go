// SPDX-License-Identifier: Apache-2.0

package binlog

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// fixedBytes has the widths of values, without any fraction of a second.
var fixedBytes = [256]uint8{
	typeTiny: 1, typeShort: 2, typeInt24: 3, typeLong: 4, typeLongLong: 8, typeYear: 1, typeDate: 3,
	typeTimestamp: 4, typeDatetime: 5, typeTime: 3, typeOldTimestamp: 4, typeOldDatetime: 8, typeOldTime: 3,
}

// cut returns the bytes of the next value, without their length.
func (c *Column) cut(r *reader) []byte {
	if width := uint64(fixedBytes[c.kind]); width > 0 {
		return r.take(width + (c.scale+1)/2)
	}
	switch c.kind {
	case typeFloat, typeDouble, typeBit, typeEnum, typeSet:
		return r.take(c.size)
	case typeDecimal:
		return r.take(decimalBytes(c.size-c.scale) + decimalBytes(c.scale))
	case typeChar, typeVarchar, typeCompressedVarchar:
		return r.take(r.little(1 + min(c.size>>8, 1)))
	case typeBlob, typeCompressedBlob, typeVector, typeJSON, typeGeometry:
		return r.take(r.little(c.size))
	}
	r.fail()
	return nil
}

// appendText appends the text of a result of cut.
func (c *Column) appendText(dst []byte, r *reader) []byte {
	switch c.kind {
	case typeTiny, typeShort, typeInt24, typeLong, typeLongLong:
		return r.appendInteger(dst, uint64(len(r.rest)), c.unsigned)
	case typeFloat:
		return AppendFloat(dst, float64(math.Float32frombits(uint32(r.little(4)))), 32)
	case typeDouble:
		return AppendFloat(dst, math.Float64frombits(r.little(8)), 64)
	case typeDecimal:
		return r.appendDecimal(dst, c.size, c.scale)
	case typeBit:
		return strconv.AppendUint(dst, r.big(c.size), 10)
	case typeEnum:
		if n := r.little(c.size); 0 < n && n <= uint64(len(c.Labels)) {
			return append(dst, c.Labels[n-1]...)
		}
		return dst // the server stores an invalid value as 0
	case typeSet:
		return appendSet(dst, c.Labels, r.little(c.size))
	case typeJSON:
		return r.appendJSON(dst)
	case typeChar:
		dst = append(dst, r.rest...)
		if c.Collation == binaryCollation { // the log drops trailing zeros
			dst = append(dst, make([]byte, max(int(c.size)-len(r.rest), 0))...)
		}
		return dst
	case typeCompressedBlob, typeCompressedVarchar:
		r.rest, r.err = inflate(r.rest)
		return append(dst, r.rest...)
	case typeVarchar, typeBlob, typeVector, typeGeometry:
		return append(dst, r.rest...)
	}
	return c.appendTemporal(dst, r)
}

func (r *reader) appendInteger(dst []byte, width uint64, unsigned bool) []byte {
	if unsigned {
		return strconv.AppendUint(dst, r.little(width), 10)
	}
	unused := 64 - 8*width
	return strconv.AppendInt(dst, int64(r.little(width)<<unused)>>unused, 10)
}

func appendSet(dst []byte, labels [][]byte, members uint64) []byte {
	start := len(dst)
	for i, label := range labels {
		if members>>i&1 == 0 {
			continue
		}
		if len(dst) > start {
			dst = append(dst, ',')
		}
		dst = append(dst, label...)
	}
	return dst
}

// AppendFloat appends the shortest text that identifies a number of so many bits, in the server's notation.
func AppendFloat(dst []byte, x float64, bits int) []byte {
	if size := math.Abs(x); x == 0 || size >= 1e-15 && (size < 1e15 || x != math.Trunc(x)) {
		return strconv.AppendFloat(dst, x, 'f', -1, bits)
	}
	return append(dst, strings.Replace(strconv.FormatFloat(x, 'e', -1, bits), "+", "", 1)...)
}

func decimalBytes(digits uint64) uint64 { return digits/9*4 + (digits%9+1)/2 }

// appendDecimal decodes big-endian groups of nine digits, with shorter ones at both ends. The first bit is
// set, and then all bits are inverted if the number is negative.
func (r *reader) appendDecimal(dst []byte, precision, scale uint64) []byte {
	if len(r.rest) == 0 || scale > precision {
		r.fail()
		return dst
	}
	negative, signBit := r.rest[0] < 0x80, uint64(0x80)
	group := func(digits uint64) uint64 {
		width := decimalBytes(digits)
		v := r.big(width) ^ signBit<<(8*width-8)
		signBit = 0
		if negative {
			v ^= 1<<(8*width) - 1
		}
		return v
	}
	if negative {
		dst = append(dst, '-')
	}
	start := len(dst)
	for left := precision - scale; left > 0; {
		digits := (left-1)%9 + 1
		left -= digits
		v := group(digits)
		if len(dst) > start {
			dst = appendDigits(dst, v, digits)
		} else if v > 0 {
			dst = strconv.AppendUint(dst, v, 10)
		}
	}
	if len(dst) == start {
		dst = append(dst, '0')
	}
	if scale > 0 {
		dst = append(dst, '.')
	}
	for left := scale; left > 0; left -= min(left, 9) {
		dst = appendDigits(dst, group(min(left, 9)), min(left, 9))
	}
	return dst
}

// appendDigits appends the last n digits of v, with leading zeros. n is at most 9.
func appendDigits(dst []byte, v, n uint64) []byte {
	dst = append(dst, "000000000"[:n]...)
	for i := len(dst) - 1; v > 0 && i >= len(dst)-int(n); i-- {
		dst[i] += byte(v % 10)
		v /= 10
	}
	return dst
}

func (c *Column) appendTemporal(dst []byte, r *reader) []byte {
	fractionBytes := (c.scale + 1) / 2
	switch c.kind {
	case typeYear:
		v := r.little(1)
		return strconv.AppendUint(dst, v+1900*min(v, 1), 10)
	case typeDate:
		v := r.little(3)
		return appendDate(dst, v>>9, v>>5&15, v&31)
	case typeOldTimestamp:
		return appendInstant(dst, r.little(4), 0)
	case typeOldDatetime:
		v := r.little(8)
		dst = appendDate(dst, v/1e10, v/1e8%100, v/1e6%100)
		return appendClock(append(dst, ' '), v/1e4%100, v/100%100, v%100)
	case typeOldTime:
		dst, v := appendSign(dst, int64(r.little(3)<<40)>>40)
		return appendClock(dst, v/1e4, v/100%100, v%100)
	case typeTimestamp:
		seconds := r.big(4)
		fraction := r.big(fractionBytes)
		return appendFraction(appendInstant(dst, seconds, fraction), fraction, c.scale)
	case typeDatetime:
		dst = appendPackedDatetime(dst, r.big(5)&^(1<<39))
		return appendFraction(dst, r.big(fractionBytes), c.scale)
	}
	// A time and its fraction are one number, with an offset of half its range.
	shift := 8 * fractionBytes
	dst, v := appendSign(dst, int64(r.big(3+fractionBytes))-1<<(23+shift))
	return appendFraction(appendPackedClock(dst, v>>shift), v%(1<<shift), c.scale)
}

func appendSign(dst []byte, v int64) (_ []byte, magnitude uint64) {
	if v < 0 {
		return append(dst, '-'), uint64(-v)
	}
	return dst, uint64(v)
}

func appendInstant(dst []byte, seconds, fraction uint64) []byte {
	if seconds == 0 && fraction == 0 {
		return appendPackedDatetime(dst, 0)
	}
	year, month, day := time.Unix(int64(seconds), 0).UTC().Date()
	dst = appendDate(dst, uint64(year), uint64(month), uint64(day))
	return appendClock(append(dst, ' '), seconds/3600%24, seconds/60%60, seconds%60)
}

func appendPackedDatetime(dst []byte, v uint64) []byte {
	dst = appendDate(dst, v>>22/13, v>>22%13, v>>17&31)
	return appendPackedClock(append(dst, ' '), v%(1<<17))
}

func appendPackedClock(dst []byte, v uint64) []byte { return appendClock(dst, v>>12, v>>6&63, v&63) }

func appendDate(dst []byte, year, month, day uint64) []byte {
	dst = appendDigits(dst, year, 4)
	dst = appendDigits(append(dst, '-'), month, 2)
	return appendDigits(append(dst, '-'), day, 2)
}

func appendClock(dst []byte, hours, minutes, seconds uint64) []byte {
	dst = appendDigits(dst, hours, 2+min(hours/100, 1))
	dst = appendDigits(append(dst, ':'), minutes, 2)
	return appendDigits(append(dst, ':'), seconds, 2)
}

// appendFraction appends a fraction of a second, which is stored with an even number of digits.
func appendFraction(dst []byte, fraction, digits uint64) []byte {
	if digits == 0 {
		return dst
	}
	if digits%2 == 1 {
		fraction /= 10
	}
	return appendDigits(append(dst, '.'), fraction, digits)
}
