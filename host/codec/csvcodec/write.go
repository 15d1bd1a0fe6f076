// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"strconv"
)

type byteSet [256]bool

// specialBytes returns the bytes that require a value to be quoted.
func specialBytes(delimiter byte) *byteSet {
	set := &byteSet{'"': true, '\n': true, '\r': true}
	set[delimiter] = true
	return set
}

func (s *byteSet) in(text []byte) bool {
	for _, c := range text {
		if s[c] {
			return true
		}
	}
	return false
}

func appendQuoted(b, text []byte) []byte {
	b = append(b, '"')
	for i := bytes.IndexByte(text, '"'); i >= 0; i = bytes.IndexByte(text, '"') {
		b, text = append(append(b, text[:i+1]...), '"'), text[i+1:]
	}
	return append(append(b, text...), '"')
}

// spread returns the eight digits of v < 1e8, one per byte, the first in the lowest.
func spread(v uint64) uint64 {
	v = v/1e4 | v%1e4<<32
	high := v * 10486 >> 20 & 0x7f0000007f
	v = high | (v-100*high)<<16
	high = v * 103 >> 10 & 0x000f000f000f000f
	return high | (v-10*high)<<8
}

func appendUint(b []byte, v uint64) []byte {
	if v >= 1e8 {
		return binary.LittleEndian.AppendUint64(appendUint(b, v/1e8), spread(v%1e8)|zeros)
	}
	digits := spread(v)
	leading := bits.TrailingZeros64(digits|1<<56) & 56
	b = binary.LittleEndian.AppendUint64(b, (digits|zeros)>>leading)
	return b[:len(b)-leading>>3]
}

// appendFloat64 appends the shortest decimal that reads back as x, or returns nil if x is not
// finite. A float64 keeps every decimal of 15 digits, so if x equals one with three decimals, that
// one without trailing zeros is the shortest.
func appendFloat64(b []byte, x float64, point byte) []byte {
	size := math.Abs(x)
	thousandths := uint64(int64(size*1e3 + 0.5))
	if !(size < 1e12) || float64(int64(thousandths))/1e3 != size {
		return appendShortest(b, x, 64, point)
	}
	if math.Signbit(x) {
		b = append(b, '-')
	}
	b = appendUint(b, thousandths/1e3)
	fraction := uint32(thousandths % 1e3)
	if fraction == 0 {
		return b
	}
	digits := fraction/100 | fraction/10%10<<8 | fraction%10<<16
	b = binary.LittleEndian.AppendUint32(b, uint32(point)|(digits|0x303030)<<8)
	return b[:len(b)-3+(bits.Len32(digits)+7)/8]
}

// appendShortest uses an exponent for very small and very large numbers, as the JSON codec does.
func appendShortest(b []byte, x float64, width int, point byte) []byte {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	format, from := byte('f'), len(b)
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		format = 'e'
	}
	b = strconv.AppendFloat(b, x, format, -1, width)
	usePoint(b[from:], point)
	return b
}

// usePoint replaces the decimal point of a number.
func usePoint(number []byte, point byte) {
	if i := bytes.IndexByte(number, '.'); i >= 0 {
		number[i] = point
	}
}
