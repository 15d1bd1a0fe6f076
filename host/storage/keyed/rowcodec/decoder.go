// SPDX-License-Identifier: Apache-2.0

package rowcodec

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/decimal"
)

var (
	// ErrMalformed means that bytes are not a row of the decoder's types.
	ErrMalformed = errors.New("a stored row does not match its schema")
	// ErrTooLarge means that a column would exceed the 2 GiB that Arrow offsets can address.
	ErrTooLarge = errors.New("the decoded rows exceed 2 GiB in one column")
)

// keepBytes is the largest buffer that a Decoder keeps between batches.
const keepBytes = 1 << 20

// A Decoder builds columns from rows that AppendRow encoded. It is not safe for concurrent use.
type Decoder struct {
	columns     []column
	rows, bytes int
	// fixedBytes is the size of a row without nulls if all columns are numbers, and otherwise 0.
	fixedBytes int
}

// column collects the values of one column, or of the elements of a list.
type column struct {
	typ     arrow.DataType
	class   class
	width   int
	length  int
	values  []byte // a BOOL takes one byte until finish
	offsets []int32
	nulls   []int32 // the rows that are null
	items   *column
	members []column
	marked  bool // as in source
	scratch []byte
	words   []int64 // scratch
}

// NewDecoder returns a decoder for rows of the given column types.
func NewDecoder(types []arrow.DataType) *Decoder {
	d := &Decoder{columns: make([]column, len(types))}
	d.fixedBytes = (len(types) + 7) / 8
	for i, t := range types {
		d.columns[i] = columnOf(t)
		d.fixedBytes += d.columns[i].width
	}
	if slices.ContainsFunc(d.columns, func(c column) bool { return c.class > float }) {
		d.fixedBytes = 0
	}
	return d
}

// NewSchemaDecoder returns a decoder for rows of a schema.
func NewSchemaDecoder(schema *arrow.Schema) *Decoder {
	types := make([]arrow.DataType, schema.NumFields())
	for i := range types {
		types[i] = schema.Field(i).Type
	}
	return NewDecoder(types)
}

func columnOf(t arrow.DataType) column {
	c := column{typ: t}
	c.class, c.width = classify(t)
	if c.class == text || c.class == vec {
		c.offsets = []int32{0}
	}
	if c.class == structure {
		for _, f := range t.(*arrow.StructType).Fields() {
			c.members = append(c.members, partColumn(f))
		}
	} else if c.class >= vec {
		c.items = new(partColumn(t.(arrow.ListLikeType).ElemField()))
	}
	return c
}

func partColumn(f arrow.Field) column {
	c := columnOf(f.Type)
	c.marked = f.Nullable
	return c
}

// Len returns the number of rows appended since the last Finish.
func (d *Decoder) Len() int { return d.rows }

// Bytes returns the encoded size of those rows. Callers use it to bound a batch.
func (d *Decoder) Bytes() int { return d.bytes }

// Append decodes the row at the start of src and returns the bytes after it. It copies what it
// keeps. After an error the decoder is as it was before the call.
func (d *Decoder) Append(src []byte) (rest []byte, err error) {
	head := (len(d.columns) + 7) / 8
	if len(src) < head {
		return nil, ErrMalformed
	}
	rest = src[head:]
	for i := range d.columns {
		switch c := &d.columns[i]; {
		case src[i/8]>>(i%8)&1 != 0:
			c.appendNull()
		case c.width == 8 && c.class <= float && len(rest) >= 8:
			*(*[8]byte)(c.extend(1)) = [8]byte(rest)
			rest = rest[8:]
		case c.width == 16 && c.class <= float && len(rest) >= 16:
			*(*[16]byte)(c.extend(1)) = [16]byte(rest)
			rest = rest[16:]
		case c.class == text && len(rest) > 0 && int(rest[0]) < min(len(rest), 0x80) && len(c.values) < keepBytes:
			end := 1 + int(rest[0])
			c.values = append(c.values, rest[1:end]...)
			c.offsets = append(c.offsets, int32(len(c.values)))
			c.length++
			rest = rest[end:]
		default:
			if rest, err = c.decode(rest, 1); err != nil {
				d.discardPartialRows()
				return nil, err
			}
		}
	}
	d.rows++
	d.bytes += len(src) - len(rest)
	return rest, nil
}

// extend appends n numbers, and returns their bytes for the caller to fill.
func (c *column) extend(n int) []byte {
	at, size := len(c.values), n*c.width
	if cap(c.values)-at < size {
		c.values = slices.Grow(c.values, size)
	}
	c.values = c.values[:at+size]
	c.length += n
	return c.values[at:]
}

