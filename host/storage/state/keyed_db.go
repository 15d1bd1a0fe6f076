// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/segment"
)

// keyedDB holds the keyed state of a store, and is created by the first delta. For each ID it has the
// merged entries and the deltas that follow them. It has no goroutine while it is idle.
type keyedDB struct {
	store   *Store
	dir     string
	options Options
	fs      vfs.FS // frozen by the first failure
	hooks   *hooks

	db       handle // of a pebble.DB, once there is one
	settings handle // of the pebble.Options; set before db
	complete bool   // the database was fully created when the store opened
	create   func() error
	stuck    atomic.Bool
	lastFile atomic.Uint64
	commits  atomic.Uint64                    // that are durable
	rejected atomic.Int64                     // bytes of the last write that did not fit; see Store.DiskFull
	spacious atomic.Pointer[osclock.Deadline] // until then the free space need not be checked

	memory      atomic.Int64 // used by all open logs
	logs        atomic.Int64
	filterBytes atomic.Int64 // of all streams
	mergerBytes atomic.Int64 // of the deltas that the running merge has read

	minSegmentBytes int64 // see Options.minSegmentBytes

	// exclusive is held to merge, drop or replace a stream. It keeps a table from being ingested into a
	// slot that is gone, and bounds the memory of merges. It is taken before mu.
	exclusive chan struct{}
	// replacing is held by the commit worker while a replacement has fenced its streams but is not
	// published yet. Whoever needs several streams at one commit takes it before mu.
	replacing fifo.Mutex
	// users counts workers and other users of db, which Close waits for.
	users        sync.WaitGroup
	closing      context.Context
	beginClosing context.CancelFunc

	mu struct {
		sync.Mutex
		streams                         map[keyed.ID]*stream
		lastSlot                        uint32
		lastDeltaFile                   uint64
		files                           map[uint64]*deltaFile // by number
		currentFile                     *deltaFile            // receives the next large deltas
		queue                           []*commitRequest
		pacedUntil                      vtime.Mono      // see Pacer
		behind                          *stream         // see YieldToMerges
		shrink                          map[uint32]bool // slots whose space is to be reclaimed
		committing, merging, compacting bool            // the worker is running

		segments           map[*segment.Segment]*segmentFile
		uncompacted        []*stream // whose segments have changed
		compactingSegments bool      // the worker is running
	}
}

// stream is the stored state of one ID. Its mutable fields are guarded by keyedDB.mu.
type stream struct {
	id   keyed.ID
	slot uint32
	// writer changes whenever logs that are open must no longer read or write.
	writer atomic.Uint64
	memory atomic.Int64 // used by its open logs

	// The deltas after kept are stored, those up to merged are merged, and durable is the last.
	kept, merged, durable Stamp
	unmerged              int           // bytes
	mergingBytes          int           // the part of unmerged that the running merge covers
	readers               int           // while there are any, merged deltas are kept
	files                 []fileUse     // of the deltas after kept, oldest first
	wanted                bool          // a merge has been requested since the last one began
	timer                 osclock.Timer // sets wanted
	gone                  bool
	err                   error // a merge failed

	// unconfirmed counts the deltas that wait for replicas. While there are any, the deltas after confirmed
	// are kept even if they are merged, so that a replica that reconnects needs no snapshot.
	unconfirmed int
	confirmed   Stamp

	// version is nil while the merged entries are in Pebble. Like merged, it changes only under both
	// mu and exclusive, so either suffices to read it.
	version   *version
	claimed   []*segment.Segment // the newest input of each running compaction
	idleViews sync.Pool          // of *segmentView

	tableFilters []keyed.Filter // of the entries in Pebble; nil until a log needs them
	filtered     atomic.Bool    // a log uses filters
	filterBytes  atomic.Int64   // of those that it got last
	openLogs     atomic.Int64   // the filters are freed when the last one closes

	pointCopy atomic.Pointer[streamCopy] // the latest, if a restore point has made one

	// hasMergedDeltas means that load has found deltas whose deletion was lost. keyedDB.exclusive guards it.
	hasMergedDeltas bool
}

