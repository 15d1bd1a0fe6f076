// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

func roleRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[roleObject] {
		emit(columns{
			"oid": o.oid, "rolname": o.name, "rolsuper": o.role.Superuser, "rolcanlogin": !o.role.NoLogin,
			"rolcreaterole": o.role.Superuser, "rolcreatedb": o.role.Superuser, "rolvaliduntil": o.role.expiry(),
			"rolconnlimit": connectionLimit(o.role.LoginRules), "rolconfig": defaultsOf(o.role.LoginRules, ""),
		})
	}
}

func userRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[roleObject] {
		if !o.role.NoLogin {
			emit(columns{
				"usesysid": o.oid, "usename": o.name, "usesuper": o.role.Superuser, "usecreatedb": o.role.Superuser,
				"valuntil": o.role.expiry(), "useconfig": defaultsOf(o.role.LoginRules, ""),
			})
		}
	}
}

func (r Role) expiry() value { return valueIf(!r.ValidUntil.IsZero(), r.ValidUntil) }

func membershipRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[roleObject] {
		for _, parent := range o.role.MemberOf {
			emit(columns{"roleid": c.oidOf(roleObject, "", string(parent)), "member": o.oid, "grantor": int64(ownerOID)})
		}
	}
}

// accessibleClasses is classes without the relations on which the user has no privilege.
func (c *catalog) accessibleClasses(relkinds string) []*object {
	isHidden := func(o *object) bool { return o.relation != nil && o.relation.Hidden }
	return slices.DeleteFunc(slices.Clone(c.classes(relkinds)), isHidden)
}

// storedName returns the name under which the privileges on a table or view are stored.
func (r *Relation) storedName() ident.Name { return ident.Name(strings.ToLower(r.Name)) }

func (c *catalog) grantsOn(kind ident.SecurableKind, name ident.Name) []ident.Grant {
	if c.Grants == nil {
		return nil
	}
	return c.Grants(ident.Securable{Kind: kind, Name: name})
}

// aclLetters has PostgreSQL's abbreviations, in its order.
var aclLetters = []struct {
	privilege ident.Privileges
	letter    string
}{{ident.Insert, "a"}, {ident.Select, "r"}, {ident.Update, "w"}, {ident.Delete, "d"}, {ident.Truncate, "D"}}

// aclItems returns an item such as ann=arw/admin for each grant. The current user stands for the owner.
func (c *catalog) aclItems(grants []ident.Grant) (items []value) {
	for _, grant := range grants {
		item := strings.TrimPrefix(string(grant.Role), string(ident.Public)) + "="
		for _, known := range aclLetters {
			if grant.Privileges&known.privilege != 0 {
				item += known.letter
			}
		}
		items = append(items, item+"/"+c.x.session.User)
	}
	return items
}

// relationACL returns pg_class.relacl, which is null without any grants.
func (c *catalog) relationACL(o *object) value {
	items := c.aclItems(c.grantsOn(ident.OnRelation, o.relation.storedName()))
	if items == nil {
		return nil
	}
	if c.CanWrite {
		user := c.x.session.User
		items = slices.Insert(items, 0, value(user+"=arwdDxt/"+user))
	}
	return list(items)
}

// defaultACL is acldefault. It returns the privileges that a null access list stands for, given the letter
// of a kind of object.
func defaultACL(c *call) value {
	owner := c.session.User
	ofOwner := map[string]string{"r": "arwdDxt", "s": "rwU", "d": "CTc", "f": "X", "n": "UC", "t": "C", "L": "rw"}
	ofPublic := map[string]string{"d": "Tc", "f": "X", "l": "U", "T": "U"}
	items := list{}
	if letters := ofPublic[c.text(0)]; letters != "" {
		items = append(items, "="+letters+"/"+owner)
	}
	return append(items, owner+"="+cmp.Or(ofOwner[c.text(0)], "U")+"/"+owner)
}

func defaultPrivilegeRows(c *catalog, emit func(columns)) {
	add := func(schema string, schemaOID int64) {
		items := c.aclItems(c.grantsOn(ident.OnNewRelations, ident.Name(schema)))
		if items != nil {
			_, oid := objectKey{kind: "default privileges", name: schema}.hashedOID(0)
			emit(columns{
				"oid": oid, "defaclrole": int64(ownerOID), "defaclnamespace": schemaOID, "defaclobjtype": "r",
				"defaclacl": list(items),
			})
		}
	}
	add("", 0)
	for _, o := range c.byKind[schemaObject] {
		add(o.name, o.oid)
	}
}

