// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"encoding/hex"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec/jsonpath"
)

// The limits of a JSON document in an expression.
const (
	MaxJSONBytes = 16 << 20
	MaxJSONDepth = 128
)

var (
	notJSON      = &Defect{Unparsable: true, Text: "the document is not valid JSON"}
	jsonTooLarge = &Defect{Text: "the document is longer than 16 MiB or nested more than 128 levels deep"}
)

// FindJSON validates a document and returns the text of the value at a path, or nil if there is none.
// For duplicate keys, the last value wins.
func FindJSON(doc []byte, path []jsonpath.Step) ([]byte, *Defect) {
	if len(doc) > MaxJSONBytes {
		return nil, jsonTooLarge
	}
	s := jsonScanner{doc: doc, path: path, defect: notJSON}
	if end := s.value(s.space(0), 0, true); end < 0 || s.space(end) < len(doc) {
		return nil, s.defect
	}
	return s.found, nil
}

// JSONElements calls yield for each element of an array that FindJSON returned, until it returns false.
// It reports whether all calls returned true.
func JSONElements(array []byte, yield func(element []byte) bool) bool {
	s := jsonScanner{doc: array}
	for i := s.space(1); s.at(i) != ']'; {
		end := s.value(i, 0, false)
		if !yield(array[i:end]) {
			return false
		}
		if i = s.space(end); s.at(i) == ',' {
			i = s.space(i + 1)
		}
	}
	return true
}

// AppendJSONString appends the content of a string that FindJSON returned.
func AppendJSONString(dst, quoted []byte) []byte {
	s := quoted[1 : len(quoted)-1]
	for {
		plain, rest, found := bytes.Cut(s, []byte(`\`))
		if dst = append(dst, plain...); !found {
			return dst
		}
		r, size := jsonEscape(rest)
		dst, s = utf8.AppendRune(dst, r), rest[size:]
	}
}

// jsonEscape decodes the escape after a backslash. Its size is 0 if it is invalid.
func jsonEscape(s []byte) (r rune, size int) {
	if len(s) == 0 {
		return 0, 0
	}
	if i := bytes.IndexByte([]byte(`"\/bfnrt`), s[0]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 1
	}
	unit := func(s []byte) rune {
		var b [2]byte
		if len(s) < 5 || s[0] != 'u' {
			return -1
		} else if _, err := hex.Decode(b[:], s[1:5]); err != nil {
			return -1
		}
		return rune(b[0])<<8 | rune(b[1])
	}
	if r = unit(s); r >= 0 && !utf16.IsSurrogate(r) {
		return r, 5
	}
	if len(s) > 5 && s[5] == '\\' {
		if r = utf16.DecodeRune(r, unit(s[6:])); r != utf8.RuneError {
			return r, 11
		}
	}
	return 0, 0
}

// jsonScanner validates a document. Its methods take the offset of a token and return the offset after
// it, or -1 if the document is invalid.
type jsonScanner struct {
	doc, found []byte
	path       []jsonpath.Step
	defect     *Defect
	// lenient allows trailing commas, NaN and infinity.
	lenient bool
}

func (s *jsonScanner) at(i int) byte {
	if uint(i) < uint(len(s.doc)) {
		return s.doc[i]
	}
	return 0
}

func (s *jsonScanner) space(i int) int {
	for c := s.at(i); c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r'); c = s.at(i) {
		i++
	}
	return i
}

// value scans a value inside depth containers. onPath means that the first depth steps lead to it.
func (s *jsonScanner) value(i, depth int, onPath bool) (end int) {
	switch s.at(i) {
	case '{', '[':
		end = s.container(i, depth, onPath && depth < len(s.path))
	case '"':
		end = s.text(i)
	case 't':
		end = s.word(i, "true")
	case 'f':
		end = s.word(i, "false")
	case 'n':
		end = s.word(i, "null")
	default:
		end = s.number(i)
	}
	if end < 0 && s.lenient {
		end = s.nonFinite(i)
	}
	if onPath && depth == len(s.path) && end >= 0 {
		s.found = s.doc[i:end]
	}
	return end
}

func (s *jsonScanner) container(i, depth int, onPath bool) int {
	if depth == MaxJSONDepth {
		s.defect = jsonTooLarge
		return -1
	}
	object, closer := s.at(i) == '{', s.at(i)+2
	if i = s.space(i + 1); s.at(i) == closer {
		return i + 1
	}
	onPath = onPath && s.path[depth].Indexed != object
	for index := uint32(0); ; index++ {
		match := onPath && s.path[depth].Index == index
		if object {
			end := s.text(i)
			if end < 0 {
				return -1
			}
			if match = onPath && jsonNameIs(s.doc[i:end], s.path[depth].Key); match {
				s.found = nil
			}
			if i = s.space(end); s.at(i) != ':' {
				return -1
			}
			i = s.space(i + 1)
		}
		switch i = s.space(s.value(i, depth+1, match)); s.at(i) {
		case closer:
			return i + 1
		case ',':
			i = s.space(i + 1)
			if s.lenient && s.at(i) == closer {
				return i + 1
			}
		default:
			return -1
		}
	}
}

func jsonNameIs(quoted []byte, name string) bool {
	if len(quoted)-2 < len(name) {
		return false
	}
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1:len(quoted)-1]) == name
	}
	return string(AppendJSONString(make([]byte, 0, 64), quoted)) == name
}

func (s *jsonScanner) text(i int) int {
	if s.at(i) != '"' {
		return -1
	}
	for i++; i < len(s.doc); i++ {
		switch c := s.doc[i]; {
		case c == '"':
			return i + 1
		case c < ' ':
			return -1
		case c == '\\':
			_, size := jsonEscape(s.doc[i+1:])
			if size == 0 {
				return -1
			}
			i += size
		}
	}
	return -1
}

func (s *jsonScanner) word(i int, word string) int {
	if end := i + len(word); end <= len(s.doc) && string(s.doc[i:end]) == word {
		return end
	}
	return -1
}

func (s *jsonScanner) number(i int) int {
	if s.at(i) == '-' {
		i++
	}
	if s.at(i) == '0' {
		i++
	} else {
		i = s.digits(i)
	}
	if s.at(i) == '.' {
		i = s.digits(i + 1)
	}
	if s.at(i)|0x20 == 'e' {
		if i++; s.at(i) == '+' || s.at(i) == '-' {
			i++
		}
		i = s.digits(i)
	}
	return i
}

func (s *jsonScanner) digits(i int) int {
	end := i
	for s.at(end)-'0' <= 9 {
		end++
	}
	if end == i {
		return -1
	}
	return end
}
