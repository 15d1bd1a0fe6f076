// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// publishRevising publishes an epoch in which sum lags, and returns its next target.
func (s *script) publishRevising(cost CycleCost, working bool) TargetID {
	cause := Delay{Reason: "it lags", LaggingSince: 1}
	drained := Summary{Lags: map[ident.Name]Lag{"sum": {Cost: cost, Working: working, Cause: cause}}}
	for _, summary := range []Summary{{Pending: true}, {}, drained, {}} {
		s.answer(summary)
	}
	s.stored()
	return s.state.Targets["sum"]
}

func TestLaggingViewIsPublishedAtItsTarget(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{})
	first := s.publishRevising(LongCycle, true)
	if kept := s.publishRevising(LongCycle, true); first == 0 || kept != first {
		t.Fatalf("the targets are %d and %d, want the same", first, kept)
	}
	s.wantView("totals", Record{Published: 1, Pass: 1, Loading: true, Lagging: true}, 1)

	next := s.publishRevising(LongCycle, false)
	s.wantView("totals", Record{Published: 4, Pass: 1, Loading: true, Lagging: true}, 1, 4)
	if got := s.TargetProgress("totals"); got != (TargetProgress{Reached: first, Next: next, Newest: next, IsNew: true}) {
		t.Errorf("the progress is %+v", got)
	}

	s.answer(Summary{Incarnation: 5})
	if len(s.state.Targets) > 0 {
		t.Error("a restarted operator keeps its target")
	}
	s.publish(Summary{Incarnation: 5})
	s.wantView("totals", Record{Published: 5, Pass: 1}, 1, 5)
}

func TestViewThatCannotDeferIsNotPublishedAtATarget(t *testing.T) {
	s := newScript(t, nil)
	s.group.Operators.At("sum").Next["other"] = []ident.Name{"copy"}
	s.publish(Summary{})
	if s.publishRevising(LongCycle, true) != 0 {
		t.Error("the operator gets a target, although it can rejoin")
	}
	if s.publishRevising(ExcessiveCycle, true) == 0 {
		t.Error("the operator gets no target, although it cannot rejoin")
	}
	s.publishRevising(ExcessiveCycle, false)
	if totals, mixed := s.state.View("totals"), s.state.View("copy"); totals.Published != 4 || mixed.Published == 4 {
		t.Errorf("the views are %+v and %+v, want only the first at epoch 4", totals, mixed)
	}
}

// A view can catch up while its reader keeps their target. It lags again when it defers the next commit.
func TestCurrentViewLagsAgainAtItsTarget(t *testing.T) {
	s := newScript(t, nil)
	operators, shards := &s.group.Operators, []ident.Shard{0, 1}
	operators.At("totals").Next["out"] = []ident.Name{"rank"}
	operators.Set("rank", Operator{Role: Role{Level: 5}, Shards: shards, Next: map[ident.Name][]ident.Name{"out": {"top"}}})
	operators.Set("top", Operator{Role: Role{Level: 6}, Shards: shards, Table: "top"})
	s.Coordinator = NewCoordinator(s.group, nil, 100)
	s.answer(Summary{})
	publish := func(sum, rank Summary) View {
		for _, summary := range []Summary{{Pending: true}, {}, sum, {}, rank, {}} {
			summary.OthersPassed = s.state.Epoch
			s.answer(summary)
		}
		s.stored()
		return s.state.View("totals")
	}
	slowReader := revising(LongCycle, true, "rank")

	publish(Summary{}, Summary{})
	wantEqual(t, true, publish(revising(LongCycle, true, "sum"), Summary{}).Lagging)
	wantEqual(t, false, publish(Summary{}, slowReader).Lagging)
	wantEqual(t, true, publish(revising(LongCycle, false, "sum"), slowReader).Lagging)
}

