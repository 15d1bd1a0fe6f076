// SPDX-License-Identifier: Apache-2.0

// Package circles finds graphs that feed themselves over files: an emitter writes what a source before it reads, in one domain or over several,
// until the disk is full. Cycles over relays alone are host/model's matter.
//
// The answer depends on the links that exist at the moment, so it is asked where a command is proposed and never where one is replayed.
package circles

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/fileroot"
)

// Flows says where rows go from each node and relay of some domains. It is for one question at one moment, on one goroutine.
type Flows struct {
	next     map[ident.Ref][]ident.Ref
	sinks    map[ident.Ref]string // the file of each emitter
	sources  []*source
	fileRoot string
}

// New makes flows without domains. Relative roots count from fileRoot.
func New(fileRoot string) *Flows {
	return &Flows{fileRoot: fileRoot, next: make(map[ident.Ref][]ident.Ref), sinks: make(map[ident.Ref]string)}
}

// Add takes up all definitions of a domain. No file is looked at yet.
func (f *Flows) Add(domain ident.Domain, definitions []ast.Definition) {
	roots := make(map[ident.Name]string)
	for _, def := range definitions {
		if c, ok := def.(*ast.CreateClient); ok && c.Config.Find("root") != nil {
			roots[c.DefName()] = fileroot.Folder(c.Config.Find("root").Text, f.fileRoot)
		}
	}
	for _, def := range definitions {
		ref := ident.Ref{Domain: domain, Kind: def.DefKind(), Name: def.DefName()}
		in, out := model.RelaysOf(def)
		for _, name := range in {
			relay := ident.Ref{Domain: domain, Kind: ident.KindRelay, Name: name}
			f.next[relay] = append(f.next[relay], ref)
		}
		for _, name := range out {
			f.next[ref] = append(f.next[ref], ident.Ref{Domain: domain, Kind: ident.KindRelay, Name: name})
		}
		switch def := def.(type) {
		case *ast.CreateIngestor:
			if s, ok := def.Source.(*ast.FileSource); ok {
				f.sources = append(f.sources, &source{ingestor: ref, root: roots[s.Client.Name], path: s.Path.Value})
			}
		case *ast.CreateEmitter:
			if s, ok := def.Sink.(*ast.FileSink); ok {
				f.sinks[ref] = filepath.Join(roots[s.Client.Name], s.Path.Value)
			}
		}
	}
}

// Through gives the refusal (`model.cycle`, told at span) of the shortest circle that passes a node; none if no row of the node can come back to it.
func (f *Flows) Through(node ident.Ref, span fault.Span) fault.Diagnostics {
	before := make(map[ident.Ref]ident.Ref)
	for queue := []ident.Ref{node}; len(queue) > 0; queue = queue[1:] {
		for _, to := range f.after(queue[0]) {
			if _, seen := before[to]; seen {
				continue
			}
			before[to] = queue[0]
			if to == node {
				return f.refusal(node, before, span)
			}
			queue = append(queue, to)
		}
	}
	return nil
}

// after lists where rows go from a node or relay; from an emitter also to the ingestors that read its file.
func (f *Flows) after(ref ident.Ref) []ident.Ref {
	path, writes := f.sinks[ref]
	if !writes {
		return f.next[ref]
	}
	next, target := slices.Clone(f.next[ref]), locate(path)
	for _, s := range f.sources {
		if s.reads(target) {
			next = append(next, s.ingestor)
		}
	}
	return next
}

func (f *Flows) refusal(node ident.Ref, before map[ident.Ref]ident.Ref, span fault.Span) fault.Diagnostics {
	circle := []ident.Ref{node}
	for at := before[node]; at != node; at = before[at] {
		circle = append(circle, at)
	}
	circle = append(circle, node)
	slices.Reverse(circle)
	var words []string
	for i, ref := range circle {
		if i > 0 && ref.Kind == ident.KindIngestor {
			words = append(words, "file "+strconv.Quote(f.sinks[circle[i-1]]))
		}
		word := ref.Kind.String() + " " + string(ref.Name)
		if ref.Domain != node.Domain {
			word += " of domain " + string(ref.Domain)
		}
		words = append(words, word)
	}
	d := fault.At(fault.StagePlan, fault.ModelCycle, span,
		"a file is read and written in a circle, and would grow until the disk is full: "+strings.Join(words, " -> "),
		"let the emitter write a file that no source before it reads, be it by name, by pattern or through a link")
	d.Related = circle[:len(circle)-1]
	return fault.Diagnostics{d}
}
