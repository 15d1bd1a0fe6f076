// SPDX-License-Identifier: Apache-2.0

package origin

import "math/bits"

// Union adds the origins of other to s. Its time depends on the pages of other, not on their rows.
func (s *Set) Union(other *Set) {
	for first, from := range other.pages {
		to := s.open(first)
		for i, word := range &from.words {
			to.words[i] |= word
		}
		s.touch(to)
	}
}

// Intersects reports whether s and other share an origin. Its time depends on the pages of s.
func (s *Set) Intersects(other *Set) bool {
	for first, a := range s.pages {
		b := other.pages[first]
		for i := 0; b != nil && i < len(a.words); i++ {
			if a.words[i]&b.words[i] != 0 {
				return true
			}
		}
	}
	return false
}

// Len returns the number of origins.
func (s *Set) Len() (n int) {
	for _, p := range s.pages {
		for _, word := range &p.words {
			n += bits.OnesCount64(word)
		}
	}
	return n
}

// Entries calls put for every stored entry, in no particular order. The slices are valid during the call.
func (s *Set) Entries(put func(key, value []byte)) {
	var buffer [KeyBytes + 1 + pageBits/8]byte
	for _, p := range s.pages {
		key, value := p.encode(buffer[:0])
		if value != nil {
			put(key, value)
		}
	}
}
