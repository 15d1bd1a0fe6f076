// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// collected is what one input batch became: rows with consecutive numbers that wait for the sink.
type collected struct {
	// record has the schema of the sink. It is nil once the rows are in an offer.
	record  arrow.RecordBatch
	firstID uint64
	rows    int
	lineage lineage.Lineage
	input   int
	pack    model.Batch       // zero unless the payloads go into containers
	packer  packer            // zero if those are JSON arrays
	refused []runtime.Failure // by the sink, and not reported yet
	// rowOrigins is set under MODE EXACTLY ONCE when the sink first rejects one of the rows.
	rowOrigins []origin.Origin

	// retry is set if the rows are pending changes, and layout if those that fail become pending.
	retry  *retryBatch
	layout *changeLayout

	// For error records and pending changes.
	source    arrow.RecordBatch // the input record; nil without SEND TO or a layout
	origin    []uint32          // the source row of each row; nil if they are the same
	now       vtime.Logical
	low, high []int64
	groups    []batch.Group
}

// has reports whether one of the rows has the given number.
func (c *collected) has(id uint64) bool { return id >= c.firstID && id-c.firstID < uint64(c.rows) }

// readOrigins sets rowOrigins, unless they are known.
func (c *collected) readOrigins() {
	if c.rowOrigins == nil {
		var rows origin.Rows
		rows.Read(c.lineage, c.rows, true)
		c.rowOrigins = rows.Origins
	}
}

// sourceRow returns the index in the input batch of one of the rows.
func (c *collected) sourceRow(row uint32) uint32 {
	if c.origin == nil {
		return row
	}
	return c.origin[row]
}

// collection is the work on one input batch.
type collection struct {
	*Emitter
	l   *lanes.Lane
	w   *runtime.Workbench
	in  *batch.Batch
	now vtime.Logical
	// retried is nil unless the batch has pending changes.
	retried *retryBatch
}

// evaluate filters, constructs and encodes the rows of a batch, and holds them for the next flush. It
// takes ownership of the batch. retry is nil unless the rows are pending changes.
func (e *Emitter) evaluate(l *lanes.Lane, input int, in *batch.Batch, now vtime.Logical, retry *retryBatch) {
	w := e.Benches.At(l)
	defer w.End()
	c := collection{e, l, w, in, now, retry}
	work := runtime.Passing{In: in, Now: now}
	report := func(in *batch.Batch, failures []runtime.Failure) {
		c.in = in
		c.fail(failures, nil)
	}
	if !work.Choose(w, e.plan.Inputs[input].Where, runtime.OpSourceWhere, report) ||
		!work.Choose(w, e.plan.Where, string(construct.OpRouteWhere), report) {
		e.stats.collected(work.Filtered, 0)
		return
	}
	c.in = work.CopyOut(w)
	visible := c.in.Record
	if e.plan.Changes != nil {
		visible = runtime.WithoutPreviousRows(visible, w.Alloc())
		defer visible.Release()
	}
	w.Begin(visible, nil, now)
	var keep []byte
	if plan := e.plan.Construct; plan != nil {
		plan.Run(&w.Env, &w.Out)
		work.Filtered += w.Filtered(nil)
		if len(w.Out.Failures) > 0 {
			c.fail(runtime.FromConstruct(nil, w.Out.Failures), func() ([]arrow.Array, error) {
				return plan.Partial(&w.Env, &w.Out)
			})
		}
		if !w.Out.All {
			keep = w.Out.Keep
		}
	}
	kept := c.collect(input, keep)
	if retry == nil { // no drain waits for pending changes
		e.stats.collected(work.Filtered, kept)
	}
}

// fail applies the error policy to rows of the batch. partial may be nil.
func (c *collection) fail(failures []runtime.Failure, partial func() ([]arrow.Array, error)) {
	in := c.in
	if c.retried != nil {
		c.retried.fail(failures)
		return
	}
	if len(failures) > 0 && c.pending.keepsFailures() {
		c.pending.add(c.l, failedChanges{
			record: in.Record, layout: c.pending.layout, groups: in.Groups, failures: failures,
			tracked: failures, lineage: in.Lineage, lineageRows: in.Rows(),
		})
		return
	}
	src := runtime.Source{Input: in.Record.Columns(), Groups: in.Groups, Now: c.now, Low: in.Low, High: in.High, Partial: partial}
	c.report(c.l, c.w, failures, src, runtime.LineageAnswers{Lineage: in.Lineage, Failures: failures})
}

