// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"bytes"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A SortedWindow computes window functions for a caller that has sorted the rows, such as on disk. It keeps only the
// batches that the frame of the current row reaches, and reports those to Host.ResizeBuffers.
type SortedWindow struct {
	plan  *model.Ranker
	rules RankingRules
	host  Host
	input func() (arrow.RecordBatch, error)
	rows  SortedRows
	over  WindowCalls
	// next is the row of the next result.
	next int
	// frameBytes is the memory of over, and batchBytes has the size of each batch from the oldest that may be kept.
	// Their sum is rowBytes.
	frameBytes, rowBytes int64
	batchBytes           []int64

	partition rowcodec.Encoder
	order     stateful.OrderEncoder
	// key is the encoded partition and ORDER BY of the last row that was read. The former has partitionBytes.
	key, spareKey  []byte
	partitionBytes int
}

// SuitsSortedWindow reports whether a SortedWindow can compute a ranker. It cannot find the size of a partition
// before its end, unless there is only one.
func SuitsSortedWindow(plan *model.Ranker) bool {
	readsSize := func(call model.WindowCall) bool {
		f := call.Function
		return f == model.WindowNtile || f == model.WindowPercentRank || f == model.WindowCumeDist
	}
	return !plan.EventTime && !plan.Rows.Weighted() && plan.Limit == 0 && plan.Calls != nil &&
		(len(plan.Partition) == 0 || !slices.ContainsFunc(plan.Calls, readsSize))
}

// NewSortedWindow returns the window functions of a plan over count rows. input returns at least one of them in each
// call. The rows of a partition must be adjacent, and in the order of the ranker's machine.
func NewSortedWindow(
	plan *model.Ranker, rules RankingRules, host Host, count int, input func() (arrow.RecordBatch, error),
) *SortedWindow {
	w := &SortedWindow{plan: plan, rules: rules, host: host, input: input, order: stateful.NewOrderEncoder(plan.Order)}
	w.rows = SortedRows{read: w.readBatch, count: count}
	w.over = rules.NewCalls(plan, &w.rows, w.reserve)
	return w
}

// Next returns further results, or nil at the end. It fails as an Operator does, or with the error of the input.
func (w *SortedWindow) Next() (*stateful.Result, error) {
	b, err := w.rows.BatchOf(w.next)
	if b == nil {
		return nil, err
	}
	from := w.next - b.First
	computed, err := w.over.Next(fittingRows(b.Columns, from, len(b.Boundaries)), resultBytes)
	if err != nil {
		return nil, err
	}
	rows := computed[0].Len()
	w.next += rows
	return newResult(rows, sliceColumns(b.Columns, from, from+rows), computed), w.reserve(w.over.FrameBytes())
}

// reserve reports the memory of the kept batches, together with the given size of the frames.
func (w *SortedWindow) reserve(frameBytes int) error {
	w.frameBytes = int64(frameBytes)
	for len(w.batchBytes) > len(w.rows.batches) {
		w.rowBytes -= w.batchBytes[0]
		w.batchBytes = w.batchBytes[1:]
	}
	return w.host.ResizeBuffers(w.frameBytes + w.rowBytes)
}

// readBatch implements SortedRows.read.
func (w *SortedWindow) readBatch() (*SortedBatch, error) {
	if err := w.reserve(int(w.frameBytes)); err != nil {
		return nil, err
	}
	rows, err := w.input()
	if err != nil {
		return nil, err
	}
	if rows == nil {
		return nil, io.ErrUnexpectedEOF
	}
	b := &SortedBatch{First: w.rows.end, Columns: rows.Columns(), Boundaries: make([]Boundary, rows.NumRows())}
	size := bytesOf(b.Columns, 0, len(b.Boundaries))
	w.batchBytes = append(w.batchBytes, size)
	w.rowBytes += size
	return b, w.findBoundaries(b)
}

// findBoundaries compares each row of a batch with the one before it.
func (w *SortedWindow) findBoundaries(b *SortedBatch) error {
	w.partition.Reset(stateful.SelectColumns(b.Columns, w.plan.Partition))
	w.order.Reset(b.Columns)
	for row := range b.Boundaries {
		key := w.partition.AppendShortKey(w.spareKey[:0], row)
		partitionBytes := len(key)
		key = w.order.Append(key, row)
		switch orderBytes := len(key) - partitionBytes; {
		case orderBytes > w.rules.MaxSortKeyBytes:
			return &RowError{w.rules.SortKeyFailure(row, orderBytes)}
		case b.First+row == 0 || !bytes.Equal(key[:partitionBytes], w.key[:w.partitionBytes]):
			b.Boundaries[row] = FirstOfPartition
		case !bytes.Equal(key, w.key):
			b.Boundaries[row] = FirstPeer
		}
		w.key, w.spareKey, w.partitionBytes = key, w.key, partitionBytes
	}
	return nil
}
