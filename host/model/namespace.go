// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// reservedNamespaces already have a meaning before a dot.
var reservedNamespaces = []string{ast.PublicSchema, "information_schema", "nervix", "main", "memory"}

// canCreateNamespace reports whether change i can create a namespace. If not, it records the error.
func (c *candidate) canCreateNamespace(i int, name string) bool {
	var message, hint string
	switch {
	case c.dialect != ast.Postgres:
		message = "CREATE SCHEMA without a list of fields is not supported in DuckDB's dialect"
		hint = "this database has only the schema public; create one with DIALECT postgres"
	case slices.Contains(reservedNamespaces, name), strings.HasPrefix(name, "pg_"), strings.Contains(name, "."):
		message, hint = "the name `"+name+"` is not available for a schema", "choose another name, without a dot"
	default:
		return true
	}
	c.atChange(i, fault.At(fault.StageCheck, fault.SQLUnsupported, nameSpan(c.changes[i]), message, hint))
	return false
}

// droppedMembers returns the objects that change i drops with their namespace. That of a
// session's temporary objects has no definition, and can be dropped all the same.
func (c *candidate) droppedMembers(i int, s *ast.Drop) []ident.Ref {
	namespace := ast.NamespaceOf(c.now.Find(c.ref(s.Kind, s.Name.Name)))
	name, isNamespace := strings.CutSuffix(string(s.Name.Name), ".")
	if s.Kind == ident.KindSchema && isNamespace && strings.HasPrefix(name, ast.TemporaryPrefix) {
		namespace = name
	}
	if namespace == "" {
		return nil
	}
	members := c.now.RelationsWithPrefix(string(s.Name.Name))
	for _, kind := range []ident.Kind{ident.KindRoutine, ident.KindType} {
		for def := range c.now.OfKind(kind) {
			if strings.HasPrefix(string(def.DefName()), string(s.Name.Name)) {
				members = append(members, c.now.Ref(def))
			}
		}
	}
	if len(members) > 0 && !s.Cascade {
		c.atChange(i, fault.At(fault.StageResolve, fault.ObjectReferenced, s.Name.Span,
			"the schema "+namespace+" contains "+object(members[0]), "drop that first, or add CASCADE"))
	}
	return members
}
