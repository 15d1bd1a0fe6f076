// SPDX-License-Identifier: Apache-2.0

// Package cycles finds graphs that feed themselves over files: an emitter writes what a source before it reads, in one domain or over several,
// until the disk is full. Cycles over relays alone are host/model's matter.
//
// The answer depends on the links that exist at the moment, so it is asked where a command is proposed and never where one is replayed.
package cycles

import (
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Flows says where rows go from each node and relay of some domains. It is for one question at one moment, on one goroutine.
type Flows struct {
	domains map[ident.Domain]catalog.Catalog
	readers map[ident.Ref][]ident.Ref // the ingestors that read the file of an emitter
	effort  int                       // how many more edges may be followed
}

// fileEffort is what a look at a file costs, in edges of a graph.
const fileEffort = 16

// New asks feeds, which is Feeds on the machine in question, how the files of domains hang together. effort bounds the work of all questions, in
// edges; a circle that takes more is not found.
func New(domains []catalog.Catalog, effort int, feeds func([]Source, []string) [][]int) *Flows {
	f := &Flows{domains: map[ident.Domain]catalog.Catalog{}, readers: map[ident.Ref][]ident.Ref{}, effort: effort}
	var ingestors, emitters []ident.Ref
	var sources []Source
	var sinks []string
	for _, c := range domains {
		f.domains[c.Domain] = c
		for _, kind := range []ident.Kind{ident.KindIngestor, ident.KindEmitter} {
			for def := range c.OfKind(kind) {
				if effort -= fileEffort; effort < 0 {
					return f
				}
				root, file := c.File(def)
				if _, sink := ast.ConnectionOf(def); file != "" && sink {
					emitters, sinks = append(emitters, c.Ref(def)), append(sinks, path.Join(root, file))
				} else if file != "" {
					ingestors, sources = append(ingestors, c.Ref(def)), append(sources, Source{root, file})
				}
			}
		}
	}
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

// First finds the first of the nodes to which one of its rows can come back, and gives the refusal (`model.cycle`, without a span) that names
// its shortest circle. The index is -1 if there is none.
func (f *Flows) First(nodes []ident.Ref) (int, fault.Diagnostic) {
	if len(f.readers) == 0 {
		return -1, fault.Diagnostic{}
	}
	s := search{Flows: f, low: map[ident.Ref]int{}, circling: map[ident.Ref][]ident.Ref{}}
	for i, node := range nodes {
		if s.visit(node); s.circling[node] != nil {
			return i, f.refusal(node, s.shortest(node))
		}
	}
	return -1, fault.Diagnostic{}
}

// after lists where rows go from a node or relay; from an emitter also to the ingestors that read its file.
func (f *Flows) after(ref ident.Ref) (next []ident.Ref) {
	for to := range f.domains[ref.Domain].Downstream(ref) {
		if f.effort--; f.effort < 0 {
			break
		}
		next = append(next, to)
	}
	return append(next, f.readers[ref]...)
}

// search finds strongly connected components after Tarjan, so that many nodes cost one walk.
type search struct {
	*Flows
	stack    []ident.Ref
	low      map[ident.Ref]int         // the lowest place on the stack that a node leads to
	circling map[ident.Ref][]ident.Ref // what follows each node that lies on a circle
}

func (s *search) visit(ref ident.Ref) int {
	if low, seen := s.low[ref]; seen {
		return low
	}
	place, low, next := len(s.stack), math.MaxInt, s.after(ref)
	s.stack, s.low[ref] = append(s.stack, ref), place
	for _, to := range next {
		low = min(low, s.visit(to))
	}
	if s.low[ref] = low; low <= place {
		s.circling[ref] = next
	}
	if low >= place {
		for _, done := range s.stack[place:] {
			s.low[done] = math.MaxInt
		}
		s.stack = s.stack[:place]
	}
	return s.low[ref]
}

// shortest tells for each node on a circle with this one what stands before it on the shortest way.
func (s *search) shortest(node ident.Ref) map[ident.Ref]ident.Ref {
	before := make(map[ident.Ref]ident.Ref)
	for queue := []ident.Ref{node}; len(queue) > 0; queue = queue[1:] {
		for _, to := range s.circling[queue[0]] {
			if _, seen := before[to]; !seen {
				before[to], queue = queue[0], append(queue, to)
			}
		}
	}
	return before
}

func (f *Flows) refusal(node ident.Ref, before map[ident.Ref]ident.Ref) fault.Diagnostic {
	circle := []ident.Ref{node}
	for at := before[node]; at != node; at = before[at] {
		circle = append(circle, at)
	}
	circle = append(circle, node)
	slices.Reverse(circle)
	var words []string
	for i, ref := range circle {
		if i > 0 && ref.Kind == ident.KindIngestor {
			c := f.domains[circle[i-1].Domain]
			words = append(words, "file "+strconv.Quote(path.Join(c.File(c.Find(circle[i-1])))))
		}
		word := ref.Kind.String() + " " + string(ref.Name)
		if ref.Domain != node.Domain {
			word += " of domain " + string(ref.Domain)
		}
		words = append(words, word)
	}
	d := fault.At(fault.StagePlan, fault.ModelCycle, fault.Span{},
		"a file is read and written in a circle, and would grow until the disk is full: "+strings.Join(words, " -> "),
		"let the emitter write a file that no source before it reads, be it by name, by pattern or through a link")
	d.Related = circle[:len(circle)-1]
	return d
}