// openKeyed opens the keyed database if there is one.
func (s *Store) openKeyed(o Options, complete bool) error {
	d := &keyedDB{
		store: s, dir: o.FS.PathJoin(s.dir, keyedDir), options: o, fs: &freezer{FS: o.FS, hooks: s.hooks},
		hooks: s.hooks, complete: complete, exclusive: make(chan struct{}, 1), minSegmentBytes: o.minSegmentBytes(),
	}
	d.closing, d.beginClosing = context.WithCancel(context.Background())
	d.mu.streams, d.mu.shrink = make(map[keyed.ID]*stream), make(map[uint32]bool)
	d.mu.files = make(map[uint64]*deltaFile)
	d.mu.segments = make(map[*segment.Segment]*segmentFile)
	d.create = commitOnce(d.createDatabase)
	s.keyed = d
	_, err := o.FS.Stat(d.dir)
	switch {
	case err == nil:
		if err := d.open(); err != nil {
			return err
		}
		return d.load()
	case !errors.Is(err, fs.ErrNotExist):
		return unusable(d.dir, err)
	case complete:
		return damaged(s.dir, "its directory of keyed state, "+keyedDir+", is missing", nil)
	default:
		return nil
	}
}

// createDatabase creates the database and then records that in the main one, so that a lost directory
// is never mistaken for empty state. For one that exists, it only raises the store's format.
func (d *keyedDB) createDatabase() error {
	switch {
	case d.complete && d.store.Format() >= formatKeyed:
		return nil
	case d.complete:
		return d.store.raiseFormat(formatKeyed)
	}
	if dbIn(&d.db) == nil {
		err := makeDir(d.dir, d.fs)
		if err == nil {
			err = d.open()
		}
		if err != nil {
			d.hooks.failure("creation", err)
		}
	}
	return d.store.accept(func(r *round) error {
		d.store.raiseFormatLocked(r, formatKeyed)
		r.put(keyedKey, []byte{})
		return nil
	}).Wait(context.Background())
}

// recordCommits adds the number of durable commits of keyed state to a round of the main database.
//
// Pebble takes a log that has lost its end for one that a crash interrupted. Sources would then resume
// after rows that the state no longer has. A position is stored only after the commits of its rows, so
// this number lets load detect that.
func (s *Store) recordCommits(r *round) {
	if n := s.keyed.commits.Load(); n > s.keyedCommits {
		s.keyedCommits = n
		r.put(keyedKey, encodeCommits(n))
	}
}

func (d *keyedDB) open() error {
	if err := inspect(d.dir, d.options.FS, !d.complete); err != nil {
		return err
	}
	settings := keyedOptions(d.options, d.hooks)
	settings.ErrorIfNotExists = d.complete
	d.settings.set(settings)
	db, err := openPebble(d.dir, settings, d.hooks)
	d.db.set(db)
	return err
}

// load reads the catalog, validates the sequence of each stream's deltas, and deletes what a crash has
// left of unfinished merges and snapshots.
func (d *keyedDB) load() error {
	db := dbIn(&d.db)
	it, err := db.NewIter(nil)
	if err != nil {
		return openError(d.dir, err)
	}
	slots := make(map[uint32]*stream)
	for ok := it.First(); ok && err == nil; {
		key := it.Key()
		if len(key) < slotKeyBytes || key[0] < keyedCatalog || key[0] > keyedMerged {
			err = damaged(d.dir, "it has an entry of unknown kind", nil)
			break
		}
		slot := binary.BigEndian.Uint32(key[1:])
		d.mu.lastSlot = max(d.mu.lastSlot, slot)
		st := slots[slot]
		switch {
		case key[0] == keyedCatalog:
			slots[slot], err = d.loadStream(slot, it.Value())
		case bytes.Equal(key, commitsKey()) && len(it.Value()) == 8:
			d.commits.Store(binary.LittleEndian.Uint64(it.Value()))
		case key[0] == keyedDeltas:
			err = d.loadDelta(st, key, it.Value())
		case st != nil && bytes.Equal(key, mergedStampKey(slot)): // loadStream has read it
		default:
			// These are entries of an incomplete snapshot, or entries that have moved to a segment.
			if st == nil || st.version != nil {
				if err = db.DeleteRange(key, slotKey(keyedMerged, slot+1), pebble.Sync); err != nil {
					err = openError(d.dir, err)
				}
				d.mu.shrink[slot] = true
			}
			ok = it.SeekGE(slotKey(keyedMerged, slot+1))
			continue
		}
		ok = it.Next()
	}
	if broken := it.Close(); broken != nil {
		return openError(d.dir, broken)
	}
	if have, want := d.commits.Load(), d.store.keyedCommits; have < want {
		err = cmp.Or(err, damaged(d.dir, fmt.Sprintf(
			"it has %d commits, but the positions of sources were stored after %d; its log is lost or truncated, "+
				"or the directory is from an older copy", have, want), nil))
	}
	for _, st := range d.mu.streams {
		if st.durable.Revision == 0 {
			err = cmp.Or(err, damaged(d.dir, "the state of "+st.id.Ref.String()+" is missing", nil))
		}
	}
	return cmp.Or(err, d.hooks.latch.err())
}

