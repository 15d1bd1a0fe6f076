// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import "github.com/nervix-go/nervix/host/flow/origin"

// MaxAtomicPassBytes is the size of encoded changes beyond which an emitter commits a part of a pass.
const MaxAtomicPassBytes = 8 << 20

// maxDelayedAnswers is how often the units may report a delay before an emitter splits their pass, in case
// they wait for its commit after all. That takes about five seconds.
const maxDelayedAnswers = 55

// PassProgress is how far one unit of a result table is with its pass, which is the difference between two
// epochs. It is sent between nodes.
type PassProgress struct {
	// Pass is the epoch that the pass leads to, or 0 if there has been none.
	Pass uint64 `json:",omitempty"`
	// Sending means that the unit is about to send more. Paused means that it has more, but waits for
	// acknowledgements, and Suspended that it waits for the end of a change.
	Sending   bool `json:",omitempty"`
	Paused    bool `json:",omitempty"`
	Suspended bool `json:",omitempty"`
	// Rows lists the unacknowledged changes. InFlight is set if some belong to the pass, and not to a backfill.
	Rows     []RowRange `json:",omitempty"`
	InFlight bool       `json:",omitempty"`
}

// RowRange is the origins of a stream with the sequences [From, To).
type RowRange struct {
	Stream   origin.Stream
	From, To uint64
}

// AddRows adds origins to p.Rows.
func (p *PassProgress) AddRows(stream origin.Stream, sequences []uint64) {
	for _, n := range sequences {
		last := len(p.Rows) - 1
		if last >= 0 && p.Rows[last].Stream == stream && p.Rows[last].To == n {
			p.Rows[last].To++
		} else {
			p.Rows = append(p.Rows, RowRange{stream, n, n + 1})
		}
	}
}

// PassTracker decides when an emitter has a whole pass, and counts the passes that were not atomic.
//
// No row marks the end of a pass, because rows overtake each other and most units have nothing to send.
// Instead the emitter asks the units while it holds uncommitted changes. Those keep the next pass from
// starting, so the answers describe the pass to which they belong. The zero value is ready for use.
type PassTracker struct {
	received origin.Set
	// units has the answers since the last commit, without the rows that are known to be received.
	units []PassProgress
	// delayedAnswers counts those of the answers since the last commit that had a delayed unit.
	delayedAnswers int
	// splits counts the passes up to lastSplit that were not atomic.
	splits, lastSplit uint64
}

// Receive records rows that have reached the emitter, whether or not it writes them.
func (t *PassTracker) Receive(origins []origin.Origin) {
	for _, o := range origins {
		t.received.Add(o)
	}
}

// Prune forgets the rows that their table no longer lists.
func (t *PassTracker) Prune(floor func(origin.Stream) uint64) {
	t.received.Prune(floor)
	t.received.Changes(func(_, _ []byte) {})
}

// Learn takes ownership of the answers of all units. They must have been asked since the last commit.
func (t *PassTracker) Learn(units []PassProgress) {
	t.units = units
	if t.delayed() {
		t.delayedAnswers++
	}
}

// delayed reports whether a waiting unit will probably continue without a commit. Nodes end a change at
// different times, and each unit begins the pass as soon as its own backfill is acknowledged.
func (t *PassTracker) delayed() bool {
	var begun, behind bool
	for _, u := range t.units {
		if u.Suspended {
			return true
		}
		begun = begun || u.InFlight && u.Pass != t.lastSplit
		behind = behind || u.Paused && !u.InFlight
	}
	return begun && behind
}

// MayCommit reports whether the emitter should commit all that it has received, which has the given size.
// lowMemory means that it cannot hold more. A true result uses up the answers.
func (t *PassTracker) MayCommit(bytes int64, lowMemory bool) bool {
	if len(t.units) == 0 {
		return false
	}
	incomplete := t.delayed() && t.delayedAnswers <= maxDelayedAnswers
	var paused bool
	var pass uint64 // 0 for a backfill
	for i := range t.units {
		u := &t.units[i]
		incomplete = incomplete || u.Sending || u.Pass != t.units[0].Pass || !t.hasAll(u)
		paused = paused || u.Paused || u.Suspended
		if u.InFlight {
			pass = u.Pass
		}
	}
	if incomplete && bytes <= MaxAtomicPassBytes && !lowMemory {
		return false
	}
	if incomplete || paused {
		t.CountSplit(pass)
	}
	t.units, t.delayedAnswers = nil, 0
	return true
}

// hasAll removes received rows from the front of u.Rows, and reports whether none is left.
func (t *PassTracker) hasAll(u *PassProgress) bool {
	for ; len(u.Rows) > 0; u.Rows = u.Rows[1:] {
		for r := &u.Rows[0]; r.From < r.To; r.From++ {
			if !t.received.Has(origin.Origin{Stream: r.Stream, Sequence: r.From}) {
				return false
			}
		}
	}
	return true
}

// CountSplit records that a pass is not atomic. It ignores 0, and repeats of the last pass.
func (t *PassTracker) CountSplit(pass uint64) {
	if pass != 0 && pass != t.lastSplit {
		t.lastSplit = pass
		t.splits++
	}
}

// Splits returns the number of passes that were not atomic.
func (t *PassTracker) Splits() uint64 { return t.splits }
