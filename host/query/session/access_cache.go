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
// The answers hold for one control state, role and domain. A question about any other discards them. So the
// first check after a REVOKE, which has made a new state, already sees it.
//
// The zero value is empty. It is safe for concurrent use, because cursors and subscriptions check their permits
// outside the session's goroutine.
type accessCache struct {
	mu sync.Mutex
	// state is weak, so that an idle session does not keep old definitions in memory.
	state  weak.Pointer[registry.State]
	role   ident.Name
	domain ident.Domain

	summary   roleAccess
	relations map[ident.Name]ident.Privileges
}

// roleAccess is what a role has or inherits in a domain.
type roleAccess struct {
	// rights includes ident.RightConnect if hasGrant is set.
	rights ident.Right
	// hasGrant is set if the role has a privilege on some table, view or schema.
	hasGrant bool
}

// access returns the access of a role to a domain.
func (c *accessCache) access(state *registry.State, role ident.Name, domain ident.Domain) roleAccess {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(state, role, domain)
	return c.summary
}

// privilegesOn is registry.State.PrivilegesOn. d may be an earlier revision than the one in state.
func (c *accessCache) privilegesOn(
	state *registry.State, role ident.Name, d *registry.Domain, relation ident.Name,
) ident.Privileges {
	if d != state.Domains[d.Name] {
		return state.PrivilegesOn(role, d, relation)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh(state, role, d.Name)
	held, known := c.relations[relation]
	if !known {
		if c.relations == nil || len(c.relations) == maxCachedRelations {
			c.relations = map[ident.Name]ident.Privileges{}
		}
		held = state.PrivilegesOn(role, d, relation)
		c.relations[relation] = held
	}
	return held
}

// refresh replaces the answers, unless they are for these arguments.
func (c *accessCache) refresh(state *registry.State, role ident.Name, domain ident.Domain) {
	if c.state.Value() == state && c.role == role && c.domain == domain {
		return
	}
	c.state, c.role, c.domain = weak.Make(state), role, domain
	c.summary = roleAccess{
		rights:   state.Rights(role, domain),
		hasGrant: state.HasGrant(role, domain, ident.AnyPrivilege),
	}
	if c.summary.hasGrant {
		c.summary.rights |= ident.RightConnect
	}
	clear(c.relations)
}
