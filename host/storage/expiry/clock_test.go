// SPDX-License-Identifier: Apache-2.0

package expiry

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/test/kit/require"
)

const (
	minute = int64(time.Minute)
	// none is a cutoff that expires nothing, and never a deadline that is not reached.
	none  = math.MinInt64
	never = math.MaxInt64

	up       = origin.CaughtUp
	behind   = origin.Behind
	down     = origin.Unreachable
	finished = origin.Finished
)

// event is an observation. Its times are in minutes.
type event struct {
	at  int64
	lag origin.Lag
	// restart stores and restores the clock first.
	restart bool
	// latest, if not 0, is the event time of a row that is applied, and that the sources have then reached.
	latest int64
}

func restarted(t *testing.T, c *Clock) *Clock {
	t.Helper()
	decoded, err := Decode(c.Append(nil))
	require.NoError(t, err)
	return &decoded
}

// play drives a clock as an operator does.
func play(t *testing.T, lifetime int64, events []event) *Clock {
	c, latest := new(Clock), int64(origin.NoTime)
	for _, e := range events {
		if e.restart {
			c = restarted(t, c)
		}
		c.Observe(e.at*minute, e.lag, latest, lifetime)
		if e.latest != 0 {
			latest = e.latest * minute
			c.Stamped(e.at*minute, latest)
		}
		if c.NeedsEventTime() {
			c.Reach(latest)
		}
	}
	return c
}

func inMinutes(ns int64) int64 {
	if ns == none || ns == never {
		return ns
	}
	return ns / minute
}

func TestCutoffAndDeadline(t *testing.T) {
	const age = 20 * minute
	for _, test := range []struct {
		name   string
		events []event
		span   int64
		// deadline is that of state with the stamp 5.
		cutoff, deadline int64
	}{
		{"too young", []event{{at: 0, lag: up}, {at: 19, lag: up}}, 0, none, 25},
		{"no outage", []event{{at: 0, lag: up}, {at: 25, lag: up}}, 0, 5, 25},
		{"a finished source", []event{{at: 0, lag: finished}, {at: 24, lag: finished}}, 0, 4, 25},
		{"during an outage", []event{{at: 0, lag: up}, {at: 22, lag: up}, {at: 900, lag: down}}, 0, 2, never},
		{
			"after an outage",
			[]event{{at: 0, lag: up}, {at: 10, lag: up}, {at: 11, lag: down}, {at: 100, lag: up}, {at: 112, lag: up}},
			0, 2, 115,
		},
		{
			"after a restart",
			[]event{{at: 0, lag: up}, {at: 10, lag: up}, {at: 100, lag: up, restart: true}, {at: 112, lag: up}},
			0, 2, 115,
		},
		{
			"stamped while the source was behind",
			[]event{{at: 0, lag: behind}, {at: 8, lag: up}, {at: 27, lag: up}},
			0, none, 28,
		},
		{"older than the history", []event{{at: 500, lag: up}, {at: 519, lag: up}}, 0, none, 520},
		{
			"the next owner's clock is slow",
			[]event{{at: 0, lag: up}, {at: 22, lag: up}, {at: 21, lag: up, restart: true}, {at: 24, lag: up}},
			0, 4, 25,
		},
		{
			"domain time has gone back",
			[]event{{at: 100, lag: up}, {at: 200, lag: up}, {at: 0, lag: up, restart: true}, {at: 10, lag: up}},
			0, none, 25,
		},
		{
			"always behind, and event time advances",
			[]event{{at: 5, lag: behind, latest: 1}, {at: 15, lag: behind, latest: 11}, {at: 25, lag: behind, latest: 21}},
			0, 5, 25,
		},
		{
			"always behind, but a window is still open",
			[]event{{at: 5, lag: behind, latest: 1}, {at: 15, lag: behind, latest: 11}, {at: 25, lag: behind, latest: 21}},
			21 * minute, none, never,
		},
		{
			"always behind, and event time stands still",
			[]event{{at: 5, lag: behind, latest: 1}, {at: 900, lag: behind, latest: 20}},
			0, none, never,
		},
		{
			"a backlog that is read within the grace",
			[]event{{at: 5, lag: up, latest: 1}, {at: 900, lag: behind, restart: true}, {at: 909, lag: behind, latest: 800}},
			0, none, never,
		},
		{
			"short runs over new rows",
			[]event{{at: 5, lag: finished, latest: 1}, {at: 60, lag: finished, restart: true, latest: 21}},
			0, 5, 60,
		},
		{
			"short runs without new rows",
			[]event{{at: 5, lag: finished, latest: 1}, {at: 60, lag: finished, restart: true}},
			0, none, 80,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := play(t, max(age, test.span), test.events)
			if got := inMinutes(c.Cutoff(age, test.span)); got != test.cutoff {
				t.Errorf("the cutoff is %d, want %d", got, test.cutoff)
			}
			if got := inMinutes(c.Deadline(5*minute, age, test.span)); got != test.deadline {
				t.Errorf("the deadline is %d, want %d", got, test.deadline)
			}
		})
	}
}

