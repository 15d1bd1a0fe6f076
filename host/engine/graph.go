// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// cachedGraph is the graph of one revision of a domain's definitions.
type cachedGraph struct {
	created, revision ident.Revision
	graph             *model.Graph
}

// Graph returns the validated graph of a committed domain. The newest one of each domain is cached.
func (e *Engine) Graph(d *registry.Domain) (*model.Graph, error) {
	e.mu.Lock()
	cached, ok := e.mu.graphs[d.Name]
	e.mu.Unlock()
	if ok && cached.revision == d.Model && cached.created == d.Created {
		return cached.graph, nil
	}
	graph, err := buildGraph(d, operator.Change{})
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.graphs[d.Name].revision <= d.Model {
		e.mu.graphs[d.Name] = cachedGraph{created: d.Created, revision: d.Model, graph: graph}
	}
	return graph, nil
}

// buildGraph returns the graph that d has after a change.
func buildGraph(d *registry.Domain, c operator.Change) (*model.Graph, error) {
	texts := make(map[registry.Key]registry.Put, d.Definitions.Len())
	for key, def := range d.Definitions.All() {
		texts[key] = registry.Put{Text: def.Text, Descriptor: def.Descriptor}
	}
	if !modulesOnly(c) {
		for _, key := range c.Objects {
			delete(texts, key)
		}
	}
	for _, put := range c.Puts {
		texts[put.Key] = put
	}
	definitions := make([]ast.Definition, 0, len(texts))
	for _, key := range slices.SortedFunc(maps.Keys(texts), registry.CompareKeys) {
		def, err := planner.Parse(texts[key].Text, texts[key].Descriptor)
		if err != nil {
			return nil, fault.New(fault.DaemonDamaged, "engine.Graph", key.In(d.Name), "a stored definition cannot be read", err)
		}
		definitions = append(definitions, def)
	}
	graph, diagnostics := model.Build(d.Name, definitions)
	if len(diagnostics) > 0 {
		return nil, fault.New(fault.DaemonDamaged, "engine.Graph", domainRef(d.Name), "the stored definitions are inconsistent", diagnostics)
	}
	return graph, nil
}

// modulesOnly reports whether c comes from a leader of version 0.2, which names the operators to
// pause but does not send their new definitions.
func modulesOnly(c operator.Change) bool { return len(c.Puts) == 0 && len(c.Modules) > 0 }
