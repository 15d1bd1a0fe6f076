// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/model"
)

// treeFanout is the number of rows or subtrees under a node of frameAggregate.tree.
const treeFanout = 8

// frameAggregate implements an aggregate over a frame. The summary is the state of an accumulator.
//
// From one row to the next, the accumulator of a regular frame gains and loses a few rows. Any other frame
// is aggregated again, from a segment tree if the state has a constant size.
type frameAggregate struct {
	pageReader
	aggregate *sqlagg.Aggregate
	frame     *frame
	item      operand
	// slides means that the accumulator can remove its first row.
	slides  bool
	summary []byte

	// accumulator has the summarized rows and those in held. Its outcome is cached, because peers often
	// share their frame.
	accumulator *sqlagg.Accumulator
	held        frameRows
	cached      bool
	result      []byte
	err         error

	// tree has the accumulators of aligned spans, which are computed when they are first needed.
	tree map[span]*sqlagg.Accumulator

	// prefix has all rows before index prefixEnd. It is nil if the call has no summary.
	prefix    *sqlagg.Accumulator
	prefixEnd int
}

func newFrameAggregate(call *model.WindowCall, rows *frame, item operand, summarized bool) *frameAggregate {
	a := call.Aggregate
	f := &frameAggregate{aggregate: a, frame: rows, item: item, accumulator: a.NewAccumulator(nil)}
	f.slides = call.Frame.Slides()
	if a.Bounded() && !call.Frame.Regular() {
		f.tree = make(map[span]*sqlagg.Accumulator)
	}
	if summarized {
		f.prefix = a.NewAccumulator(nil)
	}
	return f
}

func (f *frameAggregate) start(g *page, first int, summary []byte) {
	f.page, f.first = g, first
	f.summary, f.cached = summary, false
	clear(f.tree)
	if f.prefix != nil {
		_ = f.prefix.Load(summary) // moveTo loads it too
		f.prefixEnd = first
	}
}

func (f *frameAggregate) appendResult(dst []byte, i int) ([]byte, error) {
	rows, err := f.frame.rows(f.page, f.first, i)
	if err != nil {
		return dst, err
	}
	if !f.cached || rows != f.held {
		f.moveTo(rows)
		f.result, f.err = f.accumulator.AppendResult(f.result[:0])
		f.held, f.cached = rows, true
		if !f.aggregate.Bounded() { // the result may have taken a scan
			f.page.work += rows[0].len() / 16
		}
	}
	return append(dst, f.result...), f.err
}

// moveTo makes f.accumulator that of another frame.
func (f *frameAggregate) moveTo(rows frameRows) {
	old, next := f.held[0], rows[0]
	contiguous := f.held[1].len()+f.held[2].len() == 0
	overlaps := next.from == old.from || f.slides && next.from > old.from && next.from <= old.to
	if f.cached && contiguous && overlaps && next.to >= old.to {
		for i := old.from; i < next.from; i++ {
			f.accumulator.RemoveFirst(f.page.rows[i].operand(f.item))
		}
		rows[0].from = old.to
	} else {
		_ = f.accumulator.Load(f.summary) // AppendResult repeats the error
	}
	for _, part := range rows {
		f.add(f.accumulator, part, part.len())
	}
}

// add adds rows to an accumulator. It uses the nodes of the tree that have at most maxNode rows.
func (f *frameAggregate) add(to *sqlagg.Accumulator, rows span, maxNode int) {
	for rows.len() > 0 {
		size := 1
		for f.tree != nil && size*treeFanout <= min(rows.len(), maxNode) && rows.from%(size*treeFanout) == 0 {
			size *= treeFanout
		}
		if size == 1 {
			to.Add(f.page.rows[rows.from].operand(f.item))
		} else {
			to.Merge(f.node(span{rows.from, rows.from + size}))
		}
		rows.from += size
		f.page.work++
	}
}

func (f *frameAggregate) node(rows span) *sqlagg.Accumulator {
	node := f.tree[rows]
	if node == nil {
		node = f.aggregate.NewAccumulator(nil)
		f.add(node, rows, rows.len()/treeFanout)
		f.tree[rows] = node
	}
	return node
}

func (f *frameAggregate) appendSummary(dst []byte, i int) []byte {
	if f.prefix == nil {
		return dst
	}
	f.add(f.prefix, span{f.prefixEnd, i + 1}, 1)
	f.prefixEnd = i + 1
	return f.prefix.AppendState(dst)
}
