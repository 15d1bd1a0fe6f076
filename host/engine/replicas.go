// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/checkpoints"
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/state"
)

// save writes positions or traffic, and tells durable when this node and the replicas of the domain have them. After the end of the tenure it tells
// nothing: the execution is about to be revoked, and its sources must hear of no success.
func (x *execution) save(changed state.Selection, write func() state.Ticket, durable func(error)) {
	standby := x.engine.config.Standby
	if standby == nil {
		write().Notify(durable)
		return
	}
	standby.Primary(x.built, 0).Save(changed, write, func(err error) {
		if !fault.Has(err, fault.StateNotOwner) {
			durable(err)
		}
	})
}

// checkpoints is where the guests of the execution keep their state.
func (x *execution) checkpoints() wasmproc.Checkpoints {
	c := &x.engine.config
	if c.Standby == nil {
		return c.Checkpoints
	}
	return checkpoints.New(c.Store, c.Log).During(c.Standby.Primary(x.built, 0))
}

// keepRosters revives the branches that were live, once the sinks are open, and tells the replicas which are.
func (x *execution) keepRosters() {
	for _, saves := range x.saves {
		if saves.roster != nil {
			x.work.Go(func() {
				defer x.contain()
				<-x.ready
				saves.roster.Run(x.ctx, x.opening)
			})
		}
	}
}

// flushRosters lets a successor revive the youngest branches too.
func (x *execution) flushRosters(ctx context.Context) {
	for _, saves := range x.saves {
		if saves.roster != nil && x.ctx.Err() == nil {
			saves.roster.Flush(ctx)
		}
	}
}

// replication adds to the description of a running processor how far its checkpoints are at the replicas.
func (x *execution) replication(processor ident.Name, seen *describe.WASMObservation) {
	standby := x.engine.config.Standby
	if standby == nil {
		return
	}
	for n, plan := range x.graph.WASMs {
		if plan.Ref.Name == processor {
			seen.TakeoverWarning = x.saves[n].roster.Warning()
		}
	}
	waiting := standby.Primary(x.built, 0).Waiting(processor)
	for i := range seen.Branches {
		b := &seen.Branches[i]
		switch confirmed, waits := waiting[b.Fingerprint]; {
		case b.Stage == wasmproc.StageReplicaConfirmed.String():
			b.Confirmed = b.Required
		case waits:
			b.Confirmed = min(uint64(confirmed), b.Required)
			if b.Stage == wasmproc.StageCaptured.String() {
				b.Stage = wasmproc.StageLocallyDurable.String()
			}
		}
	}
}
