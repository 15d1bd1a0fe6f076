// SPDX-License-Identifier: Apache-2.0

// Package graphcache compiles the stored definitions of domains into graphs, and keeps the newest of each.
// It also rewrites messages, so that they name tables and views instead of their operators.
package graphcache

import (
	"hash/crc32"
	"log/slog"
	"sync"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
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

	// rebuilding serializes model.Rebuild for each domain, by a hash of its name.
	rebuilding [64]fifo.Mutex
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
type definitionTexts = sorted.Map[registry.Key, *registry.Definition]

// changedTexts lists the definitions that are added, dropped or parsed differently.
func changedTexts(before, after definitionTexts) (keys []registry.Key) {
	for key := range sorted.Changed(before, after) {
		a, b := before.At(key), after.At(key)
		if a == nil || b == nil || a.Text != b.Text || a.Descriptor != b.Descriptor || a.StorageName != b.StorageName {
			keys = append(keys, key)
		}
	}
	return keys
}

// Graph returns the validated graph of a committed domain. The newest one of each domain is cached.
func (c *Cache) Graph(d *registry.Domain) (*model.Graph, error) {
	if d.PointSerial != 0 { // it must not be taken for the live domain
		return c.build(d.Name, d.Definitions)
	}
	c.mu.Lock()
	cached, ok := c.graphs[d.Name]
	c.mu.Unlock()
	if ok && cached.revision == d.Model && cached.created == d.Created {
		return cached.graph, nil
	}
	graph, texts := cached.planned, d.Definitions
	if graph == nil || len(changedTexts(cached.plannedFrom, texts)) > 0 {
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
	texts := d.Definitions
	for _, key := range change.Objects {
		texts = texts.Without(key)
	}
	for _, put := range change.Puts {
		def := &registry.Definition{Text: put.Text, Descriptor: put.Descriptor, StorageName: put.StorageName}
		texts = texts.With(put.Key, def)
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
	if texts.Len() < previous.builtFrom.Len()/2 { // compiling the few is cheaper than dropping the others
		previous = cachedGraph{}
	}
	var drops []ident.Ref
	var puts []ast.Definition
	for _, key := range changedTexts(previous.builtFrom, texts) {
		text := texts.At(key)
		if text == nil {
			drops = append(drops, key.In(domain))
			continue
		}
		def, err := planner.Parse(text.Text, text.Descriptor)
		if err != nil {
			return nil, fault.New(fault.DaemonDamaged, "engine.Graph", key.In(domain), "a stored definition cannot be read", err)
		}
		def.Head().SetNames(key.Name, text.StorageName)
		puts = append(puts, def)
	}
	if previous.graph == nil {
		previous.graph, _ = model.Build(domain, nil) // an empty domain is valid
	}
	graph, diagnostics := c.rebuild(previous.graph, drops, puts)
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

// rebuild calls model.Rebuild.
func (c *Cache) rebuild(previous *model.Graph, drops []ident.Ref, puts []ast.Definition) (*model.Graph, fault.Diagnostics) {
	if previous.WriteLog() != nil {
		mu := &c.rebuilding[crc32.ChecksumIEEE([]byte(previous.Domain))%uint32(len(c.rebuilding))]
		mu.Lock()
		defer mu.Unlock()
	}
	return model.Rebuild(previous, drops, puts, model.HostFunctions(c.functions))
}
