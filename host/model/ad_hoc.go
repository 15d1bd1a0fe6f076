// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// QueryEnvironment returns what the compiler needs for a query that runs once. Its programs share the functions
// and hash maps of the graph. It calls useHashMap whenever it hands out one of the latter.
func (g *Graph) QueryEnvironment(useHashMap func()) sqlapi.Environment {
	graphOf := func(kind ident.Kind, _ ident.Name) *Graph {
		if kind == ident.KindHashMap {
			useHashMap()
		}
		return g
	}
	return sqlapi.Environment{
		Catalog: g.catalog,
		Extend:  func(fields expr.Scope) expr.Scope { return domainScope{fields, graphOf} },
	}
}

// QueryOperators returns the graph of sqlapi.AdHocPlan.Definitions, of which it takes ownership.
func (g *Graph) QueryOperators(definitions []ast.Definition) (*Graph, fault.Diagnostics) {
	for _, def := range definitions {
		def.Head().Generated = &ast.Generated{Owner: ast.Object{Kind: ident.KindView, Name: sqlparts.QueryView}}
	}
	c := newCandidate(catalog.New(g.Domain, definitions), nil)
	for _, def := range definitions {
		e := c.entry(c.now.Ref(def))
		e.def = defaults.Expand(c.now, def)
		c.scope = append(c.scope, e)
	}
	slices.SortFunc(c.scope, func(a, b *entry) int { return catalog.CompareRefs(a.ref, b.ref) })

	b := &builder{c: c, g: &Graph{Domain: g.Domain, UDFs: g.UDFs, HashMaps: g.HashMaps}, prints: fingerprints{c: c}}
	b.each(ident.KindSchema, b.schema)
	b.each(ident.KindRelay, b.relay)
	for _, k := range ast.Kinds {
		b.each(k.Kind, b.node)
	}
	diagnostics, _ := c.found.sorted()
	return b.g, diagnostics
}
