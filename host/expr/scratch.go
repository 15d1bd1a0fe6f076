// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/heap"
)

const (
	slabBytes      = 64 << 10
	firstSlabBytes = 256
	// keepBytes bounds what a Scratch keeps between evaluations.
	keepBytes = 8 << 20
)

// Scratch is the working memory of evaluations: intermediate columns, masks and the failures of the running batch. It belongs to one
// lane; two evaluations never share it at the same time. The zero value is ready.
type Scratch struct {
	slabs [][]byte
	slab  int
	used  int
	total int
	run   run
	row   builtin.Row

	meter       Meter // may be nil
	limits      Limits
	interrupted bool
	arguments   []arrow.Array
	listSets    *ListSets // may be nil
}

// NewScratch makes the working memory of one lane.
func NewScratch() *Scratch { return &Scratch{} }

// NewMeteredScratch is NewScratch for evaluations that m may delay and interrupt.
func NewMeteredScratch(m Meter) *Scratch { return &Scratch{meter: m} }

// Interrupted reports whether the Meter has interrupted an evaluation. Its remaining rows, and those of
// all later evaluations, fail as Unavailable.
func (s *Scratch) Interrupted() bool { return s.interrupted }

func (s *Scratch) init() {
	s.run.mem = s
	s.row.Meter = &s.run
	if s.meter != nil {
		s.limits = LimitsFor(s.meter.HeapLimit())
	} else {
		s.limits = LimitsFor(heap.Limit())
	}
}

// bytes gives n bytes of unspecified content, aligned for every fixed-width type, valid until reset.
func (s *Scratch) bytes(n int) []byte {
	size := (n + 15) &^ 15
	for s.slab < len(s.slabs) {
		if b := s.slabs[s.slab]; s.used+size <= len(b) {
			at := s.used
			s.used += size
			return b[at : at+n : at+size]
		}
		s.slab++
		s.used = 0
	}
	s.run.Charge(max(size, slabBytes))
	slab := make([]byte, max(size, slabBytes))
	s.slabs = append(s.slabs, slab)
	s.total += len(slab)
	s.used = size
	return slab[:n:size]
}

// bitmap gives room for n bits, with capacity for whole words.
func (s *Scratch) bitmap(n int) []byte { return s.bytes(words(n) * 8)[:bitmapBytes(n)] }

// zeros gives an all-zero bitmap of n bits.
func (s *Scratch) zeros(n int) []byte {
	b := s.bitmap(n)
	clear(b)
	return b
}

// reset ends all slices given so far.
func (s *Scratch) reset() {
	s.slab, s.used = 0, 0
	s.row.Shrink(UnmeteredBytes)
	if s.total > keepBytes {
		s.slabs, s.total = nil, 0
	}
}
