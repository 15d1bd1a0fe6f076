// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Epoch counts the resets of an ingestor's position (START AT NOW). The control plane commits it.
// An epoch supersedes the positions of all smaller ones.
type Epoch uint64

// Instance numbers the partitions of an ingestor. It is 0 for an unpartitioned source.
type Instance uint32

// PositionKey names one source position.
type PositionKey struct {
	Domain   ident.Domain
	Ingestor ident.Name
	Epoch    Epoch
	Instance Instance
	// Subtask is the index of the subtask that stores the position. Each has its own instances.
	Subtask uint8
}

func (k PositionKey) id() ingestorID { return ingestorID{k.Domain, k.Ingestor, k.Subtask} }

// The limits that the connector protocol places on a position.
const (
	MaxPositionBytes = 65 << 10
	MaxIdentityBytes = 1 << 10
)

// MaxTrackingBytes limits Position.Tracking, which can contain a second position.
const MaxTrackingBytes = maxShortTrackingBytes + MaxPositionBytes

// restoredShift leaves room for the writes that follow a RestoredSequence.
const restoredShift = 32

// RestoredSequence returns the Sequence of a position that is copied from the restore point of a revision.
func RestoredSequence(point ident.Revision) uint64 { return uint64(point) << restoredShift }

// Position is the point in a source before which every delivery has been acknowledged.
type Position struct {
	// Sequence orders the positions of one key. The writer increments it for each position, across
	// restarts. Bytes cannot serve for that: it is opaque, and goes back when a source is reset.
	Sequence uint64
	// Identity identifies the source and Bytes the offset in it. Only the connector interprets them.
	Identity []byte
	Bytes    []byte
	// Settled, Rejected and Skipped count deliveries since the epoch began, for DESCRIBE and summaries.
	Settled, Rejected, Skipped uint64
	// Tracking has the event time and the origins that belong to the position. It is empty unless the
	// ingestor feeds a stateful operator.
	Tracking []byte
}

// RestoredFrom returns the revision in a RestoredSequence, or 0 if the ingestor itself has written p.
func (p Position) RestoredFrom() ident.Revision {
	if p.Sequence%(1<<restoredShift) != 0 {
		return 0
	}
	return ident.Revision(p.Sequence >> restoredShift)
}

// ingestorID identifies a subtask of an ingestor.
type ingestorID struct {
	domain   ident.Domain
	ingestor ident.Name
	subtask  uint8
}

func (id ingestorID) ref() ident.Ref {
	return ident.Ref{Domain: id.domain, Kind: ident.KindIngestor, Name: id.ingestor}
}

// progress holds an ingestor's newest epoch and its positions in that epoch.
type progress struct {
	epoch Epoch
	at    map[Instance]Position
}

// PutPosition stores a copy of a position. The ticket fails with state.stale if the sequence does
// not advance or the epoch is superseded. The first position of a new epoch atomically deletes the
// older ones.
func (s *Store) PutPosition(k PositionKey, p Position) Ticket {
	if err := checkPosition(k, p); err != nil {
		return Ticket{rejected: err}
	}
	key, value := k.bytes(), encodePosition(p)
	return s.accept(func(r *round) error {
		known, err := s.progressLocked(r, k)
		if err != nil {
			return err
		}
		if old, ok := known.at[k.Instance]; ok && p.Sequence <= old.Sequence {
			return stale(k, fmt.Sprintf("sequence %d is not greater than %d", p.Sequence, old.Sequence))
		}
		known.at[k.Instance] = p.clone()
		r.put(key, value)
		return nil
	})
}

// progressLocked returns the positions of k's epoch for a write in r. A new epoch deletes the older
// ones. A superseded epoch is an error.
func (s *Store) progressLocked(r *round, k PositionKey) (*progress, error) {
	id := k.id()
	known := s.mu.positions[id]
	switch {
	case known == nil || k.Epoch > known.epoch:
		if known != nil {
			r.deleteRange(ingestorPrefix(id), epochPrefix(id, k.Epoch))
		}
		known = &progress{epoch: k.Epoch, at: make(map[Instance]Position)}
		s.mu.positions[id] = known
	case k.Epoch < known.epoch:
		return nil, stale(k, fmt.Sprintf("epoch %d is superseded by epoch %d", k.Epoch, known.epoch))
	}
	return known, nil
}

// GetPosition returns the newest accepted position in k's epoch. It may not be durable yet.
func (s *Store) GetPosition(k PositionKey) (p Position, found bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.unavailableLocked(); err != nil {
		return p, false, err
	}
	known := s.mu.positions[k.id()]
	if known == nil || known.epoch != k.Epoch {
		return p, false, nil
	}
	p, found = known.at[k.Instance]
	return p.clone(), found, nil
}

// EditPosition returns a StoredPosition.Value after an edit. It returns a malformed one as it is.
func EditPosition(value []byte, edit func(*Position)) []byte {
	p, _, ok := decodePosition(value)
	if !ok {
		return value
	}
	edit(&p)
	return encodePosition(p)
}

// DeletePositions deletes every position of all subtasks of an ingestor.
func (s *Store) DeletePositions(domain ident.Domain, ingestor ident.Name) Ticket {
	if err := checkName(domain); err != nil {
		return Ticket{rejected: err}
	}
	if err := checkName(ingestor); err != nil {
		return Ticket{rejected: err}
	}
	return s.accept(func(r *round) error {
		s.deletePositionsLocked(r, ingestorID{domain: domain, ingestor: ingestor})
		for id := range s.mu.positions {
			if id.domain == domain && id.ingestor == ingestor {
				s.deletePositionsLocked(r, id)
			}
		}
		return nil
	})
}

