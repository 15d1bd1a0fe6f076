// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/write"
)

// This file translates the statements about sequences to those about tables; see ast.SequenceSuffix.

func (s *session) createSequence(ctx context.Context, c *ast.CreateSequence, last bool) error {
	draft, err := s.currentDraft(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	names := s.namesIn(draft.Catalog)
	name, err := names.New(c.Name, false)
	switch {
	case err != nil:
		return err
	case names.IsTaken(name) && c.IfNotExists:
		return nil
	case names.IsTaken(name):
		return errNameTaken(name)
	}
	table := ddl.SequenceTable(name, c.Column)
	if err := ddl.CheckSequence(table); err != nil {
		return err
	}
	if c.Owner != nil {
		owner, err := findOwner(names, c.Owner)
		if err != nil {
			return err
		}
		table.Labels = table.Labels.With(ast.Labels{ast.LabelSequenceOwner: ddl.OwnerLabel(owner)})
	}
	s.ownsObjects = s.ownsObjects || ast.BelongsToSession(string(name))
	return s.executeGenerated(ctx, print.Statement(table), last)
}

func errNameTaken(name ident.Name) error {
	return query.NewError(fault.ObjectExists, "`"+string(name)+"` exists already", "choose another name")
}

// executeGenerated is executeControl for a text that the client has not written.
func (s *session) executeGenerated(ctx context.Context, text string, last bool) error {
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return unlocated(faults)
	}
	if _, err := s.executeControl(ctx, stmt, text, last); err != nil {
		return unlocated(err)
	}
	return nil
}

// findOwner returns the column of OWNED BY. Its table is nil for NONE.
func findOwner(names ddl.Names, c *ast.OwnSequence) (ddl.TablePart, error) {
	if c.Table.Name == "" {
		return ddl.TablePart{}, nil
	}
	table := ast.AsWritableTable(names.Catalog.Relation(names.Find(string(c.Table.Name))))
	if table == nil {
		return ddl.TablePart{}, ddl.UnknownRelation(string(c.Table.Name), c.Table.Span)
	}
	if table.ColumnIndex(c.Column.Text) < 0 {
		return ddl.TablePart{}, query.NewError(fault.QueryColumn, "there is no column `"+c.Column.Text+"`", "")
	}
	return ddl.TablePart{Table: table, Index: table.ColumnIndex(c.Column.Text)}, nil
}

// ownSequence executes OWNED BY. Only the column whose default a sequence is can own it, so an earlier
// statement is recorded until then.
func (s *session) ownSequence(ctx context.Context, c *ast.OwnSequence, last bool) error {
	draft, err := s.completeDraft(ctx)
	if err != nil {
		return err
	}
	names := s.namesIn(draft.Catalog)
	owner, err := findOwner(names, c)
	switch part := names.FindSequence(string(c.Name.Name)); {
	case part.Table == nil:
		return ddl.UnknownSequence(string(c.Name.Name))
	case err != nil:
		return err
	case part.Table.IsSequence():
		ops := []ast.AlterOp{{Verb: ast.SetLabels, Value: ast.Labels{ast.LabelSequenceOwner: ddl.OwnerLabel(owner)}}}
		alter := &ast.Alter{Kind: ident.KindTable, Name: ast.Ident{Name: part.Table.DefName()}, Ops: ops}
		return s.executeGenerated(ctx, print.Statement(alter), last)
	case owner == part:
		return s.attachSequence(ctx, part)
	case owner.Table == nil && part.Table.Columns[part.Index].Identity.Serial:
		return s.changeSequenceColumn(ctx, part, ast.TableChange{Action: ast.DetachSequence})
	}
	return query.NewError(fault.SQLUnsupported, "the sequence belongs to the column whose default it is",
		"create another sequence, and continue it with setval")
}

// attachSequence makes a column the owner of its sequence.
func (s *session) attachSequence(ctx context.Context, part ddl.TablePart) error {
	if !part.Table.Columns[part.Index].Identity.Unowned {
		return nil
	}
	return s.changeSequenceColumn(ctx, part, ast.TableChange{Action: ast.AttachSequence})
}

func (s *session) renameSequence(ctx context.Context, c *ast.RenameSequence) error {
	draft, err := s.completeDraft(ctx)
	if err != nil {
		return err
	}
	names := s.namesIn(draft.Catalog)
	part := names.FindSequence(string(c.Name.Name))
	if part.Table == nil && c.IfExists {
		return nil
	}
	if part.Table == nil {
		return ddl.UnknownSequence(string(c.Name.Name))
	}
	namespace, _ := draft.Catalog.SplitName(part.Table.DefName())
	name := ast.InNamespace(namespace, strings.ToLower(c.To.Text))
	if names.IsTaken(name) {
		return errNameTaken(name)
	}
	err = s.changeSequenceColumn(ctx, part, ast.TableChange{Action: ast.SetSequenceName, Text: c.To.Text})
	if err != nil || !part.Table.IsSequence() {
		return err
	}
	return s.executeGenerated(ctx, ddl.Rename(part.Table.DefName(), name+ast.SequenceSuffix), false)
}

