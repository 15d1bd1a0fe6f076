// SPDX-License-Identifier: Apache-2.0

// Package ddl decides what the names and definitions of a session mean. It does no I/O.
//
// The control plane and the executor know only committed objects, by their full names. So a session
// translates each statement first:
//
//   - Names applies search_path.
//   - Draft has the definitions that the transaction has queued.
//   - Resolver redirects a query or write from those to the committed objects that have their rows.
//   - Rewrite describes a change of the columns or constraints of a table.
package ddl

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// A Draft has the definitions of a domain as a transaction sees them, after the statements that it has
// queued. It is not safe for concurrent use.
type Draft struct {
	// Catalog has the definitions. Unless Complete reports true, only their names are reliable.
	Catalog catalog.Catalog

	committed *model.Graph
	// planned is the domain before pending, the last statements, which are not valid without later ones.
	planned planner.Domain
	pending []ast.Statement
	// created has the storage names of the tables and views that the statements create or replace.
	created map[ident.Name]bool
	// graph is that of Catalog, or nil until it is needed.
	graph *model.Graph
}

// NewDraft returns the draft of a transaction without definitions. graph is that of d.
func NewDraft(d *registry.Domain, graph *model.Graph) *Draft {
	// The domain is planned as a stopped one, in which no change waits for a view to be built.
	return &Draft{
		Catalog: graph.Catalog(), committed: graph, graph: graph, planned: planner.Domain{Stored: d, Catalog: graph.Catalog()},
	}
}

// Committed returns the graph from which the draft has started.
func (d *Draft) Committed() *model.Graph { return d.committed }

// Complete reports whether the draft has the effect of all statements. That needs them to be valid
// together, and to concern only schemas, writable tables, views, indexes, types and routines.
func (d *Draft) Complete() bool { return len(d.pending) == 0 }

// Apply adds statements that the control plane has queued.
func (d *Draft) Apply(statements []ast.Statement) {
	d.pending, d.graph = append(d.pending, statements...), nil
	for _, stmt := range statements {
		if def, ok := stmt.(ast.Definition); ok {
			d.Catalog = d.Catalog.With(def)
		}
	}
	if slices.ContainsFunc(d.pending, needsNode) {
		return
	}
	step, findings := d.planned.Plan(planner.Step{First: 1, Statements: d.pending}, nil)
	if len(findings) > 0 {
		return
	}

	// A new object can get the storage name of one that an earlier step has dropped.
	if d.created == nil {
		d.created = map[ident.Name]bool{}
	}
	for _, put := range step.Change.Puts {
		if ast.IsSQL(put.Ref.Kind) && !continues(step.Former(put.Ref), put.Definition) {
			d.created[put.Definition.Head().StoredAs()] = true
		}
	}
	d.planned, d.Catalog, d.pending = step.After, step.After.Catalog, nil
}

// FollowStaged moves the draft to a later revision whose only new definitions are staged tables, and applies
// further statements. If it returns false, the draft must be discarded.
func (d *Draft) FollowStaged(domain *registry.Domain, graph *model.Graph, statements []ast.Statement) bool {
	later := planner.Domain{Stored: domain, Catalog: graph.Catalog()}
	added, ok := later.StagedSince(d.planned.Stored, d.Catalog)
	if !ok || !d.Complete() || len(statements) == 0 {
		return false
	}
	for _, def := range added {
		d.Catalog = d.Catalog.With(def)
	}
	d.committed, d.planned.Stored, d.planned.Catalog = graph, domain, d.Catalog

	// Replacing a table can be valid only in the step that has created its readers.
	d.Apply(statements)
	return d.Complete()
}

// continues reports whether a table or view has the rows of its former definition, which may be nil.
func continues(former, def ast.Definition) bool {
	return former != nil && astutil.CompiledOf(former).Generation == astutil.CompiledOf(def).Generation
}

// needsNode reports whether a statement has an effect that only its commit can provide.
func needsNode(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.CreateView, *ast.CreateIndex, *ast.CreateSchema, *ast.GrantPrivileges, *ast.CreateType, *ast.CreateRoutine:
		return false
	case *ast.CreateTable:
		return !stmt.Writable
	case *ast.Alter:
		return !ast.InSchema(stmt.Kind) && !ast.IsInlined(stmt.Kind)
	case *ast.Drop:
		return !ast.InSchema(stmt.Kind) && !ast.IsInlined(stmt.Kind) && stmt.Kind != ident.KindSchema
	}
	return true
}

