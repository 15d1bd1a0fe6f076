// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/keyedtable"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// A page, during which the table takes no input, ends at pageKeys or pageBytes.
	pageKeys  = 2048
	pageBytes = 1 << 20
	// portionDivisor makes the portions of a query smaller than those of an operator.
	portionDivisor = 16
	// resultCopies is how often a computed value can be in memory: in its column, a sort key and JSON.
	resultCopies = 6
	// tieBytes is how much of the selected values orders the rows that ORDER BY leaves equal.
	tieBytes = 64
)

// View calls a function with a part of a table's state, or returns false if that is not loaded.
type View func(func(keyed.State)) bool

// Meter grants memory and time to a query. It must interrupt only after the context of Read has ended.
type Meter interface {
	expr.Meter
	// Hold waits until the query may keep so many bytes between evaluations, or returns false.
	Hold(bytes int) bool
}

// A Reader answers one query from the parts of a result table, in memory that does not depend on their
// size. The table keeps running meanwhile. It is not safe for concurrent use.
type Reader struct {
	query *model.ViewQuery
	epoch epoch.Number
	now   vtime.Logical

	meter   Meter
	scratch *expr.Scratch
	// growth is the sum over the columns and sort keys.
	growth expr.Growth

	entry entry
	// page has the rows that were read last, and copies the number of each.
	page   *rowcodec.Decoder
	copies []int64

	// best has the first rows in order so far, among others. Once some were dropped, rows from bound on
	// cannot be part of the result.
	best      []describe.Entry
	bestBytes int
	bound     []byte
	matches   uint64
}

// NewReader returns a reader that has read nothing. It reads the epoch n, which must stay pinned, or
// versioned.Current. now is the result of now().
func NewReader(query *model.ViewQuery, n epoch.Number, now vtime.Logical, meter Meter) *Reader {
	page := rowcodec.NewSchemaDecoder(query.Table.Rows.Values.Arrow())
	r := &Reader{
		query: query, epoch: n, now: now, meter: meter, scratch: expr.NewMeteredScratch(meter),
		entry: newEntry(query.Table), page: page,
	}
	for _, p := range query.Values {
		g := p.Growth()
		r.growth.Work += max(g.Work, g.Result, 8.0/expr.RowFloor)
		r.growth.Result += g.Result
	}
	return r
}

// Read adds the rows of a part. If loaded is false, the reader must be discarded.
func (r *Reader) Read(ctx context.Context, view View) (loaded bool, err error) {
	var branches []keyed.Branch
	if !view(func(state keyed.State) { branches = slices.Collect(state.Branches) }) {
		return false, nil
	}
	var from []byte
	for len(branches) > 0 && (len(r.query.Order) > 0 || r.matches < r.query.Limit) {
		loaded = view(func(state keyed.State) { from, err = r.readPage(state, branches[0], from) })
		if !loaded || err != nil {
			return loaded, err
		}
		err = r.selectPage(ctx)
		if err := cmp.Or(context.Cause(ctx), err); err != nil {
			return true, err
		}
		if from == nil {
			branches = branches[1:]
		}
	}
	return true, nil
}

// readPage reads the rows of a branch from a key on, and returns where to continue, or nil at the end.
func (r *Reader) readPage(state keyed.State, b keyed.Branch, from []byte) (next []byte, err error) {
	keys := 0
	r.copies = r.copies[:0]
	state.Scan(b, entries, from, nil, false, func(key, value []byte) bool {
		if keys == pageKeys || r.page.Bytes() >= pageBytes {
			next = bytes.Clone(key)
			return false
		}
		keys++
		if row, copies := r.rowOf(state, b, key, value); copies > 0 {
			_, err = r.page.Append(row)
			r.copies = append(r.copies, copies)
		}
		return err == nil
	})
	return next, cmp.Or(err, r.entry.err, state.Err())
}

// rowOf returns the row of an entry in the reader's epoch, even if a slow sink has not received it yet.
func (r *Reader) rowOf(state keyed.State, b keyed.Branch, key, value []byte) (row []byte, copies int64) {
	if r.query.Table.Changes != nil {
		row, err := keyedtable.RowAt(value, r.epoch, &r.entry.history)
		r.entry.err = cmp.Or(r.entry.err, err)
		return row, int64(min(len(row), 1))
	}
	r.entry.decode(state, b, key, value)
	v := r.entry.at(r.epoch)
	return v.Row, v.Copies
}

// selectPage evaluates the query over the page. Its arrays are left to the garbage collector.
func (r *Reader) selectPage(ctx context.Context) error {
	rows, size := len(r.copies), r.page.Bytes()
	if rows == 0 {
		return nil
	}
	page := array.NewRecordBatch(r.query.Table.Rows.Values.Arrow(), r.page.Finish(memory.DefaultAllocator), int64(rows))
	growth := portionDivisor * (r.growth.Work + r.query.Where.Growth().Work)
	for from, to := 0, 0; from < rows; from = to {
		to = runtime.PortionEnd(page, from, rows, growth)
		portion := page.NewSlice(int64(from), int64(to))
		if ctx.Err() != nil || !r.meter.Hold(size+r.bestBytes+r.workingBytes(portion)) {
			return context.Cause(ctx)
		}
		if err := r.selectPortion(portion, r.copies[from:to]); err != nil {
			return err
		}
	}
	return nil
}

