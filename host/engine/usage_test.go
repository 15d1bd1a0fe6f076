// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestSinkLag(t *testing.T) {
	var lag sinkLag
	sample := func(second int, c sinkCounts) int {
		return int(lag.sample(c, vtime.MonoFromNS(int64(second)*1e9)).Seconds())
	}
	for second, step := range []struct {
		counts sinkCounts
		want   int
	}{
		{sinkCounts{waiting: 5}, 0},
		{sinkCounts{written: 5, waiting: 5}, 0}, // a busy sink that keeps up
		{sinkCounts{written: 5, waiting: 9}, 1},
		{sinkCounts{written: 9, waiting: 5}, 2},
		{sinkCounts{written: 10, waiting: 4}, 2},
		{sinkCounts{written: 13, rejected: 1}, 0},
		{sinkCounts{written: 20, rejected: 1}, 1},
		{sinkCounts{written: 21}, 0},
	} {
		require.Equal(t, sample(second, step.counts), step.want)
	}
	for n := range 3 * maxLagMarks {
		require.Equal(t, sample(10+n, sinkCounts{written: 21, waiting: uint64(n + 1)}), n)
	}
	require.Equal(t, len(lag.marks) <= maxLagMarks, true)

	// While the sink catches up, merged marks may overstate the age of the oldest row, but never understate it.
	const rows = 3 * maxLagMarks
	for n := 1; n < rows; n += 7 {
		if got := sample(10+rows, sinkCounts{written: uint64(21 + n), waiting: uint64(rows - n)}); got < rows-n {
			t.Fatalf("the lag is %d s, but the oldest row has waited %d s", got, rows-n)
		}
	}
}
