// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"unicode"
	"unicode/utf8"
)

// likeAutomaton matches a LIKE pattern with the shift-and algorithm, in len(pattern)/64 steps per
// character. An element is a literal character or `_`. Bit i of a set stands for the state "the
// first i elements have matched".
type likeAutomaton struct {
	pattern  string
	fold     bool
	elements int
	stay     []uint64          // states followed by %, which survive every character
	any      []uint64          // states entered by _
	literal  map[rune][]uint64 // states entered by a character, including those of any
	active   []uint64
}

func newLikeAutomaton(pattern string, fold bool) *likeAutomaton {
	runes := []rune(pattern)
	newSet := func() []uint64 { return make([]uint64, len(runes)/64+1) }
	a := &likeAutomaton{
		pattern: pattern, fold: fold, stay: newSet(), any: newSet(), active: newSet(), literal: map[rune][]uint64{},
	}
	for i := 0; i < len(runes); i++ {
		set := a.any
		switch c := runes[i]; c {
		case '%':
			set = a.stay
		case '_':
			a.elements++
		default:
			if c == '\\' && i+1 < len(runes) {
				i++
				c = runes[i]
			}
			if set = a.literal[c]; set == nil {
				set = newSet()
				a.literal[c] = set
				for other := unicode.SimpleFold(c); fold && other != c; other = unicode.SimpleFold(other) {
					a.literal[other] = set
				}
			}
			a.elements++
		}
		set[a.elements/64] |= 1 << (a.elements % 64)
	}
	for _, set := range a.literal {
		for w := range set {
			set[w] |= a.any[w]
		}
	}
	return a
}

// size estimates the automaton's memory in bytes.
func (a *likeAutomaton) size() int { return 8 * len(a.any) * len(a.literal) }

func (a *likeAutomaton) match(r *Row, s []byte) bool {
	active, stay := a.active, a.stay[:len(a.active)]
	clear(active)
	active[0] = 1
	for len(s) > 0 {
		r.Spend(len(active))
		c, n := utf8.DecodeRune(s)
		s = s[n:]
		enter, ok := a.literal[c]
		if !ok {
			enter = a.any
		}
		enter = enter[:len(active)]
		var carry uint64
		for w, states := range active {
			active[w], carry = (states<<1|carry)&enter[w]|states&stay[w], states>>63
		}
	}
	return active[a.elements/64]>>(a.elements%64)&1 != 0
}
