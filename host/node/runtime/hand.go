// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
)

// hand is a bundle that is being taken apart. Each branch gets one batch with all its rows. The rows are copied and the acknowledgements
// divided, so that what a branch keeps holds back neither the memory nor the success of other rows.
type hand struct {
	alloc  memory.Allocator
	bundle *batch.Batch // nil when all is dealt
	cutter lineage.Cutter
	firsts []uint32 // the first group of each branch
	dealt  int      // of firsts
	later  []uint32 // by group: the next one of its branch, 0 for none
	last   map[string]uint32
	rows   []uint32
}

// take begins with a bundle, which passes to the hand.
func (h *hand) take(b *batch.Batch) {
	h.bundle = b
	if len(b.Groups) == 1 {
		return
	}
	if h.last == nil {
		h.last = make(map[string]uint32)
	}
	h.cutter, h.firsts, h.later, h.dealt = b.Lineage.Cutter(), h.firsts[:0], h.later[:0], 0
	for i, g := range b.Groups {
		if before, ok := h.last[g.Key.Text]; ok {
			h.later[before] = uint32(i)
		} else {
			h.firsts = append(h.firsts, uint32(i))
		}
		h.last[g.Key.Text] = uint32(i)
		h.later = append(h.later, 0)
	}
	for _, i := range h.firsts { // clear would cost as much as the largest bundle so far
		delete(h.last, b.Groups[i].Key.Text)
	}
}

// next gives the batch of the next branch.
func (h *hand) next() *batch.Batch {
	b := h.bundle
	if len(b.Groups) == 1 {
		h.bundle = nil
		if lin, changed := b.Lineage.Narrow(); changed {
			return batch.NewBundle(b.Record, b.Groups, lin, b.Low, b.High)
		}
		return b
	}
	first := h.firsts[h.dealt]
	var chain lineage.Chain
	h.rows = h.rows[:0]
	for i, more := first, true; more; i, more = h.later[i], h.later[i] != 0 {
		from, to := uint32(0), b.Groups[i].End
		if i > 0 {
			from = b.Groups[i-1].End
		}
		chain.Extend(h.cutter.Cut(from, to), int(to-from))
		for row := from; row < to; row++ {
			h.rows = append(h.rows, row)
		}
	}
	b.Record.Retain()
	record, low, high := batch.Gather(b.Record.Schema(), []batch.Piece{{Record: b.Record, Rows: h.rows, Low: b.Low, High: b.High}}, h.alloc)
	if h.dealt++; h.dealt == len(h.firsts) {
		h.bundle, h.cutter = nil, lineage.Cutter{}
		b.Settle()
	}
	return batch.New(record, b.Groups[first].Key, chain.Take(), low, high)
}
