// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	// maxFields is the most fields of a generated schema, and the most keys tracked for one object.
	maxFields = 2000
	// maxShapes bounds the memory for data whose keys are values, such as maps by user id.
	maxShapes = 200_000
)

// shape summarizes all values found at one path.
type shape struct {
	nulls, booleans, numbers, strings, arrays, objects int

	bytes, longest int // total and greatest size of the values

	notI64, notU64, notF64 bool // some number would change in that type
	notTime                bool // some string is not an RFC 3339 time
	zoned                  bool // some time has an offset other than UTC
	fractions              bool // some number has a fraction or an exponent
	times                  int  // how many of the first strings are times, with or without an offset
	days                   int  // how many of those are only a day, such as 2026-03-01
	needsCast              bool // some time has padding or an offset such as +02, which only a cast reads

	spellings spellings // of the strings

	element *shape // of all arrays; nil if they are empty

	members   []*member // of all objects, in order of first appearance
	byKey     map[string]*member
	untracked bool // some key or element is not summarized, because of the limits above
	empty     bool // some object has no member other than null
}

// member is a key of an object, with the shape of its values.
type member struct {
	shape
	key      string
	present  int  // number of objects that have the key
	last     int  // ordinal of the latest of them
	repeated bool // some object has the key twice
}

// values returns the number of values that are not null.
func (s *shape) values() int { return s.booleans + s.numbers + s.strings + s.arrays + s.objects }

// walker adds JSON values to shapes. The text must have been validated, which also bounds its depth.
type walker struct {
	text   []byte
	at     int
	shapes int
}

// next skips whitespace and separators and returns the first byte of the next token.
func (w *walker) next() byte {
	for c := w.text[w.at]; c <= ' ' || c == ',' || c == ':'; c = w.text[w.at] {
		w.at++
	}
	return w.text[w.at]
}

// value consumes one value and adds it to s. A nil shape discards it.
func (w *walker) value(s *shape) {
	if s == nil {
		s = &shape{untracked: true}
	}
	first := w.next()
	begin := w.at
	switch first {
	case '{':
		w.object(s)
	case '[':
		s.arrays++
		for w.at++; w.next() != ']'; w.value(s.element) {
			if s.element == nil && w.mayGrow(s) {
				s.element = &shape{}
			}
		}
		w.at++
	case '"':
		s.addString(w.quoted())
	case 'n':
		s.nulls, w.at = s.nulls+1, w.at+len("null")
	case 't':
		s.booleans, w.at = s.booleans+1, w.at+len("true")
	case 'f':
		s.booleans, w.at = s.booleans+1, w.at+len("false")
	default:
		for w.at < len(w.text) && strings.IndexByte("0123456789.-+eE", w.text[w.at]) >= 0 {
			w.at++
		}
		s.addNumber(string(w.text[begin:w.at]))
	}
	s.bytes, s.longest = s.bytes+w.at-begin, max(s.longest, w.at-begin)
}

// mayGrow reports whether s may get another child, and counts that child.
func (w *walker) mayGrow(s *shape) bool {
	if s.untracked = s.untracked || len(s.members) == maxFields || w.shapes == maxShapes; !s.untracked {
		w.shapes++
	}
	return !s.untracked
}

func (w *walker) object(s *shape) {
	s.objects++
	empty := true
	for w.at++; w.next() != '}'; {
		key := unquote(w.quoted())
		empty = empty && w.next() == 'n'
		m := s.byKey[string(key)]
		if m == nil {
			if !w.mayGrow(s) {
				w.value(nil)
				continue
			}
			if s.byKey == nil {
				s.byKey = map[string]*member{}
			}
			m = &member{key: string(key)}
			s.byKey[m.key], s.members = m, append(s.members, m)
		}
		if m.last == s.objects {
			m.repeated = true
		} else {
			m.last, m.present = s.objects, m.present+1
		}
		w.value(&m.shape)
	}
	w.at++
	s.empty = s.empty || empty
}

// quoted consumes a string and returns it with its quotes.
func (w *walker) quoted() []byte {
	begin, i := w.at, w.at+1
	for ; w.text[i] != '"'; i++ {
		if w.text[i] == '\\' {
			i++
		}
	}
	w.at = i + 1
	return w.text[begin:w.at]
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // already validated
	return []byte(text)
}

func (s *shape) addString(quoted []byte) {
	s.strings++
	if (s.strings <= probedValues || s.times < s.strings-1) && !s.spellings.abandoned {
		s.spellings.add(unquote(quoted))
	}
	if s.times < s.strings-1 {
		return
	}
	text := unquote(quoted)
	if _, flaw := vtime.Parse(text); flaw != vtime.Sound {
		s.notTime = true
		if !isISOTime(text) {
			return
		}
		if _, err := time.Parse(time.DateOnly, string(text)); err == nil {
			s.days++
		}
		s.needsCast = s.needsCast || len(bytes.TrimSpace(text)) < len(text) ||
			bytes.ContainsAny(text[len("2006-01-02"):], "+-ZzU")
	} else if text[len(text)-1]|0x20 != 'z' && !bytes.HasSuffix(text, []byte("00:00")) {
		s.zoned = true
	}
	s.times++
}

func (s *shape) addNumber(text string) {
	s.numbers++
	if strings.ContainsAny(text, ".eE") {
		s.fractions = true
		s.notI64, s.notU64, s.notF64 = true, true, s.notF64 || !fitsF64(text)
		return
	}
	digits, negative := strings.CutPrefix(text, "-")
	n, err := strconv.ParseUint(digits, 10, 64)
	s.notI64 = s.notI64 || n > math.MaxInt64 && !(negative && n == 1<<63)
	s.notU64 = s.notU64 || err != nil || negative
	s.notF64 = s.notF64 || n > 1<<53
}

// fitsF64 reports whether the nearest F64 has all the significant digits of a number.
func fitsF64(text string) bool {
	const alwaysExact = 15
	if len(text) <= alwaysExact && !strings.ContainsAny(text, "eE") {
		return true
	}
	f, err := strconv.ParseFloat(text, 64)
	digits := significant(text)
	return err == nil && (digits == significant(strconv.FormatFloat(f, 'e', -1, 64)) ||
		digits == significant(strconv.FormatFloat(f, 'e', len(digits)-1, 64)))
}

func significant(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
