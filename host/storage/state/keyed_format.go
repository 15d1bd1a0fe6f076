// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// keyedDir is the subdirectory of the keyed database. See checkpointDir for the suffix.
const keyedDir = "keyed.blob"

// keyedKey exists in the main database once the keyed database has been fully created. Its value is
// the number of that database's commits; see recordCommits.
var keyedKey = []byte{byte(spaceMeta), 'y'}

// The first byte of a key in the keyed database. A slot number follows, which stands for a keyed.ID on
// this node. That keeps keys short, and lets a snapshot be received beside the copy that it replaces.
const (
	keyedCatalog byte = 1 // slot -> version and ID
	keyedDeltas  byte = 2 // slot, sequence -> epoch, and delta or deltaPointer
	keyedMerged  byte = 3 // slot, 0 -> stamp of the last merged delta, segments; slot, 1, key -> value
)

const (
	catalogVersion = 1
	slotKeyBytes   = 5
)

// commitsKey holds the number of commits. No ID has slot 0.
func commitsKey() []byte { return slotKey(keyedDeltas, 0) }

func encodeCommits(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func slotKey(part byte, slot uint32) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, 16), part), slot)
}

func deltaKey(slot uint32, sequence uint64) []byte {
	return binary.BigEndian.AppendUint64(slotKey(keyedDeltas, slot), sequence)
}

func mergedStampKey(slot uint32) []byte { return append(slotKey(keyedMerged, slot), 0) }

// appendEntryKey appends the key under which a merged entry is stored.
func appendEntryKey(dst []byte, slot uint32, key []byte) []byte {
	return append(append(binary.BigEndian.AppendUint32(append(dst, keyedMerged), slot), 1), key...)
}

// groupBound returns the first stored key of a group, or the end of the slot for keyed.Groups.
func groupBound(slot uint32, group int) []byte {
	if group == keyed.Groups {
		return slotKey(keyedMerged, slot+1)
	}
	return appendEntryKey(nil, slot, []byte{byte(group)})
}

func encodeMergedStamp(s Stamp) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, s.OwnerEpoch), s.Revision)
}

func validKeyedID(id keyed.ID) bool {
	return checkName(id.Ref.Domain) == nil && checkName(id.Ref.Name) == nil && id.Subtask < ident.MaxParallelism &&
		len(id.Generation) <= keyed.MaxGenerationBytes
}

// subtaskFollows is set in the kind of a stored ID whose subtask is not 0.
const subtaskFollows = 0x80

func appendKeyedID(b []byte, id keyed.ID) []byte {
	b = append(appendName(appendName(b, id.Ref.Domain), id.Ref.Name), byte(id.Ref.Kind))
	if id.Subtask != 0 {
		b[len(b)-1] |= subtaskFollows
		b = append(b, id.Subtask)
	}
	return append(b, id.Generation...)
}

func parseKeyedID(b []byte) (id keyed.ID, ok bool) {
	if b, ok = cutNames(b, &id.Ref.Domain, &id.Ref.Name); !ok || len(b) == 0 {
		return id, false
	}
	id.Ref.Kind = ident.Kind(b[0] &^ subtaskFollows)
	if b[0]&subtaskFollows != 0 {
		if b = b[1:]; len(b) == 0 || b[0] == 0 {
			return id, false
		}
		id.Subtask = b[0]
	}
	id.Generation = string(b[1:])
	return id, validKeyedID(id)
}

// KeyedKind is the first byte of the key of a Record of keyed state. The ID follows it.
type KeyedKind byte

// The kinds of keyed records. A snapshot is a KeyedBegin, any number of KeyedEntries and a KeyedEnd.
const (
	KeyedHead    KeyedKind = 1 // no value; the stamp is that of a copy's last delta
	KeyedDelta   KeyedKind = 2 // a delta, or its last part
	KeyedPart    KeyedKind = 3 // a part of a delta that continues in the next record
	KeyedBegin   KeyedKind = 4 // see snapshotHeader
	KeyedEntries KeyedKind = 5 // ascending entries, in the form of a delta
	KeyedEnd     KeyedKind = 6 // see snapshotSum
	KeyedDrop    KeyedKind = 7 // no value; deletes the state
)

const (
	snapshotVersion = 1
	// keyedRecordBytes is the usual size of a snapshot's records, and the greatest of a delta's parts.
	keyedRecordBytes = 1 << 20
)

// snapshotHeader returns the value of a KeyedBegin: its version, and the first and last key group, which
// are always these. Earlier releases append a fingerprint, which no receiver uses.
func snapshotHeader() []byte { return []byte{snapshotVersion, 0, keyed.Groups - 1} }

// snapshotSum is the value of a KeyedEnd. A record's own checksum cannot show that the record is
// missing, or belongs to another snapshot.
type snapshotSum struct {
	entries uint64
	crc     uint32 // of the header and the entries
}

func (s *snapshotSum) add(b []byte) {
	s.crc = crc32.Update(s.crc, crc32.MakeTable(crc32.Castagnoli), b)
}

func (s *snapshotSum) encode() []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(nil, s.entries), s.crc)
}

// NewKeyedRecord returns a record of keyed state with its checksum. It does not copy value.
func NewKeyedRecord(kind KeyedKind, id keyed.ID, at Stamp, value []byte) Record {
	at.Checksum = checksum(value)
	return Record{Key: appendKeyedID([]byte{byte(kind)}, id), Stamp: at, Value: value}
}

// Keyed decodes the key of a record of keyed state, and returns its stamp without the checksum.
func (r Record) Keyed() (kind KeyedKind, id keyed.ID, at Stamp, ok bool) {
	if len(r.Key) == 0 {
		return 0, id, at, false
	}
	id, ok = parseKeyedID(r.Key[1:])
	return KeyedKind(r.Key[0]), id, Stamp{OwnerEpoch: r.Stamp.OwnerEpoch, Revision: r.Stamp.Revision}, ok
}

// Delta is a change of keyed state that is durable on its owner. At.Revision numbers the deltas of one
// ID from 1, without gaps.
type Delta struct {
	ID    keyed.ID
	At    Stamp
	Bytes []byte
}

// Records returns the delta as one or more records, which share its bytes.
func (d Delta) Records() (records []Record) {
	rest := d.Bytes
	for ; len(rest) > keyedRecordBytes; rest = rest[keyedRecordBytes:] {
		records = append(records, NewKeyedRecord(KeyedPart, d.ID, d.At, rest[:keyedRecordBytes]))
	}
	return append(records, NewKeyedRecord(KeyedDelta, d.ID, d.At, rest))
}
