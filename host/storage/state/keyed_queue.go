// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// deltaWriter is a source of requests whose order matters: one opening of a stream, or one connection.
// Its fields are guarded by keyedDB.mu.
type deltaWriter struct {
	failed   error // of its first request that was not committed; fails all that are queued
	rejected error // of its first request that was not queued; rejects all later ones
}

// commitRequest is a set of changes that are stored wholly or not at all. One without changes is a
// barrier, unless it has a replicator.
type commitRequest struct {
	deltas []deltaWrite
	// copied is set if the deltas come from another node, and so have their stamps.
	copied bool
	// bytes is the disk space that the request needs. With 0 it may use the reserve.
	bytes int
	// replacements apply before the deltas. They are set only for keyedDB.replace.
	replacements []replacement
	// The request follows the earlier ones of its writers, of the streams of its deltas, and of after,
	// which may be nil. It fails if one of its writers has failed.
	writers []*deltaWriter
	after   *stream
	// replicator, if not nil, gets the deltas once they are durable. done then waits for the replicas.
	replicator KeyedReplicator
	done       func(error)

	err error // set by the commit worker
}

// submit queues a request, unless accept returns an error. accept runs under the lock.
func (d *keyedDB) submit(r *commitRequest, accept func() error) {
	if r.replicator != nil {
		if err := r.replicator.Acquire(); err != nil {
			r.done(err)
			return
		}
	}
	d.mu.Lock()
	err := d.unavailableLocked()
	for _, w := range r.writers {
		err = cmp.Or(err, w.rejected)
	}
	if err == nil {
		err = accept()
	}
	if err == nil {
		d.enqueueLocked(r)
		d.mu.Unlock()
		return
	}
	for _, w := range r.writers {
		w.rejected = err
	}
	d.mu.Unlock()
	r.done(err)
	if r.replicator != nil {
		r.replicator.Release()
	}
}

func (d *keyedDB) enqueueLocked(r *commitRequest) {
	d.mu.queue = append(d.mu.queue, r)
	d.startLocked(&d.mu.committing, d.runCommits)
}

// await queues a request without a replicator, even while the store closes, and returns its outcome.
// The caller must be a user of the database.
func (d *keyedDB) await(r *commitRequest) error {
	result := make(chan error, 1)
	r.done = func(err error) { result <- err }
	d.mu.Lock()
	d.enqueueLocked(r)
	d.mu.Unlock()
	return <-result
}

// runCommits commits the queue in rounds, each with one or two fsyncs.
func (d *keyedDB) runCommits() {
	growStack(0)
	for {
		round := d.takeRound()
		if len(round) == 0 {
			return
		}
		commits := d.commit(round)
		d.hooks.hold.wait()
		for _, c := range commits {
			d.replicate(c)
		}
		for _, r := range round {
			if r.replicator == nil || r.err != nil {
				r.done(r.err)
			}
			if r.replicator != nil {
				r.replicator.Release()
			}
		}
	}
}

// takeRound removes the next requests from the queue. A request stays there while the merges of one of
// its streams have fallen behind, and so do the requests that follow it. That bounds the memory that
// cannot be spilled, and the work of a restart.
func (d *keyedDB) takeRound() (round []*commitRequest) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// A replacement excludes merges, so it must not wait for one. It is alone in its round, so that no
	// delta is stored in a slot that the same batch deletes.
	i := slices.IndexFunc(d.mu.queue, func(r *commitRequest) bool { return r.replacements != nil })
	if i >= 0 {
		round = append(round, d.mu.queue[i])
		d.mu.queue = slices.Delete(d.mu.queue, i, i+1)
		return round
	}
	var delayed delayedRequests
	open, rest, bytes := d.unavailableLocked() == nil, d.mu.queue[:0], 0
	for _, r := range d.mu.queue {
		switch {
		case bytes >= keyedRoundBytes:
			rest = append(rest, r)
		case open && (d.awaitsMergeLocked(r) || delayed.precede(r)):
			rest = append(rest, r)
			delayed.add(r)
		default:
			round, bytes = append(round, r), bytes+r.bytes
		}
	}
	d.updatePacingLocked(round, len(rest) > 0)
	clear(d.mu.queue[len(rest):])
	d.mu.queue, d.mu.committing = rest, len(round) > 0
	return round
}

// awaitsMergeLocked reports whether a request must wait for merges, and requests them.
func (d *keyedDB) awaitsMergeLocked(r *commitRequest) (waits bool) {
	hasWriters := osclock.Mono().Before(d.mu.pacedUntil)
	for i := range r.deltas {
		st := r.deltas[i].stream
		incidental := hasWriters || len(r.deltas) > 1 && r.deltas[i].size() < incidentalDeltaBytes
		behind := !st.gone && st.err == nil && st.unmerged >= d.maxUnmerged(st, incidental)
		d.wantMergeLocked(st, behind)
		waits = waits || behind
	}
	return waits
}

// delayedRequests has the writers and streams of the requests that takeRound has left in the queue.
type delayedRequests struct {
	writers map[*deltaWriter]bool
	streams map[*stream]bool
}

func (q *delayedRequests) add(r *commitRequest) {
	if q.writers == nil {
		q.writers, q.streams = make(map[*deltaWriter]bool), make(map[*stream]bool)
	}
	for _, w := range r.writers {
		q.writers[w] = true
	}
	for i := range r.deltas {
		q.streams[r.deltas[i].stream] = true
	}
}

// precede reports whether r must follow one of the delayed requests.
func (q *delayedRequests) precede(r *commitRequest) bool {
	return q.streams[r.after] ||
		slices.ContainsFunc(r.writers, func(w *deltaWriter) bool { return q.writers[w] }) ||
		slices.ContainsFunc(r.deltas, func(w deltaWrite) bool { return q.streams[w.stream] })
}

// incidentalDeltaBytes is the size up to which a delta should not delay the others of its request. It adds
// little to the backlog of its stream, and writers may be waiting for them.
const incidentalDeltaBytes = 1 << 20

// maxUnmerged returns the bytes of unmerged deltas at which the commits of a stream wait. Their entries
// cannot be spilled, so it is small while the streams together are far above their memory limit.
func (d *keyedDB) maxUnmerged(st *stream, incidental bool) int {
	const scarce = 256 << 10
	if limit := d.options.KeyedMemory; d.memory.Load()-limit > limit/2 {
		return min(2*d.options.mergeBytes(), scarce)
	}
	if incidental {
		return (maxMergeBacklog + 2) * d.options.mergeBytes()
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

// growStack enlarges the stack of a new goroutine while there is little to copy. A commit would otherwise do that
// several times, deep inside Pebble. The argument and the result only keep the compiler from removing the array.
//
//go:noinline
func growStack(index uint8) byte {
	var frame [10 << 10]byte
	frame[index] = 1
	return frame[0]
}
