// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
)

// feed keeps one replica up with the owner. Each of its sessions sends the backlog and, in between, what else differs.
type feed struct {
	t       *Primary
	replica registry.Replica // as assigned: not Complete
	cancel  context.CancelFunc
	wake    chan struct{} // holds one value when the backlog has grown
	// order is held from reading records to sending them, or the filling could overwrite a confirmed write with what it read before.
	order turn

	// Guarded by the lock of the tenure.
	confirmed uint64 // the replica has the writes before this number
	broken    error  // what ended the last session, until another has a write confirmed
}

func (f *feed) run(ctx context.Context) {
	insist(ctx, f.t.log.With("replica", f.replica.Node.String()), "a replica takes no state; acknowledgements wait until it does or is replaced", func() error {
		err := f.connect(ctx)
		f.t.change(func() { f.broken = err })
		return err
	})
}

// connect runs one session, and says what ended it.
func (f *feed) connect(ctx context.Context) error {
	s, err := f.t.dial(ctx, f.replica.Node, kindFeed, f.replica.Since, peer.DefaultTimeout)
	if err != nil {
		return err
	}
	defer s.close()
	if _, err := s.ask(f.positions(state.Selection{All: true})); err != nil {
		return err
	}
	s.work.Go(func() {
		if err := f.fill(s); err != nil {
			s.fail(err)
		}
	})
	for next := uint64(0); err == nil; {
		if writes := f.owed(next); len(writes) > 0 {
			next, err = f.send(s, writes)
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

// sendAtOnce bounds the writes that share a frame.
const sendAtOnce = 4096

// owed gives the first writes from a number on that the replica has not confirmed.
func (f *feed) owed(from uint64) (writes []*Write) {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	b, bytes := &f.t.mu.backlog, 0
	for n := max(from, f.confirmed, b.first); n < b.end() && len(writes) < sendAtOnce && bytes < frameBytes; n++ {
		w := b.writes[n-b.first]
		writes, bytes = append(writes, w), bytes+sizeOf(w.record)
	}
	return writes
}

// send sends as many of the writes as fit a frame, and gives the number of the next.
func (f *feed) send(s *session, writes []*Write) (next uint64, _ error) {
	f.order.take()
	defer f.order.pass()
	put := frame{kind: kindPut}
	var changed state.Selection
	for bytes := 0; len(writes) > 0 && bytes < frameBytes; writes = writes[1:] {
		w := writes[0]
		next = w.number + 1
		changed.All, changed.Traffic = changed.All || w.changed.All, changed.Traffic || w.changed.Traffic
		changed.Positions = append(changed.Positions, w.changed.Positions...)
		r, err := f.recordOf(w)
		if err != nil {
			return 0, err
		}
		if r.Key != nil {
			put.records, bytes = append(put.records, r), bytes+sizeOf(r)
		}
	}
	end := next
	confirm := func(frame) { f.t.change(func() { f.confirmed, f.broken = end, nil }) }
	if !changed.All && !changed.Traffic && len(changed.Positions) == 0 {
		return next, s.send(put, confirm)
	}
	if len(put.records) > 0 {
		_ = s.send(put, unheeded) // an error ends the session, so the next call has it too
	}
	return next, s.send(f.positions(changed), confirm)
}

// recordOf gives what to send for a write; no key means nothing.
func (f *feed) recordOf(w *Write) (state.Record, error) {
	if !w.onDisk {
		return w.record, nil
	}
	r, readable, err := f.t.get(w.record.Key)
	if readable || err != nil {
		return r, err
	}
	f.t.change(func() {
		if w.number >= f.t.mu.backlog.first {
			w.err = errReplication("the owner cannot read it back", nil)
		}
	})
	return state.Record{}, nil
}

func (f *feed) positions(of state.Selection) frame {
	p := frame{kind: kindPositions, stamp: state.Stamp{OwnerEpoch: f.t.number, Revision: f.t.sequence.Add(1)}}
	if p.records = f.t.store.Excerpt(f.t.domain, of); of.All {
		p.kind = kindAllPositions
	}
	return p
}

// fill makes the copy of the replica equal to ours, whatever it held, and has that committed.
func (f *feed) fill(s *session) error {
	err := f.t.compare(s, func(found []difference) (err error) {
		for len(found) > 0 && err == nil {
			found, err = f.overwrite(s, found)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, k := range []kind{kindPut, kindFilled} { // the answer to the first says that all before it is durable
		if _, err := s.ask(frame{kind: k}); err != nil {
			return err
		}
	}
	if err := f.t.promise(s.ctx); err != nil { // never to acknowledge without this replica while the schedule has it
		return err
	}
	insist(s.ctx, f.t.log, "that a replica is complete is not committed yet", func() error {
		d := f.t.committed()
		if !slices.Contains(d.Ownership.Replicas, f.replica) {
			return nil
		}
		return f.t.copies.config.Complete(s.ctx, d, f.replica)
	})
	return nil
}

// overwrite sends our records for as many of the differences as fit a frame.
func (f *feed) overwrite(s *session, found []difference) (rest []difference, _ error) {
	f.order.take()
	defer f.order.pass()
	put := frame{kind: kindPut}
	for bytes := 0; len(found) > 0 && bytes < frameBytes; found = found[1:] {
		r, readable, err := f.t.get(found[0].key)
		if err != nil {
			return nil, err
		}
		if readable {
			put.records, bytes = append(put.records, r), bytes+sizeOf(r)
		}
	}
	return found, s.send(put, unheeded)
}
