// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// WindowedRelays returns the names of the relays whose rows can reach an operator with a watermark.
func (g *Graph) WindowedRelays() map[ident.Name]bool {
	relays := make(map[ident.Name]bool)
	timed := g.nodesOf(slices.Collect(g.catalog.WatermarkUsers()))
	if len(timed) == 0 {
		return relays
	}
	a := newFlowAnalysis(g)
	var addInputs func(*Node)
	addInputs = func(n *Node) {
		for _, in := range n.Inputs {
			name := in.Relay.Ref.Name
			if relays[name] {
				continue
			}
			relays[name] = true
			for _, writer := range a.writersOf(name) {
				addInputs(writer)
			}
		}
	}
	for _, n := range timed {
		addInputs(n)
	}
	return relays
}

// setEventTime sets the fields of a feed that describe the event times of its rows.
func (g *Graph) setEventTime(feed *Feed) {
	var tableLead time.Duration
	for ref := range feed.Above {
		n := g.Node(ref.Kind, ref.Name)
		tableLead = max(tableLead, g.timedTable(n).Lead)
		if lateness := astutil.LatenessOf(n.Definition); lateness != nil {
			feed.UpstreamLateness = max(feed.UpstreamLateness, lateness.Value())
		}
		if i := PlanOf[Ingestor](n); i != nil && i.Timestamp.Sensitive {
			feed.SensitiveTime = true
		}
		if w := PlanOf[Window](n); w != nil && w.EventTime() {
			span := max(w.Width.Duration, w.Gap)
			feed.Lead += min(span, time.Duration(math.MaxInt64)-feed.Lead)
		}
	}
	feed.Lead += min(tableLead, time.Duration(math.MaxInt64)-feed.Lead)
}

// TimedTable describes a table with a WATERMARK.
type TimedTable struct {
	Name ident.Name
	// Endless means that its source never finishes.
	Endless bool
	ast.TableTiming
	Replay generations.ReplayTime
}

// TimedTables returns the tables with a WATERMARK, by the names of the ingestors that read or replay them.
func (g *Graph) TimedTables() map[ident.Name]TimedTable {
	tables := make(map[ident.Name]TimedTable)
	for _, n := range g.OfKind(ident.KindIngestor) {
		if table := g.timedTable(n); table.Name != "" {
			tables[n.Ref.Name] = table
		}
	}
	return tables
}

// timedTable returns the zero value unless n is an ingestor of a table with a WATERMARK.
func (g *Graph) timedTable(n *Node) TimedTable {
	def, ok := n.Definition.(*ast.CreateIngestor)
	if !ok || !ast.IsGenerated(def) {
		return TimedTable{}
	}
	ref := ident.Ref{Domain: n.Ref.Domain, Kind: ident.KindTable, Name: sqlparts.TableOf(g.Catalog(), def)}
	table, ok := g.Catalog().Find(ref).(*ast.CreateTable)
	if !ok || table.Watermark == nil {
		return TimedTable{}
	}
	replay := generations.ReplayTimeOf(g.Catalog(), def, table)
	return TimedTable{ref.Name, PlanOf[Ingestor](n).Source.Endless, astutil.CompiledOf(table).Timing, replay}
}

// setPeers sets Feed.Peers. A join of windows waits for the open windows of each side, so those of an idle
// side must close by the time of the other side, as a window over the union of both would.
func (g *Graph) setPeers(stateful []*Node, feeds Feeds) {
	isTimed := func(n *Node) bool { return ast.IsGenerated(n.Definition) && astutil.UsesWatermark(n.Definition) }
	for _, consumer := range stateful {
		// Finite sources are not quiet but finished, and the next run may continue their windows.
		if !isTimed(consumer) || feeds.At(consumer.Ref).Finite {
			continue
		}
		producers := g.timeProducers(consumer.Ref, feeds)
		for _, producer := range producers {
			if !isTimed(g.Node(producer.Kind, producer.Name)) {
				continue
			}
			feed := feeds.At(producer)
			peers := slices.DeleteFunc(slices.Clone(producers), func(ref ident.Ref) bool {
				return ref.Kind != ident.KindIngestor && ref.Kind != ident.KindPacer || feed.Above[ref]
			})
			known := slices.ContainsFunc(feed.Peers, func(other []ident.Ref) bool { return slices.Equal(other, peers) })
			if len(peers) > 0 && !known {
				feed.Peers = append(feed.Peers, peers)
			}
		}
	}
}

// timeProducers returns, in order, all direct and indirect producers that an operator's watermark follows.
func (g *Graph) timeProducers(operator ident.Ref, feeds Feeds) []ident.Ref {
	found := make(map[ident.Ref]bool)
	catalog.Closure([]ident.Ref{operator}, func(ref ident.Ref, add func(ident.Ref)) {
		feed := feeds.At(ref)
		if feed == nil || ref.Kind == ident.KindPacer { // its ingestor is ahead of the clock
			return
		}
		producers := feed.Producers
		if join := PlanOf[Joiner](g.Node(ref.Kind, ref.Name)); join != nil && join.Current {
			producers = feed.InputProducers[0]
		}
		for _, producer := range producers {
			found[producer] = true
			add(producer)
		}
	})
	return slices.SortedFunc(maps.Keys(found), catalog.CompareRefs)
}

// awaitWholeViews makes each expirer with SINCE wait for all sources of its view. An overdue order must
// not appear while its payment, which a later join would find, is still unread.
func (g *Graph) awaitWholeViews(feeds Feeds) {
	for _, expirer := range g.OfKind(ident.KindExpirer) {
		def, ok := expirer.Definition.(*ast.CreateExpirer)
		if !ok || def.Since == nil || !ast.IsGenerated(def) {
			continue
		}
		for part := range g.catalog.Parts(ast.OwnerOf(def).In(g.Domain)) {
			if feed := feeds.At(part); feed != nil && feed.Above[expirer.Ref] {
				maps.Copy(feeds.At(expirer.Ref).ExpirySources, feed.ExpirySources)
			}
		}
	}
}