// CopyRows appends rows of an encoder whose columns have the decoder's types. It is faster than
// encoding and decoding each. After an error the decoder is as it was before the call.
func (d *Decoder) CopyRows(e *Encoder, rows []uint32) error {
	size := 0
	for i := range d.columns {
		n, err := d.columns[i].copyRows(&e.columns[i], rows)
		if err != nil {
			d.discardPartialRows()
			return err
		}
		size += n
	}
	d.rows += len(rows)
	d.bytes += size
	return nil
}

// copyRows returns the encoded size of the copied values.
func (c *column) copyRows(s *source, rows []uint32) (size int, err error) {
	if c.class <= float && c.width >= 4 && s.validity == nil && len(rows) > 0 {
		dst, src := c.extend(len(rows)), s.values[s.offset*s.width:]
		switch c.width {
		case 4:
			gather(arrow.GetData[uint32](dst), arrow.GetData[uint32](src), rows)
		case 8:
			gather(arrow.GetData[uint64](dst), arrow.GetData[uint64](src), rows)
		default:
			gather(decimal.View(dst), decimal.View(src), rows)
		}
		return len(dst), nil
	}
	for _, row := range rows {
		if s.null(int(row)) {
			c.appendNull()
			continue
		}
		if c.class == text && len(c.values) < keepBytes {
			from, to := s.span(s.offset + int(row))
			c.values = append(c.values, s.values[from:to]...)
			c.offsets = append(c.offsets, int32(len(c.values)))
			c.length++
			size += (bits.Len(uint(to-from)|1)+6)/7 + to - from
			continue
		}
		c.scratch = s.appendValues(c.scratch[:0], int(row), int(row)+1)
		if _, err := c.decode(c.scratch, 1); err != nil {
			return 0, err
		}
		size += len(c.scratch)
	}
	return size, nil
}

func gather[T any](dst, src []T, rows []uint32) {
	for i, row := range rows {
		dst[i] = src[row]
	}
}

// AppendCopies appends n copies of a row, or n rows of nulls if it is empty.
func (d *Decoder) AppendCopies(row []byte, n int) error {
	if len(row) == 0 {
		for i := range d.columns {
			c := &d.columns[i]
			for at := range n {
				c.nulls = append(c.nulls, int32(c.length+at))
			}
			c.appendZeros(n)
		}
		d.rows += n
		return nil
	}
	if d.isFixed(row) {
		d.appendFixedCopies(row, n)
		return nil
	}
	for range n {
		if _, err := d.Append(row); err != nil {
			return err
		}
	}
	return nil
}

// discardPartialRows undoes a call that has failed after it appended to some columns.
func (d *Decoder) discardPartialRows() {
	for i := range d.columns {
		d.columns[i].truncate(d.rows)
	}
}

// AppendNull appends a row that is null in every column.
func (d *Decoder) AppendNull() {
	for i := range d.columns {
		d.columns[i].appendNull()
	}
	d.rows++
}

func (c *column) appendNull() {
	c.nulls = append(c.nulls, int32(c.length))
	c.appendZeros(1)
}

func (c *column) appendZeros(n int) {
	c.length += n
	switch c.class {
	case text, vec:
		for range n {
			c.offsets = append(c.offsets, c.offsets[len(c.offsets)-1])
		}
	case fixedList:
		c.items.appendZeros(n * c.width)
	case structure:
		for i := range c.members {
			c.members[i].appendZeros(n)
		}
	default:
		c.values = append(c.values, make([]byte, n*c.width)...)
	}
}

// decode appends n values. Each takes at least one byte of src, which bounds the work.
func (c *column) decode(src []byte, n int) (rest []byte, err error) {
	if n > len(src) {
		return nil, ErrMalformed
	}
	c.length += n
	switch c.class {
	case fixedList:
		return c.items.decodeParts(src, n*c.width)
	case structure:
		for range n {
			for i := range c.members {
				if src, err = c.members[i].decodeParts(src, 1); err != nil {
					return nil, err
				}
			}
		}
		return src, nil
	case text, vec:
		for range n {
			size, head := binary.Uvarint(src)
			if head <= 0 || size > uint64(len(src)-head) {
				return nil, ErrMalformed
			}
			end := int64(c.offsets[len(c.offsets)-1]) + int64(size)
			if end > math.MaxInt32 {
				return nil, ErrTooLarge
			}
			c.offsets, src = append(c.offsets, int32(end)), src[head:]
			if c.class == text {
				c.values, src = append(c.values, src[:size]...), src[size:]
			} else if src, err = c.items.decodeParts(src, int(size)); err != nil {
				return nil, err
			}
		}
		return src, nil
	}
	if n*c.width > len(src) {
		return nil, ErrMalformed
	}
	c.values = append(c.values, src[:n*c.width]...)
	return src[n*c.width:], nil
}

// decodeParts is decode for members or elements.
func (c *column) decodeParts(src []byte, n int) (rest []byte, err error) {
	if !c.marked {
		return c.decode(src, n)
	}
	return c.decodeMarked(src, n)
}

