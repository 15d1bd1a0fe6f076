// SPDX-License-Identifier: Apache-2.0

package budget

import (
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestOneReservationMayExceedThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(100 * poolHeapShare)
		a, b, c := reservation{pool: p}, reservation{pool: p}, reservation{pool: p}
		for _, bytes := range []int{60, 60, 1000} {
			require.Equal(t, a.tryGrow(bytes), true)
		}
		require.Equal(t, b.tryGrow(100), true)
		require.Equal(t, c.grow(1, func() bool { return false }), false)

		granted := make(chan bool, 1)
		go func() { granted <- c.grow(500, func() bool { return true }) }()
		b.Release()
		synctest.Wait()
		require.Equal(t, len(granted), 0)
		a.Release()
		require.Equal(t, <-granted, true)
		c.Release()
		require.Equal(t, p.free.Load(), 100)
		require.Equal(t, len(p.overdraft), 0)
	})
}
