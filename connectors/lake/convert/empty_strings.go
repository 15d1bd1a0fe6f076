// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/compute"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// PrepareEmptyStrings must be called on columns before arrow-go writes them to Parquet. It modifies them
// in place, without changing their values.
//
// An array of only empty strings can have a nil slice for its bytes. The library leaves nil values out of
// the statistics, so the minimum would be too great, and readers would skip rows that match a filter.
func PrepareEmptyStrings(columns ...arrow.Array) {
	for _, c := range columns {
		prepareEmptyStrings(c.Data())
	}
}

func prepareEmptyStrings(data arrow.ArrayData) {
	buffers := data.Buffers()
	if arrow.IsBaseBinary(data.DataType().ID()) && buffers[2] != nil && buffers[2].Bytes() == nil {
		buffers[2] = memory.NewBufferBytes([]byte{}) // the old buffer has no memory to release
	}
	for _, child := range data.Children() {
		prepareEmptyStrings(child)
	}
}

// WithPreparedTake returns a context in which compute.Take applies [PrepareEmptyStrings] to its
// results. It is for libraries that partition or sort rows before they write them: the copies have
// new buffers, so preparing the input is not enough.
func WithPreparedTake(ctx context.Context) context.Context {
	execution := compute.GetExecCtx(ctx)
	take, _ := execution.Registry.GetFunction("array_take") // built in, and called for each column
	execution.Registry = compute.NewChildRegistry(execution.Registry)
	execution.Registry.AddFunction(preparedTake{take}, true)
	return compute.SetExecCtx(ctx, execution)
}

type preparedTake struct{ compute.Function }

// Execute implements compute.Function.
func (f preparedTake) Execute(
	ctx context.Context, options compute.FunctionOptions, arguments ...compute.Datum,
) (compute.Datum, error) {
	result, err := f.Function.Execute(ctx, options, arguments...)
	if column, ok := result.(*compute.ArrayDatum); ok && err == nil {
		prepareEmptyStrings(column.Value)
	}
	return result, err
}
