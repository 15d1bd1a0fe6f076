// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/loop"
)

// MaxLikeBytes is the length of the longest pattern of Like.
const MaxLikeBytes = 4096

// LikeTooLong is the defect of a longer pattern.
var LikeTooLong = &Defect{Text: "the pattern is longer than 4,096 bytes"}

// Like reports whether all of s matches an SQL pattern.
func Like(r *Row, s, pattern []byte) bool { return like(r, s, pattern, false) }

// LikeFolded is Like under simple case folding.
func LikeFolded(r *Row, s, pattern []byte) bool { return like(r, s, pattern, true) }

// like backtracks to the last % only, which can match whatever an earlier one could. That is fastest
// for usual patterns but can take len(s) * len(p) steps, so after a linear number of steps it starts
// again with an automaton.
func like(r *Row, s, p []byte, fold bool) bool {
	if len(p) > MaxLikeBytes {
		r.Defect = LikeTooLong
		return false
	}
	var againS, againP []byte
	text, pattern := s, p
	for steps := 2*len(s) + 4*len(p) + 256; len(s) > 0; steps-- {
		if steps == 0 {
			if r.like == nil || r.like.pattern != string(pattern) || r.like.fold != fold {
				r.like = newLikeAutomaton(string(pattern), fold)
			}
			return r.like.match(r, text)
		}
		if len(p) > 0 && p[0] == '%' {
			if p = p[1:]; len(p) == 0 {
				return true
			}
			againS, againP = s, p
			continue
		}
		if n, m := likeOne(s, p, fold); n > 0 {
			s, p = s[n:], p[m:]
			continue
		}
		if againP == nil {
			return false
		}
		againS = skipTo(againS[offset(againS, 1):], againP[0], fold)
		s, p = againS, againP
	}
	return len(bytes.TrimLeft(p, "%")) == 0
}

// likeOne gives the bytes of the first character of s and of the element of p that takes it, or zeros.
func likeOne(s, p []byte, fold bool) (n, m int) {
	if len(p) == 0 {
		return 0, 0
	}
	escape := int(loop.Bit(p[0] == '\\' && len(p) > 1))
	have, n := utf8.DecodeRune(s)
	want, m := utf8.DecodeRune(p[escape:])
	if have == want || p[0] == '_' || fold && bytes.EqualFold(s[:n], p[escape:escape+m]) {
		return n, escape + m
	}
	return 0, 0
}

// skipTo passes characters at which a pattern that begins with the byte first cannot match.
func skipTo(s []byte, first byte, fold bool) []byte {
	switch {
	case first == '_' || first == '\\':
	case !fold:
		if at := bytes.IndexByte(s, first); at >= 0 {
			return s[at:]
		}
		return nil
	case first < utf8.RuneSelf:
		for len(s) > 0 && s[0] < utf8.RuneSelf && s[0]|0x20 != first|0x20 {
			s = s[1:]
		}
	}
	return s
}
