// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// An Input holds the arguments of a Set for one batch at a time. It is not safe for concurrent use.
type Input struct {
	set     *Set
	columns []column
	// operands has one element per part.
	operands []operands
	present  []uint32
	failures []Failure
	results  expr.Results
}

// operands are the arguments of one structure; b is a if it has only one.
type operands struct {
	a, b  *column
	times []int64
	// sql is set if the part's is. It reads all arguments, and decides itself what a null means.
	sql *sqlOperands
}

// column is the values of an argument.
type column struct {
	kind  types.Scalar
	array arrow.Array
	nulls bool
	// words has the values of a type other than STRING, DECIMAL or a list: integers and times extended to 64
	// bits, floats as the bits of a float64, BOOL as 0 or 1. It is a view of array or of buffer.
	words, buffer []uint64
	text          *array.String
	decimals      []decimal.Value
	scale         int
	encoder       rowcodec.Encoder
}

// Failure is a row that cannot be added.
type Failure struct {
	expr.Failure
	// Fields lists the fields that the failing argument reads.
	Fields []string
}

// NewInput returns an Input without a batch.
func (s *Set) NewInput() *Input {
	in := &Input{set: s, columns: make([]column, len(s.args)), operands: make([]operands, len(s.parts))}
	for i, p := range s.parts {
		in.operands[i] = operands{a: &in.columns[p.args[0].index], b: &in.columns[p.args[len(p.args)-1].index]}
		if p.sql != nil {
			in.operands[i].sql = &sqlOperands{Input: p.sql.NewInput(), added: p.sql.NewAccumulator(nil)}
		}
	}
	return in
}

// Load evaluates the arguments over the rows of env, whose event times are times. It returns the rows
// that must not be added, each once and in ascending order; they are valid until the next call. The
// caller calls Release when it has added the others.
func (in *Input) Load(env *expr.Env, times []int64) []Failure {
	in.failures = in.failures[:0]
	defer in.results.Reset()
	for i, a := range in.set.args {
		result := in.results.Eval(a.program, env)
		in.columns[i].load(a.typ.Scalar, result.Array)
		if result.Failed != nil {
			for _, f := range result.Failed.Rows {
				f.Text = "argument of " + a.function + ": " + f.Text
				in.failures = append(in.failures, Failure{f, a.program.Reads()})
			}
		}
	}
	for i, p := range in.set.parts {
		in.operands[i].times = times
		if p.sql != nil {
			arrays := make([]arrow.Array, len(p.args))
			for at, a := range p.args {
				arrays[at] = in.columns[a.index].array
			}
			in.operands[i].sql.Reset(arrays)
		}
		if p.finite {
			in.rejectNonFinite(p, &in.operands[i])
		}
	}
	slices.SortStableFunc(in.failures, func(a, b Failure) int { return a.Row - b.Row })
	return slices.CompactFunc(in.failures, func(a, b Failure) bool { return a.Row == b.Row })
}

func (in *Input) rejectNonFinite(p *part, o *operands) {
	const exponent = 0x7ff << 52
	for _, a := range p.args {
		if !a.typ.Scalar.Float() {
			continue
		}
		for row, w := range in.columns[a.index].words {
			if w&exponent == exponent && o.present(row) {
				f := expr.Failure{Row: row, Kind: expr.InvalidArgument, Text: p.Functions[0] + " needs a finite number"}
				in.failures = append(in.failures, Failure{f, a.program.Reads()})
			}
		}
	}
}

// Release releases the arguments.
func (in *Input) Release() {
	for i := range in.columns {
		c := &in.columns[i]
		c.array.Release()
		c.encoder.Reset(nil)
		c.array, c.words, c.text, c.decimals = nil, nil, nil, nil
	}
	for i := range in.operands {
		in.operands[i].times = nil
		if o := in.operands[i].sql; o != nil {
			o.Reset(nil)
		}
	}
}

// AddInPlace adds rows to a state of a Set that is Fixed.
func (in *Input) AddInPlace(state []byte, rows []uint32) {
	addWord(state, 0, uint64(len(rows)))
	for i, p := range in.set.parts {
		if p.fixed != nil {
			o := &in.operands[i]
			p.fixed.add(p.slot(state), o, in.complete(o, rows))
		}
	}
}

// AddRuns is AddInPlace for many states. State i starts at an offset of entries[i], and gets
// rows[bounds[i]:bounds[i+1]].
func (in *Input) AddRuns(entries [][]byte, offset int, rows, bounds []uint32) {
	for n, entry := range entries {
		addWord(entry[offset:], 0, uint64(bounds[n+1]-bounds[n]))
	}
	for i, p := range in.set.parts {
		if p.fixed == nil {
			continue
		}
		o := &in.operands[i]
		from, to, nulls := offset+p.offset, offset+p.offset+p.size, o.a.nulls || o.b.nulls
		for n, entry := range entries {
			added := rows[bounds[n]:bounds[n+1]]
			if nulls {
				added = in.complete(o, added)
			}
			p.fixed.add(entry[from:to], o, added)
		}
	}
}

