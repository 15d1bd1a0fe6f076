// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Finite returns the constructor of the operator that replaces the machine for finite input, or nil.
func Finite(plan *model.Ranker) finite.Constructor {
	return finite.Ranking(plan, finite.RankingRules{
		NewCalls: newSortedOver, MaxSortKeyBytes: maxSortKeyBytes, SortKeyFailure: sortKeyFailure,
	})
}

// sortedPageRows is the number of rows with which a page of sortedOver starts. It fits the processor's cache.
const sortedPageRows = 1024

// sortedOver computes the calls of over() for a finite input that is already sorted. It has the functions of
// the machines, but loads its pages from columns, and stores nothing.
//
// A page moves forward through a partition. When the next row needs rows beyond it, the page is loaded again
// from that row's anchor, and the summaries of the calls stand for all rows up to there.
type sortedOver struct {
	boundaries []finite.Boundary
	reserve    func(bytes int) error

	operands  operandSet
	calls     *callSet
	partition partition
	page      page
	// pageStart and partitionEnd are indexes of the input.
	pageStart, partitionEnd int
	// summaries describes the first summarized rows of the page, and all before those. That is 0 rows at
	// the start of a partition, and later 1.
	summaries  []byte
	summarized int

	result  resultRow
	results *rowcodec.Decoder
	encoded []byte // scratch
}

// newSortedOver implements finite.RankingRules.NewCalls.
func newSortedOver(
	plan *model.Ranker, columns []arrow.Array, boundaries []finite.Boundary, reserve func(bytes int) error,
) finite.WindowCalls {
	o := &sortedOver{boundaries: boundaries, reserve: reserve}
	o.page.partition, o.page.watermark = &o.partition, never
	o.calls = newCallSet(plan, &o.page, &o.operands)
	o.operands.reset(columns)
	var resultTypes []arrow.DataType
	for _, field := range plan.Result.Fields()[len(columns):][:len(plan.Calls)] {
		resultTypes = append(resultTypes, field.Type.Arrow())
	}
	o.results = rowcodec.NewDecoder(resultTypes)
	return o
}

// FrameBytes implements finite.WindowCalls.
func (o *sortedOver) FrameBytes() int { return o.page.size() }

// Next implements finite.WindowCalls.
func (o *sortedOver) Next(maxRows, maxBytes int) ([]arrow.Array, error) {
	g := &o.page
	g.work = 0
	for o.results.Len() < maxRows && o.results.Bytes() < maxBytes && g.work < workPerStep {
		if !o.calls.ready(g.next) {
			if err := o.loadPage(); err != nil {
				return nil, err
			}
		}
		o.result.reset(len(o.calls.functions))
		for _, f := range o.calls.functions {
			o.result.add(f.appendResult(o.result.row, g.next))
		}
		g.next++
		if err := o.result.err; errors.Is(err, rowcodec.ErrMalformed) {
			return nil, err
		} else if err != nil {
			return nil, &finite.RowError{Failure: callFailure(err)}
		}
		if _, err := o.results.Append(o.result.row); err != nil {
			return nil, err
		}
	}
	return o.results.Finish(memory.DefaultAllocator), nil
}

// loadPage replaces the page with one in which the next row is ready.
func (o *sortedOver) loadPage() error {
	g := &o.page
	if o.pageStart+g.next == o.partitionEnd {
		o.startPartition()
	} else {
		o.moveToAnchor()
	}
	clear(g.rows)
	g.rows, g.group, g.groupStarts, g.atEnd = g.rows[:0], g.group[:0], g.groupStarts[:0], false
	g.arena.reset()

	// A fixed share of the rows must get results, or long frames would be loaded again and again.
	for !g.atEnd && !(o.calls.ready(g.next) && o.calls.ready(g.next+len(g.rows)/3)) {
		if g.size() > unreservedPageBytes {
			if err := o.reserve(2 * g.size()); err != nil {
				return err
			}
		}
		o.extendPage()
		if g.size() > pageBytes && g.size() > stateful.MaxRowBytes() {
			return stateful.ErrStepTooLarge
		}
	}
	for call, f := range o.calls.functions {
		var summary []byte
		if o.summaries != nil {
			summary = nthPart(o.summaries, call)
		}
		f.start(g, o.summarized, summary)
	}
	return nil
}

func (o *sortedOver) startPartition() {
	o.pageStart, o.page.next = o.partitionEnd, 0
	o.summaries, o.summarized = nil, 0
	o.partitionEnd++
	for o.partitionEnd < len(o.boundaries) && o.boundaries[o.partitionEnd] != finite.FirstOfPartition {
		o.partitionEnd++
	}
	o.partition.size = int64(o.partitionEnd - o.pageStart)
}

// moveToAnchor makes the next page start at the last row that no further result reads.
func (o *sortedOver) moveToAnchor() {
	g := &o.page
	anchor := o.calls.anchor(min(g.next, len(g.rows)-1))
	if anchor < o.summarized {
		return
	}
	var summaries []byte // the functions still read the old ones
	for _, f := range o.calls.functions {
		o.encoded = f.appendSummary(o.encoded[:0], anchor)
		summaries = stateful.AppendSized(summaries, o.encoded)
	}
	o.summaries, o.summarized = summaries, 1
	o.pageStart += anchor
	g.next -= anchor
}

// extendPage loads further rows of the partition. It at most doubles a large page.
func (o *sortedOver) extendPage() {
	g := &o.page
	from := o.pageStart + len(g.rows)
	to := min(from+max(sortedPageRows, len(g.rows)), o.partitionEnd)
	limit := g.size() + max(g.size(), unreservedPageBytes)
	g.rows = slices.Grow(g.rows, to-from)
	for row := from; row < to && g.size() < limit; row++ {
		i := len(g.rows)
		o.encoded = o.operands.appendRow(o.encoded[:0], row)
		g.rows = g.rows[:i+1]
		g.rows[i].operands = g.arena.copy(o.encoded)
		if i == 0 || o.boundaries[row] != finite.Peer {
			g.groupStarts = append(g.groupStarts, int32(i))
		}
		g.group = append(g.group, int32(len(g.groupStarts)-1))
	}
	g.atEnd = o.pageStart+len(g.rows) == o.partitionEnd
	for _, index := range o.calls.indexes {
		index.build(g)
	}
}
