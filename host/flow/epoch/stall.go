// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A gate that cannot shut must not stop the writers of its group. It is stalled instead: it stays in its
// round of Shut, while the group continues with epochs that omit all that is downstream of it. The gates
// that share a view with it are stalled too, so that the omitted views have a common last epoch. They
// rejoin the first epoch that finds them all shut.
//
// An omitted view stays readable at its last epoch until another of its inputs changes. It then lags.

// Stall is the round of Shut in which a gate stays.
type Stall struct {
	Round uint64
	Cut   Cut `json:",omitempty"`
	// Cause is why this gate, or one that shares a view with it, has not shut.
	Cause Delay
}

// ForGate returns the state that a member has to follow. That is s, unless it is a stalled gate.
func (s *State) ForGate(name ident.Name) *State {
	stall, ok := s.Stalled[name]
	if !ok {
		return s
	}
	return &State{Round: stall.Round, Epoch: s.Epoch, Phase: Shut, Cut: stall.Cut, Throttled: s.Throttled}
}

// stalledViews has the operators that an epoch omits because of stalled gates.
type stalledViews struct {
	causes map[ident.Name]Delay
	// outdated has the operators downstream of a change that the epoch publishes.
	outdated map[ident.Name]bool
}

// unshutGates returns the gates of Summary.Unshut and those that must be stalled with them, with the causes.
func (c *Coordinator) unshutGates() (causes map[ident.Name]Delay) {
	for s := range c.answers {
		if len(s.Unshut) == 0 {
			continue
		}
		if causes == nil {
			causes = make(map[ident.Name]Delay)
		}
		for _, unshut := range slices.Sorted(maps.Keys(s.Unshut)) {
			for _, gate := range c.relatedGates(unshut) {
				causes[gate] = causes[gate].Or(s.Unshut[unshut])
			}
		}
	}
	for gate, cause := range causes {
		cause.LaggingSince = cmp.Or(c.state.Stalled[gate].Cause.LaggingSince, cause.LaggingSince)
		causes[gate] = cause
	}
	return causes
}

// relatedGates returns the gates that are connected to one by shared views or tables, including itself.
func (c *Coordinator) relatedGates(gate ident.Name) []ident.Name {
	if c.related != nil {
		return c.related[gate]
	}
	c.related = make(map[ident.Name][]ident.Name)
	connect := func(gates []ident.Name) {
		all := gates
		for _, name := range gates {
			all = union(all, c.related[name])
		}
		for _, name := range all {
			c.related[name] = all
		}
	}

	// The group does not record which of its aligned gates read the same table.
	var aligned []ident.Name
	for name, op := range c.group.Operators.All() {
		connect(op.Gates)
		if op.Aligned {
			aligned = append(aligned, name)
		}
	}
	connect(aligned)
	return c.related[gate]
}

// mayStall reports whether the epoch may close without some gates.
//
// After a recovery nobody knows which tables have changed, so all omitted views that read one would lag.
// That is avoided unless a client waits, or some view needs the epoch to become readable.
func (c *Coordinator) mayStall() bool {
	if !c.recovered || c.urgent {
		return true
	}
	for _, r := range c.records.own {
		if r.Published == 0 || r.Loading {
			return true
		}
	}
	return false
}

// updateStalls sets State.Stalled during Shut. It reports whether that needs another round.
func (c *Coordinator) updateStalls() (repeat bool) {
	unshut := c.unshutGates()
	if len(unshut)+len(c.state.Stalled) == 0 || !c.mayStall() {
		return false
	}
	stalled := make(map[ident.Name]Stall)
	maps.Copy(stalled, c.state.Stalled)
	for gate, cause := range unshut {
		stall, known := stalled[gate]
		if !known {
			stall = Stall{Round: c.state.Round, Cut: c.state.Cut}
			repeat = true
		}
		stall.Cause = cause
		stalled[gate] = stall
	}
	if !repeat && !c.done() {
		return false
	}

	// Only the answers of all shards show that a gate can rejoin. It has yet to follow the cut of this epoch.
	if !repeat {
		for gate := range stalled {
			if _, stays := unshut[gate]; !stays {
				delete(stalled, gate)
				repeat = len(c.state.Cut) > 0
			}
		}
	}
	c.state.Stalled = stalled
	return repeat
}

// stallsChanged reports whether a gate can rejoin, or has begun or ceased to fail. Both need an epoch.
func (c *Coordinator) stallsChanged() bool {
	if len(c.state.Stalled) == 0 || !c.done() {
		return false
	}
	unshut := c.unshutGates()
	for gate, stall := range c.state.Stalled {
		cause, stays := unshut[gate]
		if !stays || cause.Blocked != stall.Cause.Blocked || cause.Paused != stall.Cause.Paused {
			return true
		}
	}
	return false
}

// omitStalled resets State.Loading to the operators downstream of the stalled gates.
func (c *Coordinator) omitStalled() {
	c.state.Loading, c.stalled = nil, stalledViews{}
	if len(c.state.Stalled) == 0 {
		return
	}
	c.state.Loading = make(map[ident.Name]bool)
	c.stalled.causes = make(map[ident.Name]Delay)
	for gate, stall := range c.state.Stalled {
		stall.Cause.KeepsEpoch = true
		behind := make(map[ident.Name]bool)
		c.addDownstream(behind, gate)
		if reason := c.reasons.first(behind, true); reason != "" && !stall.Cause.Blocked {
			stall.Cause.Reason = reason // the gate knows only that its rows are not applied
		}
		for name := range behind {
			c.state.Loading[name], c.stalled.causes[name] = true, c.stalled.causes[name].Or(stall.Cause)
		}
	}
}

// addOutdated follows Summary.Changed at the end of a round of the drain.
func (c *Coordinator) addOutdated() {
	c.addCommits()
	if len(c.state.Loading) == 0 {
		return
	}
	if c.stalled.outdated == nil {
		c.stalled.outdated = make(map[ident.Name]bool)
	}
	if c.recovered {
		c.addDownstream(c.stalled.outdated, c.group.WriteLog)
	}
	for s := range c.answers {
		for _, name := range s.Changed {
			c.addDownstream(c.stalled.outdated, name)
		}
	}
}

// addDownstream adds the operators behind one to a set, and returns those that are new in it.
func (c *Coordinator) addDownstream(set map[ident.Name]bool, from ident.Name) (added []ident.Name) {
	for relay, readers := range c.group.Operators.At(from).Next {
		for _, name := range readers {
			if set[name] || relay == c.group.EarlyExports[from] {
				continue
			}
			set[name] = true
			added = append(append(added, name), c.addDownstream(set, name)...)
		}
	}
	return added
}