// newJoinScript joins sum with a second ranking of the source.
func newJoinScript(t *testing.T) *script {
	s := newScript(t, nil)
	operators := &s.group.Operators
	add := func(name ident.Name, level int, next ident.Name) {
		op := Operator{
			Role: Role{Level: level}, Shards: []ident.Shard{0, 1}, Next: map[ident.Name][]ident.Name{"out": {next}},
		}
		operators.Set(name, op)
	}
	add("sum", 2, "join")
	add("rank", 2, "join")
	add("join", 3, "totals")
	add("stateless", 4, "totals")
	operators.At("source").Next["out"] = []ident.Name{"sum", "rank"}
	s.group.DeferrableInputs = map[ident.Name][][]ident.Name{"join": {{"sum"}, {"rank"}}}
	s.Coordinator = NewCoordinator(s.group, nil, 100)
	s.answer(Summary{})
	return s
}

// publishJoin publishes an epoch with the summaries of the rankings and of the join.
func (s *script) publishJoin(rankings, join Summary) {
	for _, summary := range []Summary{{Pending: true}, {}, rankings, join, {}} {
		s.answer(summary)
	}
	s.stored()
}

func revising(cost CycleCost, working bool, names ...ident.Name) Summary {
	lags := make(map[ident.Name]Lag)
	for _, name := range names {
		lags[name] = Lag{Cost: cost, Working: working, Cause: Delay{Reason: "it lags", LaggingSince: 1}}
	}
	return Summary{Lags: lags}
}

func TestJoinFollowsATarget(t *testing.T) {
	s := newJoinScript(t)
	working, reached := revising(LongCycle, true, "sum"), revising(LongCycle, false, "sum")
	s.publishJoin(working, Summary{})
	wantEqual(t, map[ident.Name]TargetID{"sum": 0, "join": 0, "totals": 0}, s.state.Targets)

	s.publishJoin(working, Summary{})
	first := s.state.Targets["join"]
	wantEqual(t, true, first != 0)
	wantEqual(t, []int{1}, s.state.DeferredInputs["join"])

	s.publishJoin(reached, revising(NoCycle, true, "join"))
	wantEqual(t, TargetProgress{Next: first, Newest: first}, s.TargetProgress("totals"))
	s.publishJoin(reached, revising(NoCycle, false, "join"))
	wantEqual(t, first, s.TargetProgress("totals").Reached)
	wantEqual(t, true, s.state.Targets["join"] > first)
}

func TestJoinWithALoadingInputGetsNoTarget(t *testing.T) {
	s := newJoinScript(t)
	rankings := revising(LongCycle, true, "sum")
	s.publishJoin(rankings, Summary{})
	rankings.Loading = map[ident.Name]Delay{"join": {Reason: "backfill"}}
	s.publishJoin(rankings, Summary{})
	wantEqual(t, map[ident.Name]TargetID{"sum": 0}, s.state.Targets)
}

func TestRankingsOfOneViewShareATarget(t *testing.T) {
	s := newJoinScript(t)
	s.publishJoin(revising(LongCycle, true, "sum", "rank"), Summary{})
	first := s.state.Targets["sum"]
	wantEqual(t, true, first != 0)
	wantEqual(t, nil, s.state.DeferredInputs["join"])

	rankings := revising(LongCycle, false, "sum")
	rankings.Lags["rank"] = revising(LongCycle, true, "rank").Lags["rank"]
	s.publishJoin(rankings, Summary{})
	wantEqual(t, TargetProgress{Next: first, Newest: first}, s.TargetProgress("totals"))
	s.publishJoin(revising(LongCycle, false, "sum", "rank"), Summary{})
	wantEqual(t, first, s.TargetProgress("totals").Reached)
}

func TestLagCountsFromTheLastEpochOfTheView(t *testing.T) {
	s := newScript(t, nil)
	lagSince := func(cause int64) int64 {
		s.publish(Summary{Loading: map[ident.Name]Delay{"sum": {Reason: "it lags", LaggingSince: cause}}})
		return s.Update(s.now).Loading["totals"].LaggingSince
	}
	wantEqual(t, 1, lagSince(1))
	wantEqual(t, 1, lagSince(2))
	s.publish(Summary{})
	wantEqual(t, 3, lagSince(3))
}

