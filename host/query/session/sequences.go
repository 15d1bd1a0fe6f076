// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/write"
)

// findSequence returns the sequence with a name or, if column is not empty, that of a table's column.
// With private, it first copies the table, so that a rollback discards the changes of the sequence.
func (s *session) findSequence(ctx context.Context, name, column string, private bool) (write.Sequence, error) {
	draft, err := s.completeDraft(ctx)
	if err := cmp.Or(err, s.checkWritable()); err != nil {
		return write.Sequence{}, err
	}
	names := s.namesIn(draft.Catalog)
	var part ddl.TablePart
	if column == "" {
		part = names.FindSequence(name)
	} else if table := ast.AsWritableTable(draft.Catalog.Relation(names.Find(name))); table != nil {
		part = ddl.TablePart{Table: table, Index: table.ColumnIndex(column)}
	}
	if part.Table == nil || part.Index < 0 || part.Table.Columns[part.Index].Identity == nil {
		return write.Sequence{}, query.NewError(fault.QueryRelation, fmt.Sprintf("there is no sequence for %.200q", name),
			"it needs CREATE SEQUENCE, or a SERIAL or identity column")
	}

	if private {
		if err := draft.CheckReplaceable(part.Table); err != nil {
			return write.Sequence{}, err
		}
		if err := s.copyTable(ctx, draft.NewRewrite(part.Table)); err != nil {
			return write.Sequence{}, err
		}
	}

	// The counter belongs to the committed table to which a write would go.
	target := &ast.Copy{Table: ast.Target{Name: part.Table.DefName(), InPublic: true}}
	at, bindings, err := s.bindNames(ctx, ident.RightWrite, ddl.Mentions(target))
	if err != nil {
		return write.Sequence{}, err
	}
	stored := ast.AsWritableTable(at.graph.Catalog().Relation(bindings.Apply(target).(*ast.Copy).Table.Name))
	if stored == nil || stored.Text.Value != part.Table.Text.Value {
		return write.Sequence{}, query.NewError(fault.QueryInterrupted, "another transaction has changed the table", "")
	}
	return s.sequenceOf(at, stored, part.Index), nil
}

// sequenceOf returns the sequence of an identity column of a committed table.
func (s *session) sequenceOf(at revision, table *ast.CreateTable, column int) write.Sequence {
	return write.Sequence{Log: waitingLog{s}, Domain: at.domain, Table: table, Column: column}
}

func (s *session) restartSequence(ctx context.Context, c *ast.RestartSequence, last bool) error {
	q, err := s.findSequence(ctx, string(c.Name.Name), c.Column.Text, s.continuesAfter(last))
	if err != nil {
		return err
	}
	next := *cmp.Or(c.Next, &q.Identity().Start)
	if err := ddl.CheckNext(q.Table.Columns[q.Column], next); err != nil {
		return err
	}
	s.txn.writes.DetachSequence(q)
	return s.txn.writes.SetNext(ctx, q, next)
}

// catalogCall returns the arguments of e if it calls a function, with or without pg_catalog.
func catalogCall(e *ast.SQLExpr, name string) []*ast.SQLExpr {
	if !e.IsCall(name) || len(e.Args) == 0 {
		return nil
	}
	if first := e.Args[0]; first.Kind == ast.SQLColumn && first.Names[0].Text == "pg_catalog" {
		return e.Args[1:]
	}
	return e.Args
}

