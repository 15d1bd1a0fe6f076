// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"bytes"
	"encoding/json"
	"strings"
)

// partBytes is the target size of the parts of an oversized array.
const partBytes = 256 << 10

// JSONArraysAt is JSONArrays for the array that a path of object keys leads to. Each part is
// wrapped in those keys. Other members of the enclosing objects appear in the first or last part.
func JSONArraysAt(keys ...string) Kind {
	if len(keys) == 0 {
		return JSONArrays
	}
	path, _ := json.Marshal(keys) // strings always encode
	return JSONArrays + Kind(path)
}

// Divides reports whether k delivers an oversized array in parts.
func (k Kind) Divides() bool { return strings.HasPrefix(string(k), string(JSONArrays)) }

// envelope is the text that turns a run of elements into a document.
type envelope struct {
	keys           []string
	prefix, suffix []byte
}

func (s *Splitter) envelope() *envelope {
	if s.parsed != nil {
		return s.parsed
	}
	e := &envelope{suffix: []byte{']'}}
	_ = json.Unmarshal([]byte(s.Kind[len(JSONArrays):]), &e.keys) // JSONArrays has none
	for _, key := range e.keys {
		quoted, _ := json.Marshal(key)
		e.prefix, e.suffix = append(e.prefix, "{"+string(quoted)+":"...), append(e.suffix, '}')
	}
	e.prefix, s.parsed = append(e.prefix, '['), e
	return e
}

// locate returns the offset just after the array's opening bracket in the start of a document.
func (e *envelope) locate(data []byte) (offset int, ok bool) {
	text := bytes.TrimLeft(data, bom+rs)
	d := json.NewDecoder(bytes.NewReader(text))
	next := func() json.Token {
		token, _ := d.Token() // nil after an error
		return token
	}
	for _, key := range e.keys {
		if next() != json.Delim('{') {
			return 0, false
		}
		for token := next(); token != key; token = next() {
			if _, member := token.(string); !member || d.Decode(new(json.RawMessage)) != nil {
				return 0, false
			}
		}
	}
	ok = next() == json.Delim('[')
	return len(data) - len(text) + int(d.InputOffset()), ok
}

// enter restarts the search at an offset that lies between two elements of the array.
func (j *jsonSearch) enter(e *envelope, offset int) {
	*j = jsonSearch{phase: inValue, last: ':', located: true, multiline: j.multiline}
	j.scan(e.prefix, 0)
	j.array, j.at = j.depth, offset
}

// inArray reports whether the previous record was a part of an array that continues. Such a part
// ends with a comma, which no other complete record does.
func (s *Splitter) inArray() bool { return s.previous == ',' && s.Kind.Divides() && !s.Skipping() }

// scanValue continues the scan and returns a cut if a part of an array is due. A document within
// the limit is never divided, so a syntax error anywhere in it still rejects all of its elements.
func (s *Splitter) scanValue(data []byte, input Input) cut {
	j, part := &s.search.json, min(partBytes, s.Limit/2)
	for j.phase == inValue && j.at < len(data) {
		// Scanning in steps keeps the work for one part independent of how much is buffered.
		j.scan(data[:min(len(data), j.at+4<<10)], part)
		if j.at > s.Limit && !j.located && s.Kind.Divides() && !s.Skipping() {
			j.located = true
			if offset, ok := s.envelope().locate(data); ok {
				j.enter(s.envelope(), offset)
			}
		}
		broken := j.phase == malformed || j.phase == inValue && j.at == len(data) && input == Ended
		if j.comma > 0 && j.comma < len(data) && !s.Skipping() && (j.at > part || broken) {
			return cut{size: j.comma, found: true, openArray: true}
		}
	}
	return cut{}
}
