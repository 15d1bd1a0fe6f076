// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// denial says why a user may not do something; it is empty if they may. It never tells whether the domain exists.
func denial(s *registry.State, user ident.Name, right ident.Right, domain ident.Domain) string {
	switch {
	case s.May(user, right, domain):
		return ""
	case !s.May(user, ident.RightLogin, ""):
		return "there is no user " + string(user)
	case right == ident.RightAdmin:
		domain = ""
	case domain == "":
		return "user " + string(user) + " has the right " + right.String() + " on no domain"
	}
	return "user " + string(user) + " lacks the right " + right.On(domain)
}

// Permit judges what is no statement; an empty domain is any. The error is `user.denied`.
func (c *Control) Permit(ctx context.Context, user ident.Name, right ident.Right, domain ident.Domain) error {
	if c.cfg.Others != nil {
		c.cfg.Others.CatchUp(ctx)
	}
	if why := denial(c.State(), user, right, domain); why != "" {
		return fault.New(fault.UserDenied, "", ident.Ref{}, why, nil)
	}
	return nil
}

// denied judges a statement by its traits. Inside a transaction, the domain of that counts for the selected one.
func (c *Control) denied(h head) (answer, bool) {
	s, is, selected := c.State(), ast.TraitsOf(h.stmt), h.domain
	if t, known := s.Transaction(h.transaction); known && !is.Reads() {
		selected = t.Domain
	}
	why := denial(s, h.user, is.Right, is.In(selected))
	if why == "" {
		return answer{}, false
	}
	if e, known := s.Execution(h.reference); known && e.Owner == h.user {
		why += "; what an earlier attempt under this reference did stays done"
	}
	return refuse(fault.StageAdmit, fault.UserDenied, h.span, why), true
}

// deniedOperation judges a transaction at its COMMIT: rights may have gone since its statements were queued.
func (c *Control) deniedOperation(h head, steps []planner.Step) (answer, bool) {
	for _, s := range steps {
		for i, stmt := range s.Statements {
			h.stmt = stmt
			if a, denied := c.denied(h); denied {
				a.diagnostics[0].Message = fmt.Sprintf("operation %d: %s; nothing was applied, and the transaction stays open", s.First+i, a.diagnostics[0].Message)
				return a, true
			}
		}
	}
	return answer{}, false
}

func (c *Control) createUser(h head, s *ast.CreateUser) answer {
	u := registry.User{Name: s.Name.Name, Restricted: s.Restricted, Serial: rand.Uint64()}
	return c.putUser(h, s.Password, &registry.PutUser{User: u, IfNotExists: s.IfNotExists}, "created")
}

// putUser hashes the password here, once, so that no command, log or snapshot ever holds it.
func (c *Control) putUser(h head, password ast.Secret, body *registry.PutUser, verb string) answer {
	phc, err := c.cfg.Hasher.Hash(password.Reveal())
	if err != nil {
		return answer{diagnostics: fromError(fault.StageApply, fault.ControlUnavailable, err)}
	}
	body.User.PHC = phc
	a, _ := c.effect(h, body, object(ident.KindUser, body.User.Name)+" "+verb)
	return a
}

func (c *Control) grant(h head, s *ast.Grant) answer {
	verb := " granted to "
	if s.Revoke {
		verb = " revoked from "
	}
	text := s.Right.On(s.Domain.Name) + verb + string(s.User.Name)
	if s.Right != ident.RightAdmin && c.State().May(s.User.Name, ident.RightAdmin, "") {
		text += ", who may do everything until REVOKE ADMIN"
	}
	a, _ := c.effect(h, &registry.SetRight{User: s.User.Name, Right: s.Right, Domain: s.Domain.Name, Revoke: s.Revoke}, text)
	return a
}

// RestoreAdministrator makes a user exist, with this hash, as an administrator. It asks for no right: the caller has proof that the owner of the
// data folder wants it. After an error it may be repeated.
func (c *Control) RestoreAdministrator(ctx context.Context, name ident.Name, phc string) error {
	ctx, cancel := osclock.WithTimeout(ctx, settleTimeout)
	defer cancel()
	u := registry.User{Name: name, PHC: phc, Serial: rand.Uint64()}
	for _, b := range []registry.Body{
		&registry.PutUser{User: u, IfNotExists: true}, &registry.PutUser{User: u, Alter: true}, &registry.SetRight{User: name, Right: ident.RightAdmin},
	} {
		res, err := c.propose(ctx, &registry.Command{Body: b})
		if err != nil {
			return err
		}
		if res.Outcome.Failed() {
			return fault.New(res.Outcome.Code, "control.RestoreAdministrator", ident.Ref{}, res.Outcome.Text, nil)
		}
	}
	return nil
}
