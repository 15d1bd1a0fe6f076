// SPDX-License-Identifier: Apache-2.0

// Package outline describes the structure of a whole graph, whichever shards run its operators: who writes and
// reads each relay, the order of the operators, and how far an acknowledgement travels.
package outline

import (
	"slices"
	"sort"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Outline is the structure of a graph. It is immutable, and all owners of a domain derive the same one from the
// same definitions.
type Outline struct {
	Graph *model.Graph
	Plans []*model.Node // by kind and name

	UpstreamFirst []*model.Node // every operator follows those that feed it
	// Stages groups the operators so that each is fed only by those of earlier groups.
	Stages [][]*model.Node

	byRef   hashtrie.Map[ident.Ref, *model.Node]
	outputs hashtrie.Map[*model.Node, []ident.Name]
	// readers and writers are by relay. The lists of writers have anyWriteLog in place of the write log, so that
	// a new plan of that does not change the lists of all tables.
	readers, writers operatorLists
	// writeLog has the plan of the write log, or is empty.
	writeLog []*model.Node

	definitions sorted.Map[registry.Key, *registry.Definition]
	// queueing has the results of MayQueue.
	queueing map[ident.Ref]bool
	feeders  feeders
}

type operatorLists = hashtrie.Map[ident.Name, []*model.Node]

var anyWriteLog = &model.Node{Ref: ident.Ref{Kind: ident.KindExpander, Name: ast.WriteLogName}}

// Empty returns the outline of a graph without operators.
func Empty() *Outline { return new(Outline) }

// ByRef returns the plan of an operator, or nil.
func (o *Outline) ByRef(ref ident.Ref) *model.Node { return o.byRef.At(ref) }

// Outputs returns the relays that get the rows or error records of an operator, in order. The result is shared.
func (o *Outline) Outputs(plan *model.Node) []ident.Name { return o.outputs.At(plan) }

// Readers returns the operators that read a relay, in the order of Plans. The result is shared.
func (o *Outline) Readers(relay ident.Name) []*model.Node { return o.readers.At(relay) }

// Writers is like Readers for the operators that write to a relay.
func (o *Outline) Writers(relay ident.Name) []*model.Node {
	writers := o.writers.At(relay)
	switch at := slices.Index(writers, anyWriteLog); {
	case at < 0:
		return writers
	case len(writers) == 1:
		return o.writeLog
	default:
		return slices.Concat(writers[:at], o.writeLog, writers[at+1:])
	}
}

// WriteLog returns the plan of the write log, or nil if there is none.
func (o *Outline) WriteLog() *model.Node {
	if len(o.writeLog) == 0 {
		return nil
	}
	return o.writeLog[0]
}

// Next returns the outline of another graph, with the definitions of d. The result does not depend on o,
// but the plans that both graphs share are not indexed again.
func (o *Outline) Next(graph *model.Graph, d *registry.Domain) *Outline {
	next := &Outline{
		Graph: graph, Plans: PlansOf(graph), definitions: d.Definitions,
		byRef: o.byRef, outputs: o.outputs, readers: o.readers, writers: o.writers,
	}
	if log := graph.WriteLog(); log != nil && ast.IsWriteLog(log.Definition) {
		next.writeLog = []*model.Node{log}
	}
	moves := findMoves(o.Plans, next.Plans)
	for _, plan := range moves.removed {
		removeUser(&next.readers, InputsOf(plan), plan)
		next.byRef.Delete(plan.Ref)
		next.outputs.Delete(plan)
	}
	for _, plan := range moves.added {
		next.byRef.Set(plan.Ref, plan)
		next.outputs.Set(plan, o.outputsOf(plan))
		addUser(&next.readers, InputsOf(plan), plan)
	}

	rewritten := make(map[ident.Name]bool) // the relays that gain or lose a writer
	for _, plan := range moves.removed {
		if next.ByRef(plan.Ref) == nil {
			next.replaceWriter(o, plan, nil, rewritten)
		}
	}
	for _, plan := range moves.added {
		next.replaceWriter(o, o.ByRef(plan.Ref), plan, rewritten)
	}

	stale := make(map[*model.Node]bool)
	for relay := range rewritten {
		for _, reader := range next.Readers(relay) {
			stale[reader] = true
		}
	}
	next.feeders = next.findFeeders(o.feeders, moves, stale)
	next.UpstreamFirst, next.Stages = next.feeders.order(next.Plans)
	next.findQueueing(d)
	return next
}

// outputsOf returns the entry in Outputs for a plan that is new to o.
func (o *Outline) outputsOf(plan *model.Node) []ident.Name {
	if former := o.ByRef(plan.Ref); former != nil && ast.IsWriteLog(plan.Definition) && ast.IsWriteLog(former.Definition) {
		lost, gained := ChangedRoutes(former, plan)
		written := append(make([]ident.Name, 0, len(o.Outputs(former))+len(gained)), o.Outputs(former)...)
		for _, relay := range lost {
			if at, found := slices.BinarySearch(written, relay); found {
				written = slices.Delete(written, at, at+1)
			}
		}
		for _, relay := range gained {
			if at, found := slices.BinarySearch(written, relay); !found {
				written = slices.Insert(written, at, relay)
			}
		}
		return written
	}
	_, written := catalog.RelaysOf(plan.Definition)
	written = append(written, plan.LetterRelays()...)
	slices.Sort(written)
	return slices.Compact(written)
}

// ChangedRoutes compares two plans of the write log. It returns the relays that each writes through the
// routes which are not model.CommonRoutes. A relay can be in both lists.
func ChangedRoutes(old, next *model.Node) (before, after []ident.Name) {
	head, tail := model.CommonRoutes(old.Routes, next.Routes)
	relaysOf := func(routes []model.Route) (relays []ident.Name) {
		for _, route := range routes[head : len(routes)-tail] {
			relays = append(relays, route.Relay.Ref.Name)
			if route.Policy.Relay != nil {
				relays = append(relays, route.Policy.Relay.Ref.Name)
			}
		}
		return relays
	}
	return relaysOf(old.Routes), relaysOf(next.Routes)
}

// replaceWriter updates Writers for an operator that has the plan old in previous, and next in o. Either
// may be nil. It adds the relays that only one of them writes to rewritten.
func (o *Outline) replaceWriter(previous *Outline, old, next *model.Node, rewritten map[ident.Name]bool) {
	before, after := previous.Outputs(old), o.Outputs(next)
	if old != nil && ast.IsWriteLog(old.Definition) {
		old = anyWriteLog
	}
	if next != nil && ast.IsWriteLog(next.Definition) {
		next = anyWriteLog
	}
	for len(before)+len(after) > 0 {
		switch {
		case len(before) > 0 && len(after) > 0 && before[0] == after[0]:
			if old != next {
				removeUser(&o.writers, before[:1], old)
				addUser(&o.writers, after[:1], next)
			}
			before, after = before[1:], after[1:]
		case len(after) == 0 || len(before) > 0 && before[0] < after[0]:
			removeUser(&o.writers, before[:1], old)
			rewritten[before[0]] = true
			before = before[1:]
		default:
			addUser(&o.writers, after[:1], next)
			rewritten[after[0]] = true
			after = after[1:]
		}
	}
}

// addUser adds an operator to the readers or writers of some relays, in the order of PlansOf. It copies
// the lists, which other outlines share.
func addUser(users *operatorLists, relays []ident.Name, plan *model.Node) {
	for _, relay := range relays {
		list := users.At(relay)
		at := sort.Search(len(list), func(i int) bool { return Compare(list[i].Ref, plan.Ref) > 0 })
		users.Set(relay, slices.Insert(slices.Clip(list), at, plan))
	}
}

// removeUser undoes addUser.
func removeUser(users *operatorLists, relays []ident.Name, plan *model.Node) {
	for _, relay := range relays {
		rest := slices.DeleteFunc(slices.Clone(users.At(relay)), func(other *model.Node) bool { return other == plan })
		if len(rest) == 0 {
			users.Delete(relay)
		} else {
			users.Set(relay, rest)
		}
	}
}

// Created returns the revision that created an operator, or 0 if there is none.
func (o *Outline) Created(ref ident.Ref) ident.Revision {
	if o.ByRef(ref) == nil {
		return 0
	}
	return o.definitions.At(registry.Key{Kind: ref.Kind, Name: ref.Name}).Created
}

// Redefined returns the operators whose stored definitions differ in d, even if only in their revisions.
func (o *Outline) Redefined(d *registry.Domain) (plans []*model.Node) {
	for key := range sorted.Changed(o.definitions, d.Definitions) {
		if plan := o.ByRef(key.In(d.Name)); plan != nil {
			plans = append(plans, plan)
		}
	}
	return plans
}

// findQueueing sets queueing. A stored outbox or a detached reader ends the path of an acknowledgement.
func (o *Outline) findQueueing(d *registry.Domain) {
	o.queueing = make(map[ident.Ref]bool)
	waited := make(map[ident.Name]bool)
	for _, plan := range o.Upstream(o.Graph.OfKind(ident.KindEmitter)) {
		detached := !plan.Attached && ast.AttachmentOf(plan.Definition) != nil
		reached := !detached && slices.ContainsFunc(InputsOf(plan), func(relay ident.Name) bool { return waited[relay] })
		key := registry.Key{Kind: plan.Ref.Kind, Name: plan.Ref.Name}
		if key.Kind == ident.KindEmitter && !reached && len(plan.Inputs) == 1 {
			o.queueing[plan.Ref] = d.Definitions.Has(key) && d.HasState(key)
		}
		if IsSource(plan) || reached && ast.StateOf(plan.Ref.Kind) != ast.StoresRows {
			for _, relay := range o.Outputs(plan) {
				waited[relay] = true
			}
		}
	}
}

// MayQueue reports whether an emitter may acknowledge a row that is only queued. It must have state and a single
// input, and no source may take its acknowledgement to mean that the sink has the row.
func (o *Outline) MayQueue(emitter ident.Ref) bool { return o.queueing[emitter] }

// SharesView reports whether an emitter depends on a table or view of SQL that has other readers, which
// its backpressure would stop. The relays of NSPL are meant to apply that of each reader to all.
func (o *Outline) SharesView(emitter ident.Ref) bool {
	plan := o.ByRef(emitter)
	if plan == nil || !plan.Attached {
		return false
	}
	isGenerated := func(writer *model.Node) bool { return ast.IsGenerated(writer.Definition) }
	sqlInputs := func(reader *model.Node) []ident.Name {
		return slices.DeleteFunc(InputsOf(reader), func(relay ident.Name) bool {
			return !slices.ContainsFunc(o.Writers(relay), isGenerated)
		})
	}

	// The result table of an updating view merges unsent changes, so backpressure ends there.
	upstream := []*model.Node{plan}
	if len(o.TablesOf(plan)) == 0 {
		upstream = Reachable(upstream, o.Writers, sqlInputs)
	}
	isOther := func(reader *model.Node) bool { return !slices.Contains(upstream, reader) }
	for _, reader := range upstream {
		for _, relay := range sqlInputs(reader) {
			if slices.ContainsFunc(o.Readers(relay), isOther) {
				return true
			}
		}
	}
	return false
}

// Upstream returns the given operators and all that feed them, in topological order.
func (o *Outline) Upstream(from []*model.Node) []*model.Node {
	return Reachable(from, o.Writers, InputsOf)
}

// Downstream returns the given operators and all that they feed, the last in the graph first.
func (o *Outline) Downstream(from []*model.Node) []*model.Node {
	return Reachable(from, o.Readers, o.Outputs)
}

// Reachable searches depth first from each operator through its relays to their neighbours. It
// returns the operators in postorder.
func Reachable(
	from []*model.Node, neighbours func(ident.Name) []*model.Node, relays func(*model.Node) []ident.Name,
) (order []*model.Node) {
	seen, crossed := make(map[*model.Node]bool, len(from)), make(map[ident.Name]bool, len(from))
	var visit func([]*model.Node)
	visit = func(plans []*model.Node) {
		for _, plan := range plans {
			if seen[plan] {
				continue
			}
			seen[plan] = true
			for _, relay := range relays(plan) {
				if !crossed[relay] {
					crossed[relay] = true
					visit(neighbours(relay))
				}
			}
			order = append(order, plan)
		}
	}
	visit(from)
	return order
}

// Select returns the operators of a list that are in a set, in the order of the list. It compares only
// pointers, which is far cheaper than reading each plan of a large graph.
func Select(plans []*model.Node, set map[*model.Node]bool) (selected []*model.Node) {
	for _, plan := range plans {
		if set[plan] {
			selected = append(selected, plan)
		}
	}
	return selected
}

// InputsOf returns the relays that an operator reads. plan may be nil.
func InputsOf(plan *model.Node) (relays []ident.Name) {
	if plan != nil {
		for _, in := range plan.Inputs {
			relays = append(relays, in.Relay.Ref.Name)
		}
	}
	return relays
}

// TasksOf returns the subtasks of an operator.
func TasksOf(plan *model.Node) (tasks []ident.Task) {
	for _, subtask := range ident.Subtasks(plan.Parallelism) {
		tasks = append(tasks, ident.Task{Ref: plan.Ref, Subtask: subtask})
	}
	return tasks
}

// TablesOf returns the result tables whose passes an emitter writes.
func (o *Outline) TablesOf(emitter *model.Node) (tables []*model.Node) {
	if model.PlanOf[model.Emitter](emitter).Changes == nil {
		return nil
	}
	for _, writer := range o.Writers(emitter.Inputs[0].Relay.Ref.Name) {
		if writer.Ref.Kind == ident.KindResultTable {
			tables = append(tables, writer)
		}
	}
	return tables
}

// TouchesRescaled reports whether an operator uses a relay that has another parallelism in next.
func (o *Outline) TouchesRescaled(plan *model.Node, next *model.Graph) bool {
	if ast.IsWriteLog(plan.Definition) { // its many relays are unbranched
		return false
	}
	relays := slices.Concat(InputsOf(plan), o.Outputs(plan))
	for _, d := range plan.Dependencies {
		relays = append(relays, d.Relay.Ref.Name)
	}
	return slices.ContainsFunc(relays, func(name ident.Name) bool {
		return next.Relay(name) != nil && next.Relay(name).Parallelism != o.Graph.Relay(name).Parallelism
	})
}

// PlansOf returns the operators of a graph, followed by those that keep the state of its relays.
func PlansOf(graph *model.Graph) []*model.Node {
	return append(slices.Clip(graph.Nodes), graph.StatePlans()...)
}

// Compare orders operators as PlansOf does.
func Compare(a, b ident.Ref) int {
	switch aIsRelay, bIsRelay := a.Kind == ident.KindRelay, b.Kind == ident.KindRelay; {
	case aIsRelay == bIsRelay:
		return catalog.CompareRefs(a, b)
	case aIsRelay:
		return 1
	default:
		return -1
	}
}

// IsSource reports whether an operator brings rows into the graph from outside.
func IsSource(plan *model.Node) bool {
	return len(plan.Inputs) == 0 && plan.Ref.Kind != ident.KindExpander
}
