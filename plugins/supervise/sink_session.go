// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// attemptTimeout is how long an attempt may take before it is cancelled, unless the emitter or its
// client sets a longer timeout. cancelGrace is how long the sink then has to return before its
// process, which the emitters of its domain share, is killed.
const attemptTimeout, cancelGrace = 60 * time.Second, 15 * time.Second

// anyEpoch marks an attempt that is not bound to an epoch. Epochs count from 1.
const anyEpoch = 0

// The notes that only sinks receive.
const (
	noteCommit noteKind = 128 + iota
	noteAbandon
)

// sinkSession is one open sink of the graph over all incarnations of its connector.
type sinkSession struct {
	session
	plan   connector.SinkPlan
	events connector.SinkEvents

	// draining ends when Close returns.
	draining     context.Context
	stopDraining context.CancelFunc

	timeout time.Duration // of an attempt

	// owned by run
	told      connector.SinkStatus
	body      sinkBody
	stages    bool   // the open sink is an sdk.Stager
	token     string // stored by the sink when it was opened
	pending   bool   // an attempt is in flight
	commit    bool   // that attempt is a commit
	cancelled bool   // that attempt was cancelled
	attempt   uint64
	first     uint64
	last      uint64
	closing   bool
	missing   bool     // as connector.SinkStatus.MissingTarget
	hasRows   bool     // as connector.SinkStatus.TargetHasRows
	isEmpty   bool     // as connector.SinkStatus.TargetIsEmpty
	warnings  []string // as last reported to events
}

// newSinkSession returns a session that is not attached yet. client is plan.Client with its defaults.
func newSinkSession(
	p *process, plan connector.SinkPlan, client map[string]string, events connector.SinkEvents,
) *sinkSession {
	s := &sinkSession{plan: plan, events: events, body: sinkBody{schema: plan.Schema()}, timeout: attemptTimeout}
	// The sink's own timeouts must expire first, because their errors name the cause.
	ms, _ := strconv.ParseInt(client[descriptor.TimeoutMS], 10, 32)
	if own := max(plan.AckTimeout, time.Duration(ms)*time.Millisecond); own > 0 {
		s.timeout = max(s.timeout, own, own+5*time.Second) // the sum may overflow
	}
	s.init(p, s, plan.Lease)
	s.draining, s.stopDraining = context.WithCancel(context.Background())
	return s
}

// Publish implements connector.SinkSession.
func (s *sinkSession) Publish(attempt uint64, batches ...arrow.RecordBatch) {
	s.Stage(anyEpoch, attempt, batches...)
}

// Stage implements connector.TokenSession.
func (s *sinkSession) Stage(epoch, attempt uint64, batches ...arrow.RecordBatch) {
	for _, b := range batches {
		b.Retain()
	}
	if !s.box.put(note{kind: notePublish, epoch: epoch, attempt: attempt, batches: batches}) {
		releaseAll(batches)
	}
}

// Commit implements connector.SinkCommitter.
func (s *sinkSession) Commit(attempt uint64) { s.box.put(note{kind: noteCommit, attempt: attempt}) }

// CommitToken implements connector.TokenSession.
func (s *sinkSession) CommitToken(epoch, attempt uint64, previous, next string) {
	s.box.put(note{kind: noteCommit, epoch: epoch, attempt: attempt, tokens: []byte(next + previous)})
}

// Close implements connector.SinkSession. It waits for the attempt in flight until ctx ends, and then
// cancels it. It must not be called from an event.
func (s *sinkSession) Close(ctx context.Context) error {
	defer s.stopDraining()
	defer s.box.put(note{kind: noteAbandon})
	return s.shut(ctx)
}

func (s *sinkSession) run() { s.loop(s.handle, s.open, s.late) }

// late handles the timeout of an attempt. It kills the process only if cancelling has not helped, or
// if the connector is too old to be told.
func (s *sinkSession) late() {
	if s.pending && !s.link.debugged && !s.cancel() {
		s.link.cut(fmt.Sprintf("%s: no response to a write within %v", s.plan.Emitter, s.timeout))
	}
}

// cancel asks the sink to abandon the attempt in flight, and reports whether it did so.
func (s *sinkSession) cancel() bool {
	if !s.pending || s.cancelled || !s.link.sinkControl {
		return false
	}
	s.cancelled, s.armed = true, true
	s.alarm.Reset(cancelGrace)
	// A broken connection is reported by noteDown.
	_ = s.link.conn.Write(wire.Header{Kind: wire.KindCancel, Channel: s.channel, Arg: s.attempt})
	return true
}

