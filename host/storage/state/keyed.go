// SPDX-License-Identifier: Apache-2.0

package state

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// OpenKeyed returns one log per lane for the state of id, which is empty if nothing is stored. Logs
// that were opened for id before can no longer be used. OpenKeyed blocks until their deltas have been
// merged. It fails with state.unreadable if the state is damaged.
func (s *Store) OpenKeyed(ctx context.Context, id keyed.ID, lanes int) ([]keyed.Log, error) {
	return s.OpenReplicatedKeyed(ctx, id, lanes, nil)
}

// OpenReplicatedKeyed is OpenKeyed for logs whose deltas also pass through r.
//
// The stored state may end with deltas that no replica has, and that a failover would undo. So that no
// output depends on those, it first replicates an empty delta, and waits for that until ctx ends.
func (s *Store) OpenReplicatedKeyed(ctx context.Context, id keyed.ID, lanes int, r KeyedReplicator) ([]keyed.Log, error) {
	d := s.keyed
	if !validKeyedID(id) || lanes < 1 {
		return nil, misuse("keyed state with an invalid name, generation or number of lanes")
	}
	if err := d.enter(); err != nil {
		return nil, err
	}
	d.mu.Lock()
	st := d.streamLocked(id)
	writer, deltas := st.writer.Add(1), new(deltaWriter)
	if r != nil {
		// Keep the deltas that are merged here. A replica that lacks only the last would need a snapshot.
		st.readers++
		defer d.releaseDeltas(st)
	}
	d.mu.Unlock()
	_ = d.await(&commitRequest{after: st}) // the deltas of earlier logs report their own errors
	err := d.merge(st)
	d.users.Done()
	d.mu.Lock()
	replicated := st.durable.Revision > 0 && r != nil
	if st.gone {
		err = errReplaced(st)
	}
	d.mu.Unlock()
	newLog := func() *keyedLog {
		l := &keyedLog{d: d, st: st, writer: writer, deltas: deltas, replicator: r}
		l.alone = KeyedGroup{logs: []*keyedLog{l}, writers: []*deltaWriter{deltas}}
		return l
	}
	if err == nil && replicated {
		err = newLog().alone.replicateState(ctx)
	}
	if err != nil {
		return nil, err
	}
	logs := make([]keyed.Log, lanes)
	for i := range logs {
		l := newLog()
		l.replicated = replicated
		logs[i] = l
	}
	d.logs.Add(int64(lanes))
	st.openLogs.Add(int64(lanes))
	return logs, nil
}

// KeyedMemory returns the bytes of memory that the tables, filters and merges of keyed state use.
func (s *Store) KeyedMemory() int64 {
	d := s.keyed
	return d.memory.Load() + d.filterBytes.Load() + d.mergerBytes.Load()
}

// KeyedSubtasks returns one more than the greatest subtask that is among KeyedIDs with the Ref and Generation of
// id, or 0 if there is none.
func (s *Store) KeyedSubtasks(id keyed.ID) int {
	d := s.keyed
	d.mu.Lock()
	defer d.mu.Unlock()
	for subtask := math.MaxUint8; subtask >= 0; subtask-- {
		id.Subtask = uint8(subtask)
		if st := d.mu.streams[id]; st != nil && st.durable.Revision > 0 && !st.gone {
			return subtask + 1
		}
	}
	return 0
}

