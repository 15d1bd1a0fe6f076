// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Successor returns the coordinator that replaces c after a change of its group. It continues the ordered targets
// that the change has not touched, so their readers still get each commit. c must have no write in flight, and
// must not be used afterwards.
//
// records must have those of c.UnsharedRecords(g). The tables that it omits follow c.CommonRecord, and so may
// those that it has, provided that no table outside g does. The successor then takes that record over, and
// need not write the record of each table again.
func (c *Coordinator) Successor(g *Group, records map[ident.Name]Record) *Coordinator {
	next := newCoordinator(g, c.census.next(c.group, g), c.state.Round+1) // the IDs of targets are rounds
	for name, r := range records {
		next.adoptRecord(name, r)
	}
	if len(next.records.own) < next.census.tables {
		next.records.commonName, next.records.common = c.records.commonName, c.records.common
		next.state.Epoch = max(next.state.Epoch, c.records.common.Published+1)
	}
	next.updateViews()

	counts := c.targets.commits.byOperator
	if counts == nil { // c has had no epoch
		counts = c.targets.commits.inherited
	}
	next.targets.commits.inherited = make(map[ident.Name]CommitCount)
	for _, t := range c.targets.active {
		if !t.ordered || !next.adoptTarget(t, c) {
			continue
		}
		next.targets.active = append(next.targets.active, t)
		for name := range t.members {
			next.targets.commits.inherited[name] = counts[name]
		}
	}
	return next
}

// UnsharedRecords returns the operators of a later group, except for those that are sure to follow
// c.CommonRecord. The list may have duplicates and dropped operators. c must have no write in flight.
func (c *Coordinator) UnsharedRecords(g *Group) []ident.Name {
	changed := slices.Collect(hashtrie.Changed(c.group.Operators, g.Operators))
	return slices.AppendSeq(changed, maps.Keys(c.records.own))
}

// adoptTarget removes the dropped operators from a target of the previous coordinator. It reports false if a
// member has other inputs now, or a new reader. That could not follow, and might never get an epoch.
func (c *Coordinator) adoptTarget(t *target, previous *Coordinator) bool {
	isDropped := func(name ident.Name) bool {
		return !c.group.Operators.Has(name)
	}
	maps.DeleteFunc(t.members, func(name ident.Name, _ bool) bool { return isDropped(name) })
	maps.DeleteFunc(t.firstIDs, func(name ident.Name, _ TargetID) bool { return isDropped(name) })
	maps.DeleteFunc(t.readers, func(name ident.Name, _ bool) bool { return isDropped(name) })
	maps.DeleteFunc(t.deferred, func(name ident.Name, _ []int) bool { return isDropped(name) })
	maps.DeleteFunc(t.inputTargets, func(name ident.Name, _ map[int]TargetID) bool { return isDropped(name) })
	t.roots = slices.DeleteFunc(t.roots, isDropped)

	readers := make(map[ident.Name]bool)
	for name := range t.members {
		sameProducers := slices.Equal(union(c.producersOf(name), nil), union(previous.producersOf(name), nil))
		if !sameProducers || c.group.Operators.At(name).Table != previous.group.Operators.At(name).Table {
			return false
		}
		c.addDownstream(readers, name)
	}
	for name := range readers {
		if !t.readers[name] {
			return false
		}
	}
	return len(t.members) > 0
}
