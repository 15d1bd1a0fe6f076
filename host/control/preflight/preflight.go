// SPDX-License-Identifier: Apache-2.0

// Package preflight gives the planner its ground and judges plans by what the planner cannot see: other domains, and the machine that would run them.
// Its answers hold for the moment, so it is asked where a command is proposed and never where one is replayed.
package preflight

import (
	"math"
	"path/filepath"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/control/cycles"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// Use is a client, ingestor or emitter that an operation creates.
type Use struct {
	Operation  int
	Definition ast.Definition
	// Client is that of the definition, or the definition itself; nil if the same run drops it again.
	Client *ast.CreateClient
}

// Checker judges by what only the machine that runs a domain knows: its connectors and where files may lie.
type Checker interface {
	// Check tells each defect at the operation of its use. The uses are sound as a model.
	Check(domain ident.Domain, uses []Use) planner.Findings
}

// Feeds is cycles.Feeds on the machine that runs a domain.
type Feeds func(domain ident.Domain, sources []cycles.Source, sinks []string) [][]int

// Surveyor may be used concurrently.
type Surveyor struct {
	Checker Checker
	// Connectors gives what a domain could run with. Nil knows only the kinds with a short form.
	Connectors func(ident.Domain) planner.Connectors
	// Feeds is nil for this machine.
	Feeds Feeds
	// FileRoot is what relative roots count from on this machine.
	FileRoot string
	// State gives the newest committed state.
	State func() *registry.State

	domains sync.Map // ident.Domain to the planner.Domain that was read last
	drafts  sync.Map // ident.Reference to the *planner.Draft that nobody works on
}

// Survey finds the first defects of planned steps.
func (v *Surveyor) Survey(steps ...planner.Step) planner.Findings {
	for _, s := range steps {
		for _, check := range []func(planner.Step) planner.Findings{v.Machine, v.writers, v.circles} {
			if bad := check(s); len(bad) > 0 {
				return bad
			}
		}
	}
	return nil
}

// Machine asks only the Checker.
func (v *Surveyor) Machine(s planner.Step) planner.Findings {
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

// others are the catalogs of all other domains, running or not. One that cannot be read is empty; that is told where it is installed.
func (v *Surveyor) others(s planner.Step) (list []catalog.Catalog) {
	state := v.State()
	for _, name := range state.DomainNames() {
		if name != s.After.Catalog.Domain {
			d, _ := v.Read(state.Domains[name])
			list = append(list, d.Catalog)
		}
	}
	return list
}

// writers refuses an emitter whose file another domain writes already (nspl 14.6). Two commands under way in two domains at once may both pass;
// then the lock of the file keeps the second emitter from writing, and its status says so.
func (v *Surveyor) writers(s planner.Step) (bad planner.Findings) {
	others := sync.OnceValue(func() []catalog.Catalog { return v.others(s) })
	for i, stmt := range s.Statements {
		e, emits := stmt.(*ast.CreateEmitter)
		if !emits {
			continue
		}
		file := s.After.Catalog.Target(e)
		alias, what := "", "to this target"
		if _, name := s.After.Catalog.File(e); name != "" {
			alias, what = v.respelt(file), "this file"
		}
		rivals := slices.Collect(s.After.Catalog.Writers(alias))
		for _, other := range others() {
			rivals = slices.AppendSeq(slices.AppendSeq(rivals, other.Writers(file)), other.Writers(alias))
		}
		for _, writer := range rivals {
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

// respelt is a relative path as an absolute one, and the reverse.
func (v *Surveyor) respelt(file string) string {
	if !filepath.IsAbs(file) {
		return filepath.Join(v.FileRoot, file)
	}
	relative, _ := filepath.Rel(v.FileRoot, file) // empty, which nobody writes, if there is none
	return relative
}

// createEffort bounds the search for circles that one new node causes: 64 files and 1,024 edges. Links can lead anywhere, so a whole search
// looks at every file of every domain. START always makes that one, and nothing runs before it.
const createEffort = 1024

// maxEfforts keeps each request of a large transaction from looking at all files again.
const maxEfforts = 32

// circles refuses the START of a domain that feeds itself over files, and the last CREATE that takes part in such a circle. All else passes, so
// that a circle that was stored, or that a link closed later, can be taken apart.
func (v *Surveyor) circles(s planner.Step) planner.Findings {
	own := s.After.Catalog
	var nodes []ident.Ref
	for i, stmt := range slices.Backward(s.Statements) {
		if def, ok := stmt.(ast.Definition); ok && !s.Change.Existed[i] && def.DefKind().Runtime() && def.DefKind() != ident.KindRelay {
			nodes = append(nodes, own.Ref(def))
		}
	}
	effort := createEffort * min(len(nodes), maxEfforts)
	if _, start := s.Statements[0].(*ast.Start); start {
		effort = math.MaxInt
		for def := range own.OfKind(ident.KindIngestor) {
			nodes = append(nodes, own.Ref(def))
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	feeds := func(sources []cycles.Source, sinks []string) [][]int {
		return cycles.Feeds(v.FileRoot, sources, sinks)
	}
	if v.Feeds != nil {
		feeds = func(sources []cycles.Source, sinks []string) [][]int { return v.Feeds(own.Domain, sources, sinks) }
	}
	at, d := cycles.New(append([]catalog.Catalog{own}, v.others(s)...), effort, feeds).First(nodes)
	if at < 0 {
		return nil
	}
	operation := s.Bringing(nodes[at])
	stmt := s.Statements[operation-s.First]
	d.Span = stmt.Where()
	if def, ok := stmt.(ast.Definition); ok {
		d.Span = def.Head().Name.Span
	}
	return planner.At(operation, fault.Diagnostics{d})
}
