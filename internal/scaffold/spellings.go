// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
)

const (
	// maxSpellingBytes is the length of the longest value that may be a number or a date.
	maxSpellingBytes = 48
	// maxSpellings bounds the spellings of one column. A column with more gets no advice.
	maxSpellings = 5000
)

// spellings summarizes how a column of text writes numbers or dates, so that a note can give the
// expression that converts them. It keeps one example of all values that differ only in their digits.
type spellings struct {
	byPattern map[string]*spelling
	// values counts the values that are neither empty nor a null marker. others counts those of them
	// that resemble no number or date, and missing counts the rest.
	values, others, missing int
	padded                  bool // some value has spaces around it
	nonFinite               bool // some value is NaN or infinity
	fullWidth               bool // some value has characters of fullWidth
	// unquoted reports that JSON numbers stand among the strings.
	unquoted bool
	// abandoned reports that the column is ordinary text.
	abandoned bool
}

// fullWidth has the East Asian forms of digits and their punctuation.
const fullWidth = "，－．／０１２３４５６７８９："

func narrow(r rune) rune {
	if strings.ContainsRune(fullWidth, r) {
		return r - '０' + '0'
	}
	return r
}

type spelling struct {
	example string
	count   int
}

func (s *spellings) add(value []byte) {
	if s.abandoned {
		return
	}
	text := bytes.TrimSpace(value)
	s.padded = s.padded || len(text) < len(value)
	if len(text) <= maxSpellingBytes && bytes.IndexByte(text, fullWidth[0]) >= 0 && bytes.ContainsAny(text, fullWidth) {
		s.fullWidth = true
		text = bytes.Map(narrow, text)
	}
	if len(text) <= len("-infinity") {
		word := strings.ToLower(strings.TrimLeft(string(text), "+-"))
		s.nonFinite = s.nonFinite || word == "nan" || word == "inf" || word == "infinity"
		if len(text) == 0 || slices.Contains(nullMarkers, string(text)) {
			s.missing++
			return
		}
	}
	s.values++
	if !s.addExample(text, 1) {
		s.others++
	}
	if s.values >= probedValues && 2*s.others > s.values || len(s.byPattern) > maxSpellings {
		*s = spellings{abandoned: true}
	}
}

// addExample reports whether text resembles a number or a date, and counts it if so.
func (s *spellings) addExample(text []byte, count int) bool {
	if len(text) > maxSpellingBytes || !bytes.ContainsAny(text, "0123456789") {
		return false
	}
	pattern := appendPattern(make([]byte, 0, 2*maxSpellingBytes), text)
	if known := s.byPattern[string(pattern)]; known != nil {
		known.count += count
		return true
	}
	if !amountPattern().Match(text) && !datePattern().Match(text) {
		return false
	}
	if s.byPattern == nil {
		s.byPattern = map[string]*spelling{}
	}
	s.byPattern[string(pattern)] = &spelling{string(text), count}
	return true
}

// appendPattern appends text with its digits replaced. It keeps a leading zero, and whether each of the
// first three numbers could be a month or a day.
func appendPattern(pattern, text []byte) []byte {
	numbers, value := 0, 0
	for i, b := range text {
		if b-'0' > 9 {
			pattern = append(pattern, b)
			continue
		}
		value = min(10*value+int(b-'0'), 100)
		class := 0
		if numbers < 3 {
			class, _ = slices.BinarySearch([]int{0, 12, 28, 31}, value)
		}
		if i+1 < len(text) && text[i+1]-'0' <= 9 {
			class = min(class, 1)
		} else {
			numbers++
			value = 0
		}
		pattern = append(pattern, '0'+byte(class))
	}
	return pattern
}

// addUnquoted adds the other scalars of a JSON column that also has strings.
func (s *spellings) addUnquoted(column *shape) {
	s.values += column.numbers + column.booleans
	s.others += column.booleans
	s.unquoted = column.numbers > 0 && column.arrays+column.objects == 0
	if s.unquoted && column.fractions {
		s.addExample([]byte("0.5"), column.numbers)
	} else if s.unquoted {
		s.addExample([]byte("0"), column.numbers)
	}
}

// merge adds the values of another file.
func (s *spellings) merge(other spellings) {
	s.values += other.values
	s.others += other.others
	s.missing += other.missing
	s.padded = s.padded || other.padded
	s.nonFinite = s.nonFinite || other.nonFinite
	s.fullWidth = s.fullWidth || other.fullWidth
	s.abandoned = s.abandoned || other.abandoned
	for _, one := range other.byPattern {
		s.addExample([]byte(one.example), one.count)
	}
}

// examples returns the spellings, the most frequent first.
func (s *spellings) examples() []*spelling {
	return slices.SortedFunc(maps.Values(s.byPattern), func(a, b *spelling) int {
		return cmp.Or(b.count-a.count, strings.Compare(a.example, b.example))
	})
}

// A conversion is one way to read a column of text.
type conversion struct {
	reason     string // why the column is text
	expression string // empty if any would misread some values
	covered    int    // how many values it reads
}

// explain describes why a column that resembles numbers or dates is text, and how SQL converts it. It
// returns "" for any other column. csv is nil for JSON.
func (s *spellings) explain(column string, csv *csvPlan) string {
	if s.abandoned || len(s.byPattern) == 0 {
		return ""
	}
	if s.padded {
		column = "trim(" + column + ")"
	}
	if s.fullWidth {
		column = "translate(" + column + ", '" + fullWidth + "', '" + strings.Map(narrow, fullWidth) + "')"
	}
	ambiguity := "day and month could be in either order"
	best := s.best(s.dateConversions(column))
	if best == nil {
		ambiguity = "its separator could mark thousands or decimals"
		best = s.best(s.numberConversions(column, csv))
	}
	if best == nil {
		return ""
	}
	reason := best[0].reason
	if best[0].expression == "" {
		return reason
	}
	var expressions []string
	for _, c := range best {
		if !slices.Contains(expressions, c.expression) {
			expressions = append(expressions, c.expression)
		}
	}
	if len(expressions) > 1 {
		reason = ambiguity
		if strings.Contains(expressions[len(expressions)-1], "'%y") {
			reason = "its two-digit years could come first or last"
		}
	}
	if best[0].covered < s.values {
		reason += "; some values cannot be converted and become null"
	}
	return reason + "; use " + strings.Join(expressions, " or ")
}

// best returns the conversions that read the most values, or nil if that is less than half of them.
func (s *spellings) best(all []conversion) (best []conversion) {
	most := (s.values + 1) / 2
	for _, c := range all {
		most = max(most, c.covered)
	}
	for _, c := range all {
		if c.covered == most {
			best = append(best, c)
		}
	}
	return best
}

// readsAll reports whether a conversion can be strict. An unexpected value beyond the sample is then
// reported instead of becoming null.
func (s *spellings) readsAll(covered int) bool { return covered == s.values && s.missing == 0 }
