// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"errors"
	"slices"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"
	"golang.org/x/text/transform"

	"github.com/nervix-go/nervix/host/expr/loop"
)

// LowerASCII maps src to dst if it is all ASCII, and says so.
func LowerASCII(dst, src []byte) bool { return loop.MapASCII(dst, src, false) }

// UpperASCII maps src to dst if it is all ASCII, and says so.
func UpperASCII(dst, src []byte) bool { return loop.MapASCII(dst, src, true) }

// Lower appends s by the full mapping of Unicode.
func Lower(r *Row, s []byte) { r.changeCase(s, false) }

// Upper appends s by the full mapping of Unicode.
func Upper(r *Row, s []byte) { r.changeCase(s, true) }

func (r *Row) changeCase(s []byte, up bool) {
	at := len(r.Text)
	r.Grow(len(s))
	r.Text = r.Text[:at+len(s)]
	if loop.MapASCII(r.Text[at:], s, up) {
		return
	}
	if r.upper == nil {
		r.upper, r.lower = new(cases.Upper(language.Und)), new(cases.Lower(language.Und))
	}
	caser := r.lower
	if up {
		caser = r.upper
	}
	for { // in one piece, because a final sigma depends on what surrounds it
		caser.Reset()
		n, _, err := caser.Transform(r.Text[at:cap(r.Text)], s, true)
		if !errors.Is(err, transform.ErrShortDst) {
			r.Text = r.Text[:at+n]
			return
		}
		r.Text = r.Text[:at]
		if !r.Fits(n) {
			return
		}
		r.Grow(cap(r.Text) - at + len(s)/2 + 1)
	}
}

// Initcap appends s with each word in lower case but for its first character. A word is letters and digits with their accents.
func Initcap(r *Row, s []byte) {
	for r.Defect == nil {
		at := bytes.IndexFunc(s, alphanumeric)
		if at < 0 {
			r.Write(s)
			return
		}
		r.Write(s[:at])
		word := s[at:]
		if end := bytes.IndexFunc(word, func(c rune) bool { return !alphanumeric(c) && !unicode.IsMark(c) }); end >= 0 {
			word = word[:end]
		}
		r.capitalize(word)
		s = s[at+len(word):]
	}
}

func alphanumeric(c rune) bool { return unicode.IsLetter(c) || unicode.IsNumber(c) }

// capitalize lowers the word as a whole, for the sake of a final sigma, and then drops what became of its first character.
func (r *Row) capitalize(word []byte) {
	first := word[:offset(word, 1)]
	Upper(r, first)
	from := len(r.Text)
	Lower(r, first)
	to := len(r.Text)
	r.Text = r.Text[:from]
	Lower(r, word)
	if r.Defect == nil {
		r.Text = slices.Delete(r.Text, from, to)
	}
}
