// SPDX-License-Identifier: Apache-2.0

package owners

import (
	"context"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// An owner looks for shards without their connectors every connectorInterval. After a failed move it waits
// twice as long each time, up to maxConnectorInterval, because each attempt pauses the domain.
const (
	connectorInterval    = time.Second
	maxConnectorInterval = time.Minute
)

// connectorLoop moves this node's running shards to nodes that have their connectors, if this one does not.
// That happens when a definition is added during the rollout of a connector, or when a node restarts
// without one. A shard stays while no node can take it.
func (c *Controller) connectorLoop(ctx context.Context) {
	// Reading the definitions is expensive, so a shard that has its connectors is skipped until it changes.
	type version struct{ model, layout ident.Revision }
	var complete map[ident.ShardID]version
	retry := osclock.Backoff{Min: 2 * connectorInterval, Max: maxConnectorInterval}
	for tick := range osclock.Ticks(ctx, connectorInterval) {
		before, failed := complete, false
		complete = map[ident.ShardID]version{}
		for sh := range c.cfg.Log.State().Shards() {
			if sh.Owner() != c.cfg.Self.Node || !sh.Running() {
				continue
			}
			now := version{sh.Domain.Model, sh.Domain.LayoutChanged}
			if before[sh.ID] == now || len(c.cfg.Requirements.MissingConnectors(sh)) == 0 {
				complete[sh.ID] = now
				continue
			}
			r := moveRequest{target: c.connectorTarget, permanent: true, reason: "its owner lacks a connector"}
			err := c.moveShards(ctx, sh.ID.Domain, []ident.Shard{sh.ID.Shard}, sh.Owner(), r)
			if err != nil && ctx.Err() == nil {
				c.logger(sh.ID).Warn("automatic move failed", "reason", r.reason, "error", failureOf(err).Text)
				failed = true
			}
		}
		if failed {
			tick.Interval = retry.Next()
		} else {
			tick.Interval = connectorInterval
			retry.Reset()
		}
	}
}

// connectorTarget chooses a node that has the connectors which this one lacks for a shard, or 0.
func (c *Controller) connectorTarget(ctx context.Context, sh registry.Shard) (ident.Node, error) {
	connectors := c.cfg.Requirements.MissingConnectors(sh)
	if len(connectors) == 0 || !sh.Running() {
		return 0, nil
	}
	plan := c.reserve(sh)
	missing := c.preflight(ctx, sh, slices.Insert(plan.Candidates(sh), 0, sh.Owner()))
	return plan.TargetWith(sh, missing, connectors), nil
}
