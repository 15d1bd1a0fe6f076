// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// KeyedHeads returns the stamp of the last durable delta of each ID in a shard.
//
// An owner sends a delta only once it is durable, and copies store deltas only in sequence. Two copies
// with the same stamp therefore have the same state.
func (s *Store) KeyedHeads(scope Scope) map[keyed.ID]Stamp {
	d := s.keyed
	d.mu.Lock()
	defer d.mu.Unlock()
	heads := make(map[keyed.ID]Stamp)
	for id, st := range d.mu.streams {
		if st.durable.Revision > 0 && !st.gone && scope.ContainsKeyed(id) {
			heads[id] = st.durable
		}
	}
	return heads
}

// KeyGroups is a range of key groups, including both ends.
type KeyGroups struct{ First, Last uint8 }

var allGroups = KeyGroups{0, keyed.Groups - 1}

// KeyedReader returns the records that make another copy equal to this one, as it was when the reader
// was created. Until it is closed, the store keeps later deltas, so that a second reader can continue
// where it ended. It is not safe for concurrent use.
type KeyedReader struct {
	d  *keyedDB // nil once closed
	st *stream

	snapshot mergedView // nil once only deltas are left
	groups   KeyGroups
	from     []byte // the next entry; nil before the first record
	sum      snapshotSum

	at, last Stamp // of the records so far, and of all
	ready    []Record
}

