// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"maps"
	"slices"
)

// AwaitAdmitted waits for the commands that run at the call, until ctx ends (D-014). It gives the number of those that still run.
func (c *Control) AwaitAdmitted(ctx context.Context) (running int) {
	c.mu.Lock()
	admitted := slices.Collect(maps.Values(c.mu.running))
	c.mu.Unlock()
	for _, x := range admitted {
		select {
		case <-x.done:
		case <-ctx.Done():
		}
		select {
		case <-x.done:
		default:
			running++
		}
	}
	return running
}
