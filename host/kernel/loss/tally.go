// SPDX-License-Identifier: Apache-2.0

package loss

import (
	"math"
	"strconv"
	"strings"
)

// Tally counts losses and keeps the cause of the first. Its JSON is part of backups.
type Tally struct {
	SkippedRows   uint64 `json:"skipped_rows,omitempty"`
	NulledValues  uint64 `json:"nulled_values,omitempty"`
	MissedChanges uint64 `json:"missed_changes,omitempty"`
	Cause         string `json:"cause"`
	// SinceNS is when the first loss was recorded, in Unix nanoseconds, or 0 if that is unknown.
	SinceNS int64 `json:"since_ns,omitempty"`
}

// Tally returns the tally of an event that is recorded at a time in Unix nanoseconds.
func (e Event) Tally(nowNS int64) Tally {
	t := Tally{Cause: e.Cause, SinceNS: nowNS}
	switch e.Kind {
	case SkippedRow:
		t.SkippedRows = e.Count
	case NulledValue:
		t.NulledValues = e.Count
	default:
		t.MissedChanges = e.Count
	}
	return t
}

// Count returns the number of all losses.
func (t Tally) Count() uint64 { return sum(sum(t.SkippedRows, t.NulledValues), t.MissedChanges) }

// Plus adds later losses.
func (t Tally) Plus(later Tally) Tally {
	if t.Count() == 0 && later.Count() > 0 {
		return later
	}
	t.SkippedRows = sum(t.SkippedRows, later.SkippedRows)
	t.NulledValues = sum(t.NulledValues, later.NulledValues)
	t.MissedChanges = sum(t.MissedChanges, later.MissedChanges)
	return t
}

// Summary returns the counts as in "2 skipped rows, 1 missed change".
func (t Tally) Summary() string {
	var parts []string
	add := func(n uint64, noun string) {
		if n > 1 {
			noun += "s"
		}
		if n > 0 {
			parts = append(parts, strconv.FormatUint(n, 10)+" "+noun)
		}
	}
	add(t.SkippedRows, "skipped row")
	add(t.NulledValues, "nulled value")
	add(t.MissedChanges, "missed change")
	return strings.Join(parts, ", ")
}

// sum saturates, because a connector can report any number, and a count of zero means no loss.
func sum(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }
