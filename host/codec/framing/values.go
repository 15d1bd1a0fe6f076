// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"bytes"
	"iter"
)

const whitespace = " \t\r\n"

// Values yields the top-level values of a payload with their offsets. The last one includes anything
// that follows the last complete value. With JSONObjects, an array of objects yields its elements.
func Values(payload []byte, kind Kind) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for start, more := 0, true; more; {
			var j jsonSearch
			value := payload[start:]
			if j.begin(value); j.phase == inValue {
				j.scan(value, 0)
			}
			after := bytes.TrimLeft(value[j.at:], whitespace)
			complete := j.phase == afterValue && (len(after) == 0 || j.adjoins(after[0], kind))
			if more = complete && len(after) > 0; more {
				value = value[:len(value)-len(after)]
			}
			if kind == JSONObjects && complete && !j.isObject(0) && j.ofObjects {
				more = elements(payload[:start+j.at], start+bytes.IndexByte(value, '[')+1, yield) && more
			} else if !yield(start, value) {
				return
			}
			start += len(value)
		}
	}
}

// Compound reports whether Values yields anything other than the payload itself.
func Compound(payload []byte, kind Kind) bool {
	for _, value := range Values(payload, kind) {
		return len(value) < len(payload)
	}
	return true // an empty array
}

// elements yields the elements of the balanced array that opens just before start and closes with
// the last byte of data. It returns false if yield does.
func elements(data []byte, start int, yield func(int, []byte) bool) bool {
	depth, inString := 0, false
	for i := start; i < len(data); i++ {
		switch c := data[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == ',' && depth == 0, i == len(data)-1:
			if element := bytes.TrimLeft(data[start:i], whitespace); len(element) > 0 && !yield(i-len(element), element) {
				return false
			}
			start = i + 1
		case c == '{', c == '[':
			depth++
		case c == '}', c == ']':
			depth--
		}
	}
	return true
}
