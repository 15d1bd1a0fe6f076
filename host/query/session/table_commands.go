// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
)

// alterAttempts is how often an ALTER TABLE outside a transaction runs, if others change the definitions meanwhile.
const alterAttempts = 3

// cutPersistence replaces TEMPORARY or UNLOGGED in CREATE TABLE or VIEW with spaces.
func cutPersistence(text string) (_ string, temporary bool) {
	first := lex.SQL(text, 0)
	word := lex.After(text, first)
	for word.IsWord("OR", "REPLACE") {
		word = lex.After(text, word)
	}
	if !first.IsWord("CREATE") || !word.IsWord("TEMP", "TEMPORARY", "UNLOGGED") ||
		!lex.After(text, word).IsWord("TABLE", "VIEW") {
		return text, false
	}
	return text[:word.Span.Offset] + strings.Repeat(" ", word.Span.Length) + text[word.Span.End():], !word.IsWord("UNLOGGED")
}

// A parsed statement has either stmt or command.
type parsed struct {
	stmt    ast.Statement
	command ast.TableCommand
	// text lacks the word for which temporary is set.
	text      string
	temporary bool
}

// parseOrdinary parses a statement that is neither a command of the session nor a query of the catalog.
func (s *session) parseOrdinary(text string) (parsed, error) {
	p, translates := parsed{text: text}, s.translatesNames()
	if translates {
		p.text, p.temporary = cutPersistence(text)
	}
	var faults fault.Diagnostics
	p.stmt, faults = parse.Statement(p.text)
	if len(faults) > 0 && translates {
		if command, own := parse.TableCommand(p.text); command != nil || own != nil {
			p.command, faults = command, own
		}
	}
	if len(faults) > 0 {
		return parsed{}, &query.Error{Diagnostics: faults}
	}
	return p, nil
}

func (s *session) prepareTableCommand(ctx context.Context, p parsed, declared []query.Column) (*statement, error) {
	if create, ok := p.command.(*ast.CreateTableAs); ok {
		return s.prepareTableAs(ctx, create, p, declared)
	}
	run := func(ctx context.Context, call query.Call) (_ query.Result, err error) {
		switch c := p.command.(type) {
		case *ast.ChangeTable:
			err = s.changeTable(ctx, c, call.Last)
		case *ast.RestartSequence:
			err = s.restartSequence(ctx, c, call.Last)
		case *ast.CreateSequence:
			err = s.createSequence(ctx, c, call.Last)
		case *ast.OwnSequence:
			err = s.ownSequence(ctx, c, call.Last)
		case *ast.RenameSequence:
			err = s.renameSequence(ctx, c)
		case *ast.DropSequence:
			err = s.dropSequences(ctx, c)
		case *ast.Comment:
			err = s.comment(ctx, c, call.Last)
		case *ast.Ignored:
			s.notice(fault.SQLUnsupported, c.Notice)
		}
		return query.Result{Command: commandTag(p.text)}, err
	}
	return &statement{run: run}, nil
}

func (s *session) comment(ctx context.Context, c *ast.Comment, last bool) error {
	draft, err := s.completeDraft(ctx)
	if err != nil {
		return err
	}
	alter, err := s.namesIn(draft.Catalog).Comment(c)
	if err != nil {
		return err
	}
	return s.executeGenerated(ctx, print.Statement(alter), last)
}

// collidingChange returns an ALTER as a change that the session executes, if it adds a column whose name equals that
// of another in some case. The stored fields of case variants depend on both names, and a duplicate gets PostgreSQL's
// error code. Otherwise it returns nil.
func collidingChange(names ddl.Names, stmt ast.Statement, text string) *ast.ChangeTable {
	alter, ok := stmt.(*ast.Alter)
	if !ok {
		return nil
	}
	table := ast.AsWritableTable(names.Catalog.Relation(names.Find(string(alter.Name.Name))))
	var earlier []string
	collides := func(op ast.AlterOp) bool {
		added, ok := op.Value.(ast.AddedColumn)
		name := added.Column.Name.Text
		isRepeated := slices.Contains(earlier, name)
		earlier = append(earlier, name)
		return ok && (isRepeated || table.ColumnIndex(name) >= 0)
	}
	if table == nil || !slices.ContainsFunc(alter.Ops, collides) {
		return nil
	}
	command, _ := parse.TableCommand(text) // the control plane reports an error
	change, _ := command.(*ast.ChangeTable)
	return change
}

// completeDraft returns a draft for which Complete holds.
func (s *session) completeDraft(ctx context.Context) (*ddl.Draft, error) {
	draft, err := s.currentDraft(ctx, ident.RightWrite)
	if err != nil || draft.Complete() {
		return draft, err
	}
	s.txn.reads = s.txn.reads.AssumeCopied()
	if err := s.commitDefinitionsEarly(ctx); err != nil {
		return nil, err
	}
	return s.currentDraft(ctx, ident.RightWrite)
}

