// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/wire"
)

// encodeReturned encodes the rows of RETURNING, which are in memory, and closes them.
func encodeReturned(ctx context.Context, fields []types.Field, rows query.Rows) (wire.ReturnedRows, error) {
	defer rows.Close()
	fields = narrowedFields(fields)
	returned := wire.ReturnedRows{Fields: fields}
	pieces := make([][]arrow.Array, len(fields))
	for {
		record, err := rows.Next(context.WithoutCancel(ctx))
		if err == io.EOF {
			break
		} else if err != nil {
			return returned, err
		}
		record, err = convertTimestamps(record, fields)
		if err != nil {
			return returned, err
		}
		for i, column := range record.Columns() {
			pieces[i] = append(pieces[i], column)
		}
	}
	if pieces[0] == nil {
		return returned, nil
	}

	// A reply has a single batch.
	columns := make([]arrow.Array, len(fields))
	for i := range columns {
		var err error
		columns[i], err = array.Concatenate(pieces[i], memory.DefaultAllocator)
		if err != nil {
			return returned, err
		}
	}
	record := array.NewRecordBatch(wire.RowsSchema(wire.RowsQuery, fields), columns, int64(columns[0].Len()))
	parts, _, err := new(arrowipc.Encoder).Encode(record)
	returned.Message = slices.Concat(parts...)
	return returned, err
}

// narrowedFields returns fields as the clients of the native protocol know them.
func narrowedFields(fields []types.Field) []types.Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		fields[i].Type = f.Type.Narrowed()
	}
	return fields
}

// convertTimestamps returns a record whose timestamps are as wide as those of some fields.
func convertTimestamps(record arrow.RecordBatch, fields []types.Field) (arrow.RecordBatch, error) {
	for i, f := range fields {
		to := record.Schema().Field(i)
		if !f.Type.Has(types.Datetime, types.WideDatetime) || arrow.TypeEqual(to.Type, f.Type.Arrow()) {
			continue
		}
		to.Type = f.Type.Arrow()
		converted, distant := expr.ConvertDates(record.Column(i).Data(), to.Type, memory.DefaultAllocator)
		if len(distant) > 0 {
			return nil, query.NewError(fault.ValueRange,
				"column "+f.External()+": "+expr.OutOfRange(f.Type.Widened()), "cast the column to VARCHAR")
		}
		arrowFields, columns := record.Schema().Fields(), slices.Clone(record.Columns())
		arrowFields[i], columns[i] = to, converted
		record = array.NewRecordBatch(arrow.NewSchema(arrowFields, nil), columns, record.NumRows())
	}
	return record, nil
}

// PrepareAppend implements query.Streamer. An append is a COPY FROM that is alone in its transaction.
func (v *Service) PrepareAppend(
	ctx context.Context, user ident.Name, domain ident.Domain, target string,
) (_ query.Append, err error) {
	v.AssignAccount(ctx, user, domain)
	defer func() { v.auditDenial(ctx, user, domain, "COPY "+target+"\nFROM STDIN", err) }()
	initial, err := nativeSettings(ctx, user, domain, false, false)
	if err != nil {
		return query.Append{}, err
	}
	s, done := v.nativeSession(user, domain, ident.Reference{}, initial)
	defer done()
	defer s.recoverPanic(&err)
	if err := s.enterNative(ctx, domain, ident.Reference{}); err != nil {
		return query.Append{}, err
	}
	stmt, err := parseAppendTarget(target)
	if err != nil {
		return query.Append{}, err
	}
	p, err := s.newPlanned(ctx, stmt, "", nil)
	if err != nil {
		return query.Append{}, err
	}
	run := func(ctx context.Context, input query.Rows) (err error) {
		defer s.recoverPanic(&err)
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		ctx, entry := v.registerStatement(ctx, user, domain, "COPY "+string(stmt.Table.Name)+" FROM STDIN", cancel)
		defer entry.Close()
		_, err = p.execute(ctx, query.Call{Input: appendedRows{input, p}, Last: true})
		return withCause(ctx, err)
	}
	return query.Append{Fields: narrowedFields(fieldsOf(p.columns)), Run: run}, nil
}

// parseAppendTarget returns the COPY FROM for `table [(columns)]`. A plain name needs no quotes.
func parseAppendTarget(target string) (*ast.Copy, error) {
	if !strings.ContainsAny(target, `.("`) {
		return &ast.Copy{Table: ast.Target{Name: ident.Name(strings.ToLower(target))}}, nil
	}
	stmt, faults := parse.Statement("COPY " + target + "\nFROM STDIN")
	parsed, ok := stmt.(*ast.Copy)
	if len(faults) > 0 || !ok || parsed.Source != nil {
		return nil, query.NewError(fault.QueryRelation, "the target of the appender is not a table with optional columns",
			"write orders, or orders (id, total)")
	}
	return &ast.Copy{Table: parsed.Table, Columns: parsed.Columns}, nil
}

// appendedRows checks and converts the input of an append.
type appendedRows struct {
	query.Rows
	statement *planned
}

func (r appendedRows) Next(ctx context.Context) (arrow.RecordBatch, error) {
	record, err := r.Rows.Next(ctx)
	if err == io.EOF {
		// The client may have taken long enough to lose its privilege.
		state := r.statement.session.config.Control.State()
		if denied := r.statement.access.permit.check(state); denied != nil {
			return nil, denied
		}
	}
	if err != nil {
		return nil, err
	}
	for i, column := range record.Columns() {
		if !timesInRange(column.Data()) {
			return nil, query.NewError(fault.ValueRange,
				"the column `"+record.ColumnName(i)+"` has a date or time that is out of range",
				"a DATE is from 0001-01-01 to 9999-12-31, and a TIME from 00:00 to 24:00")
		}
	}
	return convertTimestamps(record, fieldsOf(r.statement.columns))
}

// timesInRange reports whether every DATE and TIME in a column is valid. Arrow's types hold more.
func timesInRange(data arrow.ArrayData) bool {
	switch data.DataType().ID() {
	case arrow.DATE32:
		dates := array.NewDate32Data(data)
		return allBetween(dates, dates.Date32Values(), arrow.Date32(temporal.MinDate), arrow.Date32(temporal.MaxDate))
	case arrow.TIME64:
		times := array.NewTime64Data(data)
		return allBetween(times, times.Time64Values(), 0, temporal.MicrosPerDay)
	}
	return !slices.ContainsFunc(data.Children(), func(child arrow.ArrayData) bool { return !timesInRange(child) })
}

// allBetween reports whether those values of a column that are not null are within inclusive bounds.
func allBetween[T ~int32 | ~int64](column arrow.Array, values []T, least, greatest T) bool {
	for i, value := range values {
		if (value < least || value > greatest) && column.IsValid(i) {
			return false
		}
	}
	return true
}
