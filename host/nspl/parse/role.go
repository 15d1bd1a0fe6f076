// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// unsupportedRoleOptions are the attributes of PostgreSQL's roles that would have an effect.
var unsupportedRoleOptions = unsupportedPhrases{
	{[]string{"SUPERUSER", "CREATEDB", "CREATEROLE"}, "remove it, and run GRANT ADMIN TO name"},
	{[]string{"NOINHERIT"}, "remove it; a role always inherits the privileges of its roles"},
	{[]string{"REPLICATION", "BYPASSRLS"}, "remove it"},
	{[]string{"RENAME TO"}, "create another role, and GRANT the old one to it"},
}

// defaultRoleOptions describe every new role, so CREATE ROLE accepts them without an effect.
var defaultRoleOptions = []string{"INHERIT", "NOSUPERUSER", "NOCREATEDB", "NOCREATEROLE", "NOREPLICATION", "NOBYPASSRLS"}

// role reads the name of a role.
func (p *parser) role() ast.Ident {
	p.joinNameParts()
	name := p.named(ident.KindUser)
	if !isObjectName(string(name.Name)) {
		p.refuse(fault.SyntaxName, name.Span, "the name of the role contains an invalid character",
			"names of roles are made of A-Z a-z 0-9 _ - ~ .")
	}
	return name
}

// nameList reads a list of names with commas between them.
func (p *parser) nameList(read func() ast.Ident) (list []ast.Ident) {
	for more := true; more; more = p.acceptSign(",") {
		p.countOperand()
		list = append(list, read())
	}
	return list
}

// grantedRole reads the name of a role that gets members.
func (p *parser) grantedRole() ast.Ident {
	name := p.role()
	if name.Name == "admin" {
		p.refuse(fault.SyntaxName, name.Span, "the user admin cannot have members", "write GRANT ADMIN TO name, alone")
	}
	return name
}

func (p *parser) createRole(start int, head ast.Create) ast.Statement {
	head.IfNotExists = p.acceptIfNotExists() || head.IfNotExists
	head.Name = p.role()
	if name := head.Name; name.Name == "public" || name.Name == "none" || ast.IsSessionRole(name.Name) {
		p.refuse(fault.SyntaxName, name.Span, "the name "+string(name.Name)+" is reserved", "choose another name")
	}
	s := &ast.CreateRole{}
	p.skipWord("WITH")
	for {
		if p.accept("IN ROLE") {
			s.MemberOf = append(s.MemberOf, p.nameList(p.grantedRole)...)
		} else if !p.skipWord(defaultRoleOptions...) && !p.roleOption(&s.RoleOptions) {
			break
		}
	}
	head.Node = p.from(start)
	s.Create = head
	return s
}

func parseAlterRole(p *parser, start int) ast.Statement {
	if p.tok.IsWord("ALL") {
		p.unsupported("ALTER ROLE ALL", "name a role, or use ALTER DATABASE name SET")
	}
	return p.alterRole(start, p.role())
}

// alterRole reads the options or the default that follow the name.
func (p *parser) alterRole(start int, name ast.Ident) ast.Statement {
	if p.accept("IN DATABASE") {
		return p.setDefault(start, name, p.sqlObject(ident.KindDomain))
	}
	if p.tok.IsWord("SET", "RESET") {
		return p.setDefault(start, name, ast.Ident{})
	}
	s := &ast.AlterRole{Name: name}
	p.accept("WITH")
	p.secret = true
	for more := true; more; more = p.roleOption(&s.RoleOptions) {
		p.rejectPhrases(unsupportedPhrases{
			{defaultRoleOptions, "remove it; to demote an administrator, run REVOKE ADMIN FROM name"},
		})
	}
	if s.RoleOptions == (ast.RoleOptions{}) {
		p.fail()
	}
	s.Node = p.from(start)
	return s
}

// roleOption reads an option that is not set yet, and reports whether there was one. From here on
// diagnostics quote nothing, because a misspelt option may precede a password.
func (p *parser) roleOption(o *ast.RoleOptions) bool {
	p.secret = true
	p.rejectPhrases(unsupportedRoleOptions)
	switch {
	case o.Password == nil && !o.NoPassword && (p.accept("PASSWORD") || p.skipWords("ENCRYPTED", "PASSWORD")):
		o.NoPassword = p.skipWord("NULL")
		if !o.NoPassword {
			o.Password = new(ast.NewSecret(p.text().Value))
		}
	case o.Login == nil && p.accept("LOGIN"):
		o.Login = new(true)
	case o.Login == nil && p.accept("NOLOGIN"):
		o.Login = new(false)
	case o.ConnectionLimit == nil && p.accept("CONNECTION LIMIT"):
		o.ConnectionLimit = new(p.connectionLimit())
	case o.ValidUntil == nil && p.accept("VALID UNTIL"):
		o.ValidUntil = new(p.text())
		if _, ok := ast.ExpiryOf(o.ValidUntil.Value); !ok {
			p.refuse(fault.SyntaxUnexpected, o.ValidUntil.Span, "VALID UNTIL needs a date or a timestamp",
				"write '2031-05-01', '2031-05-01 08:00:00+02' or 'infinity'")
		}
	default:
		return false
	}
	return true
}

