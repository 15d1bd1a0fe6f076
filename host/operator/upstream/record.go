// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/nervix-go/nervix/host/flow/origin"
)

const (
	// noOffset precedes every offset of a source.
	noOffset = -1
	// noIndex marks a sequence whose remaining rows cannot be numbered reproducibly and get no origin.
	noIndex = math.MaxUint32
	// MaxAbandoned is the number of abandoned streams that an ingestor remembers.
	MaxAbandoned = 256
	// Overall is the number under which a partitioned source stores what concerns all its partitions.
	Overall = math.MaxUint32

	recordVersion = 1
	// countedVersion is that of a record which ends with cursor.Records.
	countedVersion = 2
	// unfinishedFlag is recordHead.Unfinished in a stored record.
	unfinishedFlag = 128
	// longPosition is the stored length of a position that has at least so many bytes. The true length
	// then precedes the position.
	longPosition = math.MaxUint16
)

// cursor is the numbering of a partition after one of its payloads. Resuming at the same cursor
// gives the same rows the same origins and the same earlier times.
type cursor struct {
	// Offset is the payload's value in the source's sequence column.
	Offset int64
	// Sequence is that of its rows, and Index is the next free index of that sequence.
	Sequence uint64
	Index    uint32
	// Shift is added to line numbers. It grows to end a sequence whose line may yet be continued.
	Shift uint64
	// Time is the greatest event time so far.
	Time int64
	// Records is one more than the number of payloads of the stream so far, or 0 if they are not counted.
	Records uint64
}

// record is stored atomically with the position of a partition.
type record struct {
	recordHead
	// position is that of the payload at Furthest, and identity that of its partition.
	position, identity []byte
	// abandoned and lapses concern the whole source. Only the records 0 and Overall have them.
	abandoned []abandonment
	lapses    Lapses
}

type recordHead struct {
	Stream origin.Stream
	Floor  uint64
	// At belongs to the stored position.
	At cursor
	// Furthest is the greatest offset whose rows may have reached an operator.
	Furthest int64
	// Options and Codec are the hashes from Config.
	Options, Codec uint64
	// External reports that the source stores its own positions.
	External bool
	// Fragile reports that another codec might number some rows differently.
	Fragile bool
	// Unfinished reports that Furthest is inside a transaction or snapshot. Release 0.4 rejects it, so
	// only an ingestor with a gate sets it.
	Unfinished bool
}

// abandonment is a stream whose rows from Floor on were not acknowledged and never will be.
type abandonment struct {
	Stream origin.Stream
	Floor  uint64
}

// unsettled reports whether rows beyond the stored position may have been applied.
func (r *record) unsettled() bool { return r.Furthest > r.At.Offset }

// encode writes the format of docs/internals/origins.md.
func (r *record) encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, 96+len(r.position)+len(r.identity)), recordVersion, byte(r.lapses)<<2)
	if r.External {
		b[1] |= 1
	}
	if r.Fragile {
		b[1] |= 2
	}
	if r.Unfinished {
		b[1] |= unfinishedFlag
	}
	for _, n := range [...]uint64{
		uint64(r.Stream), r.Floor, uint64(r.At.Offset), r.At.Sequence, r.At.Shift, uint64(r.At.Time),
		uint64(r.Furthest), r.Options, r.Codec,
	} {
		b = le.AppendUint64(b, n)
	}
	b = le.AppendUint32(b, r.At.Index)
	b = le.AppendUint16(le.AppendUint16(b, uint16(min(len(r.position), longPosition))), uint16(len(r.identity)))
	if len(r.position) >= longPosition {
		b = le.AppendUint32(b, uint32(len(r.position)))
	}
	b = append(append(b, r.position...), r.identity...)
	for _, a := range r.abandoned {
		b = le.AppendUint64(le.AppendUint64(b, uint64(a.Stream)), a.Floor)
	}
	if r.At.Records > 0 {
		b[0] = countedVersion
		b = le.AppendUint64(b, r.At.Records)
	}
	return b
}

var errRecord = errors.New("its stored event times and origins are damaged, or were written by a newer version")

func decodeRecord(b []byte) (r record, err error) {
	const head = 2 + 9*8 + 4 + 2 + 2
	le := binary.LittleEndian
	var records uint64
	if len(b) > head && b[0] == countedVersion {
		b, records = b[:len(b)-8], le.Uint64(b[len(b)-8:])
	}
	if len(b) < head || b[0] != recordVersion && records == 0 || Lapses(b[1]&^unfinishedFlag>>2) > allLapses {
		return r, errRecord
	}
	word := func(i int) uint64 { return le.Uint64(b[2+8*i:]) }
	r.recordHead = recordHead{
		Stream: origin.Stream(word(0)), Floor: word(1),
		At:       cursor{int64(word(2)), word(3), le.Uint32(b[head-8:]), word(4), int64(word(5)), records},
		Furthest: int64(word(6)), Options: word(7), Codec: word(8), External: b[1]&1 != 0, Fragile: b[1]&2 != 0,
	}
	position, identity, rest := int(le.Uint16(b[head-4:])), int(le.Uint16(b[head-2:])), b[head:]
	if position == longPosition {
		if len(rest) < 4 || le.Uint32(rest) < longPosition {
			return record{}, errRecord
		}
		position, rest = int(le.Uint32(rest)), rest[4:]
	}
	if len(rest) < position+identity || (len(rest)-position-identity)%16 != 0 {
		return record{}, errRecord
	}
	r.lapses, r.Unfinished = Lapses(b[1]&^unfinishedFlag>>2), b[1]&unfinishedFlag != 0
	r.position, r.identity = bytes.Clone(rest[:position]), bytes.Clone(rest[position:position+identity])
	for rest = rest[position+identity:]; len(rest) > 0; rest = rest[16:] {
		r.abandoned = append(r.abandoned, abandonment{origin.Stream(le.Uint64(rest)), le.Uint64(rest[8:])})
	}
	return r, nil
}

// SaltRecord returns a stored record with new ids for its streams. It returns a damaged one as it is,
// which Source.Load rejects.
func SaltRecord(stored []byte, salt origin.Salt) []byte {
	r, err := decodeRecord(stored)
	if err != nil {
		return stored
	}
	r.Stream = salt.Apply(r.Stream)
	for i, a := range r.abandoned {
		r.abandoned[i].Stream = salt.Apply(a.Stream)
	}
	return r.encode()
}

// HasExternalStreams reports whether an ingestor's stored records include a stream of a source that stores
// its own positions. It ignores damaged records, which Source.Load rejects.
func HasExternalStreams(stored map[uint32][]byte) bool {
	for _, b := range stored {
		if r, err := decodeRecord(b); err == nil && r.External && r.Stream != 0 {
			return true
		}
	}
	return false
}

// MergeOverall combines the Overall records of several subtasks for the one that takes them over. If a record
// is damaged, it returns that one, which Source.Load rejects.
func MergeOverall(stored [][]byte) []byte {
	var all record
	for _, b := range stored {
		r, err := decodeRecord(b)
		if err != nil {
			return b
		}
		all.lapses, all.abandoned = all.lapses|r.lapses, append(all.abandoned, r.abandoned...)
	}
	all.abandoned = all.abandoned[max(0, len(all.abandoned)-MaxAbandoned):]
	return all.encode()
}
