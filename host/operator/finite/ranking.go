// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// A ranking with a limit drops the rows beyond it whenever its state has grown by this factor, and has at
// least minTrimBytes.
const (
	trimFactor   = 3
	minTrimBytes = 256 << 10
)

// RankingRules has what a ranking shares with the machines of a ranker.
type RankingRules struct {
	// NewCalls borrows some rows. The result calls reserve with the size that its frames are about to reach.
	NewCalls func(plan *model.Ranker, rows *SortedRows, reserve func(bytes int) error) WindowCalls
	// A row whose encoded values of ORDER BY exceed MaxSortKeyBytes fails with SortKeyFailure.
	MaxSortKeyBytes int
	SortKeyFailure  func(row, size int) runtime.Failure
}

// WindowCalls computes the calls of over() for sorted rows.
type WindowCalls interface {
	// Next returns a column for each call, with the results of at least one and at most maxRows further rows. That
	// many must remain. The columns end once they reach maxBytes. It fails as an Operator does.
	Next(maxRows, maxBytes int) ([]arrow.Array, error)
	// FrameBytes returns the memory that it keeps between calls of Next.
	FrameBytes() int
}

// Ranking returns the constructor for a ranker, or nil if only its machine can compute it.
func Ranking(plan *model.Ranker, rules RankingRules) Constructor {
	if plan.EventTime || plan.Rows.Weighted() || plan.Limit == 0 && plan.Calls == nil {
		return nil
	}
	return func(host Host) Operator {
		store := newRowStore(plan.Rows.Values.Arrow())
		return &ranking{plan: plan, rules: rules, host: host, store: store, trimBytes: minTrimBytes}
	}
}

// A ranking is the Operator of a ranker: window functions, or the first rows of each partition. It stores its
// input and sorts it once at the end. With a limit, it also sorts whenever it can expect to drop most rows.
type ranking struct {
	plan  *model.Ranker
	rules RankingRules
	host  Host
	store rowStore
	// trimBytes is the size of the state at which the rows beyond the limit are dropped next.
	trimBytes int64

	// After End, columns has the sorted rows, of which those in [next, end) remain.
	columns   []arrow.Array
	next, end int
	// ranks has an element for each row if the plan has a limit. Otherwise over computes the calls.
	ranks []int64
	over  WindowCalls
}

// peakBytes returns the memory that sorting the stored rows takes. Their size counts twice: first for their
// encoded keys, and then for the sorted copy.
func (r *ranking) peakBytes() int64 { return 2*r.store.bytes + sortBytesPerRow*int64(r.store.rows) }

func (r *ranking) Add(ctx context.Context, _ int, rows arrow.RecordBatch) error {
	if err := r.checkSortKeys(rows); err != nil {
		return err
	}
	if err := r.store.add(rows.Columns(), int(rows.NumRows())); err != nil {
		return err
	}
	if err := r.host.ResizeState(r.peakBytes()); err != nil {
		return err
	}
	if r.plan.Limit == 0 || r.peakBytes() < r.trimBytes {
		return nil
	}
	columns, boundaries, err := r.sort(ctx)
	if err != nil {
		return err
	}
	if err := r.store.add(columns, len(boundaries)); err != nil {
		return err
	}
	r.trimBytes = max(trimFactor*r.peakBytes(), minTrimBytes)
	return r.host.ResizeState(r.peakBytes())
}

