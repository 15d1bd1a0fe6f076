// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// The kernels in this file exist for queries that run once. No stored plan calls them.

func init() {
	registerSQL([]sqlKernel{
		{"sql_statement_timestamp() DATETIME VOLATILE", func(site) node { return wallClockReading(WallClock.StatementTime) }},
		{"sql_clock_timestamp() DATETIME VOLATILE", func(site) node { return wallClockReading(WallClock.CurrentTime) }},
	})
}

// A WallClock is a Meter that also tells the time, in nanoseconds since 1970.
type WallClock interface {
	StatementTime() int64
	CurrentTime() int64
}

// wallClockReading is read for each row, and cut to microseconds. Without a WallClock it is now().
type wallClockReading func(WallClock) int64

func (read wallClockReading) eval(r *run, sel []byte) column {
	clock, ok := r.mem.meter.(WallClock)
	if !ok {
		return now{}.eval(r, sel)
	}
	out := r.newFixed(types.Datetime, r.n, false, false)
	times := loop.View[int64](out.fixed)
	for i := range times {
		times[i] = read(clock) / 1000 * 1000
	}
	return out
}
