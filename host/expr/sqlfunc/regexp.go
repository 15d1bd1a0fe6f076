// SPDX-License-Identifier: Apache-2.0

package sqlfunc

import (
	"bytes"
	"regexp/syntax"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

var noSuchGroup = &builtin.Defect{Text: "the pattern has no group with this number"}

// RegexpEscape writes a pattern that matches s literally.
func RegexpEscape(r *builtin.Row, s []byte) {
	for _, c := range s {
		switch {
		case c == 0:
			r.Write([]byte(`\x00`))
		case c >= utf8.RuneSelf, syntax.IsWordChar(rune(c)):
			r.Write([]byte{c})
		default:
			r.Write([]byte{'\\', c})
		}
	}
}

// groupText returns a group of a match in s. ok is false if there is none, or it took no part in the match.
func groupText(s []byte, match []int, group int64) (_ []byte, ok bool) {
	if group < 0 || group >= int64(len(match)/2) || match[2*group] < 0 {
		return nil, false
	}
	return s[match[2*group]:match[2*group+1]], true
}

// RegexpExtract returns a function that writes a group of the first match. Without a match, it writes s if
// keep is set, and otherwise nothing.
func RegexpExtract(keep bool) func(r *builtin.Row, s, pattern []byte, group int64) {
	return func(r *builtin.Row, s, pattern []byte, group int64) {
		search := r.NewSearch(s, pattern)
		match := search.From(0)
		text, _ := groupText(s, match, group)
		if keep && group >= int64(len(match)/2) {
			text = s
		}
		r.Write(text)
	}
}

// afterCharacter returns the offset that follows the character at an offset. It is past the end for len(s).
func afterCharacter(s []byte, offset int) int {
	_, size := utf8.DecodeRune(s[offset:])
	return offset + max(size, 1)
}

// RegexpExtractAll adds a group of each match as an item.
func RegexpExtractAll(r *builtin.Row, s, pattern []byte, group int64) {
	search := r.NewSearch(s, pattern)
	for from := 0; group >= 0; {
		match := search.From(from)
		if match == nil {
			return
		}
		if group >= int64(len(match)/2) {
			r.Defect = noSuchGroup
		}
		text, matched := groupText(s, match, group)
		addItem(r, text)
		if !matched {
			r.Ends[len(r.Ends)-1] = builtin.NullItem
		}
		from = max(match[1], afterCharacter(s, match[0]))
	}
}

// RegexpSplit adds the parts between matches as items.
func RegexpSplit(r *builtin.Row, s, pattern []byte) {
	if len(pattern) == 0 {
		Split(r, s, nil)
		return
	}
	search := r.NewSearch(s, pattern)
	from := 0
	for from < len(s) {
		match := search.From(from)
		if match == nil {
			break
		}
		start, end := match[0], match[1]
		if end == from { // an empty match separates the next character from those after it
			start = afterCharacter(s, from)
			end = start
			if end == len(s) {
				break
			}
		}
		addItem(r, s[from:start])
		from = end
	}
	r.Item(s[from:])
}

// RegexpReplace returns a function that replaces the first match, or all. \1 in the replacement is a group.
func RegexpReplace(all bool) func(r *builtin.Row, s, pattern, replacement []byte) {
	return func(r *builtin.Row, s, pattern, replacement []byte) {
		search := r.NewSearch(s, pattern)
		copied := 0 // the end of the last match
		for from := 0; all || from == 0; {
			match := search.From(from)
			if match == nil {
				break
			}
			r.Write(s[copied:match[0]])
			if from == 0 || match[1] > copied { // an empty match directly after another does not count
				expandGroups(r, replacement, s, match)
			}
			copied = match[1]
			from = max(copied, afterCharacter(s, from))
		}
		r.Write(s[copied:])
	}
}

// expandGroups writes the replacement of one match. A backslash that escapes nothing stands for itself.
func expandGroups(r *builtin.Row, replacement, s []byte, match []int) {
	r.Spend(len(replacement))
	backslash := []byte{'\\'}
	for {
		literal, rest, found := bytes.Cut(replacement, backslash)
		r.Write(literal)
		switch {
		case !found:
			return
		case len(rest) > 0 && isDigit(rest[0]):
			text, _ := groupText(s, match, int64(rest[0]-'0'))
			r.Write(text)
			replacement = rest[1:]
		default:
			r.Write(backslash)
			replacement = bytes.TrimPrefix(rest, backslash)
		}
	}
}