func (s *sinkSession) tell(state connector.State, detail string) {
	detail = s.p.secrets.Redact(detail)
	now := connector.SinkStatus{State: state, Epoch: s.epoch, Detail: detail, Stages: state == connector.Open && s.stages}
	now.MissingTarget = s.missing
	if state == connector.Open {
		now.Token = s.token
		now.TargetHasRows = s.hasRows
		now.TargetIsEmpty = s.isEmpty
	}
	if s.armed && state != connector.Open {
		now.Backoff = s.delay
	}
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
		if s.ready(n) {
			s.publish(n.attempt, n.batches)
		}
		releaseAll(n.batches)
	case noteCommit:
		if s.ready(n) && s.begin(n.attempt, true) {
			s.sent(s.link.conn.Write(wire.Header{Kind: wire.KindCommit, Channel: s.channel, Arg: n.attempt}, n.tokens))
		}
	case noteAbandon:
		s.cancel()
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
	// The build may have changed since the session began.
	client, options, err := sinkOptions(s.link.terms, &s.plan)
	why := s.p.forbidden(client, options)
	if err != nil {
		why = err.Error()
	}
	if why != "" {
		s.retry()
		s.tell(connector.Failed, why)
		return false
	}
	ctx, cancel := s.link.callContext(s.life)
	defer cancel()
	l := s.link
	s.body.lines = l.terms.Sink.Lines && s.body.plain()
	channel := l.open(&inbound{deliver: s.deliver})
	reply, err := l.control.OpenSink(ctx, s.request(channel, client, options))
	s.renewal.repeat()
	s.missing = reply.GetRefusal().GetMissingTarget()
	switch {
	case s.life.Err() != nil:
		s.channel = channel
	case err != nil:
		_ = l.closeChannel(s.life, channel)
		s.lose("connector " + s.plan.Kind + ": " + whyNotOpen(err))
		s.retry()
	case reply.GetRefusal() != nil:
		l.forget(channel)
		state := connector.Lost
		if reply.GetRefusal().GetDefinitive() {
			state = connector.Failed
		}
		s.retry()
		s.tell(state, reply.GetRefusal().GetMessage())
	case s.plan.ExactlyOnce && !reply.GetExactlyOnce():
		_ = l.closeChannel(s.life, channel)
		s.retry()
		s.tell(connector.Failed, "connector "+s.plan.Kind+" does not support MODE EXACTLY ONCE; upgrade it")
	default:
		s.established(channel)
		s.setWarnings(nil)
		s.stages, s.token = reply.GetStages(), string(reply.GetToken())
		s.hasRows = reply.GetTargetHasRows()
		s.isEmpty = reply.GetTargetIsEmpty()
		s.epoch++
		m, err := arrowipc.SchemaMessage(s.body.schema)
		if err == nil {
			err = l.conn.Write(wire.Header{Kind: wire.KindSchema, Channel: channel}, m)
		}
		if err != nil {
			s.lose("connector " + s.plan.Kind + ": " + whyNot(err))
			return false
		}
		s.tell(connector.Open, "")
	}
	return false
}

func (s *sinkSession) request(channel uint32, client, options map[string]string) *pluginv1.OpenSinkRequest {
	p, f := &s.plan, s.plan.Format
	r := &pluginv1.OpenSinkRequest{
		Channel: channel, Client: client, Options: options, Lease: s.leaseFor(channel), Id: p.ID, Headers: p.Headers,
		Name:   string(p.Emitter.Name),
		Format: &pluginv1.Format{Name: f.Name, Framing: string(f.Framing), Layout: f.Layout, Message: f.Message},
		Mode:   string(p.Mode), Window: p.Window, AckTimeout: int64(p.AckTimeout), Pool: p.Pool, PoolMax: p.PoolMax,
		ExactlyOnce: p.ExactlyOnce, Notices: true, CheckEmpty: p.CheckEmpty != nil && p.CheckEmpty(),
	}
	if p.ExpectedToken != nil {
		r.ExpectedToken = []byte(p.ExpectedToken())
	}
	if p.Target != nil {
		target := *p.Target
		target.MayCreate = p.Written == nil || !p.Written()
		for key, value := range target.Source.Client {
			r.Client[descriptor.SourceClientPrefix+key] = value
		}
		target.Source.Client = nil
		r.Target, _ = json.Marshal(target) // none of its types can fail
	}
	for _, v := range p.Values {
		c := &pluginv1.Column{Name: string(v.Name), Type: v.Type.String()}
		if v.Optional {
			c.Type += descriptor.Optional
		}
		r.Values = append(r.Values, c)
	}
	return r
}

func (s *sinkSession) refuse(attempt uint64, err error) {
	s.emit(func() { s.events.SinkAnswered(attempt, nil, err) })
}

// ready reports whether an attempt can start, and fails it otherwise.
func (s *sinkSession) ready(n note) bool {
	if s.channel == 0 || s.pending || n.epoch != anyEpoch && n.epoch != s.epoch {
		s.refuse(n.attempt, fault.New(fault.PluginExited, "supervise.Publish", s.plan.Emitter, "the sink is not open", nil))
		return false
	}
	return true
}

// begin starts the timeout of an attempt and reports whether the lease allows sending it.
func (s *sinkSession) begin(attempt uint64, commit bool) bool {
	if s.plan.Lease.Lapsed() {
		s.giveUp(leaseEnded)
		return false
	}
	s.pending, s.attempt, s.commit, s.cancelled, s.armed = true, attempt, commit, false, true
	s.alarm.Reset(s.timeout)
	return true
}

