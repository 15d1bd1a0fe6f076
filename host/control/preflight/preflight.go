// SPDX-License-Identifier: Apache-2.0

// Package preflight plans statements against committed domains and checks what the planner cannot
// see: other domains, and the files and connectors of the node that would run the result.
//
// Its results hold only for the moment. It runs before a command is proposed, never during replay.
package preflight

import (
	"path/filepath"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// Use is a client, ingestor or emitter that an operation defines.
type Use struct {
	Operation  int
	Definition ast.Definition
	// Client is the definition's client, or the definition itself. It is nil if there is none.
	Client *ast.CreateClient
}

// Checker validates definitions against the connectors and permitted paths of a node.
type Checker interface {
	// Check reports each error at the operation of its use. The uses have passed the model's checks.
	Check(domain ident.Domain, uses []Use) planner.Findings
}

// FeedsFunc runs Feeds on the node that owns a domain.
type FeedsFunc func(domain ident.Domain, sources []Source, sinks []string) [][]int

// Validator plans and checks statements, caching parsed definitions and the plans of open
// transactions. It is safe for concurrent use.
type Validator struct {
	Checker Checker
	// Connectors returns the connectors available to a domain. Nil means only those with a short form.
	Connectors func(ident.Domain) planner.Connectors
	// Feeds is nil to use the local file system.
	Feeds FeedsFunc
	// FileRoot is the base of relative client roots on this node.
	FileRoot string
	// State returns the newest committed state.
	State func() *registry.State

	domains sync.Map // ident.Domain to the planner.Domain last read
	drafts  sync.Map // ident.Reference to *planner.Draft; a draft is removed while it is in use
}

// Read parses a committed domain, reusing the definitions that have not changed since the last call.
func (v *Validator) Read(d *registry.Domain) (planner.Domain, fault.Diagnostics) {
	cached, _ := v.domains.Load(d.Name)
	known, _ := cached.(planner.Domain)
	now, bad := planner.Read(d, known)
	if len(bad) == 0 {
		v.domains.Store(d.Name, now)
	}
	if v.Connectors != nil {
		now.Connectors = sync.OnceValue(func() planner.Connectors { return v.Connectors(d.Name) })
	}
	return now, bad
}

// Change plans and checks one statement outside a transaction.
func (v *Validator) Change(d *registry.Domain, stmt ast.Statement) (planner.Step, fault.Diagnostics) {
	at, unreadable := v.Read(d)
	if len(unreadable) > 0 {
		return planner.Step{}, unreadable
	}
	s, bad := at.Change(stmt)
	if len(bad) == 0 {
		bad = v.Check(s)
	}
	return s, bad.In(1)
}

// Start checks a START outside a transaction.
func (v *Validator) Start(d *registry.Domain, s *ast.Start) fault.Diagnostics {
	at, _ := v.Read(d) // installation reports an unreadable domain
	return v.checkCycles(planner.Step{First: 1, Statements: []ast.Statement{s}, After: at}).In(1)
}

// Commit plans and checks a whole transaction.
func (v *Validator) Commit(d *registry.Domain, t *registry.Transaction) ([]planner.Step, fault.Diagnostics) {
	v.drafts.Delete(t.ID)
	at, stmts, unreadable := v.transaction(d, t)
	if len(unreadable) > 0 {
		return nil, unreadable
	}
	steps, bad := at.Batch(stmts)
	if len(bad) == 0 {
		bad = v.Check(steps...)
	}
	return steps, bad.In(0)
}

func (v *Validator) transaction(d *registry.Domain, t *registry.Transaction) (planner.Domain, []ast.Statement, fault.Diagnostics) {
	at, unreadable := v.Read(d)
	stmts, bad := planner.Operations(t)
	return at, stmts, append(unreadable, bad...)
}

// Queue plans and checks further operations of a transaction. It returns those before the first
// invalid one, or diagnostics if there are none. Calling keep after they are stored caches the
// plan.
func (v *Validator) Queue(d *registry.Domain, t *registry.Transaction, stmts []ast.Statement) (queued []planner.Queued, keep func(), _ fault.Diagnostics) {
	first := int(t.Count) + 1
	cached, _ := v.drafts.LoadAndDelete(t.ID)
	draft, _ := cached.(*planner.Draft)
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
	if found := v.Check(settled...); len(found) > 0 {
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

// Sweep evicts dropped domains and finished transactions from the caches.
func (v *Validator) Sweep() {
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

// Check returns the errors of the first check that a step fails.
func (v *Validator) Check(steps ...planner.Step) planner.Findings {
	for _, s := range steps {
		for _, check := range []func(planner.Step) planner.Findings{v.CheckNode, v.checkWriters, v.checkCycles} {
			if bad := check(s); len(bad) > 0 {
				return bad
			}
		}
	}
	return nil
}

// CheckNode runs only the Checker.
func (v *Validator) CheckNode(s planner.Step) planner.Findings {
	var uses []Use
	for i, stmt := range s.Statements {
		switch stmt.(type) {
		case *ast.CreateClient, *ast.CreateIngestor, *ast.CreateEmitter:
			def := stmt.(ast.Definition)
			uses = append(uses, Use{s.First + i, def, s.After.Catalog.Client(def)})
		}
	}
	if len(uses) == 0 {
		return nil
	}
	return v.Checker.Check(s.After.Catalog.Domain, uses)
}

// others returns the catalogs of all other domains, running or not. An unreadable one is empty.
func (v *Validator) others(s planner.Step) (list []catalog.Catalog) {
	state := v.State()
	for _, name := range state.DomainNames() {
		if name != s.After.Catalog.Domain {
			d, _ := v.Read(state.Domains[name])
			list = append(list, d.Catalog)
		}
	}
	return list
}

// checkWriters rejects an emitter whose target another emitter already writes. Concurrent commands
// in two domains may both pass; the file lock then blocks the second emitter, and its status says
// so.
func (v *Validator) checkWriters(s planner.Step) (bad planner.Findings) {
	others := sync.OnceValue(func() []catalog.Catalog { return v.others(s) })
	for i, stmt := range s.Statements {
		e, emits := stmt.(*ast.CreateEmitter)
		if !emits {
			continue
		}
		file := s.After.Catalog.Target(e)
		alias, what := "", "to this target"
		if _, name := s.After.Catalog.File(e); name != "" {
			alias, what = v.otherSpelling(file), "this file"
		}
		writers := slices.Collect(s.After.Catalog.Writers(alias))
		for _, other := range others() {
			writers = slices.AppendSeq(slices.AppendSeq(writers, other.Writers(file)), other.Writers(alias))
		}
		for _, writer := range writers {
			if writer != s.After.Catalog.Ref(e) {
				d := fault.At(fault.StagePlan, fault.ModelWriter, e.Sink.Where(),
					"EMITTER "+string(writer.Name)+" of domain "+string(writer.Domain)+" writes "+what+" already", "give each emitter its own path")
				d.Related = []ident.Ref{writer}
				bad = append(bad, planner.Finding{Operation: s.First + i, Diagnostic: d})
			}
		}
	}
	return bad
}

// otherSpelling converts a relative path to an absolute one and vice versa.
func (v *Validator) otherSpelling(file string) string {
	if !filepath.IsAbs(file) {
		return filepath.Join(v.FileRoot, file)
	}
	relative, _ := filepath.Rel(v.FileRoot, file) // empty, which nobody writes, if there is none
	return relative
}
