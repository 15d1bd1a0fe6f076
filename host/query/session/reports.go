// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query/ddl"
)

// commitForReport precedes DESCRIBE, SHOW and the like in a transaction. The control plane reports only
// committed objects, but programs in DuckDB's dialect expect to see those that their queries have used.
func (s *session) commitForReport(ctx context.Context, stmt ast.Statement) error {
	t := &s.txn
	subject, isReport := reportSubject(stmt)
	if !isReport || t.observed == 0 || len(t.queued) == 0 || s.isPostgres() {
		return nil
	}
	draft, err := s.currentDraft(ctx, ident.RightRead)
	if err != nil {
		return err
	}

	// Definitions that no statement has used may still need later ones.
	commits := draft.Complete() || t.observed == len(t.queued)
	if subject.Name == "" {
		// Looking at a list must not make a DROP final.
		commits = commits && !replacesExisting(draft, t.queued)
	} else {
		graph, name := draft.Committed(), ast.NameIn(s.domain, subject.Name)
		existsIn := func(c catalog.Catalog) bool { return c.Find(subject) != nil || c.Relation(name) != nil }
		isChanged := changesOf(graph, parseQueued(t.queued)).touched[name]
		if !isChanged && existsIn(draft.Catalog) == existsIn(graph.Catalog()) {
			return nil
		}
		commits = commits && existsIn(draft.Catalog)
	}
	if commits {
		if committed, err := s.tryEarlyCommit(ctx); committed || err != nil {
			return err
		}
	}
	s.notice("", "this report lacks the queued definitions; information_schema has them")
	return nil
}

// reportSubject returns the object whose definition a statement reports. It has no name for a list.
func reportSubject(stmt ast.Statement) (_ ident.Ref, isReport bool) {
	switch stmt := stmt.(type) {
	case *ast.Describe:
		return ident.Ref{Kind: stmt.Kind, Name: stmt.Name.Name}, true
	case *ast.ShowCreate:
		return ident.Ref{Kind: stmt.Kind, Name: stmt.Name.Name}, true
	case *ast.DescribeColumns:
		return ident.Ref{Name: stmt.Name.Name}, true
	case *ast.ExplainView:
		return ident.Ref{Name: stmt.Name.Name}, true
	case *ast.ShowRelations, *ast.ListObjects:
		return ident.Ref{}, true
	}
	return ident.Ref{}, false
}

// replacesExisting reports whether queued statements drop, rename or replace a relation that others can see.
func replacesExisting(draft *ddl.Draft, queued []string) bool {
	graph := draft.Committed()
	for name := range changesOf(graph, parseQueued(queued)).replaced {
		if !isNewTable(name) && graph.Catalog().Relation(name) != nil {
			return true
		}
	}
	return false
}
