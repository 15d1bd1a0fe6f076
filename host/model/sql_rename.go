// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// NamedInputs returns the objects that the query of a view names, each once.
func NamedInputs(c catalog.Catalog, view *ast.CreateView) (names []ident.Name) {
	for _, name := range c.InputNames(view) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// renameParts renames the parts of a renamed table or view as the compiler would name them.
func (c *candidate) renameParts(i int, from ident.Ref, to ast.Ident) {
	for part := range c.now.Parts(c.ref(from.Kind, to.Name)) {
		suffix, named := strings.CutPrefix(string(part.Name), string(from.Name))
		name := to.Name + ident.Name(suffix)
		if named && len(name) <= ident.MaxNameBytes && !ast.IsWriteLog(c.now.Find(part)) {
			c.rename(i, part, ast.Ident{Name: name, Span: to.Span})
		}
	}
}

// checkRenamedQuery rejects a rename after which a view would not read the same objects, as when one of its
// WITH queries has the new name.
func (c *candidate) checkRenamedQuery(i int, before catalog.Catalog, r rename.Mapping, old, renamed ast.Definition) {
	view, ok := old.(*ast.CreateView)
	if !ok {
		return
	}
	follows := func(was, is ident.Name) bool { return r(before.InputKind(was), was) == is }
	if !slices.EqualFunc(before.InputNames(view), c.now.InputNames(renamed.(*ast.CreateView)), follows) {
		c.atChange(i, fault.At(fault.StageResolve, fault.SQLName, nameSpan(c.changes[i]),
			"the new name would change the meaning of VIEW "+string(view.DefName()),
			"choose another name, or replace the view in the same transaction"))
	}
}
