// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/control/cycles"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// Cluster is how the sessions of one node reach the others.
type Cluster interface {
	// Execute has the leader run a change, and returns when this node has applied it. Errors: `control.unavailable` or `control.closed`, which
	// lie within `control.uncertain` if there may be an effect.
	Execute(ctx context.Context, req Request) (Outcome, error)
	// CatchUp waits until this node has applied all that is committed; without a quorum only for a moment.
	CatchUp(ctx context.Context)
	// Inspect has the owner of the domain answer the text of a SHOW or DESCRIBE.
	Inspect(ctx context.Context, domain ident.Domain, text string) (Inspection, error)
}

// Term is the cluster as its leader sees it: a log that stores nothing once the term is over, and the ports of each domain's owner.
type Term interface {
	Log
	Checker
	Modules
	Feeds(domain ident.Domain, sources []cycles.Source, sinks []string) [][]int
	// Voters is Config.Voters.
	Voters() []clock.Authority
	// Installed waits for the owner and the other live nodes; domain may be empty. It fails only when ctx ends.
	Installed(ctx context.Context, domain ident.Domain, revision ident.Revision) error
	// Bound says whether a session of some node holds the transaction.
	Bound(ctx context.Context, transaction ident.Reference) bool
	Owner
}

// Owner is the node on which a domain runs, with the methods of Installer and Guests.
type Owner interface {
	Ready(ctx context.Context, domain ident.Domain, generation ident.Generation) error
	Pause(ctx context.Context, domain ident.Domain, modules map[ident.Name]model.Module) (resume func(), err error)
	PrepareReset(ctx context.Context, s *ast.ResetWASM) (operator.PreparedReset, error)
}

// here is the Owner of the domains of this node.
type here struct {
	Installer
	Guests
	c *Control
}

func (h here) PrepareReset(ctx context.Context, s *ast.ResetWASM) (operator.PreparedReset, error) {
	d, a, ok := h.c.selected(head{domain: s.Domain.Name})
	if !ok {
		return operator.PreparedReset{}, a.diagnostics
	}
	at, _ := h.c.survey.Read(d)
	key, bad := at.Reset(s)
	if len(bad) > 0 {
		return operator.PreparedReset{}, bad
	}
	return h.Guests.PrepareReset(ctx, ident.Ref{Domain: d.Name, Kind: ident.KindWASM, Name: s.Name.Name}, resetScopes[s.Scope], key)
}

// Lead gives the Control that executes changes in one term, until ctx ends; the caller closes it then. It begins without locks, and continues what
// earlier leaders have left, all of which this node must have applied.
func (c *Control) Lead(ctx context.Context, t Term) *Control {
	cfg := c.cfg
	cfg.Others, cfg.Log, cfg.Checker, cfg.Modules, cfg.Feeds, cfg.Voters = nil, t, t, t, t.Feeds, t.Voters
	cfg.Leads = func() bool { return ctx.Err() == nil }
	leader := newControl(ctx, cfg)
	leader.term, leader.owner, leader.done = t, t, c.done
	leader.spawn(leader.reconcile)
	leader.resume()
	leader.spawn(leader.expireIdle)
	return leader
}

// relay is run on a node of a cluster. The binding of a transaction stays here, with its session, whoever leads.
func (c *Control) relay(ctx context.Context, req Request) Outcome {
	out, err := c.cfg.Others.Execute(ctx, req)
	switch {
	case fault.Has(err, fault.ControlUncertain):
		a := uncertain("the leader's answer did not arrive")
		a.diagnostics = append(a.diagnostics, fromError(fault.StageApply, fault.ControlUnavailable, errors.Unwrap(err))...)
		a.diagnostics[1].Hint = "" // that of a command which had no effect
		return c.finish(req, []answer{a})
	case err != nil:
		return c.finish(req, []answer{{diagnostics: fromError(fault.StageAdmit, fault.ControlUnavailable, err)}})
	case out.Transaction.IsZero():
		c.bind(req.Transaction, false)
	default:
		c.bind(out.Transaction, true)
	}
	return out
}

func (c *Control) owns(s *registry.State, domain ident.Domain) bool {
	d := s.Domains[domain]
	return d != nil && d.Owner() == c.cfg.Node.ID
}

// Applied waits until this node has a revision, and has handed it to its Installer.
func (c *Control) Applied(ctx context.Context, r ident.Revision) error {
	return c.done.wait(ctx, reached(r))
}

// PrepareReset prepares a RESET here for the leader. Persist is called when it is certain whether the reset was published, and takes a published one
// to READY, because that leader may be gone.
func (c *Control) PrepareReset(ctx context.Context, s *ast.ResetWASM) (operator.PreparedReset, error) {
	prepared, err := c.owner.PrepareReset(ctx, s)
	if err != nil {
		return prepared, err
	}
	processor := ident.Ref{Domain: s.Domain.Name, Kind: ident.KindWASM, Name: s.Name.Name}
	earlier, out := publishing(c.State(), processor), c.attend(processor, prepared)
	out.Persist = func(ctx context.Context) {
		if r := publishing(c.State(), processor); r.Reference != "" && r.Reference != earlier.Reference {
			if prepared.Persist(ctx); ctx.Err() == nil {
				c.mustSettle(completion(processor, r), "the end of a reset could not be stored", processor.Domain)
			}
		}
	}
	return out, nil
}

// publishing is the reset of a processor that is not ready yet; zero for none.
func publishing(s *registry.State, processor ident.Ref) registry.Reset {
	if l := s.Lifetimes(processor.Domain, processor.Name); l != nil && l.Publishing {
		return *l.Reset
	}
	return registry.Reset{}
}

// attend keeps completeResets away from a processor until it resumes.
func (c *Control) attend(processor ident.Ref, prepared operator.PreparedReset) operator.PreparedReset {
	resume := prepared.Resume
	c.attended.Store(processor, &resume)
	prepared.Resume = func() {
		c.attended.CompareAndDelete(processor, &resume)
		resume()
	}
	return prepared
}

// adoptEvery is how often a node looks for resets that a former owner of its domains has left.
const adoptEvery = time.Second

func (c *Control) adoptResets() {
	osclock.Every(c.ctx, adoptEvery, func() {
		_ = c.completeResets(c.ctx) // tried again the next time
		c.survey.Sweep()
	})
}
