// SPDX-License-Identifier: Apache-2.0

package loss

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// sender numbers failed rows, as an outbox does.
type sender struct{ next, floor uint64 }

func (s *sender) update(digest uint64, weight int64) Update {
	s.next++
	rows := []FailedRow{{Sequence: s.next, Digest: digest, Weight: weight}}
	return Update{Op: AddWeights, Failed: []FailedRows{{Stream: 7, Floor: s.floor, Cause: "bad", Rows: rows}}}
}

func requireCount(t *testing.T, m Mark, want uint64) {
	t.Helper()
	if got := m.Total().Count(); got != want {
		t.Fatalf("the mark has %d losses, want %d", got, want)
	}
}

func TestBalanceCountsRedeliveredRowsOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var s sender
	var m Mark
	var present []uint64
	var sent []Update
	for range 3000 {
		u := Update{}
		if at := random.IntN(len(present) + 20); at < len(present) {
			u = s.update(present[at], -1)
			present = append(present[:at], present[at+1:]...)
		} else {
			present = append(present, random.Uint64())
			u = s.update(present[len(present)-1], 1)
		}
		sent = append(sent, u)
		m = m.Apply(u, 1).Apply(sent[random.IntN(len(sent))], 1)
		requireCount(t, m, uint64(len(present)))
		if random.IntN(100) == 0 {
			s.floor = s.next
		}
	}
	if pages := len(m.Balance.Streams[0].Pages); pages > 16 {
		t.Errorf("%d pages are kept, although the floor has passed most", pages)
	}
}

func TestUnmatchedRetractionIsALoss(t *testing.T) {
	for _, expected := range []bool{false, true} {
		var s sender
		var m Mark
		for _, u := range []Update{s.update(1, 1), s.update(2, -1)} { // they share a bucket
			u.Expected = expected
			m = m.Apply(u, 1)
		}
		requireCount(t, m, 1)
		if cause := m.Total().Cause; !strings.Contains(cause, "retraction failed") {
			t.Errorf("the cause is %q", cause)
		}
	}
}

func TestRetractionClearsOnlyItsOwnLoss(t *testing.T) {
	var s sender
	m := Mark{}.Apply(s.update(1, 1), 1).Apply(Update{Op: Acknowledge}, 2)
	m = m.Apply(s.update(2, 1), 3).Apply(s.update(1, -1), 4)
	requireCount(t, m, 1)
	m = m.Apply(Update{Op: Add, Event: Event{Kind: MissedChange, Count: 1, Cause: "gap"}}, 5)
	m = m.Apply(s.update(2, -1), 6)
	if total := m.Total(); total != (Tally{MissedChanges: 1, Cause: "gap", SinceNS: 5}) {
		t.Errorf("got %+v", total)
	}
}

func TestRetractionClearsANewLossBesideAnAcknowledgedOne(t *testing.T) {
	var s sender
	m := Mark{}.Apply(s.update(1, 1), 1).Apply(Update{Op: Acknowledge}, 2)
	m = m.Apply(s.update(2, 1), 3).Apply(s.update(2, -1), 4) // it shares the bucket of the first row
	requireCount(t, m, 0)
}

func TestExpectedFailureIsNoLoss(t *testing.T) {
	var s sender
	var m Mark
	for _, u := range []Update{s.update(1, 1), s.update(1, -1)} {
		u.Expected = true
		m = m.Apply(u, 1)
		requireCount(t, m, 0)
	}
}

// The balance may have forgotten the stream, so the floor of the update itself must count.
func TestRowBelowItsOwnFloorIsNotCounted(t *testing.T) {
	s := sender{floor: 2}
	m := Mark{}.Apply(s.update(1, 1), 1)
	requireCount(t, m, 0)
	requireCount(t, m.Apply(s.update(2, 1), 2), 1)
}

func TestRowsThatFailDuringABackupStayLost(t *testing.T) {
	var s sender
	before := Mark{}.Apply(s.update(1, 1), 1)
	requireCount(t, before.AtUnknownTimeSince(before.Balance).Apply(s.update(1, -1), 2), 0)

	archived := before.Apply(s.update(1, -1), 2).AtUnknownTimeSince(before.Balance)
	requireCount(t, archived, 1)
	s = sender{next: 1} // the restored outbox uses the later numbers again
	requireCount(t, archived.Apply(s.update(5, 1), 3), 2)

	// A row that has failed meanwhile and is still bad stays lost too.
	requireCount(t, before.AtUnknownTimeSince(Balance{}), 1)
}

func TestOnlyPublishedFailuresCountAsCorrected(t *testing.T) {
	type change struct {
		nextEpoch uint64
		weight    int64
	}
	for name, c := range map[string]struct {
		changes []change
		want    uint64
	}{
		"between two epochs": {[]change{{5, 1}, {5, 2}, {5, -1}, {5, -2}}, 0},
		"retraction first":   {[]change{{5, -1}, {5, 2}, {5, -1}}, 0},
		"in a later epoch":   {[]change{{5, 1}, {9, -1}}, 1},
		"partly published":   {[]change{{5, 1}, {9, 2}, {9, -3}}, 1},
		"unknown epochs":     {[]change{{0, 1}, {0, -1}}, 1},
	} {
		var s sender
		var m Mark
		for _, change := range c.changes {
			u := s.update(1, change.weight)
			u.NextEpoch = change.nextEpoch
			m = m.Apply(u, 1)
		}
		requireCount(t, m, 0)
		if got := m.Balance.Corrected.Count(); got != c.want {
			t.Errorf("%s: %d rows count as corrected, want %d", name, got, c.want)
		}
	}
}
