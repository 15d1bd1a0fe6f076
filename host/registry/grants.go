// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Grants has the privileges that roles hold on the tables, views and schemas of one domain. It is immutable,
// and the zero value is empty. A lookup or a change takes logarithmic time.
//
// Grants on a table or view are stored under its name. Each change of definitions decides whose grants a
// name has afterwards:
//
//	ALTER TABLE a RENAME TO b             b gets the grants of a
//	DROP TABLE a                          the grants of a are removed
//	DROP TABLE a; CREATE TABLE a (..)     in one transaction, a keeps its grants
//	CREATE TABLE c (..)                   c gets the default privileges
//
// The third rule is how nervix apply, and an ALTER TABLE that copies its table, keep the grants.
type Grants struct {
	// Both maps have the same entries.
	bySecurable sorted.Map[securableFirst, ident.Privileges]
	byRole      sorted.Map[roleFirst, ident.Privileges]
}

// securableFirst and roleFirst are the same key in two orders.
type (
	securableFirst struct {
		on   ident.Securable
		role ident.Name
	}
	roleFirst securableFirst
)

func (k securableFirst) Compare(other securableFirst) int {
	if k.on != other.on {
		return k.on.Compare(other.on)
	}
	return cmp.Compare(k.role, other.role)
}

func (k roleFirst) Compare(other roleFirst) int {
	if k.role != other.role {
		return cmp.Compare(k.role, other.role)
	}
	return k.on.Compare(other.on)
}

// All yields the grants, ordered by securable and role.
func (g Grants) All() iter.Seq[ident.Grant] {
	return func(yield func(ident.Grant) bool) {
		for key, privileges := range g.bySecurable.All() {
			if !yield(ident.Grant{Securable: key.on, Role: key.role, Privileges: privileges}) {
				return
			}
		}
	}
}

// On returns the grants on one securable, ordered by role.
func (g Grants) On(on ident.Securable) (list []ident.Grant) {
	for key, privileges := range g.bySecurable.From(securableFirst{on: on}) {
		if key.on != on {
			break
		}
		list = append(list, ident.Grant{Securable: on, Role: key.role, Privileges: privileges})
	}
	return list
}

// of yields the grants to one role, without those that it inherits.
func (g Grants) of(role ident.Name) iter.Seq[ident.Grant] {
	return func(yield func(ident.Grant) bool) {
		for key, privileges := range g.byRole.From(roleFirst{role: role}) {
			if key.role != role || !yield(ident.Grant{Securable: key.on, Role: role, Privileges: privileges}) {
				return
			}
		}
	}
}

// With returns the grants after a change.
func (g Grants) With(c ident.GrantChange) Grants {
	key := securableFirst{c.Securable, c.Role}
	held := c.Apply(g.bySecurable.At(key))
	if held == 0 {
		return Grants{g.bySecurable.Without(key), g.byRole.Without(roleFirst(key))}
	}
	return Grants{g.bySecurable.With(key, held), g.byRole.With(roleFirst(key), held)}
}

func (g Grants) without(list []ident.Grant) Grants {
	for _, grant := range list {
		g = g.With(ident.GrantChange{Grant: grant, Revoke: true})
	}
	return g
}

func onRelation(name ident.Name) ident.Securable {
	return ident.Securable{Kind: ident.OnRelation, Name: name}
}

// PrivilegesOn returns what a role may do with the rows of a table or view. That includes what it
// inherits, the grants to ident.Public, and what ROWS and WRITE on the domain allow. role may be ident.Public.
func (s *State) PrivilegesOn(role ident.Name, d *Domain, relation ident.Name) (held ident.Privileges) {
	rights := s.Rights(role, d.Name)
	switch {
	case rights.Includes(ident.RightWrite):
		return ident.RelationPrivileges
	case rights.Includes(ident.RightRows):
		held = ident.Select
	}
	for grantee := range s.grantees(role) {
		held |= d.Grants.bySecurable.At(securableFirst{onRelation(relation), grantee})
	}
	return held
}

// HasGrant reports whether a role has or inherits one of some privileges on anything in a domain.
func (s *State) HasGrant(role ident.Name, domain ident.Domain, wanted ident.Privileges) bool {
	d := s.Domains[domain]
	if d == nil || d.Grants.byRole.Len() == 0 {
		return false
	}
	for grantee := range s.grantees(role) {
		for grant := range d.Grants.of(grantee) {
			if grant.Privileges&wanted != 0 {
				return true
			}
		}
	}
	return false
}

// domainsWithout removes the grants to a role, so that none passes to a later one of its name.
func (s *State) domainsWithout(role ident.Name) map[ident.Domain]*Domain {
	all := maps.Clone(s.Domains)
	for name, d := range s.Domains {
		held := slices.Collect(d.Grants.of(role))
		rules := d.LoginRules.Without(func(one ident.Default) bool { return one.Role == role })
		if held != nil || len(rules.Defaults) < len(d.LoginRules.Defaults) {
			next := *d
			next.Grants, next.LoginRules = d.Grants.without(held), rules
			all[name] = &next
		}
	}
	return all
}

