// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// partSource returns the views of a column that p describes.
func partSource(p *part, a arrow.Array) source {
	s := source{array: a, nulls: a.Data().NullN() != 0}
	switch a := a.(type) {
	case *array.Struct:
		for i, member := range p.members {
			s.parts = append(s.parts, partSource(member, a.Field(i)))
		}
	case *array.Map:
		s.parts = []source{partSource(mapKey, a.Keys()), partSource(p.elem, a.Items())}
	case array.ListLike:
		s.parts = []source{partSource(p.elem, a.ListValues())}
	default:
		s.view(p.scalar, a)
	}
	return s
}

func (s *source) isNull(r int) bool { return s.nulls && s.array.IsNull(r) }

// part writes value r of s, which belongs to the field index.
func (e *encoder) part(p *part, s *source, index, r int) bool {
	switch {
	case !e.fits(1, index):
		return false
	case s.isNull(r):
		e.punctuate("null")
		return true
	case p.scalar != nil:
		return e.value(p.scalar, s, index, r)
	case p.members != nil:
		return e.members(p, s, index, r)
	}
	opener, closer := p.brackets()
	e.punctuate(string(opener))
	first, end := batch.Items(s.array.Data(), r, r+1)
	for k := first; k < end; k++ {
		if k > first {
			e.punctuate(",")
		}
		if p.typ.Scalar == types.Map {
			if !e.part(mapKey, &s.parts[0], index, k) {
				return false
			}
			e.punctuate(":")
		}
		if !e.part(p.elem, &s.parts[len(s.parts)-1], index, k) {
			return false
		}
	}
	e.punctuate(string(closer))
	return true
}

// members writes a STRUCT. Like a row, it omits nulls.
func (e *encoder) members(p *part, s *source, index, r int) bool {
	e.punctuate("{")
	start := e.w
	for i, member := range p.members {
		if s.parts[i].isNull(r) {
			continue
		}
		if e.w > start {
			e.punctuate(",")
		}
		e.punctuate(member.key)
		if !e.part(member, &s.parts[i], index, r) {
			return false
		}
	}
	e.punctuate("}")
	return true
}

// punctuate writes text, and leaves room for a scalar and for the rest of the row.
func (e *encoder) punctuate(text string) {
	e.grow(len(text) + maxScalar + e.rowMost)
	e.w += copy(e.out[e.w:], text)
}
