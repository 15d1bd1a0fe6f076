// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/node/connector"
	"github.com/nervix-go/nervix/host/osclock"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// publishTimeout is how long a sink may be silent about an attempt before its process is taken for hung.
const publishTimeout = 60 * time.Second

// sinkSession is one open sink of the graph over all incarnations of its connector.
type sinkSession struct {
	session
	plan   connector.SinkPlan
	events connector.SinkEvents

	// draining ends when Close returns.
	draining     context.Context
	stopDraining context.CancelFunc

	// owned by run
	told    connector.SinkStatus
	body    sinkBody
	pending bool // an attempt is under way
	attempt uint64
	first   uint64
	last    uint64
	closing bool
}

func newSinkSession(p *process, plan connector.SinkPlan, events connector.SinkEvents) *sinkSession {
	s := &sinkSession{plan: plan, events: events, body: sinkBody{lines: p.kind.Descriptor.Sink.Lines}}
	s.init(p, s, plan.Lease)
	s.draining, s.stopDraining = context.WithCancel(context.Background())
	return s
}

// Publish implements connector.SinkSession.
func (s *sinkSession) Publish(attempt uint64, batches ...arrow.RecordBatch) {
	for _, b := range batches {
		b.Retain()
	}
	if !s.box.put(note{kind: notePublish, attempt: attempt, batches: batches}) {
		releaseAll(batches)
	}
}

// Close implements connector.SinkSession: an attempt under way is answered first, as long as ctx lasts. It must not be called from an
// event.
func (s *sinkSession) Close(ctx context.Context) error {
	defer s.stopDraining()
	return s.shut(ctx)
}

func (s *sinkSession) run() { s.loop(s.handle, s.open, s.late) }

// late takes a process for hung whose sink does not answer.
func (s *sinkSession) late() {
	if s.pending {
		s.link.cut(fmt.Sprintf("%s: no response to a write within %v", s.plan.Emitter, publishTimeout))
	}
}

func (s *sinkSession) tell(state connector.State, detail string) {
	now := connector.SinkStatus{State: state, Epoch: s.epoch, Detail: detail}
	if now == s.told {
		return
	}
	s.told = now
	s.emit(func() { s.events.SinkState(now) })
}

func (s *sinkSession) handle(n note) (ended bool) {
	switch n.kind {
	case noteUp:
		if s.link != n.link {
			s.link, s.channel, s.delay = n.link, 0, 0
			return s.open()
		}
	case noteDown:
		if n.link == s.link || s.link == nil {
			s.lose("connector " + s.plan.Kind + ": " + n.reason)
			s.link = nil
			return s.closing
		}
	case noteFrame:
		return s.receive(n.frame)
	case notePublish:
		s.publish(n.attempt, n.batches)
		releaseAll(n.batches)
	case noteClose:
		s.closing = true
		return !s.pending && s.closeSink()
	}
	return false
}

