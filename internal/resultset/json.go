// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"iter"
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A member is the JSON text of a value and, in an object, of its key.
type member struct{ key, value []byte }

// members yields the members of an object or array that has no white space.
func members(text []byte) iter.Seq[member] {
	return func(yield func(member) bool) {
		var m member
		start, depth := 1, 0
		for i := 1; i < len(text); i++ {
			switch c := text[i]; {
			case c == '"':
				i = stringEnd(text, i)
			case c == '{' || c == '[':
				depth++
			case depth > 0:
				if c == '}' || c == ']' {
					depth--
				}
			case c == ':':
				m.key, start = text[start:i], i+1
			case c == ',' || i == len(text)-1:
				m.value, start = text[start:i], i+1
				if len(m.value) == 0 || !yield(m) {
					return
				}
			}
		}
	}
}

// stringEnd returns the index of the quote that closes the one at i.
func stringEnd(text []byte, i int) int {
	for i++; i < len(text) && text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i
}

// unquote returns the contents of a string, and any other value unchanged.
func unquote(value []byte) []byte {
	if len(value) < 2 || value[0] != '"' {
		return value
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return value
	}
	return []byte(text)
}

func isNumber(value []byte) bool { return len(value) > 0 && (value[0] == '-' || value[0]-'0' <= 9) }

// The first byte of a value in a sort key.
const (
	tagEnd byte = iota // of a list
	tagNegativeInfinity
	tagNegative
	tagZero
	tagValue
	tagInfinity
	tagNaN
	tagNull
)

var nonFiniteTags = map[string]byte{`"-Infinity"`: tagNegativeInfinity, `"Infinity"`: tagInfinity, `"NaN"`: tagNaN}

// append adds a value, which is nil for null, to a key that sorts by its bytes.
func (k SortKey) append(key, value []byte, t types.Type) []byte {
	switch {
	case value == nil && k.NullsFirst:
		return append(key, 0)
	case value == nil:
		return append(key, math.MaxUint8)
	}
	start := len(key)
	key = appendValue(key, value, t)
	if k.Descending {
		invert(key[start:])
	}
	return key
}

func invert(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

// appendValue appends an encoding that keeps the order and is no prefix of another. Times sort as text,
// because all are in UTC, and the + of their offset precedes the point and the digits.
func appendValue(key, value []byte, t types.Type) []byte {
	switch {
	case value[0] == 'n':
		return append(key, tagNull)
	case isNumber(value):
		return appendNumber(key, value)
	case t.Scalar.Float():
		return append(key, nonFiniteTags[string(value)])
	case t.Scalar == types.Interval:
		v, _ := sqltime.ParseInterval(unquote(value), true) // the encoder has written it
		days, nanos := v.Length()
		key = binary.BigEndian.AppendUint64(append(key, tagValue), uint64(days)^1<<63)
		return binary.BigEndian.AppendUint64(key, uint64(nanos))
	case t.Scalar == types.Struct:
		return appendStruct(append(key, tagValue), value, t.Members)
	case t.IsNested():
		key = append(key, tagValue)
		for m := range members(value) {
			if t.Scalar == types.Map {
				key = appendValue(key, m.key, types.Of(types.String))
			}
			key = appendValue(key, m.value, t.Item())
		}
		return append(key, tagEnd)
	}
	text := unquote(value)
	if t.Scalar == types.Bytes {
		text, _ = base64.StdEncoding.AppendDecode(nil, text) // the encoder has written it
	}
	key = append(key, tagValue)
	for _, c := range text {
		key = append(key, c)
		if c == 0 {
			key = append(key, 1)
		}
	}
	return append(key, 0, 0)
}

// appendStruct appends every declared member. The object has them in that order, but omits the nulls.
func appendStruct(key, object []byte, declared []types.Member) []byte {
	for m := range members(object) {
		name := string(unquote(m.key))
		for len(declared) > 0 && declared[0].Name != name {
			key = append(key, tagNull)
			declared = declared[1:]
		}
		if len(declared) > 0 {
			key = appendValue(key, m.value, declared[0].Type)
			declared = declared[1:]
		}
	}
	for range declared {
		key = append(key, tagNull)
	}
	return key
}

// appendNumber appends the sign, the decimal exponent and the significant digits, which is exact for
// integers and decimals of any size.
func appendNumber(key, number []byte) []byte {
	number, negative := bytes.CutPrefix(number, []byte("-"))
	exponent := 0
	if e := bytes.IndexAny(number, "eE"); e >= 0 {
		exponent, _ = strconv.Atoi(string(number[e+1:]))
		number = number[:e]
	}
	whole, fraction, _ := bytes.Cut(number, []byte("."))
	var buffer [48]byte
	digits := bytes.TrimLeft(append(append(buffer[:0], whole...), fraction...), "0")
	if len(digits) == 0 {
		return append(key, tagZero)
	}
	exponent += len(digits) - len(fraction)
	start := len(key)
	key = binary.BigEndian.AppendUint16(append(key, tagValue), uint16(exponent+math.MaxInt16))
	key = append(append(key, bytes.TrimRight(digits, "0")...), 0)
	if negative {
		invert(key[start:])
		key[start] = tagNegative
	}
	return key
}