func (p *parser) dropRole(start int) ast.Statement {
	s := &ast.DropRole{IfExists: p.acceptIfExists()}
	s.Name = p.role()
	if p.tok.IsSign(",") {
		p.unsupported("a list of roles in DROP ROLE", "drop each role with its own statement")
	}
	s.Node = p.from(start)
	return s
}

// grantOfRoles reads what follows GRANT or REVOKE, if that is a list of roles.
func (p *parser) grantOfRoles(start int, preposition string) ast.Statement {
	s := &ast.GrantRole{Revoke: preposition == "FROM", Roles: p.nameList(p.grantedRole)}
	p.expect(preposition)
	s.Members = p.nameList(p.role)
	p.rejectPhrases(unsupportedPhrases{{[]string{"WITH ADMIN"}, "remove it; only administrators manage roles"}})
	s.Node = p.from(start)
	return s
}

// privilegeChoices has ALL as zero, because its meaning depends on what follows.
var privilegeChoices = []choice[ident.Privileges]{
	{"SELECT", ident.Select}, {"INSERT", ident.Insert}, {"UPDATE", ident.Update}, {"DELETE", ident.Delete},
	{"TRUNCATE", ident.Truncate}, {"ALL", 0}, {"CONNECT", ident.Connect}, {"USAGE", ident.Usage},
}

const definitionsHint = "to allow creating and changing objects, use GRANT WRITE ON DOMAIN name"

var creationPrivileges = []string{"CREATE", "TEMP", "TEMPORARY"}

var unsupportedPrivileges = unsupportedPhrases{
	{creationPrivileges, definitionsHint},
	{[]string{"REFERENCES", "TRIGGER"}, "remove it; there is no such privilege"},
	{[]string{"EXECUTE"}, functionGrantHint},
	{[]string{"GRANT OPTION"}, "remove it; the privilege WRITE allows granting"},
}

const (
	sequenceGrantHint = "remove the statement; INSERT on a table includes its sequences"
	functionGrantHint = "remove the statement; every role can call functions"
)

var unsupportedSecurables = unsupportedPhrases{
	{[]string{"ALL SEQUENCES", "SEQUENCES"}, sequenceGrantHint},
	{[]string{"ALL FUNCTIONS", "ALL ROUTINES", "FUNCTIONS", "ROUTINES"}, functionGrantHint},
}

// unsupportedSecurableKinds precede the name of one object.
var unsupportedSecurableKinds = unsupportedPhrases{
	{[]string{"SEQUENCE"}, sequenceGrantHint},
	{[]string{"FUNCTION", "ROUTINE"}, functionGrantHint},
}

// atPrivilege reports whether the word after GRANT or REVOKE is a privilege, rather than a role.
func (p *parser) atPrivilege() bool {
	next := p.peek()
	isKeyword := p.tok.Kind == lex.Word && ident.PrivilegeNamed(p.tok.Text) != 0
	return isKeyword || p.tok.IsWord("ALL", "CREATE", "REFERENCES", "TRIGGER") || next.IsWord("ON") ||
		p.atWords("GRANT", "OPTION")
}

// privileges reads the list before ON into s, and reports whether that is ALL.
func (p *parser) privileges(s *ast.GrantPrivileges) (all bool) {
	for more := true; more; more = p.acceptSign(",") {
		if s.Revoke && p.skipWord(creationPrivileges...) {
			s.Creation = true
			continue
		}
		p.rejectPhrases(unsupportedPrivileges)
		privilege := choose(p, privilegeChoices)
		if privilege == 0 {
			p.skipWord("PRIVILEGES")
		}
		if p.tok.IsSign("(") {
			p.unsupported("a privilege on columns", "create a view of those columns, and GRANT SELECT on that")
		}
		if privilege == 0 {
			return true
		}
		s.Privileges |= privilege
	}
	return false
}

// grantOfPrivileges reads what follows GRANT or REVOKE, if that is a list of privileges. In ALTER DEFAULT
// PRIVILEGES, s already has On and Names.
func (p *parser) grantOfPrivileges(start int, preposition string, s *ast.GrantPrivileges) ast.Statement {
	first := p.tok.Span.Offset
	s.Revoke = preposition == "FROM"
	all := p.privileges(s)
	written := p.spanFrom(first)
	p.expect("ON")
	p.rejectPhrases(unsupportedSecurables)
	p.securables(s)

	// In PostgreSQL, ALL on a database or schema includes CREATE, which only a privilege on the domain gives.
	allowed := s.On.Privileges()
	switch {
	case s.Creation && allowed == ident.RelationPrivileges:
		p.refuse(fault.SyntaxUnexpected, written, "CREATE and TEMPORARY do not apply to this object",
			"its privileges are: "+allowed.String())
	case all && (s.Revoke || allowed == ident.RelationPrivileges):
		s.Privileges = allowed
	case all:
		p.unsupportedAt(written, "ALL on a "+string(s.On), "write "+allowed.String()+"; "+definitionsHint)
	case s.Privileges&ident.Usage != 0 && s.On == ident.OnRelation:
		p.refuse(fault.SyntaxUnexpected, written, "USAGE does not apply to a table or view",
			"their privileges are "+allowed.String()+"; for a sequence, "+sequenceGrantHint)
	case s.Privileges&^allowed != 0:
		p.refuse(fault.SyntaxUnexpected, written, (s.Privileges&^allowed).String()+" does not apply to this object",
			"its privileges are: "+allowed.String())
	}

	p.expect(preposition)
	s.Grantees = p.nameList(p.grantee)
	if s.Creation && (len(s.Grantees) > 1 || s.Grantees[0].Name != ident.Public) {
		p.unsupportedAt(written, "revoking CREATE or TEMPORARY from a role", "use REVOKE WRITE ON DOMAIN name")
	}
	p.rejectPhrases(unsupportedPhrases{{[]string{"WITH GRANT OPTION"}, "remove it; the privilege WRITE allows granting"}})
	if s.Revoke {
		p.skipWord("CASCADE", "RESTRICT") // no grant depends on another
	}
	s.Node = p.from(start)
	return s
}

