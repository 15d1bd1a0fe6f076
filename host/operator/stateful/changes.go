// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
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

// ChangeOutput turns encoded rows and their weights into Results. The weight is the last
// column of expr.RecordInput.
type ChangeOutput struct {
	// Routes becomes Result.Routes.
	Routes []int

	parts    []ChangePart
	decoders []*rowcodec.Decoder
	routes   int

	weights, times []int64
	failures       []runtime.Failure
	groups         []batch.Group
	branch         keyed.Branch // of the last group
	keyBytes       int          // of groups
	inputRows      []uint32     // scratch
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
	o.selectBranch(s, b)
	o.times = append(o.times, eventTime)
	o.weights = append(o.weights, weight)
	o.endRows(s, size)
}

// AddRows is Add for rows of weight 1 that differ only in their first part. rows has that part, which must
// not be empty, and others the further parts. The caller must bound the size of the rows.
func (o *ChangeOutput) AddRows(s *Step, b keyed.Branch, eventTime int64, rows [][]byte, others ...[]byte) {
	for len(rows) > 0 && s.Err == nil {
		n := min(len(rows), outputRows-len(o.times))
		if s.routeGrowth > 0 { // the result may have to end after any row
			n = 1
		}
		s.Err = o.decoders[0].AppendRows(rows[:n])
		size := o.decoders[0].Bytes()
		for i, part := range others {
			d := o.decoders[1+i]
			s.Err = cmp.Or(s.Err, d.AppendCopies(part, n))
			size += d.Bytes()
		}
		if s.Err != nil {
			return
		}
		o.selectBranch(s, b)
		o.times = appendCopies(o.times, eventTime, n)
		o.weights = appendCopies(o.weights, 1, n)
		o.endRows(s, size)
		rows = rows[n:]
	}
}

func appendCopies(values []int64, value int64, n int) []int64 {
	for range n {
		values = append(values, value)
	}
	return values
}

// InputRow is a result of which one part is a row of the input, and the other a row of rowcodec.
type InputRow struct {
	Row               uint32
	EventTime, Weight int64
	Other             []byte
}

// AddInput is Add for many rows of one branch. It copies part 0 or 1 from the columns of an encoder.
// Any third part must have no columns. The caller must bound the size of the rows.
func (o *ChangeOutput) AddInput(s *Step, b keyed.Branch, part int, input *rowcodec.Encoder, rows []InputRow) {
	copied, other := o.decoders[part], o.decoders[1-part]
	chunk := outputRows
	if s.routeGrowth > 0 { // the result may have to end after any row
		chunk = 1
	}
	for rows := range slices.Chunk(rows, chunk) {
		o.selectBranch(s, b)
		o.inputRows = o.inputRows[:0]
		for i := range rows {
			r := &rows[i]
			if len(r.Other) == 0 {
				other.AppendNull()
			} else if _, err := other.Append(r.Other); err != nil {
				s.Err = err
				return
			}
			o.inputRows = append(o.inputRows, r.Row)
			o.times = append(o.times, r.EventTime)
			o.weights = append(o.weights, r.Weight)
		}
		if err := copied.CopyRows(input, o.inputRows); err != nil {
			s.Err = err
			return
		}
		o.endRows(s, copied.Bytes()+other.Bytes())
	}
}

// AddSelected is Add for ascending rows of an encoder, each with weight 1. They are copied to the given part.
// The other parts are the same in all rows, and parts[part] is ignored.
func (o *ChangeOutput) AddSelected(
	s *Step, b keyed.Branch, eventTime int64, part int, input *rowcodec.Encoder, rows []uint32, parts ...[]byte,
) {
	for len(rows) > 0 && s.Err == nil {
		// Take as many rows as cannot overfill the result.
		n := min(len(rows), outputRows-len(o.times))
		for n > 1 && (s.routeGrowth > 0 || input.Bytes(int(rows[0]), int(rows[n-1])+1) > outputBytes/4) {
			n /= 2
		}
		o.selectBranch(s, b)
		size := 0
		for i, d := range o.decoders {
			var err error
			if i == part {
				err = d.CopyRows(input, rows[:n])
			} else {
				err = d.AppendCopies(parts[i], n)
			}
			s.Err = cmp.Or(s.Err, err)
			size += d.Bytes()
		}
		if s.Err != nil {
			return
		}
		o.times = appendCopies(o.times, eventTime, n)
		o.weights = appendCopies(o.weights, 1, n)
		o.endRows(s, size)
		rows = rows[n:]
	}
}

// selectBranch starts a group unless the last row has the same branch.
func (o *ChangeOutput) selectBranch(s *Step, b keyed.Branch) {
	if len(o.times) == 0 || b != o.branch {
		o.startGroup(s, b)
	}
}

func (o *ChangeOutput) startGroup(s *Step, b keyed.Branch) {
	o.branch = b
	if key := s.State.Key(b); key != nil {
		o.groups = append(o.groups, batch.Group{Key: key, Hash: uint32(key.Hash)})
		o.keyBytes += len(key.Text)
	}
}

// endRows extends the last group, and flushes a full result. size is the encoded bytes of its rows.
func (o *ChangeOutput) endRows(s *Step, size int) {
	rows := len(o.times)
	if len(o.groups) > 0 {
		o.groups[len(o.groups)-1].End = uint32(rows)
	}
	large := s.CutResult(rows, size) || size+o.keyBytes >= outputBytes ||
		size >= transientResultBytes && s.Query != nil
	if large || rows >= outputRows {
		if s.Query != nil {
			s.Query.flushedBytes += size
		}
		s.hasLargeResult = s.hasLargeResult || large
		o.Flush(s)
	}
}

// Flush appends the rows that were added since the last call to s.Results.
func (o *ChangeOutput) Flush(s *Step) {
	if len(o.times) == 0 || s.Err != nil {
		return
	}
	times := slices.Clone(o.times)
	r := Result{Rows: len(times), Low: times, High: times, Routes: o.Routes}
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
