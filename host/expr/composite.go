// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// structMember reads a member as the only element of a list.
func structMember(index int) func(*frame) {
	return func(f *frame) {
		x := &f.args[0]
		member := f.run.input(x.src.(*array.Struct).Field(index), f.call.result, false)
		f.pickItems(&lists{items: member, konst: x.konst, width: 1}, func(_, from, _ int) int { return from })
	}
}

// mapValue finds the last entry with a key.
func mapValue(f *frame) {
	keys, key := f.run.input(f.args[0].src.(*array.Map).Keys(), stringType, false), &f.args[1]
	f.pickItems(new(f.lists(0)), func(row, from, to int) int {
		k, wanted := to-1, key.span(key.at(row))
		for k >= from && !bytes.Equal(keys.span(k), wanted) {
			k--
		}
		return k
	})
}

func mapKeys(f *frame) {
	l, keys := f.lists(0), f.args[0].src.(*array.Map).Keys()
	f.spliceLists([]arrow.ArrayData{keys.Data()}, func(_, row int) (from, to int) { return l.at(row) })
}

// pickNested is pickItems for a nested result.
func (f *frame) pickNested(l *lists, pick func(row, from, to int) int) {
	items := l.items.data()
	var spans []batch.Span
	for row := range f.out.n {
		from, to := l.at(row)
		k, source := -1, batch.NullColumn
		if from < to && f.wanted(row) {
			k = pick(row, from, to)
		}
		if from <= k && k < to {
			if size := batch.ValueBytes(items, k, k+1); size > f.limit-f.size {
				f.reject(row, builtin.NoRoom)
			} else {
				source = 0
				f.size += size
			}
		}
		spans = batch.AppendSpan(spans, source, k, k+1)
	}
	f.run.produce(f.size)
	picked := batch.Splice(f.call.result.Arrow(), []arrow.ArrayData{items}, spans, f.run.env.alloc())
	f.out = f.run.own(picked, f.call.result, f.out.konst)
}

// skipNulls removes the nulls of a LIST. Its result is only ever read by a kernel, so a LIST without
// nulls can stand for a VEC.
func skipNulls(f *frame) {
	l := f.lists(0)
	if l.items.valid == nil {
		f.out = f.args[0]
		return
	}
	f.run.Charge(f.args[0].variableBytes())
	var spans []batch.Span
	offsets := make([]int32, f.out.n+1)
	for row := range f.out.n {
		offsets[row+1] = offsets[row]
		for k, to := l.at(row); k < to; k++ {
			if bitAt(l.items.valid, k) {
				spans = batch.AppendSpan(spans, 0, k, k+1)
				offsets[row+1]++
			}
		}
	}
	f.finishLists([]arrow.ArrayData{l.items.data()}, spans, offsets)
}

var nullInList = &builtin.Defect{Text: "the list has a null element"}

func convertList(f *frame) { convertListOr(f, nullInList) }

// convertListOr copies a list to one of another kind. A null that would enter a VEC has the given defect.
func convertListOr(f *frame, defect *builtin.Defect) {
	if l := f.lists(0); l.items.valid != nil && f.call.result.Scalar == types.Vec {
		for row := range f.out.n {
			for k, to := l.at(row); k < to && f.wanted(row); k++ {
				if !bitAt(l.items.valid, k) {
					f.reject(row, defect)
				}
			}
		}
	}
	concatLists(f)
}

// nullableElement is an argument of list_of. Its nulls are only in column.src, from where they are
// copied, so that they do not make the list null.
type nullableElement struct {
	value node
	typ   types.Type
}

func (x *nullableElement) eval(r *run, sel []byte) column {
	c := r.own(r.finish(x.value.eval(r, sel), x.typ), x.typ, false)
	c.valid = nil
	return c
}
