// SPDX-License-Identifier: Apache-2.0

package changecodec

import (
	"bytes"
	"strings"

	"github.com/nervix-go/nervix/host/codec/jsontext"
)

// object has the members of a JSON object. Its slices refer to the parsed text.
type object struct {
	members []member
	// next is where find begins, because columns are mostly declared in the order of the members.
	next int
}

type member struct{ name, value []byte }

// parse replaces the members, and reports whether text is an object. text must be valid JSON or empty.
func (o *object) parse(text []byte) bool {
	o.members = o.members[:0]
	o.next = 0
	text = skipSeparators(text)
	if !isObject(text) {
		return false
	}
	for text = skipSeparators(text[1:]); text[0] != '}'; {
		name, n := jsontext.String(text)
		text = skipSeparators(text[n:])
		n = valueLength(text)
		o.members = append(o.members, member{name, text[:n]})
		text = skipSeparators(text[n:])
	}
	return true
}

// find returns the member with a name, or zero. Unless exact is set, a name in another case matches too.
func (o *object) find(name string, exact bool) (found member) {
	if o.next < len(o.members) && string(o.members[o.next].name) == name {
		o.next++
		return o.members[o.next-1]
	}
	for i, m := range o.members {
		switch {
		case len(m.name) != len(name):
		case string(m.name) == name:
			o.next = i + 1
			return m
		case !exact && strings.EqualFold(string(m.name), name) && bytes.Compare(m.name, found.name) > 0:
			found = m
		}
	}
	return found
}

// get returns the value of a member, or nil.
func (o *object) get(name string) []byte { return o.find(name, false).value }

// column returns the member for a column, which is matched as in DECODE JSON.
func (o *object) column(c *Column) member { return o.find(c.External(), c.ExternalName != "") }

func isObject(value []byte) bool { return len(value) > 0 && value[0] == '{' }

func isAbsent(value []byte) bool { return len(value) == 0 || value[0] == 'n' }

// unquote returns the content of a string, and any other value as it is.
func unquote(value []byte) []byte {
	if len(value) > 0 && value[0] == '"' {
		value, _ = jsontext.String(value)
	}
	return value
}

func skipSeparators(text []byte) []byte {
	for len(text) > 0 && (text[0] <= ' ' || text[0] == ',' || text[0] == ':') {
		text = text[1:]
	}
	return text
}

// valueLength returns the length of the value at the start of text, which is the rest of an object.
func valueLength(text []byte) int {
	depth := 0
	for i := 0; ; i++ {
		switch c := text[i]; {
		case c == '"':
			for i++; text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
		case depth == 0 && (c == ',' || c == '}' || c <= ' '):
			return i
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		}
	}
}
