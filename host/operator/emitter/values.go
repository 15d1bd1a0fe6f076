// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// evaluation computes the VALUES and headers of one batch. Programs run over all its rows, but only
// a row that is still live can fail, so a filtered row never fails and the others fail at most once.
type evaluation struct {
	w        *runtime.Workbench
	live     []byte // bitmap of rows
	failures []runtime.Failure
	results  expr.Results
	// emptied has a row for each empty string that PARTITION BY has replaced by null.
	emptied []uint32
}

// newEvaluation starts with the rows of the bitmap keep, or with all rows if it is nil.
func newEvaluation(w *runtime.Workbench, keep []byte) *evaluation {
	v := &evaluation{w: w, live: slices.Clone(keep)}
	if keep == nil {
		v.live = make([]byte, bitutil.BytesForBits(int64(w.Env.Rows)))
		bitutil.SetBitsTo(v.live, 0, int64(w.Env.Rows), true)
	}
	return v
}

func (v *evaluation) isLive(row int) bool { return bitutil.BitIsSet(v.live, row) }

func (v *evaluation) fail(row int, c *model.Computed, code, class, reason string) {
	bitutil.ClearBit(v.live, row)
	v.failures = append(v.failures, runtime.Failure{
		Row: uint32(row), Code: code, Operation: c.Operation, Index: c.Index, Fields: c.Fields, Reason: reason, Class: class,
	})
}

// columns returns the VALUES columns and then the headers, with a value for every row of the batch.
// The caller releases them. Afterwards v.failures is in row order.
func (v *evaluation) columns(plan *model.Emitter, keyEncoder codec.Encoder) []arrow.Array {
	columns := make([]arrow.Array, 0, len(plan.Values)+1)
	for i := range plan.Values {
		columns = append(columns, v.column(&plan.Values[i], plan.Sink.Values[i].Type))
	}
	if keyEncoder != nil {
		columns = append(columns, v.recordKeys(plan.InputSchema.Arrow(), keyEncoder))
	}
	if plan.Partitioning != nil {
		columns = append(columns, v.directories(plan))
	}
	if len(plan.Headers) > 0 {
		columns = append(columns, v.headers(plan))
	}
	slices.SortFunc(v.failures, func(a, b runtime.Failure) int { return cmp.Compare(a.Row, b.Row) })
	return columns
}

func (v *evaluation) column(c *model.Computed, t types.Type) arrow.Array {
	env := &v.w.Env
	if c.Program == nil {
		return expr.Nulls(env.Alloc, t, env.Rows)
	}
	result := v.results.Eval(c.Program, env)
	if result.Failed != nil {
		for _, f := range result.Failed.Rows {
			if v.isLive(f.Row) {
				v.fail(f.Row, c, runtime.CodeEvaluation, f.Kind.String(), f.Kind.String()+": "+c.Label+": "+f.Text)
			}
		}
	}
	if c.Check != nil {
		texts := result.Array.(*array.String)
		for row := range env.Rows {
			if !v.isLive(row) {
				continue
			}
			if err := c.Check(texts.Value(row)); err != nil {
				v.fail(row, c, runtime.CodeValidation, c.Operation, err.Error())
			}
		}
	}
	if c.JSON != nil {
		defer result.Array.Release()
		return v.jsonTexts(c, result.Array)
	}
	return result.Array
}

// jsonTexts returns the JSON of each value of a live row, and null for the other rows.
func (v *evaluation) jsonTexts(c *model.Computed, values arrow.Array) arrow.Array {
	rows := make([]int32, 0, values.Len())
	for row := range values.Len() {
		if v.isLive(row) && values.IsValid(row) {
			rows = append(rows, int32(row))
		}
	}
	record := array.NewRecordBatch(c.JSON.Schema().Arrow(), []arrow.Array{values}, int64(values.Len()))
	defer record.Release()
	encoded, err := c.JSON.NewEncoder().Encode(v.w.Alloc(), record, rows)
	if err != nil {
		for _, row := range rows {
			v.fail(int(row), c, runtime.CodeValidation, c.Operation, c.Label+": "+err.Error())
		}
		return expr.Nulls(v.w.Alloc(), types.Of(types.String), values.Len())
	}
	defer encoded.Release()
	for _, r := range encoded.Rejects {
		v.fail(int(r.Row), c, runtime.CodeValidation, c.Operation, c.Label+": "+r.Text)
	}
	texts := array.NewStringBuilder(v.w.Alloc())
	defer texts.Release()
	for i, row := range encoded.Rows {
		object := encoded.Payloads.Value(i)
		texts.AppendNulls(int(row) - texts.Len())
		texts.BinaryBuilder.Append(object[len(`{"`+model.JSONField+`":`) : len(object)-len("}")])
	}
	texts.AppendNulls(values.Len() - texts.Len())
	return texts.NewArray()
}

// maxHeaderColumn keeps the offsets of the packed headers within an int32.
const maxHeaderColumn = 1 << 30

// headers evaluates the calls of write_header and packs the results of each live row.
func (v *evaluation) headers(plan *model.Emitter) arrow.Array {
	text := types.Of(types.String)
	names, values := make([]*array.String, len(plan.Headers)), make([]*array.String, len(plan.Headers))
	for i := range plan.Headers {
		names[i] = v.column(&plan.Headers[i].Name, text).(*array.String)
		values[i] = v.column(&plan.Headers[i].Value, text).(*array.String)
	}
	defer releaseColumns(names)
	defer releaseColumns(values)
	b := array.NewBinaryBuilder(v.w.Alloc(), arrow.BinaryTypes.Binary)
	defer b.Release()
	b.Reserve(v.w.Env.Rows)
	last := &plan.Headers[len(names)-1].Value
	var packed []byte
	for row := range v.w.Env.Rows {
		if packed = packed[:0]; !v.isLive(row) {
			b.Append(packed)
			continue
		}
		for i := range names {
			packed = descriptor.AppendHeader(packed, names[i].Value(row), values[i].Value(row))
		}
		// Replacement only lowers the totals, so most rows pass without comparing names.
		if check := plan.CheckHeaders; check != nil && check(len(names), len(packed)) != nil {
			if err := check(headerTotals(names, values, row)); err != nil {
				v.fail(row, last, runtime.CodeValidation, last.Operation, err.Error())
				packed = packed[:0]
			}
		}
		if len(packed) > maxHeaderColumn-b.DataLen() {
			v.fail(row, last, runtime.CodeValidation, last.Operation,
				"the headers of this batch exceed 1 GiB; write shorter headers")
			packed = packed[:0]
		}
		b.Append(packed)
	}
	return b.NewArray()
}

// headerTotals returns the number and size of the headers of a row that no later one replaces.
func headerTotals(names, values []*array.String, row int) (count, bytes int) {
	sizes := make(map[string]int, len(names))
	for i := range names {
		name := strings.ToLower(names[i].Value(row))
		size := len(name) + values[i].ValueLen(row)
		bytes += size - sizes[name]
		sizes[name] = size
	}
	return len(sizes), bytes
}

func releaseColumns[A arrow.Array](columns []A) {
	for _, c := range columns {
		c.Release()
	}
}
