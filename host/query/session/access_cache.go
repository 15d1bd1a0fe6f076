// SPDX-License-Identifier: Apache-2.0

package session

import (
	"sync"
	"weak"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxCachedRelations limits the memory of an accessCache.
const maxCachedRelations = 64

// An accessCache remembers what the role of a session may do in its domain. A statement checks its privileges
// about ten times, and each check would otherwise visit all roles of which the role is a member.
//
// The answers hold for one control state, principal and domain. A question about any other discards them. So
// the first check after a REVOKE, which has made a new state, already sees it.
//
// The zero value is empty. It is safe for concurrent use, because cursors and subscriptions check their permits
// outside the session's goroutine.
type accessCache struct {
	mu sync.Mutex
	// state is weak, so that an idle session does not keep old definitions in memory.
	state     weak.Pointer[registry.State]
	principal principal
	domain    ident.Domain

	summary   roleAccess
	relations map[ident.Name]ident.Privileges
}

// roleAccess is what a role has or inherits in a domain.
type roleAccess struct {
	// isValid is the result of principal.isValid. The other fields do not depend on it.
	isValid bool
	// rights includes ident.RightConnect if hasGrant is set.
	rights ident.Right
	// hasGrant is set if the role has a privilege on some table, view or schema.
	hasGrant bool
}

// access returns the access of the principal's role to a domain.
func (p principal) access(state *registry.State, domain ident.Domain) roleAccess {
	c := p.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(state, p, domain)
	return c.summary
}

// privilegesOn is registry.State.PrivilegesOn. d may be an earlier revision than the one in state.
func (p principal) privilegesOn(state *registry.State, d *registry.Domain, relation ident.Name) ident.Privileges {
	if d != state.Domains[d.Name] {
		return state.PrivilegesOn(p.role, d, relation)
	}
	c := p.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(state, p, d.Name)
	held, known := c.relations[relation]
	if !known {
		if c.relations == nil || len(c.relations) == maxCachedRelations {
			c.relations = map[ident.Name]ident.Privileges{}
		}
		held = state.PrivilegesOn(p.role, d, relation)
		c.relations[relation] = held
	}
	return held
}

// refresh replaces the answers, unless they are for these arguments.
func (c *accessCache) refresh(state *registry.State, p principal, domain ident.Domain) {
	if c.state.Value() == state && c.principal == p && c.domain == domain {
		return
	}
	c.state, c.principal, c.domain = weak.Make(state), p, domain
	c.summary = roleAccess{
		isValid:  p.isValid(state),
		rights:   state.Rights(p.role, domain),
		hasGrant: state.HasGrant(p.role, domain, ident.AnyPrivilege),
	}
	if c.summary.hasGrant {
		c.summary.rights |= ident.RightConnect
	}
	clear(c.relations)
}
