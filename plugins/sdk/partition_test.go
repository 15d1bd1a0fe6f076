// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestTakeCopiesEveryType(t *testing.T) {
	types := arrow.PrimitiveTypes
	for values, kind := range map[string]arrow.DataType{
		`[0, 1, null, -128]`:                  types.Int8,
		`[0, 1, null, 4294967295]`:            types.Uint32,
		`[0, 1, null, 0.1]`:                   types.Float32,
		`[true, false, null, true]`:           arrow.FixedWidthTypes.Boolean,
		`["a", "(null)", null, ""]`:           arrow.BinaryTypes.String,
		`[0, 1, null, 1700000000000000001]`:   arrow.FixedWidthTypes.Timestamp_ns,
		`[[1], [], null, [2, 3]]`:             arrow.ListOf(types.Int16),
		`[[1, 2], [3, 4], null, [5.5, 1e-9]]`: arrow.FixedSizeListOf(2, types.Float64),
	} {
		all, _, err := array.FromJSON(memory.DefaultAllocator, kind, strings.NewReader(values))
		require.NoError(t, err)
		want := array.NewSlice(all, 1, 4)
		if got := take(want, []int{0, 1, 2}); !array.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", kind, got, want)
		}
	}
}
