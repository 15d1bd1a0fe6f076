// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// UsesExisting reports whether a statement can change or read an existing table, view or other object.
// Only then can it have preconditions.
func UsesExisting(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.CreateView, *ast.CreateIndex, *ast.Alter, *ast.Drop:
		return true
	case *ast.CreateRoutine:
		return stmt.OrReplace
	case ast.Definition:
		return len(relaysOf(stmt)) > 0
	}
	return false
}

// Preconditions returns those of a statement in d, which must have only committed definitions. queued
// returns the earlier statements of its transaction.
//
// Its names are looked up among the committed objects, even if queued statements have passed them to
// others. Each of those has had a precondition since it was renamed.
func (d Domain) Preconditions(stmt ast.Statement, queued func() []ast.Statement) []Precondition {
	switch stmt := stmt.(type) {
	case *ast.CreateView:
		list := d.expectInputs(stmt)
		if stmt.OrReplace {
			list = append(list, d.expectSubjects(stmt, SameDefinition)...)
		}
		return list
	case *ast.CreateRoutine:
		return d.expectSubjects(stmt, SameDefinition)
	case *ast.CreateIndex:
		return d.expectRelation(Precondition{Name: stmt.Relation.Name, Scope: SameObject})
	case *ast.Alter:
		return d.expectAltered(stmt)
	case *ast.Drop:
		if !stmt.Cascade {
			return d.expectSubjects(stmt, NoNewReaders)
		}
		list := d.expectSubjects(stmt, NothingNew)
		// A view that the transaction has replaced may depend on the dropped object only since then.
		for _, earlier := range queued() {
			if view, ok := earlier.(*ast.CreateView); ok && view.OrReplace {
				list = append(list, d.expectSubjects(view, NothingNew)...)
			}
		}
		return list
	case ast.Definition:
		var list []Precondition
		for _, name := range relaysOf(stmt) {
			list = append(list, d.expectRelation(Precondition{Name: name, Scope: SameObject})...)
		}
		return list
	}
	return nil
}

// relaysOf returns the relays that a definition names. Each may be a table or view.
func relaysOf(def ast.Definition) (names []ident.Name) {
	for _, used := range def.References() {
		if used.Kind == ident.KindRelay {
			names = append(names, used.Name)
		}
	}
	return names
}

// expectSubjects returns a precondition for each object that a statement defines, alters or drops.
func (d Domain) expectSubjects(stmt ast.Statement, scope Scope) (list []Precondition) {
	kind, names := ast.SubjectsOf(stmt)
	for _, name := range names {
		list = append(list, d.Expect(kind, name.Name, scope))
	}
	return list
}

// expectRelation completes a precondition for a table or view that a statement reads. It returns nil if
// no committed one has that name.
func (d Domain) expectRelation(p Precondition) []Precondition {
	c := d.Catalog
	relation := cmp.Or(c.Relation(p.Name), c.Relation(ast.NameIn(c.Domain, p.Name)))
	if relation == nil {
		return nil
	}
	p.Kind, p.Name = relation.DefKind(), relation.DefName()
	return []Precondition{d.Observe(p)}
}

// expectInputs returns the preconditions under which the names in a view keep their meaning.
func (d Domain) expectInputs(view *ast.CreateView) (list []Precondition) {
	// A new column of any input could take over any of these names.
	var mentioned []string
	ast.InspectSQL(view.Query, func(node any) bool {
		if e, ok := node.(*ast.SQLExpr); ok && e.Kind == ast.SQLColumn {
			for _, name := range e.Names {
				mentioned = append(mentioned, strings.ToLower(name.Text))
			}
		}
		return true
	})
	slices.Sort(mentioned)
	mentioned = slices.Compact(mentioned)

	inputs := d.Catalog.InputNames(view)
	slices.Sort(inputs)
	for _, input := range slices.Compact(inputs) {
		p := Precondition{Name: input, Scope: SameObject, Columns: mentioned}
		takesAllColumns := len(d.Catalog.AffectedItems(view.Query, input, nil)) > 0
		if takesAllColumns {
			p.Scope, p.Columns = SameColumns, nil
		}
		list = append(list, d.expectRelation(p)...)
	}
	return list
}

// expectAltered returns the preconditions of an ALTER. New columns and labels merge with the changes of
// other sessions. Any other operation needs the whole definition to be unchanged.
func (d Domain) expectAltered(alter *ast.Alter) []Precondition {
	if alter.Renames() {
		return d.expectSubjects(alter, NoNewReaders)
	}
	p := Precondition{Kind: alter.Kind, Name: alter.Name.Name, Scope: SameObject}
	for _, op := range alter.Ops {
		switch value := op.Value.(type) {
		case ast.AddedColumn:
		case ast.Labels:
			p.Labels = slices.AppendSeq(p.Labels, maps.Keys(value))
		default:
			return d.expectSubjects(alter, SameDefinition)
		}
	}
	return []Precondition{d.Observe(p)}
}
