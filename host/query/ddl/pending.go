// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A draft lacks the effect of its pending statements. Queries and writes can still use the relations that
// those do not concern, as a migration does to record its version after it has created a source.

// affectsAnyStatement reports whether references do not show what a statement affects, as with a function.
func affectsAnyStatement(stmt ast.Statement) bool {
	if _, grants := stmt.(*ast.GrantPrivileges); grants {
		return false
	}
	_, creates := stmt.(ast.Definition)
	switch kind, _ := ast.SubjectsOf(stmt); kind {
	case ident.KindClient, ident.KindVhost, ident.KindEndpoint:
		return false
	case ident.KindSchema, ident.KindMirror:
		return !creates
	case ident.KindEmitter:
		_, alters := stmt.(*ast.Alter) // it may get another input
		return alters
	default:
		return !ast.InSchema(kind)
	}
}

// awaitsCommit reports whether a pending statement may create a relation, or concerns an object that it reads
// or that reads it.
func (d *Draft) awaitsCommit(name ident.Name) bool {
	if d.Complete() {
		return false
	}
	relation := d.Catalog.Relation(name)
	if relation == nil {
		return true
	}
	inputs := d.upstream(relation)
	for _, stmt := range d.pending {
		kind, subjects := ast.SubjectsOf(stmt)
		for _, subject := range subjects {
			bare := ast.NameIn(d.Catalog.Domain, subject.Name)
			def := cmp.Or(d.Catalog.Find(ident.Ref{Kind: kind, Name: subject.Name}), d.Catalog.Relation(bare))
			if inputs[bare] || def != nil && d.upstream(def)[name] {
				return true
			}
		}
	}
	return false
}

// upstream returns the name of an object, and of all that it refers to directly or through relations.
func (d *Draft) upstream(def ast.Definition) map[ident.Name]bool {
	names := map[ident.Name]bool{def.DefName(): true}
	for queue := []ast.Definition{def}; len(queue) > 0; queue = queue[1:] {
		var used []ident.Name
		if view, ok := queue[0].(*ast.CreateView); ok { // it has references only once it is compiled
			used = d.Catalog.InputNames(view)
		}
		for _, ref := range queue[0].References() {
			used = append(used, ast.NameIn(d.Catalog.Domain, ref.Name))
		}
		for _, name := range used {
			if input := d.Catalog.Relation(name); input != nil && !names[name] {
				queue = append(queue, input)
			}
			names[name] = true
		}
	}
	return names
}

// Redefined returns the types and routines for which the compiler, which sees only committed ones, would give a wrong
// result. Added values do not count: as in PostgreSQL, they can be used after the commit.
func (d *Draft) Redefined() (names []ident.Name) {
	if d.created == nil { // no statement has been applied
		return nil
	}
	for _, kind := range []ident.Kind{ident.KindType, ident.KindRoutine} {
		for def := range d.Catalog.OfKind(kind) {
			old := d.committed.Catalog().Find(d.Catalog.Ref(def))
			if old == nil || old != def && !astutil.Equivalent(old, def) && !onlyAddsValues(old, def) {
				names = append(names, def.DefName())
			}
		}
	}
	return names
}

func onlyAddsValues(before, after ast.Definition) bool {
	old, ok := before.(*ast.CreateType)
	if !ok {
		return false
	}
	isNew := func(value string) bool { return !slices.Contains(old.Values, value) }
	return slices.Equal(old.Values, slices.DeleteFunc(slices.Clone(after.(*ast.CreateType).Values), isNew))
}

// usesRedefined reports whether a relation, which may be nil, depends on a result of Redefined.
func (d *Draft) usesRedefined(relation ast.Definition) bool {
	redefined := d.Redefined()
	if relation == nil || redefined == nil {
		return false
	}
	used := d.upstream(relation)
	return slices.ContainsFunc(redefined, func(name ident.Name) bool { return used[name] })
}
