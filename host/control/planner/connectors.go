// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Connectors are the descriptors of what is installed, by kind.
type Connectors map[string]*descriptor.Descriptor

// Describe returns a copy of a client with the descriptor of its kind, or the refusal if there is none.
func (all Connectors) Describe(client *ast.CreateClient) (*ast.CreateClient, fault.Diagnostics) {
	bound, kind := *client, client.Type.Kind()
	if bound.Descriptor = all[kind]; bound.Descriptor != nil {
		return &bound, nil
	}
	hint := "put its binary and its descriptor in the connectors directory; installed: " +
		cmp.Or(strings.Join(slices.Sorted(maps.Keys(all)), ", "), "none")
	return &bound, fault.Diagnostics{fault.At(fault.StageCheck, fault.PluginUnknown, client.Span, "no connector of kind `"+kind+"` is installed on this node", hint)}
}

// describe is Connectors.Describe; without a node an unknown kind passes.
func (d Domain) describe(client *ast.CreateClient) (*ast.CreateClient, fault.Diagnostics) {
	var all Connectors
	if d.Connectors != nil {
		all = d.Connectors()
	}
	bound, unknown := all.Describe(client)
	if d.offline || all == nil && bound.Terms() != nil {
		return bound, nil
	}
	return bound, unknown
}

// installed returns the descriptor of an installed connector, or nil.
func (d Domain) installed(kind string) *descriptor.Descriptor {
	if d.Connectors == nil {
		return nil
	}
	return d.Connectors()[kind]
}

// outdated adds, to each error of a step that the installed descriptor would fix, that its client
// must be recreated.
func (d Domain) outdated(s Step, bad Findings) Findings {
	for i, f := range bad[:min(len(bad), parse.MaxDiagnostics)] {
		def, _ := s.Statements[f.Operation-s.First].(ast.Definition)
		old := d.Catalog.Client(def)
		if old == nil || old.DefName() == "" || def.DefKind() == ident.KindClient || f.Code == fault.ObjectExists {
			continue
		}
		client, unknown := d.describe(old)
		if unknown != nil || client.Terms().Stored() == old.Terms().Stored() {
			continue
		}
		_, left := model.CheckChanges(d.Catalog.Without(d.Catalog.Ref(def)).With(client), []ast.Statement{def}, d.pace(),
			d.dialect(), model.CompileSQL(sql.Compiler()))
		if !slices.ContainsFunc(left, func(l fault.Diagnostic) bool { return l.Span == f.Span }) {
			bad[i].Hint = fmt.Sprintf("this needs a newer descriptor than CLIENT %[1]s was created with. "+
				"Recreate it, which keeps positions: "+
				"BEGIN; DROP CLIENT %[1]s; CREATE CLIENT %[1]s ..; COMMIT; or use nervix apply", old.DefName())
		}
	}
	return bad
}
