// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// jsonKind lists the kinds of values in the order in which jsonb sorts them.
type jsonKind byte

const (
	jsonNull jsonKind = iota
	jsonString
	jsonNumber
	jsonBoolean
	jsonArray
	jsonObject
)

var jsonKindNames = [...]string{"null", "string", "number", "boolean", "array", "object"}

// A jsonValue is a parsed document, or a part of one.
type jsonValue struct {
	kind jsonKind
	// source is the value as it was written. It is outdated once parts has been changed.
	source string
	// key is set in the members of an object.
	key   string
	parts []*jsonValue
}

var (
	errJSON = unparsable("the text is not valid JSON")
	// jsonEscape matches each escape. Its group is set for NUL and for half of a surrogate pair.
	jsonEscape = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|(u0000|ud[89a-f])|.)`)
)

func parseJSON(text string) (*jsonValue, error) {
	if !json.Valid([]byte(text)) {
		return nil, errJSON
	}
	for _, escape := range jsonEscape.FindAllStringSubmatchIndex(text, -1) {
		if escape[2] >= 0 {
			return nil, errJSON
		}
	}
	doc, _ := cutJSON(text)
	return doc, nil
}

// cutJSON parses the next value of valid JSON, whose depth json.Valid has limited. It returns nil
// after it has consumed the end of an array or object.
func cutJSON(text string) (_ *jsonValue, rest string) {
	text = strings.TrimLeft(text, whitespace+",:")
	v := &jsonValue{}
	switch text[0] {
	case ']', '}':
		return nil, text[1:]
	case '[':
		v.kind = jsonArray
		rest = v.cutParts(text[1:])
	case '{':
		v.kind = jsonObject
		rest = v.cutParts(text[1:])
	case '"':
		end := 1
		for ; text[end] != '"'; end++ {
			if text[end] == '\\' { // the next byte may be a quote
				end++
			}
		}
		v.kind, rest = jsonString, text[end+1:]
	case 'n':
		rest = text[len("null"):]
	case 't':
		v.kind, rest = jsonBoolean, text[len("true"):]
	case 'f':
		v.kind, rest = jsonBoolean, text[len("false"):]
	default:
		v.kind, rest = jsonNumber, strings.TrimLeft(text, "+-.0123456789eE")
	}
	v.source = text[:len(text)-len(rest)]
	return v, rest
}

// cutParts parses elements or members, and returns the text after their closing bracket.
func (v *jsonValue) cutParts(text string) string {
	for {
		part, rest := cutJSON(text)
		if part == nil {
			return rest
		}
		if v.kind == jsonObject {
			key := part.text()
			part, rest = cutJSON(rest)
			part.key = key
		}
		v.parts = append(v.parts, part)
		text = rest
	}
}

// text returns the content of a string, and the source of another value.
func (v *jsonValue) text() (content string) {
	switch {
	case v.kind != jsonString:
		return v.source
	case !strings.Contains(v.source, `\`):
		return v.source[1 : len(v.source)-1]
	}
	_ = json.Unmarshal([]byte(v.source), &content) // parseJSON has validated it
	return content
}

func appendJSONString(dst []byte, text string) []byte {
	dst = append(dst, '"')
	for _, c := range []byte(text) {
		switch i := strings.IndexByte("\"\\\b\f\n\r\t", c); {
		case i >= 0:
			dst = append(dst, '\\', `"\bfnrt`[i])
		case c < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

// onJSON adapts a function whose first argument is a document.
func onJSON[T any](f func(*Call, *jsonValue) (T, error)) func(*Call) (T, error) {
	return func(c *Call) (zero T, _ error) {
		doc, err := parseJSON(c.Args[0])
		if err != nil {
			return zero, err
		}
		return f(c, doc)
	}
}

// find returns the index in v.parts for a step of a path, which may be out of range. Of repeated
// keys, the last counts. valid is false if the step does not suit the kind of v.
func (v *jsonValue) find(step string) (index int, valid bool) {
	if v.kind == jsonArray {
		n, err := strconv.ParseInt(strings.TrimLeft(step, whitespace), 10, 32)
		if n < 0 {
			n += int64(len(v.parts))
		}
		return int(n), err == nil
	}
	for i, member := range slices.Backward(v.parts) {
		if member.key == step {
			return i, true
		}
	}
	return -1, v.kind == jsonObject
}

