// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/internal/simd"
)

// maxKeyBytes bounds what Keys remembers of branches that have no rows in the present round; keyOverhead is what a key costs beside its text
// and values. Beyond the bound all are forgotten, and a key that comes back is made again.
const (
	maxKeyBytes = 32 << 20
	keyOverhead = 112
)

// Keys finds the concrete branches of rows by the values of their key columns, and numbers them from 0 within a round: the rows of one flush.
// A Key, with its canonical text, is made once for a branch and not for a row. Keys is not safe for concurrent use.
type Keys struct {
	form *KeyForm
	seed maphash.Seed // random, so that no input can be made to collide
	salt digest

	slots []keySlot  // open addressing, at most half full
	known []knownKey // from 1
	bytes int
	last  uint32 // the place in known of the newest row
	round []Group

	// Working memory of Number.
	fields  []keyField
	digests []digest
	hashes  []uint32
	packed  []byte
}

type keySlot struct{ hash, id uint32 }

type knownKey struct {
	digest digest
	key    *Key
	hash   uint32 // as in Group
	number uint32 // in the last round that had the key
}

// digest is the value of a key of up to 15 bytes, so that finding it reads no Key; the last byte is the length. Of a longer one it is a hash.
type digest struct{ lo, hi uint64 }

const (
	digestOfLong = 16 << 56
	digestOfNull = 17 << 56
)

// NewKeys makes an empty table for keys of one form.
func NewKeys(form *KeyForm) *Keys {
	seed := maphash.MakeSeed()
	return &Keys{form: form, seed: seed, salt: digest{maphash.String(seed, "lo"), maphash.String(seed, "hi")}, known: make([]knownKey, 1)}
}

// Round lists the branches of the present round by number, which is the order of their first rows. End is the number of rows of each. The
// caller may change End; the slice is valid until the next call of Number or NextRound.
func (k *Keys) Round() []Group { return k.round }

// NextRound begins the numbers anew.
func (k *Keys) NextRound() {
	k.round = k.round[:0]
	if k.bytes > maxKeyBytes {
		clear(k.slots)
		clear(k.known)
		k.known, k.bytes, k.round = k.known[:1], 0, nil
	}
}

// Number appends the number of the branch of each chosen row (nil: all, at least one) of the key columns, which are in schema order.
func (k *Keys) Number(dst []uint32, columns []arrow.Array, rows []uint32) []uint32 {
	n := len(rows)
	if rows == nil {
		n = columns[0].Len()
	}
	for (len(k.known)+n)*2 > len(k.slots) {
		k.grow()
	}
	if len(k.known) <= 2*n && len(k.slots) <= 8*n { // the rows will read most of the table, in random order
		simd.PrefetchSlice(k.slots)
		simd.PrefetchSlice(k.known)
	}
	k.fields = k.form.read(k.fields, columns)
	k.digestAll(rows, n)
	dst = slices.Grow(dst, n)[:len(dst)+n]
	ids := dst[len(dst)-n:]
	k.guess(ids, k.inTurn(ids))
	last := uint32(0)
	for i, id := range ids {
		if id == 0 {
			id = k.find(k.digests[i], k.hashes[i], columns, rowAt(rows, i))
		}
		e := &k.known[id]
		if int(e.number) >= len(k.round) || k.round[e.number].Key != e.key {
			e.number = uint32(len(k.round))
			k.round = append(k.round, Group{Key: e.key, Hash: e.hash})
		}
		k.round[e.number].End++
		ids[i], last = e.number, id
	}
	k.last = last
	clear(k.fields)
	return dst
}

func (k *Keys) digestAll(rows []uint32, n int) {
	k.digests = slices.Grow(k.digests[:0], n)[:n]
	digests, x := k.digests, &k.fields[0]
	switch {
	case len(k.fields) > 1:
		for i := range digests {
			k.packed = pack(k.packed[:0], k.fields, rowAt(rows, i))
			digests[i] = k.digestOf(k.packed)
		}
	case x.width == 8 && x.kind != arrow.FLOAT64 && !x.nulls:
		for i := range digests {
			digests[i] = digest{binary.LittleEndian.Uint64(x.values[8*rowAt(rows, i):]), 8 << 56}
		}
	default:
		for i := range digests {
			if row := rowAt(rows, i); x.nulls && x.column.IsNull(row) {
				digests[i] = digest{hi: digestOfNull}
			} else {
				digests[i] = k.digestOf(x.value(row))
			}
		}
	}
}

