// SPDX-License-Identifier: Apache-2.0

package filequery

import (
	"context"
	"crypto/rand"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// columnOverhead is the approximate memory of an array, apart from its values.
const columnOverhead = 256

// A table is one input of a query; see tableSet.
type table struct {
	config Config
	plan   model.Ingestor
	schema *types.Schema
	// viewReaders has the operators with which the view reads the table. Their filters select the cached rows.
	viewReaders []*model.Node
	// joinKeys is what the source gets of the keys of earlier tables.
	joinKeys bounds.Condition

	// scans counts the scans of the query, and scanned marks the fields of schema that they read.
	scans   int
	scanned []bool

	// examined means that the source has been read to its end. If isCached is set too, cached has all rows that
	// the scans need.
	examined, isCached bool
	cached             []chunk
	cachedBytes        int64
}

// A chunk has some rows of a table. A column that no scan reads may be nil.
type chunk struct {
	columns []arrow.Array
	rows    int64
}

// newTable fails unless an ingestor.Reader returns the same rows as the table's ingestor.
func newTable(c Config, plan *model.Ingestor, q *exec.Plan) (*table, error) {
	name := plan.Ref.Name
	if c.TableBytes[name] == 0 || c.Graph.BoundedIngestor(name) == nil || plan.Source.Instances > 1 ||
		plan.Filter != nil || len(plan.Routes) != 1 || plan.Routes[0].Policy.Kind == model.PolicySendTo {
		return nil, errNeedsView
	}
	relay := plan.Routes[0].Relay
	t := &table{config: c, plan: *plan, schema: relay.Schema, scanned: make([]bool, relay.Schema.Len())}
	t.plan.ReaderBounds = c.Graph.ReaderBounds(plan)
	t.plan.Decoding.Unread = c.Graph.UnreadColumns(plan)
	for _, n := range c.Graph.Nodes {
		if slices.ContainsFunc(n.Inputs, func(in model.Input) bool { return in.Relay.Ref == relay.Ref }) {
			t.viewReaders = append(t.viewReaders, n)
		}
	}

	var fields []ident.Name
	t.scans, fields = q.Scans(name)
	for _, field := range fields {
		column, _ := t.schema.Index(field)
		t.scanned[column] = true
		// The plans differ slightly, so the query might read a column that the source leaves empty for the view.
		from, copied := plan.Routes[0].Construct.CopiedFrom(column)
		if unread := t.plan.Decoding.Unread; copied && from < len(unread) && unread[from] {
			return nil, errNeedsView
		}
	}
	return t, nil
}

func newWorkbench() *runtime.Workbench {
	random := func(b []byte) { _, _ = rand.Read(b) } // it never fails
	return runtime.NewWorkbench(expr.NewScratch(), memory.DefaultAllocator, random)
}

// open starts to read the source.
func (t *table) open(ctx context.Context) (*sourceStream, error) {
	reader, err := ingestor.OpenBulkReader(ctx, t.config.Sources, &t.plan, t.config.Now, t.joinKeys)
	if err != nil {
		return nil, err
	}
	return newSourceStream(ctx, reader, t.config.RowsRead), nil
}

// load reads the table, and caches the needed rows unless they exceed room bytes. It then stops, unless the table
// passes keys to later ones.
func (t *table) load(ctx context.Context, room int64, passesKeys bool) error {
	source, err := t.open(ctx)
	if err != nil {
		return err
	}
	defer source.close()
	bench := newWorkbench()
	for t.isCached = true; t.isCached || passesKeys; {
		record, err := source.next()
		if record == nil {
			t.examined = err == nil
			return err
		}
		rows, all, err := t.selectNeeded(bench, record)
		if err != nil {
			return err
		}
		if t.isCached && (all || len(rows) > 0) {
			t.cache(record, rows)
		}
		if t.cachedBytes <= room {
			continue
		}
		t.isCached, t.cached, t.cachedBytes = false, nil, 0
		if t.scansComputedColumn() { // it may be random, and the source will be read again
			return errNeedsView
		}
	}
	return nil
}

func (t *table) scansComputedColumn() bool {
	for column, scanned := range t.scanned {
		if _, copied := t.plan.Routes[0].Construct.CopiedFrom(column); scanned && !copied {
			return true
		}
	}
	return false
}

// selectNeeded returns the rows of a record that some reader of the view would keep, and collects their join keys.
// rows is nil if all is set.
func (t *table) selectNeeded(w *runtime.Workbench, record arrow.RecordBatch) (rows []uint32, all bool, _ error) {
	count := int(record.NumRows())
	needed := make([]byte, bitutil.BytesForBits(int64(count)))
	for _, reader := range t.viewReaders {
		kept, keepsAll, err := t.selectFor(w, reader, record)
		if err != nil || len(t.viewReaders) == 1 {
			return kept, keepsAll, err
		}
		all = all || keepsAll
		for _, row := range kept {
			bitutil.SetBit(needed, int(row))
		}
	}
	if all {
		return nil, true, nil
	}
	rows, all = runtime.RowsOf(needed, count)
	return rows, all, nil
}

// selectFor is selectNeeded for one reader.
func (t *table) selectFor(
	w *runtime.Workbench, reader *model.Node, record arrow.RecordBatch,
) (rows []uint32, all bool, _ error) {
	all = true
	if reader.Filter != nil {
		w.Begin(record, nil, t.config.Now)
		defer w.End()
		mask, failed := w.Mask(reader.Filter)
		if failed.Len() > 0 {
			return nil, false, errNeedsView
		}
		rows, all = runtime.RowsOf(mask, int(record.NumRows()))
	}
	if keys := t.config.Schedule.Scan(reader.Ref); keys != nil && (all || len(rows) > 0) {
		rows = keys.Select(record, rows)
		all = rows == nil
	}
	return rows, all, nil
}

// cache keeps some rows of a record, or all of them if rows is nil.
func (t *table) cache(record arrow.RecordBatch, rows []uint32) {
	c := chunk{make([]arrow.Array, len(t.scanned)), record.NumRows()}
	if rows != nil {
		c.rows = int64(len(rows))
	}
	for i, column := range record.Columns() {
		if !t.scanned[i] {
			continue
		}
		if rows != nil {
			column = batch.TakeColumn(column, arrow.GetData[int32](arrow.GetBytes(rows)), memory.DefaultAllocator)
		}
		c.columns[i] = column
		t.cachedBytes += int64(batch.ValueBytes(column.Data(), 0, column.Len()) + columnOverhead)
	}
	t.cached = append(t.cached, c)
}

// scan returns some fields of at least those rows that the query needs.
func (t *table) scan(ctx context.Context, names []ident.Name) (_ query.Rows, err error) {
	s := &tableScan{table: t, cached: t.cached}
	var fields []arrow.Field
	for _, name := range names {
		column, _ := t.schema.Index(name)
		s.columns = append(s.columns, column)
		fields = append(fields, t.schema.Arrow().Field(column))
	}
	s.schema = arrow.NewSchema(fields, nil)
	if !t.isCached {
		s.source, err = t.open(ctx)
	}
	return s, err
}

// checkUnread reads the source, unless that has been done.
func (t *table) checkUnread(ctx context.Context) error {
	if t.examined {
		return nil
	}
	return t.load(ctx, 0, true)
}

// A tableScan implements query.Rows.
type tableScan struct {
	table   *table
	schema  *arrow.Schema
	columns []int
	// source is nil if the table is cached. Then cached has the remaining rows.
	source *sourceStream
	cached []chunk
}

func (s *tableScan) Next(context.Context) (arrow.RecordBatch, error) {
	c, err := s.nextChunk()
	if err == io.EOF { //nolint:errorlint // a wrapped io.EOF is a broken connection
		s.table.examined = true
	}
	if err != nil {
		return nil, err
	}
	columns := make([]arrow.Array, len(s.columns))
	for i, column := range s.columns {
		columns[i] = c.columns[column]
	}
	return array.NewRecordBatch(s.schema, columns, c.rows), nil
}

// nextChunk returns io.EOF at the end.
func (s *tableScan) nextChunk() (c chunk, _ error) {
	if s.source == nil {
		if len(s.cached) == 0 {
			return c, io.EOF
		}
		c, s.cached = s.cached[0], s.cached[1:]
		return c, nil
	}
	record, err := s.source.next()
	switch {
	case err != nil:
		return c, err
	case record == nil:
		return c, io.EOF
	}
	return chunk{record.Columns(), record.NumRows()}, nil
}

func (s *tableScan) Close() {
	if s.source != nil {
		s.source.close()
	}
}
