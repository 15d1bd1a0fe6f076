// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
)

// This file has the statements that pg_dump needs beside its queries of the catalog.

// lockTables reads what follows LOCK, and reports whether it has the mode ACCESS SHARE. The other modes
// would have to keep writers out, so they are not supported.
func (p *commandParser) lockTables() bool {
	p.verb, p.tag = verbLock, "LOCK TABLE"
	p.accept("TABLE")
	for more := true; more; more = p.acceptSign(",") {
		p.accept("ONLY")
		name := p.identifier()
		if p.acceptSign(".") {
			name += "." + p.identifier()
		}
		p.list = append(p.list, name)
	}
	isShared := p.accept("IN", "ACCESS", "SHARE", "MODE")
	p.accept("NOWAIT")
	return isShared
}

// checkTablesExist executes such a LOCK. It needs to hold nothing: a transaction reads one snapshot of the
// rows, and a query of a table that has been dropped or changed since fails.
func (s *session) checkTablesExist(ctx context.Context, tables []string) error {
	draft, err := s.currentDraft(ctx, ident.RightConnect)
	if err != nil {
		return err
	}
	for _, table := range tables {
		if draft.Catalog.Relation(s.namesIn(draft.Catalog).Find(table)) == nil {
			return ddl.UnknownRelation(table, fault.Span{})
		}
	}
	return nil
}

// prepareSequenceRead prepares a query whose only relation is a sequence. It returns nil and no error for any
// other text.
func (s *session) prepareSequenceRead(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	stmt, _ := parse.Statement(text)
	q, ok := stmt.(*ast.QueryStatement)
	if !ok || len(q.Query.Tables()) != 1 {
		return nil, nil
	}
	item := q.Query.Tables()[0]
	name := item.Name
	draft, err := s.currentDraft(ctx, ident.RightRows)
	if err != nil || s.namesIn(draft.Catalog).FindSequence(name.Text).Table == nil {
		return nil, nil // the caller has the error of the compiler
	}

	// A query of the one row takes the place of the name.
	item.Name, item.Alias.Text = ast.SQLName{}, cmp.Or(item.Alias.Text, ast.LastPart(name.Text))
	prepareWith := func(ctx context.Context, last int64, isCalled bool) (*statement, error) {
		row, _ := parse.Statement(fmt.Sprintf("SELECT %d::int8 last_value, 0::int8 log_cnt, %t is_called", last, isCalled))
		item.Query = astutil.CloneWithoutSpans(row.(*ast.QueryStatement).Query)
		return s.prepareCatalog(ctx, q, declared)
	}
	st, err := prepareWith(ctx, 0, false)
	if err != nil {
		return nil, err
	}
	st.run = func(ctx context.Context, call query.Call) (query.Result, error) {
		last, isCalled, err := s.sequenceState(ctx, name)
		if err != nil {
			return query.Result{}, err
		}
		current, err := prepareWith(ctx, last, isCalled)
		if err != nil {
			return query.Result{}, err
		}
		return current.run(ctx, call)
	}
	return st, nil
}

// sequenceState returns the arguments of setval that restore a sequence.
func (s *session) sequenceState(ctx context.Context, name ast.SQLName) (last int64, isCalled bool, _ error) {
	at, err := s.currentRevision(ctx, ident.RightRows)
	if err != nil {
		return 0, false, err
	}
	draft := s.draftAt(at)
	part := s.namesIn(draft.Catalog).FindSequence(name.Text)
	if part.Table == nil {
		return 0, false, ddl.UnknownRelation(name.Text, name.Span)
	}
	stored := draft.StoredSequence(part)
	if stored.Table == nil {
		return 0, false, query.NewError(fault.TransactionActive, "a new sequence cannot be read yet", "commit its table first")
	}
	sequence := s.sequenceOf(at, stored.Table, stored.Index)
	next, err := s.txn.writes.Draw(ctx, sequence, 0)

	// The draws that have failed at the maximum have advanced the counter too.
	increment := sequence.Identity().Increment
	previous := next - increment
	if previous > sequence.Greatest() {
		excess := previous - sequence.Greatest()
		previous -= ((excess-1)/increment + 1) * increment
	}
	if previous >= max(1, sequence.Identity().Start) {
		return previous, true, err
	}
	return next, false, err
}

// lastSequenceValue implements pgcatalog.Session.LastValue.
func (s *session) lastSequenceValue(ctx context.Context, sequence string) (last int64, known bool, err error) {
	last, known, err = s.sequenceState(ctx, ast.SQLName{Text: sequence})
	if err != nil && (codeOf(err) == fault.UserDenied || codeOf(err) == fault.TransactionActive) {
		return 0, false, nil
	}
	return last, known, err
}

// omitDumpedStream makes pg_dump's query of a table that stores no rows return none, and reports whether it has.
// Its rows belong to its source, which may be down, have no end, or allow no second reader.
func (s *session) omitDumpedStream(ctx context.Context, q *ast.QueryStatement) bool {
	if s.settings.value("application_name") != "pg_dump" || len(q.Query.Tables()) != 1 {
		return false
	}
	at, err := s.currentRevision(ctx, ident.RightRead)
	if err != nil { // the ordinary query reports it
		return false
	}
	item := q.Query.Tables()[0]
	name := s.namesIn(at.graph.Catalog()).Find(item.Name.Text)
	table, ok := at.graph.Catalog().Relation(name).(*ast.CreateTable)
	if !ok || len(table.Key) > 0 || at.graph.Relay(name) == nil {
		return false
	}
	var columns []string
	for _, f := range at.graph.Relay(name).Schema.Fields() {
		columns = append(columns, "NULL::text AS "+print.SQLName(f.External()))
	}
	empty, faults := parse.Statement("SELECT " + strings.Join(columns, ", ") + " WHERE false")
	if len(faults) > 0 {
		return false
	}
	item.Name, item.Alias.Text = ast.SQLName{}, cmp.Or(item.Alias.Text, ast.LastPart(item.Name.Text))
	item.Query = astutil.CloneWithoutSpans(empty.(*ast.QueryStatement).Query)
	s.notice(fault.QueryNotStored, "TABLE "+string(name)+" stores no rows, so the dump has only its columns")
	return true
}
