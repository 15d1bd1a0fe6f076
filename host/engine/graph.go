// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// cachedGraph is the graph of one revision of a domain's definitions.
type cachedGraph struct {
	created, revision ident.Revision
	graph             *model.Graph
	// planned is the graph of plannedFrom, the definitions that the next revision is expected to have.
	planned     *model.Graph
	plannedFrom definitionTexts
}

// definitionTexts is everything that the graph of a domain is built from.
type definitionTexts map[registry.Key]definitionText

type definitionText struct {
	text, descriptor string
	storageName      ident.Name
}

// Graph returns the validated graph of a committed domain. The newest one of each domain is cached.
func (e *Engine) Graph(d *registry.Domain) (*model.Graph, error) {
	e.mu.Lock()
	cached, ok := e.mu.graphs[d.Name]
	e.mu.Unlock()
	if ok && cached.revision == d.Model && cached.created == d.Created {
		return cached.graph, nil
	}
	graph, texts := cached.planned, textsAfter(d, operator.Change{})
	if graph == nil || !maps.Equal(texts, cached.plannedFrom) {
		var err error
		if graph, err = e.buildGraph(d.Name, texts); err != nil {
			return nil, err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.graphs[d.Name].revision <= d.Model {
		e.mu.graphs[d.Name] = cachedGraph{created: d.Created, revision: d.Model, graph: graph}
		if graph.Catalog().HasSQL() {
			e.sqlCatalogs.Store(d.Name, graph.Catalog())
		} else {
			e.sqlCatalogs.Delete(d.Name)
		}
	}
	return graph, nil
}

// planGraph returns the graph that d has after a change. Graph reuses it once the change is committed,
// so that operators do not stay paused while the whole domain is parsed and compiled.
func (e *Engine) planGraph(d *registry.Domain, c operator.Change) (*model.Graph, error) {
	texts := textsAfter(d, c)
	graph, err := e.buildGraph(d.Name, texts)
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if cached, ok := e.mu.graphs[d.Name]; ok {
		cached.planned, cached.plannedFrom = graph, texts
		e.mu.graphs[d.Name] = cached
	}
	return graph, nil
}

// textsAfter returns the definitions that d has after a change.
func textsAfter(d *registry.Domain, c operator.Change) definitionTexts {
	texts := make(definitionTexts, d.Definitions.Len())
	for key, def := range d.Definitions.All() {
		texts[key] = definitionText{def.Text, def.Descriptor, def.StorageName}
	}
	for _, key := range c.Objects {
		delete(texts, key)
	}
	for _, put := range c.Puts {
		texts[put.Key] = definitionText{put.Text, put.Descriptor, put.StorageName}
	}
	return texts
}

func (e *Engine) buildGraph(domain ident.Domain, texts definitionTexts) (*model.Graph, error) {
	definitions := make([]ast.Definition, 0, len(texts))
	for _, key := range slices.SortedFunc(maps.Keys(texts), registry.CompareKeys) {
		def, err := planner.Parse(texts[key].text, texts[key].descriptor)
		if err != nil {
			return nil, fault.New(fault.DaemonDamaged, "engine.Graph", key.In(domain), "a stored definition cannot be read", err)
		}
		def.Head().SetNames(key.Name, texts[key].storageName)
		definitions = append(definitions, def)
	}
	graph, diagnostics := model.Build(domain, definitions, model.HostFunctions(e.config.Kinds.Functions))
	if len(diagnostics) > 0 {
		return nil, fault.New(fault.DaemonDamaged, "engine.Graph", domainRef(domain),
			"the stored definitions are inconsistent", diagnostics)
	}
	if s := e.config.Simulation; s != nil {
		s.Adapt(graph)
	}
	return graph, nil
}