// securables reads what follows ON.
func (p *parser) securables(s *ast.GrantPrivileges) {
	namesKind := !p.peek().IsWord("TO", "FROM") && !p.peek().IsSign(",") // else the word is the name of a table
	if namesKind && !p.peek().IsSign(".") {
		p.rejectPhrases(unsupportedSecurableKinds)
	}
	switch {
	case s.On == ident.OnNewRelations:
		p.expect("TABLES")
	case p.accept("ALL TABLES IN SCHEMA"):
		s.On, s.AllTables, s.Names = ident.OnRelation, true, p.nameList(p.schemaName)
	case namesKind && p.accept("SCHEMA"):
		s.On, s.Names = ident.OnSchema, p.nameList(p.schemaName)
	case namesKind && p.accept("DATABASE"):
		s.On, s.Names = ident.OnDatabase, []ast.Ident{p.sqlObject(ident.KindDomain)}
	default:
		p.accept("TABLE")
		s.On, s.Names = ident.OnRelation, p.nameList(func() ast.Ident { return p.sqlObject(ident.KindTable) })
	}
}

func (p *parser) schemaName() ast.Ident { return p.sqlObject(ident.KindSchema) }

func (p *parser) grantee() ast.Ident {
	p.expected.add("PUBLIC", groupNone)
	name := p.role()
	if name.Name == "public" {
		name.Name = ident.Public
	}
	return name
}

func parseDefaultPrivileges(p *parser, start int) ast.Statement {
	s := &ast.GrantPrivileges{On: ident.OnNewRelations}
	rejectCreator := func() {
		p.rejectPhrases(unsupportedPhrases{
			{[]string{"FOR ROLE", "FOR USER"}, "remove it; default privileges apply whoever creates the object"},
		})
	}
	rejectCreator()
	if p.accept("IN SCHEMA") {
		s.Names = p.nameList(p.schemaName)
	}
	rejectCreator()
	preposition := choose(p, []choice[string]{{"GRANT", "TO"}, {"REVOKE", "FROM"}})
	return p.grantOfPrivileges(start, preposition, s)
}

// ownedKinds are the objects that have owners in PostgreSQL.
var ownedKinds = map[string]ident.Kind{
	"TABLE": ident.KindTable, "VIEW": ident.KindView, "MATERIALIZED": ident.KindView, "SCHEMA": ident.KindSchema,
	"DATABASE": ident.KindDomain, "SEQUENCE": ident.KindTable, "TYPE": ident.KindType, "FUNCTION": ident.KindRoutine,
	"ROUTINE": ident.KindRoutine,
}

// setOwner reads `ALTER kind name OWNER TO role`. It returns nil, and consumes nothing, at any other statement.
func (p *parser) setOwner(start int) ast.Statement {
	if !p.is("ALTER") {
		return nil
	}
	const longestHead = 12 // MATERIALIZED VIEW IF EXISTS a . b . c OWNER TO
	found := false
	for i, t := 0, p.peek(); i < longestHead && !found && t.Kind != lex.EOF && !t.IsSign(";"); i++ {
		next := lex.After(p.src, t)
		if t.IsWord("RENAME", "ADD", "ALTER", "DROP", "SET") { // a column may have the name owner
			return nil
		}
		if t.IsSign("(") {
			next = p.tokenAfterParentheses(t)
		}
		found = t.IsWord("OWNER") && next.IsWord("TO")
		t = next
	}
	if !found || ownedKinds[strings.ToUpper(p.peek().Text)] == ident.KindNone {
		return nil
	}

	p.advance()
	s := &ast.SetOwner{Kind: ownedKinds[p.keyword()]}
	p.skipMaterialized()
	p.advance()
	p.acceptIfExists()
	s.Name = p.sqlObject(s.Kind)
	if s.Kind == ident.KindRoutine {
		p.optionalSignature()
	}
	p.expect("OWNER TO")
	s.Owner = p.sqlObject(ident.KindUser)
	s.Node = p.from(start)
	return s
}
