// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// target describes the operators that work toward the same epoch.
type target struct {
	id TargetID
	// roots lists the lagging operators that have all input of that epoch. They defer the rest.
	roots []ident.Name
	cost  CycleCost
	// readers has all operators downstream of them.
	readers map[ident.Name]bool

	// members has the roots, and the readers that can be given exactly the rows of the epoch.
	// deferred has State.DeferredInputs for those readers, and tables the result tables among them.
	members  map[ident.Name]bool
	deferred map[ident.Name][]int
	tables   []ident.Name
	// needsRejoin means that some reader advances only when the roots are current.
	needsRejoin bool

	// ordered means that the members take each commit separately. queued has those after id.
	ordered bool
	queued  []queuedTarget
	// firstIDs has the members that were added to an ordered target, with their first ID. They wait for the
	// others to get there, and waitCause is the reason of their lag meanwhile.
	firstIDs  map[ident.Name]TargetID
	waitCause Delay
	// inputTargets has State.InputTargets for the members that read those.
	inputTargets map[ident.Name]map[int]TargetID
}

func (t *target) sharesReader(other *target) bool {
	for name := range t.readers {
		if other.readers[name] {
			return true
		}
	}
	return false
}

// planTargets returns targets without an ID for those of some lagging operators that have none.
func (c *Coordinator) planTargets(lagging []ident.Name) (planned []*target) {
	for _, name := range lagging {
		cost := c.targets.lags[name].Cost
		if cost == NoCycle || c.isBehind(name) || c.targetOf(name) != nil {
			continue
		}
		t := &target{roots: []ident.Name{name}, cost: cost, readers: make(map[ident.Name]bool)}
		c.addDownstream(t.readers, name)

		// Merge it with the earlier ones that lead to the same views.
		var separate []*target
		for _, other := range planned {
			if !t.sharesReader(other) {
				separate = append(separate, other)
				continue
			}
			t.roots, t.cost = append(t.roots, other.roots...), max(t.cost, other.cost)
			maps.Copy(t.readers, other.readers)
		}
		planned = append(separate, t)
	}
	for _, t := range planned {
		c.findMembers(t)
	}
	return planned
}

// findMembers completes a target that has its roots and readers.
func (c *Coordinator) findMembers(t *target) {
	t.members, t.deferred = make(map[ident.Name]bool), make(map[ident.Name][]int)
	for _, name := range t.roots {
		t.members[name] = true
		t.needsRejoin = t.needsRejoin || c.group.LookupInputs[name] || c.targets.missed[name]
	}
	upstreamFirst := slices.SortedFunc(maps.Keys(t.readers), func(a, b ident.Name) int {
		return cmp.Compare(c.group.Operators.At(a).Level, c.group.Operators.At(b).Level)
	})
	for _, name := range upstreamFirst {
		awaitsRejoin := c.group.Rebuilding[name] || c.isNewChangeReader(name)
		t.needsRejoin = t.needsRejoin || c.group.LookupInputs[name] || awaitsRejoin
		if awaitsRejoin || c.targetOf(name) != nil || !c.otherInputsAreComplete(t, name) {
			continue
		}
		inputs, ok := c.inputsToDefer(t, name)
		if !ok {
			t.needsRejoin = true
			continue
		}
		t.members[name], t.deferred[name] = true, inputs
		if c.group.Operators.At(name).Table != "" {
			t.tables = append(t.tables, name)
		}
	}
}

// isNewChangeReader reports whether an operator reads CHANGES for a view that has had no epoch. If it began at a
// target, the next one would merge commits.
func (c *Coordinator) isNewChangeReader(name ident.Name) bool {
	if !c.needsEachCommit(name) || c.group.Operators.At(name).Table != "" {
		return false
	}
	for _, reader := range c.addDownstream(make(map[ident.Name]bool), name) {
		if c.group.Operators.At(reader).Table != "" && c.records.of(reader).Published != 0 {
			return false
		}
	}
	return c.targets.commits.byOperator[name].lastEpoch == 0
}

// otherInputsAreComplete reports whether a reader has exactly the rows of the last epoch from its
// producers outside the target.
func (c *Coordinator) otherInputsAreComplete(t *target, reader ident.Name) bool {
	return !slices.ContainsFunc(c.producersOf(reader), func(producer ident.Name) bool {
		_, stalled := c.state.Stalled[producer]
		lags := c.targets.lags[producer].Cost != 0 || c.targets.abandoning[producer]
		return !t.members[producer] && (stalled || lags || c.isBehind(producer) || c.targets.incomplete[reader])
	})
}

// inputsToDefer returns the inputs of a reader that have producers outside the target. ok is false
// if it cannot defer their rows without also deferring those of a member.
func (c *Coordinator) inputsToDefer(t *target, reader ident.Name) (inputs []int, ok bool) {
	isMember := func(name ident.Name) bool { return t.members[name] }
	isOutside := func(name ident.Name) bool { return !t.members[name] }
	for i, producers := range c.group.DeferrableInputs[reader] {
		if !slices.ContainsFunc(producers, isOutside) {
			continue
		}
		if slices.ContainsFunc(producers, isMember) {
			return nil, false
		}
		inputs = append(inputs, i)
	}
	covered := len(inputs) > 0 || !slices.ContainsFunc(c.producersOf(reader), isOutside)
	return inputs, covered && !c.group.Operators.At(reader).Ungated
}

// producersOf returns the nearest operators above a reader whose rows can change. That omits
// constants, and the stateless members, which are in no Operator.Next.
func (c *Coordinator) producersOf(reader ident.Name) []ident.Name {
	set := &c.targets
	if set.producers != nil {
		return set.producers[reader]
	}
	changing := make(map[ident.Name]bool)
	for name, op := range c.group.Operators.All() {
		if op.Level == 0 || op.Ungated || name == c.group.WriteLog {
			changing[name] = true
		}
		c.addDownstream(changing, name)
	}
	set.producers = make(map[ident.Name][]ident.Name)
	for name := range changing {
		for _, readers := range c.group.Operators.At(name).Next {
			for _, next := range readers {
				set.producers[next] = append(set.producers[next], name)
			}
		}
	}
	return set.producers[reader]
}
