// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// keepNullOutputs runs after an ALTER of old, which is nil if the target does not exist.
//
// An output without INHERIT or SET writes nulls only while its definition uses no syntax newer than
// version 0.2; see writesNulls. If the ALTER introduced such syntax, outputs that it did not replace
// would begin to copy their input. They get explicit NULL assignments instead.
func (c *candidate) keepNullOutputs(old *entry) {
	if old == nil || c.entries[old.ref] == old {
		return
	}
	before := old.def
	if old.written != nil {
		before = Expand(c.now, old.written)
	}
	e, nulls := c.entries[old.ref], newExpansion(c.now, before).empty
	if len(nulls) == 0 || len(newExpansion(c.now, Expand(c.now, e.written)).empty) > 0 {
		return
	}
	x := newExpansion(c.now, e.written)
	for _, o := range x.empty {
		// Only routes that the ALTER wrote have a span.
		newRoute := o.kind == ident.KindRelay && o.target.Span != fault.Span{}
		if newRoute || !slices.ContainsFunc(nulls, func(n emptyOutput) bool { return n.target.Name == o.target.Name }) {
			continue
		}
		for _, f := range cmp.Or(x.schemaOf(o.kind, o.target.Name), &ast.CreateSchema{}).Fields {
			null := ast.Assignment{Field: ast.Ident{Name: f.Name.Name}, Value: &ast.Literal{Kind: ast.LiteralNull}}
			o.construct.Set = append(o.construct.Set, null)
		}
	}
	e.written = x.def // fillDefaults derives e.def from it
}
