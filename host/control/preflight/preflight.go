// SPDX-License-Identifier: Apache-2.0

// Package preflight plans statements against committed domains and checks what the planner cannot
// see: other domains, and the files and connectors of the node that would run the result.
//
// Its results hold only for the moment. It runs before a command is proposed, never during replay.
package preflight

import (
	"cmp"
	"path/filepath"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Use is a client, ingestor or emitter that an operation defines.
type Use struct {
	Operation  int
	Definition ast.Definition
	// Client is the definition's client, or the definition itself. It is nil if there is none.
	Client *ast.CreateClient
	// Parquet means that the codec is FROM PARQUET, which has connectors of its own.
	Parquet bool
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
	// Protobuf compiles the sources of PROTOBUF codecs.
	Protobuf planner.ProtobufCompiler
	// HashMaps validates the files of hash maps.
	HashMaps planner.HashMapValidator
	// ModuleChecksum identifies the bytes of WASM modules.
	ModuleChecksum planner.ModuleChecksum
	// Functions runs WASM functions.
	Functions model.FunctionHosts
	// Sources describes the sources of mirrors and of tables with LIKE SOURCE.
	Sources infer.Describer
	// Watermarks observes the operators of the views that are changed.
	Watermarks generations.WatermarkReader
	// StoredRows is planner.Domain.StoredRows.
	StoredRows func(resultTable ident.Ref) int64
	// Feeds is nil to use the local file system.
	Feeds FeedsFunc
	// FileRoot is the base of relative client roots on this node.
	FileRoot string
	// State returns the newest committed state.
	State func() *registry.State

	domains sync.Map // ident.Domain to the planner.Domain last read
	drafts  sync.Map // ident.Reference to *planner.Draft; a draft is removed while it is in use
	// draftBytes maps an open transaction to the MemoryGrowth of its draft.
	draftBytes sync.Map
	reserve    memoryReserve

	claims   sync.Map   // ident.Domain to the []catalog.Catalog that a command is committing
	claiming sync.Mutex // makes checking and storing a claim atomic
}

// Read parses a committed domain, reusing the definitions that have not changed since the last call.
func (v *Validator) Read(d *registry.Domain) (planner.Domain, fault.Diagnostics) {
	cached, _ := v.domains.Load(d.Name)
	known, _ := cached.(planner.Domain)
	now, bad := planner.Read(d, known)
	if len(bad) == 0 {
		v.domains.Store(d.Name, now)
	}
	now.Protobuf, now.HashMaps, now.Functions = v.Protobuf, v.HashMaps, v.Functions
	now.ModuleChecksum = v.ModuleChecksum
	now.FileStatistics = fileStatistics{v.FileRoot}
	if v.State != nil && v.State().Upgraded() {
		now.Options = []model.Option{model.StartHistories()}
	}
	if v.Connectors != nil {
		now.Connectors = sync.OnceValue(func() planner.Connectors { return v.Connectors(d.Name) })
	}
	return now, bad
}

// ReadAs is Read for planning the statements of a user. That connects to their sources, so the caller must
// have checked the user's privileges.
func (v *Validator) ReadAs(d *registry.Domain, user ident.Name) (planner.Domain, fault.Diagnostics) {
	at, bad := v.Read(d)
	at.Sources, at.Watermarks, at.User = v.Sources, v.Watermarks, user
	at.StoredRows = v.StoredRows
	return at, bad
}

// Change plans and checks one statement outside a transaction.
func (v *Validator) Change(d *registry.Domain, user ident.Name, stmt ast.Statement) (planner.Step, fault.Diagnostics) {
	return v.Plan(d, user, func(at planner.Domain) (planner.Step, planner.Findings) { return at.Change(stmt) })
}

// Plan is Change for the step that a function plans.
func (v *Validator) Plan(
	d *registry.Domain, user ident.Name, plan func(planner.Domain) (planner.Step, planner.Findings),
) (planner.Step, fault.Diagnostics) {
	at, unreadable := v.ReadAs(d, user)
	if len(unreadable) > 0 {
		return planner.Step{}, unreadable
	}
	at.MemoryRoom = func() int64 { return v.memoryRoom(ident.Reference{}) }
	s, bad := plan(at)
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

func (v *Validator) transaction(
	d *registry.Domain, t *registry.Transaction,
) (planner.Domain, []ast.Statement, fault.Diagnostics) {
	at, unreadable := v.ReadAs(d, t.Owner)
	id := t.ID
	at.MemoryRoom = func() int64 { return v.memoryRoom(id) }
	stmts, bad := planner.Operations(t)
	return at, stmts, append(unreadable, bad...)
}

// Queue plans and checks further operations of a transaction. It returns those before the first
// invalid one, or diagnostics if there are none. Calling keep after they are stored caches the
// plan.
func (v *Validator) Queue(
	d *registry.Domain, t *registry.Transaction, stmts []ast.Statement,
) (queued []planner.Queued, keep func(), _ fault.Diagnostics) {
	first := int(t.Count) + 1
	cached, _ := v.drafts.LoadAndDelete(t.ID)
	draft, _ := cached.(*planner.Draft)
	if draft == nil || !v.follow(draft, d, int(t.Count)) {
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
		if found[0].Code == fault.ModelWriter { // the other domain may release the file before COMMIT
			queued[at].Lack = concealOthers(found[0].Diagnostic, d.Name).Message
		} else {
			queued, bad = queued[:at], found
		}
	}
	if len(queued) == 0 {
		return nil, nil, bad.In(first)
	}
	return queued, func() {
		if len(bad) == 0 {
			v.draftBytes.Store(t.ID, draft.MemoryGrowth())
			v.drafts.Store(t.ID, draft)
		}
	}, nil
}

// follow brings a cached draft up to date. It returns false if the transaction must be planned again.
func (v *Validator) follow(draft *planner.Draft, d *registry.Domain, operations int) bool {
	if draft.Follow(d, operations) {
		return true
	}
	now, unreadable := v.Read(d)
	return len(unreadable) == 0 && draft.FollowStaged(now, operations)
}

// Preview plans an open transaction and any further statements, without asking a node. It returns
// all steps, including those after an incomplete one.
func (v *Validator) Preview(
	d *registry.Domain, t *registry.Transaction, more ...ast.Statement,
) ([]planner.Step, planner.Findings) {
	at, stmts, unreadable := v.transaction(d, t)
	stmts = append(stmts, more...)
	steps := planner.Cut(stmts)
	if len(unreadable) > 0 {
		return steps, planner.At(1, unreadable)
	}
	planned, bad := at.Batch(stmts)
	copy(steps, planned)
	for i := 0; i < len(planned) && len(bad) == 0; i++ {
		bad = append(v.checkWriters(planned[i]), v.checkAddresses(planned[i])...)
	}
	for i := range bad {
		bad[i].Diagnostic = concealOthers(bad[i].Diagnostic, d.Name)
	}
	return steps, bad
}

// Explain returns the step that stmt would be part of. t is the session's transaction, or nil.
// rejected is why the statement would fail, and incomplete is what later statements of t would have
// to fix.
func (v *Validator) Explain(
	d *registry.Domain, t *registry.Transaction, user ident.Name, stmt ast.Statement,
) (s planner.Step, incomplete planner.Findings, rejected fault.Diagnostics) {
	if t == nil {
		s, rejected = v.Change(d, user, stmt)
		return s, nil, rejected
	}
	if _, _, rejected = v.Queue(d, t, []ast.Statement{stmt}); len(rejected) > 0 {
		return s, nil, rejected
	}
	steps, incomplete := v.Preview(d, t, stmt)
	return steps[len(steps)-1], incomplete, nil
}

// Sweep evicts dropped domains and finished transactions from the caches.
func (v *Validator) Sweep() {
	state := v.State()
	for name := range v.domains.Range {
		if state.Domains[name.(ident.Domain)] == nil {
			v.domains.Delete(name)
		}
	}
	for id := range v.draftBytes.Range {
		if t, known := state.Transaction(id.(ident.Reference)); !known || t.State != registry.TransactionOpen {
			v.drafts.Delete(id)
			v.draftBytes.Delete(id)
		}
	}
}

// Check returns the errors of the first check that a step fails.
func (v *Validator) Check(steps ...planner.Step) planner.Findings {
	for _, s := range steps {
		for _, check := range []func(planner.Step) planner.Findings{
			v.CheckNode, v.checkWriters, v.checkAddresses, v.checkCycles,
		} {
			if bad := check(s); len(bad) > 0 {
				return bad
			}
		}
	}
	return nil
}

// CheckNode runs only the Checker. An error in a client is reported once, not again for each
// ingestor and emitter that uses it.
func (v *Validator) CheckNode(s planner.Step) planner.Findings {
	var uses []Use
	clients := map[int]*ast.CreateClient{} // by operation
	for operation, def := range s.Definitions {
		if c, _ := ast.ConnectionOf(def); c != nil && c.Form != ast.ClientRows || def.DefKind() == ident.KindClient {
			clients[operation] = s.After.Catalog.Client(def)
			uses = append(uses, Use{operation, def, clients[operation], s.After.Catalog.UsesParquet(def)})
		}
	}
	if len(uses) == 0 {
		return nil
	}
	type cause struct {
		client  ident.Name
		message string
	}
	seen := map[cause]bool{}
	return locateAlters(s, slices.DeleteFunc(v.Checker.Check(s.After.Catalog.Domain, uses), func(f planner.Finding) bool {
		c := cause{cmp.Or(clients[f.Operation], &ast.CreateClient{}).DefName(), f.Message}
		repeated := seen[c]
		seen[c] = true
		return repeated
	}))
}

// locateAlters moves the findings about altered definitions to their ALTER statements. The spans of
// such a definition may be empty or belong to another request.
func locateAlters(s planner.Step, findings planner.Findings) planner.Findings {
	for i, f := range findings {
		if alter, ok := s.Statements[f.Operation-s.First].(*ast.Alter); ok {
			findings[i].Span = alter.Span
		}
	}
	return findings
}

// others returns the catalogs of all other domains, running or not, without what is held. An
// unreadable one is empty.
func (v *Validator) others(s planner.Step) []catalog.Catalog {
	return v.othersThan(s.After.Catalog.Domain)
}

func (v *Validator) othersThan(own ident.Domain) (list []catalog.Catalog) {
	state := v.State()
	for _, name := range state.DomainNames() {
		if name != own {
			d, _ := v.Read(state.Domains[name])
			list = append(list, planner.WithoutHeld(state.Domains[name], d.Catalog))
		}
	}
	return list
}

// checkWriters rejects an emitter whose target another emitter already writes, or that is part of a
// nested output. Concurrent commands in two domains may both pass; for one target, the file lock then
// blocks the second emitter, and its status says so.
func (v *Validator) checkWriters(s planner.Step) (bad planner.Findings) {
	others := sync.OnceValue(func() []catalog.Catalog { return v.others(s) })
	nested := sync.OnceValue(func() map[ident.Ref]nestedOutput {
		own := planner.WithoutHeld(s.After.Stored, s.After.Catalog)
		return nestedOutputs(append([]catalog.Catalog{own}, others()...), v.FileRoot)
	})
	for operation, def := range s.Definitions {
		e, emits := def.(*ast.CreateEmitter)
		if !emits || planner.HoldReason(s.After.Stored, s.After.Catalog, e) != "" {
			continue
		}
		ref := s.After.Catalog.Ref(e)
		if pair, found := nested()[ref]; found {
			bad = append(bad, planner.Finding{Operation: operation, Diagnostic: pair.diagnostic(ref, e.Sink.Where())})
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
			if writer != ref {
				d := fault.At(fault.StagePlan, fault.ModelWriter, e.Sink.Where(),
					"EMITTER "+string(writer.Name)+" of domain "+string(writer.Domain)+" writes "+what+" already",
					"give each emitter its own path")
				d.Related = []ident.Ref{writer}
				bad = append(bad, planner.Finding{Operation: operation, Diagnostic: d})
			}
		}
	}
	return locateAlters(s, bad)
}

// otherSpelling converts a relative path to an absolute one and vice versa.
func (v *Validator) otherSpelling(file string) string {
	if !filepath.IsAbs(file) {
		return filepath.Join(v.FileRoot, file)
	}
	relative, _ := filepath.Rel(v.FileRoot, file) // on error it is empty and matches no writer
	return relative
}
