// SPDX-License-Identifier: Apache-2.0

package defaults

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// KeepNullOutputs returns the written form of a definition after an ALTER, so that its outputs keep
// their meaning. before is the expanded definition before the ALTER.
//
// An output without INHERIT or SET writes nulls only while its definition uses no syntax newer than
// version 0.2; see writesNulls. If the ALTER introduced such syntax, outputs that it did not replace
// would begin to copy their input. They get explicit NULL assignments instead.
func KeepNullOutputs(c catalog.Catalog, before, written ast.Definition) ast.Definition {
	nulls := newExpansion(c, before).empty
	if len(nulls) == 0 || len(newExpansion(c, Expand(c, written)).empty) > 0 {
		return written
	}
	x := newExpansion(c, written)
	for _, o := range x.empty {
		// Only routes that the ALTER wrote have a span.
		newRoute := o.kind == ident.KindRelay && o.target.Span != fault.Span{}
		if newRoute || !slices.ContainsFunc(nulls, func(n emptyOutput) bool { return n.target.Name == o.target.Name }) {
			continue
		}
		for _, f := range cmp.Or(c.SchemaOf(o.kind, o.target.Name), &ast.CreateSchema{}).Fields {
			null := ast.Assignment{Field: ast.Ident{Name: f.Name.Name}, Value: &ast.Literal{Kind: ast.LiteralNull}}
			o.construct.Set = append(o.construct.Set, null)
		}
	}
	return x.def
}

// writesNulls reports whether version 0.2 accepted the definition as it is. That version had no
// defaults and wrote rows of nulls to an output without INHERIT or SET, provided that all its fields
// were optional. Such a definition keeps its meaning and gets a warning.
func (x *expansion) writesNulls(outputs []emptyOutput) bool {
	if x.changed || slices.ContainsFunc(x.parts, newerThan02) {
		return false
	}
	return !slices.ContainsFunc(outputs, func(o emptyOutput) bool {
		schema := x.catalog.SchemaOf(o.kind, o.target.Name)
		return schema != nil && slices.ContainsFunc(schema.Fields, func(f ast.FieldDecl) bool { return !f.Optional })
	})
}

// newerThan02 reports whether version 0.2 could not parse a part of a definition. It decides what
// stored definitions mean, so its result for existing syntax must never change.
func newerThan02(part any) bool {
	switch v := part.(type) {
	case *ast.Coding:
		return v.Format != ""
	case *ast.MessagePolicy:
		return v.Policy == ast.PolicyWarn
	case *ast.Inputs:
		return v.Collect != nil
	case *ast.Dependencies:
		return len(*v) > 0
	case *ast.BranchDecl:
		return v.Omitted
	case *ast.Route:
		return v.Branch.Omitted
	case *ast.Connection:
		return v.Inline() || v.Form != "" && v.Form.Short().Inline == nil
	case *ast.Source:
		return v.Mode == descriptor.NoAckSequential || v.Quiesce.Mode != descriptor.Suspend
	case *ast.Sink:
		commits := v.Form != "" && v.Options.Find(descriptor.CommitEach) != nil
		return commits || ast.Windowed(v.Mode) || len(v.Values.Entries) > 0 || v.Encode == ast.Coding{}
	case *ast.Invoke:
		return len(v.Headers) > 0
	case **ast.Batch:
		return *v != nil
	}
	return false
}
