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
func Finite(plan *model.Ranker) finite.Constructor { return finite.Ranking(plan, FiniteRules()) }

// FiniteRules returns what the operators for finite input share with the machines.
func FiniteRules() finite.RankingRules {
	return finite.RankingRules{NewCalls: newSortedOver, MaxSortKeyBytes: maxSortKeyBytes, SortKeyFailure: sortKeyFailure}
}

// sortedPageRows is the number of rows with which a page of sortedOver starts. It fits the processor's cache.
const sortedPageRows = 1024

// sortedOver computes the calls of over() for a finite input that is already sorted. It has the functions of
// the machines, but loads its pages from columns, and stores nothing.
//
// A page moves forward through a partition. When the next row needs rows beyond it, the page is loaded again
// from that row's anchor, and the summaries of the calls stand for all rows up to there.
type sortedOver struct {
	rows    *finite.SortedRows
	reserve func(bytes int) error

	// operands reads the columns of batch.
	operands  operandSet
	batch     *finite.SortedBatch
	calls     *callSet
	partition partition
	page      page
	// pageStart is the number of the first row of the page.
	pageStart int
	// summaries describes the first summarized rows of the page, and all before those. That is 0 rows at
	// the start of a partition, and later 1.
	summaries  []byte
	summarized int

	result  resultRow
	results *rowcodec.Decoder
	encoded []byte // scratch
}

// newSortedOver implements finite.RankingRules.NewCalls.
func newSortedOver(plan *model.Ranker, rows *finite.SortedRows, reserve func(bytes int) error) finite.WindowCalls {
	o := &sortedOver{rows: rows, reserve: reserve, batch: &finite.SortedBatch{}}
	o.page.partition, o.page.watermark, o.page.atEnd = &o.partition, never, true
	o.calls = newCallSet(plan, &o.page, &o.operands)
	var resultTypes []arrow.DataType
	for _, field := range plan.Result.Fields()[plan.Rows.Values.Len():][:len(plan.Calls)] {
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
	if g.atEnd && g.next == len(g.rows) {
		o.startPartition()
	} else {
		o.moveToAnchor()
	}
	o.rows.Discard(o.pageStart)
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
		if err := o.extendPage(); err != nil {
			return err
		}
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
	o.pageStart, o.page.next = o.pageStart+len(o.page.rows), 0
	o.summaries, o.summarized = nil, 0
	if o.calls.readsSize {
		o.partition.size = int64(o.rows.PartitionSize(o.pageStart))
	}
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
func (o *sortedOver) extendPage() error {
	g := &o.page
	maxRows := len(g.rows) + max(sortedPageRows, len(g.rows))
	limit := g.size() + max(g.size(), unreservedPageBytes)
	g.rows = slices.Grow(g.rows, maxRows-len(g.rows))
	for i := len(g.rows); ; i++ {
		row := o.pageStart + i
		if row < o.batch.First || row >= o.batch.End() {
			if err := o.moveToBatch(row); err != nil {
				return err
			}
		}
		row -= o.batch.First
		g.atEnd = row == len(o.batch.Boundaries) || i > 0 && o.batch.Boundaries[row] == finite.FirstOfPartition
		if g.atEnd || i == maxRows || g.size() >= limit {
			break
		}
		o.encoded = o.operands.appendRow(o.encoded[:0], row)
		g.rows = g.rows[:i+1]
		g.rows[i].operands = g.arena.copy(o.encoded)
		if i == 0 || o.batch.Boundaries[row] != finite.Peer {
			g.groupStarts = append(g.groupStarts, int32(i))
		}
		g.group = append(g.group, int32(len(g.groupStarts)-1))
	}
	for _, index := range o.calls.indexes {
		index.build(g)
	}
	return nil
}

// moveToBatch sets o.batch to the one with a row. At the end of the input, it keeps the last.
func (o *sortedOver) moveToBatch(row int) error {
	next, err := o.rows.BatchOf(row)
	if next != nil {
		o.batch = next
		o.operands.reset(next.Columns)
	}
	return err
}
