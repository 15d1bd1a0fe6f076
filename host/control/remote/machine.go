// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/cycles"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// What only a machine knows is asked of the owner. While a domain has none that answers, the leader's own machine stands in, so that its
// definitions can be mended.

var (
	check   = question[uses, []defect]{"check", (*Node).check}
	offered = question[ident.Domain, planner.Connectors]{"connectors", func(n *Node, _ context.Context, d ident.Domain) (planner.Connectors, error) {
		return n.cfg.Control.Connectors(d), nil
	}}
	feeds         = question[files, [][]int]{"feeds", (*Node).feeds}
	prepareModule = question[module, nothing]{"module", func(n *Node, ctx context.Context, m module) (nothing, error) {
		if err := n.control.Applied(ctx, m.Revision); err != nil {
			return nothing{}, err
		}
		return nothing{}, n.cfg.Control.Modules.Prepare(ctx, m.Binding)
	}}
)

type module struct {
	Revision ident.Revision
	Binding  control.ModuleBinding
}

// Prepare implements control.Modules.
func (t *term) Prepare(ctx context.Context, m control.ModuleBinding) error {
	_, err := prepareModule.askOwner(ctx, t.n, m.Processor.Domain, func(at place) module { return module{at.Revision, m} })
	if fault.Has(err, fault.ClusterOwnerAway) {
		return t.n.cfg.Control.Modules.Prepare(ctx, m)
	}
	return err
}

// connectors gives those of all live nodes. Where they differ, the owner's descriptor counts, and then that of the lowest number.
func (n *Node) connectors(domain ident.Domain) planner.Connectors {
	s, all := n.cfg.Log.State(), planner.Connectors{}
	owner, _ := n.owner(s, domain)
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if up := func() bool { return id == n.self || n.cfg.Liveness.Health(id).Up }; up() {
			its, _ := offered.ask(n.ctx, n, id, domain, up) // who does not answer offers none
			for kind, d := range its {
				if all[kind] == nil || id == owner {
					all[kind] = d
				}
			}
		}
	}
	return all
}

type files struct {
	Sources []cycles.Source
	Sinks   []string
}

// Feeds implements control.Term.
func (t *term) Feeds(domain ident.Domain, sources []cycles.Source, sinks []string) [][]int {
	fed, err := feeds.askOwner(t.ctx, t.n, domain, always(files{sources, sinks}))
	if err != nil {
		return cycles.Feeds(t.n.cfg.Control.FileRoot, sources, sinks)
	}
	return fed
}

func (n *Node) feeds(_ context.Context, f files) ([][]int, error) {
	return cycles.Feeds(n.cfg.Control.FileRoot, f.Sources, f.Sinks), nil
}

// uses are preflight.Use in canonical text.
type uses struct {
	Domain ident.Domain
	List   []use
}

type use struct{ Definition, Client string }

// defect has its place as an index of landmarks, because the user wrote another text than the owner has read.
type defect struct {
	Use, Landmark int
	Diagnostic    fault.Diagnostic
}

// landmarks are the places of a definition at which a machine finds fault; the first is the whole.
func landmarks(def ast.Definition) []fault.Span {
	spans := []fault.Span{def.Where()}
	var options ast.Map
	if c, _ := ast.ConnectionOf(def); c != nil {
		spans, options = append(spans, c.Span), c.Options
	} else if client, ok := def.(*ast.CreateClient); ok {
		options = client.Config
	}
	for _, e := range options.Entries {
		spans = append(spans, e.Value.Span)
	}
	return spans
}

// Check implements control.Checker. It is enough that some live node could run the definitions, because START takes a domain to where it can run.
func (t *term) Check(domain ident.Domain, list []preflight.Use) (found planner.Findings) {
	asked := uses{domain, make([]use, len(list))}
	for i, u := range list {
		asked.List[i].Definition = print.Statement(u.Definition)
		if u.Client != nil && u.Client.DefName() != "" {
			asked.List[i].Client = print.Statement(u.Client)
		}
	}
	defects, err := check.askOwner(t.ctx, t.n, domain, always(asked))
	if err == nil && len(defects) == 0 || t.fitsSomewhere(asked) {
		return nil
	}
	if err != nil {
		return t.n.cfg.Control.Checker.Check(domain, list)
	}
	for _, d := range defects {
		spans := landmarks(list[d.Use].Definition)
		d.Diagnostic.Span = spans[min(d.Landmark, len(spans)-1)]
		found = append(found, planner.Finding{Operation: list[d.Use].Operation, Diagnostic: d.Diagnostic})
	}
	return found
}

func (t *term) fitsSomewhere(asked uses) bool {
	for id, node := range t.State().Nodes {
		up := func() bool { return t.n.cfg.Liveness.Health(id).Up }
		if node.Role == registry.Voter && !node.Cordoned && up() {
			if defects, err := check.ask(t.ctx, t.n, id, asked, up); err == nil && len(defects) == 0 {
				return true
			}
		}
	}
	return false
}

func (n *Node) check(_ context.Context, asked uses) (defects []defect, err error) {
	list := make([]preflight.Use, len(asked.List))
	for i, u := range asked.List {
		list[i].Operation = i
		if list[i].Definition, err = statement[ast.Definition](u.Definition); err == nil && u.Client != "" {
			list[i].Client, err = statement[*ast.CreateClient](u.Client)
		}
		if err != nil {
			return nil, err
		}
		if c, _ := ast.ConnectionOf(list[i].Definition); c != nil && c.Inline() {
			list[i].Client = c.InlineClient()
		}
	}
	for _, f := range n.cfg.Control.Checker.Check(asked.Domain, list) {
		defects = append(defects, defect{f.Operation, max(0, slices.Index(landmarks(list[f.Operation].Definition), f.Span)), f.Diagnostic})
	}
	return defects, nil
}
