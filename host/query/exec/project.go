// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

const (
	// portionDivisor makes the portions of a query smaller than those of an operator.
	portionDivisor = 16
	// resultCopies is how often a computed value can be in memory: in its column, a sort key and JSON.
	resultCopies = 6
	// minMeanSpan is the number of adjacent rows from which it is faster to copy them together.
	minMeanSpan = 16
)

// A projection filters rows and computes their values. If the values are much larger than the input, it divides a
// batch into portions.
type projection struct {
	run   *run
	stage *sqlapi.Stage
	input cursor
	// growth is the sum over all programs.
	growth expr.Growth
	// readFields caches valuesRead. It is nil until a filter has left out a row.
	readFields []bool

	// rest is nil, or a batch whose rows are done up to from.
	rest arrow.RecordBatch
	from int
	// bufferBytes is reserved for the last batch, and largeBytes for what that has beyond decodedBytes. Only
	// the latter counts toward the limit of the query.
	bufferBytes, largeBytes int64
}

func (r *run) newProjection(stage *sqlapi.Stage) *projection {
	p := &projection{run: r, stage: stage, input: r.open(stage.Inputs[0])}
	for _, value := range stage.Values {
		if value.Program != nil {
			g := value.Program.Growth()
			p.growth.Work += max(g.Work, g.Result, 8.0/expr.RowFloor)
			p.growth.Result += g.Result
		}
	}
	if stage.Where != nil {
		p.growth.Work += stage.Where.Program.Growth().Work
	}
	if p.growth.Result > 0 {
		p.growth.Work += r.argumentGrowth()
	}
	return p
}

// argumentGrowth returns the size of the longest text among the arguments, in the unit of expr.Growth. A
// program may copy it to each row.
func (r *run) argumentGrowth() float64 {
	longest := 0
	for _, argument := range r.arguments {
		if text, ok := argument.(array.BinaryLike); ok {
			longest = max(longest, text.ValueLen(0))
		}
	}
	return float64(longest) / expr.RowFloor
}

func (p *projection) next() (arrow.RecordBatch, error) {
	for {
		rows, err := p.run.pull(cursorFunc(p.nextPortion))
		if rows == nil {
			return nil, cmp.Or(err, p.reserve(0, 0))
		}
		rows, err = p.filter(rows)
		if err != nil {
			return nil, err
		}
		if rows != nil {
			return p.compute(rows)
		}
	}
}

func (p *projection) nextPortion() (_ arrow.RecordBatch, err error) {
	if p.rest == nil {
		p.from = 0
		p.rest, err = p.run.pull(p.input)
		if p.rest == nil {
			return nil, err
		}
	}
	count := int(p.rest.NumRows())
	to := runtime.PortionEnd(p.rest, p.from, count, portionDivisor*p.growth.Work)
	if p.run.plan.hasEffects {
		to = p.from + 1
	}
	rows := sliceRows(p.rest, p.from, to)
	p.from = to
	if to == count {
		p.rest = nil
	}
	return rows, nil
}

func (p *projection) env(rows arrow.RecordBatch) *expr.Env {
	bench := p.run.bench()
	bench.BeginRows(int(rows.NumRows()), nil, p.run.now)
	bench.Env.Columns[expr.RecordInput] = rows.Columns()
	return &bench.Env
}

// filter returns the rows that satisfy the condition, or nil if there are none.
func (p *projection) filter(rows arrow.RecordBatch) (arrow.RecordBatch, error) {
	where := p.stage.Where
	if where == nil {
		return rows, nil
	}
	mask, failed := where.Program.EvalMask(p.env(rows), nil)
	if failed.Len() > 0 {
		return nil, p.run.valueError(where, failed)
	}
	selected, all := runtime.RowsOf(mask, int(rows.NumRows()))
	switch {
	case all:
		return rows, nil
	case len(selected) == 0:
		return nil, nil
	}
	return p.takeSelected(rows, arrow.GetData[int32](arrow.GetBytes(selected))), nil
}

