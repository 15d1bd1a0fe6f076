// SPDX-License-Identifier: Apache-2.0

package grouping

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// builder computes the groups of the operators in its scope, and keeps those of all others.
//
// Without the write log, a graph falls into parts that share no relay. The place of an operator in the groups
// depends only on its own part. So the scope of a change is the log, and the parts that the change touches:
//
//	log -> table a -> view v     CREATE VIEW w AS SELECT ... FROM a
//	  |           '-> view w     visits the log, a, v and w,
//	  '--> table b               but not b
//
// A group outside the scope is kept as it is. Only that of the log can be partly inside. It loses the operators
// of the scope and gains them again; see draft.
type builder struct {
	*Grouping
	// plans is the scope, by stage. levels has the placement.level of each.
	plans  []*model.Node
	levels map[*model.Node]int
	// previousLog describes the earlier write log, if the scope is partial and has one. Its outputs can differ only
	// in logRelays.
	previousLog *operatorDescription
	logRelays   map[ident.Name]bool

	// parent is a union-find forest of the operators of the scope that are in groups.
	parent map[*model.Node]*model.Node
	// aligned has the ingestors that share their table with another.
	aligned map[*model.Node]bool
	// gates has epoch.Operator.Gates, and mixed epoch.Operator.Mixed by ingestor.
	gates map[*model.Node][]ident.Name
	mixed map[ident.Name][]ident.Name
}

// newBuilder returns a builder without a scope or groups. previous may be nil.
func newBuilder(in Input, previous *Grouping) *builder {
	b := &builder{
		Grouping: &Grouping{in: in, whole: in.Outline, domain: in.Domain, redescribed: make(map[*model.Node]bool)},
		levels:   make(map[*model.Node]int), parent: make(map[*model.Node]*model.Node),
		aligned: make(map[*model.Node]bool),
		gates:   make(map[*model.Node][]ident.Name), mixed: make(map[ident.Name][]ident.Name),
	}
	b.writers = b.writers.clone()
	b.inherit(previous)
	return b
}

// setScope sets the operators to visit. nil stands for all.
func (b *builder) setScope(scope map[*model.Node]bool) {
	for stage, plans := range b.whole.Stages {
		if scope != nil {
			plans = outline.Select(plans, scope)
		}
		for _, plan := range plans {
			if plan.Ref.Kind != ident.KindIngestor {
				b.levels[plan] = stage + 1
			}
		}
		b.plans = append(b.plans, plans...)
	}
}

// build adds the scope to the groups. It reports false if that changes operators outside the scope, after which
// the builder is useless.
func (b *builder) build() bool {
	b.findGates(b.connect())

	var roots []*model.Node
	members, ids := make(map[*model.Node][]*model.Node), make(map[*model.Node]*epoch.GroupID)
	for _, plan := range b.plans {
		if b.parent[plan] == nil {
			continue
		}
		root := b.root(plan)
		if members[root] == nil {
			roots = append(roots, root)
			if root != b.root(b.whole.WriteLog()) {
				ids[root] = new(epoch.GroupID)
			}
		}
		members[root] = append(members[root], plan)
		b.grouped.Set(plan, placement{b.levels[plan], ids[root]})
	}

	for _, root := range roots {
		if ids[root] != nil {
			d := draft{}.clone()
			b.describe(&d, members[root])
			*ids[root] = d.ID
			b.Groups = append(b.Groups, &d.Group)
		} else if !b.describeWriters(members[root]) {
			return false
		}
	}
	slices.SortFunc(b.Groups, func(x, y *epoch.Group) int { return cmp.Compare(x.ID, y.ID) })
	return true
}

// connect fills b.parent and b.aligned. It returns the table of each generated ingestor in a group.
func (b *builder) connect() (tableOf map[ident.Name]ident.Name) {
	readerOfTable := make(map[ident.Name]*model.Node)
	tableOf = make(map[ident.Name]ident.Name)
	for _, plan := range slices.Backward(b.plans) {
		kind, generated := plan.Ref.Kind, ast.IsGenerated(plan.Definition)
		if !generated && kind != ident.KindIngestor || ast.StateOf(kind) == ast.Checkpoints {
			continue
		}
		outputs := b.whole.Outputs(plan)
		if b.previousLog != nil && plan == b.whole.WriteLog() {
			b.parent[plan], outputs = plan, b.revisedLogOutputs()
		}
		if mergesChanges(plan) {
			b.parent[plan] = plan
		}
		for _, relay := range outputs {
			for _, reader := range b.whole.Readers(relay) {
				if b.parent[reader] != nil {
					b.merge(plan, reader)
				}
			}
		}
		if def, ok := plan.Definition.(*ast.CreateIngestor); ok && generated && b.parent[plan] != nil {
			table := sqlparts.TableOf(b.whole.Graph.Catalog(), def)
			if other := readerOfTable[table]; other != nil {
				b.merge(plan, other)
				b.aligned[plan], b.aligned[other] = true, true
			}
			readerOfTable[table] = plan
			tableOf[plan.Ref.Name] = table
		}
	}
	return tableOf
}

// revisedLogOutputs returns those of b.logRelays that the write log has a route to.
func (b *builder) revisedLogOutputs() (relays []ident.Name) {
	for relay := range b.logRelays {
		if slices.Contains(b.whole.Writers(relay), b.whole.WriteLog()) {
			relays = append(relays, relay)
		}
	}
	return relays
}

