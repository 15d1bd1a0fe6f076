// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"

	"github.com/nervix-go/nervix/host/expr/loop"
)

func mark(dst []byte, i int, holds bool) {
	if holds {
		dst[i>>3] |= 1 << (i & 7)
	}
}

// StartsWith sets the bits of the texts that begin with their t.
func StartsWith(dst []byte, s, t Texts) {
	for i := range max(s.Len(), t.Len()) {
		mark(dst, i, bytes.HasPrefix(s.At(i), t.At(i)))
	}
}

// EndsWith sets the bits of the texts that end with their t.
func EndsWith(dst []byte, s, t Texts) {
	for i := range max(s.Len(), t.Len()) {
		mark(dst, i, bytes.HasSuffix(s.At(i), t.At(i)))
	}
}

// Contains sets the bits of the texts that hold their t.
func Contains(dst []byte, s, t Texts) {
	if t.Len() == 1 && len(t.At(0)) > 0 {
		findAll(dst, &s, t.At(0))
		return
	}
	for i := range max(s.Len(), t.Len()) {
		mark(dst, i, bytes.Contains(s.At(i), t.At(i)))
	}
}

// findAll searches the contiguous text of all rows at once. A hit that reaches into the next row is none; every later hit that begins in
// the same row would reach over as well, so the search goes on at the next row after any hit.
func findAll(dst []byte, a *Texts, needle []byte) {
	f := loop.NewFinder(needle)
	offs := a.Offsets
	text := a.Data[:offs[a.Len()]]
	row := 0
	for pos := int(offs[0]); pos < len(text); pos = int(offs[row+1]) {
		if pos = f.Next(text, pos); pos < 0 {
			return
		}
		for int(offs[row+1]) <= pos {
			row++
		}
		if pos+len(needle) <= int(offs[row+1]) {
			mark(dst, row, true)
		}
	}
}
