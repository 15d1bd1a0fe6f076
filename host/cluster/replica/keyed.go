// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
)

// Keyed state is replicated as a numbered sequence of deltas per operator. The reply to a hello lists
// the last stamp of each sequence. A copy that differs gets the deltas that it lacks, or a snapshot.
// Nodes without keyed state list nothing and are sent nothing, so older builds never see these frames.

// OpenKeyed is state.Store.OpenKeyed for logs whose deltas complete when the replicas have stored them.
// It waits until the replicas have the existing state.
func (p *Primary) OpenKeyed(ctx context.Context, id keyed.ID, lanes int) ([]keyed.Log, error) {
	p.mu.Lock()
	open := p.mu.open && p.ctx.Err() == nil
	if open {
		p.work.Add(1) // opening fences the logs of any other job
	}
	p.mu.Unlock()
	if !open {
		return nil, errNotOwner(p.id.Domain)
	}
	defer p.work.Done()
	return p.store.OpenReplicatedKeyed(ctx, id, lanes, replicator{p})
}

// replicator implements state.KeyedReplicator.
type replicator struct{ p *Primary }

func (r replicator) OwnerEpoch() uint64 { return r.p.epoch }

func (r replicator) Replicate(done func(error)) func(state.Delta, error) {
	w := &Write{p: r.p, done: done}
	if !r.p.admit(w) {
		return nil
	}
	return func(d state.Delta, err error) {
		w.delta = d
		w.stored(err)
	}
}

// heads holds the stamp of the last delta of each operator's state in one copy.
type heads map[keyed.ID]state.Stamp

func (sc *shardCopy) heads() heads { return sc.store.KeyedHeads(*sc.scope.Load()) }

func (h heads) records() (records []state.Record) {
	for id, at := range h {
		records = append(records, state.NewKeyedRecord(state.KeyedHead, id, at, nil))
	}
	return records
}

func parseHeads(records []state.Record) (heads, error) {
	h := make(heads)
	for _, r := range records {
		kind, id, at, ok := r.Keyed()
		if !ok || kind != state.KeyedHead {
			return nil, errMalformed()
		}
		h[id] = at
	}
	return h, nil
}