// workingBytes estimates the memory that the results for a portion take until they are collected.
func (r *Reader) workingBytes(portion arrow.RecordBatch) int {
	if r.growth.Result == 0 { // all values have a fixed size
		return 0
	}
	rows, longest := int(portion.NumRows()), 0
	for _, c := range portion.Columns() {
		longest = max(longest, expr.VariableBytes(c, 0, rows))
	}
	limit := longest + expr.LimitsFor(r.meter.HeapLimit()).Enlargement
	estimate := int(min(r.growth.Work*float64(longest+rows*expr.RowFloor), float64(limit)))
	return estimate + resultCopies*estimate/rows // the rows are collected one by one
}

// selectPortion evaluates the query over some rows, of which the table has so many copies.
func (r *Reader) selectPortion(portion arrow.RecordBatch, copies []int64) error {
	env := expr.Env{Rows: len(copies), Now: r.now, Alloc: memory.DefaultAllocator, Scratch: r.scratch}
	env.Random = func(b []byte) { _, _ = rand.Read(b) } // it never fails
	env.Columns[expr.RecordInput] = portion.Columns()
	if r.query.Where != nil {
		mask, failed := r.query.Where.EvalMask(&env, nil)
		if err := queryFailure("WHERE", failed, copies); err != nil {
			return err
		}
		for row := range copies {
			if !bitutil.BitIsSet(mask, row) {
				copies[row] = 0
			}
		}
	}
	if slices.Max(copies) == 0 {
		return nil
	}
	var results expr.Results
	columns := make([]arrow.Array, len(r.query.Values))
	for i, program := range r.query.Values {
		if i < r.query.Output.Len() && r.query.Output.Field(i).Sensitive { // even a failure could reveal it
			columns[i] = expr.Nulls(env.Alloc, program.Type(), env.Rows)
			continue
		}
		result := results.Eval(program, &env)
		if err := queryFailure("the column "+r.query.Names[i], result.Failed, copies); err != nil {
			return err
		}
		columns[i] = result.Array
	}
	r.collect(columns, copies)
	return nil
}

// queryFailure returns an error if a selected row has failed.
func queryFailure(what string, failed *expr.Failures, copies []int64) error {
	if failed == nil {
		return nil
	}
	for _, f := range failed.Rows {
		if copies[f.Row] > 0 {
			text := what + " fails for a row: " + f.Text + "; exclude such rows with WHERE or CASE"
			return fault.New(fault.ExprArguments, "resulttable.Read", ident.Ref{}, text, nil)
		}
	}
	return nil
}

// collect keeps the selected rows of a portion that may be among the first.
func (r *Reader) collect(columns []arrow.Array, counts []int64) {
	keys := make([]rowcodec.Encoder, len(r.query.Order))
	for i, key := range r.query.Order {
		keys[i].Reset(columns[key.Column : key.Column+1])
	}
	var ties rowcodec.Encoder
	ties.Reset(columns)
	var order []byte
	for row, copies := range counts {
		if copies == 0 {
			continue
		}
		r.matches += uint64(copies)
		order = order[:0]
		for i, key := range r.query.Order {
			if len(order) <= describe.MaxEntriesBytes { // a row with a longer key is omitted anyway
				order = appendSortKey(order, &keys[i], row, key)
			}
		}
		end := len(order) + tieBytes
		order = ties.AppendShortKey(order, row)
		order = order[:min(len(order), end)]
		for ; copies > 0 && (r.bound == nil || bytes.Compare(order, r.bound) < 0); copies-- {
			if r.exceedsResponse(columns, row) {
				r.bound = bytes.Clone(order)
				break
			}
			e := describe.Entry{Order: bytes.Clone(order), Payload: batch.AppendMaskedJSON(nil, r.query.Output, columns, row)}
			r.best = append(r.best, e)
			r.bestBytes += entryBytes(e)
			if r.bestBytes > 2*describe.MaxEntriesBytes {
				r.trim()
			}
		}
	}
}

// exceedsResponse reports whether the strings of a row alone are too long for a result. Such a row is not
// converted to JSON, which can be six times as long.
func (r *Reader) exceedsResponse(columns []arrow.Array, row int) bool {
	size := 0
	for _, c := range columns[:r.query.Output.Len()] {
		if text, ok := c.(array.BinaryLike); ok && c.IsValid(row) {
			size += text.ValueLen(row)
		}
	}
	return size > describe.MaxEntriesBytes
}

func appendSortKey(dst []byte, column *rowcodec.Encoder, row int, key model.SortColumn) []byte {
	switch null := column.HasNull(row); {
	case null && key.NullsFirst:
		return append(dst, 0)
	case null:
		return append(dst, math.MaxUint8)
	}
	from := len(dst)
	dst = column.AppendKey(dst, row) // starts with the byte 1
	for i := from + 1; key.Descending && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

func entryBytes(e describe.Entry) int {
	return len(e.Payload) + max(len(e.Order), describe.EntryOverhead)
}

// trim sorts the rows and drops those beyond the limits.
func (r *Reader) trim() {
	slices.SortFunc(r.best, func(a, b describe.Entry) int { return bytes.Compare(a.Order, b.Order) })
	r.bestBytes = 0
	for i, e := range r.best {
		if r.bound != nil && bytes.Compare(e.Order, r.bound) > 0 {
			r.best = slices.Delete(r.best, i, len(r.best))
			return
		}
		if uint64(i) == min(r.query.Limit, describe.MaxEntries) || r.bestBytes+entryBytes(e) > describe.MaxEntriesBytes {
			r.best, r.bound = slices.Delete(r.best, i, len(r.best)), e.Order
			return
		}
		r.bestBytes += entryBytes(e)
	}
}

// Result returns the first rows in order. Omitted may include rows beyond the LIMIT of the query.
func (r *Reader) Result() describe.Entries {
	r.trim()
	return describe.Entries{Listed: r.best, Omitted: r.matches - uint64(len(r.best))}
}
