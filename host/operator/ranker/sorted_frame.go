// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/nervix-go/nervix/host/model"
)

// maxInsertions is the number of rows entering and leaving a sorted frame above which it is sorted again.
const maxInsertions = 256

// sortedFrame implements a window function with an ORDER BY of its own. The function sees its frame, in
// that order, in place of the partition. The current row need not be in the frame.
type sortedFrame struct {
	pageReader
	arguments
	key operand
	// sorted has the indexes of the rows that count among held, by key and then by position.
	held   frameRows
	sorted []int
}

func (f *sortedFrame) start(g *page, first int, _ []byte) {
	f.page, f.first = g, first
	f.held, f.sorted = frameRows{}, f.sorted[:0]
}

func (f *sortedFrame) compareKeys(i, j int) int {
	return bytes.Compare(f.page.rows[i].operand(f.key), f.page.rows[j].operand(f.key))
}

func (f *sortedFrame) compare(i, j int) int { return cmp.Or(f.compareKeys(i, j), i-j) }

// moveTo makes f.sorted the rows of another frame.
func (f *sortedFrame) moveTo(rows frameRows) {
	// A row is in a frame if an odd number of its edges lie at or before the row. So the rows that enter
	// or leave are those between alternate edges of both frames.
	edges := make([]int, 0, 4*len(rows))
	for i := range rows {
		edges = append(edges, rows[i].from, rows[i].to, f.held[i].from, f.held[i].to)
	}
	slices.Sort(edges)
	f.held = rows
	changes := 0
	for pair := range slices.Chunk(edges, 2) {
		changes += pair[1] - pair[0]
	}
	f.page.work += min(changes, maxInsertions) * len(f.sorted) / maxInsertions

	if changes <= maxInsertions {
		for pair := range slices.Chunk(edges, 2) {
			f.each(span{pair[0], pair[1]}, f.toggle)
		}
		return
	}
	f.sorted = f.sorted[:0]
	for _, part := range rows {
		f.each(part, func(row int) { f.sorted = append(f.sorted, row) })
	}
	slices.SortFunc(f.sorted, f.compare)
}

// each visits the rows of a span that count.
func (f *sortedFrame) each(rows span, visit func(row int)) {
	numbers := f.values.numbers(rows)
	for n := numbers.from; n < numbers.to; n++ {
		visit(f.values.row(n))
	}
}

// toggle removes a row from f.sorted if it is there, and otherwise inserts it.
func (f *sortedFrame) toggle(row int) {
	if at, found := slices.BinarySearchFunc(f.sorted, row, f.compare); found {
		f.sorted = slices.Delete(f.sorted, at, at+1)
	} else {
		f.sorted = slices.Insert(f.sorted, at, row)
	}
}

func (f *sortedFrame) appendResult(dst []byte, i int) ([]byte, error) {
	rows, err := f.frame.rows(f.page, f.first, i)
	if err != nil {
		return dst, err
	}
	f.moveTo(rows)
	row, size := &f.page.rows[i], len(f.sorted)
	own, inFrame := slices.BinarySearchFunc(f.sorted, i, f.compare)
	if f.value == noOperand {
		firstPeer, _ := slices.BinarySearchFunc(f.sorted, i, f.compareKeys)
		peersEnd := sort.Search(size, func(at int) bool { return f.compareKeys(f.sorted[at], i) > 0 })
		return f.appendRanking(dst, row, place{
			rowNumber: int64(own + 1), rank: int64(firstPeer + 1), lastPeer: int64(peersEnd), size: int64(size),
		})
	}

	n, present := f.count.of(row)
	at := n - 1
	switch {
	case !present:
		return dst, nil
	case f.function == model.WindowLastValue:
		at = size - 1
	case f.function != model.WindowLag && f.function != model.WindowLead:
	case n == 0:
		return append(dst, row.operand(f.value)...), nil
	default:
		at = own + f.direction()*n
		if at > own && !inFrame { // own is already the index of the next row
			at--
		}
	}
	if at < 0 || at >= size {
		return f.appendFallback(dst, row), nil
	}
	return append(dst, f.page.rows[f.sorted[at]].operand(f.value)...), nil
}
