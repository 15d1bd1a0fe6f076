// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// groupPosition is what the description of an operator takes from upstream, and from its whole group.
type groupPosition struct {
	level              int
	eventual           string
	aligned, eventTime bool
}

// operatorDescription is the part of an epoch.Group for one operator. It is immutable.
type operatorDescription struct {
	epoch.Operator
	position groupPosition
	// joins is the result of joinsGroup. Without it, Operator is incomplete.
	joins bool
	// layout is its entry in the layout of the domain.
	layout []ident.Shard
	// hashed is its contribution to the group's ID, which must be that of the previous release.
	hashed []byte
}

// inherit takes over the descriptions of the previous grouping, which may be nil. It discards those of the
// changed operators and of all above them, since a description lists what lies downstream.
func (g *Grouping) inherit(previous *Grouping) {
	if previous == nil || previous.domain.PositionEpoch != g.domain.PositionEpoch {
		return
	}
	g.descriptions = previous.descriptions
	removed, added := model.Difference(previous.whole.Plans, g.whole.Plans)
	stale := slices.Concat(previous.whole.Upstream(removed), g.whole.Upstream(added), previous.whole.Redefined(g.domain))
	for _, plan := range stale {
		g.descriptions.Delete(plan)
	}
}

// describeOperator returns the description of an operator in a group.
func (b *builder) describeOperator(plan *model.Node, at groupPosition) *operatorDescription {
	gates, mixed, layout := b.gates[plan], b.mixed[plan.Ref.Name], b.domain.ShardsOf(keyOf(plan.Ref))
	d := b.descriptions.At(plan)
	if d != nil && d.position == at && slices.Equal(d.layout, layout) &&
		slices.Equal(d.Gates, gates) && slices.Equal(d.Mixed, mixed) {
		return d
	}

	d = &operatorDescription{position: at, joins: joinsGroup(plan), layout: layout}
	d.Gates, d.Mixed = gates, mixed
	d.hashed = fmt.Appendln(nil, plan.Ref, plan.Fingerprint, b.domain.Definitions.At(keyOf(plan.Ref)).Created)
	b.descriptions.Set(plan, d)
	b.redescribed[plan] = true
	if !d.joins {
		return d
	}

	op := &d.Operator
	op.Title, op.Eventual = b.Title(plan), at.eventual
	op.Level, op.Aligned, op.EventTime, op.Ungated = at.level, at.aligned, at.eventTime, at.eventual != ""
	b.describeOutputs(plan, op)
	for _, task := range outline.TasksOf(plan) {
		op.Shards = append(op.Shards, b.domain.ShardOfTask(task))
	}
	if plan.Ref.Kind == ident.KindResultTable {
		op.Table = RecordName(b.domain, plan.Ref.Name)
	}
	hashed := *op
	if b.hasImpliedRoutes(plan) { // its fingerprint covers them, and no earlier release can run it
		hashed.Feeds, hashed.Next = nil, nil
	}
	d.hashed = fmt.Appendln(d.hashed, hashed)
	slices.Sort(op.Shards)
	op.Shards = slices.Compact(op.Shards)
	return d
}

// describeOutputs sets the Feeds, Next and Readers of an operator.
func (b *builder) describeOutputs(plan *model.Node, op *epoch.Operator) {
	relays := b.whole.Outputs(plan)
	if b.previousLog != nil && plan == b.whole.WriteLog() {
		op.Feeds, op.Next = maps.Clone(b.previousLog.Feeds), maps.Clone(b.previousLog.Next)
		for relay := range b.logRelays {
			delete(op.Feeds, relay)
			delete(op.Next, relay)
		}
		relays = b.revisedLogOutputs()
	} else {
		op.Feeds, op.Next = make(map[ident.Name]bool, len(relays)), make(map[ident.Name][]ident.Name, len(relays))
	}

	op.Readers = b.feedReaders(relays)
	for _, relay := range relays {
		if b.feeds(relay) {
			op.Feeds[relay] = true
			op.Next[relay] = b.next(relay)
		}
	}
	if sender := plan.Routes[0].Policy.Letters; sender != nil && sender.Rereads {
		// Otherwise all views of the table would be loading while one replays it.
		delete(op.Next, plan.Routes[0].Policy.Relay.Ref.Name)
	}
}

// hasImpliedRoutes reports whether plan is a write log with more routes than its stored definition names.
// plan may be nil.
func (g *Grouping) hasImpliedRoutes(plan *model.Node) bool {
	if plan == nil || !ast.IsWriteLog(plan.Definition) {
		return false
	}
	stored := g.whole.Graph.Catalog().Find(plan.Ref).(*ast.CreateExpander)
	return len(plan.Routes) > len(stored.Routes)
}

// RecordName returns the name of the epoch record of a result table, or "" if d has no such table. It
// changes whenever the table's state is discarded.
func RecordName(d *registry.Domain, table ident.Name) string {
	def := d.Definitions.At(registry.Key{Kind: ident.KindResultTable, Name: table})
	if def == nil {
		return ""
	}
	generation := max(uint64(def.Created), uint64(def.Cleared), d.PositionEpoch)
	return string(def.StoredAs()) + "/" + strconv.FormatUint(generation, 10)
}

func keyOf(ref ident.Ref) registry.Key { return registry.Key{Kind: ref.Kind, Name: ref.Name} }
