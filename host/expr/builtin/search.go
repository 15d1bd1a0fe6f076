// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"bytes"
	"math/bits"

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
	if t.Len() == 1 && len(t.At(0)) > 0 && len(t.At(0)) <= longNeedle {
		findAll(dst, &s, t.At(0))
		return
	}
	for i := range max(s.Len(), t.Len()) {
		mark(dst, i, index(s.At(i), t.At(i)) >= 0)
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

// longNeedle is the length above which a search must not compare the needle at every candidate position,
// as bytes.Index does. In periodic text, that takes time in proportion to the product of the lengths.
const longNeedle = 512

// index is bytes.Index in linear time.
func index(s, needle []byte) int {
	if len(needle) > longNeedle {
		return indexByHash(s, needle)
	}
	return bytes.Index(s, needle)
}

// count is bytes.Count in linear time.
func count(s, needle []byte) (n int) {
	if len(needle) <= longNeedle {
		return bytes.Count(s, needle)
	}
	for at := index(s, needle); at >= 0; at = index(s, needle) {
		s = s[at+len(needle):]
		n++
	}
	return n
}

// indexByHash is the Rabin-Karp search, with a polynomial hash modulo a Mersenne prime.
func indexByHash(s, needle []byte) int {
	const prime, base = 1<<61 - 1, 0x1b873593cc9e2d51
	multiplyAdd := func(a, b, c uint64) uint64 {
		high, low := bits.Mul64(a, b)
		return (high<<3 + low>>61 + low&prime + c) % prime
	}
	n := len(needle)
	if n > len(s) {
		return -1
	}
	wanted, window, power := uint64(0), uint64(0), uint64(1)
	for i, c := range needle {
		wanted = multiplyAdd(wanted, base, uint64(c))
		window = multiplyAdd(window, base, uint64(s[i]))
		power = multiplyAdd(power, base, 0)
	}
	for at := 0; ; at++ {
		if window == wanted && bytes.Equal(s[at:at+n], needle) {
			return at
		}
		if at+n == len(s) {
			return -1
		}
		window = multiplyAdd(window, base, multiplyAdd(prime-power, uint64(s[at]), uint64(s[at+n])))
	}
}
