// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Staging is the plan for building the new generations of a change before its statements take effect.
type Staging struct {
	// Early has the indexes of the statements that cannot wait for the switch.
	Early []int
	// Views lists those that get a pending generation.
	Views []ident.Ref

	// final is the domain after all statements, and planner is what has chosen its generations.
	final      Domain
	planner    *Planner
	statements []ast.Statement
}

// Staging returns the plan for building some of the new generations in changes before the statements
// take effect, or nil if there is none. d is the domain after all statements, which must neither rename
// anything nor reset a table.
func (p *Planner) Staging(d Domain, statements []ast.Statement, changes []ViewChange) *Staging {
	mustVerify := slices.ContainsFunc(changes, ViewChange.MustVerify)
	if !d.Running && !mustVerify || p.Switches() || p.Restoration != nil {
		return nil
	}
	s := &Staging{final: d, planner: p, statements: statements}
	for _, change := range changes {
		if d.adopts(change.Ref) || change.MustVerify() || change.HasFallback {
			s.Views = append(s.Views, change.Ref)
		}
	}
	if len(s.Views) == 0 {
		return nil
	}

	// The views may read new objects. Then all new objects that do not depend on a change are created at once,
	// so that none misses the first rows of a table. So are clients, whose secrets must not be stored in a view.
	isNew := func(ref ident.Ref) bool { return d.Before.Find(d.After.Declared(ref)) == nil }
	needsNew := slices.ContainsFunc(d.withDependencies(s.Views...), isNew)
	for i, change := range statements {
		def, creates := change.(ast.Definition)
		if !creates {
			continue
		}
		ref, isClient := d.After.Ref(def), def.DefKind() == ident.KindClient
		switch {
		case (needsNew || isClient) && isNew(ref) && d.After.Find(ref) != nil && d.isIndependent(ref):
			s.Early = append(s.Early, i)
		case isClient:
			return nil
		}
	}
	return s
}

// adopts reports whether a new generation can run without its readers, and get them later. One that only
// appends would have sent its rows by then, and one whose function changes would have called the old one.
func (d Domain) adopts(view ident.Ref) bool {
	out := d.Outcomes[view]
	if d.ChangesFunction(out.Parts) {
		return false
	}
	for _, shared := range out.Compiled.Shared {
		if input := shared.In(d.After.Domain); d.Outcomes[input].StartsAgain() && !d.adopts(input) {
			return false
		}
	}
	return out.Compiled.Updating || publicTable(out.Parts, view.Name) != nil && !d.After.HasReader(view.Name)
}

// withDependencies returns some objects and all that they name after the changes, directly or not.
func (d Domain) withDependencies(refs ...ident.Ref) []ident.Ref {
	return catalog.Closure(refs, func(ref ident.Ref, add func(ident.Ref)) {
		if def := d.After.Find(ref); def != nil {
			add(d.After.Declared(ref))
			for _, dependency := range append(d.After.Dependencies(def), d.After.IndexedBy(def)...) {
				add(dependency)
			}
		}
	})
}

// isIndependent reports whether an object depends only on what is new or unchanged.
func (d Domain) isIndependent(ref ident.Ref) bool {
	return !slices.ContainsFunc(d.withDependencies(ref), func(ref ident.Ref) bool {
		old, next := d.Before.Find(ref), d.After.Find(ref)
		return old != nil && (next == nil || astutil.Shape(old) != astutil.Shape(next) || d.Outcomes[ref].StartsAgain())
	})
}

// changedObjects returns the objects that the statements define or drop.
func (s *Staging) changedObjects() (objects []ast.Object) {
	for _, change := range s.statements {
		switch change := change.(type) {
		case ast.Definition:
			objects = append(objects, ast.Object{Kind: change.DefKind(), Name: change.DefName()})
		case *ast.Alter:
			objects = append(objects, ast.Object{Kind: change.Kind, Name: change.Name.Name})
		case *ast.Drop:
			for _, name := range change.Names() {
				objects = append(objects, ast.Object{Kind: change.Kind, Name: name.Name})
			}
		}
	}
	return objects
}

// Final returns the definitions after the switch.
func (s *Staging) Final() catalog.Catalog { return s.final.After }

// Prepare makes the planner of the check that adds the pending generations end the same pending changes
// as the statements do. It adopts none of them.
func (s *Staging) Prepare(p *Planner) {
	p.discards = true
	maps.Copy(p.ending, s.planner.ending)
}

// A StagedView has the definitions that add a pending generation to a view.
type StagedView struct {
	// Pending is the record to store with the view.
	Pending *ast.PendingGeneration
	// Added has the new parts, which are marked as pending and have no storage names yet.
	Added []ast.Definition
	// Exporters has the existing result tables that get a route to one of them.
	Exporters []ast.Definition
}