// Add appends to dst the state that has the rows of state and then the given ones. dst must not
// overlap state. The result does not depend on how rows are divided among calls.
func (in *Input) Add(dst, state []byte, rows []uint32) []byte {
	at, size := len(dst), in.set.size
	dst = append(dst, state[:size]...)
	in.AddInPlace(dst[at:], rows)
	tail := state[size:]
	for i, p := range in.set.parts {
		if p.grows == nil {
			continue
		}
		var old []byte
		old, tail = p.next(state, tail)
		from, o := len(dst), &in.operands[i]
		if rows := in.complete(o, rows); len(rows) > 0 {
			dst = p.grows.add(dst, old, o, rows)
		} else {
			dst = append(dst, old...)
		}
		binary.LittleEndian.PutUint32(dst[at+p.offset:], uint32(len(dst)-from))
	}
	return dst
}

// complete returns the rows in which no operand is null.
func (in *Input) complete(o *operands, rows []uint32) []uint32 {
	if !o.a.nulls && !o.b.nulls || o.sql != nil {
		return rows
	}
	in.present = in.present[:0]
	for _, row := range rows {
		if o.present(int(row)) {
			in.present = append(in.present, row)
		}
	}
	return in.present
}

func (o *operands) present(row int) bool {
	return (!o.a.nulls || o.a.array.IsValid(row)) && (!o.b.nulls || o.b.array.IsValid(row))
}

func (c *column) load(kind types.Scalar, a arrow.Array) {
	c.kind, c.array, c.nulls = kind, a, expr.HasNulls(a)
	if a.Len() == 0 {
		return
	}
	switch a := a.(type) {
	case *array.Int64, *array.Uint64, *array.Float64, *array.Timestamp, *array.Time64:
		c.words = arrow.GetValues[uint64](a.Data(), 1)
	case *array.Int32, *array.Date32:
		widen(c, arrow.GetValues[int32](a.Data(), 1))
	case *array.Uint32:
		widen(c, a.Uint32Values())
	case *array.Int16:
		widen(c, a.Int16Values())
	case *array.Uint16:
		widen(c, a.Uint16Values())
	case *array.Int8:
		widen(c, a.Int8Values())
	case *array.Uint8:
		widen(c, a.Uint8Values())
	case *array.Float32:
		c.resize(a.Len())
		for i, v := range a.Float32Values() {
			c.words[i] = math.Float64bits(float64(v))
		}
	case *array.Boolean:
		c.resize(a.Len())
		for i := range c.words {
			c.words[i] = bit(a.Value(i))
		}
	case *array.Decimal128:
		c.decimals, c.scale = decimal.Values(a.Data()), int(a.DataType().(*arrow.Decimal128Type).Scale)
	case *array.String:
		c.text = a
	default:
		c.encoder.Reset([]arrow.Array{a})
	}
}

func (c *column) resize(n int) {
	c.buffer = slices.Grow(c.buffer[:0], n)[:n]
	c.words = c.buffer
}

func widen[T int8 | uint8 | int16 | uint16 | int32 | uint32](c *column, values []T) {
	c.resize(len(values))
	for i, v := range values {
		c.words[i] = uint64(v)
	}
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// number returns a numeric value as a float.
func (c *column) number(row uint32) float64 {
	if c.decimals != nil {
		return c.decimals[row].Float64(c.scale)
	}
	w := c.words[row]
	switch {
	case c.kind == types.F64 || c.kind == types.F32:
		return math.Float64frombits(w)
	case c.kind == types.U64:
		return float64(w)
	}
	return float64(int64(w))
}

const signBit = 1 << 63

// rank maps a word to an integer that orders as the value does. Both zeros are equal, and every NaN
// is equal to the others and above all numbers.
func rank(kind types.Scalar, w uint64) uint64 {
	switch {
	case kind == types.U64:
		return w
	case kind != types.F64 && kind != types.F32:
		return w ^ signBit
	case w&^signBit > 0x7ff<<52:
		return math.MaxUint64
	case w > signBit:
		return ^w
	}
	return w | signBit
}

// unrank is the inverse of rank for values other than NaN and -0.
func unrank(kind types.Scalar, r uint64) uint64 {
	switch {
	case kind == types.U64:
		return r
	case kind.Float() && r < signBit:
		return ^r
	}
	return r ^ signBit
}

// appendKey appends bytes that order as the scalar values of the column do.
func (c *column) appendKey(dst []byte, row uint32) []byte {
	if c.text != nil {
		return append(dst, c.text.Value(int(row))...)
	}
	if c.decimals != nil {
		return c.decimals[row].AppendKey(dst)
	}
	return binary.BigEndian.AppendUint64(dst, rank(c.kind, c.words[row]))
}

// appendValue appends a value in the encoding of rowcodec.
func (c *column) appendValue(dst []byte, row uint32) []byte {
	switch {
	case c.words != nil:
		return appendScalar(dst, c.kind, c.words[row])
	case c.decimals != nil:
		return c.decimals[row].AppendLittleEndian(dst)
	case c.text != nil:
		v := c.text.Value(int(row))
		return append(binary.AppendUvarint(dst, uint64(len(v))), v...)
	}
	at := len(dst)
	dst = c.encoder.AppendRow(dst, int(row))
	return slices.Delete(dst, at, at+1) // the null bitmap
}

// appendScalar appends a word in the encoding of rowcodec.
func appendScalar(dst []byte, kind types.Scalar, w uint64) []byte {
	size := 8
	switch kind {
	case types.Bool, types.U8, types.I8:
		size = 1
	case types.U16, types.I16:
		size = 2
	case types.U32, types.I32, types.Date:
		size = 4
	case types.F32:
		size, w = 4, uint64(math.Float32bits(float32(math.Float64frombits(w))))
	}
	return appendWord(dst, w)[:len(dst)+size]
}
