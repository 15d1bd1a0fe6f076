// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// newLaggingChain returns a chain in which sum has an ordered target and one queued commit.
func newLaggingChain(t *testing.T) *script {
	s := newChainScript(t)
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
	return s
}

// regroup replaces the coordinator by its successor for a changed chain.
func (s *script) regroup(change func(map[ident.Name]Operator)) {
	group := newChainScript(s.t).group
	operators := maps.Collect(group.Operators.All())
	change(operators)
	group.Operators = hashtrie.Of(operators)
	s.Coordinator = s.Successor(group, map[ident.Name]Record{"totals": s.records.of("totals")})
}

func TestExtendedTargetKeepsItsQueue(t *testing.T) {
	s := newLaggingChain(t)
	queued := s.TargetProgress("totals").Newest
	s.publishChain(true, revising(LongCycle, true, "rank"), Summary{})
	s.publishChain(false, Summary{}, Summary{})
	wantEqual(t, queued, s.state.Targets["sum"])
}

func TestExtendedTargetKeepsItsDeferredInputs(t *testing.T) {
	merged := mergeTargets([]*target{{id: 2}, {id: 1, deferred: map[ident.Name][]int{"join": {1}}}})
	wantEqual(t, map[ident.Name][]int{"join": {1}}, merged.deferred)
}

func TestTargetIsNotExtendedThroughAMixedInput(t *testing.T) {
	s := newChainScript(t)
	s.group.Operators.At("ids").Next["direct"] = []ident.Name{"sum"}
	s.targets.producers = nil
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
	s.publishChain(false, revising(LongCycle, true, "rank"), Summary{})
	wantEqual(t, 0, len(s.state.InputTargets))
}

func TestUnboundedMemberEndsAnOrderedTarget(t *testing.T) {
	s := newChainScript(t)
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
	s.publishChain(false, revising(LongCycle, true, "rank"), Summary{})
	first := s.state.Targets["sum"]
	abandoning := map[ident.Name]Delay{"sum": {Reason: "it lags", LaggingSince: 1}}
	s.publishChain(false, Summary{}, Summary{Abandoning: abandoning})
	wantEqual(t, true, first != 0)
	wantEqual(t, nil, s.state.Targets)
}

func TestReopenedEpochQueuesATarget(t *testing.T) {
	s := newLaggingChain(t)
	s.regroup(func(map[ident.Name]Operator) {})
	s.regroup(func(map[ident.Name]Operator) {}) // before the first successor has had an epoch
	s.publishChain(false, Summary{}, revising(LongCycle, true, "sum"))
	count, _ := s.CommitCount("totals")
	wantEqual(t, 2, len(s.targetOf("sum").queued))
	wantEqual(t, 3, count.Committed)
}

func TestStateOfALaterEpochEndsOrderedTargets(t *testing.T) {
	s := newLaggingChain(t)
	s.answer(Summary{Newest: s.state.Epoch + 1})
	wantEqual(t, nil, s.state.Targets)
}

func TestSuccessorEndsATargetWhoseMemberHasChanged(t *testing.T) {
	for name, change := range map[string]func(map[ident.Name]Operator){
		"input": func(ops map[ident.Name]Operator) { ops["ids"].Next["direct"] = []ident.Name{"sum"} },
		"table": func(ops map[ident.Name]Operator) { ops["totals"] = commitOperator(6, "other") },
	} {
		s := newLaggingChain(t)
		s.regroup(change)
		s.answer(Summary{})
		if s.state.Targets != nil {
			t.Errorf("with another %s, the targets are %v", name, s.state.Targets)
		}
	}
}

func dropSecondSum(ops map[ident.Name]Operator) {
	delete(ops, "sum2")
	delete(ops, "totals2")
	ops["rank"].Next["out"] = []ident.Name{"sum"}
}

func TestSuccessorContinuesATargetWithoutItsDroppedMembers(t *testing.T) {
	s := newChainScript(t)
	s.publishChain(true, revising(LongCycle, true, "rank"), Summary{})
	id := s.state.Targets["rank"]
	s.regroup(dropSecondSum)
	s.answer(Summary{})
	wantEqual(t, map[ident.Name]TargetID{"rank": id, "sum": id, "totals": id}, s.state.Targets)
}

// No member may have rows for the next target, and the shards ignore the reports of waiting members.
func TestExtendedTargetEndsWithoutFurtherCommits(t *testing.T) {
	for _, subscribed := range [][]ident.Name{{"totals"}, nil} {
		s := newLaggingChain(t)
		s.publishChain(true, revising(LongCycle, true, "rank"), Summary{})
		s.publishChain(false, Summary{}, Summary{})
		for range 30 {
			s.answer(Summary{Ordered: subscribed})
			if s.last.Store != nil {
				s.stored()
			}
		}
		wantEqual(t, false, s.records.of("totals").Lagging)
		wantEqual(t, false, s.Update(s.now).Active)
	}
}

func TestRecreatedViewIsANewReaderOfATarget(t *testing.T) {
	s := newChainScript(t)
	s.publishChain(true, revising(LongCycle, true, "rank"), Summary{})
	s.regroup(dropSecondSum)
	s.regroup(func(map[ident.Name]Operator) {})
	s.answer(Summary{})
	wantEqual(t, nil, s.state.Targets)
}