// collect holds the constructed rows of the bitmap keep, or all of them if it is nil, and returns how
// many remain after failures. It takes ownership of the batch.
func (c *collection) collect(input int, keep []byte) int {
	var computed []arrow.Array
	if c.schema.NumFields() > connector.SinkValues {
		computed, keep = c.compute(keep)
		defer releaseColumns(computed)
	}
	rows, none := c.rowsToWrite(input, keep)
	if none {
		c.in.Settle()
		return 0
	}
	if c.clients != nil {
		return c.collectForClients(input, rows)
	}
	record, encoded, err := c.encodeRecord(computed, rows)
	if c.once != nil && (record == nil || int(record.NumRows()) < cmp.Or(len(rows), c.in.Rows())) {
		c.once.withdraw(input, rows, encoded)
	}
	switch {
	case err != nil && c.retried != nil:
		c.retried.reasons = slices.Repeat([]string{"a batch could not be encoded: " + err.Error()}, c.in.Rows())
		c.in.Settle()
		return 0
	case err != nil:
		c.config.Log.Error("a batch could not be encoded", "emitter", c.plan.Ref.Name, "domain", c.plan.Ref.Domain, "error", err)
		c.Reject("encode", c.in.Rows())
		c.in.Fail(err)
		return 0
	case record == nil:
		c.in.Settle()
		return 0
	}
	kept := int(record.NumRows())
	c.hold(input, record, encoded)
	return kept
}

func (c *collection) rowsToWrite(input int, keep []byte) (rows []int32, none bool) {
	if c.once != nil {
		return c.once.admit(input, c.in, keep, c.retried)
	}
	return chosen(keep, c.in.Rows())
}

// encodeRecord applies the error policy to the rows that cannot be encoded. It returns the sink's
// batch of the others and their rows, or nil if there are none.
func (c *collection) encodeRecord(computed []arrow.Array, rows []int32) (arrow.RecordBatch, []int32, error) {
	encoded, err := c.encode(rows)
	if err != nil {
		return nil, nil, err
	}
	defer encoded.Release()
	if len(encoded.Rejects) > 0 {
		c.fail(encodeFailures(encoded.Rejects), nil)
	}
	if encoded.Payloads.Len() == 0 {
		return nil, nil, nil
	}
	rows = encoded.Rows
	record := c.record(encoded.Payloads, computed, rows)
	if c.plan.Batch.MaxBytes > 0 {
		record, rows = c.dropOversized(record, computed, rows)
	}
	return record, rows, nil
}

// compute evaluates VALUES and headers, reports the rows that fail, and returns the bitmap of the rest.
func (c *collection) compute(keep []byte) (columns []arrow.Array, live []byte) {
	w := c.w
	v := newEvaluation(w, keep)
	w.Env.Columns[expr.RecordOutput] = w.Out.Columns
	columns = v.columns(c.plan, c.keyEncoder)
	c.markEmptyPartitions(v)
	c.countPartitions(columns)
	c.fail(v.failures, func() (partial []arrow.Array, err error) {
		picks := make([]expr.Pick, len(v.failures))
		for i, f := range c.plan.Output().Fields() {
			for j, failure := range v.failures {
				picks[j] = expr.Pick{Array: w.Out.Columns[i], Row: int(failure.Row)}
			}
			column, err := expr.Gather(w.Alloc(), f.Type, picks)
			if err != nil {
				releaseColumns(partial)
				return nil, err
			}
			partial = append(partial, column)
		}
		return partial, nil
	})
	return columns, v.live
}

// chosen lists the rows of a bitmap of n rows. Both use nil for all rows.
func chosen(keep []byte, n int) (rows []int32, none bool) {
	if keep == nil {
		return nil, n == 0
	}
	list, all := runtime.RowsOf(keep, n)
	if all {
		return nil, n == 0
	}
	rows = make([]int32, len(list))
	for i, r := range list {
		rows[i] = int32(r)
	}
	return rows, len(rows) == 0
}

// encode returns the payloads of rows. Without a codec they are empty, and Rows is rows, even if nil.
func (c *collection) encode(rows []int32) (codec.Encoded, error) {
	n := c.in.Rows()
	if c.encoder != nil {
		columns := c.w.Out.Columns
		if c.encodesPrevious() {
			columns = append([]arrow.Array{c.in.Record.Column(0)}, columns[1:]...)
		}
		record := array.NewRecordBatch(c.plan.Codec.Schema.Arrow(), columns, int64(n))
		defer record.Release()
		return c.encoder.Encode(c.w.Alloc(), record, rows)
	}
	if rows != nil {
		n = len(rows)
	}
	offsets := memory.NewResizableBuffer(c.w.Alloc())
	defer offsets.Release()
	offsets.Resize(4 * (n + 1))
	clear(offsets.Bytes())
	data := array.NewData(arrow.BinaryTypes.Binary, n, []*memory.Buffer{nil, offsets, memory.NewBufferBytes(nil)}, nil, 0, 0)
	defer data.Release()
	return codec.Encoded{Payloads: array.NewBinaryData(data), Rows: rows}, nil
}

func encodeFailures(rejects []codec.Reject) []runtime.Failure {
	out := make([]runtime.Failure, len(rejects))
	for i, r := range rejects {
		out[i] = encodeFailure(uint32(r.Row), r.Reason.String(), r.Text)
	}
	return out
}

