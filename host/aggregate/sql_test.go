// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// The results are the same however the rows are divided among batches and panes.
func TestSQLAggregatesMerge(t *testing.T) {
	values := make([]float64, 200)
	for i := range values {
		values[i] = float64(100 - i/2)
	}
	values[7] = math.Inf(1)
	for arguments, want := range map[string]string{
		"'sum', a": "+Inf", "'avg', a": "+Inf", "'stddev_pop', a": "NaN", "'corr', a, b": "NaN",
		"'approx_top_k', a, '1', '256'": "[1]", "'median', a": "50.5", "'count', a, unique()": "101",
		"'mode', a": "100", "'last', a": "1", "'min', a, '3'": "[1,1,2]", "'sum', a, filter(a < 3.0)": "6",
	} {
		f := floats(t, values, "sql_aggregate("+arguments+")")
		require.Equal(t, len(f.failures), 0)
		for seed := range soak.Seeds(4, 100) {
			out := f.set.NewOutput()
			require.NoError(t, out.Append(0, 0, false, f.tree(rand.New(rand.NewPCG(seed, 0)), sequence(len(values)), 30)))
			columns, overflows := out.Finish(memory.DefaultAllocator)
			if got := columns[firstCallColumn].ValueStr(0); got != want || overflows != nil {
				t.Errorf("%s: got %s and %v, want %s", arguments, got, overflows, want)
			}
		}
	}
}

func TestOversizedPaneIsReported(t *testing.T) {
	typ, text := types.Of(types.String), strings.Repeat("x", 1<<20)
	column := parseColumn(t, typ, []*string{&text})
	f := build(t, typ, typ, "sql_aggregate('list', a, order_by(b, 'ASC'))").load(column, column, nil)
	state := f.add(make([]uint32, 66), 65)
	require.Equal(t, len(state), f.set.Size()+len(oversized))
	out := f.set.NewOutput()
	require.NoError(t, out.Append(0, 0, false, state))
	_, overflows := out.Finish(memory.DefaultAllocator)
	require.Equal(t, strings.Contains(overflows[0][0].Text, "more than 64 MiB"), true)
}