// liveFiles returns the files of deltas and segments that are in use.
func (d *keyedDB) liveFiles() map[fileID]bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	live := make(map[fileID]bool)
	for number := range d.mu.files {
		live[fileID{kindDeltas, number}] = true
	}
	for _, file := range d.mu.segments {
		live[fileID{kindSegment, file.number}] = true
	}
	return live
}

// removeLeftovers removes unfinished tables, and the files of deltas and segments that neither load has
// opened nor a restore point holds.
func (d *keyedDB) removeLeftovers() error {
	if dbIn(&d.db) == nil {
		return nil
	}
	names, err := d.fs.List(d.dir)
	if err != nil {
		return unusable(d.dir, err)
	}
	live := d.liveFiles()
	for _, name := range names {
		id, numbered := parseFileID(name)
		if strings.HasPrefix(name, ingestPrefix) || numbered && !live[id] && !d.store.points.files.isHeld(id) {
			_ = d.fs.Remove(d.fs.PathJoin(d.dir, name))
		}
	}
	return d.hooks.latch.err()
}

// removeFile removes a file of deltas or a segment that is no longer in use, unless a restore point holds
// it. The freezer reports failures.
func (d *keyedDB) removeFile(id fileID) {
	if !d.store.points.files.retire(id) {
		_ = d.fs.Remove(d.fs.PathJoin(d.dir, id.name()))
	}
}

func (d *keyedDB) loadStream(slot uint32, value []byte) (*stream, error) {
	if len(value) > 0 && value[0] > catalogVersion {
		return nil, fault.New(fault.DaemonNewer, "state.Open", ident.Ref{},
			"store "+d.dir+" has keyed state of a newer version", nil)
	}
	id, ok := parseKeyedID(value[min(1, len(value)):])
	if !ok || d.mu.streams[id] != nil {
		return nil, damaged(d.dir, "its list of operators is unreadable", nil)
	}
	st := &stream{id: id, slot: slot}
	stamp, closer, err := dbIn(&d.db).Get(mergedStampKey(slot))
	switch {
	case errors.Is(err, pebble.ErrNotFound):
	case err != nil:
		return nil, openError(d.dir, err)
	default:
		defer closer.Close()
		if len(stamp) < mergedStampBytes {
			return nil, damaged(d.dir, "the position of "+id.Ref.String()+" is unreadable", nil)
		}
		st.merged = Stamp{OwnerEpoch: binary.LittleEndian.Uint64(stamp), Revision: binary.LittleEndian.Uint64(stamp[8:])}
	}
	if len(stamp) > mergedStampBytes {
		st.version, err = d.loadManifest(stamp[mergedStampBytes:])
		if isIOError(err) {
			return nil, unusable(d.dir, err)
		}
		if err != nil {
			return nil, damaged(d.dir, "the state of "+id.Ref.String()+" is unreadable", err)
		}
	}
	st.kept, st.durable = st.merged, st.merged
	d.mu.streams[id] = st
	return st, nil
}

// loadDelta validates a stream's next delta.
func (d *keyedDB) loadDelta(st *stream, key, value []byte) error {
	if st == nil || len(key) != slotKeyBytes+8 || len(value) < 8 {
		return damaged(d.dir, "a delta is unreadable", nil)
	}
	at := Stamp{OwnerEpoch: binary.LittleEndian.Uint64(value), Revision: binary.BigEndian.Uint64(key[slotKeyBytes:])}
	if at.Revision <= st.merged.Revision { // the next merge deletes it
		st.hasMergedDeltas = true
		return nil
	}
	if at.Revision != st.durable.Revision+1 {
		return damaged(d.dir, fmt.Sprintf("delta %d of %s is missing", st.durable.Revision+1, st.id.Ref), nil)
	}
	size, err := d.validateDelta(st, at.Revision, value)
	if isIOError(err) {
		return unusable(d.dir, err)
	}
	if err != nil {
		return damaged(d.dir, fmt.Sprintf("delta %d of %s is unreadable", at.Revision, st.id.Ref), err)
	}
	st.durable, st.unmerged = at, st.unmerged+size
	return nil
}

