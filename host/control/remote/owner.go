// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// ownerPatience is how long a question waits for an owner that is away to return or be replaced.
	ownerPatience = 10 * time.Second
	// A node on which a change moves nothing is awaited for bystanderPatience at most, and not once its probes have been silent for
	// bystanderSilence: each read catches up by itself, and a node that has just died is still taken for live.
	bystanderPatience = 5 * time.Second
	bystanderSilence  = 300 * time.Millisecond
)

// place is a domain in a revision that the asking node has applied.
type place struct {
	Domain   ident.Domain
	Revision ident.Revision
}

type start struct {
	place
	Generation ident.Generation
}

type inspection struct {
	place
	Text string
}

var (
	installed = question[place, nothing]{"installed", (*Node).installed}
	ready     = question[start, nothing]{"ready", (*Node).ready}
	inspect   = question[inspection, control.Inspection]{"inspect", (*Node).inspect}
)

// owner of a domain that is gone is this node, which knows as much of it as any.
func (n *Node) owner(s *registry.State, domain ident.Domain) (_ ident.Node, waiting string) {
	if d := s.Domains[domain]; d != nil {
		return d.Owner(), d.Ownership.Waiting
	}
	return n.self, ""
}

// askOwner follows a domain from owner to owner until one answers. Its own error is `cluster.owner_away`.
func (q question[Q, A]) askOwner(ctx context.Context, n *Node, domain ident.Domain, asking func(place) Q) (A, error) {
	heard := osclock.Mono()
	for {
		s := n.cfg.Log.State()
		owner, waiting := n.owner(s, domain)
		hopeful := func() bool {
			return osclock.Mono().Sub(heard) < ownerPatience && (waiting == "" || n.cfg.Liveness.Health(owner).Up)
		}
		sent := osclock.Mono()
		a, err := q.ask(ctx, n, owner, asking(place{domain, s.Revision}), func() bool {
			if now := osclock.Mono(); now.Sub(sent) > time.Second && n.cfg.Liveness.Health(owner).Up {
				heard = now // it works on the answer
			}
			now, _ := n.owner(n.cfg.Log.State(), domain)
			return now == owner && hopeful()
		})
		if !unanswered(err) || n.ctx.Err() != nil || osclock.Wait(ctx, glance) != nil {
			return a, err
		}
		if now, _ := n.owner(n.cfg.Log.State(), domain); now != owner {
			heard = osclock.Mono()
		} else if !hopeful() {
			text := "its owner " + owner.String() + " does not answer for it, and no other node has taken it over"
			return a, fault.New(fault.ClusterOwnerAway, q.name, ident.Ref{Kind: ident.KindDomain, Name: domain}, strings.TrimSuffix(text+": "+waiting, ": "), nil)
		}
	}
}

func always[Q any](q Q) func(place) Q { return func(place) Q { return q } }

// left is the error that sends a question on to the next owner; nil while the domain is here.
func (n *Node) left(domain ident.Domain) error {
	if owner, _ := n.owner(n.cfg.Log.State(), domain); owner != n.self {
		return fault.New(fault.LinkUnreachable, "remote", ident.Ref{Kind: ident.KindDomain, Name: domain}, "it has moved to node "+owner.String(), nil)
	}
	return nil
}

// Installed implements control.Term. An owner that stays away has no lease, so it runs nothing of an older revision.
func (t *term) Installed(ctx context.Context, domain ident.Domain, revision ident.Revision) error {
	n, s, at := t.n, t.State(), place{domain, revision}
	var all sync.WaitGroup
	var owner ident.Node
	d := s.Domains[domain]
	if d != nil && (d.Status == registry.Running || d.Generation > 0 && d.Model < revision) { // runs, or may still drain
		owner = d.Owner()
		all.Go(func() { _, _ = installed.askOwner(ctx, n, domain, always(at)) })
	}
	onlyStored := domain == "" || owner == 0 && d != nil && d.Created < revision // no clock and no execution changes
	began := osclock.Mono()
	for id := range s.Nodes {
		live := func() bool {
			h := n.cfg.Liveness.Health(id)
			return h.Up && h.ProbeAge < bystanderSilence && osclock.Mono().Sub(began) < bystanderPatience
		}
		switch {
		case id == owner || id == n.self || !live():
		case onlyStored:
			all.Go(func() { t.applied(ctx, id, revision, live) })
		default:
			all.Go(func() { _, _ = installed.ask(ctx, n, id, at, live) })
		}
	}
	_, _ = n.installed(ctx, at)
	all.Wait()
	return context.Cause(ctx)
}

// progress is how far another node is known to be. Who has the turn asks for all that wait.
type progress struct {
	turn    chan struct{}
	reached ident.Revision // belongs to the turn
}

// applied waits until another node has a revision, or is not live.
func (t *term) applied(ctx context.Context, id ident.Node, revision ident.Revision, live func() bool) {
	known, _ := t.progress.LoadOrStore(id, &progress{turn: make(chan struct{}, 1)})
	p := known.(*progress)
	p.turn <- struct{}{}
	defer func() { <-p.turn }()
	if newest := t.State().Revision; p.reached < revision && live() {
		if _, err := installed.ask(ctx, t.n, id, place{Revision: newest}, live); err == nil {
			p.reached = newest
		}
	}
}

func (n *Node) installed(ctx context.Context, at place) (nothing, error) {
	err := n.control.Applied(ctx, at.Revision)
	if err == nil && at.Domain != "" {
		err = n.cfg.Control.Installer.Installed(ctx, at.Domain, at.Revision)
	}
	return nothing{}, err
}

// Ready implements control.Term.
func (t *term) Ready(ctx context.Context, domain ident.Domain, g ident.Generation) error {
	_, err := ready.askOwner(ctx, t.n, domain, func(at place) start { return start{at, g} })
	return err
}

func (n *Node) ready(ctx context.Context, s start) (nothing, error) {
	_, err := n.installed(ctx, s.place)
	if err == nil {
		err = n.cfg.Control.Installer.Ready(ctx, s.Domain, s.Generation)
	}
	return nothing{}, cmp.Or(n.left(s.Domain), err)
}

// Inspect implements control.Cluster.
func (n *Node) Inspect(ctx context.Context, domain ident.Domain, text string) (control.Inspection, error) {
	return inspect.askOwner(ctx, n, domain, func(at place) inspection { return inspection{at, text} })
}

func (n *Node) inspect(ctx context.Context, i inspection) (control.Inspection, error) {
	stmt, err := statement[ast.Statement](i.Text)
	if err = cmp.Or(n.control.Applied(ctx, i.Revision), n.left(i.Domain), err); err != nil {
		return control.Inspection{}, err
	}
	return n.cfg.Control.Inspector.Inspect(ctx, n.cfg.Log.State(), i.Domain, stmt)
}

// statement reads what another node has read before.
func statement[S ast.Statement](text string) (s S, err error) {
	if list, bad := parse.Text(text); len(bad) == 0 && len(list) == 1 {
		if s, ok := list[0].Stmt.(S); ok {
			return s, nil
		}
	}
	return s, fault.New(fault.RequestUnsupported, "remote", ident.Ref{}, "the owner of the domain runs a build that cannot read this statement", nil)
}
