// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

// shardCopy is this node's copy of one shard.
//
// One job at a time uses it: a Primary, a stream from the owner, or drop. A job starts only after
// the previous one has ended and its writes are durable. That ordering fences a former owner
// without relying on clocks.
type shardCopy struct {
	copies      *Copies
	store       Store
	log         *slog.Logger
	id          ident.ShardID
	minRevision ident.Revision // see Copies.seen
	// scope is that of the job in progress. Only a Primary changes it while it runs.
	scope atomic.Pointer[state.Scope]

	// Guarded by the lock of copies.
	assigned *assignment // nil until minRevision has been applied
	role     role
	primary  *Primary // nil unless this node is the owner
	cancel   context.CancelFunc
	ended    chan struct{} // closed when the newest job has ended

	markMu sync.Mutex
	mark   state.Mark
}

func (c *Copies) newShardCopy(id ident.ShardID, mark state.Mark) *shardCopy {
	sc := &shardCopy{
		copies: c, store: c.config.Store, id: id, minRevision: c.seen[id.Domain], mark: mark,
		log:    c.config.Log.With("domain", id.Domain, "shard", id.Shard),
		cancel: func() {}, ended: make(chan struct{}),
	}
	close(sc.ended)
	return sc
}

// followLocked applies a revision and reports whether the role has changed. If so, the job is cancelled
// and the caller must call beginRoleLocked.
func (sc *shardCopy) followLocked(s *registry.State) (changed bool) {
	sc.assigned = newAssignment(s, sc.id)
	next := sc.assigned.roleOf(sc.copies.config.Node)
	if next == sc.role {
		if sc.primary != nil {
			sc.primary.follow(sc.assigned)
		}
		return false
	}
	sc.role, sc.primary = next, nil
	sc.cancel()
	return true
}

// beginRoleLocked queues the job of a new role. It starts when the cancelled jobs of the domain have
// ended, which may have used the same state under another shard.
func (sc *shardCopy) beginRoleLocked(cancelled []<-chan struct{}) {
	if len(cancelled) > 1 {
		ended := make(chan struct{})
		sc.ended = ended
		sc.copies.work.Go(func() {
			defer close(ended)
			for _, job := range cancelled {
				<-job
			}
		})
	}
	switch ctx, kind := sc.interruptLocked(), sc.role.kind; kind {
	case roleOwner:
		sc.primary = newPrimary(ctx, sc, sc.role.epoch)
		sc.primary.follow(sc.assigned)
		sc.enqueueLocked(ctx, sc.primary.run)
	case roleUnneeded, roleDeleted:
		sc.enqueueLocked(ctx, func() { sc.drop(ctx, kind) })
	}
}

// interruptLocked cancels the newest job and returns the context for the next.
func (sc *shardCopy) interruptLocked() (ctx context.Context) {
	sc.cancel()
	ctx, sc.cancel = context.WithCancel(sc.copies.ctx)
	return ctx
}

// enqueueLocked runs job after all earlier jobs, unless ctx has ended by then.
func (sc *shardCopy) enqueueLocked(ctx context.Context, job func()) <-chan struct{} {
	before, ended, scope := sc.ended, make(chan struct{}), sc.assigned.scope
	sc.ended = ended
	sc.copies.work.Go(func() {
		defer close(ended)
		<-before
		if ctx.Err() == nil {
			sc.scope.Store(scope)
			job()
		}
	})
	return ended
}

// updateMark changes the mark and stores it atomically with an excerpt, which may be empty.
func (sc *shardCopy) updateMark(excerpt []state.Record, whole bool, change func(*state.Mark)) state.Ticket {
	seen := sc.copies.state().Revision
	sc.markMu.Lock()
	defer sc.markMu.Unlock()
	sc.mark.Seen = max(sc.mark.Seen, seen)
	change(&sc.mark)
	return sc.store.CopyExcerpt(*sc.scope.Load(), excerpt, whole, sc.mark)
}

// persistRevision stores the applied revision in the mark, so that this node never uses the copy
// under an older revision after a restart.
func (sc *shardCopy) persistRevision(ctx context.Context) error {
	return sc.updateMark(nil, false, func(*state.Mark) {}).Wait(ctx)
}

func (sc *shardCopy) currentMark() state.Mark {
	sc.markMu.Lock()
	defer sc.markMu.Unlock()
	return sc.mark
}

// drop deletes the copy and leaves the domain's other shards alone. The mark is cleared first, so a
// partial copy never counts as filled, and deleted last, so a restart resumes the work.
func (sc *shardCopy) drop(ctx context.Context, why roleKind) {
	err := sc.updateMark(nil, true, func(m *state.Mark) { *m = state.Mark{Seen: m.Seen} }).Wait(ctx)
	if some, _ := sc.store.ListRecords(*sc.scope.Load(), nil); err == nil && len(some) > 0 {
		swept := make(chan error, 1)
		inShard := func(key operator.StateKey) bool { return sc.scope.Load().ContainsCheckpoint(key) && ctx.Err() == nil }
		sc.store.SweepCheckpoints(inShard, func(err error) { swept <- err })
		err = <-swept
	}
	if err == nil && ctx.Err() == nil { // keyed state is deleted wholly or not at all
		swept := make(chan error, 1)
		sc.store.SweepKeyed(sc.scope.Load().ContainsKeyed, func(err error) { swept <- err })
		err = <-swept
	}
	sc.copies.mu.Lock()
	defer sc.copies.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		sc.log.Warn("an unneeded copy of state was not deleted; this is retried at the next start", "error", err)
	case why == roleDeleted:
		sc.store.PutMark(sc.id, state.Mark{})
		sc.cancel()
		delete(sc.copies.mu.shards, sc.id)
	}
}

// get reads one record. A corrupt record is returned with the zero stamp and readable set to false.
func (sc *shardCopy) get(key []byte) (r state.Record, readable bool, err error) {
	done := make(chan error, 1)
	sc.store.GetRecord(key, func(got state.Record, err error) {
		r = got
		done <- err
	})
	if err = <-done; state.IsCorrupt(err) {
		sc.log.Warn("a checkpoint cannot be copied to another node", "error", err)
		return state.Record{Key: key}, false, nil
	}
	return r, err == nil, err
}

// put starts storing records from another node. The caller must call wait, which returns when all
// of them are durable or have failed.
func (sc *shardCopy) put(records []state.Record) (wait func() error) {
	for _, r := range records {
		if !sc.scope.Load().ContainsRecord(r) || !r.Intact() {
			return func() error { return errReplication("a record is corrupt or belongs to another shard", nil) }
		}
	}
	responses := make(chan error, len(records))
	done := func(err error) { responses <- err }
	for _, r := range records {
		sc.store.CopyRecord(r, done)
	}
	return func() (first error) {
		for range records {
			err := <-responses
			if first == nil {
				first = err
			}
		}
		return sc.copies.noteFullDisk(first)
	}
}
