// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// checkSessionObjects rejects the statements that name a temporary object of another session, or that only a
// session may generate.
func (req Request) checkSessionObjects(list []parse.Parsed) fault.Diagnostics {
	for _, p := range list {
		if ast.Redefines(p.Stmt) && !req.RowsChecked {
			return RejectRedefinition()
		}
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

// RejectRedefinition returns the error for an ast.AlterColumns that a client has written.
func RejectRedefinition() fault.Diagnostics {
	d := diagnostic(fault.StageCheck, fault.SQLUnsupported, "ALTER COLUMNS is internal, because it does not check the rows")
	d.Hint = "use ADD, DROP, RENAME or ALTER COLUMN in a database with DIALECT postgres, on the PostgreSQL port"
	return fault.Diagnostics{d}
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
