// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

func parseCreateUser(p *parser, _ ast.Ident) created {
	p.rejectRoleOption()
	s := &ast.CreateUser{Password: p.password(), Restricted: p.accept("RESTRICTED")}
	p.rejectRoleOption()
	return s
}

// roleOptionWords are the first words of the options of PostgreSQL's CREATE USER, apart from PASSWORD.
var roleOptionWords = append([]string{
	"LOGIN", "NOLOGIN", "ENCRYPTED", "IN", "CONNECTION", "VALID", "SUPERUSER", "CREATEDB", "CREATEROLE", "REPLICATION",
	"NOINHERIT", "BYPASSRLS",
}, defaultRoleOptions...)

// rejectRoleOption fails at an option of CREATE ROLE. Accepting it in CREATE USER would make an administrator of
// a user whom the script means to have no privileges.
func (p *parser) rejectRoleOption() {
	if p.tok.IsWord(roleOptionWords...) || p.tok.IsWord("WITH") && p.peek().IsWord(roleOptionWords...) {
		p.secret = true
		p.unsupported("this option of CREATE USER", "write CREATE ROLE name LOGIN; CREATE USER makes an administrator")
	}
}

func parseAlterUser(p *parser, start int) ast.Statement {
	stmt := p.alterRole(start, p.namedUser())
	if s, ok := stmt.(*ast.AlterRole); ok && s.OnlyPassword() && s.Password != nil {
		return &ast.AlterUser{Node: s.Node, Name: s.Name, Password: *s.Password}
	}
	return stmt
}

// namedUser reads a name that may be in double quotes. Unlike role, it accepts those of released programs.
func (p *parser) namedUser() ast.Ident {
	p.joinNameParts()
	return p.named(ident.KindUser)
}

// password reads [WITH] PASSWORD string. From here on diagnostics quote nothing.
func (p *parser) password() ast.Secret {
	p.secret = true
	if !p.accept("WITH PASSWORD") {
		p.expect("PASSWORD")
	}
	return ast.NewSecret(p.text().Value)
}

var rights = []choice[ident.Right]{
	{"READ ON DOMAIN", ident.RightRead}, {"ROWS ON DOMAIN", ident.RightRows}, {"WRITE ON DOMAIN", ident.RightWrite},
	{"ADMIN", ident.RightAdmin},
}

// grant reads what follows GRANT or REVOKE, which differ in the word before the user.
func grant(preposition string) func(*parser, int) ast.Statement {
	return func(p *parser, start int) ast.Statement {
		isRole := p.peek().IsWord(preposition) || p.peek().IsSign(",")
		switch {
		case p.is("ADMIN"), p.tok.IsWord("READ", "ROWS", "WRITE") && !isRole:
		case p.atPrivilege():
			return p.grantOfPrivileges(start, preposition, &ast.GrantPrivileges{})
		default:
			offer(p, rights)
			offer(p, privilegeChoices)
			return p.grantOfRoles(start, preposition)
		}
		s := &ast.Grant{Revoke: preposition == "FROM", Right: choose(p, rights)}
		if s.Right != ident.RightAdmin {
			s.Domain = p.named(ident.KindDomain)
		}
		p.expect(preposition)
		s.User = p.namedUser()
		s.Node = p.from(start)
		return s
	}
}
