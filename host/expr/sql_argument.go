// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The kernels in this file exist for queries that run once. No stored plan calls them.

func init() {
	registerSQLCheck("sql_argument", (*checker).sqlArgument)
	registerSQLCheck("sql_query_time", (*checker).sqlQueryTime)
	registerSQLCheck("sql_member", (*checker).sqlMember)
}

// SetArguments sets the values of a query's parameters for all later evaluations. Each array has one
// value. An entry may be nil if no program reads it.
func (s *Scratch) SetArguments(arguments []arrow.Array) { s.arguments = arguments }

// sqlArgument checks sql_argument(index, example), whose result has the type of the example.
func (c *checker) sqlArgument(e *ast.Call) operand {
	if len(e.Args) != 2 || c.opts.Constant {
		return c.wrongSQLCall(e)
	}
	index, ok := e.Args[0].(*ast.Literal)
	example := c.expr(e.Args[1])
	if !ok || index.Kind != ast.LiteralInt || !c.typed(example) {
		return c.wrongSQLCall(e)
	}
	return operand{node: &queryArgument{index.Int, example.typ}, typ: example.typ, optional: true}
}

type queryArgument struct {
	index uint64
	typ   types.Type
}

func (x *queryArgument) eval(r *run, sel []byte) column {
	if x.index < uint64(len(r.mem.arguments)) && r.mem.arguments[x.index] != nil {
		// A user's function can contain this call, so the type is not known to be right.
		if value := r.mem.arguments[x.index]; arrow.TypeEqual(value.DataType(), x.typ.Arrow()) {
			return r.input(value, x.typ, true)
		}
	}
	missing := r.own(Nulls(r.env.alloc(), x.typ, 1), x.typ, true)
	r.reject(&missing, sel, 0, InvalidArgument, "the query has no such parameter")
	return missing
}

// sqlQueryTime checks sql_query_time(). It is now() for a query whose Env.Now never changes, and so it is
// not volatile.
func (c *checker) sqlQueryTime(e *ast.Call) operand {
	if len(e.Args) != 0 || c.opts.Constant {
		return c.wrongSQLCall(e)
	}
	t := types.Of(types.Datetime)
	return operand{node: newNow(newSQLSite(e, t, nil)), typ: t}
}

// sqlMember checks sql_member(x, list), which is `x = ANY (list)` for a list that is the same in all rows.
func (c *checker) sqlMember(e *ast.Call) operand {
	args := c.exprs(e.Args)
	if !c.all(args...) {
		return bad(e.Where())
	}
	if len(args) != 2 || !args[0].typ.IsScalar() || !args[1].typ.IsList() || !args[1].typ.Item().Equal(args[0].typ) {
		return c.wrongSQLCall(e)
	}
	v := c.derived(types.Of(types.Bool), &listMember{args[0].node, args[1].node, args[0].typ}, args...)
	v.optional = true
	return v
}

// ListSets keeps the hash sets of `x = ANY (list)` for the batches of one query, whose arguments and
// time must not change. The zero value is empty. It is not safe for concurrent use.
type ListSets struct {
	byCall map[*listMember]*listSet
}

// KeepListSets makes later evaluations hash a long list only once, instead of once for each batch.
func (s *Scratch) KeepListSets(sets *ListSets) { s.listSets = sets }

// minKeptListSet is the length from which keeping a set is worth a copy of its list.
const minKeptListSet = 256

// listSet has the elements of a list that is not empty.
type listSet struct {
	Index
	hasNull bool
}

// listMember tests whether values are in a list. A null list counts as empty.
type listMember struct {
	value, list node
	item        types.Type
}

// set returns the elements of the list, or nil if it has none or no row is selected.
func (x *listMember) set(r *run, sel []byte) *listSet {
	kept := r.mem.listSets
	if kept != nil && kept.byCall[x] != nil {
		return kept.byCall[x]
	}
	list, first := x.list.eval(r, sel), 0
	for first < r.n && !validAt(sel, first) {
		first++
	}
	if first == r.n || !validAt(list.valid, list.at(first)) {
		return nil
	}
	lists := list.src.(array.ListLike)
	from, to := lists.ValueOffsets(list.at(first))
	if from == to {
		return nil
	}
	if kept == nil || to-from < minKeptListSet {
		return x.hash(r, lists.ListValues(), int(from), int(to))
	}

	// A set that outlives the evaluation must not refer to its memory.
	values, span := lists.ListValues(), batch.AppendSpan(nil, 0, int(from), int(to))
	values = batch.Splice(values.DataType(), []arrow.ArrayData{values.Data()}, span, memory.DefaultAllocator)
	if kept.byCall == nil {
		kept.byCall = make(map[*listMember]*listSet)
	}
	kept.byCall[x] = x.hash(&run{mem: NewScratch()}, values, 0, values.Len())
	return kept.byCall[x]
}

// hash returns the set of the values [from, to), in the memory of r.
func (x *listMember) hash(r *run, values arrow.Array, from, to int) *listSet {
	set := &listSet{Index: Index{keys: r.input(values, x.item, false)}}
	set.slots = loop.View[uint32](r.mem.bytes(8 << bits.Len(uint(to-from))))
	clear(set.slots)
	for i := from; i < to; i++ {
		if validAt(set.keys.valid, i) {
			*set.slot(&set.keys, i) = uint32(i) + 1
		} else {
			set.hasNull = true
		}
	}
	return set
}

func (x *listMember) eval(r *run, sel []byte) column {
	value, set := x.value.eval(r, sel), x.set(r, sel)
	if set == nil {
		return r.boolColumn(false)
	}
	out := column{kind: types.Bool, n: value.n, konst: value.konst, ownValid: true}
	out.bits, out.valid = r.mem.zeros(value.n), r.mem.zeros(value.n)
	for row := range value.n {
		switch {
		case !validAt(value.valid, row):
		case *set.slot(&value, row) != 0:
			setBit(out.bits, row)
			setBit(out.valid, row)
		case !set.hasNull:
			setBit(out.valid, row)
		}
	}
	return out
}
