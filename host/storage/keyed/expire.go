// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"math"
	"slices"
)

func timeOf(value []byte) int64 { return int64(binary.LittleEndian.Uint64(value)) }

// Expire implements State. Removal lags by at most about an eighth of the entries in memory and one
// bucket of the spilled ones, which keeps the cost proportional to the entries removed. Once all
// entries of the table have expired and are committed, all are removed.
func (s *Tables) Expire(t Table, before int64, limit int) (more bool) {
	s.traits[t].cutoff = before
	s.expireSpilled(t, before)
	if !s.traits[t].expiring || s.counts[t] == 0 || s.err != nil {
		return false
	}
	if a := &s.arena; a.due < before {
		due := int64(math.MaxInt64)
		for n := 1; n < len(a.chunks); n++ {
			// A full chunk without committed records waits for the commit, after which it is read in any case.
			if c := &a.chunks[n]; c.live > 0 && c.due < before && (c.sealed > 0 || c.open) {
				if limit -= s.expireChunk(uint32(n), t, before, limit); limit <= 0 {
					return true
				}
			}
			if a.chunks[n].live > 0 {
				due = min(due, a.chunks[n].due)
			}
		}
		a.due = due
	}
	return false
}

// expireChunk removes up to limit expired entries from a chunk, and returns their number.
func (s *Tables) expireChunk(n uint32, t Table, before int64, limit int) (removed int) {
	const sampleEvery, exactUpTo = 16, 256
	var buffer [128]int64
	samples, kept, least, other := buffer[:0], 0, int64(math.MaxInt64), int64(math.MaxInt64)
	s.arena.each(n, func(r ref, flags byte, key, value []byte) bool {
		table := tableOf(key)
		if flags&flagDeleted != 0 || !s.traits[table].expiring {
			return true
		}
		switch at := timeOf(value); {
		case table != t:
			other = min(other, at)
		case at >= before:
			if least = min(least, at); kept%sampleEvery == 0 {
				samples = append(samples, at)
			}
			kept++
		case removed < limit:
			p := place{key: key, hash: hashKey(key), ref: r, value: value, found: true}
			p.slot = s.index.slotOf(p.hash, r)
			s.remove(&p, t)
			removed++
		default:
			return false
		}
		return true
	})
	if kept > exactUpTo {
		slices.Sort(samples)
		least = samples[len(samples)/8]
	}
	// The times of uncommitted records can still change.
	if c := &s.arena.chunks[n]; removed < limit && c.sealed >= len(c.data) {
		c.due = min(least, other)
	}
	return removed
}