// Stage returns the pending generation of one of s.Views. definitions has the early statements and the
// views that were staged before. change has the reference, the user and the other statements; only the
// first view stores them.
func (s *Staging) Stage(definitions catalog.Catalog, view ident.Ref, change ast.PendingGeneration) StagedView {
	staged := StagedView{Pending: s.pendingRecord(view, change)}

	// The old generation still has the relay and the schema of the view, so the new one gets other names.
	hidden := ident.Name(fmt.Sprintf("%s__%d%s", view.Name, staged.Pending.Compiled.Generation, unreadSuffix))
	hide := rename.Mapping(func(kind ident.Kind, name ident.Name) ident.Name {
		if name == view.Name && astutil.IsRelayOrSchema(ident.Ref{Kind: kind}) {
			return hidden
		}
		return name
	})
	final := s.final.After
	for _, part := range final.PartDefinitions(view) {
		ref := final.Ref(part)
		old := definitions.Find(ref)
		switch {
		case old != nil && ref.Name != view.Name:
			if exporter := withExportRoutes(definitions, old, part); exporter != nil {
				staged.Exporters = append(staged.Exporters, exporter)
			}
		case astutil.IsRelayOrSchema(ref) && sqlparts.FeedOperator(definitions, ref.Name) != nil:
			// A feed is never pending. It is added to its operator together with its first reader.
		default:
			part = astutil.CloneWithoutSpans(hide.Apply(final, part))
			part.Head().StorageName = ""
			part.Head().Generated.Pending = true
			part.Head().Generated.Retired = false
			staged.Added = append(staged.Added, part)
		}
	}
	return staged
}

// pendingRecord returns StagedView.Pending.
func (s *Staging) pendingRecord(view ident.Ref, change ast.PendingGeneration) *ast.PendingGeneration {
	pending := ast.PendingGeneration{Change: change.Change}
	if view == s.Views[0] {
		pending = change
		pending.Objects = s.changedObjects()
	}
	out := s.final.Outcomes[view]
	pending.Plan = out.Change.Plan
	pending.Compiled = *out.Compiled
	pending.Probe = !s.final.adopts(view)
	pending.Serial = out.serial
	pending.Statistics = out.statistics
	pending.Lost = s.planner.Lost[view.Name]
	pending.Objects = slices.Concat(pending.Objects, out.Compiled.Uses, []ast.Object{astutil.ObjectOf(view)})
	return &pending
}

// withExportRoutes returns a copy of an old part with the routes to the next result table that it has
// after the switch, as next. It returns nil if there are no new ones.
func withExportRoutes(definitions catalog.Catalog, old, next ast.Definition) ast.Definition {
	table, ok := old.(*ast.CreateResultTable)
	if !ok {
		return nil
	}
	var exports []ast.Route
	for _, route := range ast.ProcessorOf(next).Routes {
		if IsExportRoute(next, route) && definitions.Find(ident.Ref{Kind: ident.KindRelay, Name: route.To.Name}) == nil {
			exports = append(exports, route)
		}
	}
	if len(exports) == 0 {
		return nil
	}
	table = astutil.CloneWithoutSpans(table)
	table.Routes = append(table.Routes, exports...)
	return table
}

// Check returns an error if one of the added parts depends on something that must wait for the switch.
// definitions has all pending generations and the feeds that they read.
func (s *Staging) Check(definitions catalog.Catalog, added []ast.Definition) fault.Diagnostics {
	for _, part := range added {
		if !s.canRun(definitions, part) {
			return fault.Diagnostics{fault.At(fault.StagePlan, fault.SQLUnsupported, fault.Span{},
				ast.OwnerOf(part).String()+" depends on another change", "")}
		}
	}
	return nil
}

// canRun reports whether a pending part gets the same input in definitions as it will after the switch.
func (s *Staging) canRun(definitions catalog.Catalog, part ast.Definition) bool {
	view := ast.OwnerOf(part).In(definitions.Domain)
	if ingestor, ok := part.(*ast.CreateIngestor); ok && sqlparts.TableOf(definitions, ingestor) == view.Name {
		return false // its table gets another source
	}
	if final, ok := s.final.After.Find(view).(*ast.CreateView); ok && s.final.movedColumnsOf(final) != nil {
		return false // until the switch, a field of the same name has the values of another column
	}
	same := true
	catalog.Closure(definitions.Dependencies(part), func(ref ident.Ref, add func(ident.Ref)) {
		now, final := definitions.Find(ref), s.final.After.Find(ref)
		owner := definitions.Declared(ref)
		switch {
		case ast.IsPending(now):
		case now != nil && ref.Kind == ident.KindUDF && !s.final.adopts(view): // a probe only tests the history
		case now == nil || final == nil || astutil.FixedShape(now) != astutil.FixedShape(final):
			same = false
		case owner != view &&
			astutil.CompiledOf(definitions.Find(owner)).Generation != astutil.CompiledOf(s.final.After.Find(owner)).Generation:
			same = false
		default:
			for _, dependency := range definitions.Dependencies(now) {
				add(dependency)
			}
		}
	})
	return same
}
