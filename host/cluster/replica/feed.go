// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// A feed replicates a shard to one replica. Each of its sessions sends the backlog and runs catchUp
// concurrently.
type feed struct {
	p       *Primary
	replica registry.Replica // with Complete cleared
	cancel  context.CancelFunc
	wake    chan struct{} // signals that the backlog has grown
	// order is held from reading records until they are sent. Without it, catchUp could overwrite a
	// confirmed write with an older version that it had read before.
	order fifo.Mutex

	// Guarded by p.mu.
	confirmed uint64 // the replica has the writes before this number
	detached  bool   // the replica is getting its first copy of the keyed state; see syncKeyed
	lastErr   error  // why the last session ended; cleared by the next confirmation
}

// run opens one session after another until ctx ends.
//
// A session that has caught up can end without a fault. Each node deletes the state of a dropped operator
// when it applies the drop, so a replica may reject the last deltas with state.stale. The next session
// repairs that, so run warns only if that fails too.
func (f *feed) run(ctx context.Context) {
	const warning = "replication failed; acknowledgements wait until the replica recovers or is replaced"
	log := f.p.log.With("replica", f.replica.Node.String())
	attempt := func() error {
		var caughtUp atomic.Bool
		err := f.connect(ctx, &caughtUp)
		f.p.change(func() { f.lastErr = err })
		if caughtUp.Load() {
			return nil
		}
		return err
	}
	delay := osclock.FixedBackoff(retryInterval)
	for retry(ctx, log, warning, attempt) {
		if osclock.Wait(ctx, delay.Next()) != nil {
			return
		}
	}
}

// connect runs one session and returns the error that ended it. It sets caughtUp once the copies are equal.
func (f *feed) connect(ctx context.Context, caughtUp *atomic.Bool) error {
	s, err := f.p.dial(ctx, f.replica.Node, kindFeed, f.replica.Since, peer.DefaultTimeout)
	if err != nil {
		return err
	}
	defer s.close()
	theirs, err := f.syncKeyed(s)
	if err != nil {
		return err
	}
	if _, err := s.roundTrip(f.positions(state.Selection{All: true})); err != nil {
		return err
	}
	s.work.Go(func() {
		if err := f.catchUp(s); err != nil {
			s.fail(err)
			return
		}
		caughtUp.Store(true)
	})
	for next := uint64(0); err == nil; {
		if writes := f.unconfirmed(next); len(writes) > 0 {
			next, err = f.send(s, writes, theirs)
			continue
		}
		select {
		case <-f.wake:
		case <-s.ctx.Done():
			err = context.Cause(s.ctx)
		}
	}
	return err
}

// maxWritesPerFrame bounds the writes that share a frame.
const maxWritesPerFrame = 4096

// unconfirmed returns up to one frame of unconfirmed writes, starting at number from or later.
func (f *feed) unconfirmed(from uint64) (writes []*Write) {
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	b, bytes := &f.p.mu.backlog, 0
	for n := max(from, f.confirmed, b.first); n < b.end() && len(writes) < maxWritesPerFrame && bytes < frameBytes; n++ {
		w := b.writes[n-b.first]
		writes, bytes = append(writes, w), bytes+w.size()
	}
	return writes
}

// send sends as many writes as fit in a frame and returns the number of the next write.
func (f *feed) send(s *session, writes []*Write, theirs heads) (next uint64, _ error) {
	f.order.Lock()
	defer f.order.Unlock()
	put := frame{kind: kindPut}
	var changed state.Selection
	all, imported := writes, false
	for bytes := 0; len(writes) > 0 && bytes < frameBytes; writes = writes[1:] {
		w := writes[0]
		next = w.number + 1
		changed.All, changed.Traffic = changed.All || w.changed.All, changed.Traffic || w.changed.Traffic
		changed.Positions = append(changed.Positions, w.changed.Positions...)
		imported = imported || w.imported
		r, err := f.recordOf(w)
		if err != nil {
			return 0, err
		}
		if r.Key != nil && f.p.holds(r) {
			put.records, bytes = append(put.records, r), bytes+sizeOf(r)
		}
	}
	if imported { // it has no deltas, so the store must supply a snapshot
		r, err := f.sendDifference(s, theirs)
		if err != nil {
			return 0, err
		}
		r.Close()
	}
	// Replies arrive in order, so the reply to the last frame confirms all the writes.
	end := next
	confirm := func(frame) { f.p.change(func() { f.confirmed, f.lastErr = end, nil }) }
	positions := changed.All || changed.Traffic || len(changed.Positions) > 0
	if commits := f.commitRecords(all[:len(all)-len(writes)], theirs); len(commits) > 0 {
		if !positions && len(put.records) == 0 {
			return next, f.sendCommits(s, commits, confirm)
		}
		_ = f.sendCommits(s, commits, ignoreReply)
	}
	if !positions {
		return next, s.send(put, confirm)
	}
	if len(put.records) > 0 {
		_ = s.send(put, ignoreReply) // an error ends the session, so the next call has it too
	}
	return next, s.send(f.positions(changed), confirm)
}

// recordOf returns the record to send for a write. Its key is nil if there is none.
func (f *feed) recordOf(w *Write) (state.Record, error) {
	if !w.onDisk {
		return w.record, nil
	}
	r, readable, err := f.p.get(w.record.Key)
	if readable || err != nil {
		return r, err
	}
	f.p.change(func() {
		if w.number >= f.p.mu.backlog.first {
			w.err = errReplication("the owner cannot read it back", nil)
		}
	})
	return state.Record{}, nil
}

func (f *feed) positions(of state.Selection) frame {
	out := frame{kind: kindPositions, stamp: state.Stamp{OwnerEpoch: f.p.epoch, Revision: f.p.sequence.Add(1)}}
	out.records = f.p.store.Excerpt(*f.p.scope.Load(), of)
	if of.All {
		out.kind = kindAllPositions
	}
	return out
}

// catchUp makes the replica's copy equal to ours and then commits that the replica is complete.
func (f *feed) catchUp(s *session) error {
	err := f.p.compare(s, func(found []difference) (err error) {
		for len(found) > 0 && err == nil {
			found, err = f.overwrite(s, found)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, k := range []kind{kindPut, kindFilled} { // the empty put is a barrier for all earlier ones
		if _, err := s.roundTrip(frame{kind: k}); err != nil {
			return err
		}
	}
	if err := f.p.persistRevision(s.ctx); err != nil { // so a restart cannot acknowledge without this replica
		return err
	}
	retry(s.ctx, f.p.log, "a replica has caught up, but this could not be committed yet", func() error {
		a := f.p.committed()
		if !slices.Contains(a.Replicas, f.replica) {
			return nil
		}
		return f.p.copies.config.Proposer.Propose(s.ctx, &registry.CompleteReplica{
			Domain: a.domain.Name, Shard: f.p.id.Shard, OwnerEpoch: a.OwnerEpoch, Node: f.replica.Node, Since: f.replica.Since,
		})
	})
	return nil
}

// overwrite sends our records for as many of the differences as fit a frame.
func (f *feed) overwrite(s *session, found []difference) (rest []difference, _ error) {
	f.order.Lock()
	defer f.order.Unlock()
	put := frame{kind: kindPut}
	for bytes := 0; len(found) > 0 && bytes < frameBytes; found = found[1:] {
		r, readable, err := f.p.get(found[0].key)
		if err != nil {
			return nil, err
		}
		if readable {
			put.records, bytes = append(put.records, r), bytes+sizeOf(r)
		}
	}
	return found, s.send(put, ignoreReply)
}
