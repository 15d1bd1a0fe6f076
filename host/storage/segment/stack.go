// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	// A compaction by size joins at least fanIn segments, and its result is at least minGrowth times
	// as large as any of them. Segments below minTierBytes count as having that size.
	fanIn        = 8
	minGrowth    = 4
	minTierBytes = 256 << 10
)

// Layer is a segment in a Stack.
type Layer struct {
	*Segment
	// Cutoffs turn the expired entries of the segment into deletions.
	Cutoffs keyed.Cutoffs
	// skippedTables has the tables whose blocks a cursor does not read; see skipExpired.
	skippedTables map[int32]bool
}

// Stack has the segments of one operator, from oldest to newest. Its methods do not modify it.
type Stack []Layer

// Expire returns a copy of s in which cutoffs apply to all layers.
func (s Stack) Expire(cutoffs keyed.Cutoffs) Stack {
	s = slices.Clone(s)
	if len(cutoffs) == 0 {
		return s
	}
	for i := range s {
		raised := maps.Clone(cutoffs)
		for table, before := range s[i].Cutoffs {
			raised.Raise(table, before)
		}
		s[i].Cutoffs = raised
	}
	return s
}

// Replace returns a copy of s in which the result of Compact takes the place of s[from:to].
func (s Stack) Replace(from, to int, compacted *Segment) Stack {
	if compacted.Empty() {
		return slices.Concat(s[:from], s[to:])
	}
	// Cutoffs may have risen during the compaction. Those of the newest input hold for all inputs.
	return slices.Concat(s[:from], Stack{{Segment: compacted, Cutoffs: s[to-1].Cutoffs}}, s[to:])
}

// skipExpired returns a copy of s whose cursors pass over expired tables without reading them.
//
// An expired entry or a deletion still hides the older entries of its key. So a layer skips a table only
// if all entries of that table have expired, both in it and in the layers below.
func (s Stack) skipExpired() Stack {
	s = slices.Clone(s)
	live := map[keyed.GroupTable]bool{}
	for i, layer := range s {
		for table, latest := range layer.latest {
			if before, ok := layer.Cutoffs[table]; !ok || latest >= before {
				live[table] = true
			}
		}
		s[i].skippedTables = map[int32]bool{}
		for table := range layer.Cutoffs {
			s[i].skippedTables[int32(table)] = !live[table]
		}
	}
	return s
}

// Entries returns the number of entries and deletions in all layers.
func (s Stack) Entries() (n int64) {
	for _, layer := range s {
		n += layer.entries
	}
	return n
}

// Compact writes the net effect of s[from:to] to w, and finishes w.
func (s Stack) Compact(from, to int, w *Writer) error {
	var r Reader
	var writeErr error
	readErr := r.merge(s[:to].skipExpired()[from:], nil, nil, false, func(key, value []byte, deleted bool) bool {
		if !deleted || from > 0 { // a deletion is needed while an older segment may have the key
			writeErr = w.Add(key, value, deleted)
		}
		return writeErr == nil
	})
	if err := cmp.Or(readErr, writeErr); err != nil {
		return err
	}
	if from == 0 {
		return w.Finish(0)
	}
	// The inputs' estimates include the entries that were just dropped, and the deletions.
	replaced := w.entries - w.deletions
	for _, layer := range s[from:to] {
		replaced += layer.obsolete - layer.entries
	}
	return w.Finish(max(replaced, 0))
}

// expiring reports whether a table with a cutoff has entries that have not expired yet.
func (l Layer) expiring() bool {
	for table, before := range l.Cutoffs {
		if latest, ok := l.latest[table]; ok && latest >= before {
			return true
		}
	}
	return false
}

// expiredShare estimates the fraction of the layer's entries that have expired.
func (l Layer) expiredShare() float64 {
	expired := 0
	for _, s := range l.samples {
		if before, ok := l.Cutoffs[s.table]; ok && s.time < before {
			expired++
		}
	}
	return float64(expired) / float64(max(len(l.samples), 1))
}

// PickCompaction returns the layers s[from:to] that should be compacted next; from equals to if
// there are none. It leaves out the layers before first, and results of more than about maxBytes.
func (s Stack) PickCompaction(first int, maxBytes int64) (from, to int) {
	if first == 0 {
		if to := s.garbagePrefix(maxBytes); to > 0 {
			return 0, to
		}
	}
	if len(s) > 0 && len(s[0].Cutoffs) > 0 {
		// Entries are expiring. A segment with most of them could not wait until all its own have.
		var total int64
		for _, layer := range s {
			total += max(layer.size, minTierBytes)
		}
		maxBytes = min(maxBytes, total/2)
	}
	for end := len(s); end-first >= fanIn && from == to; end-- {
		var total, largest int64
		for start := end - 1; start >= first; start-- {
			size := max(s[start].size, minTierBytes)
			total += size
			largest = max(largest, size)
			if end-start >= fanIn && total >= minGrowth*largest && total <= maxBytes {
				from, to = start, end
			}
		}
	}
	return from, to
}

// garbagePrefix returns how many of the oldest layers should be compacted to free space. They must
// be mostly garbage. They end with a layer that has expired, so that little is read or copied, or
// else they are the whole stack.
func (s Stack) garbagePrefix(maxBytes int64) (length int) {
	var size, entries, garbage float64
	for i, layer := range s {
		expired := layer.expiredShare()
		size += float64(layer.size)
		entries += float64(layer.entries)
		garbage += float64(layer.obsolete) + expired*float64(layer.entries)
		live := 1 - garbage/entries
		worthwhile := live < 0.5 && size >= minTierBytes && live*size <= float64(maxBytes)
		if worthwhile && (expired > 0.5 && !layer.expiring() || i == len(s)-1 && length == 0) {
			length = i + 1
		}
	}
	return length
}
