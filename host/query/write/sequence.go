// SPDX-License-Identifier: Apache-2.0

package write

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

// A Sequence is the counter of an identity column. The write log stores it, and changes it at once:
// a rollback leaves a gap. No node caches values, so they grow in the order of their statements.
type Sequence struct {
	Log    Log
	Domain *registry.Domain
	Table  *ast.CreateTable
	Column int
}

// Identity returns the declaration of the sequence.
func (q Sequence) Identity() *ast.Identity { return q.Table.Columns[q.Column].Identity }

// Maximum returns the last value that the sequence may reach. It may not fit its column.
func (q Sequence) Maximum() int64 {
	return q.Identity().Greatest(q.Table.Columns[q.Column].Type.Scalar.Bits())
}

// Greatest returns the last value that the sequence may reach and that fits its column.
func (q Sequence) Greatest() int64 {
	bits := q.Table.Columns[q.Column].Type.Scalar.Bits()
	return min(q.Maximum(), math.MaxInt64>>(64-bits))
}

// id identifies the sequence in its cluster.
func (q Sequence) id() string {
	return fmt.Sprint(q.Domain.Created, " ", model.LoggedTableOf(q.Table).ID, " ", q.Table.ColumnNumber(q.Column))
}

func (q Sequence) unchanged() writelog.SequenceChange {
	return writelog.SequenceChange{
		Table: model.LoggedTableOf(q.Table).ID, Name: q.Table.DefName(), Column: q.Table.ColumnNumber(q.Column),
		Start: q.Identity().Start,
	}
}

// Draw takes n values of a sequence, and returns the first.
func (tx *Transaction) Draw(ctx context.Context, q Sequence, n int) (first int64, err error) {
	increment := q.Identity().Increment
	exhausted := func() error {
		hint := "change the type of the column to BIGINT"
		if q.Greatest() == q.Identity().Greatest(64) {
			hint = "restart it, or use a BIGINT sequence without MAXVALUE"
		}
		return query.NewError(fault.ValueRange, "the sequence "+q.Table.SequenceName(q.Column)+" has reached its maximum", hint)
	}
	if int64(n) > math.MaxInt64/increment {
		return 0, exhausted()
	}
	change := q.unchanged()
	change.Advance = int64(n) * increment
	first, err = tx.changeSequence(ctx, q, change)
	if n > 0 && (first > math.MaxInt64-change.Advance || first+change.Advance-increment > q.Greatest()) {
		return 0, exhausted()
	}
	return first, err
}

// SetNext sets the next value of a sequence.
func (tx *Transaction) SetNext(ctx context.Context, q Sequence, next int64) error {
	change := q.unchanged()
	change.Start, change.Restart = next, true
	_, err := tx.changeSequence(ctx, q, change)
	return err
}

// changeSequence returns writelog.Outcome.Next for a change.
func (tx *Transaction) changeSequence(ctx context.Context, q Sequence, change writelog.SequenceChange) (int64, error) {
	if i := tx.restartOf(q); i >= 0 {
		own := tx.restarted[i]
		if change.Restart {
			own.Start = change.Start
		}
		tx.restarted = slices.Clone(tx.restarted)
		tx.restarted[i].Start = min(own.Start, math.MaxInt64-change.Advance) + change.Advance
		return own.Start, nil
	}
	if shared := tx.copyOf(q).shared; shared != nil {
		counter := shared.unchanged()
		change.Table, change.Name, change.Column = counter.Table, counter.Name, counter.Column
	}
	outcome, err := q.Log.Commit(ctx, q.Domain, writelog.Transaction{Sequences: []writelog.SequenceChange{change}})
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case fault.CodeOf(err) == fault.WriteUncertain: // no row is in doubt
		return 0, query.NewError(fault.QueryInterrupted, "the write log was interrupted while it changed a sequence",
			"run the transaction again")
	case err == nil && outcome.Verdict != writelog.Accepted:
		return 0, errTableChanged(change.Name)
	}
	return outcome.Next, err
}

