// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"math/bits"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A record is a byte of flags, the lengths of key and value as uvarints, the key and the value. It has
// the same form in memory and in a delta (docs/internals/formats/state.md).
const (
	// flagDeleted marks a tombstone, which has no value.
	flagDeleted = 1 << iota
	// flagFresh states that the key did not exist before this record. If it is deleted again before
	// the next merge, no tombstone needs to be stored.
	flagFresh
	// flagDead marks a record that the index does not refer to. It occurs only in memory.
	flagDead
	// flagPending marks a dead tombstone that still belongs in the next delta. It occurs only in memory.
	flagPending
	// flagRewritten marks a committed record whose value has been changed in place. It occurs only in memory.
	flagRewritten

	storedFlags = flagDeleted | flagFresh
)

// splitRecord returns the parts and the size of the valid record at the start of b.
func splitRecord(b []byte) (key, value []byte, size int) {
	k, v, head := int(b[1]), int(b[2]), 3
	if k|v >= 0x80 {
		k, v, head = longHeader(b)
	}
	mid := head + k
	size = mid + v
	return b[head:mid:mid], b[mid:size:size], size
}

func longHeader(b []byte) (key, value, head int) {
	k, n := binary.Uvarint(b[1:])
	v, m := binary.Uvarint(b[1+n:])
	return int(k), int(v), 1 + n + m
}

func recordSize(key, value int) int {
	if key|value < 0x80 {
		return 3 + key + value
	}
	return 1 + (bits.Len(uint(key)|1)+6)/7 + (bits.Len(uint(value)|1)+6)/7 + key + value
}

// appendHead appends a record up to its value.
func appendHead(b []byte, flags byte, key []byte, valueLen int) []byte {
	if len(key)|valueLen < 0x80 {
		return append(append(b, flags, byte(len(key)), byte(valueLen)), key...)
	}
	b = binary.AppendUvarint(append(b, flags), uint64(len(key)))
	return append(binary.AppendUvarint(b, uint64(valueLen)), key...)
}

// MaxTables is the greatest number of layouts. Higher table numbers are used by this package.
const MaxTables = 240

// The internal tables. Their numbers are stored.
const (
	tableNames   Table = 240 // shared: key text -> branch
	tableKeys    Table = 241 // shared: branch -> key text and packed fields
	tableLastID  Table = 242 // shared: the newest branch of the group
	tableTouched Table = 243 // per branch: time of the last Touch, and time in tableIdle
	tableTimers  Table = 244 // shared, one per Clock: time, branch, subkey
	tableIdle    Table = 246 // shared: time, branch
	tableSchema  Table = 247 // shared, in group 0: the fingerprint
	lastTable          = tableSchema
)

// FingerprintKey returns the key of the entry that SetFingerprint writes.
func FingerprintKey() []byte { return appendPrefix(nil, Shared(0), tableSchema) }

// longID plus the number of bytes that follow encodes a branch id that does not fit below it. The
// encoding sorts numerically.
const longID = 0xf0

// appendPrefix appends the start of the keys of one table of a branch.
func appendPrefix(dst []byte, b Branch, t Table) []byte {
	id := b.id()
	if id < longID {
		return append(dst, b.Group(), byte(id), byte(t))
	}
	n := (bits.Len64(id) + 7) / 8
	dst = append(dst, b.Group(), longID+byte(n))
	for n--; n >= 0; n-- {
		dst = append(dst, byte(id>>(8*n)))
	}
	return append(dst, byte(t))
}

// prefixLen returns the length of the prefix of a key.
func prefixLen(key []byte) int {
	if key[1] < longID {
		return 3
	}
	return 3 + int(key[1]-longID)
}

func tableOf(key []byte) Table { return Table(key[prefixLen(key)-1]) }

func idOf(key []byte) (id uint64) {
	if key[1] < longID {
		return uint64(key[1])
	}
	for _, c := range key[2 : prefixLen(key)-1] {
		id = id<<8 | uint64(c)
	}
	return id
}

func branchOf(key []byte) Branch { return Shared(key[0]) | Branch(idOf(key)) }

// ValidKey reports whether key is long enough for the group, branch and table of an entry key.
func ValidKey(key []byte) bool {
	return len(key) >= 3 && key[1] <= longID+idBits/8 && len(key) >= prefixLen(key)
}

func errUnreadable(why string) error {
	return fault.New(fault.StateUnreadable, "keyed", ident.Ref{}, why, nil)
}
