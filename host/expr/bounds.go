// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// maxListRanges is the longest list of IN that gets a range for each element, instead of one for all.
const maxListRanges = 64

// FieldMapping returns the index of the source's field that a reference always equals, if there is one.
type FieldMapping func(Ref) (field int, ok bool)

// InputFields is the FieldMapping of a program that reads the source's rows as its input.
func InputFields(r Ref) (field int, ok bool) { return r.Column, r.Record == RecordInput }

// Reference returns the field that the program copies, if it does nothing else.
func (p *Program) Reference() (_ Ref, ok bool) {
	if r, ok := p.root.(*reference); ok {
		return r.ref, true
	}
	return Ref{}, false
}

// WidenedReference is like Reference, but the program may also convert the field to a wider type.
func (p *Program) WidenedReference() (_ Ref, ok bool) {
	return (&Program{root: unwidened(p.root)}).Reference()
}

// Bounds returns a condition that holds wherever the predicate p is true. It is made of the comparisons
// of fields with constants. A nil p is always true.
func (p *Program) Bounds(fields FieldMapping) bounds.Condition {
	if p == nil {
		return bounds.Condition{}
	}
	return fields.boundsOf(p.root)
}

func (m FieldMapping) boundsOf(n node) bounds.Condition {
	switch n := n.(type) {
	case *logic:
		if n.or {
			return bounds.Or(m.boundsOf(n.a), m.boundsOf(n.b))
		}
		return bounds.And(m.boundsOf(n.a), m.boundsOf(n.b))
	case *lazyLogic:
		parts := make([]bounds.Condition, len(n.args))
		for i, arg := range n.args {
			parts[i] = m.boundsOf(arg)
		}
		if n.or {
			return bounds.Or(parts...)
		}
		return bounds.And(parts...)
	case *compare:
		return bounds.And(m.comparisonBounds(n.a, n.op, n.b), m.comparisonBounds(n.b, n.op.swapped(), n.a))
	case *between:
		if !n.not {
			return bounds.And(m.comparisonBounds(n.x, opGE, n.lo), m.comparisonBounds(n.x, opLE, n.hi))
		}
	case membership:
		return m.listBounds(n)
	}
	return bounds.Condition{}
}

// comparisonBounds returns the range of `left op right` if that compares a field with a constant.
func (m FieldMapping) comparisonBounds(left node, op cmpOp, right node) bounds.Condition {
	source, isOrdinal := floatOfOrdinal(left)
	operand, isField := unwidened(source).(*reference)
	value, isConstant := right.(*constant)
	if !isField || !isConstant {
		return bounds.Condition{}
	}
	field, ok := m(operand.ref)
	if !ok {
		return bounds.Condition{}
	}
	// The ordinal of a float has the key of the float, and a widened value keeps its key.
	typ := operand.ref.Type
	if value.col.kind != typ.Scalar {
		if left == node(operand) {
			return bounds.Condition{}
		}
		typ = types.Of(value.col.kind)
	}
	result := (&Program{root: value, typ: typ}).Eval(&Env{Rows: 1})
	defer result.Array.Release()
	key := bounds.KeyOf(result.Array, 0)
	if key == nil {
		return bounds.Condition{}
	}
	r := bounds.Range{Field: field}
	switch op {
	case opNE:
		return bounds.Condition{}
	case opEQ:
		r.From, r.To = key, key.Next()
	case opLT:
		r.To = key
	case opLE:
		r.To = key.Next()
	case opGT:
		r.From = key.Next()
	case opGE:
		r.From = key
	}
	r.NaN = isOrdinal && (r.To == nil || loop.View[int64](value.col.fixed)[0] == math.MaxInt64)
	return bounds.Condition{Range: &r}
}

// floatOfOrdinal returns the argument of sql_ordinal, or n itself if it is another node.
func floatOfOrdinal(n node) (_ node, ok bool) {
	if ordinal, ok := n.(*floatOrdinal); ok {
		return ordinal.operand, true
	}
	return n, false
}

// unwidened removes the conversions that keep the bounds.Key of every value.
func unwidened(n node) node {
	switch n := n.(type) {
	case *widenedDecimal:
		return unwidened(n.a)
	case *cast:
		signed := arrow.IsSignedInteger
		integers := n.from.Integer() && n.to.Integer() && signed(n.from.Arrow().ID()) && signed(n.to.Arrow().ID())
		if (integers || n.from.Float() && n.to.Float()) && width(n.from) < width(n.to) {
			return unwidened(n.a)
		}
	}
	return n
}

// membership is a node for [NOT] IN.
type membership interface {
	// elements returns the operand and the constants, or no constants unless it is a field IN them.
	elements() (operand node, list []column)
}

func (x *memberFixed[T]) elements() (_ node, list []column) {
	field, ok := unwidened(x.a).(*reference)
	if !ok || x.not {
		return x.a, nil
	}
	kind := field.ref.Type.Scalar
	if widened, ok := x.a.(*cast); ok {
		kind = widened.to
	}
	for _, v := range x.list {
		list = append(list, fixedConstant(kind, v))
	}
	return x.a, list
}

func (x *memberText) elements() (_ node, list []column) {
	if field, ok := x.a.(*reference); ok && !x.not && field.ref.Type.Scalar == types.String {
		for _, v := range x.list {
			list = append(list, textConstant(v))
		}
	}
	return x.a, list
}

func (m FieldMapping) listBounds(n membership) bounds.Condition {
	operand, list := n.elements()
	points := make([]bounds.Condition, len(list))
	for i, value := range list {
		points[i] = m.comparisonBounds(operand, opEQ, &constant{value})
	}
	if each := bounds.Or(points...); len(each.Any) <= maxListRanges {
		return each
	}
	byKey := func(a, b bounds.Condition) int { return bytes.Compare(a.Range.From, b.Range.From) }
	all := slices.MinFunc(points, byKey)
	all.Range.To = slices.MaxFunc(points, byKey).Range.To
	return all
}
