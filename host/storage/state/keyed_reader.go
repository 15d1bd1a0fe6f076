// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// KeyedHeads returns the stamp of the last durable delta of each ID in a shard, including its CommitID.
//
// An owner sends a delta only once it is durable, and copies store deltas only in sequence. Two copies
// with the same stamp therefore have the same state.
func (s *Store) KeyedHeads(scope Scope) map[keyed.ID]Stamp {
	d := s.keyed
	d.mu.Lock()
	defer d.mu.Unlock()
	heads := make(map[keyed.ID]Stamp)
	for id, st := range d.mu.streams {
		if st.hasHead() && scope.ContainsKeyed(id) {
			heads[id] = st.durable
		}
	}
	return heads
}

// HasKeyedHead reports whether KeyedHeads would have an entry for id, in constant time.
func (s *Store) HasKeyedHead(scope Scope, id keyed.ID) bool {
	d := s.keyed
	d.mu.Lock()
	defer d.mu.Unlock()
	st := d.mu.streams[id]
	return st != nil && st.hasHead() && scope.ContainsKeyed(id)
}

// hasHead reports whether the stream has a durable delta, and has not been deleted. The caller holds the store's lock.
func (st *stream) hasHead() bool { return st.durable.Revision > 0 && !st.gone }

// KeyedReader returns the records that make another copy equal to this one, as it was at one commit.
// Until it is closed, the store keeps later deltas, so that a second reader can continue where it ended.
// It is not safe for concurrent use.
type KeyedReader struct {
	d       *keyedDB // nil once closed
	streams map[keyed.ID]*streamReader
	unread  []*streamReader
	ready   []Record
}

// ReadKeyed returns a reader of the selected IDs for a copy that has the given heads. For each ID that
// differs, it yields the missing deltas if they are still stored and that copy has not diverged, and
// otherwise starts with a snapshot. It yields a KeyedDrop if nothing is stored.
//
// The commit is at least the last one that was durable at the call. selected is called under the store's
// lock. ReadKeyed blocks on the disk. The caller must close the reader before the store.
func (s *Store) ReadKeyed(selected func(keyed.ID) bool, heads map[keyed.ID]Stamp) (*KeyedReader, error) {
	if err := s.keyed.enter(); err != nil {
		return nil, err
	}
	r := &KeyedReader{d: s.keyed, streams: make(map[keyed.ID]*streamReader)}
	// Commits continue while snapshots are taken, so each snapshot is of another commit. The deltas after
	// it bring its stream to a common one, which is chosen once all streams have been prepared.
	for {
		added := r.chooseCommit(selected)
		if len(added) == 0 {
			break
		}
		for _, sr := range added {
			err := sr.seek(heads[sr.st.id])
			if err != nil && !fault.Has(err, fault.StateStale) { // chooseCommit forgets a replaced stream
				r.Close()
				return nil, err
			}
		}
	}
	for id, at := range heads {
		if at.Revision > 0 && r.streams[id] == nil && selected(id) {
			r.ready = append(r.ready, NewKeyedRecord(KeyedDrop, id, Stamp{}, nil))
		}
	}
	r.unread = slices.SortedFunc(maps.Values(r.streams), func(a, b *streamReader) int {
		return cmp.Compare(a.st.slot, b.st.slot)
	})
	return r, nil
}

// chooseCommit makes the reader end at the last durable commit. It returns the streams that are new to
// the reader, whose deltas are kept from now on.
func (r *KeyedReader) chooseCommit(selected func(keyed.ID) bool) (added []*streamReader) {
	d := r.d
	var replaced []*streamReader
	d.replacing.Lock()
	d.mu.Lock()
	for id, sr := range r.streams {
		if sr.st.gone {
			replaced = append(replaced, sr)
			delete(r.streams, id)
		}
	}
	for id, st := range d.mu.streams {
		if st.durable.Revision == 0 || st.gone || !selected(id) {
			continue
		}
		sr := r.streams[id]
		if sr == nil {
			st.readers++
			sr = &streamReader{d: d, st: st, at: st.kept}
			r.streams[id], added = sr, append(added, sr)
		}
		sr.last = st.durable
	}
	d.mu.Unlock()
	d.replacing.Unlock()
	for _, sr := range replaced {
		sr.close()
	}
	return added
}

// Heads returns, in a new map, the heads that a copy has after all records.
func (r *KeyedReader) Heads() map[keyed.ID]Stamp {
	heads := make(map[keyed.ID]Stamp, len(r.streams))
	for id, sr := range r.streams {
		heads[id] = sr.last
	}
	return heads
}

