// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator"
)

// The second byte of a key in the checkpoint database. Entries are stored apart from states, so
// that sweeps and listings read no state.
const (
	partEntry = 1
	partState = 2
	partFile  = 3
)

// bytesKey holds the sum of the lengths of all states.
var bytesKey = []byte{byte(spaceMeta), 'b'}

// keyFixedBytes is the length of the fields between the names and the branch in an entry key.
const keyFixedBytes = 3*8 + 32 + 8

// entryKey encodes a state key. The branch comes last, so that keys which are superseded together
// are adjacent.
func entryKey(p operator.StateKey) []byte {
	b := make([]byte, 0, 4+len(p.Domain)+len(p.Processor)+keyFixedBytes+len(p.Branch))
	b = appendName(appendName(append(b, byte(spaceCheckpoints), partEntry), p.Domain), p.Processor)
	for _, n := range [...]uint64{p.DomainCreated, p.Created, p.Epoch} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.BigEndian.AppendUint64(append(b, p.Schemas[:]...), p.Generation)
	return append(b, p.Branch...)
}

// parseEntryKey is the inverse of entryKey.
func parseEntryKey(b []byte) (p operator.StateKey, ok bool) {
	if len(b) < 2 || space(b[0]) != spaceCheckpoints || b[1] != partEntry {
		return p, false
	}
	if b, ok = cutNames(b[2:], &p.Domain, &p.Processor); !ok || len(b) < keyFixedBytes {
		return p, false
	}
	p.DomainCreated, p.Created, p.Epoch = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
	p.Schemas, p.Generation, p.Branch = [32]byte(b[24:]), binary.BigEndian.Uint64(b[56:]), string(b[keyFixedBytes:])
	return p, true
}

// valueKey returns the key of an inline state, given the key of its entry.
func valueKey(key []byte) []byte {
	return append(append(make([]byte, 0, len(key)), key[0], partState), key[2:]...)
}

// fileKey returns the key that exists while an entry points to the file.
func fileKey(file uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{byte(spaceCheckpoints), partFile}, file)
}

// An entry describes a checkpoint. The zero entry means that there is none.
type entry struct {
	revision   uint64
	size       uint32
	file       uint64 // the state's own file, or 0
	checksum   uint32 // CRC-32C of the state, if file or ownerEpoch is set
	ownerEpoch uint64 // of the owner that wrote it; 0 outside a cluster
}

const (
	entryVersion = 1
	entryBytes   = 25
	// An entry of this version ends with the ownership epoch.
	entryWithEpoch = 2
)

// inline reports whether the state is a value in the database.
func (e entry) inline() bool { return e.file == 0 && e.size > 0 }

func (e entry) encode() []byte {
	b := append(make([]byte, 0, entryBytes+8), entryVersion)
	b = binary.LittleEndian.AppendUint64(b, e.revision)
	b = binary.LittleEndian.AppendUint32(b, e.size)
	b = binary.LittleEndian.AppendUint64(b, e.file)
	b = binary.LittleEndian.AppendUint32(b, e.checksum)
	if e.ownerEpoch == 0 {
		return b
	}
	b[0] = entryWithEpoch
	return binary.LittleEndian.AppendUint64(b, e.ownerEpoch)
}

func decodeEntry(b []byte) (e entry, ok bool) {
	le := binary.LittleEndian
	if len(b) == entryBytes+8 && b[0] == entryWithEpoch {
		e.ownerEpoch = le.Uint64(b[entryBytes:])
	}
	if e.ownerEpoch == 0 && (len(b) != entryBytes || b[0] != entryVersion) {
		return e, false
	}
	e = entry{le.Uint64(b[1:]), le.Uint32(b[9:]), le.Uint64(b[13:]), le.Uint32(b[21:]), e.ownerEpoch}
	return e, e.revision > 0 && e.size <= MaxStateBytes
}
