// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"errors"
	"strings"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// ownedShard is what this node remembers about a shard for one ownership epoch.
type ownedShard struct {
	epoch      ident.Revision
	writableAt vtime.Boot // when the lease of the previous owner has expired
}

// ownership is the shards that this node owns at a revision. It is immutable.
type ownership struct {
	revision ident.Revision
	shards   map[ident.ShardID]ownedShard
}

// ownershipLoop follows the log to keep c.ownership current.
func (c *Controller) ownershipLoop(ctx context.Context) {
	var seen *registry.State
	_ = c.until(ctx, func(state *registry.State) bool {
		if state == seen {
			return false
		}
		seen = state
		previous := c.ownership.Load().shards
		owned := map[ident.ShardID]ownedShard{}
		for sh := range state.Shards() {
			if sh.Owner() != c.cfg.Self.Node {
				continue
			}
			o := previous[sh.ID]
			if o.epoch != sh.OwnerEpoch {
				o.epoch = sh.OwnerEpoch
				o.writableAt = schedule.TimingOf(state).WritableAt(sh.Ownership, osclock.Boot())
				c.cfg.Lease.Refresh() // the shard starts only after a read that shows this epoch
			}
			owned[sh.ID] = o
		}
		c.ownership.Store(&ownership{state.Revision, owned})
		return false
	})
}

// failureOf converts an error to the form that is stored and shown.
func failureOf(err error) registry.MoveFailure {
	f, ok := errors.AsType[*fault.Error](err)
	switch {
	case ok && f.Op == "":
		return registry.MoveFailure{Code: f.Code, Text: f.Detail}
	case ok:
		return registry.MoveFailure{Code: f.Code, Text: strings.ToValidUTF8(err.Error(), "?")}
	case errors.Is(err, context.DeadlineExceeded):
		return registry.MoveFailure{Code: fault.ClusterMove, Text: "the move timed out"}
	}
	return registry.MoveFailure{Code: fault.ClusterMove, Text: strings.ToValidUTF8(err.Error(), "?")}
}
