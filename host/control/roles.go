// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/nervix-go/nervix/host/control/users/scram"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

// noOwners is the response to OWNER TO.
const noOwners = "OWNER TO has no effect, because objects have no owners; the privilege WRITE allows changing them"

// allowedWithoutRight reports whether a user may execute a statement without the right in its traits.
func allowedWithoutRight(s *registry.State, h call, domain ident.Domain) bool {
	_, known := s.Users[h.user]
	switch stmt := h.stmt.(type) {
	case *ast.AlterUser: // earlier releases reject the command
		return known && stmt.Name.Name == h.user && s.Upgraded()
	case *ast.AlterRole:
		return known && stmt.Name.Name == h.user && stmt.OnlyPassword()
	case *ast.SetDefault:
		return known && setsOwnDefault(s, h.user, stmt)
	case *ast.Begin, *ast.Commit: // each statement of the transaction is checked too
		return known && s.HasGrant(h.user, domain, ident.WritePrivileges)
	}
	return false
}

// ResolveSessionRoles replaces CURRENT_USER, CURRENT_ROLE and SESSION_USER in a statement with names of roles.
func (req Request) ResolveSessionRoles(s *registry.State, stmt ast.Statement) {
	for _, role := range ast.RolesIn(stmt) {
		_, exists := s.Users[role.Name] // CREATE USER accepts these names
		switch {
		case exists:
		case role.Name == ast.SessionUser:
			role.Name = cmp.Or(req.Login, req.User)
		case ast.IsSessionRole(role.Name):
			role.Name = req.User
		}
	}
}

// rejectUnknownGrantee checks the roles in a GRANT or REVOKE of privileges. The planner knows no roles.
func rejectUnknownGrantee(s *registry.State, stmt ast.Statement) (_ response, rejected bool) {
	grant, ok := stmt.(*ast.GrantPrivileges)
	if !ok {
		return response{}, false
	}
	for _, role := range grant.Grantees {
		if _, known := s.Users[role.Name]; !known && role.Name != ident.Public {
			message := "there is no role " + string(role.Name)
			return rejectWithHint(fault.UserUnknown, role.Span, message, "CREATE ROLE it first"), true
		}
	}
	return response{}, false
}

// roleManager executes the statements about roles, and a GRANT or REVOKE outside a transaction.
type roleManager struct{ ld *Leader }

// execute returns false for any other statement.
func (m roleManager) execute(h call) (_ response, handled bool) {
	switch s := h.stmt.(type) {
	case *ast.CreateRole:
		return m.create(h, s), true
	case *ast.AlterRole:
		return m.alter(h, s.Name.Name, s.RoleOptions), true
	case *ast.AlterUser:
		if !m.ld.State().May(h.user, ident.RightAdmin, "") {
			return m.alter(h, s.Name.Name, ast.RoleOptions{Password: &s.Password}), true
		}
	case *ast.SetDefault:
		return m.setDefault(h, s), true
	case *ast.SetConnectionLimit:
		return m.setConnectionLimit(h, s), true
	case *ast.DropRole:
		return m.drop(h, s), true
	case *ast.GrantRole:
		body := &registry.SetMembership{Roles: namesOf(s.Roles), Members: namesOf(s.Members), Revoke: s.Revoke}
		return m.commit(h, body, grantedText(s.Revoke, "role")), true
	case *ast.GrantPrivileges:
		if h.transaction.IsZero() {
			return m.grant(h, s), true
		}
	}
	return response{}, false
}

func (m roleManager) commit(h call, body registry.Body, text string) response {
	a, _ := m.ld.commitBody(h, body, text) // these commands are never stale
	return a
}

func grantedText(revoke bool, what string) string {
	if revoke {
		return what + " revoked"
	}
	return what + " granted"
}

