// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// The elements of an ARRAY or VEC are never null, not even those below a null ARRAY, which hold
// arbitrary values. Any other null may also cover elements or members with arbitrary values.

// Span names the rows [From, To) of one of several columns.
type Span struct{ Column, From, To int }

// NullColumn is the Span.Column of rows that are null.
const NullColumn = -1

// AppendSpan appends the rows [from, to) of a column, extending the last span if they follow it.
func AppendSpan(spans []Span, column, from, to int) []Span {
	if from == to {
		return spans
	}
	if n := len(spans) - 1; n >= 0 && spans[n].Column == column && (spans[n].To == from || column == NullColumn) {
		spans[n].To += to - from
		return spans
	}
	return append(spans, Span{column, from, to})
}

// Splice copies spans of columns of type t, which may be any NSPL type, into a new column. The result
// must not exceed the 2 GiB that offsets can address; see ValueBytes.
func Splice(t arrow.DataType, columns []arrow.ArrayData, spans []Span, alloc memory.Allocator) arrow.Array {
	data := splice(t, columns, spans, true, alloc)
	defer data.Release()
	return array.MakeFromData(data)
}

// Nulls returns a column of n nulls. Unlike array.MakeArrayOfNull, it puts no nulls inside an ARRAY.
func Nulls(t arrow.DataType, n int, alloc memory.Allocator) arrow.Array {
	return Splice(t, nil, AppendSpan(nil, NullColumn, 0, n), alloc)
}

// SpliceItems is Splice for the elements of a list: it ignores validity, and NullColumn yields zero
// values. The caller releases the result.
func SpliceItems(t arrow.DataType, columns []arrow.ArrayData, spans []Span, alloc memory.Allocator) arrow.ArrayData {
	return splice(t, columns, spans, false, alloc)
}

func splice(t arrow.DataType, columns []arrow.ArrayData, spans []Span, nullable bool, alloc memory.Allocator) *array.Data {
	rows, nulls := 0, 0
	for _, s := range spans {
		rows += s.To - s.From
	}
	buffers := make([]*memory.Buffer, 1, 3)
	if nullable {
		buffers[0], nulls = spliceValidity(columns, spans, rows, alloc)
	}
	var children []arrow.ArrayData
	switch t := t.(type) {
	case *arrow.FixedSizeListType:
		children = append(children, spliceChild(t.ElemField(), columns, spans, int(t.Len()), alloc))
	case *arrow.StructType:
		for i := range t.NumFields() {
			children = append(children, spliceMember(t.Field(i), i, columns, spans, alloc))
		}
	case arrow.ListLikeType:
		buffers = append(buffers, spliceOffsets(columns, spans, rows, alloc))
		children = append(children, spliceChild(t.ElemField(), columns, spans, 0, alloc))
	case *arrow.StringType, *arrow.BinaryType:
		offsets := spliceOffsets(columns, spans, rows, alloc)
		size := int(arrow.GetData[int32](offsets.Bytes())[rows])
		buffers = append(buffers, offsets, spliceText(columns, spans, size, alloc))
	default:
		buffers = append(buffers, spliceFixed(columns, spans, rows, bitWidth(t), alloc))
	}
	data := array.NewData(t, rows, buffers, children, nulls, 0)
	for _, b := range buffers {
		if b != nil {
			b.Release()
		}
	}
	for _, c := range children {
		c.Release()
	}
	return data
}

func spliceValidity(columns []arrow.ArrayData, spans []Span, rows int, alloc memory.Allocator) (*memory.Buffer, int) {
	b, at := newBitmap(rows, alloc), 0
	for _, s := range spans {
		if s.Column != NullColumn {
			if c := columns[s.Column]; c.NullN() != 0 && c.Buffers()[0] != nil {
				copyBitRange(b.Bytes(), at, c.Buffers()[0].Bytes(), c.Offset()+s.From, s.To-s.From)
			} else {
				bitutil.SetBitsTo(b.Bytes(), int64(at), int64(s.To-s.From), true)
			}
		}
		at += s.To - s.From
	}
	if nulls := rows - bitutil.CountSetBits(b.Bytes(), 0, rows); nulls > 0 {
		return b, nulls
	}
	b.Release()
	return nil, 0
}

// copyBitRange copies n bits into dst, which is clear from bit at on.
func copyBitRange(dst []byte, at int, src []byte, from, n int) {
	if n >= 64 {
		bitutil.CopyBitmap(src, from, n, dst, at)
		return
	}
	for end := at + n; at < end; at, from = at+1, from+1 {
		dst[at>>3] |= src[from>>3] >> (from & 7) & 1 << (at & 7)
	}
}

// spliceChild copies the elements of spans of lists. width is the length of an ARRAY, 0 for a VEC.
func spliceChild(f arrow.Field, lists []arrow.ArrayData, spans []Span, width int, alloc memory.Allocator) arrow.ArrayData {
	children := make([]arrow.ArrayData, len(lists))
	for i, l := range lists {
		if l != nil {
			children[i] = l.Children()[0]
		}
	}
	items := make([]Span, 0, len(spans))
	for _, s := range spans {
		from, to := s.From*width, s.To*width
		if s.Column != NullColumn {
			from, to = Items(lists[s.Column], s.From, s.To)
		}
		items = AppendSpan(items, s.Column, from, to)
	}
	return splice(f.Type, children, items, f.Nullable, alloc)
}