// KeyedIDs returns the IDs that have stored state, in no particular order.
func (s *Store) KeyedIDs() (ids []keyed.ID) {
	d := s.keyed
	d.mu.Lock()
	defer d.mu.Unlock()
	ids = slices.Grow(ids, len(d.mu.streams))
	for id, st := range d.mu.streams {
		if st.durable.Revision > 0 && !st.gone && !isCommitID(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// SweepKeyed atomically deletes the state of every ID for which superseded returns true, and then calls
// done on any goroutine. superseded is called before SweepKeyed returns. Open logs of those IDs fail from
// the deletion on. The space is returned to the file system in the background.
func (s *Store) SweepKeyed(superseded func(keyed.ID) bool, done func(error)) {
	s.SweepKeyedOf(func(ident.Ref) bool { return true }, superseded, done)
}

// SweepKeyedOf is SweepKeyed for the operators that within selects. That must be cheap, and must not call the
// store.
func (s *Store) SweepKeyedOf(within func(ident.Ref) bool, superseded func(keyed.ID) bool, done func(error)) {
	d := s.keyed
	d.mu.Lock()
	var ids []keyed.ID
	for id := range d.mu.streams {
		if within(id.Ref) {
			ids = append(ids, id)
		}
	}
	d.mu.Unlock()
	if ids = slices.DeleteFunc(ids, func(id keyed.ID) bool { return !superseded(id) }); len(ids) == 0 {
		done(nil)
		return
	}
	if err := d.enter(); err != nil {
		done(err)
		return
	}
	go func() {
		defer d.users.Done()
		r := new(commitRequest)
		for _, id := range ids {
			r.replacements = append(r.replacements, replacement{id: id})
		}
		done(d.replace(r))
	}()
}

// readKeyed calls read with a view of id as of its last durable delta, unless nothing is stored. Logs of
// id stay usable.
func (s *Store) readKeyed(id keyed.ID, read func(mergedView) error) error {
	d := s.keyed
	if err := d.enter(); err != nil {
		return err
	}
	defer d.users.Done()
	d.mu.Lock()
	st := d.mu.streams[id]
	stored := st != nil && !st.gone && st.durable.Revision > 0
	d.mu.Unlock()
	if !stored {
		return nil
	}
	view, _, err := d.mergeAndView(st)
	if err != nil {
		return err
	}
	defer view.close()
	if err := read(view); err != nil {
		return d.unreadable(st, err)
	}
	return nil
}

// keyedLog implements keyed.Log.
type keyedLog struct {
	d          *keyedDB
	st         *stream
	writer     uint64
	deltas     *deltaWriter
	replicator KeyedReplicator
	alone      KeyedGroup // of only this log
	used       int64
	close      sync.Once

	replicated bool   // the replicas are known to have state for the ID
	appended   uint64 // the number of this log's deltas
	// While collecting is set, a KeyedGroup takes the appended deltas from collected.
	collecting bool
	collected  []appendedDelta

	// Guarded by d.mu.
	stored    uint64   // the number of appended deltas that are durable
	sequences []uint64 // of the stored deltas that Merged has not counted yet
	compactAt uint64   // a merge is wanted once this many are stored
}

// Succeeds implements keyed.Successor.
func (l *keyedLog) Succeeds(previous keyed.Log) bool {
	p, ok := previous.(*keyedLog)
	return ok && p.st == l.st && p.writer+1 == l.writer
}

// appendedDelta holds the arguments of Append.
type appendedDelta struct {
	delta []byte
	done  func(error)
}

func (l *keyedLog) Append(delta []byte, done func(error)) {
	l.appended++
	if l.collecting {
		l.collected = append(l.collected, appendedDelta{delta, done})
		return
	}
	l.alone.submit([]deltaWrite{{stream: l.st, delta: delta, log: l}}, nil, done)
}

// countStoredLocked records that the next appended delta is durable.
func (l *keyedLog) countStoredLocked(at Stamp) {
	l.stored++
	l.sequences = append(l.sequences, at.Revision)
	l.d.wantMergeLocked(l.st, l.stored == l.compactAt)
}

func (l *keyedLog) checkWriter() error {
	if l.st.writer.Load() != l.writer {
		return errReplaced(l.st)
	}
	return nil
}

func (l *keyedLog) Merged() uint64 {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	for len(l.sequences) > 0 && l.sequences[0] <= l.st.merged.Revision {
		l.sequences = l.sequences[1:]
	}
	return l.stored - uint64(len(l.sequences))
}

func (l *keyedLog) Compact() {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	l.compactAt = l.appended
	l.d.wantMergeLocked(l.st, l.stored == l.appended)
}

// read runs f if there is a database. It fails if the stream has another writer by the end, since f may
// then have seen another state.
func (l *keyedLog) read(f func(mergedView) error) error {
	if err := l.d.enter(); err != nil {
		return err
	}
	defer l.d.users.Done()
	if dbIn(&l.d.db) != nil {
		l.d.mu.Lock()
		view := l.d.viewLocked(l.st)
		l.d.mu.Unlock()
		defer view.close()
		if err := f(view); err != nil {
			return l.d.unreadable(l.st, err)
		}
	}
	return l.checkWriter()
}

func (l *keyedLog) Get(dst, key []byte) (_ []byte, found bool, _ error) {
	err := l.read(func(v mergedView) (err error) {
		dst, found, err = v.get(dst, key)
		return err
	})
	return dst, found, err
}

func (l *keyedLog) Scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	return l.read(func(v mergedView) error { return v.scan(from, to, descending, yield) })
}

// ScanRanges implements keyed.RangeScanner.
func (l *keyedLog) ScanRanges(ranges []keyed.Range, yield func(i int, key, value []byte) bool) error {
	return l.read(func(v mergedView) error { return v.scanRanges(ranges, yield) })
}

// Allowance lets a lane take whatever is free. When the total is over the limit, each lane gives up the
// same fraction, but keeps at least half of an equal share. Filters count toward the limit, but leave
// the lanes a quarter of it.
func (l *keyedLog) Allowance(used int64) int64 {
	total, limit := l.d.memory.Add(used-l.used), l.d.options.KeyedMemory
	limit = max(limit-l.d.filterBytes.Load(), limit/4)
	l.st.memory.Add(used - l.used)
	l.used = used
	if total <= limit {
		return used + limit - total
	}
	return max(int64(float64(used)*float64(limit)/float64(total)), limit/(2*max(l.d.logs.Load(), 1)))
}

func (l *keyedLog) Close() {
	l.close.Do(func() {
		l.Allowance(0)
		l.d.logs.Add(-1)
		if l.st.openLogs.Add(-1) == 0 {
			l.d.dropFilters(l.st)
		}
	})
}
