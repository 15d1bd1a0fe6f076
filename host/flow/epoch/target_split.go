// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// The members of a target wait for each other, but a runaway join must not hold back the views above or beside it.
// So once only members with an ExcessiveCycle are still working, the target is split. They keep it, with all
// members downstream, and defer whatever the others send from now on. The others are free for the next target.
//
// For example, a cross join reads a ranking. The ranking reaches their target, and its view is published. It then
// gets further targets, while the join finishes the first. After that, the join follows the ranking's next one.

// splitTarget returns the part of a target that must continue. That is t itself unless it can be split.
func (c *Coordinator) splitTarget(t *target) *target {
	slow := &target{
		id: t.id, cost: ExcessiveCycle, readers: make(map[ident.Name]bool),
		members: make(map[ident.Name]bool), deferred: make(map[ident.Name][]int),
	}
	for name := range t.members {
		r := c.targets.lags[name]
		if r.Working && r.Cost != ExcessiveCycle {
			return t
		}
		if r.Working {
			slow.roots, slow.members[name] = append(slow.roots, name), true
			c.addDownstream(slow.readers, name)
		}
	}
	maps.Copy(slow.members, slow.readers)
	maps.DeleteFunc(slow.members, func(name ident.Name, _ bool) bool { return !t.members[name] })
	isOld := func(shard ident.Shard) bool { return !c.summaries[shard].RereadsInputs }
	if len(slow.roots) == 0 || len(slow.members) == len(t.members) || slices.ContainsFunc(c.shards, isOld) {
		return t
	}

	// The members that leave must have passed on all rows of the target, and the others must be able to defer more.
	for name := range t.members {
		switch {
		case !slow.members[name] && c.state.Loading[name]:
			return t
		case slow.members[name] && slow.readers[name]:
			inputs, ok := c.inputsToDefer(slow, name)
			if !ok {
				return t
			}
			slow.deferred[name] = inputs
		}
		if slow.members[name] && c.group.Operators.At(name).Table != "" {
			slow.tables = append(slow.tables, name)
		}
	}
	if len(slow.tables) == 0 {
		return t
	}
	return slow
}

// awaitsPartner reports whether a planned target must wait until an active one has ended. The two lead to a common
// reader, which needs them at the same epoch, so they are then planned as one. The cheaper one never waits.
func (c *Coordinator) awaitsPartner(planned *target) bool {
	return slices.ContainsFunc(c.targets.active, func(active *target) bool {
		isBeside := slices.ContainsFunc(active.roots, func(name ident.Name) bool { return !planned.readers[name] })
		return !active.ordered && isBeside && active.cost <= planned.cost && planned.sharesReader(active)
	})
}
