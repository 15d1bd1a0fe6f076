// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/query/pgcatalog/visible"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// catalogSession returns what the catalog needs to know for one statement.
func (s *session) catalogSession() pgcatalog.Session {
	return pgcatalog.Session{
		User: string(s.role()), SessionUser: string(s.options.User), Database: s.database(),
		ProcessID: s.options.ProcessID, Settings: catalogSettings{s}, Locks: s.catalogLocks(),
		SearchPath: s.searchPath, MemoryLimit: s.config.Executor.MemoryLimit, PostgresDialect: s.isPostgres(),
		Definitions: s.visibleDefinitions, Activity: s.visibleActivity, List: s.listObjects, RestorePoints: s.listRestorePoints,
		LastValue: s.lastSequenceValue,
	}
}

// listObjects returns the rows of a relation in the schema nervix. Like DESCRIBE, it needs READ.
func (s *session) listObjects(ctx context.Context, listing describe.Listing) ([]describe.Summary, error) {
	at, err := s.currentRevision(ctx, ident.RightRead)
	if err != nil {
		return nil, err
	}
	// The revision of a snapshot may name operators that no longer run.
	newest := cmp.Or(s.config.Control.State().Domains[s.domain], at.domain)
	list, err := s.config.List(ctx, newest, listing)
	isPrivate := func(object describe.Summary) bool { return s.checkPrivate([]ident.Name{object.Name}) != nil }
	return slices.DeleteFunc(slices.Clone(list), isPrivate), err
}

// listRestorePoints returns the points of the database, which needs READ, or those of the dropped databases,
// which needs ADMIN.
func (s *session) listRestorePoints(ctx context.Context, dropped bool) (rows []pgcatalog.RestorePoint, err error) {
	var list []restorepoint.Listed
	if dropped {
		err = s.authorize(ctx, ident.RightAdmin)
		list = restorepoint.ListDropped(s.config.Control.State())
	} else {
		_, err = s.currentRevision(ctx, ident.RightRead)
		if d := s.config.Control.State().Domains[s.domain]; d != nil {
			list = restorepoint.ListDomain(d)
		}
	}
	if err != nil || len(list) == 0 || s.config.Points == nil {
		return nil, err
	}
	sizes := s.config.Points.Sizes(ctx)
	for _, p := range list {
		row := pgcatalog.RestorePoint{Listed: p}
		if bytes, known := sizes[p.Serial]; known {
			row.Bytes = &bytes
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// visibleActivity returns the rows of pg_stat_activity. Only administrators see who other users are and
// what they do.
func (s *session) visibleActivity(ctx context.Context) ([]activity.Status, error) {
	list, err := s.config.Activity.List(ctx)
	state := s.config.Control.State()
	if err != nil || s.holds(state, ident.RightAdmin, "") {
		return list, err
	}
	for i, other := range list {
		if other.User == s.options.User {
			continue
		}
		list[i] = activity.Status{ProcessID: other.ProcessID, Node: other.Node, Query: "<insufficient privilege>"}
		if s.holds(state, ident.RightRead, ident.Domain(other.Database)) {
			list[i].Database = other.Database
		}
	}
	return list, nil
}

// visibleDefinitions returns what the catalog shows, including the definitions that were queued.
func (s *session) visibleDefinitions(ctx context.Context) (*pgcatalog.Definitions, error) {
	if err := s.awaitPrepared(ctx, ident.RightConnect, nil); err != nil {
		return nil, err
	}
	if s.usesDraft() {
		s.txn.observed = len(s.txn.queued)
		draft, err := s.currentDraft(ctx, ident.RightConnect)
		if err != nil {
			return nil, err
		}
		if graph := draft.Graph(); graph != nil {
			return s.definitionsIn(graph), nil
		}
	}
	if err := s.commitDefinitionsEarly(ctx); err != nil {
		return nil, err
	}
	var at revision
	err := s.authorize(ctx, ident.RightLogin)
	if s.domain != "" {
		at, err = s.currentRevision(ctx, ident.RightConnect)
	}
	if err != nil {
		return nil, err
	}
	return s.definitionsIn(at.graph), nil
}

func (s *session) definitionsIn(graph *model.Graph) *pgcatalog.Definitions {
	return visible.Definitions(s.config.Control.State(), s.role(), s.domain, graph, ast.TemporaryPrefix+s.ownerTag)
}
