// SPDX-License-Identifier: Apache-2.0

package write

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Overlay returns a snapshot that also has the writes so far, for a query that reads the given relations.
// Later writes do not change it, and releasing it releases the original. graph is that of d.
// It fails if one of the relations is a view over a written table. To use it after the end of the
// transaction, call Retain.
func (tx *Transaction) Overlay(
	d *registry.Domain, graph *model.Graph, snapshot query.Snapshot, relations []ident.Name,
) (query.Snapshot, error) {
	if tx.Empty() || len(relations) == 0 {
		return snapshot, nil
	}
	written := make(map[ident.Name]buffer, len(tx.buffers))
	for _, b := range tx.buffers {
		def := tx.current(d, graph, b.table)
		if def == nil || len(def.Columns) != b.table.Columns || def.Revision() != b.table.Revision {
			return nil, errTableChanged(b.table.name())
		}
		written[def.DefName()] = b
	}
	visited := map[ident.Name]bool{}
	for _, name := range relations {
		if input := writtenInput(graph, name, written, visited); input != "" {
			return nil, query.NewError(fault.SQLUnsupported,
				"VIEW "+string(name)+" cannot be read before COMMIT, because this transaction has changed TABLE "+string(input),
				"COMMIT first, or query the table")
		}
	}
	return overlay{Snapshot: snapshot, written: written, file: tx.file}, nil
}

// writtenInput returns a written table that a view depends on, or "". It skips the views in visited.
func writtenInput(
	graph *model.Graph, name ident.Name, written map[ident.Name]buffer, visited map[ident.Name]bool,
) ident.Name {
	view := graph.Catalog().Find(ident.Ref{Kind: ident.KindView, Name: name})
	if view == nil || visited[name] {
		return ""
	}
	visited[name] = true
	for _, used := range view.References() {
		if _, ok := written[used.Name]; ok && used.Kind == ident.KindTable {
			return used.Name
		}
		if used.Kind != ident.KindView {
			continue
		}
		if input := writtenInput(graph, used.Name, written, visited); input != "" {
			return input
		}
	}
	return ""
}

type overlay struct {
	query.Snapshot
	written map[ident.Name]buffer
	file    *spillFile
}

// Scan implements query.Snapshot. It returns the stored rows whose keys the transaction has not
// changed, and then the rows that it has written.
func (o overlay) Scan(ctx context.Context, scan query.Scan) (_ query.Rows, err error) {
	b, ok := o.written[scan.Relation]
	if !ok {
		return o.Snapshot.Scan(ctx, scan)
	}
	t := b.table
	r := &overlayRows{buffer: b, file: o.file, scan: scan, now: *cmp.Or(scan.Now, new(o.Now())), stored: rowsOf()}
	if scan.Filter != nil {
		var faults fault.Diagnostics
		r.filter, faults = construct.CheckFilter(scan.Filter, construct.FilterScope(construct.Records{Input: t.schema}))
		if len(faults) > 0 {
			return nil, &query.Error{Diagnostics: faults}
		}
	}
	if b.truncated != 0 {
		return r, nil
	}
	for _, name := range t.fieldNames(t.key) {
		if !slices.Contains(scan.Fields, name) {
			scan.Fields = append(slices.Clip(scan.Fields), name)
		}
		r.keyAt = append(r.keyAt, slices.Index(scan.Fields, name))
	}
	scan.First = nil // the transaction may have deleted those rows
	r.stored, err = o.Snapshot.Scan(ctx, scan)
	if err != nil {
		return nil, err
	}
	return r, nil
}

type overlayRows struct {
	buffer buffer
	file   *spillFile
	scan   query.Scan
	filter *expr.Program
	now    vtime.Logical
	// stored has the fields of the scan, and then any further ones of the key. keyAt locates the key.
	stored query.Rows
	keyAt  []int
	// own is nil until stored has ended. It has whole rows.
	own query.Rows
}

// Close implements query.Rows.
func (r *overlayRows) Close() { r.stored.Close() }

