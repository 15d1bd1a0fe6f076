// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/connector"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// session is what sources and sinks have in common: the mailbox, the current link and channel, and the backoff between attempts to open.
// Its fields below `owned` belong to the run goroutine of the session.
type session struct {
	p    *process
	self attached // the session as its process knows it
	box  *mailbox[note]
	done chan struct{}
	life context.Context // ends when Close is called: cuts an open call short
	end  context.CancelFunc

	emitting sync.Mutex // held during callbacks; Close takes it to be sure that none follows
	silent   bool

	retrying func(delay time.Duration) // called by retry unless nil; set before run

	renewal  renewal
	closeErr error // read after done

	// owned
	link    *link
	channel uint32 // 0: not open
	epoch   uint64
	alarm   *osclock.Alarm
	armed   bool
	delay   time.Duration
	// stableAt is when the last channel will have been open for stableAfter. retry clears it.
	stableAt *osclock.Deadline
}

// note is one message to a session. The mailbox is bounded by the source's credit, one attempt of a sink, and the calls of its user.
type note struct {
	kind     noteKind
	link     *link
	reason   string
	err      error // noteDown: the start failed
	frame    frame
	credit   wire.Credit
	epoch    uint64
	position []byte
	attempt  uint64
	tokens   []byte // noteCommit: the body of the frame
	batches  []arrow.RecordBatch
	control  *pluginv1.Control
}

type noteKind uint8

const (
	noteUp noteKind = iota
	noteDown
	noteEnded
	noteFrame
	noteGrant
	noteAck
	noteReject
	noteControl
	notePublish
	noteClose
)

func (s *session) init(p *process, self attached, lease *connector.Lease) {
	s.renewal.lease = lease
	s.p, s.self, s.box, s.done, s.alarm = p, self, newMailbox[note](), make(chan struct{}), osclock.NewAlarm(time.Hour)
	s.alarm.Stop()
	s.life, s.end = context.WithCancel(context.Background())
}

func (s *session) up(l *link) { s.box.put(note{kind: noteUp, link: l}) }
func (s *session) down(l *link, reason string, notStarted error) {
	s.box.put(note{kind: noteDown, link: l, reason: reason, err: notStarted})
}
func (s *session) ended() { s.box.put(note{kind: noteEnded}) }

func (s *session) deliver(f frame) {
	if !s.box.put(note{kind: noteFrame, frame: f}) {
		f.release()
	}
}

// emit calls back unless Close returned.
func (s *session) emit(call func()) {
	s.emitting.Lock()
	defer s.emitting.Unlock()
	if !s.silent {
		call()
	}
}

// established records an open channel. That does not reset the backoff, because many connectors open
// without error and fail at their first request. Progress resets it, and so does staying open.
func (s *session) established(channel uint32) {
	s.channel, s.stableAt = channel, new(osclock.After(stableAfter))
}

// retry arms the next attempt to open.
func (s *session) retry() {
	if s.stableAt != nil && s.stableAt.Left() <= 0 {
		s.delay = 0
	}
	s.stableAt = nil
	backoff := osclock.Backoff{Min: firstBackoff, Max: lastBackoff, Delay: s.delay}
	s.alarm.Reset(backoff.Next())
	s.delay = backoff.Delay
	s.armed = true
	if s.retrying != nil {
		s.emit(func() { s.retrying(s.delay) })
	}
}

// loop serves the mailbox until handle ends it. Until then it hears of its process, also while Close waits for an answer of it.
// late is called when the alarm fires while the channel is open.
func (s *session) loop(handle func(note) (ended bool), open func() (ended bool), late func()) {
	defer close(s.done)
	stop := s.renewal.start()
	defer stop()
	defer s.p.detach(s.self)
	defer s.alarm.Stop()
	var spare []note
	for {
		select {
		case <-s.box.notice:
			batch := s.box.take(spare)
			for i, n := range batch {
				if handle(n) {
					s.discard(batch[i+1:])
					s.discard(s.box.close())
					return
				}
			}
			spare = batch
		case <-s.alarm.C():
			if s.armed {
				s.armed = false
				if s.channel != 0 {
					late()
				} else if s.link != nil && open() {
					s.discard(s.box.close())
					return
				}
			}
		}
	}
}

func (s *session) discard(rest []note) {
	for _, n := range rest {
		n.frame.release()
		releaseAll(n.batches)
	}
}

// closeChannel lets the connector go of the source or sink; errors end with the incarnation anyway. Its patience is its own, not that of who
// closes: a connector that is not told would keep what a successor wants to open.
func (s *session) closeChannel(ctx context.Context) error {
	if s.link == nil || s.channel == 0 {
		return nil
	}
	l, channel := s.link, s.channel
	s.channel = 0
	return l.closeChannel(ctx, channel)
}

// closeViolated closes the channel after a violation of the protocol, and returns the reason to report. A
// connector that does not close it in time is killed.
func (s *session) closeViolated(subject ident.Ref, violation error) (reason string) {
	s.p.log.Error("closing a channel that violates the data protocol", "operator", subject.String(), "reason", violation)
	ctx, cancel := osclock.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if err := s.closeChannel(ctx); err != nil && ctx.Err() != nil {
		s.link.cut(fmt.Sprintf("%s broke the data protocol and did not close within %v", subject, callTimeout))
	}
	return "connector " + s.p.kind + " broke the data protocol: " + violation.Error()
}

// shut is Close of both kinds of session.
func (s *session) shut(ctx context.Context) error {
	s.leave()
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	s.hush()
	select {
	case <-s.done:
		return s.closeErr
	default:
		return context.Cause(ctx)
	}
}

// leave asks the run goroutine to close the channel and to end.
func (s *session) leave() {
	s.end()
	s.box.put(note{kind: noteClose})
}

// hush returns once no further callback can come.
func (s *session) hush() {
	s.emitting.Lock()
	defer s.emitting.Unlock()
	s.silent = true
}