// differing returns the IDs whose stamps differ, including those that only one copy has.
func (h heads) differing(other heads) (ids []keyed.ID) {
	all := maps.Clone(h)
	maps.Copy(all, other)
	for id := range all {
		if h[id] != other[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// nextRecords returns up to a frame of records. It returns none at the end.
func nextRecords(r *state.KeyedReader) (records []state.Record, _ error) {
	for bytes := 0; bytes < frameBytes; {
		next, ok, err := r.Next()
		if !ok {
			return records, err
		}
		records, bytes = append(records, next), bytes+sizeOf(next)
	}
	return records, nil
}

// syncKeyed sends the replica all keyed state that the backlog will not, and returns the replica's
// stamps. Nothing else has been sent yet, so the replica never has positions that are newer than its
// keyed state.
//
// Writes wait meanwhile, unless enough other replicas confirm them, as during a move. In that case a
// first pass copies most of the state while the feed is detached from the backlog.
func (f *feed) syncKeyed(s *session) (heads, error) {
	theirs, err := parseHeads(s.helloReply.records)
	if err != nil {
		return nil, err
	}
	var readers []*state.KeyedReader // open readers keep the deltas that the next pass needs
	defer func() {
		for _, r := range readers {
			r.Close()
		}
	}()
	pass := func() error {
		ours := f.p.heads()
		for _, id := range ours.differing(theirs) {
			if _, exists := ours[id]; exists && f.backlogContinues(id, theirs[id]) {
				continue
			}
			r, err := f.p.store.ReadKeyed(id, theirs[id])
			if err != nil {
				return err
			}
			readers = append(readers, r)
			if err := s.sendReader(id, r, theirs); err != nil {
				return err
			}
		}
		if len(readers) == 0 {
			return nil
		}
		_, err := s.roundTrip(frame{kind: kindKeyed})
		return err
	}
	// A copy that was ever filled may be recorded as complete, and must not miss a write. After a
	// relocation it is complete without having been filled under this shard.
	if s.helloReply.kind != kindFilled && !f.p.committed().Replica(f.replica.Node).Complete && len(f.p.heads()) > 0 {
		f.p.change(func() { f.detached = true })
		err := pass()
		f.p.change(func() { f.detached = false })
		if err != nil {
			return nil, err
		}
	}
	return theirs, pass()
}

// sendReader sends all records of a reader of id, and notes the replica's new stamp in theirs.
func (s *session) sendReader(id keyed.ID, r *state.KeyedReader, theirs heads) error {
	for {
		records, err := nextRecords(r)
		if err != nil {
			return err
		}
		if len(records) == 0 {
			break
		}
		if err := s.sendKeyed(records, ignoreReply); err != nil {
			return err
		}
	}
	theirs[id] = r.Last()
	if r.Last().Revision == 0 {
		delete(theirs, id)
	}
	return nil
}

// sendImport sends state that an import has replaced. It sends nothing if syncKeyed has done that already,
// or if the operator has left the shard since: the replica would reject its records on every attempt.
func (f *feed) sendImport(s *session, id keyed.ID, theirs heads) error {
	if !f.p.scope.Load().ContainsKeyed(id) {
		return nil
	}
	r, err := f.p.store.ReadKeyed(id, theirs[id])
	if err != nil {
		return err
	}
	defer r.Close()
	return s.sendReader(id, r, theirs)
}

// backlogContinues reports whether the backlog keeps, for this feed, the delta that follows a stamp. It
// then has all later ones too. The store may have merged them, and could offer only a snapshot.
//
// A copy whose last delta is from this epoch has not diverged, since only durable deltas are sent.
func (f *feed) backlogContinues(id keyed.ID, at state.Stamp) bool {
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	return !f.detached && at.OwnerEpoch == f.p.epoch && slices.ContainsFunc(f.p.mu.backlog.writes, func(w *Write) bool {
		return w.number >= f.confirmed && w.delta.At.Revision == at.Revision+1 && w.delta.ID == id
	})
}

// sendKeyed sends records in as many frames as they need. then receives the reply to the last.
func (s *session) sendKeyed(records []state.Record, then func(frame)) error {
	for {
		n := 0
		for bytes := 0; n < len(records) && bytes < frameBytes; n++ {
			bytes += sizeOf(records[n])
		}
		if n == len(records) {
			return s.send(frame{kind: kindKeyed, records: records}, then)
		}
		if err := s.send(frame{kind: kindKeyed, records: records[:n]}, ignoreReply); err != nil {
			return err
		}
		records = records[n:]
	}
}

// deltaRecords returns the records of the deltas that the replica does not have yet. It omits those of
// state that has been deleted since, which the replica may have deleted too.
func (f *feed) deltaRecords(writes []*Write, theirs heads) (records []state.Record) {
	var ours heads
	for _, w := range writes {
		d := w.delta
		if d.Bytes == nil || d.At.Revision <= theirs[d.ID].Revision {
			continue
		}
		if ours == nil {
			ours = f.p.heads()
		}
		if _, exists := ours[d.ID]; exists {
			records = append(records, d.Records()...)
		}
	}
	return records
}

// pullKeyed copies the keyed state that is newer on another node. If replace is set, it makes the local
// copy equal to that node's. The sequence with the newer last stamp has every acknowledged delta of the
// other, because the owner that wrote it had recovered them.
func (p *Primary) pullKeyed(s *session, replace bool) error {
	theirs, err := parseHeads(s.helloReply.records)
	if err != nil {
		return err
	}
	ours, copier := p.heads(), keyedCopier{sc: p.shardCopy}
	defer copier.close()
	for _, id := range ours.differing(theirs) {
		if !replace && theirs[id].Compare(ours[id]) < 0 {
			continue
		}
		if theirs[id].Revision == 0 {
			if err := copier.write([]state.Record{state.NewKeyedRecord(state.KeyedDrop, id, state.Stamp{}, nil)})(); err != nil {
				return err
			}
			continue
		}
		request := frame{kind: kindGetKeyed, records: heads{id: ours[id]}.records()}
		for ; ; request.records = nil {
			reply, err := s.roundTrip(request)
			if err != nil {
				return err
			}
			if len(reply.records) == 0 {
				break
			}
			if kind, _, _, _ := reply.records[0].Keyed(); kind == state.KeyedDrop && !replace {
				break // deleted there since the hello
			}
			if err := copier.write(reply.records)(); err != nil {
				return err
			}
		}
	}
	return nil
}

// keyedCopier is the state of one stream's keyed frames. write and read may run concurrently.
type keyedCopier struct {
	sc     *shardCopy
	writer *state.KeyedWriter
	reader *state.KeyedReader
}

func (c *keyedCopier) begin(f frame) response {
	if f.kind == kindGetKeyed {
		return func() (frame, error) {
			records, err := c.read(f.records)
			return frame{kind: kindDone, records: records}, err
		}
	}
	wait := c.write(f.records)
	return func() (frame, error) {
		defer f.release()
		return frame{kind: kindDone}, wait()
	}
}

// write starts storing records. The caller must call wait, which returns when all of them are durable
// or have failed.
func (c *keyedCopier) write(records []state.Record) (wait func() error) {
	for _, r := range records {
		if _, id, _, ok := r.Keyed(); !ok || !c.sc.scope.Load().ContainsKeyed(id) {
			return func() error { return errReplication("a record is corrupt or belongs to another shard", nil) }
		}
	}
	if c.writer == nil {
		c.writer = c.sc.store.WriteKeyed()
	}
	return c.sc.storeAll(records, c.writer.Write)
}

// read returns the next records of the state that a request names, or that the last request named.
func (c *keyedCopier) read(request []state.Record) ([]state.Record, error) {
	wanted, err := parseHeads(request)
	if err != nil || len(wanted) > 1 || len(wanted) == 0 && c.reader == nil {
		return nil, errors.Join(err, errMalformed())
	}
	for id, since := range wanted {
		if !c.sc.scope.Load().ContainsKeyed(id) {
			return nil, errMalformed()
		}
		if c.reader != nil {
			c.reader.Close()
		}
		if c.reader, err = c.sc.store.ReadKeyed(id, since); err != nil {
			return nil, err
		}
	}
	return nextRecords(c.reader)
}

func (c *keyedCopier) close() {
	if c.writer != nil {
		c.writer.Close()
	}
	if c.reader != nil {
		c.reader.Close()
	}
}
