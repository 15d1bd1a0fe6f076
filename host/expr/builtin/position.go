// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"encoding/binary"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/loop"
)

// Lengths counts the characters of each text.
func Lengths(dst []int64, s Texts) {
	if offs := s.Offsets[:len(dst)+1]; loop.IsASCII(s.All()) {
		for i := range dst {
			dst[i] = int64(offs[i+1] - offs[i])
		}
		return
	}
	for i := range dst {
		dst[i] = length(s.At(i))
	}
}

func length(s []byte) (n int64) {
	for _, b := range s {
		n += int64(loop.Bit(utf8.RuneStart(b)))
	}
	return n
}

// offset is the bytes of the first n characters, or of as many as there are.
func offset(s []byte, n int64) int {
	if n >= int64(len(s)) {
		return len(s)
	}
	at := 0
	for n > 0 && at+8 <= len(s) && binary.LittleEndian.Uint64(s[at:])&0x8080808080808080 == 0 {
		if n <= 8 {
			return at + int(n)
		}
		at, n = at+8, n-8
	}
	for ; n > 0 && at < len(s); n-- {
		for at++; at < len(s) && !utf8.RuneStart(s[at]); {
			at++
		}
	}
	return at
}

// From is s from a position on.
func From(s []byte, from int64) []byte { return s[offset(s, from-1):] }

// Substr is at most n characters from a position on.
func Substr(s []byte, from, n int64) []byte {
	s = From(s, from)
	return s[:offset(s, n)]
}

// Trim is s without white space at its ends.
func Trim(s []byte) []byte {
	if len(s) > 0 && int8(s[0]) > ' ' && int8(s[len(s)-1]) > ' ' {
		return s
	}
	return bytes.TrimSpace(s)
}

// TrimLeft is s without white space in front.
func TrimLeft(s []byte) []byte { return bytes.TrimLeftFunc(s, unicode.IsSpace) }

// TrimRight is s without white space behind.
func TrimRight(s []byte) []byte { return bytes.TrimRightFunc(s, unicode.IsSpace) }

// Left is the first n characters, or all but the last -n.
func Left(s []byte, n int64) []byte {
	if n < 0 {
		return s[:offsetOfLast(s, -n)]
	}
	return s[:offset(s, n)]
}

// Right is the last n characters, or all but the first -n.
func Right(s []byte, n int64) []byte {
	if n < 0 {
		return s[offset(s, -n):]
	}
	return s[offsetOfLast(s, n):]
}

func offsetOfLast(s []byte, n int64) int {
	at := len(s)
	for ; n > 0 && at > 0; at-- {
		n -= int64(loop.Bit(utf8.RuneStart(s[at-1])))
	}
	return at
}

// Position is where t first occurs in s, or 0.
func Position(s, t []byte) int64 {
	if at := index(s, t); at >= 0 {
		return length(s[:at]) + 1
	}
	return 0
}

// CodePoint is that of the first character, or 0.
func CodePoint(s []byte) int64 {
	if c, n := utf8.DecodeRune(s); n > 0 {
		return int64(c)
	}
	return 0
}
