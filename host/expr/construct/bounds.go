// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// CopiedFrom returns the field of the input that a field of the target always equals, if there is one.
func (p *Plan) CopiedFrom(field int) (input int, ok bool) {
	ref, ok := p.source(field, (*expr.Program).Reference)
	return ref.Column, ok && ref.Record == expr.RecordInput
}

// WidenedFrom is like CopiedFrom, but the field may be of any record and have a narrower type.
func (p *Plan) WidenedFrom(field int) (expr.Ref, bool) {
	return p.source(field, (*expr.Program).WidenedReference)
}

func (p *Plan) source(field int, reference func(*expr.Program) (expr.Ref, bool)) (expr.Ref, bool) {
	for _, s := range slices.Backward(p.steps) {
		switch {
		case s.field != field:
		case s.program == nil:
			return expr.Ref{Record: expr.RecordInput, Column: s.input}, s.inherit
		default:
			return reference(s.program)
		}
	}
	return expr.Ref{}, false
}

// Bounds returns a condition on the input that holds for every row that passes WHERE.
func (p *Plan) Bounds() bounds.Condition {
	return p.where.Bounds(func(r expr.Ref) (int, bool) {
		if r.Record == p.record {
			return p.CopiedFrom(r.Column)
		}
		return expr.InputFields(r)
	})
}
