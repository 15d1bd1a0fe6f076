// SPDX-License-Identifier: Apache-2.0

package builtin

import "bytes"

// JSON is the text of a valid value without surrounding space, or nil for a missing value. As in
// DuckDB, it may have trailing commas, NaN and infinity.
type JSON []byte

// ParseJSON validates a document.
func ParseJSON(doc []byte) (JSON, *Defect) {
	if len(doc) > MaxJSONBytes {
		return nil, jsonTooLarge
	}
	s := jsonScanner{doc: doc, defect: notJSON, lenient: true}
	if end := s.value(s.space(0), 0, true); end < 0 || s.space(end) < len(doc) {
		return nil, s.defect
	}
	return s.found, nil
}

// IsObject reports whether v is an object.
func (v JSON) IsObject() bool { return len(v) > 0 && v[0] == '{' }

// IsArray reports whether v is an array.
func (v JSON) IsArray() bool { return len(v) > 0 && v[0] == '[' }

// IsString reports whether v is a string.
func (v JSON) IsString() bool { return len(v) > 0 && v[0] == '"' }

// IsNull reports whether v is null or missing.
func (v JSON) IsNull() bool { return v == nil || string(v) == "null" }

// Parts iterates over the members of an object, or over the elements of an array with nil keys.
// Other values have no parts.
func (v JSON) Parts(yield func(key, value JSON) bool) {
	if !v.IsObject() && !v.IsArray() {
		return
	}
	s := jsonScanner{doc: v, lenient: true}
	for i := s.space(1); i < len(v)-1; {
		var key JSON
		if v.IsObject() {
			key = v[i:s.text(i)]
			colon := s.space(i + len(key))
			i = s.space(colon + 1)
		}
		end := s.value(i, 0, false)
		if !yield(key, v[i:end]) {
			return
		}
		separator := s.space(end)
		i = s.space(separator + 1)
	}
}

func (s *jsonScanner) nonFinite(i int) int {
	if s.at(i) == '-' {
		i++
	}
	for _, word := range []string{"infinity", "inf", "nan"} {
		if end := i + len(word); end <= len(s.doc) && bytes.EqualFold(s.doc[i:end], []byte(word)) {
			return end
		}
	}
	return -1
}
