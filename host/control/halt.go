// SPDX-License-Identifier: Apache-2.0

package control

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Halt names a generation whose execution has failed for good.
type Halt struct {
	Domain     ident.Domain
	Generation ident.Generation
}

// stopHalted commits a STOP for each halt, so that the domain is listed as it is and does not meet the same failure at each restart of the node.
func (c *Control) stopHalted() {
	for {
		select {
		case h := <-c.cfg.Halts:
			if c.cfg.Log.WaitLeader(c.ctx) == nil && !c.owns(c.State(), h.Domain) {
				continue // it was taken over while this node was cut off, and may run well there
			}
			c.mustSettle(&registry.Command{Body: &registry.Stop{Domain: h.Domain, Generation: h.Generation}}, "a failed domain could not be stopped", h.Domain)
		case <-c.ctx.Done():
			return
		}
	}
}
