// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

func commitOperator(level int, table string, next ...ident.Name) Operator {
	return Operator{
		Role: Role{Level: level}, Table: table, Shards: []ident.Shard{0, 1},
		Next: map[ident.Name][]ident.Name{"out": next},
	}
}

var onlyIDs = hashtrie.Of(map[ident.Name]bool{"ids": true})

// newCommitScript drives log -> ids -> sum -> totals, where ids is a writable table.
func newCommitScript(t *testing.T, records map[ident.Name]Record) *script {
	op := commitOperator
	group := &Group{WriteLog: "log", WritableTables: onlyIDs, Operators: hashtrie.Of(map[ident.Name]Operator{
		"log": op(0, "", "ids"), "ids": op(2, "i", "sum"), "sum": op(4, "", "totals"), "totals": op(6, "t"),
	})}
	s := &script{Coordinator: NewCoordinator(group, records, 100), t: t}
	s.answer(Summary{})
	return s
}

// publishCommit publishes an epoch with one commit to ids, and returns the record of totals.
func (s *script) publishCommit(summary Summary) Record {
	summary.Changed = []ident.Name{"ids"}
	s.answer(Summary{Pending: true})
	s.publish(summary)
	return s.records.of("totals")
}

func TestRecordNamesTheOperatorsThatLackSeveralCommits(t *testing.T) {
	for reader, want := range map[ident.Name]MergeScope{"totals": MergeInTable, "sum": MergeInChanges} {
		s := newCommitScript(t, nil)
		s.publishCommit(Summary{})
		lagging := Summary{
			Loading: map[ident.Name]Delay{"sum": {Reason: "it lags", LaggingSince: 1}},
			Ordered: []ident.Name{reader},
		}
		first := s.publishCommit(lagging)
		wantEqual(t, true, first.Lagging)
		wantEqual(t, NoMerge, first.Merges)
		wantEqual(t, want, s.publishCommit(lagging).Merges)

		current := s.publishCommit(Summary{})
		wantEqual(t, false, current.Lagging)
		wantEqual(t, NoMerge, current.Merges)
	}
}

func TestNewCoordinatorReportsStoredMerges(t *testing.T) {
	for scope, want := range map[MergeScope][]ident.Name{
		NoMerge: nil, MergeInTable: {"totals"}, MergeInChanges: {"sum", "totals"},
	} {
		s := newCommitScript(t, map[ident.Name]Record{
			"totals": {Published: 1, Pass: 1, Loading: true, Lagging: true, Merges: scope},
		})
		for range 3 {
			s.answer(Summary{Pending: true})
		}
		wantEqual(t, want, slices.Sorted(maps.Keys(s.state.Merged)))
	}
}

func TestOrderedTargetQueuesEachCommitUpToALimit(t *testing.T) {
	s := newCommitScript(t, nil)
	s.publishCommit(Summary{})
	working := revising(LongCycle, true, "sum")
	working.Ordered = []ident.Name{"totals"}
	s.publishCommit(working)
	first := s.state.Targets["sum"]
	wantEqual(t, true, first != 0)

	for queued := 1; queued <= MaxQueuedTargets; queued++ {
		s.publishCommit(working)
		if target := s.targetOf("sum"); target == nil || target.id != first || len(target.queued) != queued {
			t.Fatalf("the target is %+v, want %d with %d queued", target, first, queued)
		}
	}
	s.publishCommit(working)
	wantEqual(t, true, s.state.Targets["sum"] != first)
}

// newChainScript adds rank between ids and sum, and a second sum with its table beside the first.
func newChainScript(t *testing.T) *script {
	group := newCommitScript(t, nil).group
	group.Operators.Set("rank", commitOperator(3, "", "sum", "sum2"))
	group.Operators.At("ids").Next["out"] = []ident.Name{"rank"}
	group.Operators.Set("sum2", commitOperator(4, "", "totals2"))
	group.Operators.Set("totals2", commitOperator(6, "t2"))
	s := &script{Coordinator: NewCoordinator(group, nil, 100), t: t}
	s.answer(Summary{})
	s.publishChain(false, Summary{}, Summary{})
	return s
}

// publishChain publishes an epoch with the summaries of rank and of the sums. Both tables have subscribers.
func (s *script) publishChain(commit bool, rank, sums Summary) {
	for !s.publishing {
		summary := map[int]Summary{3: rank, 4: sums}[s.state.Level]
		summary.Pending, summary.Ordered = true, []ident.Name{"totals", "totals2"}
		if commit {
			summary.Changed = []ident.Name{"ids"}
		}
		s.answer(summary)
	}
	s.stored()
	wantEqual(s.t, nil, s.state.Merged)
}

