// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// checkSessionObjects rejects the statements that name a temporary object of another session.
func (req Request) checkSessionObjects(list []parse.Parsed) fault.Diagnostics {
	for _, p := range list {
		for _, name := range subjectNames(p.Stmt) {
			bare := ast.NameIn(req.Domain, name.Name)
			owner := ast.SessionOf(bare)
			if owner != "" && owner != req.Session && strings.HasPrefix(string(bare), ast.TemporaryPrefix) {
				return fault.Diagnostics{catalog.PrivateToSession(bare, name.Span)}
			}
		}
	}
	return nil
}

// subjectNames returns the objects that a statement defines, changes or describes.
func subjectNames(stmt ast.Statement) []ast.Ident {
	switch s := stmt.(type) {
	case *ast.CreateIndex:
		return []ast.Ident{s.Name, s.Relation}
	case ast.Definition:
		return []ast.Ident{s.Head().Name}
	case *ast.Alter:
		return []ast.Ident{s.Name, s.NewName()}
	case *ast.Drop:
		return s.Names()
	case *ast.Describe:
		return []ast.Ident{s.Name}
	case *ast.DescribeColumns:
		return []ast.Ident{s.Name}
	case *ast.ShowCreate:
		return []ast.Ident{s.Name}
	case *ast.ExplainView:
		return []ast.Ident{s.Name}
	}
	return nil
}
