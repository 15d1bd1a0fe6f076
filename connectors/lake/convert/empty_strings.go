// SPDX-License-Identifier: Apache-2.0

package convert

import (
	"github.com/apache/arrow-go/v18/arrow"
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
