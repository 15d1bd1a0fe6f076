// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"maps"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// A hold keeps processors still on the owner while the leader commits their change. No timer ends it, because the change could still be committed
// afterwards. It ends when its fate is certain: the leader releases it, or says that it no longer wants it, or its term is over (G-080, N-071).

// holdID names a hold for ever: a term has one leader, in one run of its process (N-069).
type holdID struct{ Term, Number uint64 }

// holdCheck is how often the owner asks whether a hold is still wanted.
const holdCheck = 250 * time.Millisecond

var (
	engage  = question[engagement, engaged]{"engage", (*Node).engage}
	persist = question[holdID, nothing]{"persist", (*Node).persist}
	release = question[holdID, nothing]{"release", (*Node).release}
	wanted  = question[holdID, bool]{"wanted", func(n *Node, _ context.Context, id holdID) (bool, error) {
		t := n.term.Load()
		if t == nil || t.number != id.Term {
			return true, nil // the log will tell
		}
		_, has := t.wanted.Load(id)
		return has, nil
	}}
)

// engagement asks for a pause of Modules, or for the preparation of the statement Reset.
type engagement struct {
	place
	ID      holdID
	Modules map[ident.Name]model.Module
	Reset   string
}

type engaged struct {
	Branches int
	Branch   string
}

// hold is an engagement on the owner.
type hold struct {
	engagement
	prepared operator.PreparedReset // of a pause only Resume
	err      error
	// Each step closes its channel; prepared and err are set before the first.
	stands, persisted, ended chan struct{}
	// What the leader has said so far.
	published, released context.Context
	publish, release    context.CancelFunc
}

// Pause implements control.Term.
func (t *term) Pause(ctx context.Context, domain ident.Domain, modules map[ident.Name]model.Module) (resume func(), err error) {
	held, err := t.hold(ctx, engagement{place: place{Domain: domain}, Modules: modules})
	return held.Resume, err
}

// PrepareReset implements control.Term.
func (t *term) PrepareReset(ctx context.Context, s *ast.ResetWASM) (operator.PreparedReset, error) {
	return t.hold(ctx, engagement{place: place{Domain: s.Domain.Name}, Reset: print.Statement(s)})
}

func (t *term) hold(ctx context.Context, e engagement) (operator.PreparedReset, error) {
	e.ID = holdID{t.number, t.holds.Add(1)}
	t.wanted.Store(e.ID, nothing{})
	got, err := engage.askOwner(ctx, t.n, e.Domain, func(p place) engagement {
		e.place = p
		return e
	})
	if err != nil {
		t.wanted.Delete(e.ID)
		return operator.PreparedReset{}, err
	}
	// An owner that is lost takes the hold with it; its successor begins with what is committed.
	return operator.PreparedReset{
		Branches: got.Branches, Branch: got.Branch,
		Persist: func(ctx context.Context) { _, _ = persist.askOwner(ctx, t.n, e.Domain, always(e.ID)) },
		Resume: func() {
			t.wanted.Delete(e.ID)
			_, _ = release.askOwner(t.ctx, t.n, e.Domain, always(e.ID))
		},
	}, nil
}

// engage begins a hold, or joins the one that an earlier try began.
func (n *Node) engage(ctx context.Context, e engagement) (engaged, error) {
	if _, term, _ := n.cfg.Log.Leadership(); e.ID.Term < term { // a pause would make guests flush for a change that cannot be committed
		return engaged{}, fault.New(fault.ControlUnavailable, "remote.engage", ident.Ref{}, "the term of the leader that asks is over", nil)
	}
	n.mu.Lock()
	h := n.mu.holds[e.ID]
	if h == nil {
		h = &hold{engagement: e, stands: make(chan struct{}), persisted: make(chan struct{}), ended: make(chan struct{})}
		h.released, h.release = context.WithCancel(n.ctx)
		h.published, h.publish = context.WithCancel(h.released)
		n.mu.holds[e.ID] = h
		n.group.Go(func() { n.keep(h) })
		n.group.Go(func() { n.outlive(h) })
	}
	n.mu.Unlock()
	if h.Domain != e.Domain || h.Reset != e.Reset || !maps.Equal(h.Modules, e.Modules) {
		return engaged{}, fault.New(fault.ControlConflict, "remote.engage", ident.Ref{}, "this pause was begun for something else", nil)
	}
	if err := await(ctx, h.stands); err != nil {
		return engaged{}, err
	}
	if d := n.cfg.Log.State().Domains[e.Domain]; fault.Has(h.err, fault.DomainStopped) && d != nil && d.Status == registry.Running {
		// It has just left, or is not built yet after a takeover: the leader asks again.
		return engaged{}, fault.New(fault.LinkUnreachable, "remote.engage", ident.Ref{}, "", h.err)
	}
	return engaged{h.prepared.Branches, h.prepared.Branch}, h.err
}

// keep takes a hold through its steps, whether or not somebody waits for them.
func (n *Node) keep(h *hold) {
	defer func() {
		h.release()
		n.mu.Lock()
		delete(n.mu.holds, h.ID)
		n.mu.Unlock()
		close(h.ended)
	}()
	h.err = n.stand(h)
	close(h.stands)
	if h.err != nil {
		return
	}
	<-h.published.Done()
	s, err := n.cfg.Log.Read(n.ctx)
	if err == nil {
		_, _ = n.installed(n.ctx, place{h.Domain, s.Revision})
		if h.Reset != "" {
			h.prepared.Persist(n.ctx)
		}
	}
	close(h.persisted)
	<-h.released.Done()
	if err == nil && n.ctx.Err() == nil {
		h.prepared.Resume()
	}
}

// stand stops the processors.
func (n *Node) stand(h *hold) (err error) {
	if _, err = n.installed(h.released, h.place); err != nil {
		return err
	}
	if h.Reset == "" {
		h.prepared.Resume, err = n.cfg.Control.Guests.Pause(h.released, h.Domain, h.Modules)
		return err
	}
	s, err := statement[*ast.ResetWASM](h.Reset)
	if err != nil {
		return err
	}
	h.prepared, err = n.control.PrepareReset(h.released, s)
	return err
}

// outlive releases a hold whose leader is gone, or has given it up.
func (n *Node) outlive(h *hold) {
	defer h.release()
	for osclock.Wait(h.released, holdCheck) == nil {
		leader, number, _ := n.cfg.Log.Leadership()
		if number > h.ID.Term {
			return
		}
		if number < h.ID.Term {
			continue
		}
		still, err := wanted.ask(h.released, n, leader, h.ID, func() bool {
			_, now, _ := n.cfg.Log.Leadership()
			return now == number
		})
		if err == nil && !still {
			return
		}
	}
}

func (n *Node) persist(ctx context.Context, id holdID) (nothing, error) {
	h := n.held(id)
	if h == nil {
		return nothing{}, nil
	}
	h.publish()
	return nothing{}, await(ctx, h.persisted)
}

func (n *Node) release(ctx context.Context, id holdID) (nothing, error) {
	h := n.held(id)
	if h == nil {
		return nothing{}, nil
	}
	h.release()
	return nothing{}, await(ctx, h.ended)
}

func (n *Node) held(id holdID) *hold {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.holds[id]
}

func await(ctx context.Context, step <-chan struct{}) error {
	select {
	case <-step:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
