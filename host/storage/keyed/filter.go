// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"hash/maphash"
	"math/bits"

	"github.com/nervix-go/nervix/internal/simd"
)

// filterBits per key give about 0.2 % false positives.
const filterBits = 14

// hashSeed is shared by indexes and filters, so that a lookup hashes its key once. No hash is stored.
var hashSeed = maphash.MakeSeed()

func hashKey(key []byte) uint64 { return maphash.Bytes(hashSeed, key) }

// Filter is an immutable Bloom filter of entry keys. The bits of a key lie in one cache line.
type Filter []filterBlock

type filterBlock [8]uint64

// NewFilter returns a filter that is sized for count keys, and has those that fill passes to add.
// It returns the error of fill.
func NewFilter(count int64, fill func(add func(key []byte)) error) (Filter, error) {
	f := make(Filter, 1+count*filterBits/512)
	// Keys are added in batches, so that their cache misses overlap.
	hashes := make([]uint64, 0, 64)
	flush := func() {
		for _, hash := range hashes {
			block, pattern := &f[f.blockOf(hash)], filterPattern(hash)
			for i := range block {
				block[i] |= 1 << (pattern & 63)
				pattern >>= 8
			}
		}
		hashes = hashes[:0]
	}
	err := fill(func(key []byte) {
		hash := hashKey(key)
		f.prefetch(hash)
		hashes = append(hashes, hash)
		if len(hashes) == cap(hashes) {
			flush()
		}
	})
	if err != nil {
		return nil, err
	}
	flush()
	return f, nil
}

// MayContain reports false only for keys that were not added.
func (f Filter) MayContain(key []byte) bool { return anyMayContain([]Filter{f}, hashKey(key)) }

// Bytes returns the memory that f takes.
func (f Filter) Bytes() int64 { return int64(cacheLine * len(f)) }

func (f Filter) blockOf(hash uint64) uint64 {
	i, _ := bits.Mul64(hash, uint64(len(f)))
	return i
}

func (f Filter) prefetch(hash uint64) { simd.PrefetchSlice(f[f.blockOf(hash)][:1]) }

// filterPattern returns eight bytes, whose low six bits each select a bit in one word of a block.
func filterPattern(hash uint64) uint64 {
	hi, lo := bits.Mul64(hash, 0x9e3779b97f4a7c15)
	return hi ^ lo
}

func anyMayContain(filters []Filter, hash uint64) bool {
	p := filterPattern(hash)
	var mask filterBlock
	for i := range mask {
		mask[i] = 1 << (p & 63)
		p >>= 8
	}
	for _, f := range filters {
		b := &f[f.blockOf(hash)]
		missing := mask[0]&^b[0] | mask[1]&^b[1] | mask[2]&^b[2] | mask[3]&^b[3] |
			mask[4]&^b[4] | mask[5]&^b[5] | mask[6]&^b[6] | mask[7]&^b[7]
		if missing == 0 {
			return true
		}
	}
	return false
}

// mayBeStored reports false only if no spilled entry has a key with the given hash.
func (s *Tables) mayBeStored(hash uint64) bool {
	sp := &s.spill
	if sp.filters == nil {
		log, ok := s.config.Log.(FilteredLog)
		if !ok {
			return true
		}
		filters, err := log.Filters()
		s.fail(err)
		sp.filters = filters
	}
	return anyMayContain(sp.filters, hash)
}

// prefetchFilters prepares a call of mayBeStored.
func (s *Tables) prefetchFilters(hash uint64) {
	for _, f := range s.spill.filters {
		f.prefetch(hash)
	}
}
