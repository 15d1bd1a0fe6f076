// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The search for cycles has a budget, counted in graph edges. Symbolic links can lead anywhere, so
// a complete search must stat every file of every domain. That is too slow for each CREATE, and is
// required only before rows can flow.
const (
	budgetPerOperator  = 1024
	maxBudgetOperators = 32 // caps the budget of one request in a large transaction
	fileCost           = 16
)

// checkCycles rejects a graph in which an emitter writes a file that an upstream source reads,
// possibly through other domains. Cycles of relays alone are found by package model. Only START and
// new definitions on the cycle are rejected, so an existing cycle can still be taken apart.
func (v *Validator) checkCycles(s planner.Step) planner.Findings {
	own := s.After.Catalog
	var nodes []ident.Ref
	_, allSources := s.Statements[0].(*ast.Start)
	for operation, def := range s.Definitions {
		switch {
		case s.Change.Existed[operation-s.First]:
		case ast.KindOf(def.DefKind()) != nil:
			nodes = append(nodes, own.Ref(def))
		case def.DefKind() == ident.KindClient && s.After.Running:
			allSources = true // a new root moves the files of all its users
		}
	}
	slices.Reverse(nodes) // blame the statement that closes the cycle
	budget := budgetPerOperator * min(len(nodes), maxBudgetOperators)
	if allSources || s.After.Running {
		budget = math.MaxInt
	}
	if allSources {
		for def := range own.OfKind(ident.KindIngestor) {
			nodes = append(nodes, own.Ref(def))
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	feeds := func(sources []Source, sinks []string) [][]int {
		return Feeds(v.FileRoot, sources, sinks)
	}
	if v.Feeds != nil {
		feeds = func(sources []Source, sinks []string) [][]int { return v.Feeds(own.Domain, sources, sinks) }
	}
	at, d := newFlowGraph(append([]catalog.Catalog{own}, v.others(s)...), budget, feeds).firstOnCycle(nodes)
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

// flowGraph connects the operators of several domains through relays and files. It is used once, by
// one goroutine.
type flowGraph struct {
	domains map[ident.Domain]catalog.Catalog
	readers map[ident.Ref][]ident.Ref // the ingestors that read the file of an emitter
	budget  int                       // how many more edges may be followed
}

// newFlowGraph builds the graph. A cycle that costs more than budget to find is missed.
func newFlowGraph(domains []catalog.Catalog, budget int, feeds func([]Source, []string) [][]int) *flowGraph {
	f := &flowGraph{domains: map[ident.Domain]catalog.Catalog{}, readers: map[ident.Ref][]ident.Ref{}, budget: budget}
	var ingestors, emitters []ident.Ref
	var sources []Source
	var sinks []string
	var writers []fileWriter
	var prefixes objectPrefixes
	for _, c := range domains {
		f.domains[c.Domain] = c
		for _, kind := range []ident.Kind{ident.KindIngestor, ident.KindEmitter} {
			for def := range c.OfKind(kind) {
				if budget -= fileCost; budget < 0 {
					return f
				}
				prefixes.add(c, def)
				root, file := c.File(def)
				if file != "" && kind == ident.KindIngestor {
					ingestors, sources = append(ingestors, c.Ref(def)), append(sources, Source{root, file})
				} else if file != "" {
					writers = append(writers, fileWriter{c, def, root, file})
				}
			}
		}
	}
	selected := selectedPartitions(sources)
	for _, w := range writers {
		for _, name := range w.files(selected) {
			emitters, sinks = append(emitters, w.catalog.Ref(w.def)), append(sinks, name)
		}
	}
	prefixes.connect(f.readers)
	if len(sources) == 0 || len(sinks) == 0 {
		return f
	}
	for sink, readers := range feeds(sources, sinks) {
		for _, i := range readers {
			f.readers[emitters[sink]] = append(f.readers[emitters[sink]], ingestors[i])
		}
	}
	return f
}

// firstOnCycle returns the index of the first node that lies on a cycle, or -1, and a diagnostic
// that describes its shortest cycle.
func (f *flowGraph) firstOnCycle(nodes []ident.Ref) (int, fault.Diagnostic) {
	if len(f.readers) == 0 {
		return -1, fault.Diagnostic{}
	}
	s := search{flowGraph: f, low: map[ident.Ref]int{}, onCycle: map[ident.Ref][]ident.Ref{}}
	for i, node := range nodes {
		s.visit(node)
		if s.onCycle[node] != nil {
			return i, f.describeCycle(node, s.shortest(node))
		}
	}
	return -1, fault.Diagnostic{}
}

// successors returns where rows go from ref, including from an emitter to the readers of its file.
func (f *flowGraph) successors(ref ident.Ref) (next []ident.Ref) {
	for to := range f.domains[ref.Domain].Downstream(ref) {
		if f.budget--; f.budget < 0 {
			break
		}
		next = append(next, to)
	}
	return append(next, f.readers[ref]...)
}

// search runs Tarjan's algorithm for strongly connected components, so that all nodes share one
// traversal.
type search struct {
	*flowGraph
	stack   []ident.Ref
	low     map[ident.Ref]int         // the lowest stack index reachable from a node
	onCycle map[ident.Ref][]ident.Ref // the successors of each node on a cycle
}

func (s *search) visit(ref ident.Ref) int {
	if low, seen := s.low[ref]; seen {
		return low
	}
	index, low, next := len(s.stack), math.MaxInt, s.successors(ref)
	s.stack, s.low[ref] = append(s.stack, ref), index
	for _, to := range next {
		low = min(low, s.visit(to))
	}
	s.low[ref] = low
	if low <= index {
		s.onCycle[ref] = next
	}
	if low >= index {
		for _, done := range s.stack[index:] {
			s.low[done] = math.MaxInt
		}
		s.stack = s.stack[:index]
	}
	return s.low[ref]
}

// shortest returns each node's predecessor in a breadth-first search from node.
func (s *search) shortest(node ident.Ref) map[ident.Ref]ident.Ref {
	before := make(map[ident.Ref]ident.Ref)
	for queue := []ident.Ref{node}; len(queue) > 0; queue = queue[1:] {
		for _, to := range s.onCycle[queue[0]] {
			if _, seen := before[to]; !seen {
				before[to], queue = queue[0], append(queue, to)
			}
		}
	}
	return before
}

func (f *flowGraph) describeCycle(node ident.Ref, before map[ident.Ref]ident.Ref) fault.Diagnostic {
	cycle := []ident.Ref{node}
	for at := before[node]; at != node; at = before[at] {
		cycle = append(cycle, at)
	}
	cycle = append(cycle, node)
	slices.Reverse(cycle)
	var words []string
	problem := "a file is read and written in a cycle, and would grow until the disk is full: "
	hint := "write to a file that no upstream source reads by name, by glob or through a link"
	for i, ref := range cycle {
		if i > 0 && ref.Kind == ident.KindIngestor {
			c := f.domains[cycle[i-1].Domain]
			emitter := c.Find(cycle[i-1])
			place := "file " + strconv.Quote(path.Join(c.File(emitter)))
			if p, ok := prefixOf(c, emitter); ok {
				place = strconv.Quote("s3://" + p.bucket + "/" + p.prefix)
				problem = "objects are read and written in a cycle, and would multiply without end: "
				hint = "write under a prefix that does not begin with the prefix of an upstream source"
			}
			words = append(words, place)
		}
		ref = f.domains[ref.Domain].Declared(ref)
		word := ref.Kind.String() + " " + string(ref.Name)
		if ref.Domain != node.Domain {
			word += " of domain " + string(ref.Domain)
		}
		words = append(words, word)
	}
	d := fault.At(fault.StagePlan, fault.ModelCycle, fault.Span{}, problem+strings.Join(slices.Compact(words), " -> "), hint)
	d.Related = cycle[:len(cycle)-1]
	return d
}
