// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/peer"
)

// question is an exchange between two nodes, which may be the same one.
type question[Q, A any] struct {
	name   string
	answer func(*Node, context.Context, Q) (A, error)
}

// told carries diagnostics whole, so that a session sees the same on every node (W-252).
type told[A any] struct {
	Answer      A
	Diagnostics fault.Diagnostics `json:",omitempty"`
}

// request has slots of its own, because answers wait for other questions. The context of the caller bounds the time.
func (q question[Q, A]) request() peer.Request[Q, told[A]] {
	return peer.Request[Q, told[A]]{
		Operation: peer.Operation{Name: "control." + q.name, Class: peer.Control, Slots: 256}, Timeout: 24 * time.Hour, MaxBytes: 64 << 20,
	}
}

func (q question[Q, A]) serveOn(n *Node) {
	q.request().Serve(n.cfg.Network, func(ctx context.Context, _ peer.Caller, asked Q) (told[A], error) {
		a, err := q.here(ctx, n, asked)
		if list, ok := errors.AsType[fault.Diagnostics](err); ok {
			return told[A]{a, list}, nil
		}
		return told[A]{Answer: a}, err
	})
}

func (q question[Q, A]) here(ctx context.Context, n *Node, asked Q) (a A, err error) {
	if !n.enter() {
		return a, fault.New(fault.LinkUnreachable, q.name, ident.Ref{}, "node "+n.self.String()+" stops", nil)
	}
	defer n.group.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	a, err = q.answer(n, ctx, asked)
	if err != nil && (ctx.Err() != nil || n.ctx.Err() != nil) {
		err = fault.New(fault.LinkBroken, q.name, ident.Ref{}, "node "+n.self.String()+" did not come to an end", err)
	}
	return a, err
}

// ask waits for the answer for as long as wanted holds.
func (q question[Q, A]) ask(ctx context.Context, n *Node, to ident.Node, asked Q, wanted func() bool) (A, error) {
	ctx, stop := n.while(ctx, wanted)
	defer stop()
	if to == n.self {
		return q.here(ctx, n, asked)
	}
	got, err := q.request().Call(ctx, n.cfg.Network, to, asked)
	if len(got.Diagnostics) > 0 {
		err = got.Diagnostics
	}
	return got.Answer, err
}

// unseen says that the question did not arrive.
func unseen(err error) bool {
	f, ok := err.(*fault.Error)
	return ok && (f.Code == fault.LinkUnreachable || f.Code == fault.LinkRefused)
}

// unanswered says that the error is not the other node's answer.
func unanswered(err error) bool {
	f, ok := err.(*fault.Error)
	return unseen(err) || ok && f.Code == fault.LinkBroken
}

type nothing = struct{}
