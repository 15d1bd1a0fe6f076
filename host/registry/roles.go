// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"iter"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// NoPassword is the User.PHC of a role that has none.
const NoPassword = "*"

// AlterRole changes the attributes of a role. A role that is no administrator may change only its own password.
type AlterRole struct {
	Name ident.Name
	// PHC and SCRAM replace the password, unless PHC is empty.
	PHC, SCRAM string
	// NoLogin and ValidUntil are as in User, and apply only if the field before them is set.
	SetsLogin, NoLogin bool
	SetsValidUntil     bool
	ValidUntil         int64
	// ConnectionLimit is negative for none.
	SetsConnectionLimit bool
	ConnectionLimit     int32
}

// SetMembership adds each of Members to each of Roles or, with Revoke, removes it.
type SetMembership struct {
	Roles, Members []ident.Name
	Revoke         bool
}

// CanLogIn reports whether the role has LOGIN and a password that has not expired.
func (u User) CanLogIn(now vtime.UTC) bool {
	const nanosPerSecond = 1_000_000_000
	hasExpired := u.ValidUntil != 0 && now.NS()/nanosPerSecond >= u.ValidUntil
	return u.PHC != "" && u.PHC != NoPassword && !u.NoLogin && !hasExpired
}

// isLastingAdministrator reports whether u is an administrator who can log in at any time.
func (u User) isLastingAdministrator() bool {
	return !u.Restricted && !u.NoLogin && u.ValidUntil == 0 && u.PHC != NoPassword
}

// isLastAdministrator reports whether the cluster could be left without an administrator if it lost u.
func (s *State) isLastAdministrator(u User) bool {
	if !u.isLastingAdministrator() {
		return false
	}
	for _, other := range s.Users {
		if other.Name != u.Name && other.isLastingAdministrator() {
			return false
		}
	}
	return true
}

// Memberships yields a role, and those of which it is directly or indirectly a member. It may yield one twice.
func (s *State) Memberships(role ident.Name) iter.Seq[ident.Name] {
	return func(yield func(ident.Name) bool) { s.visitMemberships(role, map[ident.Name]bool{}, yield) }
}

func (s *State) visitMemberships(role ident.Name, expanded map[ident.Name]bool, yield func(ident.Name) bool) bool {
	if !yield(role) {
		return false
	}
	parents := s.Users[role].MemberOf
	if len(parents) == 0 || expanded[role] {
		return true
	}
	expanded[role] = true
	for _, parent := range parents {
		if !s.visitMemberships(parent, expanded, yield) {
			return false
		}
	}
	return true
}

// grantees yields the names whose grants apply to a role.
func (s *State) grantees(role ident.Name) iter.Seq[ident.Name] {
	return func(yield func(ident.Name) bool) {
		if yield(ident.Public) {
			s.Memberships(role)(yield)
		}
	}
}

// IsMember reports whether member is role, or inherits its privileges.
func (s *State) IsMember(member, role ident.Name) bool {
	for name := range s.Memberships(member) {
		if name == role {
			return true
		}
	}
	return false
}

// MayAssume reports whether a user may act as a role, with SET ROLE.
func (s *State) MayAssume(user, role ident.Name) bool {
	_, known := s.Users[role]
	return known && (s.May(user, ident.RightAdmin, "") || s.IsMember(user, role))
}

// Rights returns the privileges that a role has or inherits on a domain; for an empty domain, on any. As
// in PostgreSQL, the members of an administrator do not inherit ADMIN.
func (s *State) Rights(role ident.Name, domain ident.Domain) (held ident.Right) {
	if u, known := s.Users[role]; known && !u.Restricted {
		return ident.RightAdmin
	}
	for name := range s.Memberships(role) {
		grants := s.Users[name].Grants
		held |= grants[domain]
		if domain == "" {
			for _, rights := range grants {
				held |= rights
			}
		}
	}
	return held
}

// checkRoles rejects a command that names a role which does not exist.
func (s *State) checkRoles(names []ident.Name) (_ Result, ok bool) {
	for _, name := range names {
		if _, known := s.Users[name]; !known {
			return refused(fault.UserUnknown, "there is no role "+string(name)), false
		}
	}
	return Result{}, true
}

func (b *AlterRole) apply(s *State, c *Command) (*State, Result) {
	changesOwnPassword := b.Name == c.User && !b.SetsLogin && !b.SetsValidUntil && !b.SetsConnectionLimit
	if s.Users[c.User].Restricted && !changesOwnPassword {
		return s, needsAdmin(c.User)
	}
	if res, ok := s.checkRoles([]ident.Name{b.Name}); !ok {
		return s, res
	}
	u := s.Users[b.Name]
	if b.PHC != "" {
		u.PHC, u.SCRAM = b.PHC, b.SCRAM
	}
	if b.SetsLogin {
		u.NoLogin = b.NoLogin
	}
	if b.SetsValidUntil {
		u.ValidUntil = b.ValidUntil
	}
	if b.SetsConnectionLimit {
		u.LoginRules.ConnectionLimit = ConnectionLimit(b.ConnectionLimit)
	}
	if !u.isLastingAdministrator() && s.isLastAdministrator(s.Users[b.Name]) {
		return s, refused(fault.UserLast, "user "+string(b.Name)+" is the last administrator, and must be able to log in")
	}
	return s.withUser(u), applied()
}

func (b *SetMembership) apply(s *State, c *Command) (*State, Result) {
	if s.Users[c.User].Restricted {
		return s, needsAdmin(c.User)
	}
	if res, ok := s.checkRoles(slices.Concat(b.Roles, b.Members)); !ok {
		return s, res
	}
	next := *s
	next.Users = maps.Clone(s.Users)
	for _, role := range b.Roles {
		for _, member := range b.Members {
			if !b.Revoke && next.IsMember(role, member) {
				return s, refused(fault.ArgumentInvalid,
					"role "+string(member)+" cannot join "+string(role)+", because it would be a member of itself")
			}
			next.Users[member] = next.Users[member].withMembership(role, !b.Revoke)
		}
	}
	return &next, applied()
}

// withMembership returns u as a member of a role, or as none.
func (u User) withMembership(role ident.Name, isMember bool) User {
	i, wasMember := slices.BinarySearch(u.MemberOf, role)
	switch {
	case isMember && !wasMember:
		u.MemberOf = slices.Insert(slices.Clone(u.MemberOf), i, role)
	case !isMember && wasMember:
		u.MemberOf = slices.Concat(u.MemberOf[:i], u.MemberOf[i+1:])
	}
	return u
}

// withoutRole returns the state without a role, its memberships, its grants and its defaults.
func (s *State) withoutRole(role ident.Name) *State {
	next := *s
	next.Users = make(map[ident.Name]User, len(s.Users))
	for name, u := range s.Users {
		if name != role {
			next.Users[name] = u.withMembership(role, false)
		}
	}
	next.Domains = s.domainsWithout(role)
	return &next
}
