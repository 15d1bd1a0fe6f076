// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// KeyedWriter stores the records of KeyedReaders and Deltas from another node. Records have no effect
// until Commit installs all of them atomically, so a crash or a lost connection leaves the previous copy.
// Meanwhile snapshots are in slots that the catalog does not list, and deltas are in memory or, if there
// are many, in files that nothing points to. Open removes both.
//
// After an error, all later calls fail. A KeyedWriter is not safe for concurrent use, and must be closed
// before the store.
type KeyedWriter struct {
	d      *keyedDB
	writer deltaWriter
	err    error
	parts  []byte // of a value that continues in the next record

	// The snapshot that is being received.
	snapshot *snapshotOutput
	lastKey  []byte
	sum      snapshotSum

	staged stagedChanges
}

// stagedChanges is what the next Commit installs.
type stagedChanges struct {
	// replaced has the complete snapshots, and nil for each ID that is dropped.
	replaced map[keyed.ID]*snapshotOutput
	deltas   []deltaWrite // without streams
	ids      []keyed.ID   // of deltas
	// The first inFiles deltas are in files. The rest are in memory, and have bytes.
	inFiles, bytes int
	files          []*deltaFile
}

// WriteKeyed returns a writer.
func (s *Store) WriteKeyed() *KeyedWriter { return &KeyedWriter{d: s.keyed} }

// Stage adds records to the next Commit, and does not retain them. It blocks on the disk.
func (w *KeyedWriter) Stage(records []Record) error { return w.add(records, true) }

// Commit installs the staged records and the given ones, whose values must not change until done has been
// called. Logs that are open for their IDs can no longer be used. A snapshot or delta whose last record is
// missing stays staged. Commit blocks on the disk unless it has only deltas.
func (w *KeyedWriter) Commit(records []Record, done func(error)) {
	if err := w.add(records, false); err != nil {
		done(err)
		return
	}
	d, staged := w.d, w.staged
	r := &commitRequest{deltas: staged.deltas, copied: true, bytes: staged.bytes, writers: []*deltaWriter{&w.writer}}
	if len(staged.replaced) > 0 {
		w.err = w.replace(r)
		done(w.err)
		return
	}
	w.staged = stagedChanges{}
	r.done = func(err error) {
		d.releaseFiles(staged.files...)
		done(err)
	}
	d.submit(r, func() error {
		staged.findStreamsLocked(d)
		return nil
	})
}

// replace commits a request together with the staged snapshots and drops.
func (w *KeyedWriter) replace(r *commitRequest) error {
	d := w.d
	if err := d.enter(); err != nil {
		return err
	}
	defer d.users.Done()
	// The request would overtake the writer's earlier ones.
	if err := d.await(&commitRequest{writers: r.writers}); err != nil {
		return err
	}
	for id, snapshot := range w.staged.replaced {
		change := replacement{id: id}
		if snapshot != nil {
			change.next = snapshot.st
		}
		r.replacements = append(r.replacements, change)
	}
	d.mu.Lock()
	w.staged.findStreamsLocked(d)
	d.mu.Unlock()
	if err := d.replace(r); err != nil {
		return err
	}
	d.releaseFiles(w.staged.files...)
	w.staged = stagedChanges{}
	return nil
}

// findStreamsLocked sets the stream of each delta, and fences the logs of that stream.
func (s *stagedChanges) findStreamsLocked(d *keyedDB) {
	for i, id := range s.ids {
		w := &s.deltas[i]
		if snapshot := s.replaced[id]; snapshot != nil {
			w.stream = snapshot.st
			continue
		}
		w.stream = d.streamLocked(id)
		w.stream.writer.Add(1)
	}
}

func errBadRecord(why string) error {
	return fault.New(fault.StateUnreadable, "state", ident.Ref{}, "a copy of keyed state cannot be stored: "+why, nil)
}

func errMisplacedRecord() error {
	return errBadRecord("a record is missing, out of order or from a newer version")
}

// add stages records. If they are borrowed, it copies the values that it keeps.
func (w *KeyedWriter) add(records []Record, borrowed bool) error {
	if w.err == nil {
		w.err = w.d.enter()
	}
	if w.err != nil {
		return w.err
	}
	defer w.d.users.Done()
	for i := 0; w.err == nil && i < len(records); i++ {
		w.err = w.addRecord(records[i], borrowed)
	}
	return w.err
}

