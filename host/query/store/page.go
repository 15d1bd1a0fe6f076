// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A page, during which the table takes no input, ends after pageRows entries or rows, or at a size of
// up to pageBytes that scanMemory chooses.
const (
	pageRows  = 2048
	pageBytes = 1 << 20
	// walkedPageRows replaces pageRows in a walk for this node. An aggregation visits each group once per page.
	walkedPageRows = 4 * pageRows
)

// The operations of changes. They are sent between nodes.
const (
	opInsert byte = iota
	opUpdate
	opDelete
	// opReplaced precedes opUpdate inside a pageBuilder, with the previous row.
	opReplaced
)

// page is a part of a scan, or of the changes in one epoch.
type page struct {
	// rows is nil if there are none. ops has an operation for each, or is nil if all are inserts.
	rows  arrow.RecordBatch
	ops   []byte
	epoch epoch.Number
	// last ends the scan or the epoch.
	last bool
	// merged is versioned.EpochChanges.Merged.
	merged bool
}

// op returns the operation of a row.
func (p page) op(row int) byte {
	if p.ops == nil {
		return opInsert
	}
	return p.ops[row]
}

// source returns the pages of one owner. It is not safe for concurrent use, and is unusable after an error.
type source interface {
	next(ctx context.Context) (page, error)
	close()
}

// pageBuilder turns stored rows into pages. It is reused for the scans of one projection.
type pageBuilder struct {
	relation   *relation
	projection *projection
	decode     versioned.EntryDecoder
	entries    keyedtable.EntryReader
	fields     *rowcodec.Fields
	history    versioned.History
	scratch    []byte
	pageState
}

// pageState is the part of a pageBuilder that belongs to one scan.
type pageState struct {
	// columns has the rows of the current page. It is nil between pages, so that an idle scan keeps no buffers.
	columns *rowcodec.Projector
	memory  *scanMemory
	// maxBytes ends the current page. It has room for a row of up to maxRowBytes. wideRow is the size of a larger
	// one, at which it has ended, or 0.
	maxBytes, maxRowBytes, wideRow int

	input  filterInput
	bounds []bound
	// keys, if not nil, has the only keys that match.
	keys map[string]bool
	// maxRows can raise pageRows.
	maxRows int
	// changes means that the pages have ops.
	changes bool
	ops     []byte
	// rest has the copies of the last row for which the page had no room.
	rest   versioned.Version
	restOp byte
	err    error
}

func newPageBuilder(r *relation, p *projection, state pageState) *pageBuilder {
	b, ok := p.builders.Get().(*pageBuilder)
	if !ok {
		b = &pageBuilder{
			relation: r, projection: p, decode: r.newDecoder(), fields: rowcodec.NewFields(r.Schema.Arrow()),
			entries: keyedtable.NewEntryReader(r.Table),
		}
	}
	b.pageState = state
	return b
}

func (b *pageBuilder) release() {
	b.pageState = pageState{}
	b.projection.builders.Put(b)
}

// begin starts a page, which finish ends. It may wait for memory, so the caller must not hold a table's lock.
func (b *pageBuilder) begin(ctx context.Context) (err error) {
	b.maxBytes, err = b.memory.beginPage(ctx, b.wideRow)
	if err != nil {
		return err
	}
	b.maxRowBytes, b.wideRow = max(b.maxBytes, wideRowBytes, b.wideRow), 0
	b.columns, _ = b.projection.projectors.Get().(*rowcodec.Projector)
	if b.columns == nil {
		b.columns = rowcodec.NewProjector(b.relation.Schema.Arrow(), b.projection.read)
	}
	if rest := b.rest; rest.Copies > 0 {
		b.rest = versioned.Version{}
		b.add(b.restOp, rest)
	}
	return nil
}

