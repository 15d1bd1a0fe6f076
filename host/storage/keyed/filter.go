// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/internal/simd"
)

// filterBits per key give about 0.2 % false positives.
const filterBits = 14

// filterBatch is the number of keys that are added or tested together.
const filterBatch = 256

// Filter is an immutable Bloom filter of entry keys. The bits of a key lie in one cache line.
type Filter []filterBlock

type filterBlock [8]uint64

// FilterBuilder collects the keys of a Filter.
type FilterBuilder struct {
	filter Filter
	hashes []uint64 // not yet in filter; they are added together, so that their cache misses overlap
	sink   uint64   // keeps the reads of flush
}

// NewFilterBuilder returns a builder that is sized for count keys.
func NewFilterBuilder(count int64) *FilterBuilder {
	return &FilterBuilder{filter: makeResident[filterBlock](int(1+count*filterBits/512), cacheLine)}
}

// Add adds a key, which it does not retain.
func (b *FilterBuilder) Add(key []byte) {
	b.hashes = append(b.hashes, hashKey(key))
	if len(b.hashes) == filterBatch {
		b.flush()
	}
}

func (b *FilterBuilder) flush() {
	f, sum := b.filter, uint64(0)
	for _, hash := range b.hashes {
		sum += f[f.blockOf(hash)][0]
	}
	for _, hash := range b.hashes {
		f[f.blockOf(hash)].set(filterPattern(hash))
	}
	b.hashes, b.sink = b.hashes[:0], sum
}

// Finish returns the filter. The builder must not be used again.
func (b *FilterBuilder) Finish() Filter {
	b.flush()
	return b.filter
}

// NewFilter returns a filter that is sized for count keys, and has those that fill passes to add.
// It returns the error of fill.
func NewFilter(count int64, fill func(add func(key []byte)) error) (Filter, error) {
	b := NewFilterBuilder(count)
	if err := fill(b.Add); err != nil {
		return nil, err
	}
	return b.Finish(), nil
}

// MayContain reports false only for keys that were not added.
func (f Filter) MayContain(key []byte) bool { return f.mayContainHash(hashKey(key)) }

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

func (b *filterBlock) set(pattern uint64) {
	b[0] |= 1 << (pattern & 63)
	b[1] |= 1 << (pattern >> 8 & 63)
	b[2] |= 1 << (pattern >> 16 & 63)
	b[3] |= 1 << (pattern >> 24 & 63)
	b[4] |= 1 << (pattern >> 32 & 63)
	b[5] |= 1 << (pattern >> 40 & 63)
	b[6] |= 1 << (pattern >> 48 & 63)
	b[7] |= 1 << (pattern >> 56 & 63)
}

// testPair returns 1 if the words i and i+1 have their bits of a pattern, and otherwise 0.
func (b *filterBlock) testPair(pattern uint64, i uint) uint64 {
	return (b[i] >> (pattern >> (8 * i) & 63)) & (b[i+1] >> (pattern >> (8*i + 8) & 63)) & 1
}

func (f Filter) mayContainHash(hash uint64) bool {
	b, p := &f[f.blockOf(hash)], filterPattern(hash)
	return b.testPair(p, 0)&b.testPair(p, 2)&b.testPair(p, 4)&b.testPair(p, 6) != 0
}

// markCandidates sets marks[i] if f may contain hashes[i].
//
// The first pass rules out four in five absent keys. It is short and has no branch that depends on
// the filter, so the CPU overlaps many of its cache misses.
func (f Filter) markCandidates(hashes []uint64, marks []bool) {
	var passed [filterBatch]uint8
	for batch := range slices.Chunk(hashes, filterBatch) {
		var n uint64
		for i, hash := range batch {
			passed[n%filterBatch] = uint8(i)
			n += f[f.blockOf(hash)].testPair(filterPattern(hash), 0)
		}
		for _, i := range passed[:n] {
			if f.mayContainHash(batch[i]) {
				marks[i] = true
			}
		}
		marks = marks[len(batch):]
	}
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
	return slices.ContainsFunc(sp.filters, func(f Filter) bool { return f.mayContainHash(hash) })
}

// prefetchFilters prepares a call of mayBeStored.
func (s *Tables) prefetchFilters(hash uint64) {
	for _, f := range s.spill.filters {
		f.prefetch(hash)
	}
}
