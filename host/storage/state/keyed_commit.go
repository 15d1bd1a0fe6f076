// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// deltaWriter is a source of deltas whose order matters: one opening of a stream, or one connection.
type deltaWriter struct {
	err error // the first failure, which fails all later deltas; used by the commit worker only
}

// deltaRequest is a delta that waits to be committed. Without one, it is a barrier.
type deltaRequest struct {
	stream *stream
	writer *deltaWriter
	delta  []byte
	// at.Revision is 0 unless the delta is a copy. The commit assigns it then.
	at   Stamp
	done func(Stamp, error)
	err  error
	// pointer is set by the commit if it writes the delta to a file.
	pointer deltaPointer
}

// submit queues a request, unless accept returns an error. accept runs under the lock.
func (d *keyedDB) submit(r *deltaRequest, accept func() error) {
	d.mu.Lock()
	err := d.unavailableLocked()
	if err == nil {
		err = accept()
	}
	if err == nil {
		d.mu.queue = append(d.mu.queue, r)
		d.startLocked(&d.mu.committing, d.runCommits)
	}
	d.mu.Unlock()
	if err != nil {
		r.done(Stamp{}, err)
	}
}

// runCommits commits the queue in rounds, each with one or two fsyncs.
func (d *keyedDB) runCommits() {
	for {
		round := d.takeRound()
		if len(round) == 0 {
			return
		}
		d.commit(round)
		d.hooks.hold.wait()
		for _, r := range round {
			r.done(r.at, r.err)
		}
	}
}

// takeRound removes the next requests from the queue. Those of a stream whose merges have fallen behind
// stay there. That bounds the memory that cannot be spilled, and the work of a restart.
func (d *keyedDB) takeRound() (round []*deltaRequest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	open, rest, bytes := d.unavailableLocked() == nil, d.mu.queue[:0], 0
	for _, r := range d.mu.queue {
		st := r.stream
		if bytes >= keyedRoundBytes || open && !st.gone && st.err == nil && st.unmerged >= d.maxUnmerged(st) {
			rest = append(rest, r)
			d.wantMergeLocked(st, bytes < keyedRoundBytes)
			continue
		}
		round, bytes = append(round, r), bytes+len(r.delta)
	}
	clear(d.mu.queue[len(rest):])
	d.mu.queue, d.mu.committing = rest, len(round) > 0
	return round
}

// maxUnmerged returns the bytes of unmerged deltas at which the commits of a stream wait. Their entries
// cannot be spilled, so it is small while the streams together are far above their memory limit.
func (d *keyedDB) maxUnmerged(st *stream) int {
	const scarce = 256 << 10
	if limit := d.options.KeyedMemory; d.memory.Load()-limit > limit/2 {
		return min(2*d.options.mergeBytes(), scarce)
	}
	return d.mergeThreshold(st) + d.options.mergeBytes()
}

// mergeThreshold returns the bytes of unmerged deltas at which a stream is merged. While nothing needs to
// spill, a merge pays only once it finds overwritten entries. So a growing state waits longer, which moves
// the merge from a backlog to the time after it. A restart has to load as much anyway.
func (d *keyedDB) mergeThreshold(st *stream) int {
	least := d.options.mergeBytes()
	if st.filtered.Load() || 2*d.memory.Load() > d.options.KeyedMemory {
		return least
	}
	return min(max(3*int(st.memory.Load()), least), maxMergeBacklog*least)
}

// maxMergeBacklog bounds mergeThreshold, as a multiple of Options.mergeBytes.
const maxMergeBacklog = 8

