// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

// Dense says that the rows which passed a filter are most of their record. Routes are then run over all of it, which is cheaper than to copy
// them out now and again at the flush. A route that fails for any row is run again over a copy: a row that did not pass must not fail.
func Dense(record arrow.RecordBatch, passed []uint32) bool {
	all, some := batch.Piece{Record: record}, batch.Piece{Record: record, Rows: passed}
	return 4*some.Len() >= 3*all.Len() && 4*some.Bytes() >= 3*all.Bytes()
}

// Kept lists the rows that the present route keeps among those that passed. In both lists nil stands for all rows.
func (w *Workbench) Kept(passed []uint32) []uint32 {
	if w.Out.All {
		return passed
	}
	return w.Among(passed, w.Out.Keep)
}

// Among lists the rows of a selection among those that passed. In both lists nil stands for all rows.
func (w *Workbench) Among(passed []uint32, mask []byte) []uint32 {
	if passed == nil {
		rows, _ := RowsOf(mask, w.Env.Rows)
		return rows
	}
	rows := make([]uint32, 0, len(passed))
	for _, row := range passed {
		if mask[row>>3]>>(row&7)&1 != 0 {
			rows = append(rows, row)
		}
	}
	if 2*len(rows) < cap(rows) {
		return slices.Clone(rows) // the list waits in a route buffer
	}
	return rows
}
