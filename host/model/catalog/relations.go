// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Relation returns the table or view that has a name, or nil.
func (c Catalog) Relation(name ident.Name) ast.Definition {
	return cmp.Or(c.definitions.At(key{ident.KindTable, name}), c.definitions.At(key{ident.KindView, name}))
}

// Indexes yields the indexes of a table or view, by name.
func (c Catalog) Indexes(relation ident.Name) iter.Seq[ident.Ref] {
	return c.users(key{name: relation}, indexes, indexes)
}

// CheckDatabase rejects a query, write, COPY or SUBSCRIBE that names a table of another database.
func (c Catalog) CheckDatabase(stmt ast.Statement) (errs fault.Diagnostics) {
	check := func(database ident.Domain, span fault.Span) {
		if database != "" && database != c.Domain {
			errs = append(errs, OtherDatabase(database, span))
		}
	}
	ast.InspectSQL(stmt, func(node any) bool {
		switch node := node.(type) {
		case *ast.SQLExpr:
			return node.Kind > ast.SQLString && node.Kind != ast.SQLParameter // an INSERT can have very many
		case *ast.Target:
			check(node.Database, node.Span)
		case *ast.FromItem:
			name := strings.ToLower(node.Name.Text)
			database, _ := ast.CutSchema(name)
			if _, exists := c.Named(ident.Name(name)); !exists {
				check(ident.Domain(database), node.Name.Span)
			}
		}
		return errs == nil
	})
	return errs
}

// OtherDatabase returns the error for a name that is qualified with a database other than the current one.
func OtherDatabase(database ident.Domain, span fault.Span) fault.Diagnostic {
	return fault.At(fault.StageResolve, fault.SQLUnsupported, span,
		"references to another database are not supported: "+string(database),
		"connect to that database, or remove it from the name")
}

// PrivateToSession returns the error for the use of a temporary or staged object outside its session.
func PrivateToSession(name ident.Name, span fault.Span) fault.Diagnostic {
	return fault.At(fault.StageResolve, fault.SQLUnsupported, span,
		"`"+ast.LastPart(string(name))+"` is temporary, so only its own session and temporary views can use it",
		"use an ordinary table, or CREATE TEMP VIEW in that session")
}

// IndexedBy returns the table or view of def if that is an index, and otherwise nothing.
func (c Catalog) IndexedBy(def ast.Definition) []ident.Ref {
	if index, ok := def.(*ast.CreateIndex); ok {
		return []ident.Ref{c.ref(key{c.InputKind(index.Relation.Name), index.Relation.Name})}
	}
	return nil
}

// InputKind returns the kind of object that a name in FROM stands for, or KindNone.
func (c Catalog) InputKind(name ident.Name) ident.Kind {
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView, ident.KindRelay, ident.KindHashMap} {
		if c.definitions.Has(key{kind, name}) {
			return kind
		}
	}
	return ident.KindNone
}

// InputName returns the name of the object that an operand of FROM reads.
func (c Catalog) InputName(item *ast.FromItem) ident.Name {
	if name := ident.Name(strings.ToLower(item.Name.Text)); c.InputKind(name) != ident.KindNone {
		return name
	}
	return ident.Name(strings.ToLower(item.Name.Unqualified().Text))
}

// InputNames returns the InputName of each operand of FROM in a view. A name can occur twice.
func (c Catalog) InputNames(view *ast.CreateView) (names []ident.Name) {
	for _, item := range view.Query.Tables() {
		names = append(names, c.InputName(item))
	}
	return names
}

// ResultTable returns the operator that stores the rows of a view, or nil.
func (c Catalog) ResultTable(view ident.Name) ast.Definition {
	table := c.OnlyWriter(view)
	if ast.OwnerOf(table).Kind != ident.KindView || table.DefKind() != ident.KindResultTable {
		return nil
	}
	return table
}

// UpdatingTable returns the result table of a relay that is an updating view, and otherwise nil. Such a
// relay starts with ast.OpField, and a result table with weighted input, KEY or APPLY CHANGES writes it.
func (c Catalog) UpdatingTable(relay ident.Name) *ast.CreateResultTable {
	if fields := c.RelayFields(relay); len(fields) == 0 || fields[0].Name.Name != ast.OpField {
		return nil
	}
	isWeight := func(f ast.FieldDecl) bool { return f.Name.Name == ast.WeightField }
	for writer := range c.Upstream(ident.Ref{Domain: c.Domain, Kind: ident.KindRelay, Name: relay}) {
		table, ok := c.Find(writer).(*ast.CreateResultTable)
		if ok && (table.ApplyChanges || len(table.Key) > 0) {
			return table
		}
		if ok && len(table.Inputs.From) > 0 && slices.ContainsFunc(c.RelayFields(table.Inputs.From[0].Relay.Name), isWeight) {
			return table
		}
	}
	return nil
}
