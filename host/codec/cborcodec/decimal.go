// SPDX-License-Identifier: Apache-2.0

package cborcodec

import (
	"bytes"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// The tags of RFC 8949, section 3.4.
const (
	tagBignum         = 2
	tagNegativeBignum = 3
	tagDecimal        = 4
)

// decimal converts the array [exponent, mantissa] to a number such as 1250e-2.
func (r *Reader) decimal(depth int) bool {
	start := len(r.out)
	if !r.item(depth) {
		return false
	}
	r.joined = append(r.joined[:0], r.out[start:]...)
	pair, isArray := bytes.CutPrefix(r.joined[:len(r.joined)-1], []byte("["))
	exponent, mantissa, _ := bytes.Cut(pair, []byte(","))
	if !isArray || !isInteger(exponent) || !isInteger(mantissa) {
		return r.fail(codec.Syntax, "a decimal fraction is not an array of two integers")
	}
	r.out = append(append(append(r.out[:start], mantissa...), 'e'), exponent...)
	return true
}

func isInteger(text []byte) bool {
	return len(text) > 0 && len(bytes.TrimLeft(text, "-0123456789")) == 0
}

// appendDecimal converts the text of a DECIMAL to a decimal fraction.
func appendDecimal(dst, text []byte, scale int) []byte {
	mantissa, _ := decimal.Parse(text, decimal.MaxPrecision, scale) // the JSON encoder wrote it
	dst = appendHead(appendHead(dst, framing.CBORTag, tagDecimal), framing.CBORArray, 2)
	return appendInteger(appendInteger(dst, decimal.FromInt64(-int64(scale))), mantissa)
}

// appendInteger uses a bignum only beyond 64 bits.
func appendInteger(dst []byte, v decimal.Value) []byte {
	major, tag := byte(framing.CBORUnsigned), uint64(tagBignum)
	if v.Hi < 0 {
		major, tag, v = framing.CBORNegative, tagNegativeBignum, decimal.Value{Lo: ^v.Lo, Hi: ^v.Hi}
	}
	if v.Hi == 0 {
		return appendHead(dst, major, v.Lo)
	}
	var buffer [decimal.Size]byte
	content := bytes.TrimLeft(v.AppendBigEndian(buffer[:0], decimal.Size), "\x00")
	dst = appendHead(appendHead(dst, framing.CBORTag, tag), framing.CBORBytes, uint64(len(content)))
	return append(dst, content...)
}
