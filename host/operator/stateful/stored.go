// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// All returns the rows to apply, each with its branch.
func (in *Input) All() iter.Seq2[int, keyed.Branch] {
	return func(yield func(int, keyed.Branch) bool) {
		groups, group, n := in.Batch.Groups, 0, in.Batch.Rows()
		if in.Rows != nil {
			n = len(in.Rows)
		}
		for i := range n {
			row := i
			if in.Rows != nil {
				row = int(in.Rows[i])
			}
			for groups != nil && row >= int(groups[group].End) {
				group++
			}
			if !yield(row, in.Branches[group]) {
				return
			}
		}
	}
}

// RowRange is the rows in [From, To) of an Input, which have one branch.
type RowRange struct {
	Branch   keyed.Branch
	From, To int
}

// Ranges yields the rows of All in ranges of at most limit rows.
func (in *Input) Ranges(limit int) iter.Seq[RowRange] {
	return func(yield func(RowRange) bool) {
		groups, group, rows := in.Batch.Groups, 0, in.Rows
		for from, n := 0, in.Batch.Rows(); from < n && (rows == nil || len(rows) > 0); {
			if rows != nil {
				from = int(rows[0])
			}
			to := min(from+limit, n)
			if groups != nil {
				for from >= int(groups[group].End) {
					group++
				}
				to = min(to, int(groups[group].End))
			}
			if rows != nil { // a gap ends the range
				count := 1
				for count < min(len(rows), to-from) && int(rows[count]) == from+count {
					count++
				}
				rows, to = rows[count:], from+count
			}
			if !yield(RowRange{in.Branches[group], from, to}) {
				return
			}
			from = to
		}
	}
}

// Keys holds the values of key expressions for the rows of one Input. The zero value is ready for Eval.
type Keys struct {
	rowcodec.Encoder
	Columns []arrow.Array
	// Failed has the first failure of each row whose key cannot be computed. It is usually nil, and may
	// include rows that are not to be applied.
	Failed map[int]runtime.Failure

	results expr.Results
}

// Eval computes the keys. operation names the clause in failures. The caller must call Release.
func (k *Keys) Eval(env *expr.Env, programs []*expr.Program, operation string) {
	defer k.results.Reset()
	for _, p := range programs {
		result := k.results.Eval(p, env)
		k.Columns = append(k.Columns, result.Array)
		for _, f := range runtime.FromPredicate(nil, operation, p.Reads(), result.Failed) {
			if k.Failed == nil {
				k.Failed = map[int]runtime.Failure{}
			}
			if _, earlier := k.Failed[int(f.Row)]; !earlier {
				k.Failed[int(f.Row)] = f
			}
		}
	}
	k.Reset(k.Columns)
}

// Release drops the keys.
func (k *Keys) Release() {
	for _, c := range k.Columns {
		c.Release()
	}
	clear(k.Columns)
	k.Columns, k.Failed = k.Columns[:0], nil
	k.Reset(nil)
}

// Stored is a row as an operator stores it: its low and high watermarks as little-endian integers,
// then its fields in the format of rowcodec.
type Stored []byte

// StoredHeader is the number of bytes before the fields of a Stored.
const StoredHeader = 16

// AppendStored appends a row of a batch. fields must have been reset to the batch's columns.
func AppendStored(dst Stored, fields *rowcodec.Encoder, b *batch.Batch, row int) Stored {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(b.Low[row]))
	return fields.AppendRow(binary.LittleEndian.AppendUint64(dst, uint64(b.High[row])), row)
}

// Low returns the low watermark.
func (r Stored) Low() int64 { return int64(binary.LittleEndian.Uint64(r)) }

// High returns the high watermark.
func (r Stored) High() int64 { return int64(binary.LittleEndian.Uint64(r[8:])) }

// Fields returns the encoded fields.
func (r Stored) Fields() []byte { return r[StoredHeader:] }

// ConvertRow is Spec.Convert for a value that is a row after header bytes. index selects the mapping.
func ConvertRow(dst []byte, c *model.StateConversion, index, header int, value []byte) ([]byte, error) {
	if index >= len(c.Rows) || len(value) < header {
		return nil, ErrMalformed
	}
	return c.Rows[index].Append(append(dst, value[:header]...), value[header:])
}

// A Result of an Output ends at these bounds.
const (
	outputRows  = 4096
	outputBytes = 4 << 20
)

// Output turns stored rows into Results. Each of its rows consists of one stored row per record.
type Output struct {
	routes    []int
	records   []expr.RecordID
	decoders  []*rowcodec.Decoder
	groups    []batch.Group
	branch    keyed.Branch // of the last group
	keyBytes  int          // of groups
	low, high []int64
}

// NewOutput returns an empty Output for the given routes, which are Result.Routes.
func NewOutput(routes []int, records []expr.RecordID, schemas ...*types.Schema) *Output {
	o := &Output{routes: routes, records: records}
	for _, schema := range schemas {
		o.decoders = append(o.decoders, rowcodec.NewSchemaDecoder(schema.Arrow()))
	}
	return o
}

// Add copies one row, whose watermarks span those of its parts. It sets s.Err if a part is malformed.
func (o *Output) Add(s *Step, b keyed.Branch, parts ...Stored) {
	size := 0
	for i, part := range parts {
		err := rowcodec.ErrMalformed
		if len(part) >= StoredHeader {
			_, err = o.decoders[i].Append(part.Fields())
		}
		if err != nil {
			s.Err = err
			return
		}
		size += o.decoders[i].Bytes()
	}
	low, high := parts[0].Low(), parts[0].High()
	for _, part := range parts[1:] {
		low, high = min(low, part.Low()), max(high, part.High())
	}
	if len(o.low) == 0 || b != o.branch {
		if key := s.State.Key(b); key != nil {
			o.groups = append(o.groups, batch.Group{Key: key, Hash: uint32(key.Hash)})
			o.keyBytes += len(key.Text)
		}
	}
	o.branch, o.low, o.high = b, append(o.low, low), append(o.high, high)
	if len(o.groups) > 0 {
		o.groups[len(o.groups)-1].End = uint32(len(o.low))
	}
	if s.CutResult(len(o.low), size) || len(o.low) >= outputRows || size+o.keyBytes >= outputBytes {
		o.Flush(s)
	}
}

// Flush appends the rows that were added since the last call to s.Results.
func (o *Output) Flush(s *Step) {
	if len(o.low) > 0 && s.Err == nil {
		r := Result{Rows: len(o.low), Low: slices.Clone(o.low), High: slices.Clone(o.high), Routes: o.routes}
		if len(o.groups) > 0 {
			r.Groups = slices.Clone(o.groups)
		}
		for i, d := range o.decoders {
			r.Columns[o.records[i]] = d.Finish(s.Bench.Alloc())
		}
		s.Results = append(s.Results, r)
	}
	for _, d := range o.decoders {
		d.Reset()
	}
	clear(o.groups)
	o.keyBytes = 0
	o.groups, o.low, o.high = o.groups[:0], o.low[:0], o.high[:0]
}

// Reserve advances the counter of a branch, which is the only entry of table t, by n. It returns the
// first of the n numbers.
func Reserve(state keyed.State, b keyed.Branch, t keyed.Table, n int) uint64 {
	counter, _ := state.Update(b, t, nil, 8)
	first := binary.LittleEndian.Uint64(counter)
	binary.LittleEndian.PutUint64(counter, first+uint64(n))
	return first
}
