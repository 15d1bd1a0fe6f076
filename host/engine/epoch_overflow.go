// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"

	"github.com/nervix-go/nervix/host/engine/grouping"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// groupOutputs describes where rows can leave the epoch groups of an execution. It is immutable.
type groupOutputs struct {
	grouping *grouping.Grouping
	// readers has the titles of the operators outside the groups.
	readers map[*owner.Subscription]string
}

// findGroupOutputs finds the outputs of the groups in g. The components outside them must be subscribed.
func findGroupOutputs(g *grouping.Grouping, ungrouped map[*instance]*component) *groupOutputs {
	out := &groupOutputs{g, make(map[*owner.Subscription]string)}
	for _, c := range ungrouped {
		for _, in := range c.inputs {
			for _, s := range *in.subscriptions.Load() {
				out.readers[s] = g.Title(c.plan)
			}
		}
	}
	return out
}

// checkOverflow lets the rows of the groups pass the readers that take none, and throttles the sources of the
// relays that are congested as a result. relays must include all that have rows. Only upkeep may call it.
func (e *epochs) checkOverflow(relays buffers, now vtime.Mono) {
	out := e.outputs.Load()
	if out == nil {
		return
	}
	throttled := make(map[ident.Name]epoch.Delay)
	outside := func(s *owner.Subscription) bool { return out.readers[s] != "" }
	for p, relay := range relays.All() {
		gates, ofGroup := out.grouping.Gates(p.relay)
		if !ofGroup {
			relay.EndOverflow() // a change may have taken it out of its group
			continue
		}
		c := relay.Overflow(now.NS(), epoch.ReaderTimeout, outside)
		if c.Consumer == nil {
			continue
		}
		cause := epoch.Delay{Reason: cmp.Or(out.readers[c.Consumer], "a subscription"), Blocked: c.Idle >= epoch.ReaderOutage}
		for _, gate := range gates {
			// The choice among several causes must not depend on the order of the map.
			if other := throttled[gate]; other.Reason < cause.Reason {
				throttled[gate] = other.Or(cause)
			} else {
				throttled[gate] = cause.Or(other)
			}
		}
	}
	e.Throttle(throttled)
}
