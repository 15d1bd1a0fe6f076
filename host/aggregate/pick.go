// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// order selects one row for MIN, MAX, ARG_MIN, ARG_MAX, FIRST and LAST. The value is operand a and the
// key operand b.
//
// Rows with equal keys are decided by event time and then by arrival, so the result does not depend
// on how partitions interleave unless the times are equal too.
type order struct {
	// keyed is false for FIRST and LAST, which compare only times.
	keyed bool
	// greatest selects the greatest key, or for LAST the latest time and arrival.
	greatest bool
}

// wins reports whether a row replaces one that arrived earlier. byKey compares their keys.
func (o order) wins(byKey int, time, earlierTime int64) bool {
	switch {
	case byKey != 0:
		return byKey > 0 == o.greatest
	case !o.keyed && o.greatest:
		return time >= earlierTime
	}
	return time < earlierTime
}

// pick selects a row whose value and key are words. Its slot has the rank of the key, the event time,
// the value, and a byte that is 1 if there is a row.
type pick struct {
	order
	kind types.Scalar
}

const picked = 24

func (pick) size() int { return picked + 1 }

func (p pick) add(slot []byte, in *operands, rows []uint32) {
	key, time, found := word(slot, 0), int64(word(slot, 1)), slot[picked] != 0
	best := -1
	if p.keyed && !in.b.kind.Float() && len(rows) > 1 {
		rows = p.extremes(in.b, rows)
	}
	for _, row := range rows {
		var k uint64
		if p.keyed {
			k = rank(in.b.kind, in.b.words[row])
		}
		if !found || p.wins(cmp.Compare(k, key), in.times[row], time) {
			key, time, found, best = k, in.times[row], true, int(row)
		}
	}
	if best >= 0 {
		putWord(slot, 0, key)
		putWord(slot, 1, uint64(time))
		putWord(slot, 2, in.a.words[best])
		slot[picked] = 1
	}
}

// extremes returns the part of rows from the first to the last that has the winning key. The keys are
// integers. Its loop does not branch on them, which would be mispredicted for every new extreme.
func (p pick) extremes(keys *column, rows []uint32) []uint32 {
	flip, words := rank(keys.kind, 0), keys.words
	if !p.greatest {
		flip = ^flip
	}
	top, first, last := uint64(0), 0, 0
	for i, row := range rows {
		k := words[row] ^ flip
		if k > top {
			first = i
		}
		if k >= top {
			last = i
		}
		top = max(top, k)
	}
	return rows[first : last+1]
}

func (p pick) merge(slot, later []byte) {
	if later[picked] == 0 {
		return
	}
	byKey := cmp.Compare(word(later, 0), word(slot, 0))
	if slot[picked] == 0 || p.wins(byKey, int64(word(later, 1)), int64(word(slot, 1))) {
		copy(slot, later)
	}
}

func (p pick) value(dst, slot []byte) ([]byte, outcome) {
	if slot[picked] == 0 {
		return dst, null
	}
	return appendScalar(dst, p.kind, word(slot, 2)), present
}

// widePick selects a row whose value or key is a STRING, DECIMAL or list. Its encoding is the event
// time, the key with its length, and the value.
type widePick struct {
	order
	// self means that the value is the key and is not stored again.
	self bool
}

func (p widePick) add(dst, old []byte, in *operands, rows []uint32) []byte {
	best := rows[0]
	for _, row := range rows[1:] {
		if p.wins(p.compare(in.b, row, best), in.times[row], in.times[best]) {
			best = row
		}
	}
	// The key is built in the spare room of dst, and then moved to follow its length.
	at := len(dst)
	if p.keyed {
		dst = in.b.appendKey(dst, best)
	}
	if len(old) > 0 {
		oldKey, _ := cutSized(old[8:])
		if !p.wins(bytes.Compare(dst[at:], oldKey), in.times[best], int64(word(old, 0))) {
			return append(dst[:at], old...)
		}
	}
	end := len(dst)
	dst = appendSized(appendWord(dst, uint64(in.times[best])), dst[at:end])
	dst = append(dst[:at], dst[end:]...)
	if p.self {
		return dst
	}
	return in.a.appendValue(dst, best)
}

func (p widePick) compare(key *column, a, b uint32) int {
	switch {
	case !p.keyed:
		return 0
	case key.decimals != nil:
		return key.decimals[a].Cmp(key.decimals[b])
	case key.text != nil:
		return strings.Compare(key.text.Value(int(a)), key.text.Value(int(b)))
	}
	return cmp.Compare(rank(key.kind, key.words[a]), rank(key.kind, key.words[b]))
}

func (p widePick) merge(dst, earlier, later []byte) []byte {
	earlierKey, _ := cutSized(earlier[8:])
	laterKey, _ := cutSized(later[8:])
	if p.wins(bytes.Compare(laterKey, earlierKey), int64(word(later, 0)), int64(word(earlier, 0))) {
		return append(dst, later...)
	}
	return append(dst, earlier...)
}

func (p widePick) value(dst, contents []byte) ([]byte, outcome) {
	if len(contents) == 0 {
		return dst, null
	}
	value := contents[8:]
	if !p.self {
		_, value = cutSized(value)
	}
	return append(dst, value...), present
}
