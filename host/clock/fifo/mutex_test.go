// SPDX-License-Identifier: Apache-2.0

package fifo

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestWaitersRunInOrderWhileVirtualTimeAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu Mutex
		var waiters sync.WaitGroup
		var got []int
		for i := range 3 {
			waiters.Go(func() {
				mu.Lock()
				defer mu.Unlock()
				got = append(got, i)
				time.Sleep(time.Second)
				got = append(got, i)
			})
			synctest.Wait()
		}
		waiters.Wait()
		if want := []int{0, 0, 1, 1, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("the sections began and ended as %v, want %v", got, want)
		}
	})
}
