// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"testing"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

func TestSummaryCoversAllMembers(t *testing.T) {
	group := groupOf(1, "table")
	group.Operators.Set("source", epoch.Operator{})
	shard := NewShard(func() int64 { return 0 })
	source, table := shard.NewPort("source"), shard.NewPort("table")
	wakes := 0
	gates := []epoch.Member{source.Join(func() {}), source.Join(func() {})}
	units := []epoch.Member{table.Join(func() { wakes++ }), table.Join(func() {})}
	shard.Configure([]*epoch.Group{group}, []*Port{source, table})
	var last epoch.Summary
	sent := func() epoch.Summary {
		for _, s := range shard.take() {
			last = s
		}
		return last
	}

	for _, c := range []struct {
		state   epoch.State
		members []epoch.Member
	}{
		{epoch.State{Round: 2, Epoch: 9, Phase: epoch.Shut}, gates},
		{epoch.State{Round: 3, Epoch: 9, Phase: epoch.Drain, Level: 1}, units},
	} {
		round := c.state.Round
		shard.receive(epoch.Update{Group: 1, State: &c.state})
		c.members[0].Report(epoch.OperatorReport{Report: epoch.Report{Round: round, Done: true}})
		for _, r := range []epoch.Report{{Round: round - 1, Done: true}, {Round: round}, {Round: round, Done: true}} {
			c.members[1].Report(epoch.OperatorReport{Report: r})
			if s := sent(); (s.Round == round && s.Done) != (r.Round == round && r.Done) {
				t.Fatalf("after %+v in round %d, the summary is %+v", r, round, s)
			}
		}
	}

	// The slowest unit ends a pass.
	units[0].Report(epoch.OperatorReport{
		Report: epoch.Report{Round: 3, Done: true},
		Table:  epoch.TableReport{Passed: 8},
	})
	units[1].Report(epoch.OperatorReport{
		Report: epoch.Report{Round: 3, Done: true},
		Table:  epoch.TableReport{Passed: 7},
	})
	if passed := sent().Passed["table"]; passed != 7 {
		t.Errorf("the table has passed epoch %d, want 7", passed)
	}

	wakes = 0
	shard.receive(epoch.Update{Group: 1, State: &epoch.State{Round: 4, Epoch: 10, Phase: epoch.Open}})
	if wakes == 0 {
		t.Error("a drained unit is not woken for the next epoch")
	}
}

func TestSlowestSubtaskEndsAPass(t *testing.T) {
	shard := NewShard(func() int64 { return 0 })
	ports := []*Port{shard.NewPort("table"), shard.NewPort("table")}
	units := []epoch.Member{ports[0].Join(func() {}), ports[1].Join(func() {})}
	shard.Configure([]*epoch.Group{groupOf(1, "table")}, ports)
	for slow := range units {
		units[slow].Report(epoch.OperatorReport{Table: epoch.TableReport{Passed: 7}})
		units[1-slow].Report(epoch.OperatorReport{Table: epoch.TableReport{Passed: 8}})
		if passed := ports[0].group.summarize().Passed["table"]; passed != 7 {
			t.Errorf("subtask %d is at epoch 7, but the table has passed %d", slow, passed)
		}
	}
}

