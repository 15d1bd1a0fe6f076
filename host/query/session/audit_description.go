// SPDX-License-Identifier: Apache-2.0

package session

import (
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/audit"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// maxReparsedBytes is the size up to which a denied query or write is parsed again for its objects.
const maxReparsedBytes = 64 << 10

// A description is the part of an audit event that follows from the statement alone.
type description struct {
	audit.Event
	// isChange means that the statement is logged even if it is allowed.
	isChange bool
	// isGlobal means that it does not concern the selected database.
	isGlobal bool
}

// isRoutine reports, without parsing, whether a statement is one of the frequent kinds that are no change.
func isRoutine(text string) bool {
	first := lex.SQL(text, 0)
	return first.Kind != lex.Word || first.IsWord("SELECT", "INSERT", "UPDATE", "DELETE", "BEGIN", "COMMIT", "WITH",
		"COPY", "FETCH", "EXECUTE", "VALUES", "FROM", "PREPARE", "DECLARE", "EXPLAIN")
}

// describeText describes any statement of a client.
func (s *session) describeText(text string) (d description) {
	c, _ := parseCommand(text)
	switch {
	case c == nil:
	case c.verb == verbDeclare, c.verb == verbPrepare:
		text = text[c.source:]
	case c.verb == verbExecute && s.named[c.name] != nil:
		text = s.named[c.name].text
	case c.verb == verbSet && len(c.assignments) == 1 && c.assignments[0].name == "role":
		d.Statement, d.Objects = "SET ROLE", c.assignments[0].value
		return d
	default:
		d.Statement = c.tag
		return d
	}

	if len(text) > maxReparsedBytes && isRoutine(text) {
		d.Statement = commandTag(text)
		if into := lex.After(text, lex.SQL(text, 0)); into.IsWord("INTO") {
			d.Objects = lex.After(text, into).Text
		}
		return d
	}
	written, err := s.parseOrdinary(text)
	switch {
	case err != nil: // a query of the catalog
		d.Statement = commandTag(text)
	case written.command != nil:
		d.Statement, d.Objects, d.isChange = commandTag(written.text), joinNames(namesInFields(written.command)), true
	default:
		d = s.describeStatement(written.stmt, written.text)
	}
	d.Statement = strings.Clone(d.Statement)
	return d
}

// describeStatement describes a statement that is at the start of text. It replaces CURRENT_USER and the like
// in stmt, so that the log has the names of the roles.
func (s *session) describeStatement(stmt ast.Statement, text string) (d description) {
	control.Request{User: s.role(), Login: s.loginBehindRole()}.ResolveSessionRoles(s.config.Control.State(), stmt)
	traits := ast.TraitsOf(stmt)
	d.Database, d.isGlobal, d.isChange = traits.Domain, traits.Global, isChange(stmt)
	d.Statement = commandTag(text)
	if first := lex.SQL(text, 0); first.IsWord("UNDROP", "RESTORE", "RELEASE", "RESET", "INVITE") {
		d.Statement += " " + strings.ToUpper(lex.After(text, first).Text)
	}

	// Most statements have their objects in the usual fields. The others are listed here.
	objects := namesInFields(stmt)
	switch stmt := stmt.(type) {
	case *ast.Grant:
		objects, d.Privileges, d.Grantees = []ast.Ident{stmt.Domain}, stmt.Right.String(), string(stmt.User.Name)
	case *ast.GrantRole:
		objects, d.Grantees = stmt.Roles, joinNames(stmt.Members)
	case *ast.GrantPrivileges:
		objects, d.Privileges, d.Grantees = stmt.Names, stmt.Privileges.String(), joinNames(stmt.Grantees)
		d.Statement += grantSuffix(stmt)
	case *ast.CreateUser:
		if !stmt.Restricted {
			d.Privileges = ident.RightAdmin.String()
		}
	case *ast.CreateRole:
		objects, d.Privileges = []ast.Ident{stmt.Name}, joinNames(stmt.MemberOf)
	case *ast.CreateDomain:
		if !stmt.Database {
			d.Statement = "CREATE DOMAIN"
		}
	case *ast.CreateRestorePoint:
		objects = []ast.Ident{{Name: ident.Name(stmt.Name.Value)}}
	case *ast.DropRestorePoint:
		objects = []ast.Ident{{Name: ident.Name(stmt.Name.Value)}}
	case ast.Definition:
		d.Statement = "CREATE " + strings.ToUpper(stmt.DefKind().String())
		_, objects = ast.SubjectsOf(stmt)
	case *ast.Alter:
		_, objects = ast.SubjectsOf(stmt)
	case *ast.Explain:
		d.Objects = s.describeStatement(stmt.Statement, text).Objects
		return d
	case *ast.QueryStatement:
		d.Statement = "SELECT"
	}
	if !d.isChange {
		for _, item := range ast.TablesIn(stmt, nil) {
			objects = append(objects, ast.Ident{Name: ident.Name(item.Name.Text)})
		}
	}
	d.Objects = joinNames(objects)
	return d
}

// grantSuffix returns what the command tag of a grant leaves out.
func grantSuffix(stmt *ast.GrantPrivileges) string {
	switch {
	case stmt.On == ident.OnNewRelations && stmt.Revoke:
		return " REVOKE"
	case stmt.On == ident.OnNewRelations:
		return " GRANT"
	case stmt.AllTables:
		return " ON ALL TABLES"
	}
	return ""
}

// isChange reports whether a statement changes definitions, privileges or the cluster, or replaces all rows
// of a table.
func isChange(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.Truncate, *ast.RestoreTable:
		return true
	case *ast.Delete, *ast.Replay:
		return false
	case *ast.VerifyMirror:
		return stmt.Repair
	case *ast.Relocate:
		return !stmt.Describe
	}
	class := ast.TraitsOf(stmt).Class
	return class.Queueable() || class == ast.ClassCluster
}

// namesInFields returns the names in the fields of a statement's struct, and of the structs that it embeds.
// Those are its objects, whereas columns and expressions have other types. A new kind of statement thus
// needs no code here.
func namesInFields(stmt any) (names []ast.Ident) {
	value := reflect.ValueOf(stmt).Elem()
	for _, field := range reflect.VisibleFields(value.Type()) {
		member, err := value.FieldByIndexErr(field.Index)
		if err != nil || !member.CanInterface() {
			continue
		}
		switch member := member.Interface().(type) {
		case ast.Ident:
			names = append(names, member)
		case *ast.Ident:
			if member != nil {
				names = append(names, *member)
			}
		case []ast.Ident:
			names = append(names, member...)
		case ast.Target:
			names = append(names, member.Ident())
		case []ast.Target:
			for _, target := range member {
				names = append(names, target.Ident())
			}
		}
	}
	return names
}

// joinNames returns a new string with the names that are not empty, without immediate repetitions.
func joinNames(names []ast.Ident) string {
	var texts []string
	for _, name := range names {
		if name.Name != "" {
			texts = append(texts, string(name.Name))
		}
	}
	return strings.Clone(strings.Join(slices.Compact(texts), ","))
}
