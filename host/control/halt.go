// SPDX-License-Identifier: Apache-2.0

package control

import (
	"github.com/nervix-go/nervix/host/registry"
)

// stopHalted commits a STOP for each halt, so that the domain is listed as it is and does not meet the same failure at each restart of the node.
func (c *Control) stopHalted() {
	for {
		select {
		case h := <-c.cfg.Halts:
			stop := &registry.Stop{Domain: h.Domain, Generation: h.Generation, OwnedBefore: h.OwnerEpoch + 1}
			c.mustSettle(&registry.Command{Body: stop}, "a failed domain could not be stopped", h.Domain)
		case <-c.ctx.Done():
			return
		}
	}
}
