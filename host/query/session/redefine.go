// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// redefineTable queues a change that keeps the stored rows, if that is possible. It takes three steps:
//
//  1. It evaluates the defaults of new columns, which all existing rows get.
//  2. If a new constraint could be violated, it locks the table and scans it.
//  3. COMMIT sets a fence, which fails if the table was written since that scan. The definitions that follow give
//     the table a new revision, so the write log rejects the writes that were checked against the old one.
func (s *session) redefineTable(ctx context.Context, draft *ddl.Draft, r *ddl.Rewrite) (inPlace bool, _ error) {
	at, err := s.currentRevision(ctx, ident.RightWrite)
	if err != nil || at.domain.Status != registry.Running || !s.config.Control.State().Upgraded() {
		return false, err
	}
	fills, inPlace := draft.PlanInPlace(r, s.settings.zone, exec.AssignmentCast)
	if !inPlace {
		return false, nil
	}
	for _, fill := range fills {
		encoded, ok, err := s.evaluateFill(ctx, at, fill)
		if err != nil {
			return false, unlocated(err)
		}
		if !ok {
			return false, nil
		}
		r.SetFill(fill.Position, encoded)
	}

	s.txn.expect(r.Preconditions)
	if err := s.queueAll(ctx, r.Redefine(s.settings.zone)); err != nil {
		return true, unlocated(err)
	}
	if r.Source == nil {
		return true, nil
	}
	scanned, err := s.validateRows(ctx, at, r)
	if err != nil {
		return true, unlocated(err)
	}
	s.txn.redefined = append(s.txn.redefined, write.ReadAt(at.domain, r.Source, scanned))
	return true, nil
}

// evaluateFill returns the argument of ddl.Rewrite.SetFill. ok is false if the value lacks the stored type.
func (s *session) evaluateFill(ctx context.Context, at revision, fill ddl.Fill) (encoded []byte, ok bool, err error) {
	var clock query.Snapshot
	if at.domain.Pace == registry.Paced {
		clock, err = s.config.Store.Snapshot(ctx, at.domain, nil, query.ReadOptions{})
		if err != nil {
			return nil, false, err
		}
		defer clock.Release()
	}
	q := &ast.Query{Selects: []*ast.Select{{Items: []ast.SelectItem{{Expr: fill.Value}}}}}
	value, err := s.firstValues(ctx, at, &ast.QueryStatement{Query: q}, clock)
	if err != nil || value == nil || !arrow.TypeEqual(value.DataType(), fill.Value.Type.Arrow()) {
		return nil, false, err
	}
	if value.IsNull(0) {
		return nil, true, nil
	}
	var encoder rowcodec.Encoder
	encoder.Reset([]arrow.Array{value})
	const nullBitmapBytes = 1
	return encoder.AppendRow(nil, 0)[nullBitmapBytes:], true, nil
}

// validateRows fails if a row violates a new constraint. It returns the epoch that it has scanned, or
// writelog.AnyEpoch if it needed no scan.
func (s *session) validateRows(ctx context.Context, at revision, r *ddl.Rewrite) (epoch.Number, error) {
	text, violations := r.Validation()
	if text == "" {
		return writelog.AnyEpoch, nil
	}
	stmt, faults := parse.Statement(text)
	if len(faults) > 0 {
		return 0, faults
	}
	if err := s.lockTable(ctx, at.domain, r.Source); err != nil {
		return 0, err
	}

	// The snapshot of REPEATABLE READ may lack rows that the constraints must hold for.
	table := []ident.Name{r.Source.DefName()}
	committed, err := s.config.Store.Snapshot(s.reportingWaits(ctx), at.domain, table, query.ReadOptions{})
	if err != nil {
		return 0, err
	}
	defer committed.Release()
	rows, err := s.txn.writes.Overlay(at.domain, at.graph, committed, table)
	if err != nil {
		return 0, err
	}
	found, err := s.firstValues(ctx, at, stmt, rows)
	if err != nil {
		return 0, err
	}
	if found != nil {
		return 0, violations[found.(*array.Int64).Value(0)]
	}
	return committed.Epoch(table[0]), nil
}

// firstValues runs a generated query of committed tables. It returns the first column of its first rows, in the type
// that a table would store, or nil if it has none. snapshot is as in atTransactionTime.
func (s *session) firstValues(
	ctx context.Context, at revision, stmt ast.Statement, snapshot query.Snapshot,
) (arrow.Array, error) {
	p := &planned{session: s, stmt: stmt, revision: at, options: exec.Options{Postgres: true, ForWrite: true}}
	compiled, err := p.compile(at)
	if err != nil {
		return nil, err
	}
	rows, err := compiled.query.Run(s.atTransactionTime(snapshot), nil)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for {
		record, err := rows.Next(ctx)
		switch {
		case errors.Is(err, io.EOF):
			return nil, nil
		case err != nil:
			return nil, err
		case record.NumRows() > 0:
			return record.Column(0), nil
		}
	}
}
