// SPDX-License-Identifier: Apache-2.0

package control

import (
	"slices"

	"github.com/nervix-go/nervix/host/control/circles"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// circle refuses a START of a domain that feeds itself over files, and the CREATE of a node that closes such a circle. definitions are those of
// the domain after the statement. All else passes, so that a circle that was stored, or that a link closed later, can be taken apart.
func (c *Control) circle(domain ident.Domain, definitions []ast.Definition, stmt ast.Statement) fault.Diagnostics {
	switch s := stmt.(type) {
	case *ast.Start:
		flows := c.flows(domain, definitions)
		for _, def := range definitions {
			if def.DefKind() != ident.KindIngestor {
				continue
			}
			if bad := flows.Through(keyOf(def).In(domain), s.Where()); len(bad) > 0 {
				return bad
			}
		}
	case ast.Definition:
		if s.DefKind().Runtime() && s.DefKind() != ident.KindRelay {
			return c.flows(domain, definitions).Through(keyOf(s).In(domain), s.Head().Name.Span)
		}
	}
	return nil
}

// circleOfRun refuses a run of a transaction at the last of its statements that takes part in a circle.
func (c *Control) circleOfRun(domain ident.Domain, definitions []ast.Definition, run step, checked Checked) toldList {
	flows := c.flows(domain, definitions)
	for i, stmt := range slices.Backward(run.stmts) {
		if def, creates := stmt.(ast.Definition); creates && !checked.Existed[i] {
			if bad := flows.Through(keyOf(def).In(domain), def.Head().Name.Span); len(bad) > 0 {
				return tellAll(run.first+i, bad)
			}
		}
	}
	return nil
}

// flows are those of the given definitions and of all other domains, running or not.
func (c *Control) flows(domain ident.Domain, definitions []ast.Definition) *circles.Flows {
	flows, state := circles.New(c.cfg.FileRoot), c.State()
	flows.Add(domain, definitions)
	for _, name := range state.DomainNames() {
		if name != domain {
			flows.Add(name, c.readable(state.Domains[name]))
		}
	}
	return flows
}

// readable gives the definitions of a domain; none if they cannot be read, which is told where the domain is installed.
func (c *Control) readable(d *registry.Domain) []ast.Definition {
	definitions, _ := c.parsed.base(d)
	return definitions
}
