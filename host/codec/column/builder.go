// SPDX-License-Identifier: Apache-2.0

// Package column builds the Arrow columns that decoders and encoders return.
//
// Values are appended to scratch memory that is reused between groups, and copied into Arrow
// buffers once. Unlike Arrow's builders, these can drop the values of a row that is rejected midway.
package column

import (
	"errors"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// ErrTooLarge reports a column whose offsets would not fit 32 bits.
var ErrTooLarge = errors.New("a column would exceed 2 GiB")

// maxScratch is the most scratch memory, in bytes per slice, that is kept for the next group.
const maxScratch = 4 << 20

// Builder builds one column. The caller must use the Append methods that suit its type.
type Builder struct {
	// words has one entry per value: its bits, or for text, decimals and lists the end of its content.
	words []uint64
	data  []byte // the content of STRING, BYTES, DECIMAL and INTERVAL
	// An integer v is in range if uint64(v-least) <= span.
	least int64
	span  uint64
	nulls []int32 // ascending

	name   ident.Name // of the field, in a Set
	scalar types.Scalar
	arrow  arrow.DataType
	elem   *Builder
	size   int // the length of an ARRAY's outermost axis

	precision, scale int // of a DECIMAL
	members          Set // of a STRUCT
	zeroSize         int
}

// New returns an empty builder. An ARRAY with several axes is built as an array of arrays.
func New(t types.Type) *Builder {
	b := &Builder{scalar: t.Scalar, arrow: t.Arrow(), least: math.MinInt64, span: math.MaxUint64}
	switch s := t.Scalar; {
	case s == types.Struct:
		for _, m := range t.Members {
			b.members = append(b.members, New(m.Type))
		}
	case s == types.Map:
		b.elem = New(t.Entry())
		b.elem.arrow = b.arrow.(*arrow.MapType).Elem()
	case t.IsList():
		var elem types.Type
		elem, b.size = Element(t)
		b.elem = New(elem)
	case s == types.Decimal:
		b.precision, b.scale = t.Digits()
	case s.Integer() && s.Signed():
		b.least, b.span = int64(-1)<<(s.Bits()-1), uint64(math.MaxUint64)>>(64-s.Bits())
	case s.Integer():
		b.least, b.span = 0, min(uint64(math.MaxUint64)>>(64-s.Bits()), math.MaxInt64)
	}
	b.zeroSize = b.measureZero()
	return b
}

// Element returns the type of the elements of a VEC or of an ARRAY's outermost axis, and the length
// of that axis, which is 0 for a VEC.
func Element(t types.Type) (elem types.Type, size int) {
	switch len(t.Dims) {
	case 0:
		return *t.Elem, 0
	case 1:
		return *t.Elem, int(t.Dims[0])
	}
	return types.Type{Scalar: types.Array, Elem: t.Elem, Dims: t.Dims[1:]}, int(t.Dims[0])
}

// isWide reports whether each value is 16 bytes of data.
func (b *Builder) isWide() bool { return b.scalar == types.Decimal || b.scalar == types.Interval }

// Len returns the number of values.
func (b *Builder) Len() int { return len(b.words) }

// AppendInt appends an integer, or the nanoseconds of a DATETIME. It reports whether the value is
// in the column's range. If it is not, the caller must Truncate the row.
func (b *Builder) AppendInt(v int64) bool {
	b.words = append(b.words, uint64(v))
	return uint64(v-b.least) <= b.span
}

// AppendUint is AppendInt for an unsigned value.
func (b *Builder) AppendUint(v uint64) bool {
	return b.AppendInt(int64(v)) && v <= math.MaxInt64 || b.scalar == types.U64
}

// AppendFloat appends to an F64 column, or rounds the value for an F32 column.
func (b *Builder) AppendFloat(v float64) { b.words = append(b.words, math.Float64bits(v)) }

// AppendBool appends to a BOOL column.
func (b *Builder) AppendBool(v bool) {
	var bit uint64
	if v {
		bit = 1
	}
	b.words = append(b.words, bit)
}

// AppendBytes copies a value into a STRING or BYTES column. It does not validate UTF-8.
func (b *Builder) AppendBytes(v []byte) {
	b.data = append(b.data, v...)
	b.words = append(b.words, uint64(len(b.data)))
}

// AppendDecimal appends a value of the given scale, rounded to that of the column. It reports whether
// the value fits. If it does not, the caller must Truncate the row.
func (b *Builder) AppendDecimal(v decimal.Value, scale int) bool {
	v, ok := v.Rescale(scale, b.precision, b.scale)
	b.appendUnscaled(v)
	return ok
}

// ParseDecimal is AppendDecimal for text. It returns the errors of decimal.Parse.
func (b *Builder) ParseDecimal(text []byte) error {
	v, err := decimal.Parse(text, b.precision, b.scale)
	b.appendUnscaled(v)
	return err
}

func (b *Builder) appendUnscaled(v decimal.Value) {
	b.data = v.AppendLittleEndian(b.data)
	b.words = append(b.words, uint64(len(b.data)))
}

// Elem returns the builder for the elements of a list, or for the entries of a MAP, which are
// structs of a key and a value. It is nil for other types.
func (b *Builder) Elem() *Builder { return b.elem }

// EndList appends a list of the elements that were appended since the previous value. It reports
// whether an ARRAY has the declared length. If it has not, the caller must Truncate the row.
func (b *Builder) EndList() bool {
	b.words = append(b.words, uint64(b.elem.Len()))
	return b.size == 0 || b.elem.Len() == b.size*len(b.words)
}

// Members returns the builders for the members of a STRUCT.
func (b *Builder) Members() Set { return b.members }

// EndStruct appends a STRUCT, after one value has been appended to each of its members.
func (b *Builder) EndStruct() { b.words = append(b.words, 0) }

// ZeroSize returns the bytes of memory that a null or an empty value takes.
func (b *Builder) ZeroSize() int { return b.zeroSize }

// AppendNull appends a null.
func (b *Builder) AppendNull() {
	b.nulls = append(b.nulls, int32(len(b.words)))
	b.AppendZero()
}

// AppendZero appends 0, FALSE, an empty string or VEC, or an ARRAY or STRUCT of zeros.
func (b *Builder) AppendZero() {
	if b.isWide() {
		b.appendUnscaled(decimal.Value{})
		return
	}
	if b.elem == nil {
		for _, m := range b.members {
			m.AppendZero()
		}
		b.words = append(b.words, uint64(len(b.data)))
		return
	}
	for range b.size {
		b.elem.AppendZero()
	}
	b.EndList()
}

// Truncate keeps the first n values, or all if there are fewer, and drops the elements of an
// unfinished list or STRUCT.
func (b *Builder) Truncate(n int) {
	b.words = b.words[:min(n, len(b.words))]
	for len(b.nulls) > 0 && int(b.nulls[len(b.nulls)-1]) >= n {
		b.nulls = b.nulls[:len(b.nulls)-1]
	}
	if b.elem == nil && len(b.data) == 0 {
		b.members.Truncate(len(b.words))
		return
	}
	end := b.start(len(b.words))
	if b.elem != nil {
		b.elem.Truncate(end)
	} else {
		b.data = b.data[:end]
	}
}

// Finish returns the values as an array, which the caller releases, and empties the builder.
func (b *Builder) Finish(mem memory.Allocator) (arrow.Array, error) {
	defer b.reset()
	if b.tooLarge() {
		return nil, ErrTooLarge
	}
	data := b.finish(mem)
	defer data.Release()
	return array.MakeFromData(data), nil
}

func (b *Builder) tooLarge() bool {
	return max(len(b.words), len(b.data)) > math.MaxInt32 || b.elem != nil && b.elem.tooLarge() ||
		slices.ContainsFunc(b.members, (*Builder).tooLarge)
}

func (b *Builder) reset() {
	for ; b != nil; b = b.elem {
		for _, m := range b.members {
			m.reset()
		}
		b.words, b.data, b.nulls = b.words[:0], b.data[:0], b.nulls[:0]
		if 8*cap(b.words) > maxScratch || cap(b.data) > maxScratch {
			b.words, b.data, b.nulls = nil, nil, nil
		}
	}
}

func (b *Builder) finish(mem memory.Allocator) arrow.ArrayData {
	buffers := []*memory.Buffer{b.validity(mem)}
	switch b.scalar {
	case types.Array, types.Struct:
	case types.Vec, types.List, types.Map:
		buffers = append(buffers, b.offsets(mem))
	case types.String, types.Bytes:
		content := allocate(mem, len(b.data))
		copy(content.Bytes(), b.data)
		buffers = append(buffers, b.offsets(mem), content)
	default:
		buffers = append(buffers, b.values(mem))
	}
	var children []arrow.ArrayData
	if b.elem != nil {
		children = append(children, b.elem.finish(mem))
	}
	for _, m := range b.members {
		children = append(children, m.finish(mem))
	}
	data := array.NewData(b.arrow, len(b.words), buffers, children, len(b.nulls), 0)
	for _, child := range children {
		child.Release()
	}
	for _, buffer := range buffers {
		if buffer != nil {
			buffer.Release()
		}
	}
	return data
}

func allocate(mem memory.Allocator, size int) *memory.Buffer {
	buffer := memory.NewResizableBuffer(mem)
	buffer.Resize(size)
	return buffer
}

func bitmap(mem memory.Allocator, bits int) *memory.Buffer {
	buffer := allocate(mem, (bits+7)/8)
	clear(buffer.Bytes())
	return buffer
}

func (b *Builder) validity(mem memory.Allocator) *memory.Buffer {
	if len(b.nulls) == 0 {
		return nil
	}
	buffer := bitmap(mem, len(b.words))
	bits := buffer.Bytes()
	bitutil.SetBitsTo(bits, 0, int64(len(b.words)), true)
	for _, row := range b.nulls {
		bits[row>>3] &^= 1 << (row & 7)
	}
	return buffer
}

func (b *Builder) offsets(mem memory.Allocator) *memory.Buffer {
	buffer := allocate(mem, 4*(len(b.words)+1))
	offsets := arrow.GetData[uint32](buffer.Bytes())
	offsets[0] = 0
	narrow(offsets[1:], b.words)
	return buffer
}

func (b *Builder) values(mem memory.Allocator) *memory.Buffer {
	if b.scalar == types.Bool {
		buffer := bitmap(mem, len(b.words))
		bits := buffer.Bytes()
		for i, w := range b.words {
			bits[i>>3] |= byte(w) << (i & 7)
		}
		return buffer
	}
	width := b.arrow.(arrow.FixedWidthDataType).Bytes()
	buffer := allocate(mem, width*len(b.words))
	switch out := buffer.Bytes(); {
	case b.scalar == types.F32:
		floats := arrow.GetData[float32](out)
		for i, w := range b.words {
			floats[i] = float32(math.Float64frombits(w))
		}
	case b.isWide():
		copy(out, b.data)
	case width == 1:
		narrow(out, b.words)
	case width == 2:
		narrow(arrow.GetData[uint16](out), b.words)
	case width == 4:
		narrow(arrow.GetData[uint32](out), b.words)
	default:
		copy(arrow.GetData[uint64](out), b.words)
	}
	return buffer
}

func narrow[T uint8 | uint16 | uint32](to []T, from []uint64) {
	to = to[:len(from)]
	for i, w := range from {
		to[i] = T(w)
	}
}
