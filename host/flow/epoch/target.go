// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// An operator that revises many results for each commit cannot catch up while writers continue. So it gets a
// target: the epoch that was just published. It finishes exactly the input up to that, and defers the rest.
//
// Joins and unions downstream do the same with their other inputs. Operators that share a reader
// get the same target. The first epoch that finds them all there drains the operators behind them.
// Their tables are published under that epoch's number, but have the rows of the target, and so
// remain lagging.
//
// Targets are not stored. Abandoning one is always safe, because the operator then lags like any other.

// TargetID identifies the targets that were set at the end of one epoch. Zero stands for none.
type TargetID uint64

// RevisionCost classifies the work of one revision of a lagging operator's results.
type RevisionCost uint8

const (
	// NoRevision is for an operator that only follows the target of another.
	NoRevision RevisionCost = iota + 1
	// ShortRevision does not delay a commit noticeably.
	ShortRevision
	// LongRevision may delay a commit only if some view cannot advance otherwise.
	LongRevision
	// ExcessiveRevision must never delay a commit.
	ExcessiveRevision
)

// Revision combines the reports of the lagging units of an operator that accepts targets.
type Revision struct {
	Cost RevisionCost
	// Working means that some unit has no target, or has not reached it.
	Working bool `json:",omitempty"`
	Cause   Delay
}

// Merge combines the revisions of two sets of units.
func (r Revision) Merge(other Revision) Revision {
	return Revision{Cost: max(r.Cost, other.Cost), Working: r.Working || other.Working, Cause: r.Cause.Or(other.Cause)}
}

// targetSet is what a coordinator knows about targets besides State.Targets.
type targetSet struct {
	// active has the targets of the open epoch. No operator is a member of two.
	active []*target
	// revisions has the reports of the last drain, and reached the operators that it found at a target.
	revisions map[ident.Name]Revision
	reached   map[ident.Name]TargetID
	// unbounded has the operators in Summary.Unbounded of that drain.
	unbounded map[ident.Name]bool
	// incomplete has the operators whose own inputs were loading in that epoch, apart from both.
	incomplete map[ident.Name]bool
	// missed has the lagging operators whose target some reader could not follow.
	missed map[ident.Name]bool
	// producers caches the results of producersOf.
	producers map[ident.Name][]ident.Name
	// needsEpoch means that a target has been extended, or has advanced or ended while some members waited.
	// The shards ignore the reports of omitted members, so none of them can ask for the next epoch.
	needsEpoch bool
	// aligned is the last argument of AlignTargets.
	aligned []ident.Name
	// commits relates the targets and lags to the commits of writers.
	commits commitCounts
}

// HasTargets reports whether the last epoch had an operator that accepts targets.
func (c *Coordinator) HasTargets() bool {
	return len(c.targets.revisions) > 0 || slices.ContainsFunc(c.targets.active, (*target).hasWaitingMembers)
}

// AlignTargets names the lagging tables that queries read together. Their next targets are the same epoch.
func (c *Coordinator) AlignTargets(tables []ident.Name) { c.targets.aligned = tables }

// Publishing reports whether the next call of Stored publishes an epoch.
func (c *Coordinator) Publishing() bool { return c.publishing }

// TargetProgress describes the targets of a result table.
type TargetProgress struct {
	// Reached is the target whose rows the last epoch has published, and Next the one that is being worked on.
	Reached, Next TargetID
	// Newest is Next unless further targets are queued. IsNew means that it is the last epoch.
	Newest TargetID
	IsNew  bool
}

// TargetProgress is valid between a call of Stored that publishes an epoch and the next Step.
func (c *Coordinator) TargetProgress(table ident.Name) (p TargetProgress) {
	if !c.state.Loading[table] {
		p.Reached = c.targets.reached[table]
	}
	if t := c.targetOf(table); t != nil {
		p.Next, p.Newest = t.idOf(table), t.newest()
		p.IsNew = p.Newest == TargetID(c.state.Round)
	}
	return p
}

// targetOf returns the active target of which an operator is a member, or nil.
func (c *Coordinator) targetOf(name ident.Name) *target {
	for _, t := range c.targets.active {
		if t.members[name] {
			return t
		}
	}
	return nil
}

// addRevisions follows Summary.Revisions at the end of a round of the drain.
func (c *Coordinator) addRevisions() {
	set := &c.targets
	for s := range c.answers {
		for name, r := range s.Revisions {
			set.revisions[name] = set.revisions[name].Merge(r)
		}
		for name, cause := range s.Unbounded {
			c.omitUnbounded(name, cause)
		}
	}
	for name, r := range set.revisions {
		if c.group.Operators[name].Level != c.state.Level {
			continue
		}
		var reached *target
		if !r.Working {
			reached = c.targetOf(name)
		}
		readers := make(map[ident.Name]bool)
		c.addDownstream(readers, name)
		c.omitUnlessAt(reached, readers, r.Cause)
	}
}

