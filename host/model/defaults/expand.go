// SPDX-License-Identifier: Apache-2.0

package defaults

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Expand returns a copy of def with its defaults filled in, or def itself if it omits nothing. A clause
// whose default depends on an object that c lacks stays omitted; validation then reports that object.
func Expand(c catalog.Catalog, def ast.Definition) ast.Definition {
	if x := expand(c, def); x.changed {
		return x.def
	}
	return def
}

// expansion is a definition whose defaults are being filled in.
type expansion struct {
	catalog catalog.Catalog
	// def is a copy that is deep enough for the defaults to modify.
	def ast.Definition
	// parts point to the clauses of def and the clauses nested in them.
	parts   []any
	empty   []emptyOutput
	changed bool
}

// emptyOutput is a route or emitter that has neither INHERIT nor SET.
type emptyOutput struct {
	construct *ast.Construct
	// kind and target name the relay or codec that determines the output's schema.
	kind   ident.Kind
	target ast.Ident
}

// newExpansion copies def and collects its parts.
func newExpansion(c catalog.Catalog, def ast.Definition) *expansion {
	clone := reflect.New(reflect.TypeOf(def).Elem())
	clone.Elem().Set(reflect.ValueOf(def).Elem())
	x := &expansion{catalog: c, def: clone.Interface().(ast.Definition)}
	if client, ok := x.def.(*ast.CreateClient); ok {
		x.parts = []any{client, &client.Config}
	} else if kind := ast.KindOf(def.DefKind()); kind != nil {
		x.collectParts(kind)
	}
	return x
}

func expand(c catalog.Catalog, def ast.Definition) *expansion {
	x := newExpansion(c, def)
	for _, d := range All {
		for _, part := range x.parts {
			if d.fill(x, part) {
				x.changed = true
			}
		}
	}
	return x
}

func (x *expansion) collectParts(kind *ast.Kind) {
	output := func(o emptyOutput) {
		if o.construct.Inherit == nil && len(o.construct.Set) == 0 && kind.Routes.Inherits() {
			x.empty = append(x.empty, o)
		}
	}
	for _, clause := range kind.Clauses {
		switch v := clause.In(x.def).(type) {
		case *ast.Source:
			x.parts = append(x.parts, v, &v.Connection, &v.Options)
			if v.Mode == "" || ast.Windowed(v.Mode) {
				x.parts = append(x.parts, &v.Ack, &v.Ack.Retry)
			}
		case *ast.Sink:
			x.parts = append(x.parts, v, &v.Connection, &v.Options, &v.Retry, &v.Encode)
		case *[]ast.Route:
			*v = slices.Clone(*v)
			for i := range *v {
				r := &(*v)[i]
				x.parts = append(x.parts, r, &r.Flush, &r.OnError)
				output(emptyOutput{&r.Construct, ident.KindRelay, r.To})
			}
		default:
			x.parts = append(x.parts, v)
		}
	}
	if e, ok := x.def.(*ast.CreateEmitter); ok && (e.Sink.Encode != (ast.Coding{}) || e.Sink.Form == ast.ClientRows) {
		span := cmp.Or(e.Sink.Encode.Span, e.Sink.Client.Span)
		output(emptyOutput{&e.Construct, ident.KindCodec, ast.Ident{Name: e.Sink.Encode.Codec.Name, Span: span}})
	}
	x.parts = append(x.parts, &x.empty)
}

// firstInput returns the first relay that a processor reads, or the zero value for other definitions.
func (x *expansion) firstInput() ast.Ident {
	switch def := x.def.(type) {
	case *ast.CreateCorrelator:
		return def.Left.From[0].Relay
	case *ast.CreateJoiner:
		return def.Left.From[0].Relay
	case *ast.CreateGenerator:
		return def.Relay
	}
	if p := ast.ProcessorOf(x.def); p != nil && len(p.Inputs.From) > 0 {
		return p.Inputs.From[0].Relay
	}
	return ast.Ident{}
}

// branchOf returns the branch of a relay, or "" if it is unbranched, and whether both exist.
func (x *expansion) branchOf(relay ident.Name) (branch ident.Name, known bool) {
	def, ok := x.catalog.Find(ident.Ref{Kind: ident.KindRelay, Name: relay}).(*ast.CreateRelay)
	if !ok || def.Branch.Branch == nil {
		return "", ok
	}
	branch = def.Branch.Branch.Name
	return branch, x.catalog.Find(ident.Ref{Kind: ident.KindBranch, Name: branch}) != nil
}