// takeSelected returns some ascending rows. A column that only the condition reads is not copied, and has other values.
func (p *projection) takeSelected(rows arrow.RecordBatch, selected []int32) arrow.RecordBatch {
	var spans []batch.Span // stays nil unless few rows are left out
	if omitted := int(rows.NumRows()) - len(selected); omitted*minMeanSpan <= len(selected) {
		spans = make([]batch.Span, 0, omitted+1)
		for _, row := range selected {
			spans = batch.AppendSpan(spans, 0, int(row), int(row)+1)
		}
	}
	columns := make([]arrow.Array, rows.NumCols())
	for i, column := range rows.Columns() {
		switch {
		case !p.valuesRead(i):
			columns[i] = array.NewSlice(column, 0, int64(len(selected)))
		case spans != nil:
			columns[i] = batch.Splice(column.DataType(), []arrow.ArrayData{column.Data()}, spans, memory.DefaultAllocator)
		default:
			columns[i] = batch.TakeColumn(column, selected, memory.DefaultAllocator)
		}
	}
	return array.NewRecordBatch(rows.Schema(), columns, int64(len(selected)))
}

// valuesRead reports whether a value of the stage reads an input field.
func (p *projection) valuesRead(field int) bool {
	if p.readFields == nil {
		for i, f := range p.stage.Inputs[0].Schema.Fields() {
			path := expr.Ref{Record: expr.RecordInput, Field: f.Name}.Path()
			p.readFields = append(p.readFields, slices.ContainsFunc(p.stage.Values, func(v *sqlapi.Value) bool {
				return v.Program == nil && v.Field == i || v.Program != nil && slices.Contains(v.Program.Reads(), path)
			}))
		}
	}
	return p.readFields[field]
}

func (p *projection) compute(rows arrow.RecordBatch) (arrow.RecordBatch, error) {
	r := p.run
	var replyBytes int64
	if r.forReply {
		replyBytes = int64(max(p.workingBytes(rows)-decodedBytes, 0))
		if err := p.reserve(0, replyBytes); err != nil {
			return nil, err
		}
	}
	var results expr.Results
	var variableBytes, computedBytes int64
	columns := make([]arrow.Array, len(p.stage.Values))
	for i, value := range p.stage.Values {
		if value.Program == nil {
			columns[i] = rows.Column(value.Field)
			continue
		}
		result := results.Eval(value.Program, p.env(rows))
		if result.Failed.Len() > 0 {
			return nil, r.valueError(value, result.Failed)
		}
		columns[i] = result.Array
		variableBytes += int64(expr.VariableBytes(result.Array, 0, result.Array.Len()))
		computedBytes += int64(batch.ValueBytes(result.Array.Data(), 0, result.Array.Len()))
	}

	if err := p.reserve(max(variableBytes-decodedBytes, 0), max(computedBytes, replyBytes)); err != nil {
		return nil, err
	}
	return array.NewRecordBatch(p.stage.Schema.Arrow(), columns, rows.NumRows()), nil
}

// reserve accounts for the current batch, which stays in memory while a client stalls. largeBytes is the part of
// totalBytes that counts toward the limit of the query.
func (p *projection) reserve(largeBytes, totalBytes int64) error {
	bufferBytes := max(totalBytes-largeBytes, 0)
	growth := largeBytes + bufferBytes - p.largeBytes - p.bufferBytes
	p.run.buffered += bufferBytes - p.bufferBytes
	p.largeBytes, p.bufferBytes = largeBytes, bufferBytes
	return p.run.reserve(growth)
}

// workingBytes estimates the memory that the values for some rows take until they are part of a reply.
func (p *projection) workingBytes(rows arrow.RecordBatch) int {
	if p.growth.Result == 0 { // all computed values have a fixed size
		return 0
	}
	count, longest := int(rows.NumRows()), 0
	for _, c := range rows.Columns() {
		longest = max(longest, expr.VariableBytes(c, 0, count))
	}
	limit := longest + expr.LimitsFor(heap.Limit()).Enlargement
	estimate := int(min(p.growth.Work*float64(longest+count*expr.RowFloor), float64(limit)))
	return estimate + resultCopies*estimate/count // the rows are converted one by one
}
