// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// stallTolerance is how long a full relay may admit nothing before the state downstream stops aging.
const stallTolerance = time.Second

// tickHub reports to the hub that the execution is running, and which relays are stalled.
func (x *execution) tickHub(relays buffers, now vtime.Mono) {
	if x.engine.config.Simulation != nil {
		return
	}
	var stalled []ident.Name
	for p, r := range relays.All() {
		if r.Stalled(now.NS(), stallTolerance) {
			stalled = append(stalled, p.relay)
		}
	}
	x.hub.Tick(stalled)
}
