// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"slices"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Reverse appends the characters from the last to the first.
func Reverse(r *Row, s []byte) {
	for end := len(s); end > 0; {
		c, n := utf8.DecodeLastRune(s[:end])
		r.Text, end = utf8.AppendRune(r.Text, c), end-n
	}
}

// Normalize appends the canonical composition.
func Normalize(r *Row, s []byte) {
	if norm.NFC.QuickSpan(s) == len(s) {
		r.write(s)
	} else {
		r.Text = norm.NFC.Append(r.Text, s...)
	}
}

// Repeat appends s n times.
func Repeat(r *Row, s []byte, n int64) {
	size := len(s) * int(min(max(n, 0), types.MaxPayload+1))
	if size == 0 || !r.Fits(size) {
		return
	}
	at := len(r.Text)
	r.Text = slices.Grow(r.Text, size)[:at+size]
	loop.Repeat(r.Text[at:], s)
}

// Replace appends s with every from replaced; an empty one stands before each character and at the end.
func Replace(r *Row, s, from, to []byte) {
	if len(to) > len(from) && !r.Fits(len(s)+bytes.Count(s, from)*(len(to)-len(from))) {
		return
	}
	for at := bytes.Index(s, from); at >= 0; at = bytes.Index(s, from) {
		r.Text = append(append(r.Text, s[:at]...), to...)
		if s = s[at+len(from):]; len(s) == 0 {
			return
		}
		if len(from) == 0 {
			n := offset(s, 1)
			r.Text, s = append(r.Text, s[:n]...), s[n:]
		}
	}
	r.write(s)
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
			r.Text = utf8.AppendRune(r.Text, c)
		}
	}
}

// PadLeft appends s, filled in front or cut to n characters.
func PadLeft(r *Row, s []byte, n int64, fill []byte) {
	s = s[:offset(s, n)]
	r.pad(n-length(s), fill)
	r.write(s)
}

// PadRight appends s, filled behind or cut to n characters.
func PadRight(r *Row, s []byte, n int64, fill []byte) {
	s = s[:offset(s, n)]
	r.write(s)
	r.pad(n-length(s), fill)
}

func (r *Row) pad(n int64, fill []byte) {
	if each := length(fill); each > 0 {
		Repeat(r, fill, n/each)
		r.write(fill[:offset(fill, n%each)])
	}
}

// MD5 appends the digest in hexadecimal.
func MD5(r *Row, s []byte) {
	sum := md5.Sum(s)
	r.Text = hex.AppendEncode(r.Text, sum[:])
}