// validateDelta reads a delta and returns its size. If it is in a file, the stream takes a reference.
func (d *keyedDB) validateDelta(st *stream, sequence uint64, value []byte) (size int, _ error) {
	if p, ok := parseDeltaPointer(value[8:]); ok {
		file, err := d.loadFile(p.file)
		if err != nil {
			return 0, err
		}
		st.useFileLocked(file, sequence)
	}
	_, delta, err := d.readDelta(value, nil)
	if err != nil {
		return 0, err
	}
	return len(delta), keyed.ReadDelta(delta, nil)
}

// resume starts the background work that load has found.
func (d *keyedDB) resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, st := range d.mu.streams {
		if st.unmerged > 0 {
			d.armLocked(st)
		}
		d.wantCompactionLocked(st)
	}
	if len(d.mu.shrink) > 0 {
		d.startLocked(&d.mu.compacting, d.runCompactions)
	}
}

// streamLocked returns the stream of id. A new one is not stored before its first delta.
func (d *keyedDB) streamLocked(id keyed.ID) *stream {
	st := d.mu.streams[id]
	if st == nil {
		d.mu.lastSlot++
		st = &stream{id: id, slot: d.mu.lastSlot}
		d.mu.streams[id] = st
	}
	return st
}

func (d *keyedDB) unavailableLocked() error {
	if err := d.hooks.latch.err(); err != nil {
		return err
	}
	if d.closing.Err() != nil {
		return errClosed()
	}
	return nil
}

// enter keeps the database open until the caller calls users.Done.
func (d *keyedDB) enter() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.unavailableLocked()
	if err == nil {
		d.users.Add(1)
	}
	return err
}

// startLocked starts a worker unless it is running. The worker clears the flag when it finds no work.
// While the store closes, only a user of the database may call it.
func (d *keyedDB) startLocked(running *bool, work func()) {
	if !*running {
		*running = true
		d.users.Go(work)
	}
}

// writeKeyed runs f, which changes the database. An error or a panic fails the store.
func writeKeyed(d *keyedDB, what string, f func(*pebble.DB) error) (err error) {
	if err := d.hooks.latch.err(); err != nil {
		return err
	}
	defer func() {
		if p := recover(); p != nil {
			d.stuck.Store(true)
			d.hooks.failure(what, fmt.Errorf("%v", p))
			err = d.hooks.latch.err()
		}
	}()
	if err := f(dbIn(&d.db)); err != nil {
		d.hooks.failure(what, err)
	}
	return d.hooks.latch.err() // a failed commit may report success
}

// drain rejects new work and waits for the accepted deltas and all users.
func (d *keyedDB) drain() {
	d.mu.Lock()
	d.beginClosing()
	if len(d.mu.queue) > 0 { // they no longer wait for a merge
		d.startLocked(&d.mu.committing, d.runCommits)
	}
	for _, st := range d.mu.streams {
		st.timer.Stop()
	}
	d.mu.Unlock()
	if !d.hooks.awaitWorkers(&d.users) {
		d.stuck.Store(true)
	}
}

// unreadable describes a failed read of an operator's state. A damaged file also fails the store, so
// that another copy replaces it.
func (d *keyedDB) unreadable(st *stream, cause error) error {
	cause = d.hooks.classify(cause)
	if IsDamage(cause) {
		d.hooks.failure("a read", cause)
	}
	return fault.New(fault.StateUnreadable, "state", st.id.Ref, "keyed state in "+d.dir+" cannot be read", cause)
}

func errReplaced(st *stream) error {
	return fault.New(fault.StateStale, "state", st.id.Ref, "the state has been reopened, replaced or deleted", nil)
}

// lock takes exclusive, which is a channel because it is held across I/O.
func (d *keyedDB) lock() (unlock func()) {
	d.exclusive <- struct{}{}
	return func() { <-d.exclusive }
}
