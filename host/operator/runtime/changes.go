// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/model"
)

// OwnChanges returns the rows of an updating view that are meant for a reader: the changes, and the rows of
// its own backfill, if it has one. It returns nil, for all rows, if no row belongs to any backfill.
func OwnChanges(record arrow.RecordBatch, backfill string) []uint32 {
	const opBytes = len(model.OpInsert) // also the length of the other operations
	ops := record.Column(0).(*array.String)
	if len(ops.ValueBytes()) == opBytes*ops.Len() {
		return nil
	}
	rows := []uint32{}
	for row := range ops.Len() {
		if op := ops.Value(row); len(op) == opBytes || op == backfill {
			rows = append(rows, uint32(row))
		}
	}
	return rows
}
