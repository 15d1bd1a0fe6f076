// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// spanBytes is about the size of a batch.Span.
const spanBytes = 24

// spliceLists makes a list for each row from one range of each source, which part returns.
func (f *frame) spliceLists(sources []arrow.ArrayData, part func(source, row int) (from, to int)) {
	r, t, n := f.run, f.call.result, f.out.n
	r.Charge(n * len(sources) * spanBytes)
	spans := make([]batch.Span, 0, n*max(len(sources), 1))
	offsets := loop.View[int32](r.mem.bytes(4 * (n + 1)))
	offsets[0] = 0
	for row := range n {
		size, count := 0, 0
		for i := 0; i < len(sources) && f.wanted(row); i++ {
			from, to := part(i, row)
			size, count = size+batch.ValueBytes(sources[i], from, to), count+to-from
		}
		switch {
		case !f.wanted(row):
			r.blank(&f.out, row)
		case size > types.MaxPayload:
			f.reject(row, builtin.TooLong)
		case size > f.limit-f.size:
			f.reject(row, builtin.NoRoom)
		}
		if offsets[row+1] = offsets[row]; validAt(f.out.valid, row) {
			for i := range sources {
				from, to := part(i, row)
				spans = batch.AppendSpan(spans, i, from, to)
			}
			offsets[row+1] += int32(count)
			f.size += size
		} else if t.Scalar == types.Array {
			spans = batch.AppendSpan(spans, batch.NullColumn, 0, int(t.Dims[0]))
		}
	}
	r.produce(f.size)
	f.finishLists(sources, spans, offsets)
}

// finishLists makes the result from the spans of its elements, and the offsets of its rows among them.
func (f *frame) finishLists(sources []arrow.ArrayData, spans []batch.Span, offsets []int32) {
	r, t, n := f.run, f.call.result, f.out.n
	buffers, nulls := make([]*memory.Buffer, 1, 2), 0
	if f.out.valid != nil {
		buffers[0], nulls = r.settle(nil, f.out.valid), n-countOnes(f.out.valid, n)
	}
	if t.Scalar != types.Array {
		buffers = append(buffers, r.settle(nil, loop.Raw(offsets)))
	}
	var items arrow.ArrayData
	if t.Scalar == types.List {
		nullable := batch.Splice(t.Item().Arrow(), sources, spans, r.env.alloc())
		defer nullable.Release()
		items = nullable.Data()
	} else {
		items = batch.SpliceItems(t.Item().Arrow(), sources, spans, r.env.alloc())
		defer items.Release()
	}
	f.out = r.own(wrap(t.Arrow(), n, buffers, nulls, items), t, f.out.konst)
}

// data returns the values of c as Arrow data that borrows its memory.
func (c *column) data() arrow.ArrayData {
	buffers := []*memory.Buffer{nil, memory.NewBufferBytes(c.fixed)}
	switch {
	case c.src != nil:
		return c.src.Data()
	case c.kind == types.Decimal: // only the width of the type is used
		return array.NewData(&arrow.Decimal128Type{}, c.n, buffers, nil, 0, 0)
	case c.kind == types.Bool:
		buffers[1] = memory.NewBufferBytes(c.bits)
	case textual(c.kind):
		buffers = append(buffers[:1], memory.NewBufferBytes(loop.Raw(c.offs)), memory.NewBufferBytes(c.text))
	}
	return array.NewData(c.kind.Arrow(), c.n, buffers, nil, 0, 0)
}

// interleave is listOfArguments for an ARRAY of numbers without nulls, such as the features of a model.
// It reports whether the call is one.
func (f *frame) interleave() bool {
	r, t, n := f.run, f.call.result, f.out.n
	if t.Scalar != types.Array || !t.Item().Scalar.Numeric() || f.out.valid != nil {
		return false
	}
	kind, k := t.Item().Scalar, len(f.args)
	size := n * k * width(kind)
	if width(kind) < 4 || size > f.limit-f.size {
		return false
	}
	r.produce(size)
	values := memory.NewResizableBuffer(r.env.alloc())
	defer values.Release()
	values.Resize(size)
	if width(kind) == 4 {
		transpose(loop.View[uint32](values.Bytes()), f.args, n)
	} else {
		transpose(loop.View[uint64](values.Bytes()), f.args, n)
	}
	items := array.NewData(kind.Arrow(), n*k, []*memory.Buffer{nil, values}, nil, 0, 0)
	defer items.Release()
	f.out = r.own(wrap(t.Arrow(), n, make([]*memory.Buffer, 1), 0, items), t, f.out.konst)
	return true
}

// transpose writes the first n values of the columns to dst, row by row. It works in blocks of rows, so
// that the part of dst being written stays in the cache.
func transpose[T uint32 | uint64](dst []T, columns []column, n int) {
	const block = 128
	k := len(columns)
	for from := 0; from < n; from += block {
		to := min(from+block, n)
		for i := range columns {
			src, at := loop.View[T](columns[i].fixed), from*k+i
			if columns[i].konst {
				for ; at < to*k; at += k {
					dst[at] = src[0]
				}
				continue
			}
			for _, v := range src[from:to] {
				dst[at] = v
				at += k
			}
		}
	}
}

func listOfArguments(f *frame) {
	if f.interleave() {
		return
	}
	sources := make([]arrow.ArrayData, len(f.args))
	for i := range f.args {
		sources[i] = f.args[i].data()
	}
	f.spliceLists(sources, func(i, row int) (from, to int) {
		from = f.args[i].at(row)
		return from, from + 1
	})
}

func concatLists(f *frame) {
	views, sources := make([]lists, len(f.args)), make([]arrow.ArrayData, len(f.args))
	for i := range f.args {
		views[i] = f.lists(i)
		sources[i] = views[i].items.data()
	}
	f.spliceLists(sources, func(i, row int) (from, to int) { return views[i].at(row) })
}

func sliceList(f *frame) {
	l, start, length := f.lists(0), f.integers(1), f.integers(2)
	f.spliceLists([]arrow.ArrayData{l.items.data()}, func(_, row int) (from, to int) {
		from, to = l.at(row)
		from += min(max(start(row), 0), to-from)
		return from, from + min(max(length(row), 0), to-from)
	})
}
