// SPDX-License-Identifier: Apache-2.0

package cborcodec

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// numberTypes is a tree of the members that are a float or a DECIMAL even if they are whole. It may be nil.
type numberTypes struct {
	leaf    types.Type
	members map[string]*numberTypes
	values  *numberTypes // of a MAP
}

func (f *numberTypes) member(key []byte) *numberTypes {
	if f == nil {
		return nil
	}
	return cmp.Or(f.values, f.members[string(key)])
}

// AppendCBOR converts one valid JSON value. Lengths are definite, and integers and lengths have their
// shortest form. A number that is not an integer of 64 bits becomes a float of 32 bits if that is exact,
// and otherwise of 64.
func AppendCBOR(dst, text []byte) []byte {
	dst, _ = appendValue(dst, text, nil)
	return dst
}

func appendHead(dst []byte, major byte, argument uint64) []byte {
	switch major <<= 5; {
	case argument < 24:
		return append(dst, major|byte(argument))
	case argument <= math.MaxUint8:
		return append(dst, major|24, byte(argument))
	case argument <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, major|25), uint16(argument))
	case argument <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, major|26), uint32(argument))
	}
	return binary.BigEndian.AppendUint64(append(dst, major|27), argument)
}

// next skips whitespace and separators.
func next(text []byte) []byte {
	for text[0] <= ' ' || text[0] == ',' || text[0] == ':' {
		text = text[1:]
	}
	return text
}

// appendValue converts the value that text starts with, and returns the rest of text.
func appendValue(dst, text []byte, f *numberTypes) (_, rest []byte) {
	switch text = next(text); text[0] {
	case '{', '[':
		return appendContainer(dst, text, f)
	case '"':
		content, n := jsontext.String(text)
		if f != nil && f.leaf.Scalar.Float() {
			x, _ := codec.ParseNonFinite(content)
			return binary.BigEndian.AppendUint32(append(dst, 0xfa), math.Float32bits(float32(x))), text[n:]
		}
		return appendText(dst, content), text[n:]
	case 'f':
		return append(dst, 0xf4), text[len("false"):]
	case 't':
		return append(dst, 0xf5), text[len("true"):]
	case 'n':
		return append(dst, 0xf6), text[len("null"):]
	}
	n, whole := jsontext.Number(text)
	if f != nil && f.leaf.Scalar == types.Decimal {
		return appendDecimal(dst, text[:n], int(f.leaf.Scale)), text[n:]
	}
	if digits, negative := bytes.CutPrefix(text[:n], []byte{'-'}); whole && (f == nil || !f.leaf.Scalar.Float()) {
		if v, err := strconv.ParseUint(string(digits), 10, 64); err == nil && negative && v > 0 {
			return appendHead(dst, framing.CBORNegative, v-1), text[n:]
		} else if err == nil {
			return appendHead(dst, framing.CBORUnsigned, v), text[n:]
		}
	}
	x, _ := strconv.ParseFloat(string(text[:n]), 64)
	if float64(float32(x)) == x {
		return binary.BigEndian.AppendUint32(append(dst, 0xfa), math.Float32bits(float32(x))), text[n:]
	}
	return binary.BigEndian.AppendUint64(append(dst, 0xfb), math.Float64bits(x)), text[n:]
}

func appendText(dst, content []byte) []byte {
	return append(appendHead(dst, framing.CBORText, uint64(len(content))), content...)
}

// appendContainer leaves one byte for the head, and moves the entries if their number needs more.
func appendContainer(dst, text []byte, f *numberTypes) (_, rest []byte) {
	major, start, n := byte(framing.CBORArray), len(dst), uint64(0)
	if text[0] == '{' {
		major = framing.CBORMap
	}
	for dst, text = append(dst, 0), next(text[1:]); text[0] != '}' && text[0] != ']'; text, n = next(text), n+1 {
		inner := f
		if major == framing.CBORMap {
			key, size := jsontext.String(text)
			dst, text, inner = appendText(dst, key), text[size:], f.member(key)
		}
		dst, text = appendValue(dst, text, inner)
	}
	var head [9]byte
	return slices.Replace(dst, start, start+1, appendHead(head[:0], major, n)...), text[1:]
}