func encodeFailure(row uint32, class, reason string) runtime.Failure {
	return runtime.Failure{
		Row: row, Code: runtime.CodeValidation, Operation: runtime.OpEncode, Index: construct.NoIndex, Reason: reason,
		Class: class,
	}
}

// record returns the sink's batch of payloads, numbered from nextID. Payload i belongs to row rows[i]
// of the computed columns.
func (c *collection) record(payloads arrow.Array, computed []arrow.Array, rows []int32) arrow.RecordBatch {
	n := payloads.Len()
	ids := array.NewUint64Builder(c.config.Alloc)
	defer ids.Release()
	ids.Reserve(n)
	for i := range n {
		ids.UnsafeAppend(c.nextID + uint64(i))
	}
	payloads.Retain()
	columns := append(make([]arrow.Array, 0, c.schema.NumFields()), ids.NewArray(), payloads)
	defer func() { releaseColumns(columns) }()
	for _, column := range computed {
		// The column may be that of the input, which other operators read concurrently. Counting nulls
		// writes to an array, so even all its rows get an array of their own.
		own := array.NewSlice(column, 0, int64(column.Len()))
		if n < column.Len() {
			whole := own
			own = batch.TakeColumn(whole, rows, c.config.Alloc)
			whole.Release()
		}
		columns = append(columns, own)
	}
	return array.NewRecordBatch(c.schema, columns, int64(n))
}

// dropOversized fails the rows that exceed BATCH MAX SIZE on their own. It takes ownership of record
// and returns the remaining rows, or nil if there are none.
func (c *collection) dropOversized(record arrow.RecordBatch, computed []arrow.Array, rows []int32) (arrow.RecordBatch, []int32) {
	payloads := record.Column(connector.SinkPayload).(*array.Binary)
	size := func(i int) int { return payloads.ValueLen(i) + brackets }
	if p, ok := c.encoder.(packer); ok {
		var alone []byte
		size = func(i int) int {
			alone, _ = p.Pack(alone[:0], [][]byte{payloads.Value(i)})
			return len(alone)
		}
	} else if c.encoder == nil {
		size = (&offer{record: record}).size
	}
	var failures []runtime.Failure
	var fitting, sources []int32
	for i := range payloads.Len() {
		row := int32(i)
		if rows != nil {
			row = rows[i]
		}
		if bytes, limit := size(i), c.plan.Batch.MaxBytes; int64(bytes) > limit {
			reason := fmt.Sprintf("the row alone needs %d bytes, and BATCH MAX SIZE is %d", bytes, limit)
			failures = append(failures, encodeFailure(uint32(row), "larger than BATCH MAX SIZE", reason))
		} else {
			fitting, sources = append(fitting, int32(i)), append(sources, row)
		}
	}
	if failures == nil {
		return record, rows
	}
	defer record.Release()
	if c.fail(failures, nil); fitting == nil {
		return nil, nil
	}
	rest := batch.TakeColumn(payloads, fitting, c.config.Alloc)
	defer rest.Release()
	return c.record(rest, computed, sources), sources
}

// hold takes ownership of record, whose row i came from row rows[i] of the batch.
func (c *collection) hold(input int, record arrow.RecordBatch, rows []int32) {
	e, in, n := c.Emitter, c.in, int(record.NumRows())
	p := &collected{
		record: record, firstID: e.nextID, rows: n, lineage: in.Lineage, input: input,
		source: in.Record, now: c.now, low: in.Low, high: in.High, groups: in.Groups,
	}
	e.nextID += uint64(n)
	if n < in.Rows() {
		p.origin = make([]uint32, n)
		for i, r := range rows {
			p.origin[i] = uint32(r)
		}
		p.lineage = in.Lineage.Select(p.origin)
	}
	if e.encoder != nil {
		p.pack = e.plan.Batch
		p.packer, _ = e.encoder.(packer)
	}
	if c.retried != nil {
		p.retry, c.retried.held = c.retried, p
		p.pack.MaxMessages = min(p.pack.MaxMessages, 1) // one bad row would fail its container again
	} else if e.pending.keepsFailures() {
		p.layout = e.pending.layout
	}
	if len(e.held.batches) == 0 {
		e.deadline.Arm(c.l, e.plan.Flush, e.Clock, c.now)
		if e.hasConnectorFlush() {
			e.flushOnStall(c.l, 0)
		}
	}
	if e.plan.Policy.Kind != model.PolicySendTo && p.layout == nil {
		p.source = nil
		in.Record.Release() // so that wide rows with small payloads do not pile up
	}
	if e.holdAhead(c.l, p) {
		return
	}
	e.held.batches = append(e.held.batches, p)
	e.bundled = e.bundled || len(in.Groups) > 1
	e.held.bytes += batch.Piece{Record: record}.Bytes()
	joinsFlush := e.due && e.once != nil
	if joinsFlush || e.batchFull() || runtime.Tight(e.config.Alloc) || e.once.overlapFull() {
		e.flush(c.l)
	}
}