func (s *sinkSession) sent(err error) {
	if err != nil {
		s.lose("connector " + s.plan.Kind + ": " + whyNot(err))
	}
}

func (s *sinkSession) publish(attempt uint64, batches []arrow.RecordBatch) {
	bytes, err := s.body.measure(batches)
	ids, size := s.body.ids, s.body.front()+bytes
	var parts [][]byte
	if err == nil && !s.body.plain() {
		var release func()
		parts, size, release, err = s.body.join(batches)
		defer release()
	}
	h := wire.Header{Kind: wire.KindBatch, Channel: s.channel, Arg: attempt}
	switch {
	case err != nil:
		s.refuse(attempt, fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter,
			"the batch is empty or has the wrong schema", err))
	case size > s.p.options.MaxBodyBytes && len(ids) == 1: // no attempt can ever carry it, and it must not block later payloads
		answer := connector.SinkAnswer{FirstID: ids[0], LastID: ids[0]}
		answer.Rejected = fmt.Sprintf("the payload is too long for a connector: %d bytes in all, the limit is %d",
			size, s.p.options.MaxBodyBytes)
		s.emit(func() { s.events.SinkAnswered(attempt, []connector.SinkAnswer{answer}, nil) })
	case size > s.p.options.MaxBodyBytes:
		err = fmt.Errorf("the batch has %d bytes, the limit is %d", size, s.p.options.MaxBodyBytes)
		s.refuse(attempt, fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter, "", err))
	case s.begin(attempt, false):
		s.first, s.last = ids[0], ids[len(ids)-1]
		if s.body.plain() {
			s.sent(s.body.write(s.link.conn, h, batches, bytes))
		} else {
			s.sent(s.link.conn.WriteShared(h, parts...))
		}
	}
}

// receive takes one frame of the current channel.
func (s *sinkSession) receive(f frame) (ended bool) {
	defer f.release()
	if f.link != s.link || f.h.Channel != s.channel || s.channel == 0 {
		return false
	}
	switch {
	case f.violation != nil:
		s.violated(f.violation)
	case f.h.Kind == wire.KindAnswer:
		return s.answered(f)
	case f.h.Kind == wire.KindNotice:
		s.receiveNotice(f)
	case f.h.Kind == wire.KindFailed:
		s.giveUp(s.bodyText(f))
	default:
		s.violated(fmt.Errorf("a frame of kind %d", f.h.Kind))
	}
	return s.closing && s.channel == 0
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
	case err == nil && s.commit && len(a.List) > 0:
		err = errors.New("a response to a commit names payloads")
	case err == nil:
		err = a.Within(s.first, s.last)
	}
	if err != nil {
		s.violated(err)
		return s.closing
	}
	s.pending, s.armed = false, false
	s.alarm.Stop()
	answers := make([]connector.SinkAnswer, len(a.List))
	for i, one := range a.List {
		answers[i] = connector.SinkAnswer{FirstID: one.First, LastID: one.Last, Rejected: one.Rejected}
		if reason, ok := strings.CutPrefix(one.Rejected, descriptor.Nulled); ok {
			answers[i].Rejected, answers[i].Nulled = "", s.p.secrets.Redact(reason)
		} else if reason, ok := strings.CutPrefix(one.Rejected, descriptor.Doubtful); ok {
			answers[i].Rejected, answers[i].Doubt = "", s.p.secrets.Redact(reason)
		} else if one.Rejected != "" && one.Rejected != descriptor.Deferred { // the emitter must recognize that constant
			answers[i].Rejected = s.p.secrets.Redact(one.Rejected)
		}
	}
	a.Failure = s.p.secrets.Redact(a.Failure)
	if s.cancelled && len(answers) > 0 {
		a.Failure = "" // the sink is slow, but it makes progress
	} else if s.cancelled && a.Failure != "" {
		a.Failure = fmt.Sprintf("the attempt was cancelled after %v: %s", s.timeout, a.Failure)
	}
	var failure error
	if a.Failure != "" {
		failure = &AttemptFailure{Err: fault.New(fault.PluginRefused, "supervise.Publish", s.plan.Emitter, a.Failure, nil), Delay: a.RetryAfter, Definitive: a.Definitive}
	} else if s.commit || !s.stages { // staging does not reach the destination
		s.delay = 0
	}
	attempt := s.attempt
	s.emit(func() { s.events.SinkAnswered(attempt, answers, failure) })
	if failure != nil && s.plan.ExactlyOnce {
		s.giveUp(a.Failure) // what is staged or committed is unknown until the token is read again
	}
	return s.closing && s.closeSink()
}

// violated fails the attempt in flight after a violation of the protocol, and opens another channel later.
func (s *sinkSession) violated(err error) {
	if s.pending {
		s.cancel() // the sink closes only after its attempt
		s.refuse(s.attempt, fault.New(fault.PluginViolation, "supervise.Publish", s.plan.Emitter, "", err))
	}
	s.lose(s.closeViolated(s.plan.Emitter, err))
	s.retry()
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
