// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// defaultMaxBytes bounds a question and an answer of a Request that names no other size.
const defaultMaxBytes = 1 << 20

// A question of more than smallBytes travels as an operation of its own with largeSlots. So it waits at the caller, who has it in memory anyway,
// and not in the memory of the other node or in the window that it shares with Raft.
const (
	smallBytes = 64 << 10
	largeSlots = 4
)

// Request is an operation of one question Q and one answer A. Both travel as JSON, so builds that differ by optional members understand each
// other; bytes that need not be UTF-8 belong in a []byte. What is large or frequent frames a Stream itself.
type Request[Q, A any] struct {
	Operation
	Timeout  time.Duration // with the wait for a slot; 0 is DefaultTimeout
	MaxBytes int           // of each direction; 0 is 1 MiB
}

type reply[A any] struct {
	Answer  A        `json:"answer"`
	Failure *failure `json:"failure,omitempty"`
}

// Call asks another node. An error of its handler arrives with the same text and codes; the others are those of Network.Open.
func (r Request[Q, A]) Call(ctx context.Context, n Network, to ident.Node, q Q) (A, error) {
	ctx, cancel := osclock.WithTimeout(ctx, cmp.Or(r.Timeout, DefaultTimeout))
	defer cancel()
	var got reply[A]
	question, err := r.encode(q)
	if err != nil {
		return got.Answer, err
	}
	op := r.Operation
	if len(question) > smallBytes {
		op = r.large()
	}
	s, err := n.Open(ctx, to, op)
	if err != nil {
		return got.Answer, err
	}
	defer s.Close()
	if _, err = s.Write(question); err == nil {
		err = s.CloseWrite()
	}
	if err == nil {
		err = r.decode(s, &got)
	}
	if err != nil {
		return got.Answer, fault.New(fault.LinkBroken, r.Name, ident.Ref{}, "no response from node "+to.String(), err)
	}
	return got.Answer, got.Failure.err()
}

// Serve answers the request on n from now on.
func (r Request[Q, A]) Serve(n Network, f func(ctx context.Context, from Caller, q Q) (A, error)) {
	handle := func(ctx context.Context, from Caller, s Stream) {
		var q Q
		var a A
		err := r.decode(s, &q)
		if err == nil {
			a, err = f(ctx, from, q)
		}
		answer, err := r.encode(reply[A]{a, failureOf(err)})
		if err != nil {
			answer, _ = json.Marshal(reply[*A]{Failure: failureOf(err)})
		}
		_, _ = s.Write(answer) // the caller notices a loss
	}
	n.Handle(r.Operation, handle)
	n.Handle(r.large(), handle)
}

func (r Request[Q, A]) large() Operation {
	return Operation{Name: r.Name + ".large", Class: r.Class, Slots: largeSlots}
}

func (r Request[Q, A]) limit() int { return cmp.Or(r.MaxBytes, defaultMaxBytes) }

func (r Request[Q, A]) tooLarge() error {
	return fault.New(fault.LinkTooLarge, r.Name, ident.Ref{}, fmt.Sprintf("the message has more than %d bytes", r.limit()), nil)
}

func (r Request[Q, A]) encode(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if len(b) > r.limit() {
		return nil, r.tooLarge()
	}
	return b, err
}

func (r Request[Q, A]) decode(s Stream, into any) error {
	b, err := io.ReadAll(io.LimitReader(s, int64(r.limit())+1))
	if err != nil {
		return err
	}
	if len(b) > r.limit() {
		return r.tooLarge()
	}
	return json.Unmarshal(b, into)
}

// failure is a chain of errors on the wire. A link without Code is no fault.Error and has its whole text in Detail.
type failure struct {
	Code    fault.Code  `json:"code,omitempty"`
	Op      string      `json:"op,omitempty"`
	Subject ident.Ref   `json:"subject,omitzero"`
	Detail  string      `json:"detail,omitempty"`
	Remote  bool        `json:"remote,omitempty"`
	Wrapped *failure    `json:"cause,omitempty"` // the key that released nodes exchange
	Cause   fault.Cause `json:"subcode,omitempty"`
}

func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	if f, ok := err.(*fault.Error); ok {
		return &failure{f.Code, f.Op, f.Subject, f.Detail, f.Remote, failureOf(f.Err), f.Cause}
	}
	plain := &failure{Detail: err.Error()}
	if inner, ok := errors.AsType[*fault.Error](err); ok {
		plain.Wrapped = failureOf(inner)
	}
	return plain
}

func (f *failure) err() error {
	switch {
	case f == nil:
		return nil
	case f.Code == "":
		return plainError{f.Detail, f.Wrapped.err()}
	}
	return &fault.Error{
		Code: f.Code, Op: f.Op, Subject: f.Subject, Detail: f.Detail, Remote: f.Remote, Err: f.Wrapped.err(),
		Cause: f.Cause,
	}
}

type plainError struct {
	text  string
	cause error
}

func (e plainError) Error() string { return e.text }
func (e plainError) Unwrap() error { return e.cause }
