// SPDX-License-Identifier: Apache-2.0

package filequery

import (
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// maxLineBytes is far below the size at which an operator or a sink of the view may reject a row.
const maxLineBytes = 256 << 10

// An output encodes the rows of a query as the emitter of its view would.
type output struct {
	emitter *model.Emitter
	encoder codec.Encoder
	bench   *runtime.Workbench
	now     vtime.Logical
	out     io.Writer

	// schema is that of the view. Beside the columns of the query, it starts with ast.OpField if op is not nil, and
	// ends with ast.CopyField if copyNumber is not nil. Each has the one value for all rows.
	schema         *arrow.Schema
	op, copyNumber arrow.Array
	lines          []byte
}

// newOutput fails unless the columns of the query have the types of those of the view.
func newOutput(c Config, result *types.Schema, out io.Writer) (*output, error) {
	emitter, view := c.Graph.Emitter(model.QueryOutput), c.Graph.Relay(c.View).Schema
	o := &output{
		emitter: emitter, encoder: emitter.Codec.NewEncoder(), bench: newWorkbench(), now: c.Now, out: out,
		schema: view.Arrow(),
	}
	if emitter.NonFinite {
		codec.AllowNonFinite(o.encoder)
	}
	fields := view.Fields()
	if emitter.Changes != nil {
		op := array.NewStringBuilder(memory.DefaultAllocator)
		op.Append(model.OpInsert)
		o.op, fields = op.NewArray(), fields[1:]
	}
	// The number is never printed. It is there because the printer orders tied rows by their whole lines.
	if last := len(fields) - 1; emitter.Changes != nil && fields[last].Name == ast.CopyField {
		number := array.NewInt64Builder(memory.DefaultAllocator)
		number.Append(1)
		o.copyNumber, fields = number.NewArray(), fields[:last]
	}
	if !slices.EqualFunc(fields, result.Fields(), func(a, b types.Field) bool { return a.Type.Equal(b.Type) }) {
		return nil, errNeedsView
	}
	return o, nil
}

// write writes a line for each row.
func (o *output) write(result arrow.RecordBatch) error {
	w, count := o.bench, result.NumRows()
	w.Begin(o.rowsOfView(result), nil, o.now)
	defer w.End()
	o.emitter.Construct.Run(&w.Env, &w.Out)
	if !w.Out.All {
		return errNeedsView
	}
	record := array.NewRecordBatch(o.emitter.Output().Arrow(), w.Out.Columns, count)
	encoded, err := o.encoder.Encode(memory.DefaultAllocator, record, nil)
	if err != nil {
		return err
	}
	defer encoded.Release()
	if len(encoded.Rejects) > 0 {
		return errNeedsView
	}

	o.lines = o.lines[:0]
	for row := range encoded.Payloads.Len() {
		line := encoded.Payloads.Value(row)
		if len(line) > maxLineBytes {
			return errNeedsView
		}
		o.lines = append(append(o.lines, line...), '\n')
	}
	_, err = o.out.Write(o.lines)
	return err
}

// rowsOfView returns the rows of the query with the schema of the view.
func (o *output) rowsOfView(result arrow.RecordBatch) arrow.RecordBatch {
	repeated := func(value arrow.Array) []arrow.Array {
		if value == nil {
			return nil
		}
		return []arrow.Array{batch.TakeColumn(value, make([]int32, result.NumRows()), memory.DefaultAllocator)}
	}
	columns := slices.Concat(repeated(o.op), result.Columns(), repeated(o.copyNumber))
	return array.NewRecordBatch(o.schema, columns, result.NumRows())
}
