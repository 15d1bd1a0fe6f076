// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// WithFeed returns a copy of an operator that has a feed. If that is new, its schema and relay precede the copy.
func (d Domain) WithFeed(definitions catalog.Catalog, operator ast.Definition, feed ast.Feed) []ast.Definition {
	exists := operator.Head().Generated.Feed != nil
	operator = astutil.Clone(operator)
	operator.Head().Generated.Feed = &feed
	if exists {
		return []ast.Definition{operator}
	}

	// The feed has the columns of the operator, followed by the fields that control its readers.
	layout := sqlapi.FeedOf(definitions, operator)
	controls := []ident.Name{layout.Readers}
	if layout.Weighted {
		controls = append(controls, ast.WeightField)
	} else if view := d.layoutOf(definitions, ast.OwnerOf(operator).In(d.After.Domain)); view != nil && len(view.Times) > 0 {
		feed.Times = view.Times
	}
	fields := layout.Columns
	for _, name := range controls {
		fields = append(fields, ast.FieldDecl{Name: ast.Ident{Name: name}, Type: types.Of(types.I64)})
	}

	// Its route is a copy of the first, with another target and output.
	p := ast.ProcessorOf(operator)
	route := p.Routes[0]
	route.To.Name = layout.Relay
	route.Construct = ast.Construct{}
	for i, result := range slices.Concat(layout.Results, controls) {
		route.Construct.Set = append(route.Construct.Set, ast.Assignment{
			Field: ast.Ident{Name: fields[i].Name.Name},
			Value: &ast.Path{Scope: ast.ScopeInput, Field: ast.Ident{Name: result}},
		})
	}
	p.Routes = append(p.Routes, route)
	return append(relayLike(definitions, p.Routes[0].To.Name, layout.Relay, fields), operator)
}

// relayLike returns a schema and a relay with a name and fields. The relay has the owner and branch of another.
func relayLike(definitions catalog.Catalog, other, name ident.Name, fields []ast.FieldDecl) []ast.Definition {
	relay := astutil.CloneWithoutSpans(definitions.Find(ident.Ref{Kind: ident.KindRelay, Name: other})).(*ast.CreateRelay)
	relay.Schema.Name = name
	owner := ast.OwnerOf(relay)
	both := []ast.Definition{astutil.CloneWithoutSpans(&ast.CreateSchema{Fields: fields}), relay}
	for _, def := range both {
		*def.Head() = ast.Create{Name: ast.Ident{Name: name}, Generated: &ast.Generated{Owner: owner}}
	}
	return both
}

// layoutOf returns the layout of a view. One that was not recorded is derived, and is nil if that fails.
func (d Domain) layoutOf(definitions catalog.Catalog, ref ident.Ref) *ast.Layout {
	view := definitions.Find(ref).(*ast.CreateView)
	if layout := astutil.CompiledOf(view).Layout; layout != nil {
		return layout
	}
	env, _ := d.ViewEnvironment(definitions, view, 1)
	plan, _, _ := d.Compiler.API().CompileView(view, env)
	if plan == nil {
		return nil
	}
	return plan.Layout
}
