// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/loop"
)

const maxLikeBytes = 4096

var likeTooLong = &Defect{false, "the pattern is longer than 4,096 bytes"}

// Like says whether all of s fits a pattern of SQL.
func Like(r *Row, s, pattern []byte) bool { return like(r, s, pattern, false) }

// LikeFolded is Like under simple case folding.
func LikeFolded(r *Row, s, pattern []byte) bool { return like(r, s, pattern, true) }

// like returns only to the last %, which can take whatever an earlier one could: at most len(s) * len(p) steps.
func like(r *Row, s, p []byte, fold bool) bool {
	if len(p) > maxLikeBytes {
		r.Defect = likeTooLong
		return false
	}
	var againS, againP []byte
	for len(s) > 0 {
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