// standardGrantRows shows the current user as the grantor of every privilege, so that dbt finds and revokes
// those that its project does not list.
func standardGrantRows(c *catalog, emit func(columns)) {
	for _, o := range c.byKind[classObject] {
		if o.relation == nil || !strings.Contains("rvm", o.relkind) {
			continue
		}
		for _, grant := range c.grantsOn(ident.OnRelation, o.relation.storedName()) {
			for _, keyword := range grant.Privileges.Keywords() {
				emit(c.withTable(o, columns{
					"grantor": c.x.session.User, "grantee": string(grant.Role), "privilege_type": keyword,
					"with_hierarchy": yesOrNo(keyword == ident.Select.String()),
				}))
			}
		}
	}
}

// roleName returns the role with a name or an OID. ok is false unless the user may see it.
func (c *catalog) roleName(role value) (_ ident.Name, ok bool) {
	var o *object
	switch role := role.(type) {
	case string:
		o = c.byKey[objectKey{kind: roleObject, name: role}]
	case int64:
		o = c.byOID[role]
	}
	if o == nil || o.kind != roleObject {
		return ident.Public, role == "public"
	}
	return ident.Name(o.name), true
}

// A privilegeTest reports whether a role has a privilege, given in lower case, on an object.
type privilegeTest func(c *catalog, role ident.Name, object value, privilege string) bool

// maxListedPrivileges bounds the work for one list of privileges.
const maxListedPrivileges = 100

func addPrivilegeFunctions(t *functionTable) {
	// add defines a function whose arguments are an optional role, the names of an object, and a list of
	// privileges, of which one must be held.
	add := func(names, object string, holds privilegeTest) {
		check := func(c *call, role ident.Name, object value) value {
			privileges := strings.SplitN(c.text(len(c.args)-1), ",", maxListedPrivileges)
			return slices.ContainsFunc(privileges, func(privilege string) bool {
				return holds(c.catalog(), role, object, strings.ToLower(strings.TrimSpace(privilege)))
			})
		}
		t.add(names+"("+object+", text) bool", func(c *call) value { return check(c, ident.Name(c.session.User), c.args[0]) })
		t.add(names+"(any, "+object+", text) bool", func(c *call) value {
			role, ok := c.catalog().roleName(c.args[0])
			if !ok {
				fail(fault.SQLUnsupported, "there is no such role, or only an administrator can see its privileges")
			}
			return check(c, role, c.args[1])
		})
	}
	t.add("acldefault(char, oid) text[]", defaultACL)
	add("has_table_privilege|has_any_column_privilege", "regclass", (*catalog).hasTablePrivilege)
	add("has_column_privilege", "regclass, any", (*catalog).hasTablePrivilege)
	add("has_schema_privilege|has_function_privilege", "any", (*catalog).hasSchemaPrivilege)
	add("has_database_privilege", "any", (*catalog).hasDatabasePrivilege)
	add("pg_has_role", "any", func(c *catalog, member ident.Name, role value, _ string) bool {
		name, ok := c.roleName(role)
		return ok && (name == member || c.MayAssume != nil && c.MayAssume(member, name))
	})
}

func (c *catalog) hasTablePrivilege(role ident.Name, oid value, keyword string) bool {
	o, privilege := c.byOID[oid.(int64)], ident.PrivilegeNamed(keyword)
	switch {
	case o == nil:
		return false
	case isSystemSchema(o.schema):
		return privilege == ident.Select
	case o.relation == nil && o.parent != nil: // an index or sequence has the privileges of its table
		return privilege == ident.Select && c.hasTablePrivilege(role, o.parent.oid, keyword)
	case o.relation == nil || c.Privileges == nil, privilege != ident.Select && !o.writable():
		return false
	}
	return c.Privileges(role, o.relation.storedName())&privilege != 0
}

func (c *catalog) hasSchemaPrivilege(role ident.Name, _ value, privilege string) bool {
	if privilege == "create" {
		return c.hasDatabasePrivilege(role, c.x.session.Database, privilege)
	}
	return privilege == "usage" || privilege == "execute"
}

func (c *catalog) hasDatabasePrivilege(role ident.Name, database value, privilege string) bool {
	name, _ := database.(string)
	if oid, ok := database.(int64); ok && c.byOID[oid] != nil {
		name = c.byOID[oid].name
	}
	has := func(right ident.Right) bool {
		return c.HasRight != nil && slices.Contains(c.Databases, name) && c.HasRight(role, right, ident.Domain(name))
	}
	switch privilege {
	case "connect":
		return name == "postgres" || has(ident.RightConnect)
	case "create":
		return has(ident.RightWrite)
	}
	return false
}
