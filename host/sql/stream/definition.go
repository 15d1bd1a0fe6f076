// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// The functions in this file build the trees that the parser would build, without spans and with all
// defaults omitted.

// placeholderField is the only field of rows of which no column is needed, since a schema cannot be empty.
const placeholderField ident.Name = "_row"

// maxOwnerNameBytes is the length of a table's or view's name that leaves room for any suffix.
const maxOwnerNameBytes = 230

// privateName returns the name for the next generated object.
func (g *generator) privateName() ident.Name {
	g.objects++
	return ident.Name(fmt.Sprintf("%s__%d_%d", g.name, g.env.Generation, g.objects))
}

// add names a definition and appends it to the result.
func (g *generator) add(name ident.Name, def ast.Definition) {
	if len(name) > ident.MaxNameBytes {
		g.FailAt(g.nameSpan, fault.SQLLimit, "the name is too long for a table or view, whose operators are named after it",
			fmt.Sprintf("use at most %d bytes", maxOwnerNameBytes))
	}
	def.Head().Name.Name = name
	g.result.Definitions = append(g.result.Definitions, def)
}

// processor adds an operator between relays. It takes its branch from its inputs.
func (g *generator) processor(name ident.Name, kind ident.Kind, def ast.Definition) {
	p := ast.ProcessorOf(def)
	p.Kind = kind
	p.Branch.Omitted = kind != ident.KindReingestor && p.Branch.Branch == nil
	g.add(name, def)
}

// schema adds a schema, with a weight after the fields if weighted is set.
func (g *generator) schema(name ident.Name, fields []plan.Field, weighted bool) {
	if len(fields) == 0 {
		fields = []plan.Field{{Name: placeholderField, Type: plan.TypeOf(types.Bool)}}
	}
	if weighted {
		fields = append(slices.Clip(fields), plan.Field{Name: ast.WeightField, Type: plan.TypeOf(types.I64)})
	}
	g.spendBytes(len(fields) * fieldBytes)
	def := &ast.CreateSchema{}
	for _, f := range fields {
		def.Fields = append(def.Fields, ast.FieldDecl{
			Name: ast.Ident{Name: f.Name}, ExternalName: f.External,
			Type: f.Type.Type, Optional: f.Type.Optional, Sensitive: f.Type.Sensitive,
		})
	}
	g.add(name, def)
}

// completeSet adds the assignments of the fields that schema adds.
func (g *generator) completeSet(set []ast.Assignment, weighted bool) []ast.Assignment {
	if len(set) == 0 {
		set = append(set, assign(placeholderField, g.constant(plan.Bool(true))))
	}
	if weighted {
		set = append(set, copyInput(ast.WeightField))
	}
	return set
}

// relay adds a relay, which is unbranched if branch is empty.
func (g *generator) relay(name, schema, branch ident.Name) *ast.CreateRelay {
	def := &ast.CreateRelay{
		Schema: ast.Ident{Name: schema}, Branch: branchedBy(branch), Capacity: ast.Uint{Value: ast.DefaultCapacity},
	}
	g.add(name, def)
	return def
}

// branch adds a branch with the view's parallelism.
func (g *generator) branch(key []plan.Field) ident.Name {
	name := g.branchWith(key, g.parallelism)
	g.result.Parallel = append(g.result.Parallel, name)
	return name
}

func (g *generator) branchWith(key []plan.Field, parallelism ast.Parallelism) ident.Name {
	name := g.privateName()
	g.schema(name, key, false)
	g.add(name, &ast.CreateBranch{
		Parallelism: parallelism, Schema: ast.Ident{Name: name}, TTL: ast.Duration{Text: ast.NoTTL},
	})
	return name
}

func branchedBy(branch ident.Name) ast.BranchDecl {
	if branch == "" {
		return ast.BranchDecl{}
	}
	return ast.BranchDecl{Branch: &ast.Ident{Name: branch}}
}

// inputs returns the FROM clause that reads some streams.
func inputs(streams ...*stream) (clause ast.Inputs) {
	for _, s := range streams {
		clause.From = append(clause.From, ast.Input{Relay: ast.Ident{Name: s.relay}})
	}
	return clause
}

func route(to ident.Name, set []ast.Assignment) ast.Route {
	return ast.Route{
		To: ast.Ident{Name: to}, Construct: ast.Construct{Set: set},
		Flush: ast.Flush{Omitted: true}, OnError: ast.MessagePolicy{Omitted: true},
	}
}

// copyRoute adds a relay with its schema, and returns a route that copies the fields to it.
func (g *generator) copyRoute(relay, branch ident.Name, fields []plan.Field) ast.Route {
	g.schema(relay, fields, false)
	g.relay(relay, relay, branch)
	var set []ast.Assignment
	for _, f := range fields {
		set = append(set, copyInput(f.Name))
	}
	return route(relay, set)
}

func assign(field ident.Name, value ast.Expr) ast.Assignment {
	return ast.Assignment{Field: ast.Ident{Name: field}, Value: value}
}

func copyInput(field ident.Name) ast.Assignment { return assign(field, path(ast.ScopeInput, field)) }

func duration(ns int64) *ast.Duration {
	if ns%1e9 == 0 {
		return &ast.Duration{NS: uint64(ns), Text: fmt.Sprintf("%ds", ns/1e9)}
	}
	return &ast.Duration{NS: uint64(ns), Text: fmt.Sprintf("%dns", ns)}
}
