// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// User is a role. PHC is the argon2id hash of its password, or NoPassword; the password is nowhere.
type User struct {
	Name ident.Name
	PHC  string
	// SCRAM is the verifier of the same password for the PostgreSQL port. It is empty if the password was
	// set by an earlier release, and has not been used since.
	SCRAM string
	// Restricted is false for an administrator, whose Grants rest.
	Restricted bool
	// Grants has the set of rights for each domain with any.
	Grants map[ident.Domain]ident.Right
	// Serial tells the user from an earlier one of the name. The proposer of CREATE USER draws it.
	Serial uint64
	// NoLogin is set for a role that only has privileges and members.
	NoLogin bool
	// ValidUntil is when the password expires, in Unix seconds. Zero means never.
	ValidUntil int64
	// MemberOf lists the roles whose privileges it inherits, in ascending order.
	MemberOf []ident.Name
	// LoginRules are not inherited.
	LoginRules ident.LoginRules
}

// May reports whether a user exists, and has or inherits a right on a domain; for an empty domain, on any.
func (s *State) May(user ident.Name, right ident.Right, domain ident.Domain) bool {
	u, known := s.Users[user]
	switch {
	case !known || right == ident.RightLogin:
		return known
	case right == ident.RightAdmin: // it is not inherited
		return !u.Restricted
	}
	return s.Rights(user, domain).Includes(right) ||
		right == ident.RightConnect && s.HasGrant(user, domain, ident.AnyPrivilege)
}

// SeenBy is the state without the domains that a user may not read. It is for showing only.
func (s *State) SeenBy(user ident.Name) *State {
	seen := *s
	seen.Domains = maps.Clone(s.Domains)
	maps.DeleteFunc(seen.Domains, func(name ident.Domain, _ *Domain) bool { return !s.May(user, ident.RightRead, name) })
	return &seen
}

// Administrators lists them in ascending order.
func (s *State) Administrators() []ident.Name {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.Users)), func(name ident.Name) bool { return s.Users[name].Restricted })
}

// needsAdmin rejects a command about users. The proposer has checked the privilege too, but an entry
// that was in flight must not undo a REVOKE ADMIN.
func needsAdmin(user ident.Name) Result {
	return refused(fault.UserDenied, "user "+string(user)+" lacks the privilege ADMIN")
}

func (b *PutUser) apply(s *State, c *Command) (*State, Result) {
	if s.Users[c.User].Restricted {
		return s, needsAdmin(c.User)
	}
	u, known := s.Users[b.User.Name]
	switch {
	case b.AddVerifier && (!known || u.PHC != b.User.PHC):
		return s, refused(fault.UserUnknown, "user "+string(b.User.Name)+" was changed")
	case b.AddVerifier:
		u.SCRAM = cmp.Or(u.SCRAM, b.User.SCRAM)
		return s.withUser(u), applied()
	case b.Alter && !known:
		return s, refused(fault.UserUnknown, "there is no user "+string(b.User.Name))
	case b.Alter:
		u.PHC, u.SCRAM = b.User.PHC, b.User.SCRAM
		return s.withUser(u), applied()
	case known && b.IfNotExists:
		return s, alreadyExisted("USER " + string(b.User.Name))
	case known:
		return s, refused(fault.UserExists, "user "+string(b.User.Name)+" exists")
	}
	if res, ok := s.checkRoles(b.User.MemberOf); !ok {
		return s, res
	}
	return s.withUser(b.User), applied()
}

func (b *DropUser) apply(s *State, c *Command) (*State, Result) {
	if s.Users[c.User].Restricted {
		return s, needsAdmin(c.User)
	}
	u, known := s.Users[b.Name]
	switch {
	case !known:
		return s, refused(fault.UserUnknown, "there is no user "+string(b.Name))
	case c.User == b.Name:
		return s, refused(fault.UserSelf, "user "+string(b.Name)+" cannot drop itself")
	case len(s.Users) == 1:
		return s, refused(fault.UserLast, "user "+string(b.Name)+" is the last one")
	case s.isLastAdministrator(u):
		return s, refused(fault.UserLast, "user "+string(b.Name)+" is the last administrator")
	}
	return s.withoutRole(b.Name), applied()
}

func (b *SetRight) apply(s *State, c *Command) (*State, Result) {
	if s.Users[c.User].Restricted {
		return s, needsAdmin(c.User)
	}
	u, known := s.Users[b.User]
	switch admin := b.Right == ident.RightAdmin; {
	case !known:
		return s, refused(fault.UserUnknown, "there is no user "+string(b.User))
	case admin && b.Revoke && s.isLastAdministrator(u):
		return s, refused(fault.UserLast, "user "+string(b.User)+" is the last administrator")
	case admin:
		u.Restricted = b.Revoke
	case s.Domains[b.Domain] == nil:
		return s, refused(fault.DomainUnknown, "there is no domain "+string(b.Domain))
	default:
		u = u.holding(b.Domain, u.Grants[b.Domain].Changed(b.Right, b.Revoke))
	}
	return s.withUser(u), applied()
}

func (s *State) withUser(u User) *State {
	next := *s
	next.Users = maps.Clone(s.Users)
	next.Users[u.Name] = u
	return &next
}

// usersWithout takes the grants on a domain away, so that none passes to a later one of its name.
func (s *State) usersWithout(domain ident.Domain) map[ident.Name]User {
	all := maps.Clone(s.Users)
	for name, u := range s.Users {
		if u.Grants[domain] != 0 {
			all[name] = u.holding(domain, 0)
		}
	}
	return all
}

func (u User) holding(domain ident.Domain, rights ident.Right) User {
	grants := map[ident.Domain]ident.Right{}
	maps.Copy(grants, u.Grants)
	grants[domain] = rights
	if rights == 0 {
		delete(grants, domain)
	}
	u.Grants = grants
	if len(grants) == 0 {
		u.Grants = nil // as a snapshot gives it
	}
	return u
}
