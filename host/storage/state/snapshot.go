// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Snapshot is an immutable view of one domain's checkpoints and keyed state. Until it is closed, the
// store keeps the data that was live when it was taken. It is not safe for concurrent use.
type Snapshot struct {
	store       *Store
	domain      ident.Domain
	keyed       handle // of a pebble.Snapshot, if there is a database
	streams     map[keyed.ID]pinnedStream
	checkpoints handle       // likewise
	files       []*deltaFile // references to the files of the streams' deltas
	closed      bool
}

// pinnedStream is the state of an ID: a view, and the deltas from first to last on top of it. A tableView
// may already reflect some of them, which its stored stamp shows.
type pinnedStream struct {
	*stream
	view          mergedView // a tableView uses the Snapshot's own snapshot of Pebble, and is not closed
	first, last   uint64
	unmergedBytes int // of those deltas
}

// Snapshot returns a view that includes every write that was reported durable. It waits for at most one
// commit, so its cost does not depend on the amount of state. The caller must close it before the store.
//
// The keyed state of all operators is captured at one commit, and the checkpoints after it. A result
// that has left an outbox has thus reached the checkpoints downstream.
func (s *Store) Snapshot(domain ident.Domain) (*Snapshot, error) {
	return s.SnapshotSelected(domain, func(keyed.ID) bool { return true })
}

// SnapshotSelected is Snapshot for a part of the keyed state. selected is called under the store's locks.
func (s *Store) SnapshotSelected(domain ident.Domain, selected func(keyed.ID) bool) (*Snapshot, error) {
	d := s.keyed
	if err := d.enter(); err != nil {
		return nil, err
	}
	v := &Snapshot{store: s, domain: domain, streams: map[keyed.ID]pinnedStream{}}
	d.replacing.Lock()
	d.mu.Lock()
	for id, st := range d.mu.streams {
		if id.Ref.Domain == domain && st.hasHead() && !isCommitID(id) && selected(id) {
			v.pinLocked(st)
		}
	}
	d.mu.Unlock()
	d.replacing.Unlock()
	v.checkpoints.set(pinCheckpoints(s.checkpoints))
	return v, nil
}

// pinLocked adds a stream to the snapshot. The caller holds the lock of the keyed database.
func (v *Snapshot) pinLocked(st *stream) {
	d := v.store.keyed
	if len(v.streams) == 0 {
		v.keyed.set(dbIn(&d.db).NewSnapshot())
	}
	pinned := pinnedStream{stream: st, first: st.merged.Revision + 1, last: st.durable.Revision, unmergedBytes: st.unmerged}
	if st.version == nil {
		pinned.view = tableView{snapshotIn(&v.keyed), st.slot}
	} else {
		pinned.view = d.viewLocked(st)
	}
	v.streams[st.id] = pinned
	for _, use := range st.files {
		use.file.refs++
		v.files = append(v.files, use.file)
	}
}

// Close releases the snapshot. It may be called again.
func (v *Snapshot) Close() {
	if v.closed {
		return
	}
	v.closed = true
	for _, st := range v.streams {
		if segments, ok := st.view.(*segmentView); ok {
			segments.close()
		}
	}
	if snapshot := snapshotIn(&v.keyed); snapshot != nil {
		_ = snapshot.Close()
	}
	if snapshot := snapshotIn(&v.checkpoints); snapshot != nil {
		unpinCheckpoints(v.store.checkpoints, snapshot)
	}
	v.store.keyed.releaseFiles(v.files...)
	v.store.keyed.users.Done()
}

// pins keeps the files that open snapshots point to from being removed or overwritten.
type pins struct {
	sync.Mutex
	open int
	// lastFile is the newest file that a snapshot can point to. Later ones are released as usual, so a
	// snapshot retains no more than the store held when it was taken.
	lastFile uint64
	deferred []entry
}

func pinCheckpoints(d *checkpointDB) *pebble.Snapshot {
	db := dbIn(&d.db)
	if db == nil {
		return nil
	}
	d.pins.Lock()
	defer d.pins.Unlock()
	snapshot := db.NewSnapshot()
	d.pins.open, d.pins.lastFile = d.pins.open+1, d.lastFile.Load()
	return snapshot
}

