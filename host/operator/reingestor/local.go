// SPDX-License-Identifier: Apache-2.0

package reingestor

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// localKey returns the least value of ast.LocalKeyField that belongs to this subtask, if the branch
// has that key.
func (r *Reingestor) localKey(to *model.Branch) (key int64, ok bool) {
	if !ast.IsGenerated(r.Plan.Definition) || to.Schema.Field(0).Name != ast.LocalKeyField {
		return 0, false
	}
	keys := batch.NewKeys(batch.NewKeyForm(to.StorageName(), to.Schema))
	for ; ; key++ {
		keys.Number(nil, repeated(key, 1), nil)
		if ident.SubtaskOf(keys.Round()[key].KeyGroup(), r.Subtask.Parallelism()).Index == r.Subtask.Index {
			return key, true
		}
	}
}

// repeated returns the key columns of rows with one local key. They need not be released.
func repeated(key int64, rows int) []arrow.Array {
	values := memory.NewBufferBytes(arrow.GetBytes(slices.Repeat([]int64{key}, rows)))
	data := array.NewData(arrow.PrimitiveTypes.Int64, rows, []*memory.Buffer{nil, values}, nil, 0, 0)
	return []arrow.Array{array.NewInt64Data(data)}
}
