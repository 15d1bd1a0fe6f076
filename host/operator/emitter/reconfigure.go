// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Reconfigure switches the emitter to a plan with the same relays, client and sink. The sink session
// stays open, and payloads that are already encoded are flushed as they are. The conditions of
// runtime.Base.Reconfigure apply.
//
// The plan may lose its Predecessor, but not gain one. mustStart means that the caller has to call Start
// again, to open the sink.
func (e *Emitter) Reconfigure(next *model.Emitter) (mustStart bool) {
	e.Base.Reconfigure(&next.Node)
	e.SetGrowth(runtime.Growth(&next.Node) + growth(next))
	p := e.plan
	p.Codec, p.Construct, p.Where, p.Flush = next.Codec, next.Construct, next.Where, next.Flush
	p.Values, p.Headers, p.Batch = next.Values, next.Headers, next.Batch
	p.Retry, p.Policy, p.GeneralLog = next.Retry, next.Policy, next.GeneralLog
	p.Changes = next.Changes
	e.encoder, e.keyEncoder = newEncoder(next), newKeyEncoder(next)
	if e.pending != nil {
		e.pending.followPlan()
	}
	if e.queue != nil && e.queue.followPlan() {
		e.failDeferred(errRedeliver) // they are queued, and are read again with the new columns
	}
	if e.faults != nil {
		e.faults.Output = next.Output()
	}
	if e.errors != nil {
		e.errors.Flush = next.Flush
	}
	e.Flush()

	p.Predecessor = next.Predecessor
	mustStart = e.openDeferred && !e.awaitsPredecessor()
	if mustStart {
		e.openDeferred = false
	}
	return mustStart
}
