// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// A statement reads an uncommitted view by running its query. That fails for a row which the committed view
// would skip. Programs in DuckDB's dialect expect the view's behavior, so they get an early commit then.

// maxViewChecks limits the statements of a transaction that evaluate whole views in this way. After them, it is
// cheaper to commit the views, unless that would make a DROP final.
const maxViewChecks = 16

// commitFailingViews commits the queued definitions in DuckDB's dialect if the statement reads a view whose
// query fails. It must precede the statement, which cannot be repeated once it has returned rows.
func (p *planned) commitFailingViews(ctx context.Context) (committed bool, _ error) {
	s, t := p.session, &p.session.txn
	if len(t.queued) == 0 || !p.bindings.ExpandsView() || p.explanation != "" || s.isPostgres() {
		return false, nil
	}
	options := p.options
	options.Declared, options.CacheKey = nil, ""
	var views []*exec.Plan
	for _, q := range p.bindings.ViewQueries() {
		view, err := s.config.Executor.Prepare(p.revision.graph, q, options)
		if err != nil { // the statement has compiled, but may use only some of the columns
			return s.tryEarlyCommit(ctx)
		}
		if slices.ContainsFunc(view.Relations(), t.writes.HasWritten) {
			return false, nil // the committed view would lack these writes
		}
		if len(view.Relations()) > 0 {
			views = append(views, view)
		}
	}

	t.viewChecks++
	if len(views) > 0 && t.viewChecks > maxViewChecks && !replacesExisting(s.draftAt(p.revision), t.queued) {
		return s.tryEarlyCommit(ctx)
	}
	for _, view := range views {
		fails, err := p.queryFails(ctx, view)
		if err != nil {
			return false, err
		}
		if fails {
			return s.tryEarlyCommit(ctx)
		}
	}
	return false, nil
}

// queryFails runs a query over the committed rows, and discards its result. The read is not part of the
// transaction. An error means that the query was interrupted or could not start.
func (p *planned) queryFails(ctx context.Context, q *exec.Plan) (bool, error) {
	s := p.session
	snapshot, err := s.config.Store.Snapshot(s.reportingWaits(ctx), p.revision.domain, q.Relations(), query.ReadOptions{})
	if err != nil {
		return false, err
	}
	defer snapshot.Release()
	rows, err := q.Run(snapshot, nil)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	for err == nil {
		_, err = rows.Next(ctx)
	}
	switch {
	case errors.Is(err, io.EOF):
		return false, nil
	case ctx.Err() != nil, isSerializationFailure(err):
		return false, err
	}
	return true, nil
}
