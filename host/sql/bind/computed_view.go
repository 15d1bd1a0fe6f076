// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// StoredInputs describes tables and views to a query that is checked without running, and records its dependencies.
type StoredInputs struct {
	sqlapi.Catalog
	resultTable func(view ident.Name) ast.Definition
	// Reads has the tables, views, functions and hash maps that the compiler has looked up so far.
	Reads []ident.Ref
}

// WithStoredInputs turns the environment of a view into that of an ad-hoc query. The query can read only stored rows,
// and views that are computed from those.
func WithStoredInputs(env sqlapi.Environment) (sqlapi.Environment, *StoredInputs) {
	inputs := &StoredInputs{Catalog: env.Catalog, resultTable: env.ResultTable}
	adHoc := &sqlapi.AdHoc{
		Relation: inputs.relation,
		Session:  func() sqlapi.Session { return sqlapi.Session{} },
	}
	return sqlapi.Environment{Catalog: inputs, Dialect: env.Dialect, Extend: env.Extend, AdHoc: adHoc}, inputs
}

// Find implements sqlapi.Catalog.
func (s *StoredInputs) Find(ref ident.Ref) ast.Definition {
	def := s.Catalog.Find(ref)
	if def != nil && (ref.Kind == ident.KindUDF || ref.Kind == ident.KindHashMap || ast.IsInlined(ref.Kind)) {
		s.record(ident.Ref{Kind: ref.Kind, Name: ref.Name})
	}
	return def
}

func (s *StoredInputs) record(ref ident.Ref) {
	if !slices.Contains(s.Reads, ref) {
		s.Reads = append(s.Reads, ref)
	}
}

// relation implements sqlapi.AdHoc.Relation.
func (s *StoredInputs) relation(name ident.Name) *sqlapi.Relation {
	schema, _ := s.Find(ident.Ref{Kind: ident.KindSchema, Name: name}).(*ast.CreateSchema)
	table := ast.AsKeyedTable(s.Find(ident.Ref{Kind: ident.KindTable, Name: name}))
	view, _ := s.Find(ident.Ref{Kind: ident.KindView, Name: name}).(*ast.CreateView)
	switch {
	case schema == nil:
		return nil
	case table != nil:
		s.record(ident.Ref{Kind: ident.KindTable, Name: name})
		return keyedRelation(table, plan.FieldsOf(schema.Fields[1:]))
	case view == nil || view.Compiled == nil:
		return nil
	}
	isStored := s.resultTable != nil && s.resultTable(name) != nil
	if !isStored && !view.Compiled.Computed && !view.Compiled.HasOnlyConstants() {
		return nil
	}
	s.record(ident.Ref{Kind: ident.KindView, Name: name})
	columns := viewColumns(schema, view.Compiled.Updating)
	relation := &sqlapi.Relation{Schema: schemaOf(name, columns), Supplied: !isStored, Layout: view.Compiled.Layout}
	relation.FromSource = !isStored && !view.Query.IsRecursive()
	if view.Compiled.Computed { // a recursive one is not bound again
		for _, used := range view.Compiled.Uses {
			s.record(used.In(""))
		}
	}
	return relation
}

// keyedRelation describes a table with its key, on which the columns that a GROUP BY determines depend.
func keyedRelation(table *ast.CreateTable, columns []plan.Field) *sqlapi.Relation {
	relation := &sqlapi.Relation{Schema: schemaOf(table.DefName(), columns), Unique: true}
	for _, name := range table.Key {
		at := table.ColumnIndex(name.Text)
		if at < 0 { // the hidden key of a table without a primary key
			at = len(columns) - 1
		}
		relation.Key = append(relation.Key, at)
	}
	return relation
}

// schemaOf is the inverse of schemaColumns.
func schemaOf(name ident.Name, columns []plan.Field) *types.Schema {
	fields := make([]types.Field, len(columns))
	for i, c := range columns {
		fields[i] = types.Field{
			Name: c.Name, ExternalName: c.External, Type: c.Type.Type, Optional: c.Type.Optional, Sensitive: c.Type.Sensitive,
		}
	}
	return types.NewSchema(name, fields)
}

// ComputedView binds the query of a view as its readers will. The environment must be from WithStoredInputs.
func (b *Binder) ComputedView(v *ast.CreateView) *plan.Query {
	b.viewName = v.DefName()
	b.inlinedViews++
	q := b.result(b.query(withOneRound(v.StoredQuery()), enclosing{}), false)
	b.compareLikeSources(q, 0)
	return q
}

// withOneRound replaces each recursion of q with its first round, which has the same columns and inputs:
//
//	r AS (seed UNION step)   becomes   r AS (WITH r AS (seed) seed UNION step)
func withOneRound(q *ast.Query) *ast.Query {
	clause := q.With
	q.With = slices.Clone(clause)
	for i, named := range clause {
		if !named.Recursive {
			continue
		}
		seed, _, ok := ast.RecursiveTerms(clause, i)
		if !ok {
			continue // the binder rejects it
		}
		round := *named.Query
		round.With = append(slices.Clip(round.With), ast.NamedQuery{Name: named.Name, Columns: named.Columns, Query: &seed})
		q.With[i].Query, q.With[i].Recursive = &round, false
	}
	return q
}
