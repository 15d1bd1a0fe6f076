// SPDX-License-Identifier: Apache-2.0

// Package graphcache compiles the stored definitions of domains into graphs, and keeps the newest of each.
// It also rewrites messages, so that they name tables and views instead of their operators.
package graphcache

import (
	"log/slog"
	"maps"
	"sync"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// Cache is safe for concurrent use.
type Cache struct {
	functions   model.FunctionHosts
	adapt       func(*model.Graph)
	sqlCatalogs *sync.Map // see viewLog

	mu     sync.Mutex
	graphs map[ident.Domain]cachedGraph
}

// New returns an empty cache. If log is from NewViewLog, it learns its names from that cache. adapt may
// modify each graph before it is used, and may be nil.
func New(log *slog.Logger, functions model.FunctionHosts, adapt func(*model.Graph)) *Cache {
	return &Cache{
		functions: functions, adapt: adapt, sqlCatalogs: asViewLog(log).catalogs,
		graphs: make(map[ident.Domain]cachedGraph),
	}
}

// Forget removes a dropped domain.
func (c *Cache) Forget(domain ident.Domain) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.graphs, domain)
	c.sqlCatalogs.Delete(domain)
}

// cachedGraph is the graph of one revision of a domain's definitions.
type cachedGraph struct {
	created, revision ident.Revision
	graph             *model.Graph
	builtFrom         definitionTexts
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
func (c *Cache) Graph(d *registry.Domain) (*model.Graph, error) {
	c.mu.Lock()
	cached, ok := c.graphs[d.Name]
	c.mu.Unlock()
	if ok && cached.revision == d.Model && cached.created == d.Created {
		return cached.graph, nil
	}
	graph, texts := cached.planned, textsAfter(d, operator.Change{})
	if graph == nil || !maps.Equal(texts, cached.plannedFrom) {
		var err error
		if graph, err = c.build(d.Name, texts); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.graphs[d.Name].revision <= d.Model {
		c.graphs[d.Name] = cachedGraph{created: d.Created, revision: d.Model, graph: graph, builtFrom: texts}
		if graph.Catalog().HasSQL() {
			c.sqlCatalogs.Store(d.Name, graph.Catalog())
		} else {
			c.sqlCatalogs.Delete(d.Name)
		}
	}
	return graph, nil
}

// Plan returns the graph that d has after a change. Graph reuses it once the change is committed,
// so that operators do not stay paused while the whole domain is parsed and compiled.
func (c *Cache) Plan(d *registry.Domain, change operator.Change) (*model.Graph, error) {
	texts := textsAfter(d, change)
	graph, err := c.build(d.Name, texts)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached, ok := c.graphs[d.Name]; ok {
		cached.planned, cached.plannedFrom = graph, texts
		c.graphs[d.Name] = cached
	}
	return graph, nil
}

// textsAfter returns the definitions that d has after a change.
func textsAfter(d *registry.Domain, change operator.Change) definitionTexts {
	texts := make(definitionTexts, d.Definitions.Len())
	for key, def := range d.Definitions.All() {
		texts[key] = definitionText{def.Text, def.Descriptor, def.StorageName}
	}
	for _, key := range change.Objects {
		delete(texts, key)
	}
	for _, put := range change.Puts {
		texts[put.Key] = definitionText{put.Text, put.Descriptor, put.StorageName}
	}
	return texts
}

// build compiles a graph. It starts from the cached one, and parses only the definitions that differ.
func (c *Cache) build(domain ident.Domain, texts definitionTexts) (*model.Graph, error) {
	var previous cachedGraph
	if c.adapt == nil { // it may have modified them
		c.mu.Lock()
		previous = c.graphs[domain]
		c.mu.Unlock()
	}
	var drops []ident.Ref
	for key := range previous.builtFrom {
		if _, kept := texts[key]; !kept {
			drops = append(drops, key.In(domain))
		}
	}
	var puts []ast.Definition
	for key, text := range texts {
		if old, known := previous.builtFrom[key]; known && old == text {
			continue
		}
		def, err := planner.Parse(text.text, text.descriptor)
		if err != nil {
			return nil, fault.New(fault.DaemonDamaged, "engine.Graph", key.In(domain), "a stored definition cannot be read", err)
		}
		def.Head().SetNames(key.Name, text.storageName)
		puts = append(puts, def)
	}
	if previous.graph == nil {
		previous.graph, _ = model.Build(domain, nil) // an empty domain is valid
	}
	graph, diagnostics := model.Rebuild(previous.graph, drops, puts, model.HostFunctions(c.functions))
	if len(diagnostics) > 0 {
		return nil, fault.New(fault.DaemonDamaged, "engine.Graph", ident.Ref{Kind: ident.KindDomain, Name: domain},
			"the stored definitions are inconsistent", diagnostics)
	}
	if c.adapt != nil {
		c.adapt(graph)
	}
	graph.CacheFeeds()
	return graph, nil
}
