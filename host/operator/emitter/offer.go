// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// rowOverhead is what the identity and the payload offset add to the size of each row.
const rowOverhead = 8 + 4

// offer is a batch for the sink, and the sink's answers to it. Collected rows are numbered
// consecutively. A payload has the number of its row or, if it is a container, of its first member.
type offer struct {
	record arrow.RecordBatch // has the schema of connector.SinkPlan
	ids    []uint64          // its identity column
	end    uint64            // the number after the last row of the last payload
	bytes  int               // of payloads, VALUES and headers
	sizes  []uint32          // the same by payload; computed on demand

	open     int    // payloads without an answer
	first    int    // all payloads before it have an answer
	answered []bool // allocated at the first partial answer
	rejected []int  // the payloads whose answer was a rejection
}

// newOffer takes ownership of record.
func newOffer(record arrow.RecordBatch, end uint64) *offer {
	ids := record.Column(connector.SinkID).(*array.Uint64).Uint64Values()
	bytes := int(batch.Piece{Record: record}.Bytes()) - rowOverhead*len(ids) - 4 // there is one more offset than rows
	return &offer{record: record, ids: ids, end: end, bytes: bytes, open: len(ids)}
}

func (o *offer) size(row int) int {
	if o.sizes == nil {
		o.sizes = batch.Piece{Record: o.record}.RowBytes(nil)
	}
	return int(o.sizes[row]) - rowOverhead
}

// room is what an attempt can still take.
type room struct {
	rows, bytes int
	// exact makes it add up the sizes of rows, which round bitmaps up, instead of using offer.bytes.
	exact bool
}

// take appends to pieces records with the oldest unanswered payloads that fit into r. It
// reports whether it took all of them. If pieces is empty, the first is taken whatever its size.
func (o *offer) take(pieces []arrow.RecordBatch, r *room) (_ []arrow.RecordBatch, all bool) {
	rows := len(o.ids)
	if o.open == rows && rows <= r.rows && o.bytes <= r.bytes && !r.exact {
		r.rows, r.bytes = r.rows-rows, r.bytes-o.bytes
		o.record.Retain()
		return append(pieces, o.record), true
	}
	var taken []uint32
	row := o.first
	for ; row < rows; row++ {
		if o.answered != nil && o.answered[row] {
			continue
		}
		size := o.size(row)
		if r.rows == 0 || size > r.bytes && len(pieces)+len(taken) > 0 {
			break
		}
		r.rows, r.bytes = r.rows-1, r.bytes-size
		taken = append(taken, uint32(row))
	}
	return o.appendRows(pieces, taken), row == rows
}

// appendRows appends records with some ascending rows of the offer. They are slices, unless the answers are as
// scattered as those for some of many partitions. A slice costs as much as copying hundreds of rows.
func (o *offer) appendRows(pieces []arrow.RecordBatch, rows []uint32) []arrow.RecordBatch {
	const maxSlices = 16
	for made := 0; len(rows) > 0; made++ {
		if made == maxSlices {
			picks, columns := arrow.GetData[int32](arrow.GetBytes(rows)), slices.Clone(o.record.Columns())
			for i, column := range columns {
				columns[i] = batch.TakeColumn(column, picks, memory.DefaultAllocator)
			}
			return append(pieces, array.NewRecordBatch(o.record.Schema(), columns, int64(len(rows))))
		}
		run := 1
		for run < len(rows) && rows[run] == rows[0]+uint32(run) {
			run++
		}
		pieces = append(pieces, o.record.NewSlice(int64(rows[0]), int64(rows[0])+int64(run)))
		rows = rows[run:]
	}
	return pieces
}

// answer applies a to the payloads that it names and that have no answer yet. If a is a rejection,
// reject receives the numbers [from, to) of the rows of each.
func (o *offer) answer(a connector.SinkAnswer, reject func(from, to uint64)) {
	rows := len(o.ids)
	if o.open == rows && a.Rejected == "" && a.FirstID <= o.ids[0] && o.ids[rows-1] <= a.LastID {
		o.open, o.first = 0, rows
		return
	}
	if o.open == 0 {
		return
	}
	if o.answered == nil {
		o.answered = make([]bool, rows)
	}
	for row, _ := slices.BinarySearch(o.ids, a.FirstID); row < rows && o.ids[row] <= a.LastID; row++ {
		if o.answered[row] {
			continue
		}
		o.answered[row] = true
		o.open--
		if a.Rejected != "" {
			o.rejected = append(o.rejected, row)
			reject(o.ids[row], o.after(row))
		}
	}
	o.advance()
}

// after returns the number after the last row of a payload.
func (o *offer) after(row int) uint64 {
	if row+1 < len(o.ids) {
		return o.ids[row+1]
	}
	return o.end
}

// appendUnanswered appends the rows of c that are in payloads of the offer without an answer.
func (o *offer) appendUnanswered(rows []uint32, c *collected) []uint32 {
	end := c.firstID + uint64(c.rows)
	if o.open == 0 || o.end <= c.firstID || o.ids[0] >= end {
		return rows
	}
	for payload := o.first; payload < len(o.ids); payload++ {
		if o.answered != nil && o.answered[payload] {
			continue
		}
		for id := max(o.ids[payload], c.firstID); id < min(o.after(payload), end); id++ {
			rows = append(rows, uint32(id-c.firstID))
		}
	}
	return rows
}

func (o *offer) advance() {
	for o.first < len(o.answered) && o.answered[o.first] {
		o.first++
	}
}

// unstage forgets all answers except rejections, whose rows have been through the error policy.
func (o *offer) unstage() {
	clear(o.answered)
	for _, row := range o.rejected {
		o.answered[row] = true
	}
	o.open, o.first = len(o.ids)-len(o.rejected), 0
	o.advance()
}