// hasRoom reports whether the memory for a row of some bytes is reserved. If not, it ends the page, and the caller
// must offer the row again in the next.
func (b *pageBuilder) hasRoom(bytes int) bool {
	if bytes > b.maxRowBytes && len(b.projection.read) > 0 {
		b.wideRow = bytes
	}
	return b.wideRow == 0
}

// check records the first error, and reports whether there has been none.
func (b *pageBuilder) check(err error) bool {
	if b.err == nil {
		b.err = err
	}
	return b.err == nil
}

func (b *pageBuilder) full() bool {
	return b.columns.Len() >= max(b.maxRows, pageRows) || b.columns.Bytes() >= b.maxBytes || b.wideRow > 0 ||
		b.err != nil
}

// matches reports whether v has a row that satisfies the keys and bounds.
func (b *pageBuilder) matches(v versioned.Version) bool {
	if v.Copies <= 0 || b.keys == nil && len(b.bounds) == 0 {
		return v.Copies > 0
	}
	if !b.check(b.fields.Split(v.Row)) {
		return false
	}
	for i := range b.bounds {
		bound := &b.bounds[i]
		b.scratch = b.fields.AppendShortKey(b.scratch[:0], bound.Field)
		if bytes.Compare(b.scratch, bound.From) < 0 || bytes.Compare(b.scratch, bound.To) >= 0 {
			return false
		}
	}
	if b.keys == nil {
		return true
	}
	b.scratch = b.fields.AppendShortKey(b.scratch[:0], b.relation.keyFields...)
	return b.keys[string(stateful.ShortenKey(b.scratch, 0))]
}

// add appends at least one copy of a row. The next page gets those that do not fit.
func (b *pageBuilder) add(op byte, v versioned.Version) {
	for first := true; v.Copies > 0 && (first || !b.full()); first = false {
		b.columns.Add(v.Row)
		v.Copies--
		if b.changes {
			b.ops = append(b.ops, op)
		}
	}
	if v.Copies > 0 {
		b.rest, b.restOp = versioned.Version{Row: bytes.Clone(v.Row), Copies: v.Copies}, op
	}
}

// finish returns the page. ended means that no row will be added.
func (b *pageBuilder) finish(ctx context.Context, ended bool) (page, error) {
	filled := b.columns.Bytes() >= b.maxBytes
	out, err := b.filter(ctx, ended)
	if err != nil {
		return out, err
	}
	b.projection.projectors.Put(b.columns)
	b.columns = nil
	b.memory.endPage(ctx, out, filled)
	return out, nil
}

// filter removes the added rows, and returns a page of those that pass.
func (b *pageBuilder) filter(ctx context.Context, ended bool) (page, error) {
	out, rows := page{last: ended && b.rest.Copies == 0}, b.columns.Len()
	if rows == 0 || b.err != nil {
		return out, b.err
	}
	columns, err := b.columns.Finish(memory.DefaultAllocator)
	if err != nil {
		return out, err
	}
	p := b.projection
	mask, err := p.evaluate(ctx, &b.input, columns, rows)
	switch {
	case err != nil:
		return out, err
	case mask == nil:
		out.rows, out.ops = p.all(columns, rows), b.ops
	case b.changes:
		var selected []int32
		selected, out.ops = filterChanges(mask, b.ops)
		out.rows = p.take(columns, selected)
	default:
		out.rows = p.take(columns, passingRows(mask, rows))
	}
	b.ops = nil
	return out, nil
}

// filterChanges returns the changes of the rows that pass a filter. An update becomes an insert if its row
// begins to pass, and a delete if it ceases to.
func filterChanges(mask, ops []byte) (rows []int32, filtered []byte) {
	for row, op := range ops {
		switch {
		case !passes(mask, row), op == opReplaced && passes(mask, row+1):
			continue
		case op == opReplaced:
			op = opDelete
		case op == opUpdate && !passes(mask, row-1):
			op = opInsert
		}
		rows = append(rows, int32(row))
		filtered = append(filtered, op)
	}
	return rows, filtered
}
