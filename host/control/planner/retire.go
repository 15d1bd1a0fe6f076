// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Retiring returns a planned step with its Retirement. queued is as in model.Candidate.Retire.
func (s Step) Retiring(queued []ident.Name) (_ Step, err error) {
	s.Retirement, err = s.Change.Retire(queued, model.HostFunctions(s.Before.Functions))
	return s, err
}

// DropRetiredEmitters plans their drop. delivered means that they have written all their rows.
// lapses has the reasons why some may have repeated rows.
func (d Domain) DropRetiredEmitters(
	emitters []ident.Name, delivered bool, lapses map[ident.Name]string,
) (Step, Findings) {
	s := Step{First: 1, delivered: delivered, lapses: lapses}
	for _, name := range emitters {
		s.Statements = append(s.Statements, &ast.Drop{Kind: ident.KindEmitter, Name: ast.Ident{Name: name}})
	}
	if !delivered {
		d.Options = append(slices.Clip(d.Options), model.BackfillContinuations(d.Catalog, emitters))
	}
	return d.Plan(s, nil)
}

// inheritedLapses returns the histories that pass the lapses of dropped retired emitters to their successors.
func (s Step) inheritedLapses(d *registry.Domain) (list []registry.History) {
	for _, ref := range s.Change.Drops {
		def := s.Before.Catalog.Find(ref)
		if !retired.Is(def) {
			continue
		}
		lapse := cmp.Or(s.lapses[ref.Name], d.History(registry.Key{Kind: ref.Kind, Name: ref.Name}).Inexact)
		successor := retired.SuccessorOf(s.Change.Catalog, def.Head().StoredAs())
		if successor != nil && lapse != "" {
			h := d.History(registry.Key{Kind: ref.Kind, Name: successor.DefName()})
			list = append(list, registry.History{Key: h.Key, Inexact: lapse, FormerSources: h.FormerSources})
		}
	}
	return list
}

// addRetirement amends the mutation of the step's Change.
func (s Step) addRetirement(d *registry.Domain, m *registry.MutateModels, grammar uint32) {
	after := s.Retirement.Catalog
	for _, def := range s.Retirement.Definitions {
		put := storedPut(model.Put{Ref: after.Ref(def), Definition: def, Dependencies: after.Dependencies(def)}, grammar)
		m.Puts = slices.DeleteFunc(m.Puts, func(p registry.Put) bool { return p.Key == put.Key })
		m.Puts = append(m.Puts, put)

		// The put of a retired emitter renames it, which keeps its state.
		if retired.Is(def) {
			former := d.FindStored(ident.KindEmitter, def.Head().StoredAs())
			m.Drops = slices.DeleteFunc(m.Drops, func(k registry.Key) bool { return k == former.Key })
			continue
		}
		if !put.Key.Kind.Runtime() {
			continue
		}

		// A successor starts in the shards of its predecessor.
		shards := d.Layout.At(s.formerKey(after.Ref(def)))
		m.Assign = append(m.Assign, registry.Assignment{Key: put.Key, Node: d.Owner(), SubtaskShards: shards})
	}
}