// restartOf returns the index of the last restart of a sequence in tx.restarted, or -1.
func (tx *Transaction) restartOf(q Sequence) int {
	for i, own := range slices.Backward(tx.restarted) {
		if own.Table == model.LoggedTableOf(q.Table).ID && own.Column == q.Table.ColumnNumber(q.Column) {
			return i
		}
	}
	return -1
}

// restartSequences applies RESTART IDENTITY. The transaction then counts by itself until it commits.
// That is safe, because its TRUNCATE conflicts with every other write to the table.
func (tx *Transaction) restartSequences(t *table) {
	for i, column := range t.definition.Columns {
		if column.Identity != nil && !column.Identity.Unowned {
			change := Sequence{Table: t.definition, Column: i}.unchanged()
			change.Restart = true
			tx.restarted = append(slices.Clip(tx.restarted), change)
		}
	}
}

// generate returns the next n values of an identity column.
func (x *execution) generate(column, n int) (arrow.Array, error) {
	q := Sequence{Log: x.log, Domain: x.domain, Table: x.table.definition, Column: column}
	first, err := x.transaction.Draw(x.ctx, q, n)
	if err != nil {
		return nil, err
	}
	if n > 0 && x.drawn != nil {
		x.drawn(x.transaction.SequenceID(q), first+int64(n-1)*q.Identity().Increment)
	}
	values := array.NewBuilder(memory.DefaultAllocator, x.table.fields[column].Type.Arrow())
	for i := range int64(n) {
		value := first + i*q.Identity().Increment
		switch values := values.(type) {
		case *array.Int16Builder:
			values.Append(int16(value))
		case *array.Int32Builder:
			values.Append(int32(value))
		case *array.Int64Builder:
			values.Append(value)
		}
	}
	return values.NewArray(), nil
}

// fillIdentities replaces the omitted identity columns.
func (x *execution) fillIdentities(columns []arrow.Array) (err error) {
	for i, column := range x.table.definition.Columns {
		if column.Identity != nil && !slices.Contains(x.columns, i) && err == nil {
			columns[i], err = x.generate(i, columns[i].Len())
		}
	}
	return err
}

// checkInsertedIdentities rejects values for a column that is GENERATED ALWAYS.
func (p *planner) checkInsertedIdentities(s *ast.Insert) {
	for i, column := range p.columns {
		if p.target.definition.Columns[column].Generated != nil && (s.Query != nil || hasValueAt(s, i)) {
			p.checkNotGenerated(column, s.Table.Span)
		}
		isIdentity := p.target.definition.Columns[column].Identity != nil
		if isIdentity && !s.Overriding && (s.Query != nil || hasValueAt(s, i)) {
			p.checkAssignable(column, s.Table.Span)
		}
	}
}

// hasValueAt reports whether a row of VALUES has something other than DEFAULT at a position.
func hasValueAt(s *ast.Insert, position int) bool {
	for _, e := range parse.InsertedValues(s, func(index int) bool { return index%len(s.Values[0]) == position }) {
		if !e.IsDefault() {
			return true
		}
	}
	return false
}

// checkUpdatedIdentity rejects what SET cannot do to an identity column.
func (p *planner) checkUpdatedIdentity(column int, value *ast.SQLExpr) {
	if p.target.definition.Columns[column].Identity != nil && value.IsDefault() {
		p.fail(value.Span, fault.SQLUnsupported, "SET of an identity column to DEFAULT is not supported",
			"delete the row, and insert it again")
	}
	p.checkAssignable(column, value.Span)
}

func (p *planner) checkAssignable(column int, span fault.Span) {
	if c := p.target.definition.Columns[column]; c.Identity != nil && c.Identity.Always {
		p.fail(span, fault.WriteGenerated, "the column `"+c.Name.Text+"` is GENERATED ALWAYS, so it takes no value",
			fault.Lookup(fault.WriteGenerated).Hint)
	}
}