// checkSortKeys rejects the rows whose values of ORDER BY are too long for a machine, so that a query does not
// start to fail when it spills.
func (r *ranking) checkSortKeys(rows arrow.RecordBatch) error {
	// A key has fewer than this many bytes for each byte of its values, which counts at least one for each.
	const maxExpansion = 16
	var keys []arrow.Array
	for _, key := range r.plan.Order {
		keys = append(keys, rows.Column(key.Field))
	}
	hasVariableSize := func(column arrow.Array) bool {
		_, fixed := column.DataType().(arrow.FixedWidthDataType)
		return !fixed
	}
	if !slices.ContainsFunc(keys, hasVariableSize) {
		return nil
	}
	encoder := stateful.NewOrderEncoder(r.plan.Order)
	encoder.Reset(rows.Columns())
	var key []byte
	for row, size := range (batch.Piece{Record: recordOf(keys, int(rows.NumRows()))}).RowBytes(nil) {
		if int(size) <= r.rules.MaxSortKeyBytes/maxExpansion {
			continue
		}
		key = encoder.Append(key[:0], row)
		if len(key) > r.rules.MaxSortKeyBytes {
			return &RowError{r.rules.SortKeyFailure(row, len(key))}
		}
	}
	return nil
}

// sort empties the store. It returns the rows within the limit in sorted order, and the boundary before each.
func (r *ranking) sort(ctx context.Context) ([]arrow.Array, []Boundary, error) {
	rows := r.store.rows
	columns := r.store.drain(0)
	order, boundaries, err := sortRows(ctx, r.plan, columns, rows)
	if err != nil {
		return nil, nil, err
	}
	if r.plan.Limit > 0 {
		counter, kept := rankCounter{ranking: r.plan.Ranking}, 0
		for i, boundary := range boundaries {
			if counter.next(boundary) <= r.plan.Limit {
				order[kept], boundaries[kept] = order[i], boundary
				kept++
			}
		}
		order, boundaries = order[:kept], boundaries[:kept]
	}
	for i, column := range columns {
		columns[i] = batch.TakeColumn(column, order, memory.DefaultAllocator)
	}
	return columns, boundaries, nil
}

func (r *ranking) End(ctx context.Context, _ int) error {
	if r.store.rows == 0 {
		return nil
	}
	columns, boundaries, err := r.sort(ctx)
	if err != nil {
		return err
	}
	r.columns, r.end = columns, len(boundaries)
	if r.plan.Limit > 0 {
		counter := rankCounter{ranking: r.plan.Ranking}
		r.ranks = make([]int64, r.end)
		for i, boundary := range boundaries {
			r.ranks[i] = counter.next(boundary)
		}
	} else {
		reserve := func(bytes int) error { return r.host.ResizeBuffers(int64(bytes)) }
		r.over = r.rules.NewCalls(r.plan, sortedRowsOf(columns, boundaries), reserve)
	}
	return r.host.ResizeState(bytesOf(columns, 0, r.end) + int64(len(boundaries)+8*len(r.ranks)))
}

func (r *ranking) Next() (*stateful.Result, error) {
	if r.next == r.end {
		return nil, nil
	}
	computed, err := r.compute(fittingRows(r.columns, r.next, r.end))
	if err != nil {
		return nil, err
	}
	rows := computed[0].Len()
	fields := sliceColumns(r.columns, r.next, r.next+rows)
	r.next += rows
	return newResult(rows, fields, computed), nil
}

// compute returns the rank, or the results of the calls, for at least one and at most maxRows further rows.
func (r *ranking) compute(maxRows int) ([]arrow.Array, error) {
	if r.over == nil {
		return []arrow.Array{columnOf(arrow.PrimitiveTypes.Int64, r.ranks[r.next:][:maxRows])}, nil
	}
	computed, err := r.over.Next(maxRows, resultBytes)
	if err != nil {
		return nil, err
	}
	return computed, r.host.ResizeBuffers(int64(r.over.FrameBytes()))
}

// A rankCounter ranks sorted rows.
type rankCounter struct {
	ranking model.Ranking
	// position and rank are those of the last row. Both count from 1 in each partition.
	position, rank int64
}

// next returns the rank of the row after a boundary.
func (c *rankCounter) next(boundary Boundary) int64 {
	if boundary == FirstOfPartition {
		c.position, c.rank = 0, 0
	}
	c.position++
	switch {
	case boundary == Peer && c.ranking != model.RowNumber:
	case c.ranking == model.DenseRank:
		c.rank++
	default:
		c.rank = c.position
	}
	return c.rank
}
