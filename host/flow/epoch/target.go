// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// An operator with much work for each commit cannot catch up while writers continue. So it gets a target: the
// epoch that was just published. It finishes exactly the input up to that, and defers the rest.
//
// Joins and unions downstream do the same with their other inputs. Operators that share a reader
// get the same target. The first epoch that finds them all there drains the operators behind them.
// Their tables are published under that epoch's number, but have the rows of the target, and so
// remain lagging. A lag upstream does not disturb the members, because they defer its results anyway.
//
// Targets are not stored. Abandoning one is always safe, because the operator then lags like any other.

// TargetID identifies the targets that were set at the end of one epoch. Zero stands for none.
type TargetID uint64

// CycleCost classifies the work that a lagging operator needs for the rows that it has at one moment.
type CycleCost uint8

const (
	// NoCycle is what release 0.6 reports for an operator that only follows the target of another.
	NoCycle CycleCost = iota + 1
	// ShortCycle does not delay a commit noticeably.
	ShortCycle
	// LongCycle may delay a commit only if some view cannot advance otherwise.
	LongCycle
	// ExcessiveCycle must never delay a commit.
	ExcessiveCycle
)

// Lag combines the reports of the lagging units of an operator that accepts targets.
type Lag struct {
	Cost CycleCost
	// Working means that some unit has no target, or has not reached it.
	Working bool `json:",omitempty"`
	Cause   Delay
}

// Merge combines the lags of two sets of units.
func (r Lag) Merge(other Lag) Lag {
	return Lag{Cost: max(r.Cost, other.Cost), Working: r.Working || other.Working, Cause: r.Cause.Or(other.Cause)}
}

// targetSet is what a coordinator knows about targets besides State.Targets.
type targetSet struct {
	// active has the targets of the open epoch. No operator is a member of two.
	active []*target
	// lags has the reports of the last drain, and reached the operators that it found at a target.
	lags    map[ident.Name]Lag
	reached map[ident.Name]TargetID
	// abandoning has the operators in Summary.Abandoning of that drain.
	abandoning map[ident.Name]bool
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
	return len(c.targets.lags) > 0 || slices.ContainsFunc(c.targets.active, (*target).hasWaitingMembers)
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
	// Ordered means that each commit gets a target of its own.
	Ordered bool
}

