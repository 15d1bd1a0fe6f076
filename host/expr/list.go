// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/signature"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A nested column is always an Arrow array, in src. Those that an evaluation makes belong to it until it ends.

// own views an array that was made for this evaluation.
func (r *run) own(a arrow.Array, t types.Type, konst bool) column {
	r.owned = append(r.owned, a)
	return r.input(a, t, konst)
}

// loadLists reads lists of texts, beginning at a row.
func loadLists(dst []builtin.Texts, c *column, from int) {
	lists := c.src.(array.ListLike)
	all := builtin.Texts{Offsets: []int32{0}}
	if items := lists.ListValues().(*array.String); items.Len() > 0 {
		all.Offsets = items.ValueOffsets()
		if data := items.Data().Buffers()[2]; data != nil {
			all.Data = data.Bytes()
		}
	}
	for i := range dst {
		first, end := lists.ValueOffsets(from + i)
		dst[i] = builtin.Texts{Offsets: all.Offsets[first : end+1], Data: all.Data}
	}
}

// writeLists makes a VEC of texts for each row: write adds the items of row i to the Row. An item weighs its offset too.
func (f *frame) writeLists(write func(row *builtin.Row, i int)) {
	r, t, row := f.run, f.call.result, f.row()
	lists := array.NewBuilder(cleared{r.env.alloc()}, t.Arrow()).(array.ListLikeBuilder)
	defer lists.Release()
	items := lists.ValueBuilder().(*array.StringBuilder).BinaryBuilder
	for i := range f.out.n {
		row.Text, row.Ends, row.Room, row.Defect = row.Text[:0], row.Ends[:0], r.textLimit(), nil
		live := validAt(f.out.valid, i) && (f.out.konst || validAt(f.sel, i))
		if live {
			write(row, i)
			if live = row.Fits(4 * len(row.Ends)); !live {
				f.reject(i, row.Defect)
			}
		}
		lists.Append(live)
		if live {
			r.produce(len(row.Text) + 4*len(row.Ends))
			items.ReserveData(len(row.Text))
			from := 0
			for _, end := range row.Ends {
				if end == builtin.NullItem {
					items.AppendNull()
					continue
				}
				items.Append(row.Text[from:end])
				from = end
			}
		}
	}
	f.out = r.own(lists.NewArray(), t, f.out.konst)
}

// list2 is the kernel of a function that makes a list of texts from two texts.
func list2(fn func(r *builtin.Row, a, b []byte)) kernel {
	return strict(func(f *frame) {
		a, b := f.args[0].texts(), f.args[1].texts()
		f.writeLists(func(row *builtin.Row, i int) { fn(row, a.At(i), b.At(i)) })
	})
}

// firstList gives each row the first of its lists that is not null.
func (r *run) firstList(t types.Type, sel []byte, columns ...column) column {
	return r.chooseNested(t, sel, columns, func(row int) int {
		return slices.IndexFunc(columns, func(c column) bool { return validAt(c.valid, c.at(row)) })
	})
}

// blendNested is blend for a nested type.
func (r *run) blendNested(t types.Type, arms []arm, sel []byte) column {
	columns := make([]column, len(arms))
	for i := range arms {
		columns[i] = arms[i].col
	}
	return r.chooseNested(t, sel, columns, func(row int) int {
		return slices.IndexFunc(arms, func(a arm) bool { return bitAt(a.sel, row) && validAt(a.col.valid, a.col.at(row)) })
	})
}

// chooseNested takes each row from the column whose index choose returns, or null for -1.
func (r *run) chooseNested(t types.Type, sel []byte, columns []column, choose func(row int) int) column {
	from := make([]arrow.ArrayData, len(columns))
	var spans []batch.Span
	room := r.textLimit()
	r.Charge(r.n * t.FixedBytes()) // nulls take this much too
	for row := range r.n {
		i := choose(row)
		if i < 0 || !validAt(sel, row) {
			spans = batch.AppendSpan(spans, batch.NullColumn, 0, 1)
			continue
		}
		at := columns[i].at(row)
		from[i] = columns[i].src.Data()
		size := batch.ValueBytes(from[i], at, at+1)
		if size > room {
			r.fail(row, noRoom, builtin.NoRoom.Text)
			i, size = batch.NullColumn, 0
		}
		room -= size
		r.produce(size)
		spans = batch.AppendSpan(spans, i, at, at+1)
	}
	return r.own(batch.Splice(t.Arrow(), from, spans, r.env.alloc()), t, false)
}

// ConversionHint says how a value of one type becomes one of another; empty if there is no way.
func ConversionHint(from, to types.Type) string {
	switch {
	case from.Scalar == types.String && to.Scalar == types.Bytes:
		return "write bytes_from_utf8(...), hex_decode(...) or base64_decode(...)"
	case from.Scalar == types.Bytes && to.Scalar == types.String:
		return "write bytes_to_utf8(...), hex_encode(...) or base64_encode(...)"
	case from.Scalar == types.Bytes || to.Scalar == types.Bytes:
		return ""
	case from.Scalar == types.Decimal && to.Scalar == types.Decimal && from.Scale > to.Scale:
		return "a decimal is not rounded implicitly: write `CAST(... AS " + to.String() + ")`"
	case from.IsScalar() && to.IsScalar():
		return "types are not converted implicitly: write `... AS " + to.String() + "`"
	case from.Scalar == types.Array && to.Scalar == types.Vec:
		return "ARRAY and VEC are different types: write vec(a, b) in place of [a, b], or slice(list, 0, count(list))"
	case from.Scalar == types.Vec && to.Scalar == types.Array:
		return "ARRAY and VEC are different types: build an ARRAY from its elements, as in [nth(list, 0), nth(list, 1)]"
	case ConvertsList(from, to):
		return "write `CAST(... AS " + to.String() + ")`"
	case signature.IsTextList(from) && to.Scalar == types.String:
		return "write `join(..., ', ')` for the list as text"
	default:
		return ""
	}
}
