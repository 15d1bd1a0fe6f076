// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/expr/signature"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// list checks [a, b], array(a, b) or vec(a, b). shape is types.Array or types.Vec.
func (c *checker) list(span fault.Span, shape types.Scalar, items []operand, want types.Type) operand {
	if len(items) == 0 { // vec() has no type until promote gives it one
		return operand{typ: types.VecOf(stringType), span: span, literal: true, constant: true, emptyVec: true}
	}
	if want.IsList() {
		want = want.Item()
	}
	if c.unifyAll(items, want); !c.all(items...) {
		return bad(span)
	}
	for _, item := range items[1:] {
		if !item.typ.Equal(items[0].typ) {
			return c.report(item.span, fault.ExprType, "all elements of a list must have the same type, not "+
				items[0].typ.String()+" and "+item.typ.String(), mismatchHint(items[0], item))
		}
	}
	v := c.listOf(shape, items[0].typ, items)
	if !c.listFits(span, v.typ) {
		return bad(span)
	}
	return v
}

// listOf returns the list of items, which have the type item.
func (c *checker) listOf(shape types.Scalar, item types.Type, items []operand) operand {
	name, typ := "vec", types.VecOf(item)
	if shape == types.Array {
		name, typ = "list", types.ArrayOf(item, uint32(len(items)))
	}
	v := c.derived(typ, &call{site: newSite(name, typ, items), work: listOfArguments}, items...)
	v.items, v.literal = items, !slices.ContainsFunc(items, func(o operand) bool { return !o.literal })
	return v
}

// promoteList converts the elements of a list of literals. An ARRAY never becomes a VEC.
func (c *checker) promoteList(o *operand, item types.Type) {
	items := slices.Clone(o.items)
	for i := range items {
		if c.promote(&items[i], item); !items[i].typ.Equal(item) {
			return
		}
	}
	span := o.span
	*o = c.listOf(o.typ.Scalar, item, items)
	o.span = span
}

// listFits applies the limits of declared types to a computed one.
func (c *checker) listFits(span fault.Span, t types.Type) bool {
	switch {
	case t.Depth() > types.MaxDepth:
		c.report(span, fault.ExprType, "lists are nested more than "+strconv.Itoa(types.MaxDepth)+" levels deep", "")
	case t.FixedBytes() > types.MaxArrayBytes:
		c.report(span, fault.ExprType, "the ARRAY would take more than 16 MiB in every row", "use a VEC")
	default:
		return true
	}
	return false
}

// promoteItems converts literals to the element type of the lists that they are passed with.
func (c *checker) promoteItems(f *Function, args []operand) {
	if len(args) < 2 || !f.At(1).Item && !f.At(1).SameItems || !args[0].typ.IsList() {
		return
	}
	if f.At(1).SameItems {
		c.unifyAll(args, types.Type{})
		return
	}
	if !args[1].typ.IsScalar() {
		return
	}
	if item := args[0].typ.Item(); item.Scalar == types.Decimal {
		c.promoteForEquality(&args[1], item)
		return
	}
	// The element converts like a list that contains it.
	x := c.listOf(types.Vec, args[1].typ, args[1:2:2])
	c.unify(&args[0], &x)
	args[1] = x.items[0]
}

// sameItems checks that an argument is an element of the list first, or a list of such elements.
func (c *checker) sameItems(f *Function, p signature.Parameter, first, a operand) {
	want, have := first.typ.Item(), a.typ
	if p.SameItems {
		have = have.Item()
	}
	if !have.Equal(want) {
		c.report(a.span, fault.ExprType, f.Name+" needs elements of one type, not "+want.String()+" and "+have.String(),
			"types are not converted implicitly")
	}
}

// resultOf returns the type of a call whose arguments have been checked.
func resultOf(f *Function, args []operand) types.Type {
	switch {
	case f.Result.Scalar != types.Invalid:
		return f.Result
	case f.Derived == signature.Item:
		return args[0].typ.Item()
	case f.Derived == "":
		return args[0].typ
	case slices.ContainsFunc(args, func(o operand) bool { return o.typ.Scalar == types.List }):
		return types.ListOf(args[0].typ.Item())
	case f.Derived == signature.Vec || slices.ContainsFunc(args, func(o operand) bool { return o.typ.Scalar == types.Vec }):
		return types.VecOf(args[0].typ.Item())
	}
	length := uint64(0)
	for _, a := range args {
		length += uint64(a.typ.Dims[0])
	}
	return types.ArrayOf(args[0].typ.Item(), uint32(min(length, math.MaxInt32)))
}