// Next returns the next record. ok is false at the end. It blocks on the disk, and may fail with
// state.stale if one of the IDs has been replaced or deleted.
func (r *KeyedReader) Next() (_ Record, ok bool, err error) {
	for len(r.ready) == 0 && len(r.unread) > 0 {
		if r.ready, err = r.unread[0].next(); err != nil {
			return Record{}, false, err
		}
		if len(r.ready) == 0 {
			r.unread = r.unread[1:]
		}
	}
	if len(r.ready) == 0 {
		return Record{}, false, nil
	}
	next := r.ready[0]
	r.ready = r.ready[1:]
	return next, true, nil
}

// Close releases the reader. It may be called again.
func (r *KeyedReader) Close() {
	if r.d == nil {
		return
	}
	for _, sr := range r.streams {
		sr.close()
	}
	r.d.users.Done()
	r.d = nil
}

// streamReader is the part of a KeyedReader for one stream. It counts among the stream's readers.
type streamReader struct {
	d        *keyedDB
	st       *stream
	at, last Stamp // of the records so far, and of all

	snapshot mergedView // nil if only deltas are left
	from     []byte     // the next entry; nil before the first record
	sum      snapshotSum
}

// seek positions the reader after the head of another copy, or else at the start of a snapshot.
func (r *streamReader) seek(head Stamp) (err error) {
	switch {
	case head == r.last:
		r.at = head
	case head.Revision > r.at.Revision && head.Revision < r.last.Revision:
		ours, err := r.delta(head.Revision)
		if err != nil {
			return err
		}
		r.at = ours.At
	}
	if r.at != head {
		r.snapshot, r.at, err = r.d.mergeAndView(r.st)
	}
	return err
}

// mergeAndView merges the durable deltas of a stream, and returns a view of the result and its stamp.
// The caller must be a user of the database.
func (d *keyedDB) mergeAndView(st *stream) (mergedView, Stamp, error) {
	if err := d.merge(st); err != nil {
		return nil, Stamp{}, err
	}
	defer d.lock()()
	d.mu.Lock()
	defer d.mu.Unlock()
	if st.gone {
		return nil, Stamp{}, errReplaced(st)
	}
	return d.viewLocked(st), st.merged, nil
}

// next returns the next records, or none at the end.
func (r *streamReader) next() ([]Record, error) {
	if r.snapshot != nil {
		return r.readSnapshot()
	}
	if r.at.Revision >= r.last.Revision {
		return nil, nil
	}
	delta, err := r.delta(r.at.Revision + 1)
	if err != nil {
		return nil, err
	}
	r.at = delta.At
	return delta.Records(), nil
}

func (r *streamReader) delta(sequence uint64) (Delta, error) {
	delta := Delta{ID: r.st.id, At: Stamp{Revision: sequence}}
	value, closer, err := dbIn(&r.d.db).Get(deltaKey(r.st.slot, sequence))
	if err == nil {
		defer closer.Close()
		delta.At.OwnerEpoch, delta.Bytes, err = r.d.readDelta(value, nil)
	}
	if err == nil {
		return delta, nil
	}
	r.d.mu.Lock()
	gone := r.st.gone
	r.d.mu.Unlock()
	if gone {
		return Delta{}, errReplaced(r.st)
	}
	return Delta{}, r.d.unreadable(r.st, err)
}

// readSnapshot returns the next block of entries, between the records that begin and end the snapshot
// if it is the first or the last.
func (r *streamReader) readSnapshot() (records []Record, _ error) {
	emit := func(kind KeyedKind, value []byte) {
		records = append(records, NewKeyedRecord(kind, r.st.id, r.at, value))
	}
	if r.from == nil {
		r.sum.add(snapshotHeader())
		emit(KeyedBegin, snapshotHeader())
	}
	var block, next []byte
	err := r.snapshot.scan(r.from, nil, false, func(key, value []byte) bool {
		if len(block) > 0 && len(block)+len(value) >= keyedRecordBytes {
			next = bytes.Clone(key)
			return false
		}
		block = keyed.AppendEntry(block, key, value)
		r.sum.entries++
		return true
	})
	if err != nil {
		return nil, r.d.unreadable(r.st, err)
	}
	r.sum.add(block)
	for ; len(block) > 2*keyedRecordBytes; block = block[keyedRecordBytes:] { // one large entry
		emit(KeyedPart, block[:keyedRecordBytes])
	}
	if len(block) > 0 {
		emit(KeyedEntries, block)
	}
	r.from = next
	if next == nil {
		emit(KeyedEnd, r.sum.encode())
		r.snapshot.close()
		r.snapshot = nil
	}
	return records, nil
}

func (r *streamReader) close() {
	if r.snapshot != nil {
		r.snapshot.close()
	}
	r.d.releaseDeltas(r.st)
}

// releaseDeltas ends one reader's claim on the merged deltas of a stream.
func (d *keyedDB) releaseDeltas(st *stream) {
	d.mu.Lock()
	defer d.mu.Unlock()
	st.readers--
	d.wantMergeLocked(st, st.readers == 0 && st.kept != st.merged)
}
