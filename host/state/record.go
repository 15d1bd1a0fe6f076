// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"errors"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
)

// Record is the content of a place as it travels between the stores of a cluster. Who moves it need not know what it is the state of.
type Record struct {
	// Key is opaque. Every store orders keys bytewise.
	Key   []byte
	Stamp Stamp
	Value []byte
}

// Stamp tells the versions of a record apart. It is given by the owner that wrote the version, and copies keep it. The zero value stands for no
// record: writing it deletes.
type Stamp struct {
	// OwnerEpoch is 0 in what was written outside a cluster, and Checksum may be too.
	OwnerEpoch, Revision uint64
	Checksum             uint32
}

// Compare orders stamps by age. A later tenure is newer, whatever the revisions.
func (s Stamp) Compare(other Stamp) int {
	return cmp.Or(cmp.Compare(s.OwnerEpoch, other.OwnerEpoch), cmp.Compare(s.Revision, other.Revision))
}

func (e entry) stamp() Stamp { return Stamp{e.tenure, e.revision, e.checksum} }

// NewRecord stamps a checkpoint, whose state it shares. The zero checkpoint gives a deletion.
func NewRecord(p operator.StateKey, tenure uint64, c operator.Checkpoint) Record {
	if c.Revision == 0 {
		return Record{Key: entryKey(p)}
	}
	return Record{entryKey(p), Stamp{tenure, c.Revision, checksum(c.State)}, c.State}
}

// StateKey is where the record belongs; ok is false if its key is none.
func (r Record) StateKey() (p operator.StateKey, ok bool) { return parsePlace(r.Key) }

// Intact says that the value has the checksum of the stamp, if that has one.
func (r Record) Intact() bool {
	return r.Stamp.OwnerEpoch == 0 && r.Stamp.Checksum == 0 || r.Stamp.Checksum == checksum(r.Value)
}

func (g *checkpointDB) write(stamp Stamp, value []byte, done func(error)) *request {
	e := entry{revision: stamp.Revision, size: uint32(len(value)), checksum: stamp.Checksum, tenure: stamp.OwnerEpoch}
	r := &request{queue: &g.rounds, state: value, entry: e, done: done}
	if len(value) > inlineBytes {
		r.queue = &g.files
	}
	return r
}

// PutRecord is PutCheckpoint for a record.
func (s *Store) PutRecord(r Record, done func(error)) { s.putRecord(r, false, done) }

// CopyRecord is PutRecord for what another store has: it also replaces a later revision.
func (s *Store) CopyRecord(r Record, done func(error)) { s.putRecord(r, true, done) }

func (s *Store) putRecord(r Record, force bool, done func(error)) {
	if _, ok := r.StateKey(); !ok || len(r.Value) > MaxStateBytes || r.Stamp.Revision == 0 && len(r.Value) > 0 {
		done(misuse("a malformed record"))
		return
	}
	w := s.guests.write(r.Stamp, r.Value, done)
	w.key, w.force = r.Key, force
	s.guests.enter(w)
}

// GetRecord is GetCheckpoint for the key of a record.
func (s *Store) GetRecord(key []byte, done func(Record, error)) {
	var r Record
	s.guests.enter(&request{
		key:   key,
		queue: &s.guests.reads,
		run:   func(key []byte) (err error) { r, err = s.guests.read(key); return err },
		done:  func(err error) { done(r, err) },
	})
}

// ListRecords gives the next records of a domain behind a key (nil: from the first on), in order and without values; none at the end. It may
// name a version that is not durable yet. It waits for the disk.
func (s *Store) ListRecords(domain ident.Domain, behind []byte) (page []Record, _ error) {
	answer := make(chan error, 1)
	s.guests.enter(&request{
		key:   appendName([]byte{byte(spaceCheckpoints), partEntry}, domain),
		queue: &s.guests.reads,
		run:   func(prefix []byte) (err error) { page, err = s.guests.list(prefix, behind); return err },
		done:  func(err error) { answer <- err },
	})
	err := <-answer
	return page, err
}

func (g *checkpointDB) list(prefix, behind []byte) ([]Record, error) {
	db, from := g.db.Load(), prefix
	if db == nil {
		return nil, nil
	}
	if bytes.HasPrefix(behind, prefix) {
		from = append(bytes.Clone(behind), 0)
	}
	pairs, _, err := readPage(db, from, after(prefix))
	page := make([]Record, len(pairs))
	for i, p := range pairs {
		e, ok := decodeEntry(p.value)
		if !ok {
			return nil, g.unreadable(p.key, errors.New("its entry is damaged"))
		}
		page[i] = Record{Key: p.key, Stamp: e.stamp()}
	}
	return page, err
}