func (s *Store) deletePositionsLocked(r *round, id ingestorID) {
	delete(s.mu.positions, id)
	prefix := ingestorPrefix(id)
	r.deleteRange(prefix, prefixEnd(prefix))
}

// DeleteDomain deletes the positions and traffic of all shards of a domain. Use SweepCheckpoints
// for its checkpoints.
func (s *Store) DeleteDomain(domain ident.Domain) Ticket {
	if err := checkName(domain); err != nil {
		return Ticket{rejected: err}
	}
	return s.accept(func(r *round) error {
		s.deleteDomainLocked(r, domain)
		return nil
	})
}

func (s *Store) deleteDomainLocked(r *round, domain ident.Domain) {
	for shard := range s.mu.traffic {
		if shard.Domain == domain {
			s.deleteTrafficLocked(r, shard)
		}
	}
	for id := range s.mu.positions {
		if id.domain == domain {
			delete(s.mu.positions, id)
		}
	}
	prefix := domainPrefix(domain)
	r.deleteRange(prefix, prefixEnd(prefix))
}

func stale(k PositionKey, why string) error {
	return fault.New(fault.StateStale, "state.PutPosition", k.id().ref(), why, nil)
}

func misuse(detail string) error {
	return fault.New(fault.StateMisuse, "state", ident.Ref{}, detail, nil)
}

func checkName(n ident.Name) error {
	if len(n) == 0 || len(n) > ident.MaxNameBytes {
		return misuse("a name of " + strconv.Itoa(len(n)) + " bytes")
	}
	return nil
}

func checkPosition(k PositionKey, p Position) error {
	if err := checkName(k.Domain); err != nil {
		return err
	}
	if err := checkName(k.Ingestor); err != nil {
		return err
	}
	if len(p.Bytes) > MaxPositionBytes || len(p.Identity) > MaxIdentityBytes {
		return misuse("a position of " + strconv.Itoa(len(p.Bytes)) + " bytes with an identity of " + strconv.Itoa(len(p.Identity)))
	}
	if k.Epoch > maxEpoch {
		return misuse("a position of epoch " + strconv.FormatUint(uint64(k.Epoch), 10))
	}
	if len(p.Tracking) > MaxTrackingBytes {
		return misuse("a position with " + strconv.Itoa(len(p.Tracking)) + " bytes of tracking")
	}
	return nil
}

func (p Position) clone() Position {
	p.Identity = append([]byte(nil), p.Identity...)
	p.Bytes = append([]byte(nil), p.Bytes...)
	p.Tracking = append([]byte(nil), p.Tracking...)
	return p
}

// The versions of a position's value. Each value has the earliest version that can hold it, so that release
// 0.6 reads all but the long ones.
const (
	plainPositionVersion   = 1
	trackedPositionVersion = 2
	longPositionVersion    = 3
)

// The limits of the versions before longPositionVersion.
const (
	maxShortPositionBytes = 64
	maxShortTrackingBytes = 8 << 10
)

// valueVersion returns the version of the value that encodes p.
func (p Position) valueVersion() byte {
	switch {
	case len(p.Bytes) > maxShortPositionBytes || len(p.Tracking) > maxShortTrackingBytes:
		return longPositionVersion
	case len(p.Tracking) > 0:
		return trackedPositionVersion
	}
	return plainPositionVersion
}

// encodePosition writes the value of docs/internals/formats/state.md.
func encodePosition(p Position) []byte {
	b := make([]byte, 0, 39+len(p.Identity)+len(p.Bytes)+len(p.Tracking))
	b = append(b, p.valueVersion())
	for _, n := range []uint64{p.Sequence, p.Settled, p.Rejected, p.Skipped} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(len(p.Identity)))
	if b[0] == longPositionVersion {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(p.Bytes)))
	} else {
		b = append(b, byte(len(p.Bytes)))
	}
	b = append(b, p.Identity...)
	return append(append(b, p.Bytes...), p.Tracking...)
}

// decodePosition is the inverse of encodePosition. newer reports an unknown, later version.
func decodePosition(b []byte) (p Position, newer, ok bool) {
	if len(b) > 0 && b[0] > longPositionVersion {
		return p, true, false
	}
	if len(b) < 36 || b[0] < plainPositionVersion {
		return p, false, false
	}
	for i, to := range []*uint64{&p.Sequence, &p.Settled, &p.Rejected, &p.Skipped} {
		*to = binary.LittleEndian.Uint64(b[1+8*i:])
	}
	identity, bytes, rest := int(binary.LittleEndian.Uint16(b[33:])), int(b[35]), b[36:]
	if b[0] == longPositionVersion && len(b) >= 39 {
		bytes, rest = int(binary.LittleEndian.Uint32(b[35:])), b[39:]
	}
	tracking := len(rest) - identity - bytes
	if identity > MaxIdentityBytes || bytes > MaxPositionBytes || tracking < 0 || tracking > MaxTrackingBytes {
		return Position{}, false, false
	}
	p.Identity, p.Bytes, p.Tracking = rest[:identity], rest[identity:][:bytes], rest[identity+bytes:]
	if p.valueVersion() != b[0] {
		return Position{}, false, false
	}
	return p.clone(), false, true
}
