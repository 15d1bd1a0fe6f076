// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Checks of files, connectors and modules run on the domain's owner. If it is unreachable they run
// on the leader, so that the definitions can still be fixed.
var (
	checkRPC      = rpc[checkRequest, []checkError]{"check", (*Node).check}
	connectorsRPC = rpc[ident.Domain, map[string]installedConnector]{"connectors", (*Node).installedConnectors}
	sourcesRPC    = rpc[infer.Query, sourcesReply]{"sources", (*Node).describeSource}
	feedsRPC      = rpc[feedsRequest, [][]int]{"feeds", (*Node).feeds}
	moduleRPC     = rpc[moduleRequest, nothing]{"module", func(n *Node, ctx context.Context, m moduleRequest) (nothing, error) {
		if err := n.control.Agent.Applied(ctx, m.Revision); err != nil {
			return nothing{}, err
		}
		return nothing{}, n.cfg.Control.Modules.Prepare(ctx, m.Binding)
	}}
)

type moduleRequest struct {
	Revision ident.Revision
	Binding  control.ModuleBinding
}

// Prepare implements control.Modules.
func (t *term) Prepare(ctx context.Context, m control.ModuleBinding) error {
	_, err := moduleRPC.callOwner(ctx, t.n, m.Processor.Domain,
		func(at domainAt) moduleRequest { return moduleRequest{at.Revision, m} })
	if fault.Has(err, fault.ClusterOwnerAway) {
		return t.n.cfg.Control.Modules.Prepare(ctx, m)
	}
	return err
}

// installedConnector is a descriptor with the field that its JSON omits, so that no connector can claim it.
type installedConnector struct {
	descriptor.Descriptor
	Builtin bool `json:"builtin,omitempty"`
}

func (n *Node) installedConnectors(_ context.Context, domain ident.Domain) (map[string]installedConnector, error) {
	installed := map[string]installedConnector{}
	for kind, d := range n.cfg.Control.Connectors(domain) {
		installed[kind] = installedConnector{*d, d.Builtin}
	}
	return installed, nil
}

// connectors returns the connectors of all live nodes. If descriptors differ, the owner's wins, and
// then that of the lowest node ID.
func (n *Node) connectors(domain ident.Domain) planner.Connectors {
	s, all := n.cfg.Log.State(), planner.Connectors{}
	owner, _ := n.owner(s, domain)
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if up := func() bool { return id == n.self || n.cfg.Liveness.Health(id).Up }; up() {
			its, _ := connectorsRPC.call(n.ctx, n, id, domain, up) // an unreachable node contributes none
			for kind, c := range its {
				if all[kind] == nil || id == owner {
					c.Descriptor.Builtin = c.Builtin
					all[kind] = &c.Descriptor
				}
			}
		}
	}
	return all
}

// sourcesReply has the error of the source as text, to tell it from that of the call.
type sourcesReply struct {
	Catalog descriptor.Catalog
	Error   string
}

// sources describes a source from the domain's owner, which has the secrets and the network to read it.
func (n *Node) sources(ctx context.Context, q infer.Query) (descriptor.Catalog, error) {
	reply, err := sourcesRPC.callOwner(ctx, n, q.Domain, always(q))
	if err != nil {
		return n.cfg.Control.Sources(ctx, q)
	}
	if reply.Error != "" {
		return descriptor.Catalog{}, errors.New(reply.Error)
	}
	return reply.Catalog, nil
}

func (n *Node) describeSource(ctx context.Context, q infer.Query) (sourcesReply, error) {
	found, err := n.cfg.Control.Sources(ctx, q)
	if err != nil {
		return sourcesReply{Error: err.Error()}, nil
	}
	return sourcesReply{Catalog: found}, nil
}

type feedsRequest struct {
	Sources []preflight.Source
	Sinks   []string
}

// Feeds implements control.Term.
func (t *term) Feeds(domain ident.Domain, sources []preflight.Source, sinks []string) [][]int {
	fed, err := feedsRPC.callOwner(t.ctx, t.n, domain, always(feedsRequest{sources, sinks}))
	if err != nil {
		return preflight.Feeds(t.n.cfg.Control.FileRoot, sources, sinks)
	}
	return fed
}

func (n *Node) feeds(_ context.Context, f feedsRequest) ([][]int, error) {
	return preflight.Feeds(n.cfg.Control.FileRoot, f.Sources, f.Sinks), nil
}

// checkRequest holds preflight.Use values as canonical text.
type checkRequest struct {
	Domain ident.Domain
	List   []use
}

type use struct{ Definition, Client string }

// checkError is located by an index into errorSpans. Byte offsets would be wrong, because the owner
// parses the canonical text rather than what the user wrote.
type checkError struct {
	Use        int
	SpanIndex  int `json:"Landmark"`
	Diagnostic fault.Diagnostic
}

// errorSpans returns the spans of def at which a Checker reports errors. The first is the whole
// statement.
func errorSpans(def ast.Definition) []fault.Span {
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

// Check implements control.Checker. Definitions pass if any live node could run them, because START
// moves a domain to such a node.
func (t *term) Check(domain ident.Domain, list []preflight.Use) (found planner.Findings) {
	req := checkRequest{domain, make([]use, len(list))}
	for i, u := range list {
		req.List[i].Definition = print.Statement(u.Definition)
		if u.Client != nil && u.Client.DefName() != "" {
			req.List[i].Client = print.Statement(u.Client)
		}
	}
	errs, err := checkRPC.callOwner(t.ctx, t.n, domain, always(req))
	if err == nil && len(errs) == 0 || t.fitsSomewhere(req) {
		return nil
	}
	if err != nil {
		return t.n.cfg.Control.Checker.Check(domain, list)
	}
	for _, d := range errs {
		spans := errorSpans(list[d.Use].Definition)
		d.Diagnostic.Span = spans[min(d.SpanIndex, len(spans)-1)]
		found = append(found, planner.Finding{Operation: list[d.Use].Operation, Diagnostic: d.Diagnostic})
	}
	return found
}

func (t *term) fitsSomewhere(req checkRequest) bool {
	for id, node := range t.State().Nodes {
		up := func() bool { return t.n.cfg.Liveness.Health(id).Up }
		if node.HoldsShards() && !node.Cordoned && up() {
			if errs, err := checkRPC.call(t.ctx, t.n, id, req, up); err == nil && len(errs) == 0 {
				return true
			}
		}
	}
	return false
}

func (n *Node) check(_ context.Context, req checkRequest) (errs []checkError, err error) {
	list := make([]preflight.Use, len(req.List))
	for i, u := range req.List {
		list[i].Operation = i
		if list[i].Definition, err = statement[ast.Definition](u.Definition); err == nil && u.Client != "" {
			list[i].Client, err = statement[*ast.CreateClient](u.Client)
		}
		if err != nil {
			return nil, err
		}
		if c, _ := ast.ConnectionOf(list[i].Definition); c != nil && u.Client == "" {
			list[i].Client = c.ImpliedClient(req.Domain)
		}
	}
	for _, f := range n.cfg.Control.Checker.Check(req.Domain, list) {
		errs = append(errs, checkError{f.Operation,
			max(0, slices.Index(errorSpans(list[f.Operation].Definition), f.Span)), f.Diagnostic})
	}
	return errs, nil
}
