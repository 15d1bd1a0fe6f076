// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// ResolveNames returns a copy of stmts in which each statement has the kind and the name of its object. It
// removes `[database.]public.`, turns ALTER TABLE on a view into ALTER VIEW, and names unnamed indexes.
// first is the operation number of the first statement.
//
// A name can contain dots, so an existing object with the whole name always wins.
func ResolveNames(c catalog.Catalog, first int, stmts []ast.Statement) (_ []ast.Statement, bad Findings) {
	r := resolver{names: c}
	stmts = slices.Clone(stmts)
	// Definitions can refer to later ones, so their references wait for a second pass.
	for _, pass := range []func(ast.Statement) ast.Statement{r.subject, r.references} {
		for i, stmt := range stmts {
			stmts[i] = pass(stmt)
			bad, r.errs = append(bad, At(first+i, r.errs)...), nil
		}
	}
	return stmts, bad
}

// resolver follows the names through a list of statements.
type resolver struct {
	// names has the objects after the statements so far. Only their kinds and names are reliable.
	names catalog.Catalog
	errs  fault.Diagnostics
}

// unqualified returns a name without its qualifiers, or records that it has those of another database.
func (r *resolver) unqualified(name ast.Ident) ast.Ident {
	database, bare := ast.CutSchema(string(name.Name))
	switch {
	case r.names.Relation(name.Name) != nil:
	case database == "" || database == string(r.names.Domain):
		name.Name = ident.Name(bare)
	default:
		r.errs = append(r.errs, catalog.OtherDatabase(ident.Domain(database), name.Span))
	}
	return name
}

// subject resolves the object that a statement creates, alters or drops.
func (r *resolver) subject(stmt ast.Statement) ast.Statement {
	switch s := stmt.(type) {
	case *ast.CreateTable:
		resolved := r.create(new(*s))
		if !s.Writable { // it may be named after a topic such as server.public.orders
			r.errs = nil
		}
		return resolved
	case *ast.CreateView:
		return r.create(new(*s))
	case *ast.CreateIndex:
		index := *s
		index.Relation, index.Unnamed = r.unqualified(s.Relation), false
		for n := 1; s.Unnamed && r.exists(index.Name.Name); n++ {
			index.Name.Name = ident.Name(fmt.Sprint(s.Name.Name, n))
		}
		return r.create(&index)
	case *ast.CreateRelay, *ast.CreateSchema:
		if def := s.(ast.Definition); isQualified(def.DefName()) || ast.NamespaceOf(def) != "" {
			r.names = r.names.With(def)
		}
	case *ast.Alter:
		if ast.InSchema(s.Kind) {
			return r.alter(*s)
		}
	case *ast.Drop:
		if ast.InSchema(s.Kind) {
			return r.drop(*s)
		}
		if ref := ast.NamespaceRef(string(s.Name.Name)); s.Kind == ref.Kind && ast.NamespaceOf(r.names.Find(ref)) != "" {
			namespace := *s
			namespace.Name.Name = ref.Name
			return &namespace
		}
	}
	return stmt
}

func isQualified(name ident.Name) bool {
	_, bare := ast.CutSchema(string(name))
	return bare != string(name)
}

func (r *resolver) exists(name ident.Name) bool {
	_, found := r.names.Named(name)
	return found
}

// create resolves the name of def in place.
func (r *resolver) create(def ast.Definition) ast.Definition {
	if head := def.Head(); head.Compiled == nil { // a restored object keeps its name
		head.Name = r.unqualified(head.Name)
	}
	r.names = r.names.With(def)
	return def
}

func (r *resolver) alter(s ast.Alter) *ast.Alter {
	s.Name = r.unqualified(s.Name)
	s.Ops = slices.Clone(s.Ops)
	for i, op := range s.Ops {
		if op.Verb == ast.RenameTo {
			to := r.unqualified(op.Value.(ast.Ident))
			s.Ops[i].Value = to
			if strings.HasPrefix(string(s.Name.Name), ast.TemporaryPrefix) {
				r.checkSameSession(to, s.Name.Name)
			}
		}
	}
	needsTable := func(op ast.AlterOp) bool {
		return op.Verb != ast.SetLabels && !slices.Contains(ast.VerbsOf(ident.KindView), op.Verb)
	}
	if _, isView := r.names.Relation(s.Name.Name).(*ast.CreateView); isView && s.Kind == ident.KindTable &&
		!slices.ContainsFunc(s.Ops, needsTable) {
		s.Kind = ident.KindView
	}

	ref, head := ident.Ref{Kind: s.Kind, Name: s.Name.Name}, ast.Create{Name: s.NewName()}
	switch def := r.names.Find(ref).(type) {
	case *ast.CreateTable:
		r.names = r.names.Without(ref).With(&ast.CreateTable{Create: head})
	case *ast.CreateView:
		r.names = r.names.Without(ref).With(&ast.CreateView{Create: head})
	case *ast.CreateIndex:
		r.names = r.names.Without(ref).With(&ast.CreateIndex{Create: head, Relation: def.Relation})
	}
	return &s
}

func (r *resolver) drop(s ast.Drop) *ast.Drop {
	names := s.Names()
	for i := range names {
		names[i] = r.unqualified(names[i])
		for index := range r.names.Indexes(names[i].Name) {
			r.names = r.names.Without(index)
		}
		if !isQualified(names[i].Name) { // otherwise its replacement must get the same name
			r.names = r.names.Without(ident.Ref{Kind: s.Kind, Name: names[i].Name})
		}
	}
	s.Name, s.More = names[0], names[1:]
	return &s
}

// checkSameSession records an error if an object would expose the rows of a temporary or staged one.
func (r *resolver) checkSameSession(reader ast.Ident, input ident.Name) {
	if owner := ast.SessionOf(input); owner != "" && owner != ast.SessionOf(reader.Name) {
		r.errs = append(r.errs, catalog.PrivateToSession(input, reader.Span))
	}
}

// references checks the databases that a view names, and resolves the tables and views that NSPL names as
// relays or schemas.
func (r *resolver) references(stmt ast.Statement) ast.Statement {
	if view, ok := stmt.(*ast.CreateView); ok {
		if view.Compiled == nil {
			r.errs = r.names.CheckDatabase(&ast.QueryStatement{Query: view.Query})
			for _, input := range r.names.InputNames(view) {
				r.checkSameSession(view.Name, input)
			}
		}
		return stmt
	}
	resolve := rename.Mapping(func(kind ident.Kind, name ident.Name) ident.Name {
		if kind != ident.KindRelay && kind != ident.KindSchema || !isQualified(name) || r.exists(name) {
			return name
		}
		if bare := ast.NameIn(r.names.Domain, name); r.names.Relation(bare) != nil {
			return bare
		}
		return name
	})
	if def, ok := stmt.(ast.Definition); ok && !ast.InSchema(def.DefKind()) && !ast.IsGenerated(def) {
		for _, used := range def.References() {
			r.checkSameSession(ast.Ident{Span: def.Head().Name.Span}, resolve(used.Kind, used.Name))
		}
	}
	changes := func(ref ast.Reference) bool { return resolve(ref.Kind, ref.Name) != ref.Name }
	if def, ok := stmt.(ast.Definition); ok && slices.ContainsFunc(def.References(), changes) {
		return resolve.Apply(r.names, def)
	}
	return stmt
}
