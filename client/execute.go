// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// NewReference makes an execution reference: a UUIDv7 of the current time.
func NewReference() string { return uuid.Must(uuid.NewV7()).String() }

// Execute runs one command and waits for its result. The command is sent again under the same reference, text and domain when its
// session is lost and when the node does not know the result yet, until CallTimeout or ctx ends. Then the error is ErrUncertain,
// or the last outcome of disposition Unknown. A node that reaches no leader ends the call earlier, with `control.unavailable`.
//
// When ctx ends, the node is asked to cancel. ErrCancelled then says that the command never takes effect.
func (c *Client) Execute(ctx context.Context, command Command) (Outcome, error) {
	x := execution{client: c, reference: command.Reference}
	if x.reference == "" {
		x.reference = NewReference()
	}
	x.body = wire.CommandRequest{Reference: x.reference, Domain: command.Domain, Text: command.Text, Format: wire.FormatText}
	if x.body.Domain == "" {
		x.body.Domain = c.config.Domain
	}
	if command.JSON {
		x.body.Format = wire.FormatJSON
	}
	ctx, stop := context.WithTimeout(ctx, c.config.CallTimeout)
	defer stop()
	out, failed := x.run(ctx)
	if failed != nil {
		failed.Reference = x.reference
		return Outcome{}, failed
	}
	return out, nil
}

// execution is one call of Execute.
type execution struct {
	client    *Client
	reference string
	body      wire.CommandRequest
	// inside is the transaction that the command is meant for.
	inside transaction
	// doubt says that some attempt may have been admitted.
	doubt bool
	// unknown is the last outcome of disposition Unknown.
	unknown *Outcome
}

func (x *execution) run(ctx context.Context) (Outcome, *Error) {
	delay := backoff{}
	for {
		out, failed, again := x.attempt(ctx)
		if !again {
			return out, failed
		}
		if !delay.wait(ctx) {
			return x.undecided(failed)
		}
	}
}

// attempt sends the command once. again says that a repetition may bring the result.
func (x *execution) attempt(ctx context.Context) (out Outcome, failed *Error, again bool) {
	s, failed, final := x.session(ctx)
	if final {
		return Outcome{}, failed, false
	}
	if failed != nil {
		return x.noSession(failed)
	}
	got := s.roundTrip(ctx, x.client.config.RequestTimeout, orderedLane, x.body)
	x.doubt = x.doubt || got.doubt
	switch reply := got.reply.(type) {
	case wire.CommandOutcome:
		return x.outcome(s, reply)
	case wire.RequestRejected:
		failed = rejection(reply)
		return Outcome{}, failed, repeatable(reply.Kind)
	case wire.RequestCancelled:
		if ctx.Err() != nil && !x.doubt {
			return Outcome{}, failure(ErrCancelled, "", context.Cause(ctx)), false
		}
		return Outcome{}, failure(ErrConnect, "the node is shutting down", nil), true
	case nil:
	default:
		s.fail(failure(ErrProtocol, "unexpected reply to a command", nil))
		x.doubt, got.failed = true, s.reason()
	}
	switch {
	case x.inside.open() && got.doubt && !s.lostAlready():
		out, failed = x.undecided(got.failed)
		return out, failed, false
	case x.inside.open() && got.doubt && (!s.clustered() || errors.Is(got.failed, ErrProtocol)):
		return Outcome{}, x.loseTransaction(got.failed), false
	case errors.Is(got.failed, ErrProtocol):
		out, failed = x.undecided(got.failed)
		return out, failed, false
	case !x.doubt && (errors.Is(got.failed, ErrCancelled) || errors.Is(got.failed, ErrRejected)):
		return Outcome{}, got.failed, false
	}
	return Outcome{}, got.failed, true
}

// noSession: without an admitted attempt the failure to connect is the answer; else it is one more reason not to know.
func (x *execution) noSession(failed *Error) (Outcome, *Error, bool) {
	if !x.doubt && x.unknown == nil {
		return Outcome{}, failed, false
	}
	for _, final := range []error{ErrClosed, ErrAuthentication, ErrTLS, ErrProtocol} {
		if errors.Is(failed, final) {
			out, failed := x.undecided(failed)
			return out, failed, false
		}
	}
	return Outcome{}, failed, true
}

func (x *execution) outcome(s *session, reply wire.CommandOutcome) (Outcome, *Error, bool) {
	if reply.Reference != x.reference {
		s.fail(failure(ErrProtocol, "the outcome is for a different reference", nil))
		x.doubt = true
		out, failed := x.undecided(s.reason())
		return out, failed, false
	}
	if lost := x.followTransaction(s, reply); lost != nil {
		return Outcome{}, lost, false
	}
	out := outcomeOf(reply)
	if slices.ContainsFunc(out.Diagnostics, func(d fault.Diagnostic) bool { return d.Code == fault.ControlUnavailable }) {
		out, failed := x.leaderless(s, out)
		return out, failed, false
	}
	if out.Disposition == Unknown {
		x.doubt, x.unknown = true, &out
		return out, failure(ErrUncertain, out.Cause, nil), true
	}
	return out, nil, false
}

// leaderless ends a call whose node has waited for a leader in vain. That node cannot know what became of an attempt at another one. The next call
// goes elsewhere, unless that would lose a transaction.
func (x *execution) leaderless(s *session, out Outcome) (Outcome, *Error) {
	why := failure(ErrConnect, "the node cannot reach a leader", nil)
	if x.client.hasChoice(s) && (s.clustered() || !x.client.transaction().open()) {
		s.fail(why)
	}
	if x.doubt && out.Disposition != Unknown {
		return x.undecided(why)
	}
	return out, nil
}

// undecided ends a call whose time is over: the last unknown outcome, else an error that tells whether there may be an effect.
func (x *execution) undecided(last *Error) (Outcome, *Error) {
	if x.doubt && x.inside.open() {
		x.client.leftUnanswered(x.reference)
	}
	switch {
	case x.unknown != nil:
		return *x.unknown, nil
	case x.doubt:
		return Outcome{}, failure(ErrUncertain, "the command may have been admitted", last)
	}
	return Outcome{}, last
}

// repeatable says whether an unchanged repetition may be taken.
func repeatable(k wire.RejectKind) bool {
	return k == wire.RejectTooManyInFlight || k == wire.RejectServerBusy
}

func rejection(r wire.RequestRejected) *Error {
	kind := ErrRejected
	if r.Kind == wire.RejectReplyTooLarge {
		kind = ErrReplyTooLarge
	}
	detail := r.Kind.String()
	if r.Field != "" {
		detail += " (" + r.Field + ")"
	}
	if r.Text != "" {
		detail += ": " + r.Text
	}
	if kind == ErrRejected && !repeatable(r.Kind) {
		return failure(kind, detail, nil).coded(fault.SessionRequestInvalid)
	}
	return failure(kind, detail, nil)
}

// Back-off between attempts: 100 ms doubling to 1 s (X, limits table).
const (
	backoffFirst = 100 * time.Millisecond
	backoffLast  = time.Second
)

type backoff struct{ next time.Duration }

// wait pauses; false says that ctx ended.
func (b *backoff) wait(ctx context.Context) bool {
	b.next = max(backoffFirst, min(2*b.next, backoffLast))
	pause, stop := context.WithTimeout(ctx, b.next)
	defer stop()
	<-pause.Done()
	return ctx.Err() == nil
}