// changedGrants returns the grants of d after some changes. It skips those that name a role or an object
// which has been dropped since they were validated, as if the drop had followed them.
func (s *State) changedGrants(d *Domain, changes []ident.GrantChange) Grants {
	grants := d.Grants
	for _, c := range changes {
		_, isRole := s.Users[c.Role]
		if (isRole || c.Role == ident.Public) && d.hasSecurable(c.Securable) {
			grants = grants.With(c)
		}
	}
	return grants
}

func (d *Domain) hasSecurable(on ident.Securable) bool {
	if on.Kind == ident.OnRelation {
		return d.hasRelation(on.Name)
	}
	return on.Name == "" || on.Name == ast.PublicSchema || d.hasSchema(string(on.Name))
}

func (d *Domain) hasRelation(name ident.Name) bool {
	return d.Definitions.Has(Key{ident.KindTable, name}) || d.Definitions.Has(Key{ident.KindView, name})
}

func (d *Domain) hasSchema(name string) bool {
	return d.Definitions.Has(Key{ident.KindSchema, ast.NamespaceRef(name).Name})
}

// followDefinitions returns the grants after a mutation that has turned before into after.
func (g Grants) followDefinitions(before, after *Domain, m *MutateModels) Grants {
	if g.byRole.Len() == 0 {
		return g
	}

	// Find the renames, and remove the grants under the names that are no longer in use.
	next, dropped := g, map[Key]bool{}
	for _, key := range m.Drops {
		dropped[key] = true
		schema, isSchema := strings.CutSuffix(string(key.Name), ".")
		switch {
		case ast.IsSQL(key.Kind):
			next = next.without(g.On(onRelation(key.Name)))
		case key.Kind == ident.KindSchema && isSchema && !after.hasSchema(schema):
			next = next.without(g.On(ident.Securable{Kind: ident.OnSchema, Name: ident.Name(schema)}))
			next = next.without(g.On(ident.Securable{Kind: ident.OnNewRelations, Name: ident.Name(schema)}))
		}
	}
	// previous maps a name to the former name of its relation. givenUp has those which a client has renamed.
	previous, givenUp := map[ident.Name]ident.Name{}, map[ident.Name]bool{}
	for _, put := range m.Puts {
		if !ast.IsSQL(put.Key.Kind) {
			continue
		}
		old := before.FindStored(put.Key.Kind, cmp.Or(put.StorageName, put.Key.Name))
		if old == nil || dropped[old.Key] || isNewStagedTable(old) {
			continue
		}
		previous[put.Key.Name] = old.Key.Name
		if old.Key != put.Key {
			givenUp[old.Key.Name] = !ast.BelongsToSession(string(put.Key.Name))
			next = next.without(g.On(onRelation(old.Key.Name)))
		}
	}

	// Give each relation its grants.
	for _, put := range m.Puts {
		name := put.Key.Name
		former, continues := previous[name]
		var inherited []ident.Grant
		switch {
		case !ast.IsSQL(put.Key.Kind), former == name:
			continue
		case continues:
			inherited = g.On(onRelation(former))
		case before.hasRelation(name) && !givenUp[name]:
			inherited = g.On(onRelation(name))
		default:
			inherited = g.defaultsFor(after, name)
		}
		next = next.without(next.On(onRelation(name)))
		for _, grant := range inherited {
			grant.Securable = onRelation(name)
			next = next.With(ident.GrantChange{Grant: grant})
		}
	}
	return next
}

// isNewStagedTable reports whether a transaction has created a table under a hidden name, which it renames
// at its commit. One that it has renamed to such a name, to be able to roll back a DROP, has a storage name.
func isNewStagedTable(def *Definition) bool {
	return strings.HasPrefix(string(def.Key.Name), ast.StagingPrefix) && def.StorageName == ""
}

// defaultsFor returns the default privileges that apply to a new relation of d. There are none for the
// objects of sessions, and for dead letters, which have the rows of other relations.
func (g Grants) defaultsFor(d *Domain, name ident.Name) []ident.Grant {
	if ast.BelongsToSession(string(name)) || d.Definitions.Has(Key{ast.LetterStoreKind, name + ast.LetterStoreSuffix}) {
		return nil
	}
	schema, _, qualified := strings.Cut(string(name), ".")
	if !qualified || !d.hasSchema(schema) {
		schema = ast.PublicSchema
	}
	inSchema := g.On(ident.Securable{Kind: ident.OnNewRelations, Name: ident.Name(schema)})
	return append(g.On(ident.Securable{Kind: ident.OnNewRelations}), inSchema...)
}
