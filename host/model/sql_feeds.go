// SPDX-License-Identifier: Apache-2.0

package model

import (
	"reflect"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Snapshot is the part of an emitter's plan for WITH SNAPSHOT. Its input is then the feed of the view, which has
// the view's columns followed by ast.ReadersField. Its programs read only the former.
type Snapshot struct {
	// Serial selects the rows that are meant for the emitter.
	Serial int
}

// connectSnapshots updates ast.Feed.Emitters of the append-only views that the last changes concern.
//
// An emitter stays on the feed if it loses the clause, because the relay of the view numbers its rows differently.
func (c *candidate) connectSnapshots() {
	if !c.now.HasSQL() {
		return
	}
	changes := map[ident.Name]int{}
	for _, ref := range c.recent {
		switch ref.Kind {
		case ident.KindView:
			changes[ref.Name] = c.touched[ref]
		case ident.KindEmitter:
			before, _ := catalog.RelaysOf(c.base.Find(ref))
			after, _ := catalog.RelaysOf(c.now.Find(ref))
			for _, name := range slices.Concat(before, after) {
				changes[name] = c.touched[ref]
			}
		}
	}
	for name, change := range changes {
		table := c.now.ResultTable(name)
		if table != nil && c.now.UpdatingTable(name) == nil {
			c.setFeed(change, table, c.withSnapshotEmitters(sqlparts.FeedOf(table), name))
		}
	}
}

// withSnapshotEmitters returns the record of a view's feed with the emitters that the view has now.
func (c *candidate) withSnapshotEmitters(feed ast.Feed, view ident.Name) ast.Feed {
	known := feed.Emitters
	feed.Emitters = nil
	for reader := range c.now.Downstream(c.ref(ident.KindRelay, view)) {
		def, ok := c.now.Find(reader).(*ast.CreateEmitter)
		if !ok || len(def.Inputs.From) > 1 || len(def.Dependencies) > 0 {
			continue
		}
		if !def.Inputs.From[0].Snapshot && known[def.StoredAs()] == 0 {
			continue
		}
		if feed.Emitters == nil {
			feed.Emitters = map[ident.Name]int{}
		}
		serial := known[def.StoredAs()]
		if serial == 0 || def.Inputs.From[0].Snapshot && c.changesDestination(def) {
			serial = c.sqlDomain().NextSerial()
		}
		feed.Emitters[def.StoredAs()] = serial
		feed.LastSerial = max(feed.LastSerial, serial)
	}
	return feed
}

// changesDestination reports whether the changes make an existing emitter write elsewhere.
func (c *candidate) changesDestination(next *ast.CreateEmitter) bool {
	id := func(definitions catalog.Catalog, def ast.Definition) string {
		return sinkid.Of(definitions, defaults.Expand(definitions, def).(*ast.CreateEmitter))
	}
	old := c.base.Find(c.now.Ref(next))
	return old != nil && id(c.base, old) != id(c.now, next)
}

// planSnapshot checks WITH SNAPSHOT, and moves the input of an emitter to the feed that lists it. The emitter of an
// updating view gets the current rows without the clause.
func (n *node) planSnapshot(plan *Emitter) {
	definitions, from := n.b.c.now, plan.Definition.Inputs.From
	for _, in := range from {
		switch {
		case !in.Snapshot || plan.Changes != nil:
		case definitions.ResultTable(in.Relay.Name) == nil:
			d := fault.At(fault.StageCheck, fault.ModelNotMaterialized, in.Relay.Span,
				"`"+string(in.Relay.Name)+"` stores no rows, so it has no snapshot",
				"read a MATERIALIZED VIEW, or remove WITH SNAPSHOT")
			d.Related = []ident.Ref{n.b.c.ref(ident.KindRelay, in.Relay.Name)}
			n.r.add(d)
		case len(plan.Dependencies) > 0:
			n.r.at(fault.StageCheck, fault.SQLUnsupported, in.Relay.Span,
				"WITH SNAPSHOT cannot be combined with materialized state", "join that state in the view")
		case len(from) > 1:
			n.r.at(fault.StageCheck, fault.SQLUnsupported, in.Relay.Span,
				"a view WITH SNAPSHOT must be the only input of "+n.word(), "combine the inputs in a view with UNION ALL")
		}
	}

	table := definitions.ResultTable(from[0].Relay.Name)
	serial := sqlparts.FeedOf(table).Emitters[plan.Definition.StoredAs()]
	if serial == 0 {
		return
	}
	// Only the graph of a whole domain is sure to have the relay, and only that is run.
	if relay := n.b.g.Relay(table.DefName() + ast.WeightedSuffix); relay != nil {
		plan.Inputs[0].Relay = relay
		plan.Snapshot = &Snapshot{Serial: serial}
		plan.Fingerprint = plan.Fingerprint.with(relay.Ref.Name).with(serial)
	}
}

// connectFeeds adds the feeds that some parts read to their operators, and records the serials of the readers.
func (c *candidate) connectFeeds(change int, parts []ast.Definition) {
	for _, part := range parts {
		operator := sqlparts.FeedReadBy(c.now, part)
		if operator == nil {
			continue
		}
		feed := sqlparts.FeedOf(operator)
		feed.LastSerial = max(feed.LastSerial, sqlparts.ReaderSerial(part))
		c.setFeed(change, operator, feed)
	}
}

// setFeed stores the record of an operator's feed, and adds the route if that is missing.
func (c *candidate) setFeed(change int, operator ast.Definition, feed ast.Feed) {
	if reflect.DeepEqual(sqlparts.FeedOf(operator), feed) {
		return
	}
	origin := c.entry(c.now.Ref(operator)).origin
	for _, def := range c.sqlDomain().WithFeed(c.now, operator, feed) {
		c.put(change, c.withFieldNames(c.withStorageName(def)), origin)
	}
}
