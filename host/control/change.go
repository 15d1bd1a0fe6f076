// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// plans is how often a statement is planned anew because its domain changed before its effect (nspl 2.4).
const plans = 8

// change executes CREATE, ALTER or DROP of a model outside a transaction.
func (c *Control) change(h head) answer {
	if a, ok := c.enter(h); !ok {
		return a
	}
	defer c.unlock(h.domain)
	for range plans {
		d, a, ok := c.selected(h)
		if !ok {
			return a
		}
		plan, bad := c.survey.Change(d, h.stmt)
		if len(bad) > 0 {
			return answer{diagnostics: bad}
		}
		if plan.Change.Existed[0] {
			text := named(h.stmt) + " already exists; nothing changed"
			if plan.Change.Notices[0] != "" {
				text = plan.Change.Notices[0]
			}
			return answer{text: text, alreadyExisted: true}
		}
		if idle(plan) {
			return replyTo(plan)
		}
		if bad := c.prepareAll(d, plan).In(1); len(bad) > 0 {
			if _, creates := h.stmt.(ast.Definition); !creates {
				h.locate(bad) // their places are those of a stored text
			}
			return answer{diagnostics: bad}
		}
		a, stale := c.mutate(h, d, plan, replyTo(plan))
		if !stale {
			return a
		}
	}
	return refuse(fault.StagePlan, fault.ControlPlanning, h.span, "domain "+string(h.domain)+" kept changing while the statement was planned")
}

// enter judges the selected domain and takes its alteration lock.
func (c *Control) enter(h head) (answer, bool) {
	if _, a, ok := c.selected(h); !ok {
		return a, false
	}
	if !c.lock(h.domain) {
		return refuse(fault.StageAdmit, fault.DomainBusy, h.span, "another change of domain "+string(h.domain)+" is under way"), false
	}
	return answer{}, true
}

// selected is the domain the statement acts on, in the newest committed state.
func (c *Control) selected(h head) (*registry.Domain, answer, bool) {
	if h.domain == "" {
		return nil, refuse(fault.StageResolve, fault.DomainUnselected, h.span, "no domain is selected"), false
	}
	d := c.State().Domains[h.domain]
	if d == nil {
		return nil, refuse(fault.StageResolve, fault.DomainUnknown, h.span, "there is no domain "+string(h.domain)), false
	}
	return d, answer{}, true
}

// prepare has the module of a bound definition judged before anything is committed. It may take a minute, so the caller holds at most the
// alteration lock of the domain. Anything but a WASM processor is nothing to judge.
func (c *Control) prepare(d *registry.Domain, s ast.Statement) fault.Diagnostics {
	one, ok := s.(*ast.CreateWASM)
	if !ok || c.cfg.Modules == nil || one.Version.Latest {
		return nil
	}
	r := d.Resources[one.Resource.Name]
	if r == nil || r.Version(one.Version.Number) == nil {
		return nil // told already
	}
	err := c.cfg.Modules.Prepare(c.ctx, ModuleBinding{
		Processor: ident.Ref{Domain: d.Name, Kind: ident.KindWASM, Name: one.DefName()}, Resource: one.Resource.Name,
		Version: one.Version.Number, Digest: r.Version(one.Version.Number).Digest, File: one.File.Value,
		MaxMemory: one.MaxMemory.Bytes, MaxFuel: one.MaxFuel.Value,
	})
	switch {
	case err == nil:
		return nil
	case c.ctx.Err() != nil:
		return fault.Diagnostics{complaint(fault.StageAdmit, fault.ControlClosed, "the node is stopping")}
	}
	list := fromError(fault.StagePlan, fault.NodeFailed, err)
	for i := range list {
		if !list[i].Located {
			list[i].Located, list[i].Span = true, one.File.Span
		}
	}
	return list
}

// prepareAll judges the modules of a planned step.
func (c *Control) prepareAll(d *registry.Domain, s planner.Step) planner.Findings {
	for _, p := range s.Change.Puts {
		if bad := c.prepare(d, p.Definition); len(bad) > 0 {
			return planner.At(s.Bringing(p.Ref), bad)
		}
	}
	return nil
}

// mutation is the command body of a planned change, with places for new runtime nodes.
func (c *Control) mutation(d *registry.Domain, s planner.Step) *registry.MutateModels {
	m, place := s.Mutation(d, GrammarVersion)
	m.Assign = c.cfg.Scheduler.Schedule(c.State(), d.Name, place)
	return m
}

// named is the object of a statement, `RELAY temps`.
func named(s ast.Statement) string {
	switch one := s.(type) {
	case ast.Definition:
		return object(one.DefKind(), one.DefName())
	case *ast.AlterRelay:
		return object(ident.KindRelay, one.Name.Name)
	case *ast.AlterWASM:
		return object(ident.KindWASM, one.Name.Name)
	case *ast.Rebind:
		return "REBIND of " + object(ident.KindResource, one.Resource.Name)
	case *ast.ResetWASM:
		return "RESET of " + object(ident.KindWASM, one.Name.Name) // without the key, which may be sensitive
	case *ast.Drop:
		return object(one.Kind, one.Name.Name)
	default:
		return strings.TrimSuffix(print.Redacted(s), ";")
	}
}

func object(k ident.Kind, n ident.Name) string { return ident.Ref{Kind: k, Name: n}.String() }

// changed says what a model statement did.
func changed(s ast.Statement) string {
	switch s.(type) {
	case *ast.Drop:
		return named(s) + " dropped"
	case *ast.AlterRelay, *ast.AlterWASM:
		return named(s) + " altered"
	default:
		return named(s) + " created"
	}
}
