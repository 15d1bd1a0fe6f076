// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// suitsSortedWindow reports whether sortedWindow can compute an operator.
func (p *operatorPlan) suitsSortedWindow() bool {
	return p.newFinite != nil && p.sortedRanker() != nil && finite.SuitsSortedWindow(p.sortedRanker())
}

// sortedWindow computes window functions whose input does not fit in memory. It sorts the rows on disk, and passes
// over them once, so the size of a partition does not matter.
func (r *run) sortedWindow(stage *sqlapi.Stage, inputs []cursor) cursor {
	plan := r.plan.operators[stage]
	sorter := &partitionedCursor{run: r, stage: stage, plan: plan, inputs: inputs}
	host := &finiteDriver{operatorCursor: &operatorCursor{run: r, stage: stage, plan: plan}}
	var window *finite.SortedWindow
	return cursorFunc(func() (arrow.RecordBatch, error) {
		if window == nil {
			if err := sorter.sortInputs(); err != nil {
				return nil, err
			}
			all := sorter.sorted[0]
			sorted := all.takeWhile(func(uint64) bool { return true })
			input := func() (arrow.RecordBatch, error) { return r.pull(sorted) }
			window = finite.NewSortedWindow(plan.sortedRanker(), *plan.rankingRules, host, int(all.count), input)
		}
		result, err := window.Next()
		if err != nil {
			return nil, host.convertError(err)
		}
		if result == nil {
			return nil, cmp.Or(host.ResizeBuffers(0), r.resizeBuffer(&host.resultBytes, 0))
		}
		if err := r.resizeBuffer(&host.resultBytes, resultBytes(result)); err != nil {
			return nil, err
		}
		return host.construct(result)
	})
}
