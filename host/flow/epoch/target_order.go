// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Subscriptions and CHANGES need the result of each commit. If the operators before them lag, they get an
// ordered target at once, and each later commit queues another for the same members. Those keep the rows
// of different commits apart, and publish one target after another.
//
// If the queue overflows, all its targets are abandoned. The commits then merge, which State.Merged reports.

// MaxQueuedTargets is how many commits an ordered target may fall behind.
const MaxQueuedTargets = 1024

// queuedTarget is an epoch that the members of an ordered target have yet to begin.
type queuedTarget struct {
	id TargetID
	// affected lists the members downstream of its commit.
	affected []ident.Name
}

// newest returns the ID of the last queued target, or else that of t.
func (t *target) newest() TargetID {
	if len(t.queued) == 0 {
		return t.id
	}
	return t.queued[len(t.queued)-1].id
}

// enqueue adds an entry to t.queued, or to the one with its ID.
func (t *target) enqueue(next queuedTarget) {
	i, found := slices.BinarySearchFunc(t.queued, next.id, func(q queuedTarget, id TargetID) int {
		return cmp.Compare(q.id, id)
	})
	if found {
		t.queued[i].affected = slices.Concat(t.queued[i].affected, next.affected)
	} else {
		t.queued = slices.Insert(t.queued, i, next)
	}
}

// queuedCommits returns how many of the queued targets affect an operator. t may be nil.
func (t *target) queuedCommits(name ident.Name) (n int) {
	for i := 0; t != nil && i < len(t.queued); i++ {
		if slices.Contains(t.queued[i].affected, name) {
			n++
		}
	}
	return n
}

// orderedReaders returns the members of a target that need each commit.
func (c *Coordinator) orderedReaders(t *target) (readers []ident.Name) {
	for _, name := range c.ordered {
		if t.members[name] {
			readers = append(readers, name)
		}
	}
	return readers
}

// planOrderedTargets returns targets at the last epoch for the operators that have begun to lag, if their
// members can follow at once.
func (c *Coordinator) planOrderedTargets() []*target {
	set := &c.targets
	if len(c.ordered) == 0 {
		return nil
	}
	// A reader of CHANGES keeps the commits apart in its own state, but cannot stop after each.
	lagging := union(slices.Collect(maps.Keys(set.lags)), slices.Collect(maps.Keys(set.abandoning)))
	planned := c.planTargets(slices.DeleteFunc(lagging, c.needsEachCommit))
	for _, t := range planned {
		t.id, t.ordered = TargetID(c.state.Round), true
	}

	// There is no time to announce them. Within a shard, no row can overtake a target anyway.
	return slices.DeleteFunc(planned, func(t *target) bool {
		for name, inputs := range t.deferred {
			if len(inputs) > 0 && !c.sharesShardWithProducers(name) {
				return true
			}
		}
		return false
	})
}

// beginOrderedTargets activates the targets that can still give some reader each commit.
func (c *Coordinator) beginOrderedTargets() {
	for _, t := range c.planOrderedTargets() {
		if slices.ContainsFunc(c.orderedReaders(t), c.lacksAtMostOneCommit) {
			c.targets.active = append(c.targets.active, t)
		}
	}
}

// resumeOrderedTargets sets State.Targets for an epoch that has been opened again. A member that has restarted
// with deferred rows reports itself as abandoning, which ends its target.
func (c *Coordinator) resumeOrderedTargets() {
	c.clearAnnouncements()
	c.targets.active = slices.DeleteFunc(c.targets.active, func(t *target) bool { return !t.ordered })
	for _, t := range c.targets.active {
		c.announce(t)
	}
}

// advanceOrdered follows the epoch that was just published. It reports false if the target ends.
func (c *Coordinator) advanceOrdered(t *target) bool {
	readers := c.orderedReaders(t)
	if len(readers) == 0 || !c.hasWholeInput(t) {
		return false
	}

	// Queue the epoch for the members that it concerns. Those that were only just added already have it as
	// their target. The epoch has omitted their readers, which therefore count as working.
	set, next := &c.targets, queuedTarget{id: TargetID(c.state.Round)}
	var lags, working bool
	for name := range t.members {
		isNew := t.firstIDs[name] == next.id
		if set.commits.affected[name] && !isNew {
			next.affected = append(next.affected, name)
		}
		lags = lags || set.lags[name].Cost != 0
		working = working || set.lags[name].Working || isNew
	}
	if len(next.affected) > 0 {
		t.enqueue(next)
	}
	if working {
		return len(t.queued) <= MaxQueuedTargets
	}

	// The current target is done. The next one is needed unless all have caught up, or no reader can follow.
	published := slices.ContainsFunc(readers, func(name ident.Name) bool { return !c.state.Loading[name] })
	continues := t.hasWaitingMembers() || lags && published && len(t.queued) > 0
	if continues {
		t.id, t.queued = t.queued[0].id, t.queued[1:]
	}
	return continues
}

// hasWholeInput reports whether the members of a target have all their input of the last epoch, and can defer more.
func (c *Coordinator) hasWholeInput(t *target) bool {
	for name := range t.members {
		lacksInput := c.targets.abandoning[name] || c.isBehind(name) && slices.Contains(t.roots, name)
		if lacksInput && !t.waits(name) || !c.otherInputsAreComplete(t, name) {
			return false
		}
	}
	return true
}

// sharesShardWithProducers reports whether a reader and the nearest operators above it all run in one shard.
func (c *Coordinator) sharesShardWithProducers(reader ident.Name) bool {
	shards := c.group.Operators.At(reader).Shards
	for _, producer := range c.producersOf(reader) {
		shards = union(shards, c.group.Operators.At(producer).Shards)
	}
	return len(shards) == 1
}