// changeSequenceColumn queues a change of the column that has a sequence.
func (s *session) changeSequenceColumn(ctx context.Context, part ddl.TablePart, change ast.TableChange) error {
	change.Name.Text = part.Table.Columns[part.Index].Name.Text
	table := ast.Ident{Name: ast.PublicSchema + "." + part.Table.DefName()}
	return s.queueTableChange(ctx, &ast.ChangeTable{Name: table, Changes: []ast.TableChange{change}})
}

func (s *session) dropSequences(ctx context.Context, c *ast.DropSequence) error {
	for _, name := range c.Names {
		draft, err := s.currentDraft(ctx, ident.RightWrite)
		if err != nil {
			return err
		}
		switch part := s.namesIn(draft.Catalog).FindSequence(string(name.Name)); {
		case part.Table == nil && c.IfExists:
		case part.Table == nil:
			err = ddl.UnknownSequence(string(name.Name))
		case part.Table.IsSequence():
			err = s.executeGenerated(ctx, "DROP TABLE "+ddl.Quote(part.Table.DefName()), false)
		case c.Cascade && part.Table.Columns[part.Index].Identity.Serial:
			err = s.attachSequence(ctx, part) // so that it is dropped with the default
			if err == nil {
				err = s.changeSequenceColumn(ctx, part, ast.TableChange{Action: ast.SetColumnDefault})
			}
		default:
			err = query.NewError(fault.ObjectReferenced, "a column of TABLE "+string(part.Table.DefName())+" uses the sequence",
				"use DROP DEFAULT or DROP IDENTITY on that column")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// createWithSequences queues a CREATE TABLE, and the changes that ddl.WithoutNextval has split from its text.
func (s *session) createWithSequences(
	ctx context.Context, names ddl.Names, table *ast.CreateTable, text string, temporary bool, changes []ast.TableChange,
) (control.Outcome, error) {
	name, err := names.New(table.Name, temporary)
	if err != nil {
		return control.Outcome{}, err
	}
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return control.Outcome{}, unlocated(faults)
	}
	out, err := s.executeTranslated(ctx, stmt, text, temporary, false)
	if err != nil {
		return out, unlocated(err)
	}
	if names.Catalog.Relation(name) != nil { // IF NOT EXISTS has found it
		return out, nil
	}
	return out, s.queueTableChange(ctx, &ast.ChangeTable{Name: ast.Ident{Name: ast.PublicSchema + "." + name}, Changes: changes})
}

// adoptSequences continues the sequences that the columns of a staged table take over.
func (s *session) adoptSequences(ctx context.Context, r *ddl.Rewrite, staged ident.Name) error {
	for column, adoption := range r.Adoptions {
		if adoption.Stored == nil {
			continue
		}
		at, err := s.currentRevision(ctx, ident.RightWrite)
		if err != nil {
			return err
		}
		source := write.SameTable(at.graph, adoption.Stored)
		target := ast.AsWritableTable(at.graph.Catalog().Relation(staged))
		if source == nil || target == nil {
			return query.NewError(fault.QueryInterrupted, "another transaction has dropped the sequence",
				"run the transaction again")
		}

		// The read makes COMMIT set a fence on the source, which passes the counter on.
		s.txn.reads = append(s.txn.reads, write.ReadAt(at.domain, source, writelog.AnyEpoch))
		s.txn.writes.CopySequence(s.sequenceOf(at, source, 0), s.sequenceOf(at, target, column))
	}
	return nil
}

// releaseSequences queues the tables for sequences that lose their columns, and passes the counters on. The caller
// must make COMMIT set a fence on the tables that have those now.
func (s *session) releaseSequences(ctx context.Context, releases []ddl.Release) error {
	for _, release := range releases {
		staged, err := s.createStaged(ctx, *release.Table, "")
		if err != nil {
			return err
		}
		if _, err := s.queue(ctx, ddl.Rename(staged, release.Table.DefName())); err != nil {
			return unlocated(err)
		}
		if release.Stored.Table == nil {
			continue
		}
		at, err := s.currentRevision(ctx, ident.RightWrite)
		if err != nil {
			return err
		}
		source := write.SameTable(at.graph, release.Stored.Table)
		target := ast.AsWritableTable(at.graph.Catalog().Relation(staged))
		if source == nil || target == nil || source.Revision() != release.Stored.Table.Revision() {
			return query.NewError(fault.QueryInterrupted, "another transaction has changed the table",
				"run the transaction again")
		}
		s.txn.writes.CopySequence(s.sequenceOf(at, source, release.Stored.Index), s.sequenceOf(at, target, 0))
	}
	return nil
}

// releaseSequencesOfDropped precedes DROP TABLE. It keeps the sequences that the tables use but do not own.
func (s *session) releaseSequencesOfDropped(ctx context.Context, draft *ddl.Draft, drop *ast.Drop) error {
	var releases []ddl.Release
	for _, name := range drop.Names() {
		table := ast.AsWritableTable(draft.Catalog.Relation(s.namesIn(draft.Catalog).Find(string(name.Name))))
		if table != nil {
			releases = append(releases, draft.Releases(table, nil)...)
		}
	}
	if releases == nil {
		return nil
	}
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	for _, release := range releases {
		if release.Stored.Table != nil {
			s.txn.reads = append(s.txn.reads, write.ReadAt(at.domain, release.Stored.Table, writelog.AnyEpoch))
		}
	}
	return s.releaseSequences(ctx, releases)
}
