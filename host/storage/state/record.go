// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/nervix-go/nervix/host/operator"
)

// Record is a stored value in the form in which it is replicated.
type Record struct {
	// Key is opaque. Every store orders keys bytewise.
	Key   []byte
	Stamp Stamp
	Value []byte
}

// Stamp identifies a version of a record. The owner assigns it and copies keep it. The zero Stamp
// means that there is no record, so writing it deletes one.
type Stamp struct {
	// OwnerEpoch is 0 in records written outside a cluster. Checksum may then be 0 as well.
	OwnerEpoch, Revision uint64
	Checksum             uint32
}

// Compare orders stamps from oldest to newest: by ownership epoch, then by revision.
func (s Stamp) Compare(other Stamp) int {
	return cmp.Or(cmp.Compare(s.OwnerEpoch, other.OwnerEpoch), cmp.Compare(s.Revision, other.Revision))
}

func (e entry) stamp() Stamp { return Stamp{e.ownerEpoch, e.revision, e.checksum} }

// NewRecord stamps a checkpoint without copying its state. The zero checkpoint yields a deletion.
func NewRecord(p operator.StateKey, ownerEpoch uint64, c operator.Checkpoint) Record {
	if c.Revision == 0 {
		return Record{Key: entryKey(p)}
	}
	return Record{entryKey(p), Stamp{ownerEpoch, c.Revision, checksum(c.State)}, c.State}
}

// StateKey decodes the record's key. ok is false if the record is not a checkpoint.
func (r Record) StateKey() (p operator.StateKey, ok bool) { return parseEntryKey(r.Key) }

// Intact reports whether the value matches the stamp's checksum, if it has one.
func (r Record) Intact() bool {
	return r.Stamp.OwnerEpoch == 0 && r.Stamp.Checksum == 0 || r.Stamp.Checksum == checksum(r.Value)
}

func (d *checkpointDB) write(stamp Stamp, value []byte, done func(error)) *request {
	e := entry{revision: stamp.Revision, size: uint32(len(value)), checksum: stamp.Checksum, ownerEpoch: stamp.OwnerEpoch}
	r := &request{queue: &d.rounds, state: value, entry: e, done: done}
	if len(value) > inlineBytes {
		r.queue = &d.files
	}
	return r
}

// PutRecord is PutCheckpoint for a record.
func (s *Store) PutRecord(r Record, done func(error)) { s.putRecord(r, false, done) }

// CopyRecord is PutRecord for a record from another store. It also replaces a later revision.
func (s *Store) CopyRecord(r Record, done func(error)) { s.putRecord(r, true, done) }

func (s *Store) putRecord(r Record, force bool, done func(error)) {
	if _, ok := r.StateKey(); !ok || len(r.Value) > MaxStateBytes || r.Stamp.Revision == 0 && len(r.Value) > 0 {
		done(misuse("a malformed record"))
		return
	}
	w := s.checkpoints.write(r.Stamp, r.Value, done)
	w.key, w.force = r.Key, force
	s.checkpoints.enter(w)
}

// GetRecord is GetCheckpoint for the key of a record.
func (s *Store) GetRecord(key []byte, done func(Record, error)) {
	var r Record
	s.checkpoints.enter(&request{
		key:   key,
		queue: &s.checkpoints.reads,
		run:   func(key []byte) (err error) { r, err = s.checkpoints.read(key); return err },
		done:  func(err error) { done(r, err) },
	})
}

// ListRecords returns the next page of a shard's records after the key last, in order and without
// values. A nil key starts the listing and an empty page ends it. A listed version may not be
// durable yet. ListRecords blocks on the disk.
func (s *Store) ListRecords(scope Scope, last []byte) (page []Record, _ error) {
	result := make(chan error, 1)
	s.checkpoints.enter(&request{
		key:   appendName([]byte{byte(spaceCheckpoints), partEntry}, scope.Domain),
		queue: &s.checkpoints.reads,
		run:   func(prefix []byte) (err error) { page, err = s.checkpoints.list(scope, prefix, last); return err },
		done:  func(err error) { result <- err },
	})
	err := <-result
	return page, err
}

func (d *checkpointDB) list(scope Scope, prefix, last []byte) (page []Record, _ error) {
	db, from := dbIn(&d.db), prefix
	if db == nil {
		return nil, nil
	}
	if bytes.HasPrefix(last, prefix) {
		from = append(bytes.Clone(last), 0)
	}
	// An empty page means the end, so read on until a record of the shard is found.
	for from != nil && len(page) == 0 {
		pairs, next, err := readPage(db, from, prefixEnd(prefix))
		if err != nil {
			return nil, err
		}
		for _, p := range pairs {
			if key, ok := parseEntryKey(p.key); ok && !scope.ContainsCheckpoint(key) {
				other := appendName(bytes.Clone(prefix), key.Processor)
				if bytes.HasPrefix(next, other) && scope.parallelism(key.Ref()) == 1 {
					next = prefixEnd(other) // skip the rest of that operator
				}
				continue
			}
			e, ok := decodeEntry(p.value)
			if !ok {
				return nil, d.unreadable(p.key, errors.New("its entry is damaged"))
			}
			page = append(page, Record{Key: p.key, Stamp: e.stamp()})
		}
		from = next
	}
	return page, nil
}
