// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// lists is a view of a list argument, or of the values of a MAP.
type lists struct {
	// items holds the elements of all rows.
	items column
	konst bool
	// A VEC has offsets. The rows of an ARRAY have width elements each, beginning with row first.
	offsets      []int32
	first, width int
}

// lists returns the view of argument i, which has at least one row.
func (f *frame) lists(i int) lists {
	c, t := &f.args[i], f.call.types[i]
	data := c.src.Data()
	items := c.src.(array.ListLike).ListValues()
	if t.Scalar == types.Map {
		items = c.src.(*array.Map).Items()
	}
	l := lists{items: f.run.input(items, t.Item(), false), konst: c.konst, first: data.Offset()}
	if t.Scalar == types.Array {
		l.width = int(t.Dims[0])
	} else {
		l.offsets = arrow.GetData[int32](data.Buffers()[1].Bytes())[l.first:]
	}
	return l
}

// at returns the range of items that belongs to a row.
func (l *lists) at(row int) (from, to int) {
	if l.konst {
		row = 0
	}
	if l.offsets != nil {
		return int(l.offsets[row]), int(l.offsets[row+1])
	}
	return (l.first + row) * l.width, (l.first + row + 1) * l.width
}

// wanted reports whether a row of the result must be computed.
func (f *frame) wanted(row int) bool {
	return validAt(f.out.valid, row) && (f.out.konst || validAt(f.sel, row))
}

// integers returns a function that reads argument i, of any integer type, limited to [-1, MaxInt32].
func (f *frame) integers(i int) func(row int) int {
	c := &f.args[i]
	wide := column{fixed: f.run.mem.bytes(8 * c.n)}
	numbers[c.kind].toI64(&wide, c)
	values := loop.View[int64](wide.fixed)
	return func(row int) int {
		v := values[c.at(row)]
		if v < 0 && c.kind == types.U64 {
			return math.MaxInt32
		}
		return int(min(max(v, -1), math.MaxInt32))
	}
}

func countItems(f *frame) {
	l, out := f.lists(0), loop.View[int64](f.out.fixed)
	for row := range out {
		from, to := l.at(row)
		out[row] = int64(to - from)
	}
}

// pickItems makes the result of one item per row. pick gets a range that is not empty, and returns
// an index outside it for a null.
func (f *frame) pickItems(l *lists, pick func(row, from, to int) int) {
	if f.call.result.IsNested() {
		f.pickNested(l, pick)
		return
	}
	kind, size := f.out.kind, width(f.out.kind)
	clear(f.out.bits)
	clear(f.out.fixed)
	for row := range f.out.n {
		from, to := l.at(row)
		k := -1
		if from < to && f.wanted(row) {
			k = pick(row, from, to)
		}
		switch {
		case k < from || k >= to || !validAt(l.items.valid, k):
			f.run.blank(&f.out, row)
		case kind == types.Bool:
			f.out.bits[row>>3] |= byte(loop.Bit(bitAt(l.items.bits, k))) << (row & 7)
		case !textual(kind):
			copy(f.out.fixed[row*size:][:size], l.items.fixed[k*size:])
		case f.size+len(l.items.span(k)) > f.limit:
			f.reject(row, builtin.NoRoom)
		default:
			f.run.growText(&f.out, f.size+len(l.items.span(k)))
			f.size += copy(f.out.text[f.size:], l.items.span(k))
		}
		if textual(kind) {
			f.out.offs[row+1] = int32(f.size)
		}
	}
}

func firstItem(f *frame) { f.pickItems(new(f.lists(0)), func(_, from, _ int) int { return from }) }

func lastItem(f *frame) { f.pickItems(new(f.lists(0)), func(_, _, to int) int { return to - 1 }) }

func nthItem(f *frame) {
	index := f.integers(1)
	f.pickItems(new(f.lists(0)), func(row, from, _ int) int { return from + index(row) })
}

// extremeItem is min for the sign -1 and max for 1.
func extremeItem(sign int) kernel {
	return strict(func(f *frame) {
		l := f.lists(0)
		order := comparer(&l.items, &l.items)
		switch l.items.kind {
		case types.F32:
			order = totalOrder(loop.View[int32](l.items.fixed), math.MaxInt32)
		case types.F64:
			order = totalOrder(loop.View[int64](l.items.fixed), math.MaxInt64)
		}
		f.pickItems(&l, func(_, best, to int) int {
			for k := best + 1; k < to; k++ {
				if order(k, best) == sign {
					best = k
				}
			}
			return best
		})
	})
}

