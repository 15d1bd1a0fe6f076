// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"fmt"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/state"
)

// serve is the other end of a session.
func (c *Copies) serve(ctx context.Context, from peer.Caller, s peer.Stream) {
	greeting, err := readFrame(s)
	if err != nil {
		return
	}
	if c.reach(ctx, ident.Domain(greeting.name()), ident.Revision(max(greeting.stamp.OwnerEpoch, greeting.stamp.Revision))) != nil {
		return
	}
	ended, err := c.admit(from.Node, greeting, s)
	if err != nil {
		_ = refusal(err).writeTo(newWriter(s))
		return
	}
	<-ended
}

// admit gives a stream the next turn at a copy, if the state that this node has applied says so. It ends the stream before it, which its owner
// has given up.
func (c *Copies) admit(from ident.Node, greeting frame, s peer.Stream) (ended <-chan struct{}, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.mu.domains[ident.Domain(greeting.name())]
	switch {
	case c.ctx.Err() != nil:
		return nil, fmt.Errorf("%s is stopping", c.config.Node)
	case h == nil || h.role.part == owning || h.role.owner != from || uint64(h.role.tenure) != greeting.stamp.OwnerEpoch:
		return nil, fmt.Errorf("%s knows a later owner", c.config.Node)
	case greeting.kind != kindBorrow && (h.role.part != following || uint64(h.role.since) != greeting.stamp.Revision):
		return nil, fmt.Errorf("%s is not that replica any more", c.config.Node)
	}
	ctx := h.interruptLocked()
	return h.enqueueLocked(ctx, func() { h.obey(ctx, s, greeting.kind == kindFeed) }), nil
}

// answer waits until what a frame asked for is done.
type answer func() (frame, error)

// obey begins what frames ask for in their order, and answers each when it is durable. Several are under way, so that they share synchronizations.
func (h *holding) obey(ctx context.Context, s peer.Stream, writable bool) {
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	answers := make(chan answer, inFlight)
	var replier, unanswered sync.WaitGroup
	defer replier.Wait()
	defer close(answers)
	replier.Go(func() { reply(s, answers, unanswered.Done) })
	unanswered.Add(1)
	answers <- func() (frame, error) {
		mark, err := h.marked(), h.promise(ctx)
		if mark.Filled {
			return frame{kind: kindFilled, stamp: mark.Positions}, err
		}
		return frame{kind: kindDone, stamp: mark.Positions}, err
	}
	for {
		f, err := readFrame(s)
		if err != nil || ctx.Err() != nil {
			return
		}
		unanswered.Add(1)
		answers <- h.begin(f, writable)
		if sizeOf(f.records...) > len(buffer{}) {
			unanswered.Wait() // one large state at a time is in memory
		}
	}
}

// reply waits for every answer, and writes them up to the first refusal.
func reply(s peer.Stream, answers <-chan answer, done func()) {
	w, open := newWriter(s), true
	for wait := range answers {
		f, err := wait()
		if err != nil {
			f = refusal(err)
		}
		open = open && f.writeTo(w) == nil && err == nil
		done()
	}
}

func (h *holding) begin(f frame, writable bool) answer {
	durable := func(t state.Ticket) answer {
		return func() (frame, error) { return frame{kind: kindDone}, t.Wait(context.Background()) }
	}
	switch {
	case writable && f.kind == kindPut:
		wait := h.put(f.records)
		return func() (frame, error) {
			defer f.release()
			return frame{kind: kindDone}, wait()
		}
	case writable && (f.kind == kindPositions || f.kind == kindAllPositions):
		return durable(h.remark(f.records, f.kind == kindAllPositions, func(m *state.Mark) { m.Positions = f.stamp }))
	case writable && f.kind == kindFilled:
		return durable(h.remark(nil, false, func(m *state.Mark) { m.Filled = true }))
	default:
		return func() (frame, error) {
			records, err := h.lookUp(f)
			return frame{kind: kindDone, records: records}, err
		}
	}
}

func (h *holding) lookUp(f frame) (records []state.Record, _ error) {
	switch f.kind {
	case kindList:
		return h.store.ListRecords(h.domain, f.name())
	case kindGetPositions:
		return h.store.Excerpt(h.domain, state.Selection{All: true}), nil
	case kindGet:
		for i, bytes := 0, 0; i < len(f.records) && bytes < frameBytes; i++ {
			if p, ok := f.records[i].StateKey(); !ok || p.Domain != h.domain {
				return nil, errMalformed()
			}
			r, _, err := h.get(f.records[i].Key)
			if err != nil {
				return nil, err
			}
			records, bytes = append(records, r), bytes+sizeOf(r)
		}
		return records, nil
	default:
		return nil, errMalformed()
	}
}
