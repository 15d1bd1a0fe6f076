// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
)

// req: N-029 half: slots bound each operation and peer; there is no ceiling in bytes for a class
func TestLargeQuestionsWaitAtTheCaller(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		ask, caller := echo(peer.Control), c.Start(1)
		var held atomic.Int64
		release := make(chan struct{})
		ask.Serve(c.Start(2), func(_ context.Context, _ peer.Caller, text string) (echoed, error) {
			if text != "" {
				held.Add(1)
				<-release
			}
			return echoed{}, nil
		})
		call := func(size int) {
			if _, err := ask.Call(t.Context(), caller, 2, strings.Repeat("x", size)); err != nil {
				t.Error(err)
			}
		}
		var callers sync.WaitGroup
		for range 12 {
			callers.Go(func() { call(65 << 10) })
		}
		time.Sleep(3 * time.Second)
		call(0)
		if held.Load() != 4 {
			t.Errorf("the other node holds %d", held.Load())
		}
		close(release)
		callers.Wait()
	})
}
