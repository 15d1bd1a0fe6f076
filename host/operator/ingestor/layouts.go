// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// layoutRuns maps ascending numbers to layouts: the rows of a batch, or the arrivals of a window.
// Numbers before the first run have the codec's own layout.
type layoutRuns []connector.LayoutRun

// after returns the index of the first run that starts after n.
func (r layoutRuns) after(n int) int {
	return sort.Search(len(r), func(k int) bool { return r[k].Row > n })
}

func (r layoutRuns) at(n int) []byte {
	if k := r.after(n); k > 0 {
		return r[k-1].Layout
	}
	return nil
}

// add sets the layout from n on, which must exceed the numbers added before.
func (r *layoutRuns) add(n int, layout []byte) {
	var last []byte
	if len(*r) > 0 {
		last = (*r)[len(*r)-1].Layout
	}
	if !bytes.Equal(last, layout) {
		*r = append(*r, connector.LayoutRun{Row: n, Layout: layout})
	}
}

// findLayouts sets g.layouts for the rows of the group, and remembers those of first deliveries for as
// long as they may be redelivered.
func (g *group) findLayouts(sent layoutRuns) {
	g.layouts = g.layouts[:0]
	if len(sent) == 0 && len(g.delivered) == 0 {
		return
	}
	g.delivered = slices.Delete(g.delivered, 0, max(g.delivered.after(int(g.i.window.FirstArrival()))-1, 0))
	for n := 0; n < len(g.tokens); {
		row, token := g.first+n, g.tokens[n]
		layout := sent.at(row)
		if arrival := int(ack.Arrival(token)); ack.Attempt(token) == 0 {
			g.delivered.add(arrival, layout)
		} else if len(sent) == 0 {
			layout = g.delivered.at(arrival)
		}
		g.layouts.add(row, layout)
		switch next := sent.after(row); {
		case g.again > 0:
			n++
		case next < len(sent):
			n = sent[next].Row - g.first
		default:
			return
		}
	}
}

// decodeRows is Decoder.Decode with each row under its layout. Rows are decoded by layout and merged,
// so a source that alternates between two schemas still yields full batches.
func (g *group) decodeRows(payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	alloc := g.i.config.Alloc
	if len(rows) == 0 {
		return g.decoder.Decode(alloc, payloads, rows)
	}
	if first, last := int(rows[0]), int(rows[len(rows)-1]); g.layouts.after(first) == g.layouts.after(last) {
		return g.decodeUnder(g.layouts.at(first), payloads, rows)
	}
	var parts []codec.Decoded
	defer func() {
		for _, p := range parts {
			p.Release()
		}
	}()
	end := int32(math.MaxInt32) // the first row that some call left unread
	for _, same := range g.layouts.split(rows) {
		part, err := g.decodeUnder(g.layouts.at(int(same[0])), payloads, same)
		if err != nil {
			return codec.Decoded{}, err
		}
		part.Rows, part.Rejects = slices.Clone(part.Rows), slices.Clone(part.Rejects)
		part.Nulled = slices.Clone(part.Nulled)
		if parts = append(parts, part); part.Left > 0 {
			end = min(end, same[len(same)-part.Left])
		}
	}
	merged, err := merge(parts, end, alloc)
	read, _ := slices.BinarySearch(rows, end)
	merged.Left = len(rows) - read
	return merged, err
}

// split groups rows by layout. The session shares one slice among all uses of a layout.
func (r layoutRuns) split(rows []int32) (groups [][]int32) {
	index := make(map[*byte]int)
	for _, row := range rows {
		var key *byte
		if layout := r.at(int(row)); len(layout) > 0 {
			key = &layout[0]
		}
		k, ok := index[key]
		if !ok {
			k, index[key], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[k] = append(groups[k], row)
	}
	return groups
}

// merge returns the messages and rejects of the payloads before end, in the order of their rows.
func merge(parts []codec.Decoded, end int32, alloc memory.Allocator) (merged codec.Decoded, err error) {
	var rows, picks []int32 // picks index rows and the concatenated columns
	var columns [][]arrow.Array
	for _, p := range parts {
		merged.Unmatched, merged.Selector = merged.Unmatched+p.Unmatched, p.Selector
		merged.Rejects = append(merged.Rejects, p.Rejects...)
		merged.Nulled = append(merged.Nulled, p.Nulled...)
		if p.Len() == 0 {
			continue
		}
		for _, row := range p.Rows {
			if row < end {
				picks = append(picks, int32(len(rows)))
			}
			rows = append(rows, row)
		}
		if columns == nil {
			columns = make([][]arrow.Array, len(p.Columns))
		}
		for c, column := range p.Columns {
			columns[c] = append(columns[c], column)
		}
	}
	merged.Rejects = sortedBefore(merged.Rejects, end)
	merged.Nulled = sortedBefore(merged.Nulled, end)
	if len(picks) == 0 {
		return merged, nil
	}
	slices.SortStableFunc(picks, func(a, b int32) int { return cmp.Compare(rows[a], rows[b]) })
	for _, pick := range picks {
		merged.Rows = append(merged.Rows, rows[pick])
	}
	for _, pieces := range columns {
		all, err := array.Concatenate(pieces, alloc)
		if err != nil {
			merged.Release()
			return codec.Decoded{}, err
		}
		merged.Columns = append(merged.Columns, batch.TakeColumn(all, picks, alloc))
		all.Release()
	}
	return merged, nil
}

// sortedBefore sorts a list by row, and removes the rows from end on.
func sortedBefore(list []codec.Reject, end int32) []codec.Reject {
	list = slices.DeleteFunc(list, func(r codec.Reject) bool { return r.Row >= end })
	slices.SortStableFunc(list, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	return list
}
