// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
)

// statement implements query.Statement.
type statement struct {
	session             *session
	text                string
	parameters, columns []query.Column
	copy                *query.Copy
	run                 func(context.Context, query.Call) (query.Result, error)
	// recovers means that a failed transaction accepts the statement.
	recovers bool
	// selects is set for a query or subscription, and endless for the latter.
	selects, endless bool
	// writes is set for a statement that changes rows.
	writes bool
	// routine is the result of isRoutine for text.
	routine bool
}

func (st *statement) Parameters() []query.Column { return st.parameters }
func (st *statement) Columns() []query.Column    { return st.columns }
func (st *statement) Copy() *query.Copy          { return st.copy }

// Prepare implements query.Session.
func (s *session) Prepare(ctx context.Context, text string, declared []query.Column) (query.Statement, error) {
	s.markAdministrator(ctx)
	st, err := s.prepare(ctx, text, declared)
	if err != nil {
		s.auditStatement(ctx, text, err)
		s.Fail()
		return nil, err
	}
	st.session, st.text, st.routine = s, text, isRoutine(text)
	return st, nil
}

// PrepareInZone implements query.Session.
func (s *session) PrepareInZone(
	ctx context.Context, text string, declared []query.Column, zone string,
) (query.Statement, error) {
	s.preparedZone = cmp.Or(zone, "UTC")
	defer func() { s.preparedZone = "" }()
	return s.Prepare(ctx, text, declared)
}

func (s *session) prepare(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	if err := reserveSyntax(ctx, text); err != nil {
		return nil, err
	}
	c, err := parseCommand(text)
	switch {
	case err != nil:
		return nil, err
	case s.txn.failed && (c == nil || !c.recovers()):
		return nil, errAborted()
	case c != nil:
		return s.prepareCommand(ctx, c, text, declared)
	}
	return s.prepareText(ctx, text, declared)
}

// prepareExpanded is prepareText for a result of expand.
func (s *session) prepareExpanded(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	st, err := s.prepareOrdinary(ctx, text, declared)
	if err != nil && s.translatesNames() && isCompileError(err) { // the compiler knows no sequences
		if call, err := s.prepareSequenceCall(ctx, text, declared); call != nil || err != nil {
			return call, err
		}
		if read, err := s.prepareSequenceRead(ctx, text, declared); read != nil || err != nil {
			return read, err
		}
		if plain := s.withoutOwnNextval(ctx, text); plain != text {
			return s.prepareOrdinary(ctx, plain, declared)
		}
	}
	return st, err
}

// prepareOrdinary prepares a statement for the executor or the control plane.
func (s *session) prepareOrdinary(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	written, err := s.parseOrdinary(text)
	if err != nil {
		return nil, err
	}
	if written.command != nil {
		return s.prepareTableCommand(ctx, written, declared)
	}
	stmt := written.stmt
	if q := queryOf(stmt); q != nil && (s.omitDumpedStream(ctx, q) || s.readsOnlyCatalog(ctx, q)) {
		st, err := s.prepareCatalog(ctx, q, declared)
		if c, ok := stmt.(*ast.Copy); ok && err == nil {
			st.copy = &query.Copy{Options: c.Options}
		}
		return st, err
	}
	s.warnOfDifferences(ctx, stmt, text)
	explain, _ := stmt.(*ast.Explain)
	explainsQuery := explain != nil && isQuery(explain.Statement) && explain.Format != ast.FormatJSON
	if !explainsQuery && !s.usesRows(ctx, stmt) {
		return s.prepareControl(stmt, written.text, written.temporary)
	}
	p, err := s.newPlanned(ctx, stmt, text, declared)
	if err != nil {
		return nil, err
	}
	st := &statement{parameters: p.parameters, columns: p.columns, run: p.execute, writes: p.write != nil}
	if c, ok := stmt.(*ast.Copy); ok {
		st.copy = &query.Copy{FromClient: c.Source == nil, Options: c.Options}
		if c.Source != nil {
			s.warnOfMaskedCopy(st)
		}
	} else {
		st.selects, st.endless = p.write == nil, p.subscription != nil
	}
	return st, nil
}

