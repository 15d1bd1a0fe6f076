// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"slices"
)

const (
	// minLeaderValues is the number of distinct values from which a group is worth its Leaders.
	minLeaderValues = 512
	// A scan keeps maxLeaders values, if they are within maxLeaderBytes. So must be the changed values.
	maxLeaders     = 32
	maxLeaderBytes = 64 << 10
	// minCountedEntries is the number of entries from which the weight of a value is remembered.
	minCountedEntries = 32
)

// Leaders remembers the most frequent values of a large group, so that `mode` rereads only the values that
// have changed. It scans the group again once all of them have fallen behind. Leaders are not stored, and
// may be dropped at any time.
type Leaders struct {
	// Apart from those in changed, top has exactly the values that precede bound in the order byFrequency.
	top   []*entry
	bound *entry
	// changed has the primary keys of the values whose entries have changed since top was computed.
	changed      map[string]struct{}
	changedBytes int
	// weights has the current weight of values with many entries, by primary key. Under ORDER BY, a value
	// has an entry for each sort key. The keys take weightBytes, which is at most maxLeaderBytes.
	weights     map[string]int64
	weightBytes int
}

// noteChange records that a value's weight has changed. After many changes, a scan is cheap enough.
func (acc *Accumulator) noteChange(primary []byte, added int64) {
	l := acc.Leaders
	if _, ok := l.weights[string(primary)]; ok {
		l.weights[string(primary)] += added
	}
	if _, ok := l.changed[string(primary)]; ok {
		return
	}
	l.changed[string(primary)] = struct{}{}
	l.changedBytes += len(primary)
	if l.changedBytes > maxLeaderBytes {
		acc.Leaders = nil
	}
}

// offer adds a copy of a value, if that precedes the bound.
func (l *Leaders) offer(a *Aggregate, e *entry, limit int) {
	if l.bound != nil && a.byFrequency(e, l.bound) >= 0 {
		return
	}
	kept := new(entry)
	kept.copyFrom(e)
	at, _ := slices.BinarySearchFunc(l.top, kept, a.byFrequency)
	l.top = slices.Insert(l.top, at, kept)
	if len(l.top) > limit {
		l.top, l.bound = l.top[:limit], l.top[limit]
	}
}

// mostFrequent returns the first value in the order byFrequency, or nil if the entries are malformed.
func (acc *Accumulator) mostFrequent() []byte {
	l := acc.Leaders
	if l != nil {
		acc.rereadChanged(l)
	}
	if l == nil || len(l.top) == 0 {
		l = acc.findLeaders()
	}
	size := 0
	for _, e := range l.top {
		size += len(e.key) + len(e.payload)
	}
	if size > maxLeaderBytes {
		acc.Leaders = nil
	}
	if len(l.top) == 0 {
		return nil
	}
	return l.top[0].value()
}

func (acc *Accumulator) rereadChanged(l *Leaders) {
	l.top = slices.DeleteFunc(l.top, func(e *entry) bool {
		_, changed := l.changed[string(e.key[:e.primarySize])]
		return changed
	})
	for primary := range l.changed {
		if e := acc.readValue(l, primary); e.weight > 0 {
			l.offer(acc.aggregate, &e, maxLeaders)
		}
	}
	l.changed, l.changedBytes = map[string]struct{}{}, 0
}

// readValue returns the first entry of a value, with the weight of all of them. That is 0 if it has none.
func (acc *Accumulator) readValue(l *Leaders, primary string) (first entry) {
	weight, known := l.weights[primary]
	entries := 0
	acc.scan([]byte(primary), false, func(e entry) bool {
		if string(e.key[:e.primarySize]) != primary {
			return false
		}
		if entries == 0 {
			first.copyFrom(&e)
		}
		entries++
		if !known {
			weight += e.weight
		}
		return !known
	})
	switch {
	case known && weight == 0:
		delete(l.weights, primary)
		l.weightBytes -= len(primary)
	case entries >= minCountedEntries && l.weightBytes+len(primary) <= maxLeaderBytes:
		l.weights[primary] = weight
		l.weightBytes += len(primary)
	}
	first.weight = acc.aggregate.copies(weight)
	return first
}

// findLeaders scans the group, and keeps the result in acc.Leaders if it may have many entries.
func (acc *Accumulator) findLeaders() *Leaders {
	l, values, limit := new(Leaders), 0, maxLeaders
	if acc.count < minLeaderValues {
		limit = 1
	}
	for e := range acc.distinctValues {
		l.offer(acc.aggregate, e, limit)
		values++
	}
	acc.Leaders = nil
	if values >= minLeaderValues || len(acc.aggregate.Order) > 0 && acc.count >= minLeaderValues {
		l.changed, l.weights = map[string]struct{}{}, map[string]int64{}
		acc.Leaders = l
	}
	return l
}
