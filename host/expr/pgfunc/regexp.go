// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"math"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// A search cannot be interrupted, so the product of the sizes of its text and its pattern is bounded.
const maxSearchSteps = 1 << 26

var (
	errSearch   = invalid("the text is too long for this regular expression")
	errGroups   = invalid("groups cannot be extracted if the match can be divided among them in several ways")
	errLazy     = invalid("a quantifier such as *? is not supported together with *, | or a repeated group")
	errBoundary = invalid("boundaries of words are supported only in ASCII text")
	errPosition = invalid("a position, occurrence or option of the search is out of range")
)

// A searcher finds the matches of a pattern. As in POSIX, it prefers the longest, unless that is lazy.
type searcher struct {
	*pattern
	instructions int
	preferred    program
	// opposite is set for an ambiguous pattern, unless its groups can never be trusted. It makes the other
	// choice at each quantifier and alternative. If that gives the same groups, any rule of choice does.
	opposite *program
}

// A program has the pattern in its first group. resumed also takes the character before the start of a
// search, because anchors depend on that.
type program struct{ initial, resumed *regexp.Regexp }

func newProgram(pattern string, longest bool) (p program, err error) {
	p.initial, err = regexp.Compile("(" + pattern + ")")
	if err == nil {
		p.resumed, err = regexp.Compile("(?s:.)(" + pattern + ")")
	}
	if err != nil {
		return p, errPattern
	}
	if longest {
		p.initial.Longest()
		p.resumed.Longest()
	}
	return p, nil
}

// find returns the bounds of the first match at or after an offset, and those of its groups, or nil.
func (p program) find(text string, offset int) []int {
	re := p.initial
	if offset > 0 {
		_, size := utf8.DecodeLastRuneInString(text[:offset])
		re, offset = p.resumed, offset-size
	}
	bounds := re.FindStringSubmatchIndex(text[offset:])
	if bounds == nil {
		return nil
	}
	for i := range bounds {
		if bounds[i] >= 0 {
			bounds[i] += offset
		}
	}
	return bounds[2:]
}

func newSearcher(source, flags string) (*searcher, error) {
	p, err := translatePattern(source, flags)
	if err != nil {
		return nil, err
	}
	checked := builtin.CompileConstant([]byte(p.translated))
	if checked.Defect() != nil {
		return nil, errPattern
	}
	s := &searcher{pattern: p, instructions: checked.Instructions() + 1}
	s.preferred, err = newProgram(p.translated, !p.lazy)
	if err != nil || !p.ambiguous || s.preferred.initial.NumSubexp() == 1 {
		return s, err
	}
	tree, _ := syntax.Parse(p.translated, syntax.Perl) // it has compiled
	if reverseChoices(tree) {
		s.opposite = new(program)
		*s.opposite, err = newProgram(tree.String(), true)
	}
	return s, err
}

// reverseChoices reverses the preferences of a pattern in place. It fails for a repetition whose groups
// RE2 and PostgreSQL set differently: those that can be empty or left over from an earlier round.
func reverseChoices(re *syntax.Regexp) (ok bool) {
	switch re.Op {
	case syntax.OpAlternate:
		slices.Reverse(re.Sub)
	case syntax.OpQuest:
		re.Flags ^= syntax.NonGreedy
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		re.Flags ^= syntax.NonGreedy
		if body := re.Sub[0]; body.MaxCap() > 0 && (body.MaxCap() != body.Cap || canBeEmpty(body)) {
			return false
		}
	default:
	}
	return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !reverseChoices(sub) })
}

func canBeEmpty(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral, syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return false
	case syntax.OpAlternate, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, canBeEmpty)
	case syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !canBeEmpty(sub) })
	case syntax.OpRepeat:
		return re.Min == 0 || canBeEmpty(re.Sub[0])
	default:
		return true
	}
}

// A match has the bounds in a text of itself and of each group. exact means that the latter are PostgreSQL's.
type match struct {
	text   string
	bounds []int
	exact  bool
}

// group returns nil for one that does not exist or took no part. Group 0 is the whole match.
func (m match) group(n int) *string {
	if n >= len(m.bounds)/2 || m.bounds[2*n] < 0 {
		return nil
	}
	return new(m.text[m.bounds[2*n]:m.bounds[2*n+1]])
}

// groups returns the match itself if there are none.
func (m match) groups() (groups []*string, _ error) {
	if !m.exact {
		return nil, errGroups
	}
	count := len(m.bounds) / 2
	for n := min(1, count-1); n < count; n++ {
		groups = append(groups, m.group(n))
	}
	return groups, nil
}

const allMatches = math.MaxInt32

// search returns up to limit matches of the second argument in the first, from a character that counts from 1.
func (c *Call) search(flags string, start, limit int64) (matches []match, err error) {
	if c.searcher == nil || c.searcher.source != c.Args[1] || c.searcher.flags != flags {
		s, err := newSearcher(c.Args[1], flags)
		if err != nil {
			return nil, err
		}
		c.searcher = s
	}
	s, text := c.searcher, c.Args[0]
	length, steps := utf8.RuneCountInString(text), (len(text)+1)*s.instructions
	switch {
	case start < 1 || limit < 1:
		return nil, errPosition
	case s.lazy && (s.greedy || s.ambiguous):
		return nil, errLazy
	case s.hasBoundary && length < len(text):
		return nil, errBoundary
	case steps > maxSearchSteps:
		return nil, errSearch
	case start > int64(length)+1:
		return nil, nil
	}
	c.Spend(steps)

	// Each search can read the rest of the text, so their number is bounded too.
	skipped, _ := cutCharacters(text, start-1)
	for offset := len(skipped); offset <= len(text) && int64(len(matches)) < limit; {
		m := match{text: text, bounds: s.preferred.find(text, offset)}
		if m.bounds == nil {
			break
		}
		if len(matches) > 4*maxSearchSteps/steps {
			return nil, errSearch
		}
		m.exact = !s.ambiguous || len(m.bounds) == 2 ||
			s.opposite != nil && slices.Equal(m.bounds, s.opposite.find(text, offset))
		matches = append(matches, m)
		offset = m.bounds[1]
		if m.bounds[0] == offset { // an empty match would be found again
			_, size := utf8.DecodeRuneInString(text[offset:])
			offset += max(size, 1)
		}
	}
	return matches, nil
}

