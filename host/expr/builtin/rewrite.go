// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"crypto/md5"
	"encoding/hex"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Reverse appends the characters from the last to the first.
func Reverse(r *Row, s []byte) {
	r.Grow(len(s))
	for end := len(s); end > 0; {
		c, n := utf8.DecodeLastRune(s[:end])
		r.Text, end = utf8.AppendRune(r.Text, c), end-n
	}
}

// Normalize appends the canonical composition.
func Normalize(r *Row, s []byte) {
	if norm.NFC.QuickSpan(s) == len(s) {
		r.Write(s)
		return
	}
	// The result can be three times as long as s, so a long text is composed in pieces.
	const pieceBytes = 16 << 10
	for len(s) > 0 && r.Fits(0) {
		end := min(len(s), pieceBytes)
		for end < len(s) && !(utf8.RuneStart(s[end]) && norm.NFC.Properties(s[end:]).BoundaryBefore()) {
			end++
		}
		r.Spend(end)
		r.Grow(3 * end)
		r.Text = norm.NFC.Append(r.Text, s[:end]...)
		s = s[end:]
	}
}

// Repeat appends s n times.
func Repeat(r *Row, s []byte, n int64) {
	size := len(s) * int(min(max(n, 0), types.MaxPayload+1))
	if size == 0 || !r.reserve(size) {
		return
	}
	at := len(r.Text)
	r.Text = r.Text[:at+size]
	loop.Repeat(r.Text[at:], s)
}

// Replace appends s with every from replaced; an empty one stands before each character and at the end.
func Replace(r *Row, s, from, to []byte) {
	if len(to) <= len(from) {
		r.Grow(len(s))
	} else if !r.reserve(len(s) + count(s, from)*(len(to)-len(from))) {
		return
	}
	for at := index(s, from); at >= 0; at = index(s, from) {
		r.Text = append(append(r.Text, s[:at]...), to...)
		if s = s[at+len(from):]; len(s) == 0 {
			return
		}
		if len(from) == 0 {
			n := offset(s, 1)
			r.Text, s = append(r.Text, s[:n]...), s[n:]
		}
	}
	r.Write(s)
}

// alphabet is what Translate made of its last from and to; -1 removes a character.
type alphabet struct {
	from, to string
	ascii    [utf8.RuneSelf]rune
	all      map[rune]rune
}

func (a *alphabet) set(from, to []byte) {
	a.from, a.to, a.all = string(from), string(to), map[rune]rune{}
	for c := range a.ascii {
		a.ascii[c] = rune(c)
	}
	for _, c := range a.from {
		other, n := utf8.DecodeRune(to)
		if to = to[n:]; n == 0 {
			other = -1
		}
		if _, repeated := a.all[c]; !repeated {
			if a.all[c] = other; c < utf8.RuneSelf {
				a.ascii[c] = other
			}
		}
	}
}

// Translate appends s with the characters of from replaced by their counterparts.
func Translate(r *Row, s, from, to []byte) {
	a := &r.alphabet
	if a.all == nil || a.from != string(from) || a.to != string(to) {
		r.Spend(16 * len(from))
		r.charge(max(len(from)+len(to)-len(a.from)-len(a.to), 0))
		a.set(from, to)
	}
	for len(s) > 0 {
		c, n := utf8.DecodeRune(s)
		if s = s[n:]; c < utf8.RuneSelf {
			c = a.ascii[c]
		} else if other, ok := a.all[c]; ok {
			c = other
		}
		if c >= 0 {
			if cap(r.Text)-len(r.Text) < utf8.UTFMax && !r.reserve(utf8.RuneLen(c)) {
				return
			}
			r.Text = utf8.AppendRune(r.Text, c)
		}
	}
}

// PadLeft appends s, filled in front or cut to n characters.
func PadLeft(r *Row, s []byte, n int64, fill []byte) {
	s = s[:offset(s, n)]
	r.pad(n-length(s), fill)
	r.Write(s)
}

// PadRight appends s, filled behind or cut to n characters.
func PadRight(r *Row, s []byte, n int64, fill []byte) {
	s = s[:offset(s, n)]
	r.Write(s)
	r.pad(n-length(s), fill)
}

func (r *Row) pad(n int64, fill []byte) {
	if each := length(fill); each > 0 {
		Repeat(r, fill, n/each)
		r.Write(fill[:offset(fill, n%each)])
	}
}

// MD5 appends the digest in hexadecimal.
func MD5(r *Row, s []byte) {
	sum := md5.Sum(s)
	r.Text = hex.AppendEncode(r.Text, sum[:])
}
