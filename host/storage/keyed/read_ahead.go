// SPDX-License-Identifier: Apache-2.0

package keyed

import "bytes"

// minAscents is the number of reads in ascending order after which a table is read ahead. Random
// keys rarely have that many.
const minAscents = 4

// A loadedRange is a range of keys of one table, [from, to), in which no entry is spilled. Lookups
// and scans within it need no read of the Log.
//
// While Tables.SetReadAhead is on and the reads of a table ascend, each of them also loads the
// entries that follow, and replaces the range. For example, a scan of the keys 10 to 12 may load 10
// to 500. If 40 is then spilled, the range shrinks to 41 to 500.
type loadedRange struct {
	from, to []byte
	// lastRead is where the last read of the Log began. ascents counts the consecutive reads that began
	// after the one before.
	lastRead []byte
	ascents  int
}

// covers reports whether the range includes [lo, hi). A nil hi stands for the single key lo.
func (r *loadedRange) covers(lo, hi []byte) bool {
	return bytes.Compare(lo, r.from) >= 0 && bytes.Compare(lo, r.to) < 0 && bytes.Compare(hi, r.to) <= 0
}

// exclude shrinks the range so that it lacks a key. It keeps the greater keys, which are read next.
func (r *loadedRange) exclude(key []byte) {
	if r != nil && r.covers(key, nil) {
		r.from = append(append(r.from[:0], key...), 0)
	}
}

// SetReadAhead announces whether most of the keys are about to be visited in ascending order. Spilled
// entries are then read in ranges. It does not change what a lookup returns.
func (s *Tables) SetReadAhead(on bool) {
	switch {
	case !on:
		s.loadedRanges = nil
	case s.loadedRanges == nil:
		s.loadedRanges = make([]*loadedRange, len(s.config.Layouts))
	}
}

// loadedRangeOf returns nil unless a table is read ahead.
func (s *Tables) loadedRangeOf(t Table) *loadedRange {
	if int(t) >= len(s.loadedRanges) {
		return nil
	}
	return s.loadedRanges[t]
}

// isLoaded reports whether a key is in the loaded range of its table, and so cannot be spilled. That
// is cheaper to test than the filter of each segment.
func (s *Tables) isLoaded(key []byte) bool {
	r := s.loadedRangeOf(tableOf(key))
	return r != nil && r.covers(key, nil)
}

// readAhead reports whether no entry in [lo, hi) is spilled, possibly because it has loaded them. A
// nil hi stands for the single key lo. It may change the index even if it returns false.
func (s *Tables) readAhead(lo, hi []byte) (loaded bool) {
	t := tableOf(lo)
	if int(t) >= len(s.loadedRanges) || s.traits[t].expiring {
		return false
	}
	if s.loadedRanges[t] == nil {
		s.loadedRanges[t] = new(loadedRange)
	}
	r := s.loadedRanges[t]
	if r.covers(lo, hi) {
		return true
	}

	r.ascents++
	if bytes.Compare(lo, r.lastRead) <= 0 {
		r.ascents = 0
	}
	r.lastRead = append(r.lastRead[:0], lo...)
	if r.ascents < minAscents {
		return false
	}
	r.from = append(r.from[:0], lo...)
	r.to = s.loadRange(r.from, appendPrefix(nil, branchOf(lo), t+1), false)
	return r.covers(lo, hi)
}
