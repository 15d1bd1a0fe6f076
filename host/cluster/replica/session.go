// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/state"
)

// inFlight is how many frames of a session may wait for their answers. What comes meanwhile gathers, and shares a frame and a synchronization.
const inFlight = 6

// turn is a lock that is held while waiting for the network or the disk, and passes in the order of arrival. Its capacity is 1.
type turn chan struct{}

func (t turn) take() { t <- struct{}{} }
func (t turn) pass() { <-t }

// session is the owner's end of a stream. Its first error ends it, and is the cause of ctx.
type session struct {
	ctx      context.Context
	fail     context.CancelCauseFunc
	stream   peer.Stream
	patience time.Duration // of ask; 0 is endless
	welcome  frame
	work     sync.WaitGroup
	expected chan func(frame)

	writing turn
	writer  *bufio.Writer
}

// dial greets a node, which has some time to answer. The caller closes the session.
func (t *Primary) dial(ctx context.Context, node ident.Node, greeting kind, since ident.Revision, patience time.Duration) (*session, error) {
	s := &session{expected: make(chan func(frame), inFlight), writing: make(turn, 1)}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	defer osclock.AfterFunc(patience, func() { s.fail(errors.New("no answer from " + node.String())) }).Stop()
	var err error
	if s.stream, err = t.copies.config.Network.Open(s.ctx, node, operation); err != nil {
		s.fail(err)
		return nil, err
	}
	s.writer = newWriter(s.stream)
	s.work.Go(func() { s.fail(s.listen()) })
	if s.welcome, err = s.ask(named(greeting, state.Stamp{OwnerEpoch: t.number, Revision: uint64(since)}, []byte(t.domain))); err != nil {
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

func (s *session) listen() error {
	for {
		answer, err := readFrame(s.stream)
		if err != nil {
			return err
		}
		if answer.kind == kindRefused {
			return errors.New(string(answer.name()))
		}
		select {
		case then := <-s.expected:
			then(answer)
		default:
			return errMalformed()
		}
	}
}

// send writes a frame. then gets the answer, unless the session ends first; it must not block.
func (s *session) send(f frame, then func(frame)) error {
	s.writing.take()
	defer s.writing.pass()
	select {
	case s.expected <- then:
		if err := f.writeTo(s.writer); err != nil {
			s.fail(err)
		}
	case <-s.ctx.Done():
	}
	return context.Cause(s.ctx)
}

func unheeded(frame) {}

// ask waits for the answer, and so for all before it.
func (s *session) ask(f frame) (frame, error) {
	if s.patience > 0 {
		defer osclock.AfterFunc(s.patience, func() { s.fail(errors.New("the copy has stopped answering")) }).Stop()
	}
	answer := make(chan frame, 1)
	_ = s.send(f, func(a frame) { answer <- a })
	select {
	case a := <-answer:
		return a, nil
	case <-s.ctx.Done():
		return frame{}, context.Cause(s.ctx)
	}
}

// difference is a key that two copies do not have alike. A stamp is zero where it is missing.
type difference struct {
	key          []byte
	ours, theirs state.Stamp
}

// listing walks the keys of a copy, a page at a time.
type listing struct {
	more  func(behind []byte) ([]state.Record, error)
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

// mendAtOnce is how many differences compare holds.
const mendAtOnce = 1024

// compare walks our copy beside that of a session and hands the differences to mend, which may change both copies at those keys.
func (h *holding) compare(s *session, mend func([]difference) error) error {
	ours := listing{more: func(behind []byte) ([]state.Record, error) { return h.store.ListRecords(h.domain, behind) }}
	theirs := listing{more: func(behind []byte) ([]state.Record, error) {
		page, err := s.ask(named(kindList, state.Stamp{}, behind))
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
			return mend(found)
		case theirs.ended || !ours.ended && bytes.Compare(ours.page[0].Key, theirs.page[0].Key) < 0:
			d.key, d.ours = ours.pop()
		case ours.ended || !bytes.Equal(ours.page[0].Key, theirs.page[0].Key):
			d.key, d.theirs = theirs.pop()
			d.key = bytes.Clone(d.key) // or it would keep its whole page
		default:
			_, d.theirs = theirs.pop()
			d.key, d.ours = ours.pop()
		}
		if d.ours != d.theirs {
			found = append(found, d)
		}
		if len(found) == mendAtOnce {
			if err := mend(found); err != nil {
				return err
			}
			found = found[:0]
		}
	}
}
