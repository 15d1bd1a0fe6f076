// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// noRole is the value of the setting role while the session acts as the user who has logged in.
const noRole = "none"

// A principal is a user who has logged in, and the role whose privileges count. That is the same name,
// unless SET ROLE has chosen another.
type principal struct {
	user, role ident.Name
	// serial distinguishes the user from a later one of the same name.
	serial uint64
	// cache is that of the session.
	cache *accessCache
}

func (s *session) principal() principal {
	return principal{user: s.options.User, role: s.role(), serial: s.serial, cache: &s.accessCache}
}

// role returns the result of current_user.
func (s *session) role() ident.Name {
	if s.settings == nil { // the login is not complete
		return s.options.User
	}
	return cmp.Or(s.settings.role, s.options.User)
}

// loginBehindRole returns the value for control.Request.Login.
func (s *session) loginBehindRole() ident.Name {
	if s.role() == s.options.User {
		return ""
	}
	return s.options.User
}

// isValid reports whether the user still exists, and may still act as the role.
func (p principal) isValid(state *registry.State) bool {
	user, known := state.Users[p.user]
	return known && user.Serial == p.serial && (p.role == p.user || state.MayAssume(p.user, p.role))
}

// holds reports whether the principal is valid, and its role has a right.
func (p principal) holds(state *registry.State, right ident.Right, domain ident.Domain) bool {
	if domain == "" {
		return state.May(p.role, right, domain) && p.isValid(state)
	}
	access := p.access(state, domain)
	return access.isValid && access.rights.Includes(right)
}

// errEnded is the error for a principal that does not even hold ident.RightLogin.
func (p principal) errEnded(state *registry.State) error {
	if user, known := state.Users[p.user]; !known || user.Serial != p.serial {
		return query.NewError(fault.UserDenied, "user "+string(p.user)+" was dropped", "log in again")
	}
	return query.NewError(fault.UserDenied, fmt.Sprintf("user %s is not a member of the role %.100q", p.user, p.role),
		"ask an administrator to GRANT the role, or do without it: run RESET ROLE, or log in without the option role")
}

// markAdministrator records in the account of ctx whether the current role is an administrator, who can run small
// statements however full the node is. Each statement calls it, so it follows GRANT, REVOKE and SET ROLE.
func (s *session) markAdministrator(ctx context.Context) {
	isAdministrator := s.holds(s.config.Control.State(), ident.RightAdmin, "")
	if isAdministrator == s.isAdministrator {
		return
	}
	if account := memaccount.FromContext(ctx); account != nil {
		account.SetAdministrator(isAdministrator)
		s.isAdministrator = isAdministrator
	}
}

// checkRoleChange fails unless the session may continue with the role in some settings.
func (s *session) checkRoleChange(next *settings) error {
	if next.role == s.settings.role {
		return nil
	}
	if t := &s.txn; !t.definitions.IsZero() || t.staged > 0 || len(t.early) > 0 {
		return query.NewError(fault.TransactionActive, "the role cannot change after the transaction has changed definitions",
			"run SET ROLE before them, or COMMIT first")
	}
	chosen, state := s.principal(), s.config.Control.State()
	chosen.role = cmp.Or(next.role, chosen.user)
	if _, known := state.Users[chosen.role]; !known {
		return query.NewError(fault.QueryOption, fmt.Sprintf("there is no role %.100q", chosen.role), "")
	}
	if !chosen.holds(state, ident.RightLogin, "") {
		return chosen.errEnded(state)
	}
	return nil
}

// checkRole fails if the session has a role of which its user is not a member.
func (s *session) checkRole(ctx context.Context) error {
	if s.role() == s.options.User {
		return nil
	}
	return s.authorize(ctx, ident.RightLogin)
}
