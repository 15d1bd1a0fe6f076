// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"errors"
	"slices"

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
	r.Text = slices.Grow(r.Text, len(s))[:at+len(s)]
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
		r.Text = slices.Grow(r.Text[:at], 2*cap(r.Text))
	}
}
