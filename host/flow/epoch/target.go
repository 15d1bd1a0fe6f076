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
// The first epoch that finds it at its target drains the operators that depend on it alone. Their tables are
// published under that epoch's number, but have the rows of the target, and so remain lagging.
//
// Targets are not stored. Abandoning one is always safe, because the operator then lags like any other.

// TargetID identifies the targets that were set at the end of one epoch. Zero stands for none.
type TargetID uint64

// RevisionCost classifies the work of one revision of a lagging operator's results.
type RevisionCost uint8

const (
	// ShortRevision does not delay a commit noticeably.
	ShortRevision RevisionCost = iota + 1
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

// dependents has the operators downstream of a lagging one.
type dependents struct {
	// exclusive lists those that get all their rows through it, and tables the result tables among them.
	exclusive, tables []ident.Name
	// mixed lists the others, which a target cannot serve.
	mixed []ident.Name
	// needRejoin means that some reader advances only when the operator is current.
	needRejoin bool
}

// targetSet is what a coordinator knows about targets besides State.Targets.
type targetSet struct {
	// revisions has the reports of the last drain, and reached the operators that it found at a target.
	revisions map[ident.Name]Revision
	reached   map[ident.Name]TargetID
	// dependents has an entry for each operator in revisions, for as long as that lags.
	dependents map[ident.Name]*dependents
	// aligned is the last argument of AlignTargets.
	aligned []ident.Name
}

// HasTargets reports whether the last epoch had an operator that accepts targets.
func (c *Coordinator) HasTargets() bool { return len(c.targets.revisions) > 0 }

// AlignTargets names the lagging tables that queries read together. Their next targets are the same epoch.
func (c *Coordinator) AlignTargets(tables []ident.Name) { c.targets.aligned = tables }

// Publishing reports whether the next call of Stored publishes an epoch.
func (c *Coordinator) Publishing() bool { return c.publishing }

// TargetProgress describes the targets of a result table.
type TargetProgress struct {
	// Reached is the target whose rows the last epoch has published, and Next the one that is being worked on.
	Reached, Next TargetID
	// NextIsNew means that Next is the last epoch.
	NextIsNew bool
}

// TargetProgress is valid between a call of Stored that publishes an epoch and the next Step.
func (c *Coordinator) TargetProgress(table ident.Name) (p TargetProgress) {
	if !c.state.Loading[table] {
		p.Reached = c.targets.reached[table]
	}
	for name, id := range c.state.Targets {
		if id != 0 && slices.Contains(c.targets.dependents[name].tables, table) {
			p.Next, p.NextIsNew = id, id == TargetID(c.state.Round)
		}
	}
	return p
}

// findDependents classifies the operators downstream of one.
func (c *Coordinator) findDependents(lagging ident.Name) *dependents {
	// Find all that rows can reach without passing the lagging operator.
	bypassed := map[ident.Name]bool{lagging: true}
	for name, op := range c.group.Operators {
		if op.Level == 0 || op.Ungated || name == c.group.WriteLog || c.group.Rebuilding[name] {
			bypassed[name] = true
			c.addDownstream(bypassed, name)
		}
	}

	d := &dependents{needRejoin: c.group.LookupInputs[lagging]}
	for _, name := range c.addDownstream(make(map[ident.Name]bool), lagging) {
		d.needRejoin = d.needRejoin || bypassed[name] || c.group.LookupInputs[name]
		if bypassed[name] {
			d.mixed = append(d.mixed, name)
			continue
		}
		d.exclusive = append(d.exclusive, name)
		if c.group.Operators[name].Table != "" {
			d.tables = append(d.tables, name)
		}
	}
	return d
}

// addRevisions follows Summary.Revisions at the end of a round of the drain.
func (c *Coordinator) addRevisions() {
	t := &c.targets
	for s := range c.answers {
		for name, r := range s.Revisions {
			t.revisions[name] = t.revisions[name].Merge(r)
		}
	}
	for name, r := range t.revisions {
		if t.dependents[name] == nil {
			t.dependents[name] = c.findDependents(name)
		}
		if r.Working || c.group.Operators[name].Level != c.state.Level {
			continue
		}

		// The operator is at its target. Its exclusive dependents are drained, but keep the cause of their lag.
		mixed := make(map[ident.Name]Delay)
		for _, dependent := range t.dependents[name].mixed {
			mixed[dependent] = r.Cause
		}
		c.omit(mixed) // also makes c.loading a new map
		for _, dependent := range t.dependents[name].exclusive {
			t.reached[dependent] = c.state.Targets[name]
			c.loading[dependent] = c.loading[dependent].Or(r.Cause)
		}
	}
}

// renewTargets sets State.Targets for an epoch that has just opened. No operator has taken input since its
// drain, so all its units defer the same rows.
func (c *Coordinator) renewTargets() {
	t, previous := &c.targets, c.state.Targets
	c.state.Targets = nil
	if len(t.dependents) == 0 {
		return
	}
	maps.DeleteFunc(t.dependents, func(name ident.Name, _ *dependents) bool { return t.revisions[name].Cost == 0 })

	c.state.Targets = make(map[ident.Name]TargetID)
	for name, r := range t.revisions {
		d := t.dependents[name]
		if t.reached[name] != 0 || len(d.tables) == 0 { // its input is itself behind, or no table would gain
			continue
		}
		if previous[name] != 0 && (r.Working || c.keepsTarget(d)) {
			c.state.Targets[name] = previous[name]
			continue
		}
		missedTarget := !r.Working && slices.ContainsFunc(d.tables, c.omits)
		d.needRejoin = d.needRejoin || missedTarget
		switch {
		case d.needRejoin && r.Cost != ExcessiveRevision:
		case r.Cost == ShortRevision:
			c.state.Targets[name] = 0
		default:
			c.state.Targets[name] = TargetID(c.state.Round)
		}
	}
}

func (c *Coordinator) omits(name ident.Name) bool { return c.state.Loading[name] }

// keepsTarget reports whether an operator must stay at the target that it has reached. It waits only for other
// revisions. A runaway join may never end unless it gets the deferred retractions.
func (c *Coordinator) keepsTarget(d *dependents) bool {
	t := &c.targets
	isAligned := func(table ident.Name) bool { return slices.Contains(t.aligned, table) }
	published := slices.ContainsFunc(d.tables, func(table ident.Name) bool { return !c.omits(table) })
	for other, r := range t.revisions {
		sameView := !published && slices.Contains(d.exclusive, other)
		sameQuery := slices.ContainsFunc(d.tables, isAligned) && slices.ContainsFunc(t.dependents[other].tables, isAligned)
		if r.Working && (sameView || sameQuery) {
			return true
		}
	}
	return false
}