// root returns plan itself if it is nil or in no group.
func (b *builder) root(plan *model.Node) *model.Node {
	parent := b.parent[plan]
	if parent == nil || parent == plan {
		return plan
	}
	root := b.root(parent)
	if root != parent {
		b.parent[plan] = root
	}
	return root
}

// merge adds plan, with any group that it has, to the group of member.
func (b *builder) merge(plan, member *model.Node) { b.parent[b.root(plan)] = b.root(member) }

// findGates fills b.gates and b.mixed. tableOf has the table of each generated ingestor.
func (b *builder) findGates(tableOf map[ident.Name]ident.Name) {
	if len(b.whole.Graph.OfKind(ident.KindIngestor)) == 0 {
		return
	}
	// Mixed is part of the ID of a group, so its order must be that of the previous release.
	for _, plan := range b.whole.UpstreamFirst {
		if b.parent[plan] == nil {
			continue
		}
		var gates []ident.Name
		if plan.Ref.Kind == ident.KindIngestor {
			gates = append(gates, plan.Ref.Name)
		}
		for _, relay := range outline.InputsOf(plan) {
			for _, writer := range b.whole.Writers(relay) {
				gates = append(gates, b.gates[writer]...)
			}
		}
		slices.Sort(gates)
		gates = slices.Compact(gates)
		b.gates[plan] = gates

		readers := make(map[ident.Name]int)
		for _, gate := range gates {
			readers[tableOf[gate]]++
		}
		for _, gate := range gates {
			if table := tableOf[gate]; table != "" && readers[table] > 1 && HoldsRows(plan) {
				b.mixed[gate] = append(b.mixed[gate], plan.Ref.Name)
			}
		}
	}
}

// describeWriters is describe for the group of the write log.
func (b *builder) describeWriters(plans []*model.Node) bool {
	d := &b.writers
	if !b.describe(d, plans) {
		return false
	}

	// The ID omits the rest, because the previous release must compute the same.
	b.addLagReaders(b.plans)
	d.Observers = append(d.Observers, b.lookupObservers()...)
	log := b.descriptions.At(b.whole.WriteLog())
	if !b.in.Transient {
		d.WriteLog = ast.WriteLogName
		relays := b.whole.Outputs(b.whole.WriteLog())
		if b.previousLog != nil {
			relays = b.revisedLogOutputs()
		}
		for _, relay := range relays {
			for _, table := range log.Next[relay] {
				d.WritableTables.Set(table, true)
			}
		}
	}
	b.Groups = append(b.Groups, new(d.Group))

	// A partial scope assumes that the log stays in a group, and that no view reads stored rows from it.
	return b.previousLog == nil || len(log.Feeds) > 0 && len(log.Readers)+len(b.previousLog.Readers) == 0
}

// describe adds some operators, which are listed upstream first, to a group. It reports false if those
// that the group has already would need another description.
func (b *builder) describe(d *draft, plans []*model.Node) bool {
	before, kept := d.shared, d.counts
	for _, plan := range plans {
		d.count(plan, b.levels[plan], 1)
	}
	d.shared = sharedPosition{eventTime: d.counts.watermarks > 0, lastLevel: d.lastLevel()}
	if kept.all > 0 && d.shared.eventTime != before.eventTime ||
		kept.statelessMembers > 0 && d.shared.lastLevel != before.lastLevel {
		return false
	}

	d.Deferred, d.HasSenders = b.in.FinalOnly, d.counts.senders > 0
	eventual, id := make(map[*model.Node]string), fnv.New64a()
	for _, plan := range plans {
		if reason := b.whyEventual(plan, eventual); reason != "" {
			eventual[plan] = reason
		}
		d.Deferred = d.Deferred && eventual[plan] == "" && !b.needsEarlyResults(plan)
		at := groupPosition{
			level: b.levels[plan], eventual: eventual[plan], aligned: b.aligned[plan], eventTime: d.shared.eventTime,
		}
		if !HoldsRows(plan) { // it shares the last round, which saves one
			at.level = d.shared.lastLevel
		}
		description := b.describeOperator(plan, at)
		_, _ = id.Write(description.hashed) // a hash never fails
		d.add(plan, description)
	}
	if !d.Deferred {
		d.addGuestInputs(plans)
	}
	d.Observers = b.observers(plans)

	// The previous release hashes the operators in order. It cannot run a log with implied routes, whose group
	// therefore has an ID that follows each change by itself.
	if d == &b.writers && b.hasImpliedRoutes(b.whole.WriteLog()) {
		id.Reset()
		fmt.Fprintln(id, d.digestSum)
	}
	fmt.Fprintln(id, d.Deferred, d.Observers, b.domain.Shard(0).OwnerEpoch)
	d.ID = epoch.GroupID(id.Sum64())
	return true
}

// whyEventual returns epoch.Operator.Eventual. upstream has that of the operators above plan.
func (g *Grouping) whyEventual(plan *model.Node, upstream map[*model.Node]string) string {
	for _, in := range plan.Inputs {
		for _, writer := range g.whole.Writers(in.Relay.Ref.Name) {
			switch {
			case upstream[writer] != "":
				return upstream[writer]
			case g.Has(writer):
			case ast.FunctionOf(writer.Definition) != "":
				return "it reads the results of FUNCTION " + string(ast.FunctionOf(writer.Definition))
			default:
				return "it reads a relay of " + g.Title(writer)
			}
		}
	}
	return ""
}
