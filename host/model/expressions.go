// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// records is what the expressions of the node can read. It is called after the input schema was found.
func (n *node) records() construct.Records {
	rec := construct.Records{
		Place: n.kind.Noun(), Input: n.input, Metadata: n.metadata, MetadataRead: n.metadataRead,
		InputAs: n.side, Left: n.left, Right: n.right, Warn: n.r.warn, HashMap: n.hashMapTable,
		State: StateSchema(n.dependencies), UDFs: n.b.g.function, Midnight: !ast.IsGenerated(n.e.def),
	}
	if def, ok := n.e.def.(*ast.CreateIngestor); ok {
		rec.LowerCaseHeaders = n.b.c.now.Client(def).Traits().LowerCaseHeaders
	}
	if n.branch != nil {
		rec.Branch = n.branch.Schema
	}
	return rec
}

func (n *node) emits() bool { return n.e.ref.Kind == ident.KindEmitter }

// predicate compiles a source WHERE or a FILTER WHERE; nil when it is invalid.
func (n *node) predicate(x ast.Expr) *expr.Program {
	scope := construct.FilterScope(n.records())
	if n.emits() {
		scope = construct.EmitterFilterScope(n.records())
	}
	program, faults := construct.CheckFilter(x, scope)
	n.r.all(faults)
	return program
}

// construct compiles the construction of a route. An unset required field is reported at span, the name
// of the target. changes is nil unless the route emits an updating view.
func (n *node) construct(c ast.Construct, output *types.Schema, span fault.Span, changes *Changes) *construct.Plan {
	route := construct.Route{Construct: c, Records: n.records(), Output: output, Span: span, Leaving: n.emits()}
	if changes != nil {
		route.ViewKey = changes.Key
	}
	plan, faults := construct.Check(route)
	n.r.all(faults)
	return plan
}

// constructSet compiles SET and WHERE of a route that has no input row to inherit from.
func (n *node) constructSet(route ast.Route, rec construct.Records, output *types.Schema) *construct.Plan {
	rec.Input = nil
	plan, faults := construct.CheckSet(construct.Route{
		Construct: route.Construct, Records: rec, Output: output, Span: route.To.Span,
	})
	n.r.all(faults)
	return plan
}

// generated compiles SET and WHERE of a route whose rows a guest builds: set-only, over columns of the output schema.
func (n *node) generated(route ast.Route, output *types.Schema) *construct.Plan {
	rec := n.records()
	rec.Input = nil
	plan, faults := construct.CheckGenerated(construct.Route{
		Construct: route.Construct, Records: rec, Output: output, Span: route.To.Span,
	})
	n.r.all(faults)
	return plan
}

// branchKey compiles BRANCHED BY .. SET: every key field, with its exact type.
func (n *node) branchKey(clause ast.RouteBranch, branch *Branch, output *types.Schema) *construct.Plan {
	plan, faults := construct.CheckKey(clause.Set, n.records(), output, branch.Schema, clause.Branch.Span)
	if len(clause.Set) > 0 && clause.Set[0].Span == clause.Branch.Span { // the key is the default one
		for i := range faults {
			faults[i].Hint = "by default each key field is the output field of the same name; to compute the key, write " +
				branch.declaration() + " SET field = .."
		}
	}
	n.r.all(faults)
	return plan
}

// errorRecord compiles ON MESSAGE ERROR SEND TO .. SET. The input is null for a payload that failed in
// decoding, a guest's row without a source, and the result of a window.
func (n *node) errorRecord(p ast.MessagePolicy, relay *Relay, output *types.Schema) *construct.Plan {
	optional := n.kind.Inputs == ast.NoRelays || !n.kind.Routes.Flushes()
	rec := construct.ErrorRecords{Records: n.records(), Output: output, OptionalInput: optional}
	if def, ok := n.e.def.(*ast.CreateIngestor); ok {
		rec.Payload = true
		rec.SensitivePayload = hasSensitiveField(n.input) || slices.ContainsFunc(def.Routes, func(r ast.Route) bool {
			target := n.b.g.Relay(r.To.Name)
			return target != nil && hasSensitiveField(target.Schema)
		})
	}
	plan, faults := construct.CheckErrorRecord(p.Set, rec, relay.Schema, p.To.Span)
	n.r.all(faults)
	return plan
}

// SensitivePayloads reports whether a payload may hold a sensitive value: its schema or that of a
// route has a sensitive field.
func (i *Ingestor) SensitivePayloads() bool {
	return hasSensitiveField(i.Codec.Schema) ||
		slices.ContainsFunc(i.Routes, func(r Route) bool { return hasSensitiveField(r.Relay.Schema) })
}

func hasSensitiveField(s *types.Schema) bool {
	return s != nil && slices.ContainsFunc(s.Fields(), func(f types.Field) bool { return f.Sensitive })
}
