// SPDX-License-Identifier: Apache-2.0

// Package rename rewrites a definition for other names of the objects that it mentions, also inside
// SQL text and the source of functions.
package rename

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Mapping returns the new name of an object, or its name if that stays.
type Mapping func(kind ident.Kind, name ident.Name) ident.Name

// Apply returns a deep copy of def in which its own name and all that it refers to are renamed. The copy
// keeps the storage name and the spans. c has the objects under their old names; it tells what the members
// of a placement rule are.
func (r Mapping) Apply(c catalog.Catalog, def ast.Definition) ast.Definition {
	def = astutil.Clone(def)
	var names []*ast.Ident
	astutil.EachStruct(def, func(part any) {
		if name, ok := part.(*ast.Ident); ok {
			names = append(names, name)
		}
	})
	r.references(def, names)
	astutil.EachStruct(def, func(part any) {
		r.inExpr(part)
		if o, ok := part.(*ast.Object); ok {
			o.Name = r(o.Kind, o.Name)
		}
	})
	switch def := def.(type) {
	case *ast.CreateTable, *ast.CreateView:
		r.sql(c, def)
		r.retainedStatements(c, def)
	case *ast.CreateIndex:
		def.Relation.Name = r(c.InputKind(def.Relation.Name), def.Relation.Name)
	case *ast.CreateUDF:
		def.Code.Value = r.code(def.Code.Value)
	case *ast.CreatePlacement:
		for _, side := range [][]ast.Ident{def.From, def.To} {
			for i, member := range side {
				side[i].Name = r(MemberKind(c, member.Name), member.Name)
			}
		}
	}
	def.Head().SetNames(r(def.DefKind(), def.DefName()), def.Head().StoredAs())
	return def
}

// references renames those of a definition's names that refer to objects, except in expressions.
//
// Only Definition.References knows which names do, and it returns copies. So each name gets a span that
// holds its index for the duration of the call.
func (r Mapping) references(def ast.Definition, names []*ast.Ident) {
	const marked = -1 // the length of no real span
	spans := make([]fault.Span, len(names))
	for i, name := range names {
		spans[i] = name.Span
		name.Span = fault.Span{Offset: i, Length: marked}
	}
	for _, ref := range def.References() {
		if ref.Span.Length == marked && ref.Kind != ident.KindUDF {
			names[ref.Span.Offset].Name = r(ref.Kind, ref.Name)
		}
	}
	for i, name := range names {
		name.Span = spans[i]
	}
}

// Expr returns a renamed deep copy of x.
func (r Mapping) Expr(x ast.Expr) ast.Expr {
	x = astutil.Clone(x)
	astutil.EachStruct(x, r.inExpr)
	return x
}

// inExpr renames the object that one node of an expression names, in place.
func (r Mapping) inExpr(part any) {
	switch x := part.(type) {
	case *ast.Path:
		if x.Scope == ast.ScopeRelayState {
			x.Relay.Name = r(ident.KindRelay, x.Relay.Name)
		}
	case *ast.Call:
		if udf, ok := x.UDF(); ok {
			x.Name.Name = ast.UDFPrefix + r(ident.KindUDF, udf.Name)
		}
		if x.Name.Name != ast.LookupFunction || len(x.Args) == 0 {
			return
		}
		if literal, ok := x.Args[0].(*ast.Literal); ok && literal.Kind == ast.LiteralString {
			old := ident.Name(strings.ToLower(literal.Text))
			if name := r(ident.KindHashMap, old); name != old {
				literal.Text = string(name)
			}
		}
	}
}

// code renames the calls of functions in the source of a UDF, and keeps all else as it is written.
func (r Mapping) code(source string) string {
	var out strings.Builder
	var previous lex.Token
	copied := 0
	for tok := lex.Next(source, 0); tok.Kind != lex.EOF && tok.Kind != lex.Invalid; tok = lex.Next(source, tok.Span.End()) {
		isCall := previous.Kind == lex.Word && strings.EqualFold(previous.Text, "udf") && tok.Kind == lex.Sign && tok.Text == "::"
		previous = tok
		if !isCall {
			continue
		}
		callee := lex.Next(source, tok.Span.End())
		old := ident.Name(strings.ToLower(callee.Text))
		if name := r(ident.KindUDF, old); name != old {
			call := print.Expr(&ast.Call{Name: ast.Ident{Name: ast.UDFPrefix + name}})
			out.WriteString(source[copied:callee.Span.Offset])
			out.WriteString(call[len(ast.UDFPrefix) : len(call)-len("()")])
			copied = callee.Span.End()
		}
	}
	return out.String() + source[copied:]
}

// MemberKind returns the kind of object that a member of a placement rule names, or KindNone.
func MemberKind(c catalog.Catalog, name ident.Name) ident.Kind {
	for _, kind := range ast.RuntimeKinds() {
		if def := c.Find(ident.Ref{Kind: kind, Name: name}); def != nil && !astutil.Listens(def) {
			return kind
		}
	}
	return ident.KindNone
}