// omitUnlessAt omits some operators that are behind a lag, except those that work toward the ID of t, which may
// be nil. Those are drained, but keep the cause of their lag.
func (c *Coordinator) omitUnlessAt(t *target, behind map[ident.Name]bool, cause Delay) {
	drained, omitted := make(map[ident.Name]bool), make(map[ident.Name]Delay)
	for name := range behind {
		if t != nil && t.members[name] && !t.waits(name) {
			drained[name] = true
		} else {
			omitted[name] = cause
		}
	}
	c.omit(omitted, drained) // also makes c.loading a new map
	for name := range drained {
		c.targets.reached[name] = t.id
		c.loading[name] = c.loading[name].Or(cause)
	}
}

// omitUnbounded follows an entry of Summary.Unbounded.
func (c *Coordinator) omitUnbounded(name ident.Name, cause Delay) {
	c.targets.unbounded[name] = true
	nearest := make(map[ident.Name]Delay)
	for _, readers := range c.group.Operators[name].Next {
		for _, reader := range readers {
			nearest[reader] = cause
		}
	}
	c.omit(nearest, nil)
}

// renewTargets sets State.Targets for an epoch that has just opened. No operator has taken input since its
// drain, so all its units defer the same rows.
func (c *Coordinator) renewTargets() {
	defer c.publishCounts()
	set, previous := &c.targets, c.state.Targets
	c.clearAnnouncements()
	set.needsEpoch = false
	if !c.HasTargets() && len(set.unbounded) == 0 {
		set.active = nil
		clear(set.missed)
		return
	}
	c.extendOrderedTargets()
	c.endTargets()
	c.beginOrderedTargets()

	// An omitted operator stops for a drain only if it has an entry. So each that is to defer some
	// input first gets one without an ID.
	for _, t := range c.planTargets(slices.Sorted(maps.Keys(set.revisions))) {
		if t.needsRejoin && t.cost != ExcessiveRevision {
			continue
		}
		prepared := true
		for name, inputs := range t.deferred {
			_, offered := previous[name]
			prepared = prepared && (offered || len(inputs) == 0)
		}
		if prepared && len(t.tables) > 0 && t.cost > ShortRevision {
			t.id = TargetID(c.state.Round)
			set.active = append(set.active, t)
		} else {
			c.announce(t)
		}
	}
	for _, t := range set.active {
		c.announce(t)
	}
}

func (c *Coordinator) clearAnnouncements() {
	c.state.Targets, c.state.DeferredInputs, c.state.NewestTargets, c.state.InputTargets = nil, nil, nil, nil
}

// announce adds a target to the state of an epoch that has just opened.
func (c *Coordinator) announce(t *target) {
	s := &c.state
	if s.Targets == nil {
		s.Targets, s.DeferredInputs = make(map[ident.Name]TargetID), make(map[ident.Name][]int)
		s.NewestTargets, s.InputTargets = make(map[ident.Name]TargetID), make(map[ident.Name]map[int]TargetID)
	}
	for name := range t.members {
		s.Targets[name] = t.idOf(name)
		if t.ordered {
			s.NewestTargets[name] = TargetID(s.Round)
		}
	}
	maps.Copy(s.DeferredInputs, t.deferred)
	for name, inputs := range t.inputTargets {
		s.InputTargets[name] = maps.Clone(inputs)
	}
}

// endTargets removes the active targets that the last epoch has published or made useless.
func (c *Coordinator) endTargets() {
	set := &c.targets
	var kept []*target
	for _, t := range set.active {
		keeps := c.keepsTarget
		if t.ordered {
			keeps = c.advanceOrdered
		}
		waited, id := t.hasWaitingMembers(), t.id
		continues := keeps(t)
		if waited && (!continues || t.id != id) {
			set.needsEpoch = true
		}
		if continues {
			kept = append(kept, t)
		} else if c.hasSlowMember(t) {
			for _, name := range t.revisers {
				set.missed[name] = true
			}
		}
	}
	set.active = kept
	maps.DeleteFunc(set.missed, func(name ident.Name, _ bool) bool { return set.revisions[name].Cost == 0 })
}

// hasSlowMember reports whether a member lags without working toward the target.
func (c *Coordinator) hasSlowMember(t *target) bool {
	for name := range c.reasons.reported {
		if t.members[name] && !c.state.Loading[name] && c.targets.revisions[name].Cost == 0 {
			return true
		}
	}
	return false
}

// keepsTarget reports whether the members must stay at a target. They wait only for revisions. A
// runaway join may never end unless it gets the deferred retractions.
func (c *Coordinator) keepsTarget(t *target) bool {
	if slices.ContainsFunc(t.revisers, c.isBehind) {
		return false
	}
	isAligned := func(table ident.Name) bool { return slices.Contains(c.targets.aligned, table) }
	for name, r := range c.targets.revisions {
		other := c.targetOf(name)
		if !r.Working || other == nil {
			continue
		}
		sameQuery := slices.ContainsFunc(t.tables, isAligned) && slices.ContainsFunc(other.tables, isAligned)
		if sameQuery || t.sharesReader(other) { // which includes its own members
			return true
		}
	}
	return false
}

// isBehind reports whether an operator lacks some input of the last epoch.
func (c *Coordinator) isBehind(name ident.Name) bool {
	return c.state.Loading[name] || c.targets.reached[name] != 0
}