// closeSink lets the sink drain for as long as Close waits, and for at least callTimeout: the
// request must reach the connector even if Close has timed out, or the destination stays locked.
func (s *sinkSession) closeSink() (ended bool) {
	if s.link == nil || s.channel == 0 {
		return true
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer osclock.AfterFunc(callTimeout, func() { context.AfterFunc(s.draining, cancel) }).Stop()
	var ifGone error
	if s.plan.Client["command"] != "" { // a command dies with its connector; other sinks have nothing left to lose
		ifGone = errors.New("the connector ended before its command; rows that the command had read may be lost")
	}
	s.closeErr = s.link.awaitClose(ctx, s.channel, ifGone)
	s.channel = 0
	return true
}

func (s *sinkSession) lose(reason string) {
	s.channel, s.pending, s.armed = 0, false, false
	s.tell(connector.Lost, reason)
}

// giveUp closes the channel, if there is one, and opens another later.
func (s *sinkSession) giveUp(reason string) {
	_ = s.closeChannel(context.Background())
	s.lose(reason)
	s.retry()
}

// open makes an attempt in the current incarnation. No refusal is final.
func (s *sinkSession) open() (ended bool) {
	if s.plan.Lease.Lapsed() {
		s.giveUp(leaseEnded)
		return false
	}
	if why := s.p.forbidden(s.plan.Client, s.plan.Options); why != "" {
		s.tell(connector.Failed, why)
		s.retry()
		return false
	}
	ctx, cancel := osclock.WithTimeout(s.life, callTimeout)
	defer cancel()
	l := s.link
	channel := l.open(&inbound{deliver: s.deliver})
	reply, err := l.control.OpenSink(ctx, &pluginv1.OpenSinkRequest{Channel: channel, Client: s.plan.Client, Options: s.plan.Options, Lease: s.leaseFor(channel)})
	s.renewal.repeat()
	switch {
	case s.life.Err() != nil:
		s.channel = channel
	case err != nil:
		_ = l.closeChannel(s.life, channel)
		s.lose("connector " + s.plan.Kind + ": " + whyNot(err))
		s.retry()
	case reply.GetRefusal() != nil:
		l.forget(channel)
		state := connector.Lost
		if reply.GetRefusal().GetDefinitive() {
			state = connector.Failed
		}
		s.tell(state, reply.GetRefusal().GetMessage())
		s.retry()
	default:
		s.channel, s.delay = channel, 0
		s.epoch++
		m, err := arrowipc.SchemaMessage(wire.SinkSchema)
		if err == nil {
			err = l.conn.Write(wire.Header{Kind: wire.KindSchema, Channel: channel}, m)
		}
		if err != nil {
			s.lose("connector " + s.plan.Kind + ": " + err.Error())
			return false
		}
		s.tell(connector.Open, "")
	}
	return false
}

func (s *sinkSession) refuse(attempt uint64, err error) {
	s.emit(func() { s.events.SinkAnswered(attempt, nil, err) })
}

func (s *sinkSession) publish(attempt uint64, batches []arrow.RecordBatch) {
	if s.channel == 0 || s.pending {
		s.refuse(attempt, fault.New(fault.PluginExited, "supervise.Publish", s.plan.Emitter, "the sink is not open", nil))
		return
	}
	bytes, err := s.body.measure(batches)
	if err != nil {
		s.refuse(attempt, fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter, "the batch is empty or has the wrong schema", err))
		return
	}
	ids, size := s.body.ids, s.body.front()+bytes
	if size > s.p.maxBody && len(ids) == 1 { // no attempt will ever take it, and the payloads behind it want to go on
		id := ids[0]
		answer := connector.SinkAnswer{FirstID: id, LastID: id, Rejected: fmt.Sprintf("the payload is too long for a connector: %d bytes in all, the limit is %d", size, s.p.maxBody)}
		s.emit(func() { s.events.SinkAnswered(attempt, []connector.SinkAnswer{answer}, nil) })
		return
	}
	if size > s.p.maxBody {
		err = fmt.Errorf("the batch has %d bytes, the limit is %d", size, s.p.maxBody)
		s.refuse(attempt, fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter, "", err))
		return
	}
	if s.plan.Lease.Lapsed() {
		s.giveUp(leaseEnded)
		return
	}
	s.pending, s.attempt, s.first, s.last = true, attempt, ids[0], ids[len(ids)-1]
	s.alarm.Reset(publishTimeout)
	s.armed = true
	if err := s.body.write(s.link.conn, wire.Header{Kind: wire.KindBatch, Channel: s.channel, Arg: attempt}, batches, bytes); err != nil {
		s.lose("connector " + s.plan.Kind + ": " + err.Error())
	}
}

// receive takes one frame of the current channel.
func (s *sinkSession) receive(f frame) (ended bool) {
	defer f.release()
	if f.link != s.link || f.h.Channel != s.channel || s.channel == 0 {
		return false
	}
	switch f.h.Kind {
	case wire.KindAnswer:
		return s.answered(f)
	case wire.KindFailed:
		s.giveUp(bodyText(f))
		return s.closing
	default:
		s.violated(fmt.Errorf("a frame of kind %d", f.h.Kind))
	}
	return false
}

func (s *sinkSession) answered(f frame) (ended bool) {
	var a wire.Answers
	var err error
	if f.body != nil {
		a, err = wire.ParseAnswers(f.body.Bytes())
	}
	switch {
	case !s.pending || f.h.Arg != s.attempt || f.body == nil:
		err = fmt.Errorf("a response to attempt %d, which is not in progress", f.h.Arg)
	case err == nil:
		err = a.Within(s.first, s.last)
	}
	if err != nil {
		// An answer for something that was not offered, or two, fails the attempt.
		if s.pending {
			s.pending = false
			s.refuse(s.attempt, fault.New(fault.PluginViolation, "supervise.Publish", s.plan.Emitter, "", err))
		}
		s.violated(err)
		return false
	}
	s.pending, s.armed = false, false
	s.alarm.Stop()
	answers := make([]connector.SinkAnswer, len(a.List))
	for i, one := range a.List {
		answers[i] = connector.SinkAnswer{FirstID: one.First, LastID: one.Last, Rejected: one.Rejected}
	}
	var failure error
	if a.Failure != "" {
		failure = &AttemptFailure{Err: fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter, a.Failure, nil), Delay: a.RetryAfter, Definitive: a.Definitive}
	}
	attempt := s.attempt
	s.emit(func() { s.events.SinkAnswered(attempt, answers, failure) })
	return s.closing && s.closeSink()
}

func (s *sinkSession) violated(err error) {
	s.link.cut(fmt.Sprintf("%s: %v", s.plan.Emitter, err))
	s.lose("connector " + s.plan.Kind + " broke the data protocol: " + err.Error())
}

// AttemptFailure is the failure of an attempt as the sink told it.
type AttemptFailure struct {
	Err error
	// Delay is the pause the destination asked for.
	Delay time.Duration
	// Definitive says that the sink does not expect a retry to help.
	Definitive bool
}

// Error is the sink's text.
func (a *AttemptFailure) Error() string { return a.Err.Error() }

// Unwrap returns the fault.
func (a *AttemptFailure) Unwrap() error { return a.Err }

// RetryAfter is the least pause before the next attempt.
func (a *AttemptFailure) RetryAfter() time.Duration { return a.Delay }
