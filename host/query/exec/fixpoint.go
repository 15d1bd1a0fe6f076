// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"context"
	"io"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// The estimated memory of a kept column and of a key in a set, without their values.
const keptColumnBytes, keptKeyBytes = 512, 48

// A fixpoint evaluates a recursion for one run. It computes a round only when a scan needs its rows,
// so LIMIT can end an endless recursion. The rows count toward the memory of the run.
type fixpoint struct {
	*recursion
	run *run
	// batches has the rows so far. Those of the latest round start at the index latest.
	batches []arrow.RecordBatch
	latest  int
	started bool
	// seen has the key of each row, unless the union has ALL.
	seen map[string]bool
}

// scanRelation reads a recursion, or a relation of the snapshot.
func (r *run) scanRelation(ctx context.Context, scan query.Scan) (query.Rows, error) {
	c := r.plan.recursions[scan.Relation]
	if c == nil {
		scan.Now = &r.now
		if past, ok := r.plan.points[scan.Relation]; ok {
			scan.Relation = past.Name
			return past.Point.Scan(ctx, scan)
		}
		return r.snapshot.Scan(ctx, scan)
	}
	if r.fixpoints == nil {
		r.fixpoints = map[*recursion]*fixpoint{}
	}
	if r.fixpoints[c] == nil {
		r.fixpoints[c] = &fixpoint{recursion: c, run: r, seen: map[string]bool{}}
	}
	return &fixpointRows{source: r.fixpoints[c], fields: scan.Fields, end: math.MaxInt}, nil
}

// advance appends the rows of the next round. It does nothing after a round without rows.
func (f *fixpoint) advance(ctx context.Context) error {
	term := f.step
	if !f.started {
		term, f.started = f.seed, true
	} else if term == nil || f.latest == len(f.batches) {
		return nil
	}
	rows, err := term.newRun(roundSnapshot{f.run.snapshot, f, f.latest, len(f.batches)}, f.run.arguments)
	if err != nil {
		return err
	}
	rows.grant = f.run.grant
	defer rows.Close()
	f.latest = len(f.batches)
	for ctx.Err() == nil {
		next, err := rows.Next(ctx)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = f.add(next)
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// add keeps a copy of the rows that belong to the result.
func (f *fixpoint) add(rows arrow.RecordBatch) error {
	var kept []int32
	var keys rowcodec.Encoder
	keys.Reset(rows.Columns())
	size := keptColumnBytes * rows.NumCols()
	for i := range int(rows.NumRows()) {
		if f.distinct {
			key := string(keys.AppendKey(nil, i))
			if f.seen[key] {
				continue
			}
			f.seen[key] = true
			size += keptKeyBytes + int64(len(key))
		}
		kept = append(kept, int32(i))
	}
	if kept == nil {
		return nil
	}
	var columns []arrow.Array
	for _, column := range rows.Columns() {
		columns = append(columns, batch.TakeColumn(column, kept, memory.DefaultAllocator))
	}
	rows = array.NewRecordBatch(rows.Schema(), columns, int64(len(kept)))
	f.batches = append(f.batches, rows)
	return f.run.reserve(size + int64(batch.Piece{Record: rows}.Bytes()))
}

// roundSnapshot is what a term reads. Its own recursion has the batches from start to before end.
type roundSnapshot struct {
	query.Snapshot
	source     *fixpoint
	start, end int
}

// Scan implements query.Snapshot.
func (s roundSnapshot) Scan(ctx context.Context, scan query.Scan) (query.Rows, error) {
	if scan.Relation != s.source.input {
		return s.source.run.scanRelation(ctx, scan)
	}
	return &fixpointRows{source: s.source, fields: scan.Fields, next: s.start, end: s.end}, nil
}

// Now implements query.Snapshot.
func (s roundSnapshot) Now() vtime.Logical { return s.source.run.now }

// fixpointRows reads some fields of the batches from next to before end.
type fixpointRows struct {
	source    *fixpoint
	fields    []ident.Name
	next, end int
}

// Next implements query.Rows.
func (r *fixpointRows) Next(ctx context.Context) (arrow.RecordBatch, error) {
	if r.next < r.end && r.next == len(r.source.batches) {
		if err := r.source.advance(ctx); err != nil {
			return nil, err
		}
	}
	if r.next == min(r.end, len(r.source.batches)) {
		return nil, io.EOF
	}
	rows := r.source.batches[r.next]
	r.next++
	var fields []arrow.Field
	var columns []arrow.Array
	for _, name := range r.fields {
		i := slices.IndexFunc(r.source.seed.schema.Fields(), func(f types.Field) bool { return f.Name == name })
		fields = append(fields, rows.Schema().Field(i))
		columns = append(columns, rows.Column(i))
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, rows.NumRows()), nil
}

// Close implements query.Rows.
func (*fixpointRows) Close() {}