func TestEventTimeExpiresNothingWithinGrace(t *testing.T) {
	const age, stamp = 2 * minute, 5
	for at, want := range map[int64]int64{stamp + Grace/minute - 1: none, stamp + Grace/minute: stamp} {
		c := play(t, age, []event{{at: stamp, lag: finished, latest: 1}, {at: at, lag: finished, restart: true, latest: 21}})
		if got := inMinutes(c.Cutoff(age, 0)); got != want {
			t.Errorf("at minute %d the cutoff is %d, want %d", at, got, want)
		}
	}
}

func TestPostponeAndPaused(t *testing.T) {
	for _, test := range []struct {
		name   string
		events []event
		fires  int64 // a timer that is set to minute 5
		paused origin.Lag
	}{
		{"no outage", []event{{at: 0, lag: up}, {at: 9, lag: up}}, 5 * minute, 0},
		{"an outage has just begun", []event{{at: 0, lag: up}, {at: 9, lag: down}}, never, 0},
		{"unreachable", []event{{at: 0, lag: down}, {at: 90, lag: down}}, never, down},
		{"behind", []event{{at: 0, lag: behind}, {at: 9, lag: behind}}, never, behind},
		{"behind for long", []event{{at: 0, lag: behind}, {at: 10, lag: behind}}, 5 * minute, behind},
		{"caught up again", []event{{at: 0, lag: behind}, {at: 9, lag: up}}, 9*minute + transitTime, 0},
		{"finished", []event{{at: 0, lag: behind}, {at: 9, lag: finished}}, 5 * minute, 0},
	} {
		c := play(t, minute, test.events)
		if fires, paused := c.Postpone(5*minute), c.Paused(minute); fires != test.fires || paused != test.paused {
			t.Errorf("%s: fires at %d, paused by %d; want %d, %d", test.name, fires, paused, test.fires, test.paused)
		}
	}
}

// TestAgainstModel compares the clock with a list that says for each unit of time whether it has counted.
// Expiry is never early. It is exact while the history has room for the outages of one lifetime.
func TestAgainstModel(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		lifetime, exact := 1+r.Int64N(50), true
		if seed%4 == 0 {
			lifetime, exact = 500+r.Int64N(500), false
		}
		c, running := new(Clock), false
		counted := []int64{0} // by time: the total so far
		expiredOnce := false
		for range 1000 {
			lag := []origin.Lag{up, up, up, up, behind, down}[r.IntN(6)]
			if len(counted) > 1 && r.IntN(20) == 0 {
				c, running = restarted(t, c), false
			}
			for range 1 + r.IntN(8) {
				total := counted[len(counted)-1]
				if running && lag == up {
					total++
				}
				counted = append(counted, total)
			}
			now := int64(len(counted) - 1)
			c.Observe(now, lag, origin.NoTime, lifetime)
			running = lag == up

			age := 1 + r.Int64N(lifetime)
			young, _ := slices.BinarySearch(counted, counted[now]-age+1) // the first stamp that is not expired
			want, got := int64(young-1), max(c.Cutoff(age, 0), -1)
			if got > want || exact && got != want {
				t.Fatalf("seed %d, time %d: the cutoff of age %d is %d, want %d", seed, now, age, got, want)
			}
			if len(c.samples) > maxSamples {
				t.Fatalf("seed %d: the history has %d samples", seed, len(c.samples))
			}
			expiredOnce = expiredOnce || c.Cutoff(lifetime, 0) != none
			if stamp := r.Int64N(now + 1); running && stamp > got {
				checkDeadline(t, *c, stamp, age, lifetime)
			}
		}
		if !expiredOnce {
			t.Errorf("seed %d: nothing has ever expired", seed)
		}
	}
}

// checkDeadline checks that state expires exactly at its deadline if there is no further outage.
func checkDeadline(t *testing.T, c Clock, stamp, age, lifetime int64) {
	t.Helper()
	deadline := c.Deadline(stamp, age, 0)
	for _, at := range []int64{deadline - 1, deadline} {
		c.Observe(at, up, origin.NoTime, lifetime)
		if expired := c.Cutoff(age, 0) >= stamp; expired != (at == deadline) {
			t.Fatalf("stamp %d, age %d, deadline %d: expired at %d is %v", stamp, age, deadline, at, expired)
		}
	}
}

func TestExtremeTimes(t *testing.T) {
	var c Clock
	c.Observe(math.MinInt64+1, up, origin.NoTime, never)
	c.Observe(-2, up, origin.NoTime, never)
	if cutoff, deadline := c.Cutoff(never, never), c.Deadline(5, never, never); cutoff != none || deadline != never {
		t.Errorf("the longest lifetime has the cutoff %d and the deadline %d", cutoff, deadline)
	}
}

func TestDecodeRejects(t *testing.T) {
	valid := play(t, minute, []event{{at: 1, lag: up}, {at: 2, lag: up}}).Append(nil)
	header, first, last := valid[:18], valid[18:18+sampleBytes], valid[len(valid)-sampleBytes:]
	for name, b := range map[string][]byte{
		"empty":         nil,
		"no sample":     header,
		"truncated":     valid[:len(valid)-1],
		"newer version": slices.Concat([]byte{formatVersion + 1}, valid[1:]),
		"out of order":  slices.Concat(header, last, first),
	} {
		if _, err := Decode(b); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
