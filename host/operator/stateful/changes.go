// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// ChangePart describes some columns of the rows of a ChangeOutput.
type ChangePart struct {
	// Record gets the columns, after those of earlier parts.
	Record expr.RecordID
	Fields []types.Field
}

// ChangeOutput turns encoded rows and their weights into Results for all routes. The weight is the last
// column of expr.RecordInput.
type ChangeOutput struct {
	parts    []ChangePart
	decoders []*rowcodec.Decoder
	routes   int

	weights, times []int64
	failures       []runtime.Failure
	groups         []batch.Group
	branch         keyed.Branch // of the last group
	keyBytes       int          // of groups
}

// NewChangeOutput returns an empty ChangeOutput.
func NewChangeOutput(plan *model.Node, parts ...ChangePart) *ChangeOutput {
	o := &ChangeOutput{parts: parts, routes: len(plan.Routes)}
	for _, part := range parts {
		var columns []arrow.DataType
		for _, f := range part.Fields {
			columns = append(columns, f.Type.Arrow())
		}
		o.decoders = append(o.decoders, rowcodec.NewDecoder(columns))
	}
	return o
}

// FailNext sends the row of the next call of Add to the error policy.
func (o *ChangeOutput) FailNext(f runtime.Failure) {
	f.Row = uint32(len(o.times))
	o.failures = append(o.failures, f)
}

// Add copies one row. It takes a row of rowcodec for each part; an empty one is null in all its columns.
// It sets s.Err if a part is malformed.
func (o *ChangeOutput) Add(s *Step, b keyed.Branch, eventTime, weight int64, parts ...[]byte) {
	size := 0
	for i, part := range parts {
		d := o.decoders[i]
		if len(part) == 0 {
			d.AppendNull()
		} else if _, err := d.Append(part); err != nil {
			s.Err = err
			return
		}
		size += d.Bytes()
	}
	if len(o.times) == 0 || b != o.branch {
		o.branch = b
		if key := s.State.Key(b); key != nil {
			o.groups = append(o.groups, batch.Group{Key: key, Hash: uint32(key.Hash)})
			o.keyBytes += len(key.Text)
		}
	}
	o.times = append(o.times, eventTime)
	o.weights = append(o.weights, weight)
	rows := len(o.times)
	if len(o.groups) > 0 {
		o.groups[len(o.groups)-1].End = uint32(rows)
	}
	if s.CutResult(rows, size) || rows >= outputRows || size+o.keyBytes >= outputBytes {
		o.Flush(s)
	}
}

// Flush appends the rows that were added since the last call to s.Results.
func (o *ChangeOutput) Flush(s *Step) {
	if len(o.times) == 0 || s.Err != nil {
		return
	}
	r := Result{Rows: len(o.times), Low: slices.Clone(o.times), High: slices.Clone(o.times)}
	if len(o.groups) > 0 {
		r.Groups = slices.Clone(o.groups)
	}
	if o.failures != nil {
		r.Failures = slices.Repeat([][]runtime.Failure{o.failures}, o.routes)
	}
	for i, part := range o.parts {
		r.Columns[part.Record] = append(r.Columns[part.Record], o.decoders[i].Finish(s.Bench.Alloc())...)
	}
	weights := array.NewInt64Builder(s.Bench.Alloc())
	defer weights.Release()
	weights.AppendValues(o.weights, nil)
	r.Columns[expr.RecordInput] = append(r.Columns[expr.RecordInput], weights.NewArray())
	s.Results = append(s.Results, r)

	clear(o.groups)
	o.groups, o.times, o.weights = o.groups[:0], o.times[:0], o.weights[:0]
	o.failures, o.keyBytes = nil, 0
}