func TestUnalignedGateHoldsOnlyMixedViews(t *testing.T) {
	home := []ident.Shard{0}
	group := &epoch.Group{ID: 1, Operators: hashtrie.Of(map[ident.Name]epoch.Operator{
		"source": {Title: "TABLE t", Shards: home, Mixed: []ident.Name{"mixed"}},
		"plain":  {Role: epoch.Role{Level: 1}, Shards: home, Table: "p"},
		"mixed":  {Role: epoch.Role{Level: 1}, Shards: home, Table: "m"},
	})}
	shard := NewShard(func() int64 { return 0 })
	port := shard.NewPort("source")
	gate := port.JoinGate(func() {})
	shard.Configure([]*epoch.Group{group}, []*Port{port})
	coordinator := epoch.NewCoordinator(group, map[ident.Name]epoch.Record{
		"plain": {Published: 3, Pass: 3}, "mixed": {Published: 3, Pass: 3},
	}, 0)
	var now vtime.Mono
	for range 10 {
		gate.Report(epoch.GateReport{Report: epoch.Report{
			Round: port.State().Round, Done: true, Absences: []epoch.Absence{{Cause: epoch.Unaligned}},
			Waiting: "down", Blocked: true,
		}})
		for _, s := range shard.take() {
			coordinator.Receive(0, s)
		}
		if coordinator.Step(now).Store != nil {
			coordinator.Stored(now)
		}
		shard.receive(coordinator.Update(now))
	}
	for name, want := range map[ident.Name]epoch.Status{
		"plain": {Epoch: 4, Pass: 4, Consistency: epoch.Transactional},
		"mixed": {Epoch: 3, Pass: 3, Consistency: epoch.Transactional, Detail: "TABLE t: down", Blocked: true},
	} {
		if got, _ := shard.Status(name); got != want {
			t.Errorf("%s is %+v, want %+v", name, got, want)
		}
	}
}

func TestIdleMemberIsSkipped(t *testing.T) {
	shard := NewShard(func() int64 { return 0 })
	port, wakes := shard.NewPort("table"), 0
	unit := port.Join(func() { wakes++ })
	group := groupOf(1, "table")
	shard.Configure([]*epoch.Group{group}, []*Port{port})
	var round uint64
	level := 1
	expect := func(phase epoch.Phase, n epoch.Number, done, woken bool) epoch.Summary {
		t.Helper()
		round++
		wakes = 0
		views := map[ident.Name]epoch.View{"table": {Published: n - 1, Pass: n - 1}}
		state := &epoch.State{Round: round, Epoch: n, Phase: phase, Level: level, Views: views}
		shard.receive(epoch.Update{Group: group.ID, State: state})
		s := port.group.summarize()
		if s.Done != done || wakes > 0 != woken {
			t.Fatalf("round %d has %d wakes and the summary %+v", round, wakes, s)
		}
		return s
	}

	// A report for an earlier round does not make a member idle.
	expect(epoch.Open, 2, true, true)
	unit.Report(epoch.OperatorReport{Report: epoch.Report{Round: round - 1}, Idle: true})
	expect(epoch.Drain, 2, false, true)

	unit.Report(epoch.OperatorReport{
		Report: epoch.Report{Round: round, Done: true},
		Idle:   true,
		Table:  epoch.TableReport{Passed: 1},
	})
	if passed := expect(epoch.Open, 3, true, false).Passed["table"]; passed != 2 || shard.Activity().Busy {
		t.Fatalf("the idle table has passed epoch %d, with the activity %+v", passed, shard.Activity())
	}

	// A member that resumes during its drain stays drained. One that resumes before is waited for.
	expect(epoch.Drain, 3, true, false)
	if drained := unit.Resume(); drained != round {
		t.Fatalf("Resume returned %d in the drain of round %d", drained, round)
	}
	expect(epoch.Open, 4, true, true)
	unit.Report(epoch.OperatorReport{Report: epoch.Report{Round: round}, Idle: true})
	if drained := unit.Resume(); drained != 0 {
		t.Fatalf("Resume returned %d in an open epoch", drained)
	}
	expect(epoch.Drain, 4, false, true)

	// The drain of another level is not that of the member.
	unit.Report(epoch.OperatorReport{Report: epoch.Report{Round: round, Done: true}, Idle: true})
	level = 2
	expect(epoch.Drain, 4, true, false)
	if drained := unit.Resume(); drained != 0 {
		t.Fatalf("Resume returned %d in the drain of another level", drained)
	}
	level = 1

	// A changed group waits for all members, except those that the change has not touched.
	unit.Report(epoch.OperatorReport{Report: epoch.Report{Round: round, Done: true}, Idle: true})
	port.MarkUnchanged()
	group = groupOf(2, "table")
	shard.Configure([]*epoch.Group{group}, []*Port{port})
	expect(epoch.Drain, 4, true, false)
	group = groupOf(3, "table")
	shard.Configure([]*epoch.Group{group}, []*Port{port})
	expect(epoch.Drain, 4, false, true)
}
