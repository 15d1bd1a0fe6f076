// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/storage/state"
)

// maxInFlight bounds the frames of a session that await replies. Writes that arrive meanwhile
// accumulate, and share a frame and an fsync.
const maxInFlight = 6

// session is the owner's end of a stream. The first error ends it and becomes the cause of ctx.
type session struct {
	ctx        context.Context
	fail       context.CancelCauseFunc
	stream     peer.Stream
	timeout    time.Duration // for roundTrip; 0 means none
	helloReply frame
	// outdated reports whether the layout has changed since the hello.
	outdated func() bool
	work     sync.WaitGroup
	expected chan func(frame)

	writing fifo.Mutex
	writer  *bufio.Writer
}

// dial opens a stream and exchanges the hello within timeout. The caller closes the session.
func (p *Primary) dial(
	ctx context.Context, node ident.Node, k kind, since ident.Revision, timeout time.Duration,
) (*session, error) {
	s := &session{expected: make(chan func(frame), maxInFlight)}
	scope := p.scope.Load()
	s.outdated = func() bool { return p.scope.Load() != scope }
	s.ctx, s.fail = context.WithCancelCause(ctx)
	defer osclock.AfterFunc(timeout, func() { s.fail(errors.New("no response from " + node.String())) }).Stop()
	var err error
	if s.stream, err = p.copies.config.Network.Open(s.ctx, node, operation); err != nil {
		s.fail(err)
		return nil, err
	}
	s.writer = newWriter(s.stream)
	s.work.Go(func() { s.fail(s.readReplies()) })
	first := hello{kind: k, shard: p.id, epoch: ident.Revision(p.epoch), since: since, layout: p.committed().layout}
	if s.helloReply, err = s.roundTrip(first.frame()); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *session) close() {
	s.fail(nil)
	_ = s.stream.Close()
	s.work.Wait()
}

func (s *session) readReplies() error {
	for {
		reply, err := readFrame(s.stream)
		if err != nil {
			return err
		}
		if reply.kind == kindRejected {
			return errors.New(string(reply.name()))
		}
		select {
		case then := <-s.expected:
			then(reply)
		default:
			return errMalformed()
		}
	}
}

// send writes a frame. then receives the reply unless the session ends first, and must not block.
func (s *session) send(f frame, then func(frame)) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.outdated() { // the frame may describe other operators than the receiver would replace with it
		s.fail(errors.New("the division of the domain into shards has changed"))
		return context.Cause(s.ctx)
	}
	select {
	case s.expected <- then:
		if err := f.writeTo(s.writer); err != nil {
			s.fail(err)
		}
	case <-s.ctx.Done():
	}
	return context.Cause(s.ctx)
}

func ignoreReply(frame) {}

// roundTrip sends a frame and waits for its reply, which follows the replies to all earlier frames.
func (s *session) roundTrip(f frame) (frame, error) {
	if s.timeout > 0 {
		defer osclock.AfterFunc(s.timeout, func() { s.fail(errors.New("the request timed out")) }).Stop()
	}
	reply := make(chan frame, 1)
	_ = s.send(f, func(a frame) { reply <- a })
	select {
	case a := <-reply:
		return a, nil
	case <-s.ctx.Done():
		return frame{}, context.Cause(s.ctx)
	}
}

// difference is a key whose stamps differ between two copies. A missing record has the zero stamp.
type difference struct {
	key          []byte
	ours, theirs state.Stamp
}

// listing iterates over the keys of a copy, one page at a time.
type listing struct {
	more  func(last []byte) ([]state.Record, error)
	page  []state.Record
	last  []byte
	ended bool
}

func (l *listing) refill() (err error) {
	if len(l.page) == 0 && !l.ended {
		l.page, err = l.more(l.last)
		l.ended = len(l.page) == 0
	}
	return err
}

func (l *listing) pop() ([]byte, state.Stamp) {
	r := l.page[0]
	l.page, l.last = l.page[1:], r.Key
	return r.Key, r.Stamp
}

// repairBatchSize bounds the differences that compare holds in memory.
const repairBatchSize = 1024

// compare merges the listings of the local and the remote copy and passes the differences to
// repair, which may change those keys in either copy.
func (sc *shardCopy) compare(s *session, repair func([]difference) error) error {
	ours := listing{more: func(last []byte) ([]state.Record, error) { return sc.store.ListRecords(*sc.scope.Load(), last) }}
	theirs := listing{more: func(last []byte) ([]state.Record, error) {
		page, err := s.roundTrip(named(kindList, state.Stamp{}, last))
		return page.records, err
	}}
	var found []difference
	for {
		if err := errors.Join(ours.refill(), theirs.refill()); err != nil {
			return err
		}
		var d difference
		switch {
		case ours.ended && theirs.ended:
			return repair(found)
		case theirs.ended || !ours.ended && bytes.Compare(ours.page[0].Key, theirs.page[0].Key) < 0:
			d.key, d.ours = ours.pop()
		case ours.ended || !bytes.Equal(ours.page[0].Key, theirs.page[0].Key):
			d.key, d.theirs = theirs.pop()
			d.key = bytes.Clone(d.key) // do not retain the whole page
		default:
			_, d.theirs = theirs.pop()
			d.key, d.ours = ours.pop()
		}
		if d.ours != d.theirs {
			found = append(found, d)
		}
		if len(found) == repairBatchSize {
			if err := repair(found); err != nil {
				return err
			}
			found = found[:0]
		}
	}
}
