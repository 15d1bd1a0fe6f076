// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// ViewFeed is the plan of an ast.Feed, or of the same route of a table with a key.
type ViewFeed struct {
	// Route is the index of its route. That reads Columns, the value of ast.ReadersField, and the weight.
	Route   int
	Columns []types.Field
	// Weighted is false for an append-only view, whose route drops the weight.
	Weighted bool
	// Readers is ordered by serial.
	Readers []FeedReader
	// UsedColumns has, by serial, the indexes of the Columns that a reader depends on. A reader without
	// an entry needs every change. It is not part of the fingerprint: a view that begins to use another
	// column gets a new serial.
	UsedColumns map[int][]int
	// Times has the offset from the event time, in nanoseconds, for the indexes of Columns that bound it.
	Times map[int]int64
	// Exclusive means that no operator reads the first route of an aggregator.
	Exclusive bool
}

// FeedReader stands for the views and emitters that began to read a feed in one change.
type FeedReader struct {
	Serial int
	// Retired means that they now get their rows from another operator, so this one must retract its own.
	Retired bool
}

func isFeedRoute(operator ast.Definition, route ast.Route) bool {
	if table, ok := operator.(*ast.CreateResultTable); ok && table.ApplyChanges {
		return route.To.Name == table.Routes[1].To.Name
	}
	return ast.IsGenerated(operator) && route.To.Name == operator.DefName()+ast.WeightedSuffix
}

// feedReaders returns the readers of a relay with ast.ReadersField. emitters is ast.Feed.Emitters.
func feedReaders(definitions catalog.Catalog, relay ident.Ref, emitters map[ident.Name]int) (readers []FeedReader) {
	retired := map[int]bool{}
	for _, serial := range emitters {
		retired[serial] = false
	}
	for ref := range definitions.Downstream(relay) {
		if def := definitions.Find(ref); ast.IsGenerated(def) {
			serial := sqlparts.ReaderSerial(def)
			retired[serial] = retired[serial] || def.Head().Generated.Retired
		}
	}
	for _, serial := range slices.Sorted(maps.Keys(retired)) {
		readers = append(readers, FeedReader{serial, retired[serial]})
	}
	return readers
}

// usedFeedColumns returns ViewFeed.UsedColumns for the relay of a result table's feed.
func usedFeedColumns(definitions catalog.Catalog, relay ident.Ref, columns []types.Field) map[int][]int {
	used := map[int][]int{}
	for ref := range definitions.Downstream(relay) {
		reader := definitions.Find(ref)
		serial := sqlparts.ReaderSerial(reader)
		fields, known := sqlparts.FieldsReadBy(reader)
		indexes := used[serial]
		for i, column := range columns {
			if (!known || fields[column.Name]) && !slices.Contains(indexes, i) {
				indexes = append(indexes, i)
			}
		}
		slices.Sort(indexes)
		used[serial] = indexes
	}
	maps.DeleteFunc(used, func(_ int, indexes []int) bool { return len(indexes) == len(columns) })
	return used
}

// feedColumns returns the fields of an operator's result without those that describe a change.
func (n *node) feedColumns(result *types.Schema) []types.Field {
	if ast.OwnerOf(n.e.def).Kind == ident.KindTable { // it may have a column named like ast.CopyField
		return slices.Clone(result.Fields()[1:])
	}
	return slices.DeleteFunc(slices.Clone(result.Fields()), func(f types.Field) bool {
		return f.Name == ast.OpField || f.Name == ast.CopyField || f.Name == ast.WeightField
	})
}

// feedResult returns the record that the route of a feed reads.
func (n *node) feedResult(result *types.Schema) *types.Schema {
	readers := types.Field{Name: sqlapi.FeedOf(n.b.c.now, n.e.def).Readers, Type: types.Of(types.I64)}
	return types.NewSchema(result.Name(), append(n.feedColumns(result), readers, weightField()))
}

// planFeed sets plan.Feed if the operator, which has been added to the graph, has one.
func (n *node) planFeed(plan *Relational) {
	def, definitions := n.e.def, n.b.c.now
	route := slices.IndexFunc(ast.ProcessorOf(def).Routes, func(r ast.Route) bool { return isFeedRoute(def, r) })
	if route < 0 {
		return
	}
	feed := &ViewFeed{
		Route: route, Columns: n.feedColumns(plan.Result), Times: map[int]int64{},
		Weighted:  sqlapi.FeedOf(definitions, def).Weighted,
		Exclusive: def.DefKind() == ident.KindAggregator && !definitions.HasReader(plan.Routes[0].Relay.Ref.Name),
	}
	for i, f := range feed.Columns {
		if t, ok := sqlparts.FeedOf(def).Times[f.Name]; ok {
			feed.Times[i] = t.Offset
		}
	}
	// A feed can have many readers, and only the graph of a whole domain runs.
	if n.b.c.whole {
		feed.Readers = feedReaders(definitions, plan.Routes[route].Relay.Ref, sqlparts.FeedOf(def).Emitters)
	}
	if n.b.c.whole && feed.Weighted && def.DefKind() == ident.KindResultTable {
		feed.UsedColumns = usedFeedColumns(definitions, plan.Routes[route].Relay.Ref, feed.Columns)
	}
	plan.Feed = feed
	plan.Routes[route].Addressed = true
	plan.Fingerprint = plan.Fingerprint.with(feed.Readers).with(feed.Exclusive)
}

// followLookupFeeds changes the fingerprint of a lookup whenever a stored view upstream gets another result table.
// The lookup then waits until its table has been replaced, as it does after a start.
func (n *node) followLookupFeeds(plan *Joiner) {
	if !plan.Current {
		return
	}
	definitions := n.b.c.now
	catalog.Closure([]ident.Ref{n.e.ref}, func(ref ident.Ref, add func(ident.Ref)) {
		if ref.Kind == ident.KindRelay && sqlparts.FeedOperator(definitions, ref.Name) != nil {
			plan.Fingerprint = plan.Fingerprint.with(ref.Name)
		}
		for next := range definitions.Upstream(ref) {
			add(next)
		}
	})
}
