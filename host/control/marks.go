// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/plain"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/marks"
)

// acknowledge clears the mark of a table, view or emitter. The response says what it has cleared.
func (ld *Leader) acknowledge(h call, s *ast.Acknowledge) response {
	d, a, ok := ld.selected(h)
	if !ok {
		return a
	}
	ref := ident.Ref{Domain: d.Name, Kind: s.Kind, Name: s.Name.Name}
	if !d.Definitions.Has(registry.Key{Kind: ref.Kind, Name: ref.Name}) {
		return reject(fault.StageResolve, fault.ObjectUnknown, s.Name.Span, "there is no "+ref.String())
	}
	parsed, bad := planner.Read(d, planner.Domain{})
	if len(bad) > 0 {
		return response{diagnostics: h.locate(bad)}
	}

	// Without a mark only the outcome is stored, so that a retry cannot acknowledge a later loss.
	var body registry.Body = &registry.Conclude{}
	text := object(ref.Kind, ref.Name) + " has nothing to acknowledge"
	resolver := marks.New(d, parsed.Catalog)
	if report := resolver.Report(ref); report != nil {
		body = resolver.Acknowledge(ref)
		text = object(ref.Kind, ref.Name) + " acknowledged: " + plain.Line(report.Text())
	}
	a, dropped := ld.commitBody(h, body, text)
	if dropped {
		return reject(fault.StageApply, fault.DomainUnknown, h.span, "there is no domain "+string(d.Name))
	}
	return a
}

// marks returns the marks of a restored domain: those of the archive, those of sinks that may be ahead of it,
// and one for each table or view whose source does not continue where its state was archived.
func (r Restored) marks(definitions catalog.Catalog) (list []loss.Mark) {
	if r.Sources.WithState {
		list = slices.Clone(r.Definitions.Marks)
	}
	for _, update := range marks.RestoredSinks(definitions) {
		list = update.ApplyTo(list, 0)
	}
	if !r.Sources.WithState {
		return list
	}
	archived := r.definitionsByRef()
	for def := range definitions.OfKind(ident.KindIngestor) {
		ref := definitions.Ref(def)
		rewound := archived[ref].Rewound && r.Sources.WithPositions
		at := r.resumption(def.(*ast.CreateIngestor), definitions.Client(def), rewound, archived[ref].FormerSources)
		if at.inexact == "" || !ast.IsGenerated(def) || definitions.Idle(def) {
			continue
		}
		const cause = "it was restored without the positions of its source, so rows may be missing or count twice"
		update := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}}
		if _, ok := generations.MarkedPart(definitions, ref); ok {
			origin := loss.Object{Kind: ref.Kind, Name: def.Head().StoredAs()}
			list = registry.MarkUpdate{Origin: origin, Update: update}.ApplyTo(list, 0)
			continue
		}
		for relay := range definitions.Downstream(ref) { // the tables of one slot share an ingestor
			owner := definitions.Find(definitions.Declared(relay))
			if compiled := owner.Head().Compiled; compiled != nil {
				origin := loss.Object{
					Kind: owner.DefKind(), Name: owner.Head().StoredAs(),
					Generation: uint64(cmp.Or(compiled.FirstGeneration, compiled.Generation)),
				}
				list = registry.MarkUpdate{Origin: origin, Update: update}.ApplyTo(list, 0)
			}
		}
	}
	return list
}