// cutGlobal removes the flag g, and returns the number of matches that the flags ask for.
func cutGlobal(flags string) (_ string, limit int64) {
	if strings.Contains(flags, "g") {
		return strings.ReplaceAll(flags, "g", ""), allMatches
	}
	return flags, 1
}

func regexpMatch(c *Call) ([]*string, error) {
	matches, err := c.search(c.Args[2], 1, 1)
	if len(matches) == 0 {
		return nil, cmp.Or(err, errNull)
	}
	return matches[0].groups()
}

// regexpMatches returns the text of an array for each match.
func regexpMatches(c *Call) (arrays []*string, _ error) {
	flags, limit := cutGlobal(c.Args[2])
	matches, err := c.search(flags, 1, limit)
	for _, m := range matches {
		groups, err := m.groups()
		if err != nil {
			return nil, err
		}
		elements := slices.Repeat([]string{"NULL"}, len(groups))
		for i, group := range groups {
			if group != nil {
				elements[i] = `"` + arrayEscapes.Replace(*group) + `"`
			}
		}
		arrays = append(arrays, new("{"+strings.Join(elements, ",")+"}"))
	}
	return arrays, err
}

func regexpCount(c *Call) (string, error) {
	matches, err := c.search(c.Args[3], c.Ints[2], allMatches)
	return strconv.Itoa(len(matches)), err
}

// findGroup returns the bounds of a group, or nil. The third and fourth arguments are the start and the
// number of the match.
func (c *Call) findGroup(flags string, group int64) (bounds []int, _ error) {
	matches, err := c.search(flags, c.Ints[2], c.Ints[3])
	switch {
	case err != nil || group < 0:
		return nil, cmp.Or(err, errPosition)
	case int64(len(matches)) < c.Ints[3]:
		return nil, nil
	}
	switch m := matches[len(matches)-1]; {
	case group == 0, group == 1 && len(m.bounds) == 2:
		return m.bounds[:2], nil
	case !m.exact:
		return nil, errGroups
	case m.group(int(group)) != nil:
		return m.bounds[2*group:][:2], nil
	}
	return nil, nil
}

func regexpSubstring(c *Call) (string, error) {
	bounds, err := c.findGroup(c.Args[4], c.Ints[5])
	if bounds == nil {
		return "", cmp.Or(err, errNull)
	}
	return c.Args[0][bounds[0]:bounds[1]], nil
}

// regexpPosition returns the first character of a group, or the one after it if the fifth argument is 1.
func regexpPosition(c *Call) (string, error) {
	bounds, err := c.findGroup(c.Args[5], c.Ints[6])
	switch side := c.Ints[4]; {
	case side != 0 && side != 1:
		return "", errPosition
	case bounds == nil:
		return "0", err
	default:
		return strconv.Itoa(1 + utf8.RuneCountInString(c.Args[0][:bounds[side]])), nil
	}
}

func regexpSplit(c *Call) ([]*string, error) {
	text, end := c.Args[0], 0
	matches, err := c.search(c.Args[2], 1, allMatches)
	var parts []string
	for _, m := range matches {
		if m.bounds[0] < len(text) && m.bounds[1] > end { // an empty match at either end separates nothing
			parts = append(parts, text[end:m.bounds[0]])
			end = m.bounds[1]
		}
	}
	return listOf(append(parts, text[end:])), err
}

func regexpReplace(c *Call) (string, error) {
	flags, limit := cutGlobal(c.Args[3])
	matches, err := c.search(flags, 1, limit)
	if err != nil {
		return "", err
	}
	return c.replace(matches)
}

// regexpReplaceNth replaces the match with a number, or all of them for 0.
func regexpReplaceNth(c *Call) (string, error) {
	flags, _ := cutGlobal(c.Args[5])
	matches, err := c.search(flags, c.Ints[3], cmp.Or(c.Ints[4], allMatches))
	if err != nil {
		return "", err
	}
	return c.replace(matches[min(max(c.Ints[4]-1, 0), int64(len(matches))):])
}

// replace writes the first argument up to its last match, and returns the rest.
func (c *Call) replace(matches []match) (string, error) {
	text, end := c.Args[0], 0
	for _, m := range matches {
		c.Write([]byte(text[end:m.bounds[0]]))
		if err := c.writeReplacement(m); err != nil || c.Defect != nil {
			return "", err
		}
		end = m.bounds[1]
	}
	return text[end:], nil
}

// writeReplacement writes the third argument, in which \1 to \9 are groups and \& is the match.
func (c *Call) writeReplacement(m match) error {
	c.Spend(len(c.Args[2]))
	for rest := c.Args[2]; rest != ""; {
		group := -1
		if len(rest) > 1 && rest[0] == '\\' {
			group = strings.IndexByte("&123456789", rest[1])
		}
		piece, length := "", 2
		switch {
		case strings.HasPrefix(rest, `\\`):
			piece = `\`
		case group < 0:
			piece, length = rest[:1], 1
		case group > 0 && !m.exact:
			return errGroups
		default:
			piece = *cmp.Or(m.group(group), new(""))
		}
		c.Write([]byte(piece))
		rest = rest[length:]
	}
	return nil
}
