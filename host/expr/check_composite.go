// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"strconv"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// nullElements has the functions that compute with the elements of a list, and how each turns a LIST
// into the VEC that its kernel reads.
var nullElements = map[string]func(*frame){
	"min": skipNulls, "max": skipNulls, "sum": skipNulls, "mean": skipNulls, "contains": skipNulls,
	"overlap": skipNulls, "join": skipNulls, "contains_any": skipNulls, "dot": convertList, "distance": convertList,
}

// compositeCall checks a call whose type follows from a composite argument, and reports whether it is
// one. For a function in nullElements, it converts the LISTs among args instead.
func (c *checker) compositeCall(f *Function, args []operand) (_ operand, ok bool) {
	for i, a := range args {
		if a.typ.Scalar == types.List && nullElements[f.Name] != nil {
			args[i] = c.compositeOperation(f.Name, types.VecOf(a.typ.Item()), nullElements[f.Name], a)
		}
	}
	if len(args) == 0 || !args[0].typ.IsComposite() {
		return operand{}, false
	}
	switch x := args[0]; {
	case f.Name == "member" && x.typ.Scalar == types.Struct:
		return c.member(x, args[1]), true
	case f.Name == "map_values" && x.typ.Scalar == types.Map:
		return c.compositeOperation(f.Name, types.ListOf(x.typ.Item()), concatLists, x), true
	case x.typ.IsList() && (f.Name == "first" || f.Name == "last" || f.Name == "nth" && args[1].typ.Scalar.Integer()):
		v := c.derived(x.typ.Item(), f.kernel(newSite(f.Name, x.typ.Item(), args)), args...)
		v.optional = true
		return v, true
	}
	return operand{}, false
}

func (c *checker) compositeOperation(name string, t types.Type, work func(*frame), args ...operand) operand {
	v := c.derived(t, &call{site: newSite(name, t, args), work: work}, args...)
	v.span = args[0].span
	return v
}

// member checks member(x, name) for a STRUCT.
func (c *checker) member(x, name operand) operand {
	if !name.literal || name.typ.Scalar != types.String {
		return c.report(name.span, fault.ExprConstant, "the name of a member must be a string literal",
			"only a MAP takes computed keys")
	}
	text, _ := constantText(name.node)
	i := x.typ.MemberIndex(string(text))
	if i < 0 {
		return c.report(name.span, fault.ExprType, "there is no member "+strconv.Quote(string(text)),
			"the type is "+x.typ.String())
	}
	x.optional = true
	return c.compositeOperation("member", x.typ.Members[i].Type, structMember(i), x)
}

// nullableList checks list_of(a, b).
func (c *checker) nullableList(span fault.Span, items []operand, want types.Type) operand {
	if c.list(span, types.Vec, items, want).bad { // which gives the items one type
		return bad(span)
	}
	for i := range items {
		item := &items[i]
		item.node = &nullableElement{item.node, item.typ}
		item.optional, item.constant = false, false
	}
	return c.compositeOperation("list_of", types.ListOf(items[0].typ), listOfArguments, items...)
}

// castNested checks a cast to a nested type, which can give NULL a type or change the kind of a list.
func (c *checker) castNested(x operand, to types.Type, span fault.Span, try bool) operand {
	if x.emptyVec {
		c.promote(&x, to)
	}
	switch {
	case !c.listFits(span, to):
		return bad(span)
	case x.null:
		return operand{typ: to, node: &nullOf{to.Scalar}, optional: true, constant: true}
	case !c.typed(x):
		return bad(span)
	case x.typ.Equal(to):
		return x
	case !ConvertsList(x.typ, to):
		return c.report(span, fault.ExprType, x.typ.String()+" does not convert to "+to.String(),
			"a cast can change the kind of a list, but not the types of elements or members")
	case try:
		x.optional = true
		return c.compositeOperation("TRY_CAST", to, func(f *frame) { convertListOr(f, builtin.Null) }, x)
	}
	return c.compositeOperation("conversion to VEC", to, convertList, x)
}

// ConvertsList reports whether CAST converts a list to another. The elements must have the same type,
// except that a VEC can become a LIST at any level.
func ConvertsList(from, to types.Type) bool {
	if !from.IsList() || to.Scalar != types.Vec && to.Scalar != types.List {
		return false
	}
	from, to = from.Item(), to.Item()
	return from.Equal(to) || from.Scalar != types.Array && to.Scalar == types.List && ConvertsList(from, to)
}
