// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// script drives the coordinator of two shards: source -> sum -> totals, and replay -> copy.
type script struct {
	*Coordinator
	t    *testing.T
	now  vtime.Mono
	last Actions
}

func newScript(t *testing.T, records map[ident.Name]Record) *script {
	op := func(level int, table string, next ...ident.Name) Operator {
		return Operator{
			Role: Role{Level: level}, Table: table, Shards: []ident.Shard{0, 1},
			Next: map[ident.Name][]ident.Name{"out": next},
		}
	}
	group := &Group{Operators: hashtrie.Of(map[ident.Name]Operator{
		"source": op(0, "", "sum"), "sum": op(2, "", "totals"), "totals": op(4, "t"),
		"replay": op(0, "", "copy"), "copy": op(2, "c"),
	})}
	s := &script{Coordinator: NewCoordinator(group, records, 100), t: t}
	s.answer(Summary{})
	return s
}

// answer finishes the round in both shards, with the first and the last of the summaries.
func (s *script) answer(summaries ...Summary) {
	for shard, summary := range []Summary{summaries[0], summaries[len(summaries)-1]} {
		summary.Round, summary.Done = s.state.Round, true
		summary.Incarnation++
		s.Receive(ident.Shard(shard), summary)
	}
	s.last = s.Step(s.now)
}

func (s *script) stored() {
	s.Stored(s.now)
	s.last = s.Step(s.now)
}

// publish answers every round with one summary until the epoch is stored.
func (s *script) publish(summary Summary) {
	summary.Pending = true
	for range 4 {
		s.answer(summary)
	}
	s.stored()
}

func (s *script) wantState(number Number, phase Phase, level int) {
	s.t.Helper()
	if got := s.state; got.Epoch != number || got.Phase != phase || got.Level != level {
		s.t.Fatalf("the state is %+v, want epoch %d, phase %d, level %d", got, number, phase, level)
	}
}

func (s *script) wantView(table ident.Name, want Record, pinned ...Number) {
	s.t.Helper()
	if got := s.state.View(table); s.records.of(table) != want || !slices.Equal(got.Pinned, pinned) {
		s.t.Fatalf("%s is %+v, want %+v with the pins %v", table, got, want, pinned)
	}
}

func TestEpochIsPublishedWhenStored(t *testing.T) {
	s := newScript(t, nil)
	s.answer(Summary{})
	s.wantState(1, Shut, 0)
	s.answer(Summary{Time: 7}, Summary{Time: 9})
	s.wantState(1, Drain, 2)
	if s.state.Time != 9 {
		t.Errorf("the time is %d, want the later of the shards' times", s.state.Time)
	}
	s.answer(Summary{})
	s.wantState(1, Drain, 4)
	s.answer(Summary{})
	s.wantView("totals", Record{})
	s.stored()
	s.wantState(2, Open, 0)
	s.wantView("totals", Record{Published: 1, Pass: 1}, 1)

	s.answer(Summary{})
	if a := s.last; a.Broadcast || a.Store != nil || a.Wait != 0 || s.Update(s.now).Active {
		t.Errorf("an idle group does %+v", a)
	}
}

func TestGatesAreAligned(t *testing.T) {
	s := newScript(t, nil)
	s.answer(Summary{})
	s.answer(Summary{Cut: Cut{"a": 5, "b": 1}}, Summary{Cut: Cut{"a": 3, "b": 2}})
	s.answer(Summary{Cut: Cut{"a": 5, "b": 2}}, Summary{Cut: Cut{"a": 6, "b": 2}})
	s.wantState(1, Shut, 0)
	if want := (Cut{"a": 6, "b": 2}); !maps.Equal(s.state.Cut, want) {
		t.Fatalf("the cut is %v, want %v", s.state.Cut, want)
	}
	s.answer(Summary{Cut: s.state.Cut})
	s.wantState(1, Drain, 2)
}

func TestRestartReopensOnlyUnpublishedEpochs(t *testing.T) {
	for rounds := 1; rounds <= 4; rounds++ {
		s := newScript(t, nil)
		for range rounds {
			s.answer(Summary{})
		}
		s.answer(Summary{}, Summary{Incarnation: 1})
		if rounds < 4 {
			s.wantState(1, Open, 0)
			continue
		}
		s.wantState(1, Drain, 4)
		s.stored()
		s.wantState(2, Open, 0)
	}
}