// sequenceArguments changes a query whose only column calls nextval, currval, lastval or setval, so that it selects
// the arguments: a name and a column for findSequence, and for setval a value and whether that is used up.
// It returns the names of the function and of the column, which are empty for any other query.
func sequenceArguments(q *ast.Query) (function, column string) {
	sel := q.Selects[0]
	if len(q.Selects) > 1 || len(sel.Items) != 1 || sel.Distinct || q.OrderBy != nil {
		return "", ""
	}
	item := sel.Items[0]
	args := catalogCall(item.Expr, item.Expr.Text)
	switch {
	case item.Expr.IsCall("lastval") && len(args) == 0:
		args = []*ast.SQLExpr{{Kind: ast.SQLString}}
	case item.Expr.IsCall("currval") && len(args) == 1:
	case item.Expr.IsCall("nextval") && len(args) == 1, item.Expr.IsCall("setval") && len(args) == 3:
	case item.Expr.IsCall("setval") && len(args) == 2:
		args = append(args, &ast.SQLExpr{Kind: ast.SQLBool, Text: "true"})
	default:
		return "", ""
	}
	sequence := catalogCall(args[0], "pg_get_serial_sequence")
	if len(sequence) != 2 {
		sequence = []*ast.SQLExpr{args[0], {Kind: ast.SQLString}}
	}
	sel.Items = nil
	scalars := []types.Scalar{types.String, types.String, types.I64, types.Bool}
	for i, value := range slices.Concat(sequence, args[1:]) {
		typed := ast.TableColumn{Type: types.Of(scalars[i]), TypeNames: []string{""}}
		sel.Items = append(sel.Items, ast.SelectItem{Expr: typed.Cast("cast", value)})
	}
	return item.Expr.Text, cmp.Or(item.Alias.Text, item.Expr.Text)
}

// prepareSequenceCall prepares a query of such a function. It returns nil and no error for any other text.
func (s *session) prepareSequenceCall(ctx context.Context, text string, declared []query.Column) (*statement, error) {
	stmt, _ := parse.Statement(text)
	if !isQuery(stmt) {
		return nil, nil
	}
	function, name := sequenceArguments(stmt.(*ast.QueryStatement).Query)
	if name == "" {
		return nil, nil
	}
	p, err := s.newPlanned(ctx, stmt, "", declared)
	if err != nil {
		return nil, err
	}
	run := func(ctx context.Context, call query.Call) (query.Result, error) {
		result, err := p.execute(ctx, query.Call{Arguments: call.Arguments})
		if err == nil {
			result.Rows = sequenceRows{result.Rows, s, function}
		}
		return result, err
	}
	return &statement{parameters: p.parameters, columns: []query.Column{{Name: name, Type: types.Of(types.I64)}}, run: run}, nil
}

// withoutOwnNextval returns an INSERT with DEFAULT in place of each value nextval('s') that is the default of its
// column anyway. It returns any other text unchanged.
func (s *session) withoutOwnNextval(ctx context.Context, text string) string {
	stmt, _ := parse.Statement(text)
	insert, ok := stmt.(*ast.Insert)
	if !ok || insert.Query != nil {
		return text
	}
	draft, err := s.currentDraft(ctx, ident.RightConnect)
	if err != nil { // the caller has the error of the compiler
		return text
	}
	names := s.namesIn(draft.Catalog)
	table := ast.AsWritableTable(draft.Catalog.Relation(names.Find(insert.Table.QualifiedName().Text)))
	if table == nil {
		return text
	}

	var edits []parse.Edit
	sequences := map[string]ddl.TablePart{}
	for i, value := range parse.InsertedValues(insert, nil) {
		name := ast.NextvalSequence(value)
		if name == "" {
			continue
		}
		if _, known := sequences[name]; !known {
			sequences[name] = names.FindSequence(name)
		}
		column := i % len(insert.Values[0])
		if column < len(insert.Columns) {
			column = table.ColumnIndex(insert.Columns[column].Text)
		}
		if sequences[name] == (ddl.TablePart{Table: table, Index: column}) {
			// The padding keeps the positions of later errors.
			edits = append(edits, parse.Edit{Span: value.Span, Text: fmt.Sprintf("%-*s", value.Span.Length, "DEFAULT")})
		}
	}
	return parse.ApplyEdits(text, edits)
}

// sequenceRows calls a function of a sequence for each row of arguments.
type sequenceRows struct {
	query.Rows
	session  *session
	function string
}

// Next implements query.Rows.
func (r sequenceRows) Next(ctx context.Context) (arrow.RecordBatch, error) {
	arguments, err := r.Rows.Next(ctx)
	if err != nil {
		return nil, err
	}
	results := array.NewInt64Builder(memory.DefaultAllocator)
	for row := range int(arguments.NumRows()) {
		if slices.ContainsFunc(arguments.Columns(), func(column arrow.Array) bool { return column.IsNull(row) }) {
			results.AppendNull()
			continue
		}
		value, err := r.callRepeatedly(ctx, arguments.Columns(), row)
		if err != nil {
			return nil, err
		}
		results.Append(value)
	}
	schema := arrow.NewSchema([]arrow.Field{{Type: results.Type(), Nullable: true}}, nil)
	return array.NewRecordBatch(schema, []arrow.Array{results.NewArray()}, arguments.NumRows()), nil
}

