// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/marks"
)

// List summarizes the relations, sources or sinks of a domain. It must run on the domain's owner.
// Objects on a node that does not respond have the status "unknown".
func (i *Inspector) List(
	ctx context.Context, d *registry.Domain, listing describe.Listing,
) (list []describe.Summary, _ error) {
	graph, err := i.local.Graph(d)
	if err != nil {
		return nil, err
	}
	l := i.newLister(d, graph)
	switch listing {
	case describe.ListRelations:
		for _, kind := range []ident.Kind{ident.KindTable, ident.KindView} {
			for def := range graph.Catalog().OfKind(kind) {
				list = append(list, l.relation(ctx, def))
			}
		}
	case describe.ListSources:
		list = l.sources(ctx)
	case describe.ListSinks:
		list = l.sinks(ctx)
	}
	for n := range list {
		list[n].Detail = model.InUserTerms(graph.Catalog(), list[n].Detail)
	}
	return list, ctx.Err()
}

// A lister summarizes many objects of one domain, and observes each operator only once.
type lister struct {
	// inspector observes through a summaryCache.
	inspector *Inspector
	domain    *registry.Domain
	graph     *model.Graph
	marks     *marks.Resolver
	// sinkFails is nil until anySinkFails is called.
	sinkFails *bool
}

func (i *Inspector) newLister(d *registry.Domain, graph *model.Graph) *lister {
	cached := *i
	cached.observers = []Observer{&summaryCache{
		source: i, seen: map[describe.Query]describe.Observation{}, failed: map[string]error{},
	}}
	return &lister{inspector: &cached, domain: d, graph: graph, marks: marks.New(d, graph.Catalog())}
}

func unknownSummary(ref ident.Ref, err error) describe.Summary {
	return describe.Summary{Name: ref.Name, Kind: ref.Kind, Status: "unknown", Detail: err.Error()}
}

func (l *lister) relation(ctx context.Context, def ast.Definition) describe.Summary {
	i, d, graph := l.inspector, l.domain, l.graph
	ref := graph.Catalog().Ref(def)
	incomplete := l.marks.Report(ref)
	if d.Status == registry.Stopped {
		return describe.SummarizeStopped(graph, ref, incomplete)
	}
	parts, err := i.observeParts(ctx, d, graph, def)
	if err != nil {
		unknown := unknownSummary(ref, err)
		unknown.Incomplete = incomplete != nil
		return unknown
	}
	view, ok := def.(*ast.CreateView)
	if !ok {
		return describe.SummarizeRelation(graph, ref, parts, describe.Surroundings{}, nil, incomplete)
	}

	// The search for a blocking sink can visit the whole graph for each view.
	var sinkFailure string
	if l.anySinkFails(ctx) {
		sinkFailure = i.blockingSink(ctx, d, graph, view, parts)
	}
	around := i.surroundings(d, graph, view, parts, sinkFailure)
	pending := i.pendingChange(ctx, d, graph, view, parts)
	return describe.SummarizeRelation(graph, ref, parts, around, pending, incomplete)
}

func (l *lister) anySinkFails(ctx context.Context) bool {
	if l.sinkFails == nil {
		hasDetail := func(s describe.Summary) bool { return s.Detail != "" }
		l.sinkFails = new(slices.ContainsFunc(l.sinks(ctx), hasDetail))
	}
	return *l.sinkFails
}

func (l *lister) sinks(ctx context.Context) (list []describe.Summary) {
	for _, plan := range l.graph.OfKind(ident.KindEmitter) {
		summary := l.sink(ctx, plan)
		summary.Incomplete = l.marks.Report(plan.Ref) != nil
		list = append(list, summary)
	}
	return list
}

func (l *lister) sink(ctx context.Context, plan *model.Node) describe.Summary {
	seen, err := l.inspector.observeOperator(ctx, l.domain, l.graph, plan)
	if err != nil {
		return unknownSummary(plan.Ref, err)
	}
	return describe.SummarizeSink(plan.Ref, seen)
}

// sources lists the ingestors that users have written, and the tables that have a source.
func (l *lister) sources(ctx context.Context) (list []describe.Summary) {
	definitions := l.graph.Catalog()
	readers := map[ident.Name][]ident.Ref{} // by table
	for def := range definitions.OfKind(ident.KindIngestor) {
		ref := definitions.Ref(def)
		if !ast.IsGenerated(def) {
			list = append(list, l.source(ctx, ref, []ident.Ref{ref}, ""))
			continue
		}
		table := sqlparts.TableOf(definitions, def.(*ast.CreateIngestor))
		readers[table] = append(readers[table], ref)
	}
	for def := range definitions.OfKind(ident.KindTable) {
		ref := definitions.Ref(def)
		switch keyed := ast.AsKeyedTable(def); {
		case keyed == nil:
			list = append(list, l.source(ctx, ref, readers[ref.Name], ""))
		case !keyed.Writable: // it may share its ingestor with other tables
			ingestors := model.IngestorsAbove(definitions, l.graph.ResultTableOf(ref.Name).Ref)
			list = append(list, l.source(ctx, ref, ingestors, ref.Name+ast.ChangesSuffix))
		}
	}
	return list
}

// source summarizes one source. relay is as in describe.SummarizeSource.
func (l *lister) source(ctx context.Context, ref ident.Ref, ingestors []ident.Ref, relay ident.Name) describe.Summary {
	var readers []describe.Observation
	for _, ingestor := range ingestors {
		plan := l.graph.NodeOrIdle(ingestor.Kind, ingestor.Name)
		if plan == nil {
			continue
		}
		seen, err := l.inspector.observeOperator(ctx, l.domain, l.graph, plan)
		if err != nil {
			return unknownSummary(ref, err)
		}
		readers = append(readers, seen)
	}
	return describe.SummarizeSource(ref, readers, relay)
}

// A summaryCache is an Observer for one listing. It sets describe.Query.Summary. Callers must not
// modify its results, and it is not safe for concurrent use.
type summaryCache struct {
	source *Inspector
	seen   map[describe.Query]describe.Observation
	// failed has the error of each set of owners that did not respond. Each further request would wait
	// for them again.
	failed map[string]error
}

// Observe implements Observer.
func (c *summaryCache) Observe(
	ctx context.Context, d *registry.Domain, q describe.Query,
) (describe.Observation, error) {
	q.Summary = true
	if seen, ok := c.seen[q]; ok {
		return seen, nil
	}
	nodes := fmt.Sprint(slices.Sorted(slices.Values(ownersOf(d, q))))
	if err := c.failed[nodes]; err != nil {
		return describe.Observation{}, err
	}
	seen, err := c.source.gather(ctx, d, q)
	if err != nil {
		c.failed[nodes] = err
	} else if !q.Coverage { // the check of a replay compares successive observations
		c.seen[q] = seen
	}
	return seen, err
}