func unpinCheckpoints(d *checkpointDB, snapshot *pebble.Snapshot) {
	_ = snapshot.Close()
	var deferred []entry
	d.pins.Lock()
	if d.pins.open--; d.pins.open == 0 {
		deferred, d.pins.deferred = d.pins.deferred, nil
	}
	d.pins.Unlock()
	for _, e := range deferred {
		d.release(e)
	}
}

// retain reports whether a snapshot may need the file of a replaced entry, and if so defers its release.
func (p *pins) retain(e entry) bool {
	file := max(e.file, e.pack.file)
	if file == 0 {
		return false
	}
	p.Lock()
	defer p.Unlock()
	if p.open == 0 || file > p.lastFile {
		return false
	}
	p.deferred = append(p.deferred, e)
	return true
}

// Checkpoints calls yield for each checkpoint of a processor that wanted selects, and stops at the
// first error. The state is valid only during the call. A damaged checkpoint is state.unreadable.
func (v *Snapshot) Checkpoints(
	processor ident.Name, wanted func(operator.StateKey) bool, yield func(operator.StateKey, operator.Checkpoint) error,
) error {
	return v.scanCheckpoints(appendName(appendName(partPrefix(partEntry), v.domain), processor), wanted, yield)
}

// scanCheckpoints is Checkpoints for the entry keys with a prefix, in their order.
func (v *Snapshot) scanCheckpoints(
	prefix []byte, wanted func(operator.StateKey) bool, yield func(operator.StateKey, operator.Checkpoint) error,
) (err error) {
	snapshot := snapshotIn(&v.checkpoints)
	if snapshot == nil {
		return nil
	}
	d := v.store.checkpoints
	entries, err := snapshot.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, entries.Close()) }()
	// Inline states are in the same order as their entries, so one iterator passes over them once.
	states, err := snapshot.NewIter(&pebble.IterOptions{
		LowerBound: valueKey(prefix), UpperBound: prefixEnd(valueKey(prefix)),
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, states.Close()) }()
	for ok := entries.First(); ok; ok = entries.Next() {
		key, named := parseEntryKey(entries.Key())
		if named && !wanted(key) {
			continue
		}
		var state []byte
		e, intact := decodeEntry(entries.Value())
		switch at := valueKey(entries.Key()); {
		case !named || !intact:
			err = errors.New("its entry is damaged")
		case e.inline() && states.SeekGE(at) && bytes.Equal(states.Key(), at):
			state, err = states.ValueAndErr()
		case e.file != 0 || e.pack.file != 0:
			state, err = d.readFile(e)
		}
		if err != nil || len(state) != int(e.size) {
			return d.unreadable(entries.Key(), cmp.Or(err, fmt.Errorf("it has %d of %d bytes", len(state), e.size)))
		}
		if err := yield(key, operator.Checkpoint{State: state, Revision: e.revision}); err != nil {
			return err
		}
	}
	return nil
}

// KeyedIDs returns the IDs that have keyed state, in a fixed order.
func (v *Snapshot) KeyedIDs() (ids []keyed.ID) {
	for id := range v.streams {
		ids = append(ids, id)
	}
	slices.SortFunc(ids, func(a, b keyed.ID) int { return bytes.Compare(appendKeyedID(nil, a), appendKeyedID(nil, b)) })
	return ids
}

// Entries calls yield for each entry of one of KeyedIDs, in ascending order, and stops at the first
// error. Key and value are valid only during the call. The deltas that were not merged when the
// snapshot was taken are held in memory meanwhile.
func (v *Snapshot) Entries(id keyed.ID, yield func(key, value []byte) error) (err error) {
	d, st := v.store.keyed, v.streams[id]
	var recent keyed.Merger
	if err := v.readUnmerged(st, recent.Add); err != nil {
		return err
	}
	// The recent changes are pulled one at a time, because they are usually far fewer.
	type change struct {
		key, value []byte
		deleted    bool
	}
	next, stop := iter.Pull(func(yield func(change) bool) {
		_ = recent.Merge(func(key, value []byte, deleted bool) error {
			if !yield(change{key, value, deleted}) {
				return io.EOF
			}
			return nil
		})
	})
	defer stop()
	c, more := next()
	// yieldRecent yields the changes up to a key, or all for nil, and reports whether one had that key.
	yieldRecent := func(last []byte) (overridden bool) {
		for err == nil && more && (last == nil || bytes.Compare(c.key, last) <= 0) {
			if !c.deleted {
				err = yield(c.key, c.value)
			}
			overridden = bytes.Equal(c.key, last)
			c, more = next()
		}
		return overridden
	}
	readErr := st.view.scan(nil, nil, false, func(key, value []byte) bool {
		overridden := yieldRecent(key)
		if err == nil && !overridden && !recent.Cutoffs.Expired(key, value) {
			err = yield(key, value)
		}
		return err == nil
	})
	if readErr != nil {
		return d.unreadable(st.stream, readErr)
	}
	yieldRecent(nil)
	return err
}

