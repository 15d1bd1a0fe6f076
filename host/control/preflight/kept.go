// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"sync"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// Read is planner.Read with the trees of the last call for this domain.
func (v *Surveyor) Read(d *registry.Domain) (planner.Domain, fault.Diagnostics) {
	kept, _ := v.domains.Load(d.Name)
	known, _ := kept.(planner.Domain)
	now, bad := planner.Read(d, known)
	if len(bad) == 0 {
		v.domains.Store(d.Name, now)
	}
	if v.Connectors != nil {
		now.Connectors = sync.OnceValue(func() planner.Connectors { return v.Connectors(d.Name) })
	}
	return now, bad
}

// Change plans and surveys one statement outside a transaction.
func (v *Surveyor) Change(d *registry.Domain, stmt ast.Statement) (planner.Step, fault.Diagnostics) {
	at, unreadable := v.Read(d)
	if len(unreadable) > 0 {
		return planner.Step{}, unreadable
	}
	s, bad := at.Change(stmt)
	if len(bad) == 0 {
		bad = v.Survey(s)
	}
	return s, bad.In(1)
}

// Start surveys a START outside a transaction.
func (v *Surveyor) Start(d *registry.Domain, s *ast.Start) fault.Diagnostics {
	at, _ := v.Read(d) // what cannot be read is told where it is installed
	return v.circles(planner.Step{First: 1, Statements: []ast.Statement{s}, After: at}).In(1)
}

// Commit plans and surveys a whole transaction.
func (v *Surveyor) Commit(d *registry.Domain, t *registry.Transaction) ([]planner.Step, fault.Diagnostics) {
	v.drafts.Delete(t.ID)
	at, stmts, unreadable := v.transaction(d, t)
	if len(unreadable) > 0 {
		return nil, unreadable
	}
	steps, bad := at.Batch(stmts)
	if len(bad) == 0 {
		bad = v.Survey(steps...)
	}
	return steps, bad.In(0)
}

func (v *Surveyor) transaction(d *registry.Domain, t *registry.Transaction) (planner.Domain, []ast.Statement, fault.Diagnostics) {
	at, unreadable := v.Read(d)
	stmts, bad := planner.Operations(t)
	return at, stmts, append(unreadable, bad...)
}

// Queue plans and surveys further operations of a transaction. It gives those before the first that is refused, and diagnostics if that leaves
// none. The caller calls keep once it has stored them, so that the next call need not plan them again.
func (v *Surveyor) Queue(d *registry.Domain, t *registry.Transaction, stmts []ast.Statement) (queued []planner.Queued, keep func(), _ fault.Diagnostics) {
	first := int(t.Count) + 1
	kept, _ := v.drafts.LoadAndDelete(t.ID)
	draft, _ := kept.(*planner.Draft)
	if draft == nil || !draft.Follow(d, int(t.Count)) {
		at, earlier, unreadable := v.transaction(d, t)
		if len(unreadable) > 0 {
			return nil, nil, unreadable
		}
		var bad planner.Findings
		if draft, bad = at.Draft(earlier); len(bad) > 0 {
			return nil, nil, bad.In(0)
		}
	}
	queued, settled, bad := draft.Add(stmts)
	if found := v.Survey(settled...); len(found) > 0 {
		at := max(0, found[0].Operation-first)
		if found[0].Code == fault.ModelWriter { // the other domain may still give the file up
			queued[at].Lack = found[0].Message
		} else {
			queued, bad = queued[:at], found
		}
	}
	if len(queued) == 0 {
		return nil, nil, bad.In(first)
	}
	return queued, func() {
		if len(bad) == 0 {
			v.drafts.Store(t.ID, draft)
		}
	}, nil
}

// Sweep frees what is kept of domains that are gone and of transactions that are not open.
func (v *Surveyor) Sweep() {
	state := v.State()
	for name := range v.domains.Range {
		if state.Domains[name.(ident.Domain)] == nil {
			v.domains.Delete(name)
		}
	}
	for id := range v.drafts.Range {
		if t, known := state.Transaction(id.(ident.Reference)); !known || t.State != registry.TransactionOpen {
			v.drafts.Delete(id)
		}
	}
}
