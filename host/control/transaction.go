// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

func (c *Control) begin(h head) answer {
	if _, a, ok := c.selected(h); !ok {
		return a
	}
	a, _ := c.effect(h, &registry.BeginTransaction{}, "transaction "+h.reference.String()+" begun in domain "+string(h.domain))
	return a
}

// open finds the session's transaction in state OPEN, with its domain, for its owner.
func (c *Control) open(h head) (*registry.Transaction, *registry.Domain, answer, bool) {
	t, known := c.State().Transaction(h.transaction)
	end := func(code fault.Code, message string) (*registry.Transaction, *registry.Domain, answer, bool) {
		a := refuse(fault.StageAdmit, code, h.span, message)
		a.ended = ends(code)
		return nil, nil, a, false
	}
	if !known {
		return end(fault.TransactionUnknown, "there is no transaction "+h.transaction.String())
	}
	if code, why := unusableBy(h.user, t); code != "" {
		return end(code, why)
	}
	if t.Domain != h.domain && ast.TraitsOf(h.stmt).Queueable() {
		return end(fault.TransactionContent, fmt.Sprintf("the transaction is bound to domain %s, and domain %s is selected", t.Domain, orNone(h.domain)))
	}
	d := c.State().Domains[t.Domain]
	if d == nil || d.Created != t.DomainCreated {
		return end(fault.DomainUnknown, "domain "+string(t.Domain)+", to which the transaction is bound, was dropped")
	}
	return t, d, answer{}, true
}

func orNone(d ident.Domain) string {
	if d == "" {
		return "(none)"
	}
	return string(d)
}

// revertBound drops the open transaction; a domain that was dropped meanwhile does not keep it from that.
func (c *Control) revertBound(h head) answer {
	dropped := uint32(0)
	if t, known := c.State().Transaction(h.transaction); known {
		dropped = t.Count
	}
	text := "transaction reverted; " + count(dropped, "statement") + " dropped"
	a, _ := c.effect(h, &registry.SetTransactionState{Transaction: h.transaction, To: registry.TransactionReverted}, text)
	c.survey.Sweep()
	return a
}

// attach binds a transaction to the session of its owner (G-056). One that is over is taken only for the repetition of a command, which may be its COMMIT.
// One that is unknown here may be known to the leader, who checks each change anyway.
func (c *Control) attach(ctx context.Context, req Request) (_ answer, ok bool) {
	if c.cfg.Others != nil {
		c.cfg.Others.CatchUp(ctx)
	}
	s := c.State()
	if t, known := s.Transaction(req.Transaction); known {
		code, why := unusableBy(req.User, t)
		if _, repeated := s.Execution(req.Reference); code == fault.TransactionOwner || code != "" && !repeated {
			return answer{diagnostics: fault.Diagnostics{complaint(fault.StageAdmit, code, why)}}, false
		}
	}
	c.bind(req.Transaction, true)
	return answer{}, true
}

// unusableBy says why a user cannot go on with a transaction; the code is empty if the user can.
func unusableBy(user ident.Name, t *registry.Transaction) (fault.Code, string) {
	switch {
	case t.Owner != user:
		return fault.TransactionOwner, "transaction " + t.ID.String() + " belongs to another user"
	case t.State != registry.TransactionOpen:
		return fault.TransactionState, "transaction " + t.ID.String() + " is " + t.State.String()
	}
	return "", ""
}

// bind notes that a live session holds the transaction; bound transactions do not expire.
func (c *Control) bind(id ident.Reference, live bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if live && c.term == nil {
		c.mu.bound[id] = true
	} else {
		delete(c.mu.bound, id)
	}
}

// Bound says whether a live session holds the transaction: one of this node, or for the Control of a term one of any node.
func (c *Control) Bound(id ident.Reference) bool {
	if c.term != nil {
		return c.term.Bound(c.ctx, id)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.bound[id]
}

// EndSession tells that the session that held a transaction is gone. clean is an orderly end by the client, which reverts the transaction;
// any other loss leaves it open until it expires (nspl 2.5, rule 8). A zero id does nothing.
func (c *Control) EndSession(ctx context.Context, user ident.Name, id ident.Reference, clean bool) error {
	if id.IsZero() {
		return nil
	}
	c.bind(id, false)
	t, known := c.State().Transaction(id)
	if !clean || !known || t.State != registry.TransactionOpen {
		return nil
	}
	ctx, cancel := osclock.WithTimeout(ctx, settleTimeout)
	defer cancel()
	res, err := c.propose(ctx, &registry.Command{User: user, Domain: t.Domain, Body: &registry.SetTransactionState{
		Transaction: id, To: registry.TransactionReverted,
	}})
	if err == nil && res.Outcome.Failed() {
		return fault.New(res.Outcome.Code, "control.EndSession", ident.Ref{}, res.Outcome.Text, nil)
	}
	return err
}

// expireIdle is the goroutine that lets unbound idle transactions expire.
func (c *Control) expireIdle() {
	osclock.Every(c.ctx, housekeeping, func() {
		c.followClock()
		c.survey.Sweep()
		now := osclock.UTC()
		for _, t := range c.State().Transactions() {
			if t.State != registry.TransactionOpen || now.NS()-t.Active.NS() < int64(c.State().Limits.Idle) || c.Bound(t.ID) {
				continue
			}
			ctx, cancel := c.limited()
			_, err := c.propose(ctx, &registry.Command{User: t.Owner, Domain: t.Domain, Body: &registry.SetTransactionState{
				Transaction: t.ID, To: registry.TransactionExpired,
			}})
			cancel()
			if err != nil {
				c.cfg.Logger.Warn("an idle transaction could not be expired", "transaction", t.ID.String(), "error", err)
			}
		}
	})
}