// commit writes a round, and sets the outcome of each request.
func (d *keyedDB) commit(round []*deltaRequest) {
	bytes := 0
	for _, r := range round {
		bytes += len(r.delta)
	}
	// A full disk is detected before anything is written. It then fails only this round and the later
	// deltas of its writers, whereas a failed write would fail the whole store.
	var err error
	if bytes > 0 {
		if err = d.checkSpace(bytes); err == nil {
			err = d.create()
		}
	}
	admitted, last := d.admit(round, err)
	if len(admitted) == 0 {
		return
	}
	var file *deltaFile
	err = writeKeyed(d, "commit", func(db *pebble.DB) (err error) {
		// The file is fsynced before the batch, so a durable pointer always has its delta.
		if file, err = d.writeLargeDeltas(admitted); err != nil {
			return err
		}
		return commitBatch(d, db, admitted)
	})
	if file != nil {
		// The round's reference keeps the file until the streams have taken theirs below.
		defer d.releaseFiles(file)
	}
	if err == nil {
		d.commits.Add(1)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range admitted {
		r.err = err
		if err == nil {
			if r.stream.unmerged == 0 {
				d.armLocked(r.stream)
			}
			r.stream.unmerged += len(r.delta)
			if r.pointer.file != 0 {
				r.stream.useFileLocked(file, r.at.Revision)
			}
		}
	}
	for st, at := range last {
		if err == nil {
			st.durable = at
			d.wantMergeLocked(st, st.unmerged-st.mergingBytes >= d.mergeThreshold(st))
		}
	}
}

// stored returns what the database holds for the delta, after its epoch.
func (r *deltaRequest) stored() []byte {
	if r.pointer.file != 0 {
		return r.pointer.encode()
	}
	return r.delta
}

// commitBatch stores the admitted deltas of a round atomically and durably.
func commitBatch(d *keyedDB, db *pebble.DB, admitted []*deltaRequest) error {
	size := 64
	for _, r := range admitted {
		size += 64 + len(r.stored())
	}
	b := db.NewBatchWithSize(size, pebble.WithMaxRetainedSizeBytes(2*keyedRoundBytes))
	for _, r := range admitted {
		if r.at.Revision == 1 {
			entry := appendKeyedID([]byte{catalogVersion}, r.stream.id)
			if err := b.Set(slotKey(keyedCatalog, r.stream.slot), entry, nil); err != nil {
				return err
			}
		}
		key, value := deltaKey(r.stream.slot, r.at.Revision), r.stored()
		op := b.SetDeferred(len(key), 8+len(value))
		copy(op.Key, key)
		binary.LittleEndian.PutUint64(op.Value, r.at.OwnerEpoch)
		copy(op.Value[8:], value)
		if err := op.Finish(); err != nil {
			return err
		}
	}
	if err := b.Set(commitsKey(), encodeCommits(d.commits.Load()+1), nil); err != nil {
		return err
	}
	if err := commitSynced(d.hooks, b); err != nil || d.hooks.frozen() {
		return err
	}
	return b.Close()
}

// admit numbers the deltas of a round that can be written, and fails the others.
func (d *keyedDB) admit(round []*deltaRequest, failure error) (admitted []*deltaRequest, last map[*stream]Stamp) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last = make(map[*stream]Stamp)
	for _, r := range round {
		if r.delta == nil {
			continue
		}
		st := r.stream
		prev, again := last[st]
		if !again {
			prev = st.durable
		}
		switch r.err = cmp.Or(r.writer.err, failure, st.err); {
		case r.err != nil:
		case st.gone:
			r.err = errReplaced(st)
		case r.at.Revision == 0:
			r.at = Stamp{OwnerEpoch: max(r.at.OwnerEpoch, prev.OwnerEpoch), Revision: prev.Revision + 1}
		case r.at.Revision != prev.Revision+1 || r.at.OwnerEpoch < prev.OwnerEpoch:
			r.err = fault.New(fault.StateStale, "state", st.id.Ref,
				fmt.Sprintf("delta %d does not follow delta %d of this copy", r.at.Revision, prev.Revision), nil)
		}
		// Each delta builds on the previous one, so none may follow one that has failed.
		r.writer.err = r.err
		if r.err == nil {
			admitted = append(admitted, r)
			last[st] = r.at
		}
	}
	return admitted, last
}

// checkSpace fails with state.disk_full unless writing bytes leaves the reserve of the disk free, and
// the space that merges and compactions need before they free any.
func (d *keyedDB) checkSpace(bytes int) error {
	if until := d.spacious.Load(); until != nil && until.Left() > 0 && bytes < keyedRewriteBytes {
		return nil
	}
	usage, err := d.fs.GetDiskUsage(d.hooks.dir)
	if err == nil && usage.AvailBytes >= 2*(reserveBytes+keyedRewriteBytes) {
		d.spacious.Store(new(osclock.After(spaceCheckInterval)))
	}
	if err != nil || usage.TotalBytes == 0 || usage.AvailBytes >= reserveBytes+keyedRewriteBytes+uint64(bytes) {
		return nil
	}
	reserve := min(reserveBytes, usage.TotalBytes/reserveShare)
	if db := dbIn(&d.db); db != nil {
		m := db.Metrics()
		reserve += min(m.Table.Local.LiveSize+m.WAL.Size+d.fileBytes(), keyedRewriteBytes)
	}
	if usage.AvailBytes >= reserve+uint64(bytes) {
		return nil
	}
	d.rejected.Store(int64(bytes))
	d.mu.Lock()
	d.mergeFilesLocked(math.MaxUint64) // most of their bytes may be garbage
	d.mu.Unlock()
	return fault.New(fault.StateDiskFull, "state", ident.Ref{}, fmt.Sprintf(
		"the disk of %s has %d MiB free and keyed state must leave %d MiB; free space, or drop a stateful operator",
		d.hooks.dir, usage.AvailBytes>>20, reserve>>20), nil)
}

// barrier waits until the deltas that are queued for a stream have been committed or have failed.
func (d *keyedDB) barrier(st *stream) {
	done := make(chan struct{})
	d.mu.Lock()
	d.mu.queue = append(d.mu.queue, &deltaRequest{stream: st, done: func(Stamp, error) { close(done) }})
	d.startLocked(&d.mu.committing, d.runCommits)
	d.mu.Unlock()
	<-done
}
