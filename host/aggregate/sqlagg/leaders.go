// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"bytes"
	"slices"
)

const (
	// minLeaderValues is the number of distinct values from which a group is worth its Leaders.
	minLeaderValues = 512
	// A scan keeps maxLeaders values, if they are within maxLeaderBytes. So must be the changed values.
	maxLeaders     = 32
	maxLeaderBytes = 64 << 10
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
}

// noteChange records that a value's weight has changed. After many changes, a scan is cheap enough.
func (acc *Accumulator) noteChange(primary []byte) {
	l := acc.Leaders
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
	for text := range l.changed {
		primary := []byte(text)
		acc.distinctValuesFrom(primary, func(e *entry) bool {
			if bytes.Equal(e.key[:e.primarySize], primary) {
				l.offer(acc.aggregate, e, maxLeaders)
			}
			return false
		})
	}
	l.changed, l.changedBytes = map[string]struct{}{}, 0
}

// findLeaders scans the group, and keeps the result in acc.Leaders if it has many values.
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
	if values >= minLeaderValues {
		l.changed = map[string]struct{}{}
		acc.Leaders = l
	}
	return l
}