// changeTable executes ALTER TABLE. last is as in query.Call.
func (s *session) changeTable(ctx context.Context, c *ast.ChangeTable, last bool) error {
	t := &s.txn
	if !last || t.explicit || t.hasWrites() || len(t.queued) > 0 || len(t.reads) > 0 || t.settings != s.settings {
		return s.queueTableChange(ctx, c)
	}
	for attempt := 1; ; attempt++ {
		err := s.queueTableChange(ctx, c)
		if err == nil {
			err = s.commit(ctx)
		} else if isSerializationFailure(err) {
			s.rollback()
		}
		if err == nil || !isSerializationFailure(err) || attempt == alterAttempts {
			return err
		}
	}
}

// queueTableChange changes a table in place, or else replaces it with a copy. After an error, the transaction must roll back.
func (s *session) queueTableChange(ctx context.Context, c *ast.ChangeTable) error {
	draft, err := s.completeDraft(ctx)
	if err != nil {
		return err
	}
	def := draft.Catalog.Relation(s.namesIn(draft.Catalog).Find(string(c.Name.Name)))
	table := ast.AsWritableTable(def)
	view, isView := def.(*ast.CreateView)
	switch {
	case def == nil && c.IfExists:
		return nil
	case def == nil:
		return ddl.UnknownRelation(string(c.Name.Name), c.Name.Span)
	case isView:
		return query.NewError(fault.SQLUnsupported, "a view has no unique indexes, constraints or columns of its own to change",
			"use CREATE INDEX without UNIQUE, or change its query with "+view.ReplaceCommand())
	case table == nil:
		return query.NewError(fault.SQLUnsupported, "this change is supported only on a table without FROM",
			"to change its columns, DROP and CREATE it in one transaction, or use nervix apply; it cannot have UNIQUE")
	}
	rewrite := draft.NewRewrite(table)
	for _, change := range c.Changes {
		if taken := s.namesIn(draft.Catalog).TakenIndexName(table, change.Added.Uniques); taken == "" {
			err = draft.ApplyChange(rewrite, s.namesIn(draft.Catalog), change)
		} else if !change.Optional {
			err = ddl.ConstraintExists(taken)
		}
		if err != nil {
			return err
		}
		if change.Action == ast.ValidateConstraint && rewrite.HasForeignKey(change.Name.Text) {
			s.notice(fault.SQLUnsupported, "the foreign key is NOT ENFORCED, so no row was checked")
		}
	}
	if !rewrite.Changed() {
		return nil
	}
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.checkWritable(), draft.AdaptViews(rewrite, s.marksOf(at).outdated.explain)); err != nil {
		return err
	}

	if draft.Redefined() != nil && mentionsInlined(s.namesIn(draft.Catalog), rewrite.Table().Text.Value) {
		return query.NewError(fault.TransactionActive, "the rows would be checked with a type or function that the "+
			"transaction has replaced", "COMMIT before this statement")
	}

	// Only the draft after the change shows whether the views still compile to the same columns.
	before, releases := draft.Catalog, draft.Releases(table, rewrite)
	inPlace, err := s.redefineTable(ctx, draft, rewrite)
	if err == nil && !inPlace {
		err = draft.CheckReplaceable(table)
	}
	if err == nil && !inPlace {
		err = s.copyTable(ctx, rewrite)
	}
	if err == nil {
		err = s.releaseSequences(ctx, releases)
	}
	if err != nil {
		return err
	}
	draft, err = s.currentDraft(ctx, ident.RightWrite)
	if err != nil {
		return err
	}
	return draft.CheckViews(before, table.DefName())
}

// dropUniqueIndex executes DROP INDEX if it names a unique index, which is a part of its table.
func (s *session) dropUniqueIndex(ctx context.Context, names ddl.Names, drop *ast.Drop, last bool) (handled bool, _ error) {
	for _, name := range drop.Names() {
		part := names.FindUnique(string(name.Name))
		if part.Table == nil {
			continue
		}
		unique := part.Table.Uniques[part.Index]
		if !unique.Index {
			return true, query.NewError(fault.ObjectReferenced, "the index belongs to a constraint", "use DROP CONSTRAINT")
		}
		if len(drop.More) > 0 {
			return true, query.NewError(fault.SQLUnsupported, "a unique index must be dropped alone", "use several statements")
		}
		change := ast.TableChange{Action: ast.DropConstraint, Name: ast.SQLName{Text: part.Table.UniqueName(unique)}}
		table := ast.Ident{Name: ast.PublicSchema + "." + part.Table.DefName()}
		return true, s.changeTable(ctx, &ast.ChangeTable{Name: table, Changes: []ast.TableChange{change}}, last)
	}
	return false, nil
}