func TestLoadingViewNamesItsLag(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{Loading: map[ident.Name]Delay{"sum": {Reason: "backfill"}}})
	for want, reasons := range map[string]map[ident.Name]string{"pairs": {"sum": "pairs"}, "backfill": nil} {
		s.answer(Summary{LagReasons: reasons})
		if got := s.Update(s.now).Loading["totals"].Reason; got != want {
			t.Errorf("the reason is %q, want %q", got, want)
		}
	}
}

func wantEqual[T any](t *testing.T, want, got T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

// newStackScript has a view of sum, which a join reads together with the source.
func newStackScript(t *testing.T) *script {
	s := newScript(t, nil)
	operators, shards := &s.group.Operators, []ident.Shard{0, 1}
	operators.At("source").Next["out"] = []ident.Name{"sum", "join"}
	operators.At("totals").Next["out"] = []ident.Name{"join"}
	operators.Set("join", Operator{Role: Role{Level: 5}, Shards: shards, Next: map[ident.Name][]ident.Name{"out": {"top"}}})
	operators.Set("top", Operator{Role: Role{Level: 6}, Shards: shards, Table: "top"})
	s.group.DeferrableInputs = map[ident.Name][][]ident.Name{"join": {{"totals"}, {"source"}}}
	s.Coordinator = NewCoordinator(s.group, nil, 100)
	s.answer(Summary{})
	return s
}

// publishStack publishes an epoch with the summaries of sum and of the join, and returns the views that it has.
func (s *script) publishStack(sum, join Summary, rereadsInputs bool) (published []ident.Name) {
	for _, summary := range []Summary{{Pending: true}, {}, sum, {}, join, {}} {
		summary.RereadsInputs = rereadsInputs
		s.answer(summary)
	}
	s.stored()
	for _, table := range []ident.Name{"totals", "top"} {
		if s.state.View(table).Published == s.state.Epoch-1 {
			published = append(published, table)
		}
	}
	return published
}

func TestRunawayFollowerKeepsItsTargetAlone(t *testing.T) {
	working, reached := revising(LongCycle, true, "sum"), revising(LongCycle, false, "sum")
	for _, c := range []struct {
		name          string
		cost          CycleCost
		rereadsInputs bool
		splits        bool
	}{
		{"a runaway join", ExcessiveCycle, true, true},
		{"a bounded join", LongCycle, true, false},
		{"a node of the last release", ExcessiveCycle, false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStackScript(t)
			s.publishStack(working, Summary{}, c.rereadsInputs)
			s.publishStack(working, Summary{}, c.rereadsInputs)
			first := s.state.Targets["join"]
			wantEqual(t, []ident.Name{"totals"}, s.publishStack(reached, revising(c.cost, true, "join"), c.rereadsInputs))
			_, defersSome := s.state.DeferredInputs["join"]
			wantEqual(t, first, s.state.Targets["join"])
			wantEqual(t, c.splits, s.state.Targets["sum"] > first)
			wantEqual(t, c.splits, !defersSome)
			if !c.splits {
				return
			}

			// The join is published at its own target while sum works on a later one, and then follows that again.
			wantEqual(t, []ident.Name{"top"}, s.publishStack(working, revising(c.cost, false, "join"), true))
			wantEqual(t, TargetProgress{Reached: first}, s.TargetProgress("top"))
			wantEqual(t, true, s.state.View("top").Lagging)
			s.publishStack(reached, Summary{}, true)
			s.publishStack(reached, Summary{}, true)
			wantEqual(t, s.state.Targets["sum"], s.state.Targets["join"])
		})
	}
}

func TestLagUpstreamDoesNotEndATarget(t *testing.T) {
	s := newStackScript(t)
	working := revising(ExcessiveCycle, true, "join")
	s.publishStack(Summary{}, working, true)
	first := s.state.Targets["join"]
	s.publishStack(revising(ShortCycle, true, "sum"), working, true)
	wantEqual(t, true, first != 0 && s.state.Targets["join"] == first)

	// The join has caught up with its input, but that lacks the commits which sum has queued.
	wantEqual(t, []ident.Name{"top"}, s.publishStack(revising(ShortCycle, true, "sum"), Summary{}, true))
	wantEqual(t, true, s.state.View("top").Lagging)
}

