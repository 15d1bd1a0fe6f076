// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/schedule"
)

// offsetWarned is the difference between two system clocks above which the operator is told. Leases do not depend on it; domain time does.
const offsetWarned = 500 * time.Millisecond

// report logs each change once. It has a goroutine of its own, so that a slow reader of the log costs no lease.
func (h *Holder) report(ctx context.Context) {
	log := h.cfg.Logger
	had, lapsed := false, false
	silent, skewed := map[ident.Node]bool{}, map[ident.Node]bool{}
	osclock.Every(ctx, 2*schedule.Round, func() {
		good := h.Good()
		if good && lapsed {
			log.Info("this node has its lease again")
		} else if !good && had && !lapsed {
			log.Warn("this node lost its lease and runs no domain: it reaches no quorum, or a disk is too slow for the log")
		}
		had, lapsed = had || good, had && !good
		for _, n := range h.others() {
			health := h.Health(n)
			if health.Incarnation == 0 {
				continue
			}
			if health.Up && silent[n] {
				log.Info("a node answers again", "peer", n.String())
			} else if !health.Up && !silent[n] && !h.cfg.Log.State().Nodes[n].Terminating {
				log.Warn("a node does not answer", "peer", n.String())
			}
			silent[n] = !health.Up
			if offset := health.ClockOffset.Abs(); offset > offsetWarned && !skewed[n] {
				skewed[n] = true
				log.Warn("the clock of a node differs from ours by more than 500 ms; synchronize the system clocks", "peer", n.String(),
					"clock_offset_ms", health.ClockOffset.Milliseconds())
			} else if offset < offsetWarned/2 {
				skewed[n] = false
			}
		}
	})
}
