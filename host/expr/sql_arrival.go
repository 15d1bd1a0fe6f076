// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

func init() {
	registerSQL([]sqlKernel{{"sql_arrival() I64 VOLATILE", func(site) node { return new(arrival) }}})
}

// arrival numbers rows in the order in which it sees them. It counts from the nanoseconds of the clock at its
// first row, so that the numbers also increase across a restart.
type arrival struct{ next atomic.Int64 }

func (a *arrival) eval(r *run, _ []byte) column {
	out := r.newFixed(types.I64, r.n, false, false)
	a.next.CompareAndSwap(0, r.env.Now.NS())
	first := a.next.Add(int64(r.n)) - int64(r.n)
	numbers := loop.View[int64](out.fixed)
	for i := range numbers {
		numbers[i] = first + int64(i)
	}
	return out
}