// Graph returns the graph of the definitions, or nil if it cannot be built without committing them.
func (d *Draft) Graph() *model.Graph {
	if d.graph == nil && d.Complete() {
		d.graph, _ = model.Build(d.Catalog.Domain, slices.Collect(d.Catalog.All()))
	}
	return d.graph
}

// Domain returns the definitions of a complete draft in their stored form, for reports.
func (d *Draft) Domain() *registry.Domain { return d.planned.Uncommitted(d.committed.Catalog()) }

// Stored returns the committed table or view that has the rows of one in the draft, or nil if that is new.
// It may have another name, and fewer columns.
func (d *Draft) Stored(def ast.Definition) ast.Definition {
	if d.created[def.Head().StoredAs()] {
		return nil
	}
	return d.committed.Catalog().FindStored(def.DefKind(), def.Head().StoredAs())
}

// readersIn returns the objects that depend on a table or view, some more than once.
func readersIn(c catalog.Catalog, relation ast.Definition) (list []ast.Definition) {
	ref := c.Ref(relation)
	for _, part := range slices.AppendSeq([]ident.Ref{ref}, c.Parts(ref)) {
		for user := range c.Referrers(part) {
			if def := c.Find(user); !ast.IsGenerated(def) {
				list = append(list, def)
			}
		}
	}
	return list
}

// CheckReplaceable fails unless the readers of a table are views that can be built again from stored rows.
func (d *Draft) CheckReplaceable(table *ast.CreateTable) error {
	for _, reader := range readersIn(d.Catalog, table) {
		if view, ok := reader.(*ast.CreateView); !ok || !d.canExpand(view) {
			return query.NewError(fault.ObjectReferenced,
				fmt.Sprintf("this change replaces TABLE %s, which %s %s reads",
					table.DefName(), reader.DefKind(), reader.DefName()),
				"drop that first, and create it again afterwards")
		}
	}
	return nil
}

// CheckViews fails if a change of a table has broken a view, or has changed its existing columns.
// before is an earlier value of Catalog.
func (d *Draft) CheckViews(before catalog.Catalog, table ident.Name) error {
	if !d.Complete() {
		return errViewDepends("a view or index")
	}
	for view := range before.OfKind(ident.KindView) {
		if !slices.Contains(view.References(), ast.Reference{Kind: ident.KindTable, Name: table}) {
			continue
		}
		fields := d.Catalog.RelayFields(view.DefName())
		for _, old := range before.RelayFields(view.DefName()) {
			same := func(f ast.FieldDecl) bool { return f.Name.Name == old.Name.Name && f.Type.Equal(old.Type) }
			if fields != nil && old.Name.Name != ast.CopyField && !slices.ContainsFunc(fields, same) {
				return errViewDepends("VIEW " + string(view.DefName()))
			}
		}
	}
	return nil
}

// canExpand reports whether the query of a view gives its rows when it runs once.
func (d *Draft) canExpand(view *ast.CreateView) bool {
	storesNoRows := func(used ast.Reference) bool {
		isStream := used.Kind == ident.KindTable && ast.AsKeyedTable(d.Catalog.Relation(used.Name)) == nil
		return isStream || used.Kind == ident.KindRelay || used.Kind == ident.KindFunction
	}
	if len(view.Key) > 0 || ast.IsLetters(view) {
		return false
	}
	return !slices.ContainsFunc(view.References(), storesNoRows)
}

// hasOutdatedReaders reports whether the readers of a rebuilt view may still have its previous rows.
func (d *Draft) hasOutdatedReaders(view ast.Reference) bool {
	if view.Kind != ident.KindView {
		return false
	}
	committed := d.committed.Catalog()
	for part := range committed.Parts(ident.Ref{Domain: committed.Domain, Kind: view.Kind, Name: view.Name}) {
		if part.Kind == ident.KindResultTable && ast.IsRetired(committed.Find(part)) {
			return true
		}
	}
	return false
}

// expect returns a precondition for the committed table that has the rows of one in the draft. It
// returns nil if there is none.
func (d *Draft) expect(table *ast.CreateTable, scope planner.Scope) []planner.Precondition {
	stored := d.Stored(table)
	if stored == nil {
		return nil
	}
	committed := planner.Domain{Stored: d.planned.Stored, Catalog: d.committed.Catalog()}
	return []planner.Precondition{committed.Expect(ident.KindTable, stored.DefName(), scope)}
}
