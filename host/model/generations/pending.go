// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// PendingOf returns the pending generation of a view, or nil. def may be nil.
func PendingOf(def ast.Definition) *ast.PendingGeneration { return astutil.CompiledOf(def).Pending }

// Adopt makes the views of a pending change switch to their pending generations.
func (p *Planner) Adopt(change string) { p.ending[change] = ast.EndedGeneration{} }

// Restage ends a pending change whose statements begin again with other generations.
func (p *Planner) Restage(change string) {
	p.Adopt(change)
	p.discards = true
}

// Abandon drops the generations of a pending change, and records why.
func (p *Planner) Abandon(change string, code fault.Code, reason string) {
	p.ending[change] = ast.EndedGeneration{Code: code, Reason: reason}
}

// Switches reports whether EndPending has found a generation to adopt.
func (p *Planner) Switches() bool { return len(p.adopted) > 0 }

// An EndedView has the parts and the records of a view without its pending generation.
type EndedView struct {
	Ref      ident.Ref
	Parts    []ast.Definition
	Compiled *ast.Compiled
}

// EndPending finds the pending generations that end, or that the last statements outdate. Those have
// touched the objects in recent. resets lists the operators that start again.
//
// It returns their views, and d.Before without those generations. The caller must use that catalog
// until RevealPending, so that no code which compiles views has to know of pending parts.
func (p *Planner) EndPending(d Domain, recent, resets []ident.Ref) (before catalog.Catalog, ended []EndedView) {
	var views []ast.Definition
	for view := range d.Before.OfKind(ident.KindView) {
		if PendingOf(view) != nil {
			views = append(views, view)
		}
	}
	if len(views) == 0 {
		return d.Before, nil
	}

	// The views of one change end together, so all changes that end must be known before any is hidden.
	outdated := d.outdatedObjects(recent, resets)
	for _, view := range views {
		pending := PendingOf(view)
		_, ends := p.ending[pending.Change]
		if !ends && slices.ContainsFunc(pending.Objects, func(o ast.Object) bool { return outdated[o] }) {
			p.Abandon(pending.Change, fault.DomainSuperseded, "a newer change has cancelled it")
		}
	}
	before = d.Before
	for _, view := range views {
		if _, ends := p.ending[PendingOf(view).Change]; ends {
			var active EndedView
			before, active = p.hidePending(before, view)
			ended = append(ended, active)
		}
	}
	return before, ended
}

// outdatedObjects returns those of the recent objects that have changed, and the tables and views that
// depend on them.
func (d Domain) outdatedObjects(recent, resets []ident.Ref) map[ast.Object]bool {
	changed := slices.DeleteFunc(slices.Clone(recent), func(ref ident.Ref) bool {
		old, next := d.Before.Find(ref), d.After.Find(ref)
		if ast.IsGenerated(old) {
			return !slices.Contains(resets, ref)
		}
		// Even a statement that repeats the active query cancels the pending one.
		if old == nil || next == nil || PendingOf(old) != nil {
			return false
		}
		return !rename.Rewritten(d.Committed, d.Before, ref) && astutil.Equivalent(old, next)
	})
	outdated := map[ast.Object]bool{}
	catalog.Closure(changed, func(ref ident.Ref, add func(ident.Ref)) {
		outdated[astutil.ObjectOf(ref)] = true
		add(d.Before.Declared(ref))
		for user := range d.Before.Referrers(ref) {
			add(user)
		}
	})
	return outdated
}

// hidePending returns a catalog without the pending generation of a view, and what is left of the view.
func (p *Planner) hidePending(definitions catalog.Catalog, view ast.Definition) (catalog.Catalog, EndedView) {
	ref := definitions.Ref(view)
	pending := PendingOf(view)
	ended := p.ending[pending.Change]
	ended.Change = pending.Change
	ended.Generation = pending.Compiled.Generation
	if ended.Code == "" && !p.discards {
		p.adopted[ref] = pending
	}
	compiled := astutil.CompiledOf(view)
	compiled.Pending = nil
	compiled.Ended = &ended

	// An active part can have a route to a pending one, so all parts are replaced.
	all := definitions.PartDefinitions(ref)
	active := partsWithout(definitions, ref, ast.IsPending)
	p.hidden = append(p.hidden, all...)
	p.hidden = append(p.hidden, view)
	for _, part := range all {
		definitions = definitions.Without(definitions.Ref(part))
	}
	for _, part := range active {
		definitions = definitions.With(part)
	}
	view = astutil.Clone(view)
	view.Head().Compiled = &compiled
	return definitions.With(view), EndedView{Ref: ref, Parts: active, Compiled: &compiled}
}

// RevealPending returns d.Before with the definitions that EndPending has hidden. It reports whether
// each adopted generation has the parts in d.After that it had while it was pending.
func (p *Planner) RevealPending(d Domain) (before catalog.Catalog, adopted bool) {
	before = d.Before
	adopted = true
	for _, old := range p.hidden {
		before = before.With(old)
		pending := p.adopted[ast.OwnerOf(old).In(d.After.Domain)]
		if pending == nil || pending.Probe || !ast.IsPending(old) || !old.DefKind().Operator() {
			continue
		}
		next := d.After.Find(d.After.Ref(old))
		adopted = adopted && next != nil && old.Head().StoredAs() == next.Head().StoredAs() &&
			pendingShape(old) == pendingShape(next)
	}
	return before, adopted
}

// WithoutRetired returns the parts of a view once its old generation is gone.
func WithoutRetired(definitions catalog.Catalog, view ident.Ref) []ast.Definition {
	return partsWithout(definitions, view, ast.IsRetired)
}

// partsWithout returns the parts of a view, without some of them and without the routes to those.
func partsWithout(definitions catalog.Catalog, view ident.Ref, omit func(ast.Definition) bool) []ast.Definition {
	toOmitted := func(r ast.Route) bool {
		return omit(definitions.Find(ident.Ref{Kind: ident.KindRelay, Name: r.To.Name}))
	}
	parts := slices.DeleteFunc(definitions.PartDefinitions(view), omit)
	for i, part := range parts {
		if table, ok := part.(*ast.CreateResultTable); ok && slices.ContainsFunc(table.Routes, toOmitted) {
			table = astutil.Clone(table)
			table.Routes = slices.DeleteFunc(table.Routes, toOmitted)
			parts[i] = table
		}
	}
	return parts
}

// pendingShape describes what the state of a pending operator depends on.
func pendingShape(def ast.Definition) string {
	if table, ok := def.(*ast.CreateResultTable); ok {
		return astutil.Shape(table.Inputs) + astutil.Shape(table.Key) + string(SendingTable(table))
	}
	return print.Statement(def)
}
