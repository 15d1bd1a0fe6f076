// SPDX-License-Identifier: Apache-2.0

package session

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// randomAccess returns a state in which the roles have random memberships, rights and grants.
func randomAccess(r *rand.Rand, roles []ident.Name, domains []ident.Domain, tables []ident.Name) *registry.State {
	state := &registry.State{Users: map[ident.Name]registry.User{}, Domains: map[ident.Domain]*registry.Domain{}}
	for i, name := range roles {
		user := registry.User{Name: name, Restricted: r.IntN(8) > 0, Grants: map[ident.Domain]ident.Right{}}
		if r.IntN(2) == 0 {
			user.MemberOf = roles[:r.IntN(i+1)]
		}
		if r.IntN(3) == 0 {
			user.Grants[domains[r.IntN(len(domains))]] = ident.DomainRights()[r.IntN(3)]
		}
		state.Users[name] = user
	}
	for _, name := range domains {
		d := &registry.Domain{Name: name}
		for range r.IntN(3) * len(tables) / 2 {
			d.Grants = d.Grants.With(ident.GrantChange{Grant: ident.Grant{
				Securable:  ident.Securable{Kind: ident.OnRelation, Name: tables[r.IntN(len(tables))]},
				Role:       roles[r.IntN(len(roles))],
				Privileges: []ident.Privileges{ident.Select, ident.Update}[r.IntN(2)],
			}})
		}
		state.Domains[name] = d
	}
	return state
}

func TestAccessCacheAgreesWithTheState(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	roles, domains := []ident.Name{"a", "b", "c"}, []ident.Domain{"x", "y"}
	var tables []ident.Name
	for i := range 2 * maxCachedRelations {
		tables = append(tables, ident.Name(fmt.Sprint("t", i)))
	}
	rights := append(ident.DomainRights(), ident.RightLogin, ident.RightConnect, ident.RightAdmin)

	var cache accessCache
	state := randomAccess(r, roles, domains, tables)
	earlier, role, domain := state, roles[0], domains[0]
	for step := range 600 {
		// Each step changes only one of the three things on which the answers depend.
		switch r.IntN(3) {
		case 0:
			earlier, state = state, randomAccess(r, roles, domains, tables)
		case 1:
			role = roles[r.IntN(len(roles))]
		case 2:
			domain = domains[r.IntN(len(domains))]
		}
		p := principal{user: role, role: role, cache: &cache}
		for _, right := range rights {
			if got := p.holds(state, right, domain); got != state.May(role, right, domain) {
				t.Fatalf("step %d: %s has %s on %s: %v", step, role, right, domain, got)
			}
		}
		for range 1 + r.IntN(len(tables)) {
			table := tables[r.IntN(len(tables))]
			for _, d := range []*registry.Domain{state.Domains[domain], earlier.Domains[domain]} {
				if got, want := p.privilegesOn(state, d, table), state.PrivilegesOn(role, d, table); got != want {
					t.Fatalf("step %d: %s has %s on %s, want %s", step, role, got, table, want)
				}
			}
		}
		p.serial++ // an earlier user of the same name
		if step%10 == 0 && p.holds(state, ident.RightLogin, domain) {
			t.Fatalf("step %d: a dropped user may still log in", step)
		}
		if len(cache.relations) > maxCachedRelations {
			t.Fatalf("step %d: the cache has %d relations", step, len(cache.relations))
		}
	}
}

func TestAnySinglePrivilegeAllowsConnecting(t *testing.T) {
	for _, privilege := range []ident.Privileges{ident.Select, ident.Insert, ident.Update, ident.Delete, ident.Truncate} {
		d := &registry.Domain{Name: "x"}
		d.Grants = d.Grants.With(ident.GrantChange{Grant: ident.Grant{
			Securable: ident.Securable{Kind: ident.OnRelation, Name: "t"}, Role: "a", Privileges: privilege,
		}})
		state := &registry.State{
			Users:   map[ident.Name]registry.User{"a": {Name: "a", Restricted: true}},
			Domains: map[ident.Domain]*registry.Domain{d.Name: d},
		}
		p := principal{user: "a", role: "a", cache: new(accessCache)}
		want := roleAccess{isValid: true, rights: ident.RightConnect, hasGrant: true}
		if got := p.access(state, d.Name); got != want {
			t.Errorf("a role with only %s has %+v, want %+v", privilege, got, want)
		}
	}
}