func (w *KeyedWriter) addRecord(r Record, borrowed bool) error {
	kind, id, at, ok := r.Keyed()
	value := r.Value
	if !ok || r.Stamp.Checksum != checksum(value) || kind != KeyedDrop && at.Revision == 0 {
		return errBadRecord("a record is damaged")
	}
	switch {
	case kind == KeyedPart:
		w.parts = append(w.parts, value...)
		return nil
	case w.parts != nil:
		value, w.parts = append(w.parts, value...), nil
	case kind == KeyedDelta && borrowed:
		value = bytes.Clone(value)
	}

	// The deltas of an ID may follow its snapshot. Nothing else changes an ID twice in one commit.
	snapshot, replaced := w.staged.replaced[id]
	dropped := replaced && snapshot == nil
	replaceable := (kind == KeyedDrop || kind == KeyedBegin) &&
		w.snapshot == nil && !replaced && !slices.Contains(w.staged.ids, id)
	inSnapshot := w.snapshot != nil && w.snapshot.st.id == id && w.snapshot.st.durable == at
	switch {
	case kind == KeyedDelta && w.snapshot == nil && !dropped:
		return w.addDelta(id, at, value)
	case kind == KeyedDrop && replaceable:
		w.staged.replace(id, nil)
		return nil
	case kind == KeyedBegin && replaceable:
		return w.beginSnapshot(id, at, value)
	case kind == KeyedEntries && inSnapshot:
		return w.addEntries(value)
	case kind == KeyedEnd && inSnapshot && bytes.Equal(value, w.sum.encode()):
		snapshot, w.snapshot = w.snapshot, nil
		w.staged.replace(id, snapshot)
		return snapshot.finish()
	default:
		return errMisplacedRecord()
	}
}

func (s *stagedChanges) replace(id keyed.ID, snapshot *snapshotOutput) {
	if s.replaced == nil {
		s.replaced = make(map[keyed.ID]*snapshotOutput)
	}
	s.replaced[id] = snapshot
}

func (w *KeyedWriter) addDelta(id keyed.ID, at Stamp, delta []byte) error {
	if err := keyed.ReadDelta(delta, nil); err != nil {
		return err
	}
	s := &w.staged
	if s.bytes >= w.d.options.maxStagedBytes() {
		if err := w.spill(); err != nil {
			return err
		}
	}
	s.deltas, s.ids = append(s.deltas, deltaWrite{delta: delta, at: at}), append(s.ids, id)
	// Empty deltas may use the reserve of the disk, so that a full replica does not keep a shard from moving.
	if len(delta) > len(keyed.EmptyDelta()) {
		s.bytes += len(delta)
	}
	return nil
}

// spill moves the staged deltas from memory to a new file.
func (w *KeyedWriter) spill() error {
	d, s := w.d, &w.staged
	if err := cmp.Or(d.checkSpace(s.bytes), d.create()); err != nil {
		return err
	}
	var deltas []*deltaWrite
	for i := s.inFiles; i < len(s.deltas); i++ {
		deltas = append(deltas, &s.deltas[i])
	}
	file, err := d.writeDeltaFile(deltas)
	if file != nil {
		s.files = append(s.files, file)
	}
	for _, delta := range deltas {
		delta.delta = nil
	}
	s.inFiles, s.bytes = len(s.deltas), 0
	return err
}

func (w *KeyedWriter) beginSnapshot(id keyed.ID, at Stamp, header []byte) (err error) {
	if len(header) > 0 && header[0] != snapshotVersion {
		return errBadRecord(fmt.Sprintf("the snapshot has format %d, and this version reads format %d", header[0],
			snapshotVersion))
	}
	if !bytes.HasPrefix(header, snapshotHeader()) {
		return errBadRecord("the header of the snapshot is damaged")
	}
	w.lastKey, w.sum = nil, snapshotSum{}
	w.sum.add(header)
	w.snapshot, err = w.d.createSnapshot(id, at)
	return err
}

func (w *KeyedWriter) addEntries(block []byte) error {
	err := w.d.checkSpace(len(block))
	w.sum.add(block)
	malformed := keyed.ReadDelta(block, func(key, value []byte, deleted bool) {
		if err == nil && (deleted || bytes.Compare(key, w.lastKey) <= 0) {
			err = errBadRecord("the entries of the snapshot are out of order")
		}
		if err == nil {
			w.lastKey = append(w.lastKey[:0], key...)
			w.sum.entries++
			err = w.snapshot.add(key, value)
		}
	})
	return cmp.Or(err, malformed)
}

// Close discards what is staged. It does not wait for commits.
func (w *KeyedWriter) Close() {
	if w.snapshot != nil {
		w.snapshot.discard()
	}
	for _, snapshot := range w.staged.replaced {
		if snapshot != nil {
			snapshot.discard()
		}
	}
	w.d.releaseFiles(w.staged.files...)
	w.snapshot, w.staged, w.err = nil, stagedChanges{}, errClosed()
}
