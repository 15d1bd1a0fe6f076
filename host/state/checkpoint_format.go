// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator"
)

// The second byte of a key in the database of checkpoints. Entries stand apart from their states, so that a sweep reads no state.
const (
	partEntry = 1
	partState = 2
	partFile  = 3
)

// bytesKey holds the sum of the lengths of all states.
var bytesKey = []byte{byte(spaceMeta), 'b'}

// placeNumbers is the length of what stands between the names and the branch in a key.
const placeNumbers = 3*8 + 32 + 8

// key is that of the place's entry. The branch comes last, so that what is superseded together stands together.
func entryKey(p operator.StateKey) []byte {
	b := make([]byte, 0, 4+len(p.Domain)+len(p.Processor)+placeNumbers+len(p.Branch))
	b = appendName(appendName(append(b, byte(spaceCheckpoints), partEntry), p.Domain), p.Processor)
	for _, n := range [...]uint64{p.DomainCreated, p.Created, p.Epoch} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = binary.BigEndian.AppendUint64(append(b, p.Schemas[:]...), p.Generation)
	return append(b, p.Branch...)
}

// parsePlace is the inverse of operator.StateKey.key.
func parsePlace(b []byte) (p operator.StateKey, ok bool) {
	if len(b) < 2 || space(b[0]) != spaceCheckpoints || b[1] != partEntry {
		return p, false
	}
	if b, ok = cutNames(b[2:], &p.Domain, &p.Processor); !ok || len(b) < placeNumbers {
		return p, false
	}
	p.DomainCreated, p.Created, p.Epoch = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
	p.Schemas, p.Generation, p.Branch = [32]byte(b[24:]), binary.BigEndian.Uint64(b[56:]), string(b[placeNumbers:])
	return p, true
}

// stateKey is the key of the state that belongs to the key of an entry.
func stateKey(key []byte) []byte {
	return append(append(make([]byte, 0, len(key)), key[0], partState), key[2:]...)
}

// fileKey is there while an entry points to the file.
func fileKey(file uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{byte(spaceCheckpoints), partFile}, file)
}

// entry describes a checkpoint; the zero value stands for none.
type entry struct {
	revision uint64
	size     uint32
	file     uint64 // that holds the state; 0 if the database does
	checksum uint32 // of the state, if it is in a file or has a tenure
	tenure   uint64 // of the owner that wrote it; 0 outside a cluster
}

const (
	entryVersion = 1
	entryBytes   = 25
	// An entry of this version ends with a tenure.
	entryWithTenure = 2
)

// inline says that the state is a value of the database.
func (e entry) inline() bool { return e.file == 0 && e.size > 0 }

func (e entry) encode() []byte {
	b := append(make([]byte, 0, entryBytes+8), entryVersion)
	b = binary.LittleEndian.AppendUint64(b, e.revision)
	b = binary.LittleEndian.AppendUint32(b, e.size)
	b = binary.LittleEndian.AppendUint64(b, e.file)
	b = binary.LittleEndian.AppendUint32(b, e.checksum)
	if e.tenure == 0 {
		return b
	}
	b[0] = entryWithTenure
	return binary.LittleEndian.AppendUint64(b, e.tenure)
}

func decodeEntry(b []byte) (e entry, ok bool) {
	le := binary.LittleEndian
	if len(b) == entryBytes+8 && b[0] == entryWithTenure {
		e.tenure = le.Uint64(b[entryBytes:])
	}
	if e.tenure == 0 && (len(b) != entryBytes || b[0] != entryVersion) {
		return e, false
	}
	e = entry{le.Uint64(b[1:]), le.Uint32(b[9:]), le.Uint64(b[13:]), le.Uint32(b[21:]), e.tenure}
	return e, e.revision > 0 && e.size <= MaxStateBytes
}
