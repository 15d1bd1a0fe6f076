// SPDX-License-Identifier: Apache-2.0

// Package jsontext reads and writes JSON tokens for the codecs that convert to and from JSON. Its readers
// require valid JSON, which jsoncodec has either written or validated.
package jsontext

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
)

// MaxDepth is the deepest nesting of a payload, as in jsoncodec.
const MaxDepth = 128

// String returns the content of the string that text starts with, and its length with quotes. The
// content may alias text.
func String(text []byte) (content []byte, n int) {
	n = bytes.IndexByte(text[1:], '"') + 1
	if bytes.IndexByte(text[:n], '\\') < 0 {
		return text[1:n], n + 1
	}
	for n = 1; text[n] != '"'; n++ {
		if text[n] == '\\' {
			n++
		}
	}
	var unescaped string
	_ = json.Unmarshal(text[:n+1], &unescaped)
	return []byte(unescaped), n + 1
}

// Number returns the length of the number that text starts with, and whether it has neither fraction nor
// exponent.
func Number(text []byte) (n int, whole bool) {
	for whole = true; n < len(text); n++ {
		switch c := text[n]; {
		case c == '.', c == 'e', c == 'E':
			whole = false
		case c != '-' && c != '+' && (c < '0' || c > '9'):
			return n, whole
		}
	}
	return n, whole
}

// AppendString appends text in quotes. It does not validate UTF-8.
func AppendString[T string | []byte](dst []byte, text T) []byte {
	const digits = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst, start = append(dst, text[start:i]...), i+1
		switch {
		case c == '\n':
			dst = append(dst, `\n`...)
		case c >= ' ':
			dst = append(dst, '\\', c)
		default:
			dst = append(dst, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
		}
	}
	return append(append(dst, text[start:]...), '"')
}

// AppendFloat appends the shortest number that reads back as x. NaN and the infinities become the strings
// "NaN", "Infinity" and "-Infinity".
func AppendFloat(dst []byte, x float64) []byte {
	switch a := math.Abs(x); {
	case math.IsNaN(x):
		return append(dst, `"NaN"`...)
	case math.IsInf(x, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(x, -1):
		return append(dst, `"-Infinity"`...)
	case a != 0 && (a < 1e-6 || a >= 1e21):
		return strconv.AppendFloat(dst, x, 'e', -1, 64)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, 64)
}