func TestOrderedTargetsAreExtendedUpstream(t *testing.T) {
	s := newChainScript(t)
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
	first := s.state.Targets["sum"]
	s.publishChain(true, Summary{}, revising(LongCycle, true, "sum", "sum2"))
	second := s.state.Targets["sum2"]
	s.publishChain(true, revising(LongCycle, true, "rank"), Summary{})
	third := s.state.Targets["rank"]
	wantEqual(t, true, 0 < first && first < second && second < third)
	wantEqual(t, map[ident.Name]map[int]TargetID{"sum": {0: third}, "sum2": {0: third}}, s.state.InputTargets)

	// Each table gets its own commits, although the sums have no rows to defer, and so no longer lag.
	s.publishChain(false, Summary{}, Summary{})
	wantEqual(t, TargetProgress{Reached: first, Next: second, Newest: third, Ordered: true}, s.TargetProgress("totals"))
	wantEqual(t, TargetProgress{Next: second, Newest: third, Ordered: true}, s.TargetProgress("totals2"))
	s.publishChain(false, Summary{}, Summary{})
	wantEqual(t, second, s.TargetProgress("totals").Reached)
	wantEqual(t, second, s.TargetProgress("totals2").Reached)
	wantEqual(t, true, s.records.of("totals2").Lagging)

	s.publishChain(false, revising(LongCycle, true, "rank"), Summary{})
	wantEqual(t, TargetProgress{Next: third, Newest: third, Ordered: true}, s.TargetProgress("totals"))
	s.publishChain(false, Summary{}, Summary{})
	wantEqual(t, false, s.records.of("totals").Lagging)
	wantEqual(t, nil, s.state.Targets)
}

func TestSuccessorContinuesTheTargetsThatAChangeLeavesAlone(t *testing.T) {
	for input, continues := range map[ident.Name]bool{"ids": true, "totals": false} {
		s := newChainScript(t)
		s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
		s.publishChain(true, Summary{}, revising(LongCycle, true, "sum"))
		target := s.state.Targets["sum"]

		group := newChainScript(t).group
		group.Operators.Set("new", commitOperator(8, "n"))
		group.Operators.At(input).Next["feed"] = []ident.Name{"new"}
		s.Coordinator = s.Successor(group, map[ident.Name]Record{"totals": s.records.of("totals")})
		s.answer(Summary{})
		wantEqual(t, continues, s.state.Targets["sum"] == target)
		for range 3 {
			s.answer(Summary{})
		}
		_, merged := s.state.Merged["totals"]
		wantEqual(t, continues, !merged)
	}
}

func TestStateTellsOfWritersAndOrderedReaders(t *testing.T) {
	s := newCommitScript(t, nil)
	s.answer(Summary{Contended: true, Ordered: []ident.Name{"sum"}})
	wantEqual(t, true, s.state.Contended)
	wantEqual(t, map[ident.Name]bool{"log": true, "ids": true}, s.state.InOrder)

	s.answer(Summary{})
	wantEqual(t, true, s.state.Contended && len(s.state.InOrder) == 0)
	s.now = s.now.Add(contentionMemory)
	s.answer(Summary{})
	wantEqual(t, false, s.state.Contended)
}

// newChangesScript drives log -> ids -> join -> guests -> totals, where guests reads CHANGES.
func newChangesScript(t *testing.T, records map[ident.Name]Record) (_ *script, publish func(join, guests Summary)) {
	op := commitOperator
	group := &Group{WriteLog: "log", WritableTables: onlyIDs, Operators: hashtrie.Of(map[ident.Name]Operator{
		"log": op(0, "", "ids"), "ids": op(2, "i", "join"), "join": op(3, "", "guests"), "guests": op(4, "", "totals"),
		"totals": op(6, "t"),
	})}
	s := &script{Coordinator: NewCoordinator(group, records, 100), t: t}
	s.answer(Summary{})
	return s, func(join, guests Summary) {
		for _, summary := range []Summary{{Pending: true}, {}, {Changed: []ident.Name{"ids"}}, join, guests, {}} {
			summary.Ordered = []ident.Name{"guests"}
			s.answer(summary)
		}
		s.stored()
	}
}

// At a target, the first epoch of the view would be followed by one that merges commits.
func TestNewReaderOfChangesWaitsForTheEndOfALag(t *testing.T) {
	s, publish := newChangesScript(t, nil)
	for range 3 {
		publish(revising(ExcessiveCycle, true, "join"), Summary{})
	}
	wantEqual(t, map[ident.Name]TargetID{"join": 0}, s.state.Targets)
}

func TestReaderOfChangesGivesUpItsTargetForAnOrderedOne(t *testing.T) {
	s, publish := newChangesScript(t, nil)
	publish(Summary{}, Summary{})
	publish(Summary{}, revising(ExcessiveCycle, true, "guests"))
	own := s.state.Targets["guests"]
	wantEqual(t, true, own != 0 && len(s.state.NewestTargets) == 0)

	publish(revising(LongCycle, true, "join"), Summary{})
	wantEqual(t, true, s.state.Loading["guests"])
	wantEqual(t, true, s.state.NewestTargets["guests"] > own)
}
