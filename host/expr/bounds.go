// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"slices"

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
	operand, isField := left.(*reference)
	value, isConstant := right.(*constant)
	if !isField || !isConstant || value.col.kind != operand.ref.Type.Scalar {
		return bounds.Condition{}
	}
	field, ok := m(operand.ref)
	if !ok {
		return bounds.Condition{}
	}
	result := (&Program{root: value, typ: operand.ref.Type}).Eval(&Env{Rows: 1})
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
	return bounds.Condition{Range: &r}
}

// membership is a node for [NOT] IN.
type membership interface {
	// elements returns the operand and the constants, or no constants unless it is a field IN them.
	elements() (operand node, list []column)
}

func (x *memberFixed[T]) elements() (_ node, list []column) {
	if field, ok := x.a.(*reference); ok && !x.not {
		for _, v := range x.list {
			list = append(list, fixedConstant(field.ref.Type.Scalar, v))
		}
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
