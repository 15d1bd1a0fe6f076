// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Throttled returns State.Throttled. The caller must not change the result.
func (c *Coordinator) Throttled() map[ident.Name]Delay { return c.state.Throttled }

// InheritThrottled throttles those of some gates that are in the group, until all its shards have reported.
// Otherwise each change of a group would let rows into a congested relay. It must precede the first Step.
func (c *Coordinator) InheritThrottled(gates map[ident.Name]Delay) {
	c.state.Throttled = maps.Clone(gates)
	maps.DeleteFunc(c.state.Throttled, func(gate ident.Name, _ Delay) bool { return !c.group.Operators.Has(gate) })
}

// updateThrottled sets State.Throttled to the union of what the shards ask for. It releases no gate while a
// shard with members is not connected, since that may be the congested one.
func (c *Coordinator) updateThrottled() {
	var throttled map[ident.Name]Delay
	isMissing := func(shard ident.Shard) bool { return c.summaries[shard].Incarnation == 0 }
	if len(c.state.Throttled) > 0 && slices.ContainsFunc(c.shards, isMissing) {
		throttled = maps.Clone(c.state.Throttled)
	}
	for _, shard := range c.recipients {
		for gate, cause := range c.summaries[shard].Throttled {
			if throttled == nil {
				throttled = make(map[ident.Name]Delay)
			}
			throttled[gate] = throttled[gate].Or(cause)
		}
	}
	if !maps.Equal(throttled, c.state.Throttled) {
		c.state.Throttled = throttled
		c.changed = true
	}
}
