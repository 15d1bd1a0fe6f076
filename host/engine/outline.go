// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// outline is the structure of a whole graph, whichever shards run its operators. It is immutable, and
// all owners of a domain derive the same one from the same definitions.
type outline struct {
	graph   *model.Graph
	plans   []*model.Node // by kind and name
	byRef   map[ident.Ref]*model.Node
	created map[ident.Ref]ident.Revision

	outputs          map[*model.Node][]ident.Name // the relays that get its rows or error records
	readers, writers map[ident.Name][]*model.Node // by relay
	upstreamFirst    []*model.Node                // every operator follows those that feed it
	// sourceWaits has the operators whose acknowledgements reach a source.
	sourceWaits map[ident.Ref]bool
}

// newOutline returns the outline of a graph. d supplies the revision that created each operator.
func newOutline(graph *model.Graph, d *registry.Domain) *outline {
	o := &outline{
		graph: graph, plans: plansOf(graph), byRef: make(map[ident.Ref]*model.Node),
		created: make(map[ident.Ref]ident.Revision), outputs: make(map[*model.Node][]ident.Name),
		readers: make(map[ident.Name][]*model.Node), writers: make(map[ident.Name][]*model.Node),
	}
	for _, plan := range o.plans {
		o.byRef[plan.Ref], o.created[plan.Ref] = plan, d.Definitions.At(keyOf(plan.Ref)).Created
		for _, relay := range inputsOf(plan) {
			o.readers[relay] = append(o.readers[relay], plan)
		}
		_, written := catalog.RelaysOf(plan.Definition)
		written = append(written, plan.LetterRelays()...)
		slices.Sort(written)
		o.outputs[plan] = slices.Compact(written)
		for _, relay := range o.outputs[plan] {
			o.writers[relay] = append(o.writers[relay], plan)
		}
	}
	o.upstreamFirst = o.upstream(o.plans)

	// A stored outbox or a detached reader ends the path of an acknowledgement.
	o.sourceWaits = make(map[ident.Ref]bool)
	waited := make(map[ident.Name]bool)
	for _, plan := range o.upstreamFirst {
		detached := !plan.Attached && ast.AttachmentOf(plan.Definition) != nil
		reached := !detached && slices.ContainsFunc(inputsOf(plan), func(relay ident.Name) bool { return waited[relay] })
		o.sourceWaits[plan.Ref] = reached
		if roleOf(plan) == source || reached && ast.StateOf(plan.Ref.Kind) != ast.StoresRows {
			for _, relay := range o.outputs[plan] {
				waited[relay] = true
			}
		}
	}
	return o
}

// awaitsSink reports whether a source takes the acknowledgement of an emitter to mean that the sink has the row.
func (o *outline) awaitsSink(emitter ident.Ref) bool { return o.sourceWaits[emitter] }

// sharesView reports whether an emitter reads a table or view of SQL that has other readers. The relays of NSPL
// apply the backpressure of each reader to all.
func (o *outline) sharesView(emitter ident.Ref) bool {
	plan := o.byRef[emitter]
	if plan == nil || !plan.Attached {
		return false
	}
	relay := plan.Inputs[0].Relay.Ref.Name
	return len(o.readers[relay]) > 1 && slices.ContainsFunc(o.writers[relay], func(writer *model.Node) bool {
		return ast.IsGenerated(writer.Definition)
	})
}

// stages groups the operators so that each is fed only by those of earlier groups.
func (o *outline) stages() (stages [][]*model.Node) {
	firstReader := make(map[ident.Name]int) // by relay, the stage after its last writer
	for _, plan := range o.upstreamFirst {
		n := 0
		for _, relay := range inputsOf(plan) {
			n = max(n, firstReader[relay])
		}
		for _, relay := range o.outputs[plan] {
			firstReader[relay] = max(firstReader[relay], n+1)
		}
		if n == len(stages) {
			stages = append(stages, nil)
		}
		stages[n] = append(stages[n], plan)
	}
	return stages
}

// upstream returns the given operators and all that feed them, in topological order.
func (o *outline) upstream(from []*model.Node) []*model.Node {
	return reachable(from, o.writers, inputsOf)
}

// downstream returns the given operators and all that they feed, the last in the graph first.
func (o *outline) downstream(from []*model.Node) []*model.Node {
	return reachable(from, o.readers, func(plan *model.Node) []ident.Name { return o.outputs[plan] })
}

// reachable searches depth first from each operator through its relays to their neighbours. It
// returns the operators in postorder.
func reachable(
	from []*model.Node, neighbours map[ident.Name][]*model.Node, relays func(*model.Node) []ident.Name,
) (order []*model.Node) {
	seen, crossed := make(map[*model.Node]bool), make(map[ident.Name]bool)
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
					visit(neighbours[relay])
				}
			}
			order = append(order, plan)
		}
	}
	visit(from)
	return order
}

// inputsOf returns the relays that an operator reads. plan may be nil.
func inputsOf(plan *model.Node) (relays []ident.Name) {
	if plan != nil {
		for _, in := range plan.Inputs {
			relays = append(relays, in.Relay.Ref.Name)
		}
	}
	return relays
}

// tasksOf returns the subtasks of an operator.
func tasksOf(plan *model.Node) (tasks []ident.Task) {
	for _, subtask := range ident.Subtasks(plan.Parallelism) {
		tasks = append(tasks, ident.Task{Ref: plan.Ref, Subtask: subtask})
	}
	return tasks
}