// callRepeatedly repeats a call that a restart or the replacement of the table has interrupted.
func (r sequenceRows) callRepeatedly(ctx context.Context, arguments []arrow.Array, row int) (int64, error) {
	s := r.session
	repeat := s.newRepetition()
	for {
		before := s.modelRevision()
		value, err := r.call(ctx, arguments, row)
		if err == nil {
			return value, nil
		}
		if isSerializationFailure(err) && s.txn.snapshot == nil && s.modelRevision() != before {
			continue
		}
		if err := repeat.await(ctx, err); err != nil {
			return 0, err
		}
	}
}

func (r sequenceRows) call(ctx context.Context, arguments []arrow.Array, row int) (int64, error) {
	s := r.session
	if r.function == "lastval" {
		return s.lastval(ctx)
	}
	q, err := s.findSequence(ctx, strings.ReplaceAll(arguments[0].ValueStr(row), `"`, ""), arguments[1].ValueStr(row), false)
	if err != nil {
		return 0, err
	}
	id := s.txn.writes.SequenceID(q)
	switch r.function {
	case "currval":
		value, known := s.drawn[id]
		if !known {
			err = query.NewError(fault.CursorState, "this session has taken no value from the sequence since its table changed",
				"insert a row or call nextval first")
		}
		return value, err
	case "nextval":
		value, err := s.txn.writes.Draw(ctx, q, 1)
		if err == nil {
			s.noteDrawn(id, value)
		}
		return value, err
	}

	// After setval, the value counts as drawn unless the last argument is false.
	value := arguments[2].(*array.Int64).Value(row)
	next := value
	if arguments[3].(*array.Boolean).Value(row) {
		next += q.Identity().Increment
	}
	if value < 1 || next < value || value > q.Maximum() {
		return 0, query.NewError(fault.ValueRange, "the value is outside the range of the sequence",
			fmt.Sprint("pass a number from 1 to ", q.Maximum()))
	}
	err = s.txn.writes.SetNext(ctx, q, next)
	if err == nil && next > value {
		s.setCurrval(id, value)
	}
	return value, err
}

// lastval returns the value that the session has drawn last, unless it has dropped that sequence since.
//
// The drops of other sessions do not count. A table that one of them copies gets another ID, which would look like a
// drop, and fail the lastval that follows a successful INSERT.
func (s *session) lastval(ctx context.Context) (int64, error) {
	const hint = "insert a row or call nextval first"
	if len(s.lastDrawn) == 0 {
		return 0, query.NewError(fault.CursorState, "this session has taken no value from a sequence", hint)
	}
	if s.definedSinceDrawn {
		at, err := s.currentRevision(ctx, ident.RightConnect)
		if err != nil {
			return 0, err
		}
		if !s.hasSequence(at, s.lastDrawn) {
			return 0, query.NewError(fault.CursorState, "the sequence of this session's last value was dropped", hint)
		}
	}
	return s.drawn[s.lastDrawn[0]], nil
}

// hasSequence reports whether a committed table has a sequence with one of some IDs.
func (s *session) hasSequence(at revision, ids []string) bool {
	for def := range at.graph.Catalog().OfKind(ident.KindTable) {
		table := ast.AsWritableTable(def)
		if table == nil {
			continue
		}
		for i, column := range table.Columns {
			if column.Identity != nil && slices.Contains(ids, s.txn.writes.SequenceID(s.sequenceOf(at, table, i))) {
				return true
			}
		}
	}
	return false
}

// noteDrawn implements query.Call.Drawn.
func (s *session) noteDrawn(sequence string, last int64) {
	s.lastDrawn, s.definedSinceDrawn = append(s.lastDrawn[:0], sequence), false
	s.setCurrval(sequence, last)
}

func (s *session) setCurrval(sequence string, last int64) {
	if s.drawn == nil {
		s.drawn = map[string]int64{}
	}
	s.drawn[sequence] = last
}