// decodeMarked appends n values, each of which starts with presentMark or is nullMark.
func (c *column) decodeMarked(src []byte, n int) (rest []byte, err error) {
	for ; n > 0 && err == nil; n-- {
		switch {
		case len(src) > 0 && src[0] == presentMark:
			src, err = c.decode(src[1:], 1)
		case len(src) > 0 && src[0] == nullMark:
			c.appendNull()
			src = src[1:]
		default:
			err = ErrMalformed
		}
	}
	return src, err
}

// truncate keeps the first n values.
func (c *column) truncate(n int) {
	c.length = n
	for len(c.nulls) > 0 && int(c.nulls[len(c.nulls)-1]) >= n {
		c.nulls = c.nulls[:len(c.nulls)-1]
	}
	switch c.class {
	case text:
		c.offsets, c.values = c.offsets[:n+1], c.values[:c.offsets[n]]
	case vec:
		c.offsets = c.offsets[:n+1]
		c.items.truncate(int(c.offsets[n]))
	case fixedList:
		c.items.truncate(n * c.width)
	case structure:
		for i := range c.members {
			c.members[i].truncate(n)
		}
	default:
		c.values = c.values[:n*c.width]
	}
}

// Finish returns the columns of the appended rows, which the caller releases, and empties the decoder.
func (d *Decoder) Finish(alloc memory.Allocator) []arrow.Array {
	out := make([]arrow.Array, len(d.columns))
	for i := range d.columns {
		data := d.columns[i].finish(alloc)
		out[i] = array.MakeFromData(data)
		data.Release()
	}
	d.Reset()
	return out
}

// Lend resets an encoder to the appended rows without copying them. They stay valid until the next call of
// another method. It returns false if a column has a null, or is neither a number nor a text.
func (d *Decoder) Lend(e *Encoder) bool {
	e.Reset(nil)
	for i := range d.columns {
		c := &d.columns[i]
		if c.class > float && c.class != text || len(c.nulls) > 0 {
			return false
		}
		e.columns = append(e.columns, source{
			class: c.class, width: c.width, values: c.values, offsets: c.offsets,
			interval: c.typ.ID() == arrow.INTERVAL_MONTH_DAY_NANO,
		})
	}
	return true
}

// Reset discards the appended rows.
func (d *Decoder) Reset() {
	for i := range d.columns {
		d.columns[i].truncate(0)
		d.columns[i].shrink()
	}
	d.rows, d.bytes = 0, 0
}

// shrink drops the large buffers of an empty column.
func (c *column) shrink() {
	if cap(c.values) > keepBytes {
		c.values = nil
	}
	if cap(c.scratch) > keepBytes {
		c.scratch = nil
	}
	if cap(c.offsets) > keepBytes/4 {
		c.offsets = []int32{0}
	}
	if c.items != nil {
		c.items.shrink()
	}
	for i := range c.members {
		c.members[i].shrink()
	}
}

func (c *column) finish(alloc memory.Allocator) *array.Data {
	buffers := make([]*memory.Buffer, 1, 3)
	if len(c.nulls) > 0 {
		buffers[0] = newBitmap(c.length, alloc)
		bitutil.SetBitsTo(buffers[0].Bytes(), 0, int64(c.length), true)
		for _, row := range c.nulls {
			bitutil.ClearBit(buffers[0].Bytes(), int(row))
		}
	}
	if c.offsets != nil {
		buffers = append(buffers, copyOf(arrow.GetBytes(c.offsets), alloc))
	}
	var children []arrow.ArrayData
	switch c.class {
	case vec, fixedList:
		children = append(children, c.items.finish(alloc))
		defer children[0].Release()
	case structure:
		children = c.finishMembers(alloc)
		defer releaseAll(children)
	case boolean:
		buffers = append(buffers, newBitmap(c.length, alloc))
		bits := buffers[1].Bytes()
		for i, v := range c.values {
			bits[i/8] |= v & 1 << (i % 8)
		}
	default:
		buffers = append(buffers, copyOf(c.values, alloc))
	}
	data := array.NewData(c.typ, c.length, buffers, children, len(c.nulls), 0)
	for _, b := range buffers {
		if b != nil {
			b.Release()
		}
	}
	return data
}

func (c *column) finishMembers(alloc memory.Allocator) (members []arrow.ArrayData) {
	for i := range c.members {
		members = append(members, c.members[i].finish(alloc))
	}
	return members
}

func releaseAll(columns []arrow.ArrayData) {
	for _, c := range columns {
		c.Release()
	}
}

func newBitmap(bits int, alloc memory.Allocator) *memory.Buffer {
	b := memory.NewResizableBuffer(alloc)
	b.Resize((bits + 7) / 8)
	clear(b.Bytes())
	return b
}

func copyOf(src []byte, alloc memory.Allocator) *memory.Buffer {
	b := memory.NewResizableBuffer(alloc)
	b.Resize(len(src))
	copy(b.Bytes(), src)
	return b
}