// readUnmerged calls yield for the deltas that the snapshot's merged entries do not reflect, and stops at
// the first error. The delta is valid only during the call.
func (v *Snapshot) readUnmerged(st pinnedStream, yield func(delta []byte) error) error {
	d := v.store.keyed
	var delta []byte
	return v.scanUnmerged(st, func(stored []byte) (err error) {
		_, delta, err = d.readDelta(stored, delta)
		if err != nil {
			return d.unreadable(st.stream, err)
		}
		return yield(delta)
	})
}

// scanUnmerged is like readUnmerged, but yields the stored values: an ownership epoch, and a delta or a
// pointer to one.
func (v *Snapshot) scanUnmerged(st pinnedStream, yield func(stored []byte) error) error {
	d := v.store.keyed
	first, err := st.firstUnmerged()
	if err != nil {
		return d.unreadable(st.stream, err)
	}
	if first > st.last {
		return nil
	}
	it, err := snapshotIn(&v.keyed).NewIter(&pebble.IterOptions{
		LowerBound: deltaKey(st.slot, first), UpperBound: deltaKey(st.slot, st.last+1),
	})
	if err != nil {
		return d.unreadable(st.stream, err)
	}
	defer it.Close()
	it.First()
	for sequence := first; sequence <= st.last; sequence++ {
		if !it.Valid() || !bytes.Equal(it.Key(), deltaKey(st.slot, sequence)) || len(it.Value()) <= 8 {
			return d.unreadable(st.stream, cmp.Or(it.Error(), fmt.Errorf("delta %d is missing", sequence)))
		}
		if err := yield(it.Value()); err != nil {
			return err
		}
		it.Next()
	}
	return nil
}

// firstUnmerged returns the sequence of the first delta that the view does not reflect.
func (st pinnedStream) firstUnmerged() (uint64, error) {
	tables, ok := st.view.(tableView)
	if !ok || st.first > st.last {
		return st.first, nil
	}
	stamp, closer, err := tables.snapshot.Get(mergedStampKey(st.slot))
	if errors.Is(err, pebble.ErrNotFound) {
		return st.first, nil
	}
	if err != nil {
		return 0, err
	}
	defer closer.Close()
	if len(stamp) < mergedStampBytes {
		return 0, errors.New("the stamp of its merged entries is malformed")
	}
	return binary.LittleEndian.Uint64(stamp[8:]) + 1, nil
}

// StoredPosition is a position in its stored format.
type StoredPosition struct {
	Key   PositionKey
	Value []byte
	// Empty is set if the key holds only metadata, such as origins, and no offset in a source.
	Empty bool
}

// Positions returns the accepted positions of all ingestors of a domain at one instant, in key order.
func (s *Store) Positions(domain ident.Domain) (all []StoredPosition) {
	scope := Scope{ShardID: ident.ShardID{Domain: domain}}
	s.mu.Lock()
	records := s.positionRecordsLocked(scope, s.positionKeysLocked(scope))
	s.mu.Unlock()
	slices.SortFunc(records, func(a, b Record) int { return bytes.Compare(a.Key, b.Key) })
	for _, r := range records {
		if key, ok := parsePositionKey(r.Key); ok && r.Value != nil {
			p, _, _ := decodePosition(r.Value)
			all = append(all, StoredPosition{key, r.Value, len(p.Bytes) == 0})
		}
	}
	return all
}

// ImportPosition is PutPosition for a value that Positions returned in any store. It replaces whatever
// the key holds. There must be no other writer.
func (s *Store) ImportPosition(from StoredPosition) Ticket {
	p, _, ok := decodePosition(from.Value)
	if !ok {
		return Ticket{rejected: misuse("a position that is malformed or from a newer version")}
	}
	old, _, _ := s.GetPosition(from.Key)
	p.Sequence = max(p.Sequence, old.Sequence+1)
	return s.PutPosition(from.Key, p)
}
