// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bytes"
	"context"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/observe/inspect"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/registry"
)

// report executes DESCRIBE, SHOW and the like in a transaction.
func (s *session) report(ctx context.Context, stmt ast.Statement, request control.Request) (control.Outcome, error) {
	draft, err := s.draftToReport(ctx, stmt)
	if err != nil {
		return control.Outcome{}, err
	}
	request.Transaction = s.txn.definitions
	var out control.Outcome
	if draft == nil {
		out = s.config.Control.Execute(ctx, request)
	} else {
		out = s.reportDraft(ctx, draft, stmt, request)
	}
	if len(out.Diagnostics) > 0 {
		return out, &query.Error{Diagnostics: out.Diagnostics}
	}
	return out, nil
}

// draftToReport returns nil if a report is to show the committed objects. Programs in DuckDB's dialect expect
// to see those that their queries have used, so it may commit them first.
func (s *session) draftToReport(ctx context.Context, stmt ast.Statement) (*ddl.Draft, error) {
	t := &s.txn
	subject, isReport := reportSubject(stmt)
	if !isReport || t.observed == 0 || len(t.queued) == 0 || s.isPostgres() {
		return nil, nil
	}
	draft, err := s.currentDraft(ctx, ident.RightRead)
	if err != nil {
		return nil, err
	}

	// Definitions that no statement has used may still need later ones.
	commits := draft.Complete() || t.observed == len(t.queued)
	// A commit would make a DROP final, end the snapshot, and interrupt the readers of staged tables.
	avoidsCommit := replacesExisting(draft, t.queued)
	exists := true
	if subject.Name == "" {
		commits = commits && !avoidsCommit
	} else {
		graph, name := draft.Committed(), ast.NameIn(s.domain, subject.Name)
		existsIn := func(c catalog.Catalog) bool { return c.Find(subject) != nil || c.Relation(name) != nil }
		exists = existsIn(draft.Catalog)
		isChanged := changesOf(graph, parseQueued(t.queued)).touched[name]
		if !isChanged && exists == existsIn(graph.Catalog()) {
			return nil, nil
		}
		// Only a committed object has counters, so it is worth a commit that fails no later statement.
		if described, ok := stmt.(*ast.Describe); ok && exists && !isNewTable(storedName(draft, described)) {
			avoidsCommit = avoidsCommit && ast.IsSQL(described.Kind) && (t.snapshot != nil || len(s.cursors) > 0)
		}
	}
	// A dropped object is still reported until a query or write has followed the DROP.
	if avoidsCommit && (exists || t.observed == len(t.queued)) && draft.Graph() != nil {
		return draft, nil
	}
	if exists && commits {
		if committed, err := s.tryEarlyCommit(ctx); committed || err != nil {
			return nil, err
		}
	}
	s.notice("", "this report lacks the queued definitions; information_schema has them")
	return nil, nil
}

// storedName returns the committed name of the table or view that a statement describes, or "" if there is none.
func storedName(draft *ddl.Draft, stmt *ast.Describe) ident.Name {
	def := draft.Catalog.Relation(ast.NameIn(draft.Catalog.Domain, stmt.Name.Name))
	if def == nil || def.DefKind() != stmt.Kind || draft.Stored(def) == nil {
		return ""
	}
	return draft.Stored(def).DefName()
}

// reportDraft answers a report without committing the draft.
func (s *session) reportDraft(
	ctx context.Context, draft *ddl.Draft, stmt ast.Statement, request control.Request,
) control.Outcome {
	if described, ok := stmt.(*ast.Describe); ok && storedName(draft, described) != "" {
		// The owner knows the counters, but only under the committed name.
		stored := *described
		stored.Name.Name = storedName(draft, described)
		request.Text = print.Statement(&stored)
		out := s.config.Control.Execute(ctx, request)
		if isNewTable(stored.Name.Name) {
			hidden, name := string(stored.Name.Name), string(ast.NameIn(s.domain, described.Name.Name))
			out.Text = strings.ReplaceAll(out.Text, hidden, name)
			out.JSON = bytes.ReplaceAll(out.JSON, []byte(hidden), []byte(name))
		}
		return out
	}
	d := draft.Domain()
	request.Draft = &control.Draft{Domain: d, Inspect: func(stmt ast.Statement) (control.Inspection, error) {
		return s.inspectDraft(ctx, draft, d, stmt)
	}}
	return s.config.Control.Execute(ctx, request)
}

// inspectDraft implements control.Draft.Inspect. d is the result of draft.Domain.
func (s *session) inspectDraft(
	ctx context.Context, draft *ddl.Draft, d *registry.Domain, stmt ast.Statement,
) (control.Inspection, error) {
	statuses := map[ident.Name]string{}
	committed := s.config.Control.State().Domains[s.domain]
	if _, isList := stmt.(*ast.ShowRelations); isList && committed != nil {
		list, err := s.config.List(ctx, committed, describe.ListRelations)
		if err != nil {
			return control.Inspection{}, err
		}
		for _, summary := range list {
			statuses[summary.Name] = summary.Status
		}
	}
	status := func(def ast.Definition) string {
		if stored := draft.Stored(def); stored != nil && statuses[stored.DefName()] != "" {
			return statuses[stored.DefName()]
		}
		return strings.ToLower(d.Status.String()) // the transaction can use a new relation while the domain runs
	}
	return inspect.Draft(ctx, d, draft.Graph(), stmt, status)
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