// TargetProgress is valid between a call of Stored that publishes an epoch and the next Step.
func (c *Coordinator) TargetProgress(table ident.Name) (p TargetProgress) {
	if !c.state.Loading[table] {
		p.Reached = c.targets.reached[table]
	}
	if t := c.targetOf(table); t != nil {
		p.Next, p.Newest, p.Ordered = t.idOf(table), t.newest(), t.ordered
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

// addLags follows Summary.Lags at the end of a round of the drain.
func (c *Coordinator) addLags() {
	set := &c.targets
	for s := range c.answers {
		for name, r := range s.Lags {
			set.lags[name] = set.lags[name].Merge(r)
		}
		for name, cause := range s.Abandoning {
			set.abandoning[name] = true
			c.omitReaders(name, false, cause)
		}
	}
	for name, r := range set.lags {
		if c.group.Operators.At(name).Level == c.state.Level {
			c.omitReaders(name, !r.Working, r.Cause)
		}
	}
}

// omitReaders omits the operators downstream of one that lags, unless they have all rows of their target.
func (c *Coordinator) omitReaders(lagging ident.Name, atTarget bool, cause Delay) {
	readers := make(map[ident.Name]bool)
	c.addDownstream(readers, lagging)
	c.omitBehind(c.targetOf(lagging), atTarget, readers, cause)
}

// omitBehind omits some operators that are behind a lag. t is the target of the lagging operator, or nil. Those
// that work toward a target which the lag does not delay are drained, but keep the cause.
func (c *Coordinator) omitBehind(t *target, atTarget bool, behind map[ident.Name]bool, cause Delay) {
	drained, omitted := make(map[ident.Name]bool), make(map[ident.Name]Delay)
	for name := range behind {
		switch own := c.targetOf(name); {
		case own == nil:
			omitted[name] = cause
		case own == t && atTarget && !t.waits(name), own != t && c.ignoresUpstream(own):
			drained[name], c.targets.reached[name] = true, own.id
		default:
			omitted[name] = cause
		}
	}
	c.omit(omitted, drained) // also makes c.loading a new map
	for name := range drained {
		c.loading[name] = c.loading[name].Or(cause)
	}
}

// ignoresUpstream reports whether a target can be reached while operators above its roots lag. That excludes
// those that keep commits apart, since they could not tell where a commit ends.
func (c *Coordinator) ignoresUpstream(t *target) bool {
	return !t.ordered && !slices.ContainsFunc(t.roots, c.needsEachCommit)
}

// renewTargets sets State.Targets for an epoch that has just opened. No operator has taken input since its
// drain, so all its units defer the same rows.
func (c *Coordinator) renewTargets() {
	defer c.publishCounts()
	set, previous := &c.targets, c.state.Targets
	c.clearAnnouncements()
	set.needsEpoch = false
	if !c.HasTargets() && len(set.abandoning) == 0 {
		set.active = nil
		clear(set.missed)
		return
	}
	c.extendOrderedTargets()
	c.endTargets()
	c.beginOrderedTargets()

	// An omitted operator stops for a drain only if it has an entry. So each that is to defer some
	// input first gets one without an ID.
	for _, t := range c.planTargets(slices.Sorted(maps.Keys(set.lags))) {
		if t.needsRejoin && t.cost != ExcessiveCycle {
			continue
		}
		prepared := true
		for name, inputs := range t.deferred {
			_, offered := previous[name]
			prepared = prepared && (offered || len(inputs) == 0)
		}
		switch {
		case c.awaitsPartner(t):
			c.announce(t)
			maps.Copy(c.state.Postponed, t.members)
		case !prepared || len(t.tables) == 0 || t.cost <= ShortCycle:
			c.announce(t)
		default:
			t.id = TargetID(c.state.Round)
			set.active = append(set.active, t)
		}
	}
	for _, t := range set.active {
		c.announce(t)
	}
}

func (c *Coordinator) clearAnnouncements() {
	c.state.Targets, c.state.DeferredInputs, c.state.NewestTargets, c.state.InputTargets = nil, nil, nil, nil
	c.state.Postponed = nil
}

// announce adds a target to the state of an epoch that has just opened.
func (c *Coordinator) announce(t *target) {
	s := &c.state
	if s.Targets == nil {
		s.Targets, s.DeferredInputs = make(map[ident.Name]TargetID), make(map[ident.Name][]int)
		s.NewestTargets, s.InputTargets = make(map[ident.Name]TargetID), make(map[ident.Name]map[int]TargetID)
		s.Postponed = make(map[ident.Name]bool)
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
		if continues && !t.ordered {
			t = c.splitTarget(t)
		}
		if continues {
			kept = append(kept, t)
		} else if c.hasSlowMember(t) {
			for _, name := range t.roots {
				set.missed[name] = true
			}
		}
	}
	set.active = kept
	maps.DeleteFunc(set.missed, func(name ident.Name, _ bool) bool { return set.lags[name].Cost == 0 })
}

// hasSlowMember reports whether a member lags, and cannot work toward the target.
func (c *Coordinator) hasSlowMember(t *target) bool {
	set := &c.targets
	for name := range c.reasons.reported {
		if t.members[name] && !c.state.Loading[name] && set.lags[name].Cost == 0 && !set.abandoning[name] {
			return true
		}
	}
	return false
}

// keepsTarget reports whether the members must stay at a target, and updates its cost.
func (c *Coordinator) keepsTarget(t *target) (keeps bool) {
	for name := range t.members {
		if c.targets.abandoning[name] || c.state.Loading[name] && slices.Contains(t.roots, name) {
			return false
		}
	}
	isAligned := func(table ident.Name) bool { return slices.Contains(c.targets.aligned, table) }
	for name, r := range c.targets.lags {
		switch other := c.targetOf(name); {
		case !r.Working || other == nil:
		case other == t:
			keeps, t.cost = true, max(t.cost, r.Cost)
		case slices.ContainsFunc(t.tables, isAligned) && slices.ContainsFunc(other.tables, isAligned):
			keeps = true // a query needs both at one epoch
		}
	}
	return keeps
}

// isBehind reports whether an operator lacks some input of the last epoch.
func (c *Coordinator) isBehind(name ident.Name) bool {
	return c.state.Loading[name] || c.targets.reached[name] != 0
}