// namesOf returns the distinct names in ascending order.
func namesOf(ids []ast.Ident) (names []ident.Name) {
	for _, id := range ids {
		names = append(names, id.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// attributes converts options to the fields that store them. It hashes the password, so that no log
// entry contains it.
func (m roleManager) attributes(o ast.RoleOptions) (change registry.AlterRole, _ fault.Diagnostics) {
	if o.Login != nil {
		change.SetsLogin, change.NoLogin = true, !*o.Login
	}
	if o.ValidUntil != nil {
		change.ValidUntil, change.SetsValidUntil = ast.ExpiryOf(o.ValidUntil.Value)
	}
	if o.ConnectionLimit != nil {
		change.SetsConnectionLimit, change.ConnectionLimit = true, *o.ConnectionLimit
	}
	if o.NoPassword || o.Password != nil && o.Password.Reveal() == "" {
		change.PHC = registry.NoPassword
		return change, nil
	}
	if o.Password == nil {
		return change, nil
	}

	password := o.Password.Reveal()
	phc, err := m.ld.cfg.Hasher.Hash(password)
	if err != nil {
		return change, fromError(fault.StageApply, fault.ControlUnavailable, err)
	}
	change.PHC, change.SCRAM = phc, scram.Hash(password, scram.ChosenIterations)
	return change, nil
}

func (m roleManager) create(h call, s *ast.CreateRole) response {
	options := s.RoleOptions
	options.NoPassword = options.Password == nil
	set, errs := m.attributes(options)
	if len(errs) > 0 {
		return response{diagnostics: errs}
	}
	role := registry.User{
		Name: s.Name.Name, PHC: set.PHC, SCRAM: set.SCRAM, Restricted: true, Serial: rand.Uint64(),
		NoLogin: !set.SetsLogin || set.NoLogin, ValidUntil: set.ValidUntil, MemberOf: namesOf(s.MemberOf),
	}
	if set.SetsConnectionLimit {
		role.LoginRules.ConnectionLimit = registry.ConnectionLimit(set.ConnectionLimit)
	}
	return m.commit(h, &registry.PutUser{User: role, IfNotExists: s.IfNotExists}, "ROLE "+string(role.Name)+" created")
}

func (m roleManager) alter(h call, name ident.Name, options ast.RoleOptions) response {
	change, errs := m.attributes(options)
	if len(errs) > 0 {
		return response{diagnostics: errs}
	}
	change.Name = name
	return m.commit(h, &change, "ROLE "+string(name)+" altered")
}

func (m roleManager) drop(h call, s *ast.DropRole) response {
	role := "ROLE " + string(s.Name.Name)
	if _, known := m.ld.State().Users[s.Name.Name]; !known && s.IfExists {
		return response{text: role + missingNote}
	}
	return m.commit(h, &registry.DropUser{Name: s.Name.Name}, role+" dropped")
}

// grant commits only the grants. That needs no plan and no lock, and leaves the graph as it is.
func (m roleManager) grant(h call, s *ast.GrantPrivileges) response {
	h.domain = ast.TraitsOf(s).In(h.domain)
	for range maxPlanAttempts {
		d, a, ok := m.ld.selected(h)
		if !ok {
			return a
		}
		at, errs := m.ld.preflight.Read(d)
		if len(errs) > 0 {
			return response{diagnostics: errs}
		}
		changes, errs := at.Catalog.GrantChanges(s)
		if len(errs) > 0 {
			return response{diagnostics: errs}
		}
		cmd := &registry.Command{
			Body: &registry.MutateModels{Domain: d.Name, Base: d.Model, Grants: changes},
			Text: grantedText(s.Revoke, cmp.Or(s.Privileges.String(), "CREATE")), Notices: revocationNotices(s),
		}
		a, stale := m.ld.commitCommand(h, cmd)
		if !stale {
			return a
		}
	}
	return reject(fault.StagePlan, fault.ControlPlanning, h.span,
		"domain "+string(h.domain)+" kept changing while the statement was planned")
}

// revocationNotices warns of a REVOKE that would deny more in PostgreSQL.
func revocationNotices(s *ast.GrantPrivileges) []registry.Notice {
	if !s.Revoke || s.Privileges&^ident.RelationPrivileges == 0 {
		return nil
	}
	text := "the privileges on tables, views and the domain still apply without " + s.Privileges.String() +
		"; revoke those too"
	return []registry.Notice{{Kind: registry.NoticeWarning, Text: text}}
}

// listGrants responds to LIST GRANTS with the statements that would give them.
func (fe *Frontend) listGrants(h call) response {
	d, a, ok := fe.selected(h)
	if !ok {
		return a
	}
	var p page
	for _, grant := range VisibleGrants(d) {
		p.add(print.Statement(ast.StatementOf(d.Name, grant)), encode(grant))
	}
	if p.text.Len()+len(p.data) > maxListBytes {
		return rejectWithHint(fault.QueryLimit, h.span, "the list of grants is too large for one response",
			"read information_schema.table_privileges")
	}
	return inspected(p.response(), nil)
}

// VisibleGrants returns the grants of a domain, except those on tables that a transaction has hidden.
func VisibleGrants(d *registry.Domain) (list []ident.Grant) {
	for grant := range d.Grants.All() {
		if !ast.BelongsToSession(string(grant.Name)) {
			list = append(list, grant)
		}
	}
	return list
}

// restoredGrants converts the grants of an archive.
func restoredGrants(archived []ident.Grant) (changes []ident.GrantChange, _ error) {
	for _, grant := range archived {
		if !grant.Valid() || max(len(grant.Role), len(grant.Name)) > ident.MaxNameBytes {
			return nil, fault.New(fault.BackupDamaged, "control.BeginRestore", ident.Ref{},
				"the archive has an invalid grant", nil)
		}
		changes = append(changes, ident.GrantChange{Grant: grant})
	}
	return changes, nil
}
