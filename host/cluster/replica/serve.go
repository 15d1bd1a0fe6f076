// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"context"
	"fmt"
	"sync"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/state"
)

// serve handles a stream from an owner. It first applies every revision that the hello names.
func (c *Copies) serve(ctx context.Context, from peer.Caller, s peer.Stream) {
	m, err := readHello(s)
	if err != nil {
		return
	}
	if c.awaitRevision(ctx, m.shard, max(m.epoch, m.since, m.layout)) != nil {
		return
	}
	ended, err := c.admit(from.Node, m, s)
	if err != nil {
		_ = rejection(err).writeTo(newWriter(s))
		return
	}
	<-ended
}

// admit queues a stream as the next job on its copy, if the sender is the current owner. It cancels
// the previous stream, which the owner has abandoned.
func (c *Copies) admit(from ident.Node, m hello, s peer.Stream) (ended <-chan struct{}, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sc := c.mu.shards[m.shard]
	switch {
	case c.ctx.Err() != nil:
		return nil, fmt.Errorf("%s is stopping", c.config.Node)
	case sc == nil || sc.role.kind == roleOwner || sc.role.owner != from || sc.role.epoch != m.epoch:
		return nil, fmt.Errorf("%s knows a later owner", c.config.Node)
	case sc.role.layout != m.layout:
		return nil, fmt.Errorf("%s knows a later division of the domain into shards", c.config.Node)
	case m.kind != kindPull && (sc.role.kind != roleReplica || sc.role.since != m.since):
		return nil, fmt.Errorf("%s is no longer assigned as this replica", c.config.Node)
	}
	ctx := sc.interruptLocked()
	return sc.enqueueLocked(ctx, func() { sc.serveStream(ctx, s, m.kind == kindFeed) }), nil
}

// A response blocks until a request has been executed, and returns its reply.
type response func() (frame, error)

// serveStream starts requests in arrival order, while a second goroutine replies to each once it is
// durable. Several requests are in flight, so they share fsyncs.
func (sc *shardCopy) serveStream(ctx context.Context, s peer.Stream, writable bool) {
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	responses := make(chan response, maxInFlight)
	copier := keyedCopier{sc: sc}
	defer copier.close()
	var replier, pending sync.WaitGroup
	defer replier.Wait()
	defer close(responses)
	replier.Go(func() { sc.copies.reply(s, responses, pending.Done) })
	pending.Add(1)
	responses <- func() (frame, error) {
		mark, err := sc.currentMark(), sc.persistRevision(context.Background())
		reply := frame{kind: kindDone, stamp: mark.Positions, records: sc.heads().records()}
		if mark.Filled {
			reply.kind = kindFilled
		}
		return reply, err
	}
	for {
		f, err := readFrame(s)
		if err != nil || ctx.Err() != nil {
			return
		}
		pending.Add(1)
		if f.kind.writesKeyed() && writable || f.kind == kindGetKeyed {
			responses <- copier.begin(f)
		} else {
			responses <- sc.begin(f, writable)
		}
		if sizeOf(f.records...) > len(buffer{}) {
			pending.Wait() // keep only one large state in memory
		}
	}
}

// reply writes the replies up to the first rejection. It still waits for the rest, because the next
// job on the copy must not start while a write is in flight.
func (c *Copies) reply(s peer.Stream, responses <-chan response, done func()) {
	w, open := newWriter(s), true
	for wait := range responses {
		f, err := c.awaitStore(wait)
		if err != nil {
			f = rejection(err)
		}
		open = open && f.writeTo(w) == nil && err == nil
		done()
	}
}

func (sc *shardCopy) begin(f frame, writable bool) response {
	durable := func(t state.Ticket) response {
		return func() (frame, error) { return frame{kind: kindDone}, t.Wait(context.Background()) }
	}
	switch {
	case writable && f.kind == kindPut:
		wait := sc.put(f.records)
		return func() (frame, error) {
			defer f.release()
			return frame{kind: kindDone}, wait()
		}
	case writable && (f.kind == kindPositions || f.kind == kindAllPositions):
		return durable(sc.updateMark(f.records, f.kind == kindAllPositions, func(m *state.Mark) { m.Positions = f.stamp }))
	case writable && f.kind == kindFilled:
		return durable(sc.updateMark(nil, false, func(m *state.Mark) { m.Filled = true }))
	default:
		return func() (frame, error) {
			records, err := sc.lookUp(f)
			return frame{kind: kindDone, records: records}, err
		}
	}
}

func (sc *shardCopy) lookUp(f frame) (records []state.Record, _ error) {
	switch f.kind {
	case kindList:
		return sc.store.ListRecords(*sc.scope.Load(), f.name())
	case kindGetPositions:
		return sc.store.Excerpt(*sc.scope.Load(), state.Selection{All: true}), nil
	case kindGet:
		for i, bytes := 0, 0; i < len(f.records) && bytes < frameBytes; i++ {
			if !sc.scope.Load().ContainsRecord(f.records[i]) {
				return nil, errMalformed()
			}
			r, _, err := sc.get(f.records[i].Key)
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