// Next implements query.Rows.
func (r *overlayRows) Next(ctx context.Context) (arrow.RecordBatch, error) {
	for ctx.Err() == nil {
		next := r.nextStored
		if r.own != nil {
			next = r.nextOwn
		}
		columns, selected, err := next(ctx)
		if err := cmp.Or(r.file.failure(), err); err != nil {
			return nil, err
		}
		if len(selected) > 0 {
			return newRecord(take(columns, selected), len(selected)), nil
		}
	}
	return nil, context.Cause(ctx)
}

func (r *overlayRows) nextStored(ctx context.Context) (columns []arrow.Array, selected []int32, _ error) {
	record, err := r.stored.Next(ctx)
	if errors.Is(err, io.EOF) {
		r.own = r.ownRows()
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	keys := newEncoder(pick(record.Columns(), r.keyAt))
	for i := range int(record.NumRows()) {
		if _, changed := r.buffer.get(keys.key(i)); !changed {
			selected = append(selected, int32(i))
		}
	}
	return record.Columns()[:len(r.scan.Fields)], selected, nil
}

// ownRows returns the written rows that have the keys of the scan.
func (r *overlayRows) ownRows() query.Rows {
	next := (&changeReader{layers: r.buffer.layers}).next
	if r.scan.Keys != nil {
		keys, i := newEncoder(r.scan.Keys), 0
		next = func() (c writelog.Change, ok bool) {
			for ; !ok && i < r.scan.Keys[0].Len(); i++ {
				c, ok = r.buffer.get(keys.key(i))
			}
			return c, ok
		}
	}
	return writtenRows(r.buffer.table, next)
}

// writtenRows returns the rows that a sequence of changes inserts or updates.
func writtenRows(t *table, next func() (writelog.Change, bool)) query.Rows {
	return decodeRows(t.fields, nil, func(d *rowcodec.Decoder) error {
		for c, ok := next(); ok; c, ok = next() {
			if !c.Deletes() {
				_, err := d.Append(c.Row)
				return err
			}
		}
		return io.EOF
	})
}

func (r *overlayRows) nextOwn(ctx context.Context) (columns []arrow.Array, selected []int32, _ error) {
	record, err := r.own.Next(ctx)
	if err != nil {
		return nil, nil, err
	}
	t := r.buffer.table
	for i := range int32(record.NumRows()) {
		selected = append(selected, i)
	}
	for _, bounds := range r.scan.Ranges {
		column, _ := t.schema.Index(bounds.Field)
		selected = selectRange(selected, record.Column(column), bounds)
	}
	if r.filter != nil {
		env := &expr.Env{Rows: int(record.NumRows()), Now: r.now, Scratch: new(expr.Scratch)}
		env.Columns[expr.RecordInput] = record.Columns()
		env.Scratch.SetArguments(r.scan.Arguments)
		mask, failed := r.filter.EvalMask(env, nil)
		if failed != nil {
			return nil, nil, query.NewError(fault.EvaluationFailed, "a condition has failed for a row of "+t.String(), "")
		}
		selected = slices.DeleteFunc(selected, func(i int32) bool { return !bitutil.BitIsSet(mask, int(i)) })
	}
	return pick(record.Columns(), fieldIndexes(t.fields, r.scan.Fields)), selected, nil
}

// selectRange keeps the rows whose values lie within bounds.
func selectRange(rows []int32, column arrow.Array, bounds query.Range) []int32 {
	rows = slices.DeleteFunc(rows, func(i int32) bool { return column.IsNull(int(i)) })
	values := newEncoder([]arrow.Array{column})
	limit := func(bound arrow.Array, beyond int, excluded bool) {
		if bound == nil {
			return
		}
		key := newEncoder([]arrow.Array{bound}).key(0)
		rows = slices.DeleteFunc(rows, func(i int32) bool {
			order := bytes.Compare(values.key(int(i)), key)
			return order == beyond || order == 0 && excluded
		})
	}
	limit(bounds.Low, -1, bounds.ExcludeLow)
	limit(bounds.High, 1, bounds.ExcludeHigh)
	return rows
}
