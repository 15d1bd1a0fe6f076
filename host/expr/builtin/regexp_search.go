// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"io"
	"slices"
	"unicode/utf8"
)

const (
	// maxDirectSteps is the worst case up to which package regexp gets a whole text. That is fastest, but
	// cannot be interrupted.
	maxDirectSteps = 64 * pollSteps
	// maxDirectBytes is the worst case up to which it may build a result, which is not charged.
	maxDirectBytes = 256 << 10
)

// meteredReader feeds a text to a search, and spends the steps of each character.
type meteredReader struct {
	row   *Row
	rest  []byte
	steps int
}

// ReadRune implements io.RuneReader.
func (m *meteredReader) ReadRune() (c rune, size int, _ error) {
	if len(m.rest) == 0 {
		return 0, 0, io.EOF
	}
	m.row.Spend(m.steps)
	c, size = utf8.DecodeRune(m.rest)
	m.rest = m.rest[size:]
	return c, size, nil
}

// Matches reports whether the pattern matches anywhere.
func Matches(r *Row, s, pattern []byte) bool {
	p := r.compiled(pattern)
	if p == nil {
		return false
	}
	if steps := (len(s) + 1) * p.instructions; steps <= maxDirectSteps {
		r.Spend(steps)
		return p.re.Match(s)
	}
	return p.re.MatchReader(&meteredReader{r, s, p.instructions})
}

// capturing is compiled for a search that records groups. Each thread of such a search has its own copy
// of their positions, so its memory grows with the square of the pattern.
func (r *Row) capturing(pattern []byte) *Pattern {
	p := r.compiled(pattern)
	if p == nil {
		return nil
	}
	if size := 16 * p.Groups() * p.instructions; size > r.searchBytes {
		r.charge(size - r.searchBytes)
		r.searchBytes = size
	}
	return p
}

// captureSteps is Pattern.instructions for a search that records groups.
func (p *Pattern) captureSteps() int { return p.instructions * (1 + len(p.groups)/16) }

// find returns the positions of the first match and its groups, or nil.
func (r *Row) find(p *Pattern, s []byte) []int {
	if steps := (len(s) + 1) * p.captureSteps(); steps <= maxDirectSteps {
		r.Spend(steps)
		return p.re.FindSubmatchIndex(s)
	}
	return p.re.FindReaderSubmatchIndex(&meteredReader{r, s, p.captureSteps()})
}

// FirstMatch appends the first match.
func FirstMatch(r *Row, s, pattern []byte) { Group(r, s, pattern, 0) }

// Group appends a group of the first match.
func Group(r *Row, s, pattern []byte, group int64) {
	p := r.capturing(pattern)
	if p == nil {
		return
	}
	if at := r.find(p, s); group < 0 || group >= int64(len(at)/2) || at[2*group] < 0 {
		r.Defect = Null
	} else {
		r.Write(s[at[2*group]:at[2*group+1]])
	}
}

// ReplaceMatches appends s with all matches replaced by a template.
func ReplaceMatches(r *Row, s, pattern, template []byte) {
	p := r.capturing(pattern)
	if p == nil {
		return
	}
	// There can be a match at every position, and each search can read the rest of the text.
	places := len(s) + 1
	if places*(len(template)+1) <= maxDirectBytes && places*places/2 <= maxDirectSteps/p.captureSteps() {
		r.Spend(places * places / 2 * p.captureSteps())
		r.Write(p.re.ReplaceAll(s, template))
		return
	}
	r.replaceEach(p, s, pattern, template)
}

// replaceEach has the result of Regexp.ReplaceAll, but can stop within a search and when the row is full.
func (r *Row) replaceEach(p *Pattern, s, pattern, template []byte) {
	var shifted *Pattern
	if p.looksBehind && !p.anchored {
		shifted = r.afterAnyCharacter(pattern)
	}
	copied := 0 // the end of the last match
	for from := 0; from <= len(s) && r.Defect == nil && (from == 0 || !p.anchored); {
		base, match := r.findFrom(p, shifted, s, from)
		if match == nil {
			break
		}
		start, end := base+match[0], base+match[1]
		r.Write(s[copied:start])
		if from == 0 || end > copied { // an empty match directly after another does not count
			r.expand(p, template, s[base:], match)
		}
		copied = end
		_, size := utf8.DecodeRune(s[from:])
		from = max(end, from+size, from+1)
	}
	r.Write(s[copied:])
}

// A Search finds the matches of a pattern in one text.
type Search struct {
	row              *Row
	text, source     []byte
	pattern, shifted *Pattern
}

// NewSearch prepares a search. It fails the row if the pattern is invalid.
func (r *Row) NewSearch(text, pattern []byte) Search {
	return Search{row: r, text: text, source: pattern, pattern: r.capturing(pattern)}
}

// From returns the offsets of the first match at or after an offset, followed by those of its groups. It
// returns nil if there is none, or if the row has failed.
func (s *Search) From(offset int) []int {
	if s.row.Defect != nil || offset > len(s.text) || offset > 0 && s.pattern.anchored {
		return nil
	}
	if offset > 0 && s.pattern.looksBehind && s.shifted == nil {
		s.shifted = s.row.afterAnyCharacter(s.source)
		return s.From(offset)
	}
	base, match := s.row.findFrom(s.pattern, s.shifted, s.text, offset)
	for i := range match {
		if match[i] >= 0 {
			match[i] += base
		}
	}
	return match
}

// afterAnyCharacter returns a pattern that matches one character and then the given one. Package regexp
// cannot start in the middle of a text, so this is how ^ and \b get to see the preceding character.
func (r *Row) afterAnyCharacter(pattern []byte) *Pattern {
	open := slices.Concat([]byte("(?s:.)(?:"), pattern)
	p := r.cached(append(open, ')'))
	if p.defect != nil { // the pattern may end within \Q
		p = r.cached(append(open, `\E)`...))
	}
	if p.defect != nil {
		r.Defect = patternTooLarge
	}
	return p
}

// findFrom returns the first match at or after from, with positions in s[base:]. shifted is the result of
// afterAnyCharacter, or nil if p needs none.
func (r *Row) findFrom(p, shifted *Pattern, s []byte, from int) (base int, match []int) {
	if shifted == nil || from == 0 {
		return from, r.find(p, s[from:])
	}
	_, size := utf8.DecodeLastRune(s[:from])
	base = from - size
	match = r.find(shifted, s[base:])
	if match != nil {
		_, size = utf8.DecodeRune(s[base+match[0]:])
		match[0] += size
	}
	return base, match
}

// expand appends a template for one match. It takes one reference at a time, because each can insert the
// whole match.
func (r *Row) expand(p *Pattern, template, s []byte, match []int) {
	for len(template) > 0 && r.Fits(0) {
		end := 1
		if bytes.HasPrefix(template, []byte("$$")) {
			end = 2
		}
		literal, _, _ := bytes.Cut(template[end:], []byte("$"))
		end += len(literal)
		r.Spend(end + len(match))
		if template[0] == '$' {
			r.Grow(end + match[1] - match[0])
			r.Text = p.re.Expand(r.Text, template[:end], s, match)
		} else {
			r.Write(template[:end])
		}
		template = template[end:]
	}
}