func (k *Keys) digestOf(value []byte) digest {
	n := uint(len(value))
	if n > 15 {
		return digest{maphash.Bytes(k.seed, value), digestOfLong}
	}
	if cap(value) < 16 {
		value = append(make([]byte, 0, 16), value...)
	}
	lo, hi := binary.LittleEndian.Uint64(value[:8]), binary.LittleEndian.Uint64(value[8:16])
	return digest{lo & (1<<(8*n) - 1), hi&(1<<(8*(max(n, 8)-8))-1) | uint64(n)<<56}
}

// inTurn finds the first rows as far as their keys are short and follow each other as they did when they were new, and counts them. Keys that
// are polled come so, and need no slots then.
func (k *Keys) inTurn(ids []uint32) int {
	for i, d := range k.digests {
		id := int(k.last) + 1 + i
		if id >= len(k.known) || k.known[id].digest != d || d.hi == digestOfLong {
			return i
		}
		ids[i] = uint32(id)
	}
	return len(ids)
}

// guess finds, from one row on, the short keys that lie in their first slot or the next, and leaves 0 for the others. No step of its loops
// depends on the one before, so their cache misses overlap.
func (k *Keys) guess(ids []uint32, from int) {
	k.hashes = slices.Grow(k.hashes[:0], len(ids))[:len(ids)]
	ids = ids[from:]
	hashes, digests, slots, known := k.hashes[from:], k.digests[from:][:len(ids)], k.slots, k.known
	mask := uint32(len(slots) - 1)
	for i, d := range digests {
		hi, lo := bits.Mul64(d.lo^k.salt.lo, d.hi^k.salt.hi)
		hashes[i] = uint32((hi ^ lo) * 0x9e3779b97f4a7c15 >> 32)
	}
	for i, hash := range hashes {
		first, id := slots[hash&mask], slots[(hash+1)&mask].id
		if first.hash == hash {
			id = first.id
		}
		ids[i] = id
	}
	for i, id := range ids {
		have, want := known[id].digest, digests[i]
		if (have.lo^want.lo)|(have.hi^want.hi)|want.hi&digestOfLong != 0 {
			id = 0
		}
		ids[i] = id
	}
}

// find gives the place in known of the key of a row, and makes the key if it is new.
func (k *Keys) find(d digest, hash uint32, columns []arrow.Array, row int) uint32 {
	mask := uint32(len(k.slots) - 1)
	at := hash & mask
	for ; k.slots[at].id != 0; at = (at + 1) & mask {
		s := k.slots[at]
		if s.hash != hash || k.known[s.id].digest != d {
			continue
		}
		if d.hi != digestOfLong {
			return s.id
		}
		if k.packed = pack(k.packed[:0], k.fields, row); k.known[s.id].key.values == string(k.packed) {
			return s.id
		}
	}
	k.packed = pack(k.packed[:0], k.fields, row)
	split := len(k.packed)
	k.packed = k.form.AppendText(k.packed, columns, row)
	both := string(k.packed)
	key := k.form.key(both[split:], both[:split])
	k.slots[at] = keySlot{hash, uint32(len(k.known))}
	k.known = append(k.known, knownKey{digest: d, key: key, hash: uint32(key.Hash)})
	k.bytes += len(both) + keyOverhead
	return k.slots[at].id
}

func (k *Keys) grow() {
	old := k.slots
	k.slots = make([]keySlot, max(16, 2*len(old)))
	k.known = append(make([]knownKey, 0, len(k.slots)/2), k.known...)
	mask := uint32(len(k.slots) - 1)
	for _, s := range old {
		if s.id == 0 {
			continue
		}
		at := s.hash & mask
		for k.slots[at].id != 0 {
			at = (at + 1) & mask
		}
		k.slots[at] = s
	}
}