// spliceMember copies one member of spans of structs.
func spliceMember(f arrow.Field, index int, structs []arrow.ArrayData, spans []Span, alloc memory.Allocator) arrow.ArrayData {
	members := make([]arrow.ArrayData, len(structs))
	for i, s := range structs {
		if s == nil {
			continue
		}
		members[i] = s.Children()[index]
		if s.Offset() != 0 {
			members[i] = array.NewSliceData(members[i], int64(s.Offset()), int64(s.Offset()+s.Len()))
			defer members[i].Release()
		}
	}
	return splice(f.Type, members, spans, f.Nullable, alloc)
}

// offsetsOf returns the offsets of a STRING, BYTES or VEC column that has rows.
func offsetsOf(c arrow.ArrayData) []int32 {
	return arrow.GetData[int32](c.Buffers()[1].Bytes())[c.Offset():]
}

func spliceOffsets(columns []arrow.ArrayData, spans []Span, rows int, alloc memory.Allocator) *memory.Buffer {
	b := newBuffer(4*(rows+1), alloc)
	out := arrow.GetData[int32](b.Bytes())
	out[0] = 0
	for _, s := range spans {
		base, ends := out[0], out[1:][:s.To-s.From]
		if s.Column == NullColumn {
			for i := range ends {
				ends[i] = base
			}
		} else {
			src := offsetsOf(columns[s.Column])[s.From:]
			for i := range ends {
				ends[i] = base + (src[i+1] - src[0])
			}
		}
		out = out[len(ends):]
	}
	return b
}

func spliceText(columns []arrow.ArrayData, spans []Span, size int, alloc memory.Allocator) *memory.Buffer {
	b := newBuffer(size, alloc)
	dst := b.Bytes()
	for _, s := range spans {
		if s.Column == NullColumn {
			continue
		}
		c := columns[s.Column]
		if o := offsetsOf(c); o[s.From] < o[s.To] {
			dst = dst[copy(dst, c.Buffers()[2].Bytes()[o[s.From]:o[s.To]]):]
		}
	}
	return b
}

func spliceFixed(columns []arrow.ArrayData, spans []Span, rows, bits int, alloc memory.Allocator) *memory.Buffer {
	b, at, width := newBuffer((rows*bits+7)/8, alloc), 0, bits/8
	dst := b.Bytes()
	if bits == 1 {
		clear(dst)
	}
	for _, s := range spans {
		n := s.To - s.From
		if s.Column == NullColumn {
			clear(dst[at*width:][:n*width])
		} else if c := columns[s.Column]; bits == 1 {
			copyBitRange(dst, at, c.Buffers()[1].Bytes(), c.Offset()+s.From, n)
		} else {
			copy(dst[at*width:], c.Buffers()[1].Bytes()[(c.Offset()+s.From)*width:][:n*width])
		}
		at += n
	}
	return b
}

// Items returns the rows of the child of a list column that hold the elements of its rows [from, to).
func Items(list arrow.ArrayData, from, to int) (first, end int) {
	if t, ok := list.DataType().(*arrow.FixedSizeListType); ok {
		return (list.Offset() + from) * int(t.Len()), (list.Offset() + to) * int(t.Len())
	}
	if list.Len() == 0 {
		return 0, 0 // a column without rows may have no offsets
	}
	o := offsetsOf(list)
	return int(o[from]), int(o[to])
}

// ValueBytes returns the size of the values and offsets of the rows [from, to) of a column, in time
// proportional to the size of its type. A BOOL counts as one byte, so that a bound on the size also
// bounds every offset.
func ValueBytes(c arrow.ArrayData, from, to int) int {
	if from == to {
		return 0
	}
	switch t := c.DataType(); t.ID() {
	case arrow.FIXED_SIZE_LIST:
		first, end := Items(c, from, to)
		return ValueBytes(c.Children()[0], first, end)
	case arrow.STRUCT:
		size := 0
		for _, member := range c.Children() {
			size += ValueBytes(member, c.Offset()+from, c.Offset()+to)
		}
		return size
	case arrow.LIST, arrow.MAP:
		first, end := Items(c, from, to)
		return 4*(to-from) + ValueBytes(c.Children()[0], first, end)
	case arrow.STRING, arrow.BINARY:
		o := offsetsOf(c)
		return 4*(to-from) + int(o[to]-o[from])
	default:
		return (to - from) * max(bitWidth(t)/8, 1)
	}
}

// IsNested reports whether t is the Arrow type of a list, a MAP or a STRUCT.
func IsNested(t arrow.DataType) bool { return arrow.IsNested(t.ID()) }

func gatherList(t arrow.DataType, c int, pieces []Piece, alloc memory.Allocator) arrow.Array {
	columns := make([]arrow.ArrayData, len(pieces))
	var spans []Span
	for i, p := range pieces {
		columns[i] = p.Record.Column(c).Data()
		if p.Rows == nil {
			spans = AppendSpan(spans, i, 0, p.Len())
		}
		for _, r := range p.Rows {
			spans = AppendSpan(spans, i, int(r), int(r)+1)
		}
	}
	return Splice(t, columns, spans, alloc)
}

func pickList(t arrow.DataType, from []arrow.Array, picks []Pick, alloc memory.Allocator) arrow.Array {
	columns := make([]arrow.ArrayData, len(from))
	for i, a := range from {
		columns[i] = a.Data()
	}
	spans := make([]Span, 0, len(picks))
	for _, p := range picks {
		spans = AppendSpan(spans, int(p.Piece), int(p.Row), int(p.Row)+1)
	}
	return Splice(t, columns, spans, alloc)
}

func (p Piece) listBytes(c arrow.ArrayData) (total int64) {
	if p.Rows == nil {
		return int64(ValueBytes(c, 0, c.Len()))
	}
	for _, r := range p.Rows {
		total += int64(ValueBytes(c, int(r), int(r)+1))
	}
	return total
}
