// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// lagFixture is an operator with one local source and one in another shard.
type lagFixture struct {
	hub   Hub
	now   time.Duration
	local origin.Lag
}

func newLagFixture(local origin.Lag, remote Answer, mayWait bool) (*lagFixture, origin.Upstream) {
	f := &lagFixture{now: time.Hour, local: local}
	here, there, operator := ident.Ref{Name: "here"}, ident.Ref{Name: "there"}, ident.Ref{Name: "operator"}
	f.hub.Now = func() int64 { return int64(f.now) }
	f.hub.SetFeeds(Feeds{
		ByOperator: hashtrie.Of(map[ident.Ref]*model.Feed{operator: {
			ExpirySources: map[ident.Ref]bool{here: mayWait, there: false},
			ExpiryRelays:  map[ident.Name]bool{"input": true},
		}}),
		Tasks: func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} },
		Local: func(task ident.Task) bool { return task.Ref != there },
		LagOf: func(ident.Task) origin.Lag { return f.local },
	})
	f.hub.Learn(f.hub.Ask(ident.Task{Ref: there}), remote)
	return f, f.hub.Upstream(ident.Task{Ref: operator})
}

func TestLag(t *testing.T) {
	caughtUp := Answer{Lag: origin.CaughtUp}
	for _, test := range []struct {
		name    string
		local   origin.Lag
		remote  Answer
		mayWait bool
		stalled ident.Name
		want    origin.Lag
	}{
		{"all finished", origin.Finished, Answer{Lag: origin.Finished}, false, "", origin.Finished},
		{"one finished", origin.Finished, caughtUp, false, "", origin.CaughtUp},
		{"local backlog", origin.Behind, caughtUp, false, "", origin.Behind},
		{"remote backlog", origin.CaughtUp, Answer{Lag: origin.Behind}, false, "", origin.Behind},
		{"no answer", origin.CaughtUp, Answer{}, false, "", origin.Unreachable},
		{"stalled relay on the way", origin.CaughtUp, caughtUp, false, "input", origin.Behind},
		{"stalled relay elsewhere", origin.CaughtUp, caughtUp, false, "other", origin.CaughtUp},
		{"rows wait for the operator", origin.Behind, caughtUp, true, "input", origin.CaughtUp},
		{"their source is down", origin.Unreachable, caughtUp, true, "", origin.Unreachable},
	} {
		f, up := newLagFixture(test.local, test.remote, test.mayWait)
		f.hub.Tick([]ident.Name{test.stalled})
		if got := up.Lag(); got != test.want {
			t.Errorf("%s: the lag is %d, want %d", test.name, got, test.want)
		}
	}
}

func TestLagAfterSuspension(t *testing.T) {
	f, up := newLagFixture(origin.CaughtUp, Answer{Lag: origin.CaughtUp}, false)
	for i, step := range []struct {
		after time.Duration
		tick  bool
		want  origin.Lag
	}{
		{0, true, origin.CaughtUp},
		{time.Second, true, origin.CaughtUp},
		{time.Minute, false, origin.Unreachable}, // an operator runs before the next tick
		{0, true, origin.Unreachable},
		{time.Second, true, origin.Unreachable},
		{time.Millisecond, true, origin.CaughtUp},
		{-time.Hour, true, origin.CaughtUp}, // the clock is set back
	} {
		f.now += step.after
		if step.tick {
			f.hub.Tick(nil)
		}
		if got := up.Lag(); got != step.want {
			t.Errorf("step %d: the lag is %d, want %d", i, got, step.want)
		}
	}
}
