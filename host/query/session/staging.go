// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/write"
)

// Rows and definitions commit to different logs, and rows need a committed table. So a transaction that
// uses a table before its definition is committed stages it: it creates the table at once under a hidden
// name, and queues the rename. The rows become visible with that rename. A rollback drops the table.

// newStagedName returns a hidden name for a table that the end of the transaction removes. suffix
// ends its namespace.
func (s *session) newStagedName(lastPart, suffix string) ident.Name {
	if s.ownerTag == "" {
		_, s.txn.owner = s.registerStatement(context.Background(), s.options.User, s.domain, "", nil)
		s.txn.owner.SetIdle(query.InTransaction)
		s.ownerTag = ownerTagOf(s.config.Activity.Local(s.txn.owner.ProcessID()))
	}
	s.stagedTables++
	s.txn.staged++
	s.ownsObjects = true
	return ast.InNamespace(fmt.Sprint(ast.StagingPrefix, s.ownerTag, "_", s.stagedTables, suffix), lastPart)
}

// createStaged commits a table under a hidden name, which it returns. suffix is "" or ast.AlteredSuffix. narrow
// names the columns that copy one of model.NarrowColumns.
func (s *session) createStaged(ctx context.Context, table ast.CreateTable, suffix string, narrow ...string) (ident.Name, error) {
	if err := s.checkWritable(); err != nil {
		return "", err
	}
	table.Name.Name, table.Writable = s.newStagedName(ast.LastPart(string(table.DefName())), suffix), true
	removed := ast.Labels{}
	for _, column := range narrow {
		if s.isPostgres() { // no other dialect has wide columns
			table.Labels = table.Labels.With(ast.Labels{model.NarrowLabel + column: "yes"})
			removed[model.NarrowLabel+column] = ""
		}
	}
	text := print.Statement(&table)
	if s.isPostgres() {
		text = ddl.WithFixedInstants(text, s.settings.zone)
	}
	internal := s.newInternalSession(s.role(), s.domain)
	if s.lockTimeout() > 0 {
		internal.settings = newSettings(nil, map[string]string{"lock_timeout": s.settings.value("lock_timeout")}, nil)
	}
	out, err := internal.send(ctx, text)
	if out.Disposition == control.Unknown { // it may appear after the rollback has looked for it
		s.abandoned.Store(table.DefName(), true)
	}
	if err == nil && len(removed) > 0 {
		ops := []ast.AlterOp{{Verb: ast.SetLabels, Value: removed}}
		_, err = internal.send(ctx, print.Statement(&ast.Alter{Kind: ident.KindTable, Name: table.Name, Ops: ops}))
	}
	if err != nil {
		return "", unlocated(err)
	}
	s.txn.releaseOutdatedSnapshot()
	return table.DefName(), nil
}

// stageTable creates the storage for a table of the draft.
func (s *session) stageTable(ctx context.Context, draft *ddl.Draft, table *ast.CreateTable) error {
	if !s.isPostgres() && s.prefersEarlyCommit(draft, table) {
		if committed, err := s.tryEarlyCommit(ctx); committed || err != nil {
			return err
		}
	}
	queued := slices.Clone(s.txn.queued)
	for i, stmt := range parseQueued(queued) {
		create, ok := stmt.(*ast.CreateTable)
		if ok && ast.NameIn(s.domain, create.DefName()) == table.DefName() {
			queued[i] = withoutIfNotExists(draft.Committed().Catalog(), queued[i])
			break
		}
	}
	if err := s.requeue(ctx, queued); err != nil {
		return err
	}
	err := s.copyTable(ctx, draft.NewRewrite(table))
	if err != nil && !s.options.Postgres { // the transaction continues, so no half of the swap may stay queued
		return cmp.Or(s.requeue(ctx, queued), err)
	}
	return err
}

// copyTable is rewriteTable for a copy that keeps all rows. So it does not matter what others have written since the
// transaction first read the table.
func (s *session) copyTable(ctx context.Context, r *ddl.Rewrite) error {
	if r.Source != nil && s.translatesNames() {
		s.txn.reads = s.txn.reads.WithoutUncopied(r.Source.DefName())
	}
	return s.rewriteTable(ctx, r)
}

// rewriteTable stages a new table, queues the swap, and fills the table. The commit fails if others have since
// changed the definition or the readers of the old table. In PostgreSQL's dialect its writers wait. Otherwise they
// fail the commit too, through the fence.
func (s *session) rewriteTable(ctx context.Context, r *ddl.Rewrite) error {
	s.txn.expect(r.Preconditions)
	suffix := ""
	if r.Source != nil {
		suffix = ast.AlteredSuffix
	}
	staged, err := s.createStaged(ctx, *r.Table(), suffix, r.NarrowColumns()...)
	if err == nil {
		err = s.queueAll(ctx, r.Swap(staged))
	}
	if err == nil {
		err = s.adoptSequences(ctx, r, staged)
	}
	if err == nil && r.Source != nil {
		err = s.copyRows(ctx, r, staged)
	}
	if err != nil {
		return unlocated(err)
	}
	return nil
}

func (s *session) queueAll(ctx context.Context, texts []string) error {
	for _, text := range texts {
		if _, err := s.queue(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

// copyRows fills a staged table, and continues the sequences of its source in it.
func (s *session) copyRows(ctx context.Context, r *ddl.Rewrite, staged ident.Name) error {
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	// The rewrite was planned for the columns that the source had before the new table was created.
	source := write.SameTable(at.graph, r.Source)
	target := ast.AsWritableTable(at.graph.Catalog().Relation(staged))
	if target == nil || source == nil || source.DefName() != r.Source.DefName() ||
		model.LoggedTableOf(source) != model.LoggedTableOf(r.Source) {
		return query.NewError(fault.QueryInterrupted, "another transaction has changed TABLE "+string(r.Source.DefName()),
			"run the transaction again")
	}
	if s.translatesNames() {
		if err := s.lockTable(ctx, at.domain, source); err != nil {
			return err
		}
	}
	if _, err := s.writeCommitted(ctx, at, r.Copy(staged)); err != nil {
		return err
	}
	for column, sourceColumn := range r.Sequences {
		s.txn.writes.CopySequence(s.sequenceOf(at, source, sourceColumn), s.sequenceOf(at, target, column))
	}
	return nil
}

// writeCommitted buffers a write whose text names committed tables.
func (s *session) writeCommitted(ctx context.Context, at revision, text string) (_ query.Result, err error) {
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return query.Result{}, faults
	}
	p := &planned{session: s, stmt: stmt, revision: at, options: exec.Options{Postgres: true}}
	p.plan, err = p.compile(at)
	if err != nil {
		return query.Result{}, err
	}
	return p.change(ctx, query.Call{}, &scanWarnings{statement: p})
}
