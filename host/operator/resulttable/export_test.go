// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// ReadEpoch calls add for each row of a small table, with its values joined by "|".
func ReadEpoch(plan *model.ResultTable, state keyed.State, n epoch.Number, add func(row string, copies int)) error {
	r := &Reader{
		query: &model.ViewQuery{Table: plan}, epoch: n, entry: newEntry(plan),
		page: rowcodec.NewSchemaDecoder(plan.Rows.Values.Arrow()),
	}
	for _, b := range slices.Collect(state.Branches) {
		if _, err := r.readPage(state, b, nil); err != nil {
			return err
		}
		columns := r.page.Finish(memory.DefaultAllocator)
		for row, copies := range r.copies {
			var values []string
			for _, c := range columns {
				values = append(values, c.ValueStr(row))
			}
			add(strings.Join(values, "|"), int(copies))
		}
	}
	return nil
}
