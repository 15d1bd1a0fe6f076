// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// maxInMemoryRank is the largest limit for which a ranker starts in memory. A greater one keeps most of its
// input, as for an OFFSET without LIMIT.
const maxInMemoryRank = 1 << 16

// sortedRanker returns the plan of a ranker whose input may be sorted first, or else nil.
func (p *operatorPlan) sortedRanker() *model.Ranker {
	ranker := model.PlanOf[model.Ranker](p.node)
	if ranker == nil || ranker.EventTime || ranker.Match != nil {
		return nil
	}
	return ranker
}

// A rankOrder encodes keys that sort the rows of each partition as a ranker's machine does.
type rankOrder struct {
	plan        *model.Ranker
	partition   rowcodec.Encoder
	order, ties stateful.OrderEncoder
}

func newRankOrder(plan *model.Ranker) *rankOrder {
	keys := slices.Clone(plan.Partition)
	for _, key := range plan.Order {
		keys = append(keys, key.Field)
	}
	return &rankOrder{
		plan: plan, order: stateful.NewOrderEncoder(plan.Order), ties: stateful.NewTieBreaker(plan.Rows.Values, keys...),
	}
}

func (o *rankOrder) reset(rows arrow.RecordBatch) {
	o.partition.Reset(stateful.SelectColumns(rows.Columns(), o.plan.Partition))
	o.order.Reset(rows.Columns())
	o.ties.Reset(rows.Columns())
}

func (o *rankOrder) append(key []byte, row int) []byte {
	key = o.partition.AppendShortKey(key, row)
	key = o.order.Append(key, row)
	return o.ties.Append(key, row)
}

// A rankCounter ranks rows that arrive in a rankOrder.
type rankCounter struct {
	*rankOrder
	// These describe the last row. position counts from 1 in each partition.
	partitionKey, sortKey []byte
	position, rank        int64

	key []byte // scratch
}

// next returns the rank of the next row.
func (c *rankCounter) next(row int) int64 {
	c.key = c.partition.AppendShortKey(c.key[:0], row)
	if !bytes.Equal(c.key, c.partitionKey) {
		c.partitionKey = append(c.partitionKey[:0], c.key...)
		c.position, c.rank = 0, 0
	}
	c.position++
	c.key = c.order.Append(c.key[:0], row)
	isPeer := c.position > 1 && bytes.Equal(c.key, c.sortKey)
	c.sortKey = append(c.sortKey[:0], c.key...)
	switch {
	case isPeer && c.plan.Ranking != model.RowNumber:
	case c.plan.Ranking == model.DenseRank:
		c.rank++
	default:
		c.rank = c.position
	}
	return c.rank
}

// withinLimit returns the machine's result for the next rows, or nil if all are beyond the limit.
func (c *rankCounter) withinLimit(rows arrow.RecordBatch) *stateful.Result {
	c.reset(rows)
	var kept []int32
	ranks := array.NewInt64Builder(memory.DefaultAllocator)
	weights := array.NewInt64Builder(memory.DefaultAllocator)
	for row := range int(rows.NumRows()) {
		if rank := c.next(row); rank <= c.plan.Limit {
			kept = append(kept, int32(row))
			ranks.Append(rank)
			weights.Append(1)
		}
	}
	if kept == nil {
		return nil
	}
	result := &stateful.Result{Rows: len(kept)}
	fields := slices.Clip(takeRows(rows, kept).Columns())
	result.Columns[expr.RecordInput] = append(fields, ranks.NewArray(), weights.NewArray())
	return result
}

// sortedTop computes a ranker with a limit by an external sort instead of in memory.
func (r *run) sortedTop(stage *sqlapi.Stage, inputs []cursor) cursor {
	plan := r.plan.operators[stage]
	sorter := &partitionedCursor{run: r, stage: stage, plan: plan, inputs: inputs}
	router := &operatorCursor{run: r, stage: stage, plan: plan, inputs: inputs}
	counter := rankCounter{rankOrder: newRankOrder(plan.sortedRanker())}
	var sorted cursor
	return cursorFunc(func() (arrow.RecordBatch, error) {
		if sorted == nil {
			if err := sorter.sortInputs(); err != nil {
				return nil, err
			}
			sorted = sorter.sorted[0].takeWhile(func(uint64) bool { return true })
		}
		for {
			rows, err := r.pull(sorted)
			if rows == nil {
				return nil, err
			}
			if result := counter.withinLimit(rows); result != nil {
				return router.route(result)
			}
		}
	})
}
