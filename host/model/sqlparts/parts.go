// SPDX-License-Identifier: Apache-2.0

package sqlparts

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// OwnedBy returns copies of the compiler's definitions that belong to owner. A span that comes from another
// statement, such as an inlined view, is replaced with that of the owner's name.
func OwnedBy(owner ast.Definition, definitions []ast.Definition) []ast.Definition {
	parts := make([]ast.Definition, len(definitions))
	for i, def := range definitions {
		part := astutil.Clone(def)
		astutil.EachStruct(part, func(node any) {
			if span, ok := node.(*fault.Span); ok && *span != (fault.Span{}) {
				*span = SpanWithin(owner, *span)
			}
		})
		*part.Head() = ast.Create{
			Node: owner.Head().Node, Name: ast.Ident{Name: def.DefName(), Span: owner.Head().Name.Span},
			Generated: &ast.Generated{Owner: ast.Object{Kind: owner.DefKind(), Name: owner.DefName()}},
		}
		if compiled := def.Head().Generated; compiled != nil {
			generated := part.Head().Generated
			generated.Call = compiled.Call
			generated.JSONFields = compiled.JSONFields
			generated.Table = compiled.Table
			generated.Layout = compiled.Layout
			generated.Message = compiled.Message
		}
		parts[i] = part
	}
	return parts
}

// SpanWithin returns span if it points into a definition, and otherwise the span of its name.
func SpanWithin(def ast.Definition, span fault.Span) fault.Span {
	if whole := def.Where(); span.Length == 0 || span.Offset < whole.Offset || span.End() > whole.End() {
		return def.Head().Name.Span
	}
	return span
}
