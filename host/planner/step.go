// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
)

// Step is a part of a batch that commits as one: a maximal run of model statements, or one other statement (nspl 2.5, rule 5).
type Step struct {
	// First is the operation number of the first statement, from 1.
	First int
	// Statements have their defaults, and numbers for LATEST, once the step is planned. Planning
	// also sets the fields below.
	Statements    []ast.Statement
	Before, After Domain
	// Change is empty for START, STOP and RESET.
	Change model.Candidate
	Versions
	Level model.Level
}

// Last is the operation number of the last statement.
func (s Step) Last() int { return s.First + len(s.Statements) - 1 }

// Bringing is the last operation of the step that creates an object; Last if none does.
func (s Step) Bringing(ref ident.Ref) int {
	for i, stmt := range slices.Backward(s.Statements) {
		if def, ok := stmt.(ast.Definition); ok && s.After.Catalog.Ref(def) == ref {
			return s.First + i
		}
	}
	return s.Last()
}

// ofRun says whether a statement commits together with its like. CREATE RESOURCE does not (nspl 2.2).
func ofRun(s ast.Statement) bool { return ast.TraitsOf(s).Class == ast.ClassModel }

// Cut divides statements that a transaction may hold into steps, and plans none.
func Cut(stmts []ast.Statement) (steps []Step) {
	for from, to := 0, 1; from < len(stmts); from, to = to, to+1 {
		for ofRun(stmts[from]) && to < len(stmts) && ofRun(stmts[to]) {
			to++
		}
		steps = append(steps, Step{First: from + 1, Statements: stmts[from:to:to]})
	}
	return steps
}

// Change plans a CREATE, ALTER, REBIND or DROP outside a transaction, as operation 1.
func (d Domain) Change(stmt ast.Statement) (Step, Findings) {
	s, bad := d.Plan(Step{First: 1, Statements: []ast.Statement{stmt}}, nil)
	if len(bad) > 0 && bad[0].Code == fault.DomainRunning {
		bad[0].Message = "domain " + string(d.Stored.Name) + " runs, and this change needs it stopped"
	}
	return s, bad
}

// Batch plans a transaction as COMMIT would apply it. With findings, the last step is the one that was refused.
func (d Domain) Batch(stmts []ast.Statement) ([]Step, Findings) {
	steps := Cut(stmts)
	for i := range steps {
		var bad Findings
		if steps[i], bad = d.Plan(steps[i], nil); len(bad) > 0 {
			return steps[:i+1], bad
		}
		d = steps[i].After
	}
	return steps, nil
}

// Plan completes one step. frozen is what an admitted COMMIT has decided for LATEST.
func (d Domain) Plan(s Step, frozen []registry.Frozen) (Step, Findings) {
	s.Before, s.After = d, d
	switch one := s.Statements[0].(type) {
	case *ast.Start, *ast.Stop:
		s.After.Running = !d.Running
		return s, d.lifecycle(s.First, one)
	case *ast.ResetState:
		if one.Domain.Name != d.Stored.Name {
			return s, refusal(s.First, fault.StageAdmit, fault.TransactionContent, one.Domain.Span, "the transaction is bound to domain "+string(d.Stored.Name))
		}
		s.Level = model.LevelEntityPause
		_, bad := d.Reset(one)
		return s, At(s.First, bad)
	}
	s, bad := d.bind(s, frozen)
	if len(bad) > 0 {
		return s, bad
	}
	change, diagnostics := model.CheckChanges(d.Catalog, s.Statements, d.pace())
	if len(diagnostics) > 0 {
		return s, d.outdated(s, s.locate(diagnostics, change.At))
	}
	s.Change, s.After.Catalog = *change, change.Catalog
	s.Statements = s.After.expand(s.Statements)
	if d.Running && !change.Live {
		return s, d.needsStop(s)
	}
	if d.Running && slices.ContainsFunc(change.Puts, func(p model.Put) bool { return p.Pauses }) {
		s.Level = model.LevelEntityPause
	}
	return s, s.oversized()
}

// locate tells the diagnostics of the model at their operations; one that no change caused at the last.
func (s Step) locate(diagnostics fault.Diagnostics, at []int) Findings {
	list := At(s.Last(), diagnostics)
	for i, change := range at {
		if change >= 0 {
			list[i].Operation = s.First + change
		}
	}
	return list
}

func (d Domain) needsStop(s Step) Findings {
	why := d.runs("this change needs it stopped")
	if drops := s.Change.Drops; len(drops) > 0 && drops[0].Kind == ident.KindWASM {
		why = d.misses(drops[0].Name)
	}
	return refusal(s.Last(), fault.StagePlan, fault.DomainRunning, s.Statements[len(s.Statements)-1].Where(), why)
}

func (d Domain) runs(why string) string {
	return "domain " + string(d.Stored.Name) + " runs at this point, and " + why
}

func (d Domain) misses(processor ident.Name) string {
	return d.runs(ident.Ref{Kind: ident.KindWASM, Name: processor}.String() + " is not created again")
}

// Mutation is the command that stores a planned change in d, as texts of a grammar version. The caller places the new runtime nodes.
func (s Step) Mutation(d *registry.Domain, grammar uint32) (m *registry.MutateModels, unplaced []registry.Key) {
	m = &registry.MutateModels{Domain: d.Name, Base: d.Model, Drops: keys(s.Change.Drops), Binds: slices.Clone(s.Binds)}
	for _, r := range s.Change.Renewals {
		m.Renew = append(m.Renew, registry.Renewal(r))
	}
	for _, p := range s.Change.Puts {
		key := registry.Key{Kind: p.Ref.Kind, Name: p.Ref.Name}
		m.Puts = append(m.Puts, registry.Put{
			Key: key, Text: print.Statement(p.Definition), Grammar: grammar, Dependencies: keys(p.Dependencies), CapacityOnly: p.CapacityOnly, Paused: p.Pauses,
		})
		if client, ok := p.Definition.(*ast.CreateClient); ok {
			m.Puts[len(m.Puts)-1].Descriptor = client.Terms().Stored()
		}
		if key.Kind.Runtime() && !d.Schedule.Has(key) {
			unplaced = append(unplaced, key)
		}
	}
	return m, unplaced
}

func keys(refs []ident.Ref) []registry.Key {
	list := make([]registry.Key, len(refs))
	for i, r := range refs {
		list[i] = registry.Key{Kind: r.Kind, Name: r.Name}
	}
	return list
}

// Replaced returns the existing definitions that the step alters or drops.
func (s Step) Replaced() []registry.Key {
	refs := slices.Clone(s.Change.Drops)
	for _, p := range s.Change.Puts {
		if s.Before.Catalog.Find(p.Ref) != nil {
			refs = append(refs, p.Ref)
		}
	}
	return keys(refs)
}
