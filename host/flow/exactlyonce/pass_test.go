// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
)

func TestPassTracker(t *testing.T) {
	sent := func(sequences ...uint64) PassProgress {
		p := PassProgress{Pass: 7, InFlight: true}
		p.AddRows(1, sequences)
		return p
	}
	const large = MaxAtomicPassBytes + 1
	full := PassProgress{Pass: 7, InFlight: true, Paused: true}
	for _, c := range []struct {
		name               string
		units              []PassProgress
		bytes              int64
		lowMemory, commits bool
		splits             uint64
	}{
		{name: "no answer"},
		{name: "whole", units: []PassProgress{sent(1, 2, 4), {Pass: 7}}, commits: true},
		{name: "whole and large", units: []PassProgress{sent(1)}, bytes: large, commits: true},
		{name: "a row is in flight", units: []PassProgress{sent(1), sent(2, 3, 4)}, bytes: large - 1},
		{name: "a unit is sending", units: []PassProgress{sent(1), {Pass: 7, Sending: true}}},
		{name: "a unit has not heard of the pass", units: []PassProgress{sent(1), {Pass: 6}}},
		{name: "too large", units: []PassProgress{sent(3)}, bytes: large, commits: true, splits: 1},
		{name: "low memory", units: []PassProgress{sent(3)}, lowMemory: true, commits: true, splits: 1},
		{name: "a unit is paused", units: []PassProgress{sent(1), full}, commits: true, splits: 1},
		{name: "a backfill precedes the pass", units: []PassProgress{{Pass: 7, Paused: true}}, commits: true},
	} {
		var tracker PassTracker
		tracker.Receive([]origin.Origin{{Stream: 1, Sequence: 1}, {Stream: 1, Sequence: 2}, {Stream: 1, Sequence: 4}})
		for range 2 { // a pass counts once
			tracker.Learn(c.units)
			if got := tracker.MayCommit(c.bytes, c.lowMemory); got != c.commits || tracker.Splits() != c.splits {
				t.Errorf("%s: MayCommit is %v, with %d split passes", c.name, got, tracker.Splits())
			}
			if tracker.MayCommit(c.bytes, c.lowMemory) {
				t.Errorf("%s: an answer was used for two commits", c.name)
			}
		}
	}
}

func TestCommitWaitsForDelayedUnits(t *testing.T) {
	begun := PassProgress{Pass: 3, InFlight: true}
	paused, suspended := PassProgress{Pass: 3, Paused: true}, PassProgress{Pass: 3, Suspended: true}
	for _, c := range []struct {
		name  string
		units []PassProgress
		waits int
	}{
		{"a node resumes late", []PassProgress{begun, suspended}, maxDelayedAnswers},
		{"a backfill begins late", []PassProgress{paused, suspended}, maxDelayedAnswers},
		{"a backfill is acknowledged late", []PassProgress{begun, paused}, maxDelayedAnswers},
		{"a backfill is complete", []PassProgress{paused, paused}, 0},
	} {
		var tracker PassTracker
		for answers := range c.waits + 1 {
			tracker.Learn(c.units)
			if got := tracker.MayCommit(0, false); got != (answers == c.waits) {
				t.Fatalf("%s: MayCommit is %v after %d earlier answers", c.name, got, answers)
			}
		}
	}
}
