// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// NewSyntax names a clause of a CREATE statement that version 0.2 cannot parse, or returns "" if there
// is none. During a rolling upgrade such a statement must not be queued, because a transaction stores
// it as written. Candidate.NewFeature answers the same question for expanded definitions.
func NewSyntax(stmt ast.Statement) string {
	if name := cmp.Or(formatSyntax(stmt), newTypeIn(stmt)); name != "" {
		return name
	}
	switch stmt.(type) {
	case *ast.Relocate:
		return "relocation"
	case *ast.AlterDomain:
		return "ALTER DOMAIN"
	case *ast.CreatePlacement, *ast.ShowPlacements:
		return ident.KindPlacement.String()
	}
	def, ok := stmt.(ast.Definition)
	if !ok {
		return ""
	}
	if ast.ParallelismOf(def) != (ast.Parallelism{}) {
		return parallelismClause
	}
	switch kind := def.DefKind(); kind {
	case ident.KindVhost, ident.KindEndpoint, ident.KindHashMap, ident.KindDeduplicator, ident.KindReorderer,
		ident.KindWindow, ident.KindCorrelator, ident.KindGenerator, ident.KindUDF, ident.KindInferencer:
		return kind.String()
	}
	if slices.ContainsFunc(def.References(), func(r ast.Reference) bool { return r.Kind == ident.KindUDF }) {
		return ident.KindUDF.String()
	}
	if relay, ok := def.(*ast.CreateRelay); ok && relay.Materialized {
		return materializedState
	}
	x := expand(catalog.Catalog{}, def)
	if x.changed {
		return omittedClause
	}
	return x.newClause()
}

const (
	omittedClause     = "omitting a clause that has a default"
	materializedState = "MATERIALIZED STATE"
)

// newClause names the first part that version 0.2 cannot parse. Every clause or kind of operator
// added to the language needs a case here.
func (x *expansion) newClause() string {
	for _, part := range x.parts {
		if name := connectionSyntax(part); name != "" {
			return name
		}
		switch v := part.(type) {
		case *ast.Coding:
			if v.Format != "" {
				return string(v.Format) + " without a codec"
			}
		case *ast.MessagePolicy:
			if v.Policy == ast.PolicyWarn {
				return "ON MESSAGE ERROR WARN (the default policy)"
			}
		case *ast.Inputs:
			if v.Collect != nil {
				return "COLLECT"
			}
		case *ast.Dependencies:
			if len(*v) > 0 {
				return materializedState
			}
		case *ast.BranchDecl:
			if v.Omitted {
				return omittedClause
			}
		case *ast.Route:
			if v.Branch.Omitted {
				return omittedClause
			}
		}
	}
	return ""
}

// connectionSyntax is newClause for the parts of clients, sources and sinks.
func connectionSyntax(part any) string {
	switch v := part.(type) {
	case *ast.CreateClient:
		if v.Type != ast.ClientFile && !v.Plugin && v.Type.Short().Descriptor != nil {
			return "TYPE " + string(v.Type)
		}
		if slices.ContainsFunc(v.Config.Entries, func(e ast.MapEntry) bool { return hasSecret(e.Text()) }) {
			return "a secret reference"
		}
	case *ast.Connection:
		if v.Inline() {
			return string(v.Form) + " without a client"
		}
		if v.Form != "" && v.Form != ast.ClientFile {
			return string(v.Form)
		}
	case *ast.Source:
		if v.Mode == descriptor.NoAckSequential {
			return "MODE " + string(v.Mode)
		}
		if v.Quiesce.Mode != descriptor.Suspend {
			return "ON QUIESCE " + string(v.Quiesce.Mode)
		}
	case *ast.Sink:
		switch {
		case ast.Windowed(v.Mode):
			return "a sink with MODE " + string(v.Mode)
		case v.Form != "" && v.Options.Find(descriptor.CommitEach) != nil:
			return "COMMIT EACH"
		case len(v.Values.Entries) > 0:
			return "VALUES"
		case v.Encode == ast.Coding{}:
			return "a sink without ENCODE"
		}
	case *ast.Invoke:
		if len(v.Headers) > 0 {
			return "INVOKE"
		}
	case **ast.Batch:
		if *v != nil {
			return "BATCH"
		}
	}
	return ""
}

// newFeature records that the definition uses something that version 0.2 rejects. Stored definitions
// count too: replacing a schema can make one depend on a new typing rule.
func (r *report) newFeature(name string) { r.c.newFeature = cmp.Or(r.c.newFeature, name) }