func TestOnePartitionCanAbandonATarget(t *testing.T) {
	s := newStackScript(t)
	join := revising(ExcessiveCycle, true, "join")
	s.publishStack(Summary{}, join, true)
	first := s.state.Targets["join"]
	join.Abandoning = map[ident.Name]Delay{"join": {Reason: "it lags", LaggingSince: 1}}
	wantEqual(t, []ident.Name{"totals"}, s.publishStack(Summary{}, join, true))
	wantEqual(t, true, s.state.Targets["join"] > first)
}

// The cheap ranking must not wait for the runaway one, yet their join needs both at one target.
func TestSlowOperatorWaitsForTheTargetOfItsPartner(t *testing.T) {
	s := newJoinScript(t)
	s.group.Operators.At("sum").Next["other"] = []ident.Name{"own"}
	s.group.Operators.Set("own", Operator{Role: Role{Level: 3}, Shards: []ident.Shard{0, 1}, Table: "own"})
	publish := func(sumWorks, rankWorks bool) (sum, rank TargetID) {
		rankings := revising(LongCycle, sumWorks, "sum")
		rankings.Lags["rank"] = revising(ExcessiveCycle, rankWorks, "rank").Lags["rank"]
		for _, summary := range []Summary{{Pending: true}, {}, rankings, {}, {}} {
			summary.RereadsInputs = true
			s.answer(summary)
		}
		s.stored()
		return s.state.Targets["sum"], s.state.Targets["rank"]
	}
	first, _ := publish(true, true)
	sum, rank := publish(false, true)
	wantEqual(t, true, sum > first && rank == first)
	wantEqual(t, []int{0}, s.state.DeferredInputs["join"])

	_, rank = publish(true, false)
	wantEqual(t, first, s.TargetProgress("totals").Reached)
	wantEqual(t, true, rank == 0 && s.state.Postponed["rank"])
	sum, rank = publish(false, true)
	wantEqual(t, true, sum != 0 && sum == rank)
}

// A member that the last epoch has omitted may still have rows of the target to pass on.
func TestTargetIsNotSplitFromAnOmittedMember(t *testing.T) {
	s := newStackScript(t)
	s.group.Operators.At("sum").Next["other"] = []ident.Name{"copy"}
	s.group.Operators.Delete("replay")
	s.group.Operators.Set("copy", Operator{Role: Role{Level: 4}, Shards: []ident.Shard{0, 1}, Table: "copy"})
	working, reached := revising(LongCycle, true, "sum"), revising(LongCycle, false, "sum")
	s.publishStack(working, Summary{}, true)
	s.publishStack(working, Summary{}, true)
	first := s.state.Targets["copy"]
	wantEqual(t, true, first != 0)

	reached.Loading = map[ident.Name]Delay{"copy": {Reason: "backfill"}}
	s.publishStack(reached, revising(ExcessiveCycle, true, "join"), true)
	wantEqual(t, first, s.state.Targets["sum"])
}

func TestLoadUpstreamEndsATarget(t *testing.T) {
	s := newJoinScript(t)
	rankings := revising(LongCycle, true, "sum", "rank")
	s.publishJoin(rankings, Summary{})
	wantEqual(t, true, s.state.Targets["sum"] != 0)

	// The other ranking is still working, which alone would keep the target.
	rankings = revising(LongCycle, true, "rank")
	rankings.Loading = map[ident.Name]Delay{"sum": {Reason: "snapshot"}}
	s.publishJoin(rankings, Summary{})
	wantEqual(t, 0, s.state.Targets["sum"])
}

// Rows of the next epoch could otherwise reach the operator before its target does.
func TestOmittedFollowerIsSealedInADrain(t *testing.T) {
	state := &State{
		Phase: Drain, Level: 3,
		Loading: map[ident.Name]bool{"join": true, "other": true}, Targets: map[ident.Name]TargetID{"join": 0},
	}
	wantEqual(t, Sealed, state.StageOf("join", 3, 0, true))
	wantEqual(t, Collecting, state.StageOf("join", 4, 0, true))
	wantEqual(t, Collecting, state.StageOf("join", 3, 0, false))
	wantEqual(t, Collecting, state.StageOf("other", 3, 0, true))
}
