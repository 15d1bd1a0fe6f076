// SPDX-License-Identifier: Apache-2.0

package types

import "math"

const (
	// MaxDepth is the deepest nesting of a type. Each axis of an ARRAY is one level.
	MaxDepth = 8
	// MaxArrayBytes bounds the memory that the ARRAY fields of a row take even when they are null.
	MaxArrayBytes = 16 << 20
)

// VecOf returns VEC<item>.
func VecOf(item Type) Type { return Type{Scalar: Vec, Elem: &item} }

// ArrayOf returns the ARRAY of item with the given axes. An ARRAY of ARRAYs is one ARRAY with the
// axes of both, so that each Arrow type has a single spelling.
func ArrayOf(item Type, dims ...uint32) Type {
	if item.Scalar == Array {
		return Type{Scalar: Array, Elem: item.Elem, Dims: append(dims[:len(dims):len(dims)], item.Dims...)}
	}
	return Type{Scalar: Array, Elem: &item, Dims: dims}
}

// IsList reports whether t is an ARRAY, a VEC or a LIST.
func (t Type) IsList() bool { return t.Scalar == Array || t.Scalar == Vec || t.Scalar == List }

// Item returns the type of one element of a list. The elements of ARRAY<F32, 2, 3> are ARRAY<F32, 3>.
func (t Type) Item() Type {
	if len(t.Dims) > 1 {
		return Type{Scalar: Array, Elem: t.Elem, Dims: t.Dims[1:]}
	}
	return *t.Elem
}

// Leaf returns the kind of type at the bottom of nested lists, or t's own if it is not a list.
func (t Type) Leaf() Scalar { return t.LeafType().Scalar }

// LeafType is Leaf with the parameters of the type.
func (t Type) LeafType() Type {
	for t.IsList() {
		t = *t.Elem
	}
	return t
}

// Depth returns the number of levels of nesting, 0 for a scalar.
func (t Type) Depth() int {
	if t.Elem == nil {
		depth := 0
		for _, m := range t.Members {
			depth = max(depth, 1+m.Type.Depth())
		}
		return depth
	}
	return max(len(t.Dims), 1) + t.Elem.Depth()
}

// FixedBytes returns the memory that every value of t takes in a column, even a null. A BOOL counts
// as one byte, and a STRING, BYTES or VEC as its offset. The result saturates at math.MaxInt32.
func (t Type) FixedBytes() int {
	if t.Scalar == Struct {
		size := 0
		for _, m := range t.Members {
			size = min(size+m.Type.FixedBytes(), math.MaxInt32)
		}
		return size
	}
	if t.Scalar != Array {
		return max(properties[t.Scalar].size, 1)
	}
	size := int64(t.Elem.FixedBytes())
	for _, d := range t.Dims {
		size = min(size*int64(d), math.MaxInt32)
	}
	return int(size)
}

// ArrayBytes returns the sum of FixedBytes over the ARRAY and STRUCT fields. A decoder needs that much
// memory for a row, however short its payload is.
func (s *Schema) ArrayBytes() (total int) {
	for _, f := range s.fields {
		if f.Type.Scalar == Array || f.Type.Scalar == Struct {
			total += f.Type.FixedBytes()
		}
	}
	return total
}
