// SPDX-License-Identifier: Apache-2.0

package clustertest

import (
	"bytes"
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// linkTimeout is how long a write waits for an unreachable node before its stream breaks.
const linkTimeout = 3 * time.Second

// network adds the active faults to a process's connection to the mesh.
type network struct {
	peer.Network
	p *Process
}

func (n network) Send(to ident.Node, topic string, payload []byte) {
	c, from := n.p.c, n.p.ID
	if Locked(&c.mu, func() bool { return c.reachesLocked(from, to) && !c.faults[from].DropsDatagrams }) {
		payload = bytes.Clone(payload)
		osclock.AfterFunc(c.Delay(from, NetworkDelay), func() { n.Network.Send(to, topic, payload) })
	}
}

func (n network) Open(ctx context.Context, to ident.Node, op peer.Operation) (peer.Stream, error) {
	s, err := n.Network.Open(ctx, to, op)
	if err != nil {
		return nil, err
	}
	return n.wrap(ctx, to, s), nil
}

func (n network) Handle(op peer.Operation, h peer.Handler) {
	n.Network.Handle(op, func(ctx context.Context, from peer.Caller, s peer.Stream) {
		h(ctx, from, n.wrap(ctx, from.Node, s))
	})
}

func (n network) wrap(ctx context.Context, to ident.Node, s peer.Stream) peer.Stream {
	ctx, cancel := context.WithCancel(ctx)
	return &stream{Stream: s, p: n.p, to: to, ctx: ctx, cancel: cancel}
}

// stream delays writes. Like a QUIC stream, it survives a short partition.
type stream struct {
	peer.Stream
	p      *Process
	to     ident.Node
	ctx    context.Context
	cancel context.CancelFunc
}

func (s *stream) Write(b []byte) (int, error) {
	ctx, cancel := osclock.WithTimeout(s.ctx, linkTimeout)
	defer cancel()
	reachable := func() bool { return s.p.Alive() && s.p.c.reachesLocked(s.p.ID, s.to) }
	if s.p.Pause(ctx, NetworkDelay) != nil || s.p.c.mu.Await(ctx, reachable) != nil {
		return 0, fault.New(fault.LinkBroken, "write", ident.Ref{}, "the peer is unreachable", s.Close())
	}
	return s.Stream.Write(b)
}

func (s *stream) Close() error {
	s.cancel()
	return s.Stream.Close()
}