func TestNumbersNeverRepeat(t *testing.T) {
	s := newScript(t, map[ident.Name]Record{"totals": {Published: 5, Pass: 5}, "copy": {Published: 40, Pass: 40}})
	s.wantState(41, Open, 0)
	s.wantView("totals", Record{Published: 5, Pass: 5}, 5)
	s.answer(Summary{Newest: 77})
	s.wantState(77, Open, 0)
}

func TestSlowSinkSkipsEpochs(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{})
	s.publish(Summary{})
	s.SetPins(map[ident.Name][]Number{"totals": {2, 2}})
	s.publish(Summary{})
	s.publish(Summary{})
	s.wantView("totals", Record{Published: 4, Pass: 1}, 1, 2, 4)

	passed := Summary{Passed: map[ident.Name]Number{"totals": 1}}
	s.answer(passed, Summary{})
	if s.last.Store != nil {
		t.Fatal("a pass starts before all shards have finished the last")
	}
	s.SetPins(nil)
	s.answer(passed)
	s.stored()
	s.wantState(5, Open, 0)
	s.wantView("totals", Record{Published: 4, Pass: 4}, 4)
}

func TestLoadingViewIsOmitted(t *testing.T) {
	s := newScript(t, nil)
	s.publish(Summary{Loading: map[ident.Name]Delay{"sum": {Reason: "a snapshot"}}})
	s.wantView("totals", Record{Loading: true})
	s.wantView("copy", Record{Published: 1, Pass: 1}, 1)
	s.publish(Summary{})
	s.wantView("totals", Record{Published: 2, Pass: 2}, 2)
}

func TestPace(t *testing.T) {
	const never = 200 * time.Second
	for _, c := range []struct {
		name                      string
		summary                   Summary
		last                      pace
		deferred, silent, hurried bool
		want                      time.Duration
	}{
		{name: "no backlog", summary: Summary{Marked: 1e6}},
		{name: "few keys", summary: Summary{Backlog: true, Marked: 10}, want: minOpen},
		{name: "slow close", summary: Summary{Backlog: true}, last: pace{closing: time.Second}, want: 9 * time.Second},
		{name: "many keys", summary: Summary{Backlog: true, Marked: 50_000}, want: 5 * time.Second},
		{name: "limit", summary: Summary{Backlog: true, Marked: 200_000}, want: 10 * time.Second},
		{name: "costly drain", summary: Summary{Backlog: true, Marked: 1e6}, want: 40 * time.Second},
		{name: "client waits", summary: Summary{Backlog: true, Marked: 1e6}, hurried: true, want: minOpen},
		{name: "no rows", summary: Summary{Backlog: true, Marked: 1e6}, silent: true, want: maxSilence},
		{name: "deferred", deferred: true, want: never},
		{name: "flush", summary: Summary{Backlog: true, Flush: true}, deferred: true},
	} {
		s := newScript(t, nil)
		s.pace, s.group.Deferred = c.last, c.deferred
		if c.hurried {
			s.Hurry()
		}
		c.summary.Marked /= 2 // for each shard
		for s.answer(c.summary); s.state.Phase == Open && s.now.NS() < int64(never); s.answer(c.summary) {
			s.now = s.now.Add(50 * time.Millisecond)
			if !c.silent {
				c.summary.Rows++
			}
		}
		if got := time.Duration(s.now.NS()); got != c.want {
			t.Errorf("%s: the epoch was open for %v, want %v", c.name, got, c.want)
		}
	}
}

func TestSplitPassCountsOnce(t *testing.T) {
	s := newScript(t, map[ident.Name]Record{"totals": {Published: 5, Pass: 5, Splits: 1, LastSplit: 2}})
	split := Summary{Split: map[ident.Name]Number{"totals": 5}}
	s.answer(split)
	s.stored()
	s.answer(split)
	s.wantView("totals", Record{Published: 5, Pass: 5, Splits: 2, LastSplit: 5}, 5)
	if s.last.Store != nil {
		t.Errorf("the pass is counted again: %+v", s.last.Store)
	}
}
