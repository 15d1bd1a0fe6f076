// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// namedInputs returns the operands of FROM that name an object of the domain. hidden lists the named
// queries that are in scope.
func namedInputs(q *ast.Query, hidden []string) (items []*ast.FromItem) {
	for _, named := range q.With {
		items = append(items, namedInputs(named.Query, hidden)...)
		hidden = append(hidden, named.Name.Text)
	}
	var visit func(*ast.FromItem)
	visit = func(item *ast.FromItem) {
		switch {
		case item == nil:
		case item.Query != nil:
			items = append(items, namedInputs(item.Query, hidden)...)
		case item.Join != nil:
			visit(item.Join.Left)
			visit(item.Join.Right)
		case item.Window != nil:
			visit(item.Window.Input)
		case item.Name.Text != "" && !slices.Contains(hidden, item.Name.Text):
			items = append(items, item)
		}
	}
	for _, s := range q.Selects {
		visit(s.From)
	}
	return items
}

func inputNames(view *ast.CreateView) (names []ident.Name) {
	for _, item := range namedInputs(view.Query, nil) {
		names = append(names, ident.Name(item.Name.Text))
	}
	return names
}

// inputKind returns the kind of object that a name in FROM stands for, or KindNone.
func inputKind(c catalog.Catalog, name ident.Name) ident.Kind {
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView, ident.KindRelay, ident.KindHashMap} {
		if c.Find(ident.Ref{Kind: kind, Name: name}) != nil {
			return kind
		}
	}
	return ident.KindNone
}

// query renames the inputs of a query in place. An old name that qualifies a column stays as an alias.
func (r Renaming) query(c catalog.Catalog, q *ast.Query) {
	qualifiers := map[string]bool{}
	eachStruct(reflect.ValueOf(q), func(node any) {
		switch node := node.(type) {
		case *ast.SQLExpr:
			if len(node.Names) > 1 {
				qualifiers[node.Names[0].Text] = true
			}
		case *ast.SelectItem:
			qualifiers[node.Table.Text] = true
		}
	})
	for _, item := range namedInputs(q, nil) {
		old := ident.Name(item.Name.Text)
		name := r(inputKind(c, old), old)
		if name != old && item.Alias.Text == "" && (qualifiers[string(old)] || qualifiers[string(name)]) {
			item.Alias = item.Name
		}
		item.Name.Text = string(name)
	}
}

// inSQL renames the function that one node of a table or view calls, or the object that it records.
func (r Renaming) inSQL(c catalog.Catalog, node any) {
	switch node := node.(type) {
	case *ast.Object:
		node.Name = r(node.Kind, node.Name)
	case *ast.SQLExpr:
		name := strings.TrimPrefix(node.Text, string(ast.UDFPrefix))
		if node.Kind == ast.SQLCall && c.Find(ident.Ref{Kind: ident.KindUDF, Name: ident.Name(name)}) != nil {
			node.Text = strings.TrimSuffix(node.Text, name) + string(r(ident.KindUDF, ident.Name(name)))
		}
	}
}

// renameParts gives the parts of a renamed table or view the names that the compiler would give them.
func (c *candidate) renameParts(i int, from ident.Ref, to ast.Ident) {
	for part := range c.now.Parts(c.ref(from.Kind, to.Name)) {
		suffix, named := strings.CutPrefix(string(part.Name), string(from.Name))
		name := to.Name + ident.Name(suffix)
		if named && len(name) <= ident.MaxNameBytes {
			c.rename(i, part, ast.Ident{Name: name, Span: to.Span})
		}
	}
}

// checkShadowing rejects a rename after which a name in the FROM of a view would stand for something else.
func (c *candidate) checkShadowing(i int, old, renamed ast.Definition, name ast.Ident) {
	view, ok := old.(*ast.CreateView)
	if ok && len(inputNames(view)) != len(inputNames(renamed.(*ast.CreateView))) {
		c.atChange(i, fault.At(fault.StageResolve, fault.SQLName, name.Span,
			fmt.Sprintf("VIEW %s has a WITH query named %s", view.DefName(), name.Name), "choose another name"))
	}
}