// extract returns the source of the value at a path, or errNull.
func (v *jsonValue) extract(path ...*string) (string, error) {
	for _, step := range path {
		if step == nil {
			return "", errNull
		}
		i, valid := v.find(*step)
		if !valid || i < 0 || i >= len(v.parts) {
			return "", errNull
		}
		v = v.parts[i]
	}
	return v.source, nil
}

func jsonMember(c *Call, doc *jsonValue) (string, error) {
	if doc.kind != jsonObject {
		return "", errNull
	}
	return doc.extract(&c.Args[1])
}

func jsonElement(c *Call, doc *jsonValue) (string, error) {
	if c.Args[2] == "jsonb" && doc.kind != jsonObject {
		doc = doc.asArray()
	}
	if doc.kind != jsonArray {
		return "", errNull
	}
	return doc.extract(new(strconv.FormatInt(c.Ints[1], 10)))
}

func jsonPath(c *Call, doc *jsonValue) (string, error) {
	path, err := ParseArray(c.Args[1])
	if err != nil {
		return "", err
	}
	return doc.extract(path...)
}

func jsonText(_ *Call, doc *jsonValue) (string, error) {
	if doc.kind == jsonNull {
		return "", errNull
	}
	return doc.text(), nil
}

func jsonTypeOf(_ *Call, doc *jsonValue) (string, error) { return jsonKindNames[doc.kind], nil }

// jsonValues returns the parts of a document, whose kind the second argument names.
func jsonValues(c *Call, doc *jsonValue) (values []*string, _ error) {
	if jsonKindNames[doc.kind] != c.Args[1] {
		return nil, invalid("the function does not take a JSON " + jsonKindNames[doc.kind])
	}
	for _, part := range doc.parts {
		values = append(values, &part.source)
	}
	return values, nil
}

func jsonKeys(_ *Call, doc *jsonValue) (keys []*string, _ error) {
	if doc.kind != jsonObject {
		return nil, invalid("only a JSON object has keys")
	}
	for _, member := range doc.parts {
		keys = append(keys, &member.key)
	}
	return keys, nil
}

func jsonbPretty(c *Call, doc *jsonValue) (string, error) {
	doc.write(c, "\n")
	return "", nil
}

func jsonStripNulls(c *Call, doc *jsonValue) (string, error) {
	doc.stripNulls()
	doc.write(c, "")
	return "", nil
}

// write writes v without any space if newline is empty. Otherwise that has the indentation of its line.
func (v *jsonValue) write(c *Call, newline string) {
	switch {
	case c.Defect != nil:
	case v.kind == jsonString:
		c.Write(appendJSONString(nil, v.text()))
	case v.kind < jsonArray:
		c.Write([]byte(v.source))
	default:
		inner, colon, comma := "", ":", ""
		if newline != "" {
			inner, colon = newline+"    ", ": "
		}
		c.Write([]byte(v.source[:1]))
		for _, part := range v.parts {
			c.Write([]byte(comma + inner))
			if v.kind == jsonObject {
				c.Write(append(appendJSONString(nil, part.key), colon...))
			}
			part.write(c, inner)
			comma = ","
		}
		c.Write([]byte(newline + v.source[len(v.source)-1:]))
	}
}

// jsonObjectOf builds an object from an array of keys and one of values. If the second argument is
// empty, the first has both in turn.
func jsonObjectOf(c *Call) (string, error) {
	keys, err := ParseArray(c.Args[0])
	values, _ := ParseArray(c.Args[1])
	if c.Args[1] == "" {
		both := keys
		keys = nil
		for pair := range slices.Chunk(both, 2) {
			keys, values = append(keys, pair[0]), append(values, pair[1:]...)
		}
	}
	if err != nil || len(keys) != len(values) || slices.Contains(keys, nil) {
		return "", invalid("each value needs one key, which cannot be null")
	}
	members := make([]string, len(keys))
	for i, key := range keys {
		value := []byte("null")
		if values[i] != nil {
			value = appendJSONString(nil, *values[i])
		}
		members[i] = fmt.Sprintf("%s : %s", appendJSONString(nil, *key), value)
	}
	return "{" + strings.Join(members, ", ") + "}", nil
}