// totalOrder compares floats by IEEE 754 totalOrder. Their bits are ordered as signed integers once
// the magnitude of the negative ones is inverted.
func totalOrder[T int32 | int64](bits []T, magnitude T) func(i, j int) int {
	key := func(v T) T {
		if v < 0 {
			return v ^ magnitude
		}
		return v
	}
	return func(i, j int) int { return cmp.Compare(key(bits[i]), key(bits[j])) }
}

// comparer returns a function that compares value i of a with value j of b, as cmp.Compare does.
func comparer(a, b *column) func(i, j int) int {
	switch {
	case a.kind == types.Bool:
		return func(i, j int) int { return int(loop.Bit(bitAt(a.bits, i))) - int(loop.Bit(bitAt(b.bits, j))) }
	case textual(a.kind):
		return func(i, j int) int { return bytes.Compare(a.span(i), b.span(j)) }
	}
	return numbers[a.kind].comparer(a.fixed, b.fixed)
}

func numberComparer[T loop.Number](a, b []byte) func(i, j int) int {
	x, y := loop.View[T](a), loop.View[T](b)
	return func(i, j int) int { return cmp.Compare(x[i], y[j]) }
}

// isNaN reports whether value i of c is NaN, which a comparer finds equal to itself but `=` does not.
func isNaN(c *column, i int) bool {
	switch c.kind {
	case types.F32:
		return math.IsNaN(float64(loop.View[float32](c.fixed)[i]))
	case types.F64:
		return math.IsNaN(loop.View[float64](c.fixed)[i])
	}
	return false
}

func containsItem(f *frame) {
	l, x := f.lists(0), &f.args[1]
	order := comparer(&l.items, x)
	clear(f.out.bits)
	for row := range f.out.n {
		if !f.wanted(row) || isNaN(x, x.at(row)) {
			continue
		}
		for k, to := l.at(row); k < to; k++ {
			if order(k, x.at(row)) == 0 {
				setBit(f.out.bits, row)
				break
			}
		}
	}
}

// overlap sorts one list and searches it for the elements of the other, so that two long lists do not
// take quadratic time. A constant list is sorted once.
func overlap(f *frame) {
	a, b := f.lists(0), f.lists(1)
	if b.konst {
		a, b = b, a
	}
	within, across := comparer(&a.items, &a.items), comparer(&a.items, &b.items)
	var sorted []int
	clear(f.out.bits)
	for row := range f.out.n {
		if !f.wanted(row) {
			continue
		}
		if !a.konst || sorted == nil {
			if from, to := a.at(row); to-from > cap(sorted) {
				f.run.Charge(8 * (to - from))
				sorted = make([]int, 0, to-from)
			}
			sorted = sorted[:0]
			for k, to := a.at(row); k < to; k++ {
				sorted = append(sorted, k)
			}
			slices.SortFunc(sorted, within)
		}
		for k, to := b.at(row); k < to; k++ {
			if _, found := slices.BinarySearchFunc(sorted, k, across); found && !isNaN(&b.items, k) {
				setBit(f.out.bits, row)
				break
			}
		}
	}
}

// reduce returns the work of a function that makes a number from one or two lists of numbers.
func reduce[T, R loop.Number](fn func(a, b []T) (R, *builtin.Defect)) func(*frame) {
	return func(f *frame) {
		a, b := f.lists(0), f.lists(len(f.args)-1)
		x, y, out := loop.View[T](a.items.fixed), loop.View[T](b.items.fixed), loop.View[R](f.out.fixed)
		for row := range out {
			if out[row] = 0; !f.wanted(row) {
				continue
			}
			i, j := a.at(row)
			k, l := b.at(row)
			var defect *builtin.Defect
			if out[row], defect = fn(x[i:j], y[k:l]); defect != nil {
				f.reject(row, defect)
			}
		}
	}
}

// reduction names a function of lists of numbers.
type reduction uint8

const (
	reduceSum reduction = iota
	reduceDot
	reduceMean
	reduceDistance
	reductions
)

// kernel chooses the work by the type of the elements.
func (r reduction) kernel(s site) node {
	return &call{site: s, work: numbers[s.types[0].Leaf()].reduce[r]}
}
