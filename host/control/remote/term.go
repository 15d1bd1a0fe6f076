// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// term is the time for which this node leads. It is the log and the other ports of the Control that executes changes meanwhile.
type term struct {
	control.Log
	n        *Node
	number   uint64
	ctx      context.Context
	end      context.CancelFunc
	control  *control.Control
	progress sync.Map      // ident.Node to *progress
	holds    atomic.Uint64 // counts them
	wanted   sync.Map      // has each holdID that is not released
}

// lead is the goroutine that serves the terms of this node, one after the other.
func (n *Node) lead() {
	for n.ctx.Err() == nil {
		leader, number, changed := n.cfg.Log.Leadership()
		if leader == n.self {
			n.serve(number)
			continue
		}
		select {
		case <-changed:
		case <-n.ctx.Done():
		}
	}
}

func (n *Node) serve(number uint64) {
	t := &term{Log: n.cfg.Log, n: n, number: number}
	t.ctx, t.end = context.WithCancel(n.ctx)
	n.group.Go(t.watch)
	if _, err := n.cfg.Log.Read(t.ctx); err != nil { // else all that earlier leaders left is applied
		<-t.ctx.Done()
		return
	}
	t.control = n.control.Lead(t.ctx, t)
	n.term.Store(t)
	defer t.control.Close()
	defer n.term.Store(nil)
	for t.ctx.Err() == nil {
		changed := n.cfg.Liveness.Changed()
		t.control.Reconcile()
		_ = await(t.ctx, changed)
	}
}

func (t *term) watch() {
	for {
		_, _, changed := t.n.cfg.Log.Leadership()
		if !t.lasts() {
			return
		}
		select {
		case <-changed:
		case <-t.ctx.Done():
		}
	}
}

// lasts says whether this node still leads in the term, and ends the term if not.
func (t *term) lasts() bool {
	if leader, number, _ := t.n.cfg.Log.Leadership(); leader != t.n.self || number != t.number {
		t.end()
	}
	return t.ctx.Err() == nil
}

// Propose implements control.Log. What was planned in this term is stored in no later one.
func (t *term) Propose(ctx context.Context, entry []byte) (registry.Result, error) {
	var doubt error
	for {
		res, err := t.n.cfg.Log.ProposeIn(ctx, t.number, entry)
		if err == nil {
			return res, nil
		}
		if fault.Has(err, fault.ControlUncertain) {
			doubt = err
		}
		if !t.lasts() || osclock.Wait(ctx, glance) != nil {
			return res, cmp.Or(doubt, err)
		}
	}
}

// Voters implements control.Term. A node that is about to end counts only when no other is left.
func (t *term) Voters() []clock.Authority {
	var staying, leaving []clock.Authority
	for id, node := range t.State().Nodes {
		h, a := t.n.cfg.Liveness.Health(id), clock.Authority{Node: id, Incarnation: node.Incarnation}
		switch {
		case node.Role != registry.Voter || id != t.n.self && (!h.Up || h.Incarnation != node.Incarnation):
		case node.Terminating:
			leaving = append(leaving, a)
		default:
			staying = append(staying, a)
		}
	}
	if len(staying) == 0 {
		return leaving
	}
	return staying
}

var bound = question[ident.Reference, bool]{"bound", func(n *Node, _ context.Context, id ident.Reference) (bool, error) {
	return n.control.Bound(id), nil
}}

// Bound implements control.Term. A live node that does not answer may have the session.
func (t *term) Bound(ctx context.Context, transaction ident.Reference) bool {
	return slices.ContainsFunc(t.State().NodeIDs(), func(id ident.Node) bool {
		up := func() bool { return t.n.cfg.Liveness.Health(id).Up }
		if !up() {
			return false
		}
		has, err := bound.ask(ctx, t.n, id, transaction, up)
		return has || err != nil
	})
}
