// SPDX-License-Identifier: Apache-2.0

package lease

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/schedule"
)

const (
	// offsetAwaited is the most that a domain waits for a clock. One that is further ahead is wrong, and must not stop the work of others.
	offsetAwaited = 5 * time.Second
	// offsetOfOutlier is well below the 5 minutes from which a leader refuses the references of its clients.
	offsetOfOutlier = time.Minute
)

// CatchUp waits until this node's system clock shows what that of a domain's former owner shows at the call, so that domain time does not go back.
// The error is that of ctx.
func (h *Holder) CatchUp(ctx context.Context, domain ident.Domain, former ident.Node) error {
	ahead := h.Health(former).ClockOffset
	if ahead <= offsetAwaited {
		return osclock.Wait(ctx, max(ahead, 0))
	}
	h.cfg.Logger.Warn("domain time goes back: the clock of the former owner was too far ahead to wait for; synchronize the system clocks",
		"domain", string(domain), "peer", former.String(), "clock_offset_ms", ahead.Milliseconds())
	return nil
}

// yieldLead keeps a node from leading while a majority agrees that its clock is wrong: it would refuse the commands of the whole cluster.
func (h *Holder) yieldLead(ctx context.Context) {
	osclock.Every(ctx, 2*schedule.Silence, func() {
		if heir := h.betterClock(); heir != 0 {
			ctx, cancel := osclock.WithTimeout(ctx, schedule.Silence/2)
			defer cancel()
			_ = h.cfg.Log.Resign(ctx, heir) // else in the next round
		}
	})
}

// betterClock is a voter of that majority; 0 without one.
func (h *Holder) betterClock() ident.Node {
	voters, far := 0, map[ident.Node]time.Duration{}
	for id, n := range h.cfg.Log.State().Nodes {
		if n.Role != registry.Voter {
			continue
		}
		voters++
		if health := h.Health(id); health.Up && health.ClockOffset.Abs() > offsetOfOutlier {
			far[id] = health.ClockOffset
		}
	}
	for id, offset := range far {
		agree := 0
		for _, other := range far {
			if (other - offset).Abs() < offsetOfOutlier/2 {
				agree++
			}
		}
		if agree > voters/2 {
			return id
		}
	}
	return 0
}