// queryOf returns a query, or the one whose rows a COPY sends. It returns nil for other statements.
func queryOf(stmt ast.Statement) *ast.QueryStatement {
	if c, ok := stmt.(*ast.Copy); ok {
		stmt = c.Source
	}
	q, _ := stmt.(*ast.QueryStatement)
	return q
}

func isQuery(stmt ast.Statement) bool {
	_, ok := stmt.(*ast.QueryStatement)
	return ok
}

// usesRows reports whether a statement reads or writes stored rows, so that the control plane cannot execute it.
func (s *session) usesRows(ctx context.Context, stmt ast.Statement) bool {
	if deletion, ok := stmt.(*ast.Delete); ok {
		at, err := s.currentRevision(ctx, s.rightOrGrants(ident.RightWrite))
		if err == nil && s.translatesNames() && !deletion.Table.InPublic {
			if name := deletion.Table.Name; s.namesIn(s.draftAt(at).Catalog).Find(string(name)) != name {
				return true
			}
		}
		return err != nil || model.OwnerOfLetters(at.graph.Catalog(), deletion.Table.Name) == nil
	}
	return RunsQuery(stmt) || ast.TraitsOf(stmt).Class == ast.ClassRows
}

// Execute implements query.Statement.
func (st *statement) Execute(ctx context.Context, call query.Call) (query.Result, error) {
	s := st.session
	s.markAdministrator(ctx)
	if s.txn.failed && !st.recovers {
		return query.Result{}, errAborted()
	}
	if err := s.locks.Check(); err != nil {
		s.Fail()
		return query.Result{}, err
	}
	if len(call.Arguments) < len(st.parameters) {
		s.Fail()
		return query.Result{}, errArgumentCount(len(st.parameters), len(call.Arguments))
	}
	if st.endless && s.settings.value("application_name") == "psql" {
		s.notice("", "psql prints a result only when it ends, and this one never does; "+
			"press Ctrl-C and run COPY (SUBSCRIBE name) TO STDOUT")
	}
	rows := &statementRows{session: s, limit: timeLimit(s.settings.timeout)}
	ctx, stop := rows.limit.start(ctx)
	defer stop()
	result, err := st.run(ctx, call)
	s.chargeSettings(ctx)
	if err == nil {
		err = reserveComputed(ctx, result.Rows)
	}
	if err != nil || !st.routine {
		s.auditStatement(ctx, st.text, err)
	}
	if err != nil {
		s.Fail()
		return query.Result{}, withCause(ctx, err)
	}
	if st.copy != nil {
		result.Command = "COPY"
	}
	if result.Rows != nil {
		rows.Rows, result.Rows = result.Rows, rows
	}
	if st.writes {
		s.txn.writeSavepoint = s.lastSavepoint
	}
	result.WriteSavepoint = s.txn.writeSavepoint
	return result, nil
}

func errAborted() error {
	return query.NewError(fault.TransactionAborted, "the transaction has failed, so statements are ignored until it ends",
		fault.Lookup(fault.TransactionAborted).Hint)
}

func errArgumentCount(parameters, arguments int) error {
	message := fmt.Sprintf("the statement has %d parameters, and %d values were passed", parameters, arguments)
	return query.NewError(fault.QueryParameter, message, "pass one value for each of $1, $2 and so on")
}

// checkColumns fails if a result is no longer what was described to the client.
func checkColumns(described, actual []query.Column) error {
	same := func(a, b query.Column) bool { return a.Name == b.Name && a.OID == b.OID && a.Type.Equal(b.Type) }
	if slices.EqualFunc(described, actual, same) {
		return nil
	}
	return query.ErrResultChanged()
}
