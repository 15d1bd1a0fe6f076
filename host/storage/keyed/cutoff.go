// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Spilled entries of Expiring tables are not deleted one by one. Tables counts them in buckets by
// time. When a bucket has expired, it subtracts the bucket's counts and logs one cutoff for each
// key group, which lets the Log drop the entries in bulk. Until the Log has done so, Tables ignores
// the expired entries that it reads.

// GroupTable identifies one table in all branches of a key group.
type GroupTable uint16

// GroupTableOf returns the group and table of a valid entry key.
func GroupTableOf(key []byte) GroupTable { return GroupTable(key[0])<<8 | GroupTable(tableOf(key)) }

// Cutoffs has the times before which the entries of some Expiring tables have expired.
type Cutoffs map[GroupTable]int64

// Expired reports whether an entry with a valid key is older than its cutoff.
func (c Cutoffs) Expired(key, value []byte) bool {
	before, ok := c[GroupTableOf(key)]
	return ok && len(value) >= 8 && timeOf(value) < before
}

// Raise sets a cutoff, unless there is a later one.
func (c Cutoffs) Raise(table GroupTable, before int64) {
	if old, ok := c[table]; !ok || old < before {
		c[table] = before
	}
}

// In a delta, a cutoff is the deletion of a key that never existed, which release 0.3 ignores. The
// key is in tableSchema, and its subkey is the table and the time.
const (
	cutoffFlags    = flagDeleted | flagFresh
	cutoffKeyBytes = 3 + 1 + 8
)

// parseCutoff decodes the valid record at the start of data if it is a cutoff.
func parseCutoff(data []byte) (table GroupTable, before int64, ok bool) {
	key, _, _ := splitRecord(data)
	if data[0] != cutoffFlags || len(key) != cutoffKeyBytes || key[1] != 0 || tableOf(key) != tableSchema {
		return 0, 0, false
	}
	return GroupTable(key[0])<<8 | GroupTable(key[3]), timeOf(key[4:]), true
}

// maxTimeBuckets bounds the buckets of a timeHistogram.
const maxTimeBuckets = 256

// timeHistogram counts the spilled entries of one Expiring table.
type timeHistogram struct {
	buckets []timeBucket // ascending
	shift   uint         // times share a bucket if they agree above this many bits
}

type timeBucket struct {
	latest         int64 // no entry has a later time
	entries, bytes int64
}

// find returns the index at which the bucket of a time is, or would be inserted.
func (h *timeHistogram) find(at int64) (i int, found bool) {
	if last := len(h.buckets) - 1; last >= 0 && h.buckets[last].latest>>h.shift == at>>h.shift {
		return last, true
	}
	return slices.BinarySearchFunc(h.buckets, at, func(b timeBucket, at int64) int {
		return cmp.Compare(b.latest>>h.shift, at>>h.shift)
	})
}

// add counts the entries of b, and widens the buckets if there are too many.
func (h *timeHistogram) add(b timeBucket) {
	i, found := h.find(b.latest)
	if found {
		old := h.buckets[i]
		h.buckets[i] = timeBucket{max(old.latest, b.latest), old.entries + b.entries, old.bytes + b.bytes}
		return
	}
	h.buckets = slices.Insert(h.buckets, i, b)
	if len(h.buckets) > maxTimeBuckets {
		narrow := h.buckets
		h.buckets = nil
		h.shift++
		for _, b := range narrow {
			h.add(b)
		}
	}
}

// remove subtracts one entry, and reports whether its bucket had any. An empty bucket stays until
// it expires, because an uncounted entry may have taken the place of one that is still spilled.
func (h *timeHistogram) remove(at, size int64) bool {
	i, found := h.find(at)
	if !found || h.buckets[i].entries == 0 {
		return false
	}
	h.buckets[i].entries--
	h.buckets[i].bytes -= size
	return true
}

// expireSpilled removes the spilled entries of a table whose whole bucket is before the given time.
func (s *Tables) expireSpilled(t Table, before int64) {
	h := s.spill.times[t]
	if h == nil || h.buckets[0].latest >= before {
		return
	}
	var cutoff int64
	for len(h.buckets) > 0 && h.buckets[0].latest < before {
		b := h.buckets[0]
		h.buckets = h.buckets[1:]
		s.counts[t] -= b.entries
		s.spill.entries -= b.entries
		s.bytes -= b.bytes
		cutoff = b.latest + 1
	}
	if len(h.buckets) == 0 {
		delete(s.spill.times, t)
	}
	subkey := binary.LittleEndian.AppendUint64([]byte{byte(t)}, uint64(cutoff))
	for group, below := range s.spill.below {
		if below > 0 {
			key := s.makeKey(Shared(uint8(group)), tableSchema, subkey)
			s.arena.add(tailChanged, cutoffFlags|flagDead|flagPending, key, 0)
		}
	}
}

// hasExpired reports whether a valid entry is older than the last call of Expire allows.
func (s *Tables) hasExpired(key, value []byte) bool {
	tr := &s.traits[tableOf(key)]
	return tr.expiring && timeOf(value) < tr.cutoff
}
