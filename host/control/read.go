// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control/listing"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

// read answers what has no effect, from the newest committed state of this node.
func (c *Control) read(ctx context.Context, req Request, p parse.Parsed) answer {
	if c.cfg.Others != nil {
		c.cfg.Others.CatchUp(ctx)
	}
	h := head{user: req.User, domain: req.Domain, span: p.Span, stmt: p.Stmt}
	if a, denied := c.denied(h); denied {
		return a
	}
	switch s := p.Stmt.(type) {
	case *ast.Use:
		if c.State().Domains[s.Name.Name] == nil {
			return refuse(fault.StageResolve, fault.DomainUnknown, s.Name.Span, "there is no domain "+string(s.Name.Name))
		}
		return answer{text: "domain " + string(s.Name.Name) + " selected", domain: s.Name.Name}
	case *ast.ListDomains:
		if c.cfg.ListDomains != nil {
			got := c.cfg.ListDomains(c.State().SeenBy(h.user))
			return answer{text: got.Text, json: got.JSON}
		}
		return answer{text: listDomains(c.State().SeenBy(h.user))}
	case *ast.ListObjects:
		return c.list(h, s)
	case *ast.ShowGrants:
		return inspected(Inspection(listing.Users(c.State(), h.user)), nil)
	case *ast.ShowCreate:
		return c.showCreate(h, s)
	case *ast.ShowClusterStatus:
		return c.inspect(ctx, h)
	default:
		if _, a, ok := c.selected(h); !ok {
			return a
		}
		if c.cfg.Others != nil {
			return inspected(c.cfg.Others.Inspect(ctx, h.domain, req.Text))
		}
		return c.inspect(ctx, h)
	}
}

func (c *Control) inspect(ctx context.Context, h head) answer {
	return inspected(c.cfg.Inspector.Inspect(ctx, c.State().SeenBy(h.user), h.domain, h.stmt))
}

func inspected(got Inspection, err error) answer {
	if err != nil {
		return answer{diagnostics: fromError(fault.StageResolve, fault.RequestUnsupported, err)}
	}
	return answer{text: got.Text, json: got.JSON}
}

func (c *Control) list(h head, s *ast.ListObjects) answer {
	if s.Kind == ident.KindConnector && c.cfg.Connectors != nil {
		got := listing.Connectors(c.cfg.Connectors(h.domain))
		return answer{text: got.Text, json: got.JSON}
	}
	if s.Kind == ident.KindUser {
		got := listing.Users(c.State(), slices.Sorted(maps.Keys(c.State().Users))...)
		return answer{text: got.Text, json: got.JSON}
	}
	d, a, ok := c.selected(h)
	if !ok {
		return a
	}
	got, err := listing.Objects(c.State(), h.user, d, s)
	return inspected(Inspection(got), err)
}

func (c *Control) showCreate(h head, s *ast.ShowCreate) answer {
	switch s.Kind {
	case ident.KindUser:
		return refuse(fault.StageCheck, fault.RequestUnsupported, h.span, "SHOW CREATE does not show users, because their text holds a password")
	case ident.KindDomain:
		d := c.State().Domains[s.Name.Name]
		if d == nil {
			return refuse(fault.StageResolve, fault.DomainUnknown, s.Name.Span, "there is no domain "+string(s.Name.Name))
		}
		return answer{text: d.Text}
	}
	d, a, ok := c.selected(h)
	if !ok {
		return a
	}
	key := registry.Key{Kind: s.Kind, Name: s.Name.Name}
	def := d.Definitions.At(key)
	if def == nil {
		return refuse(fault.StageResolve, fault.ObjectUnknown, s.Name.Span, "there is no "+key.In(h.domain).String())
	}
	text, err := listing.Text(c.State(), h.user, d, def)
	if plain.Text(text) != text { // version 10f396b stored such strings as they came
		if stmt, bad := parse.Statement(text); len(bad) == 0 {
			return answer{text: print.Statement(stmt)}
		}
	}
	return inspected(Inspection{Text: text}, err)
}

// listDomains is one line a domain, ascending (nspl 11.1).
func listDomains(s *registry.State) string {
	var b strings.Builder
	for i, name := range s.DomainNames() {
		if i > 0 {
			b.WriteByte('\n')
		}
		d := s.Domains[name]
		fmt.Fprintf(&b, "%s pace=%s status=%s start_version=%d", name, d.Pace, d.Status, d.Generation)
	}
	return b.String()
}