// ReadKeyed returns a reader for a copy whose last delta has the stamp since. It yields the missing
// deltas if they are still stored and that copy has not diverged, and otherwise starts with a snapshot.
// It yields a KeyedDrop if nothing is stored. It blocks on the disk. The caller must close the reader
// before the store.
func (s *Store) ReadKeyed(id keyed.ID, since Stamp) (*KeyedReader, error) {
	r, err := s.keyed.newReader(id)
	if err != nil || r.st == nil {
		return r, err
	}
	r.d.mu.Lock()
	kept := r.st.kept
	r.d.mu.Unlock()
	r.at = kept
	if since.Revision > kept.Revision && since.Revision <= r.last.Revision {
		var d Delta
		d, err = r.delta(since.Revision)
		r.at = d.At
	}
	if err == nil && r.at != since {
		err = r.pin(allGroups)
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// SnapshotKeyed is like ReadKeyed, but yields only a snapshot of some key groups. It reflects at least
// the deltas that were durable at the call.
func (s *Store) SnapshotKeyed(id keyed.ID, groups KeyGroups) (*KeyedReader, error) {
	r, err := s.keyed.newReader(id)
	if err != nil {
		return nil, err
	}
	if r.st == nil {
		r.ready = EmptySnapshot(id, groups)
	} else if err := r.pin(groups); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// EmptySnapshot returns a snapshot that deletes the state of some key groups.
func EmptySnapshot(id keyed.ID, groups KeyGroups) []Record {
	at, header := Stamp{Revision: 1}, snapshotHeader(groups, nil)
	var sum snapshotSum
	sum.add(header)
	return []Record{NewKeyedRecord(KeyedBegin, id, at, header), NewKeyedRecord(KeyedEnd, id, at, sum.encode())}
}

func (d *keyedDB) newReader(id keyed.ID) (*KeyedReader, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	st := d.mu.streams[id]
	if st == nil || st.gone || st.durable.Revision == 0 {
		return &KeyedReader{d: d, ready: []Record{NewKeyedRecord(KeyedDrop, id, Stamp{}, nil)}}, nil
	}
	st.readers++
	return &KeyedReader{d: d, st: st, last: st.durable}, nil
}

// pin merges all deltas first. A snapshot of less could replace a copy with an older state.
func (r *KeyedReader) pin(groups KeyGroups) error {
	if err := r.d.merge(r.st); err != nil {
		return err
	}
	defer r.d.lock()()
	r.d.mu.Lock()
	defer r.d.mu.Unlock()
	if r.st.gone {
		return errReplaced(r.st)
	}
	r.snapshot, r.groups, r.at, r.last = r.d.viewLocked(r.st), groups, r.st.merged, r.st.merged
	return nil
}

// Last returns the stamp that a copy has after all records, or the zero stamp if they drop it.
func (r *KeyedReader) Last() Stamp { return r.last }

// Next returns the next record. ok is false at the end. It blocks on the disk.
func (r *KeyedReader) Next() (_ Record, ok bool, err error) {
	switch {
	case len(r.ready) > 0:
	case r.snapshot != nil:
		err = r.readSnapshot()
	case r.at.Revision < r.last.Revision:
		var d Delta
		if d, err = r.delta(r.at.Revision + 1); err == nil {
			r.at, r.ready = d.At, d.Records()
		}
	}
	if err != nil || len(r.ready) == 0 {
		return Record{}, false, err
	}
	next := r.ready[0]
	r.ready = r.ready[1:]
	return next, true, nil
}

func (r *KeyedReader) delta(sequence uint64) (Delta, error) {
	value, closer, err := dbIn(&r.d.db).Get(deltaKey(r.st.slot, sequence))
	if err != nil {
		return Delta{}, r.d.unreadable(r.st, err)
	}
	defer closer.Close()
	epoch, delta, err := r.d.readDelta(value, nil)
	if err != nil {
		return Delta{}, r.d.unreadable(r.st, err)
	}
	return Delta{r.st.id, Stamp{OwnerEpoch: epoch, Revision: sequence}, delta}, nil
}

// fingerprint returns the schema fingerprint of the pinned state, or nil if it has none.
func (r *KeyedReader) fingerprint() ([]byte, error) { return r.get(keyed.FingerprintKey()) }

// get returns an entry of the pinned state, or nil if there is none.
func (r *KeyedReader) get(key []byte) ([]byte, error) {
	if r.snapshot == nil {
		return nil, nil
	}
	value, _, err := r.snapshot.get(nil, key)
	if err != nil {
		return nil, r.d.unreadable(r.st, err)
	}
	return value, nil
}

func (r *KeyedReader) readSnapshot() error {
	emit := func(kind KeyedKind, value []byte) {
		r.ready = append(r.ready, NewKeyedRecord(kind, r.st.id, r.at, value))
	}
	if r.from == nil {
		r.from = groupStart(int(r.groups.First))
		fingerprint, err := r.fingerprint()
		if err != nil {
			return err
		}
		header := snapshotHeader(r.groups, fingerprint)
		r.sum.add(header)
		emit(KeyedBegin, header)
	}
	var block, next []byte
	err := r.snapshot.scan(r.from, groupStart(int(r.groups.Last)+1), false, func(key, value []byte) bool {
		if len(block) > 0 && len(block)+len(value) >= keyedRecordBytes {
			next = bytes.Clone(key)
			return false
		}
		block = keyed.AppendEntry(block, key, value)
		r.sum.entries++
		return true
	})
	if err != nil {
		return r.d.unreadable(r.st, err)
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
	return nil
}

// Close releases the reader. It may be called again.
func (r *KeyedReader) Close() {
	d := r.d
	r.d = nil
	if d == nil {
		return
	}
	defer d.users.Done()
	if r.snapshot != nil {
		r.snapshot.close()
	}
	if r.st != nil {
		d.releaseDeltas(r.st)
	}
}

// releaseDeltas ends one reader's claim on the merged deltas of a stream.
func (d *keyedDB) releaseDeltas(st *stream) {
	d.mu.Lock()
	defer d.mu.Unlock()
	st.readers--
	d.wantMergeLocked(st, st.readers == 0 && st.kept != st.merged)
}

// KeyedWriter stores the records of KeyedReaders and Deltas from another node. A snapshot takes effect
// atomically with its last record. After an error, all later records fail. It is not safe for
// concurrent use, and must be closed before the store.
type KeyedWriter struct {
	d      *keyedDB
	deltas deltaWriter
	parts  []byte
	err    error

	// The snapshot that is being received.
	next     *stream
	entries  *snapshotOutput
	groups   KeyGroups
	lastKey  []byte
	sum      snapshotSum
	previous *KeyedReader // pins the groups that the snapshot does not replace
}

// WriteKeyed returns a writer.
func (s *Store) WriteKeyed() *KeyedWriter { return &KeyedWriter{d: s.keyed} }

// Write stores a record, whose value must not change until done has been called. Logs that are open for
// its ID can no longer be used. Write blocks on the disk, except for deltas.
func (w *KeyedWriter) Write(r Record, done func(error)) {
	kind, id, at, ok := r.Keyed()
	value := r.Value
	if w.err == nil && (!ok || r.Stamp.Checksum != checksum(value) || kind != KeyedDrop && at.Revision == 0) {
		w.err = errBadRecord("a record is damaged")
	}
	if w.err == nil && (kind == KeyedPart || w.parts != nil) {
		value, w.parts = append(w.parts, value...), nil
		if kind == KeyedPart {
			w.parts = value
			done(nil)
			return
		}
	}
	if w.err == nil && kind == KeyedDelta {
		if w.err = keyed.ReadDelta(value, nil); w.err == nil {
			request := &deltaRequest{writer: &w.deltas, delta: value, at: at, done: func(_ Stamp, err error) { done(err) }}
			w.d.submit(request, func() error {
				request.stream = w.d.streamLocked(id)
				request.stream.writer.Add(1)
				return nil
			})
			return
		}
	}
	if w.err == nil {
		if w.err = w.d.enter(); w.err == nil {
			w.err = w.apply(kind, id, at, value)
			w.d.users.Done()
		}
	}
	done(w.err)
}

func errBadRecord(why string) error {
	return fault.New(fault.StateUnreadable, "state", ident.Ref{}, "a copy of keyed state cannot be stored: "+why, nil)
}

func (w *KeyedWriter) apply(kind KeyedKind, id keyed.ID, at Stamp, value []byte) error {
	switch inside := w.next != nil && w.next.id == id && w.next.durable == at; {
	case kind == KeyedDrop && w.next == nil:
		return w.d.replace(id, nil)
	case kind == KeyedBegin && w.next == nil:
		return w.begin(id, at, value)
	case kind == KeyedEntries && inside:
		return w.addEntries(value)
	case kind == KeyedEnd && inside && bytes.Equal(value, w.sum.encode()):
		return w.end()
	default:
		return errBadRecord("a record is missing, out of order or from a newer version")
	}
}

func (w *KeyedWriter) begin(id keyed.ID, at Stamp, header []byte) error {
	if len(header) > 0 && header[0] != snapshotVersion {
		return errBadRecord(fmt.Sprintf("the snapshot has format %d, and this version reads format %d", header[0],
			snapshotVersion))
	}
	if len(header) < 3 || header[1] > header[2] {
		return errBadRecord("the header of the snapshot is damaged")
	}
	d := w.d
	if err := cmp.Or(d.checkSpace(0), d.create()); err != nil {
		return err
	}
	d.mu.Lock()
	d.mu.lastSlot++
	w.next = &stream{id: id, slot: d.mu.lastSlot, durable: at}
	d.mu.Unlock()
	w.entries, w.groups = &snapshotOutput{d: d, st: w.next}, KeyGroups{header[1], header[2]}
	w.lastKey, w.sum = nil, snapshotSum{}
	w.sum.add(header)
	fingerprint := header[3:]
	if w.groups != allGroups {
		var err error
		if w.previous, err = d.store.SnapshotKeyed(id, allGroups); err != nil {
			return err
		}
		ours, err := w.previous.fingerprint()
		if err != nil {
			return err
		}
		if len(ours) > 0 && len(fingerprint) > 0 && !bytes.Equal(ours, fingerprint) {
			return errBadRecord("its key groups were stored for another schema or definition than the rest")
		}
		// The result equals neither copy, so it needs a stamp that neither has.
		at = Stamp{OwnerEpoch: max(at.OwnerEpoch, w.previous.last.OwnerEpoch),
			Revision: max(at.Revision, w.previous.last.Revision) + 1}
	}
	w.next.kept, w.next.merged = at, at
	if w.groups.First > 0 && w.previous.st == nil && len(fingerprint) > 0 { // it is an entry of group 0
		return w.entries.add(keyed.FingerprintKey(), fingerprint)
	}
	return w.keep(0, int(w.groups.First))
}

// keep copies the groups from first up to end from the previous state.
func (w *KeyedWriter) keep(first, end int) (err error) {
	p := w.previous
	if p == nil || p.st == nil || first == end {
		return nil
	}
	scanErr := p.snapshot.scan(groupStart(first), groupStart(end), false, func(key, value []byte) bool {
		err = w.entries.add(key, value)
		return err == nil
	})
	return errors.Join(scanErr, err)
}

func (w *KeyedWriter) addEntries(block []byte) error {
	err := w.d.checkSpace(len(block))
	w.sum.add(block)
	malformed := keyed.ReadDelta(block, func(key, value []byte, deleted bool) {
		if err == nil && (deleted || key[0] < w.groups.First || key[0] > w.groups.Last || bytes.Compare(key, w.lastKey) <= 0) {
			err = errBadRecord("the entries of the snapshot are out of order")
		}
		if err == nil {
			w.lastKey, w.sum.entries, err = append(w.lastKey[:0], key...), w.sum.entries+1, w.entries.add(key, value)
		}
	})
	return cmp.Or(err, malformed)
}

func (w *KeyedWriter) end() error {
	if err := w.keep(int(w.groups.Last)+1, keyed.Groups); err != nil {
		return err
	}
	if err := w.entries.finish(); err != nil {
		return err
	}
	w.closePrevious()
	next := w.next
	next.durable = next.merged
	err := w.d.replace(next.id, next)
	if err == nil {
		w.next = nil
	}
	return err
}

func (w *KeyedWriter) closePrevious() {
	if w.previous != nil {
		w.previous.Close()
		w.previous = nil
	}
}

// Close discards an incomplete snapshot. It does not wait for deltas.
func (w *KeyedWriter) Close() {
	d, next := w.d, w.next
	w.next, w.err = nil, errClosed()
	w.closePrevious()
	if next != nil {
		w.entries.discard()
	}
	if next == nil || d.enter() != nil { // the next Open deletes it
		return
	}
	defer d.users.Done()
	_ = writeKeyed(d, "commit", func(db *pebble.DB) error {
		return db.DeleteRange(slotKey(keyedMerged, next.slot), slotKey(keyedMerged, next.slot+1), pebble.NoSync)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.shrink[next.slot] = true
	d.startLocked(&d.mu.compacting, d.runCompactions)
}
