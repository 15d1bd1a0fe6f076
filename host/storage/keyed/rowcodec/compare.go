// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"hash/maphash"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// The methods in this file compare the keys of many rows, column by column and without encoding them.

// Changes returns a value for each of the first n rows, in the memory of dst. It is zero only if the row
// has the same key as the row before. Equal keys may be missed.
func (e *Encoder) Changes(dst []byte, n int) []byte {
	dst = slices.Grow(dst[:0], n)[:n]
	clear(dst)
	if n == 0 {
		return dst
	}
	dst[0] = 1
	for i := range e.columns {
		e.columns[i].markChanges(dst)
	}
	return dst
}

func (s *source) markChanges(changes []byte) {
	for row := 1; s.validity != nil && row < len(changes); row++ {
		if s.null(row) != s.null(row-1) {
			changes[row] = 1
		}
	}
	switch {
	case s.class == text:
		s.markTextChanges(changes)
	case s.class <= float && s.width == 8:
		markNumberChanges(changes, arrow.GetData[uint64](s.values)[s.offset:])
	case s.class <= float && s.width == 4:
		markNumberChanges(changes, arrow.GetData[uint32](s.values)[s.offset:])
	default:
		for row := range changes {
			changes[row] = 1
		}
	}
}

func markNumberChanges[T uint32 | uint64](changes []byte, values []T) {
	previous := values[0]
	for row, v := range values[:len(changes)] {
		differing := uint64(v ^ previous)
		changes[row] |= byte((differing | -differing) >> 63)
		previous = v
	}
}

// markTextChanges finds only long repetitions, which one comparison of memory shows.
func (s *source) markTextChanges(changes []byte) {
	const stretch = 32
	for first := 0; first+1 < len(changes); first += stretch {
		end := min(first+1+stretch, len(changes))
		offsets := s.offsets[s.offset+first : s.offset+end+1]
		if !isRepeated(offsets, s.values[offsets[0]:offsets[end-first]]) {
			for row := first + 1; row < end; row++ {
				changes[row] = 1
			}
		}
	}
}

var hashSeed = maphash.MakeSeed()

// Hashes returns a hash for each of the first n rows, in the memory of dst. Equal keys have equal hashes
// within one process, and the high bits are the best. Only texts and integers of 4 or 8 bytes contribute,
// and collisions are easy to make, so the hashes suit filters but not hash tables.
func (e *Encoder) Hashes(dst []uint32, n int) []uint32 {
	dst = slices.Grow(dst[:0], n)[:n]
	clear(dst)
	for i := 0; i < len(e.columns) && n > 0; i++ {
		switch s := &e.columns[i]; {
		case s.class == text:
			for row := range dst {
				if !s.null(row) {
					from, to := s.span(s.offset + row)
					dst[row] = mixHash(dst[row], maphash.Bytes(hashSeed, s.values[from:to]))
				}
			}
		case s.class <= signed && s.width == 8:
			hashNumbers(dst, s, arrow.GetData[uint64](s.values))
		case s.class <= signed && s.width == 4:
			hashNumbers(dst, s, arrow.GetData[uint32](s.values))
		}
	}
	return dst
}

func hashNumbers[T uint32 | uint64](hashes []uint32, s *source, values []T) {
	dense := s.validity == nil
	for row, v := range values[s.offset:][:len(hashes)] {
		if dense || !s.null(row) {
			hashes[row] = mixHash(hashes[row], uint64(v))
		}
	}
}

func mixHash(hash uint32, word uint64) uint32 {
	const goldenRatio = 0x9e3779b97f4a7c15
	return uint32((word + uint64(hash)<<31) * goldenRatio >> 32)
}

// Dense reports whether no column has a null.
func (e *Encoder) Dense() bool {
	for i := range e.columns {
		if e.columns[i].validity != nil {
			return false
		}
	}
	return true
}
