// SPDX-License-Identifier: Apache-2.0

// Package outline describes the structure of a whole graph, whichever shards run its operators: who writes and
// reads each relay, the order of the operators, and how far an acknowledgement travels.
package outline

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Outline is the structure of a graph. It is immutable, and all owners of a domain derive the same one from the
// same definitions.
type Outline struct {
	Graph   *model.Graph
	Plans   []*model.Node // by kind and name
	ByRef   map[ident.Ref]*model.Node
	Created map[ident.Ref]ident.Revision

	Outputs          map[*model.Node][]ident.Name // the relays that get its rows or error records
	Readers, Writers map[ident.Name][]*model.Node // by relay
	UpstreamFirst    []*model.Node                // every operator follows those that feed it
	// sourceWaits has the operators whose acknowledgements reach a source.
	sourceWaits map[ident.Ref]bool
}

// New returns the outline of a graph. d supplies the revision that created each operator.
func New(graph *model.Graph, d *registry.Domain) *Outline {
	nodes, relays := len(graph.Nodes), len(graph.Relays)
	o := &Outline{
		Graph: graph, Plans: PlansOf(graph), ByRef: make(map[ident.Ref]*model.Node, nodes),
		Created: make(map[ident.Ref]ident.Revision, nodes), Outputs: make(map[*model.Node][]ident.Name, nodes),
		Readers: make(map[ident.Name][]*model.Node, relays), Writers: make(map[ident.Name][]*model.Node, relays),
	}
	for _, plan := range o.Plans {
		o.ByRef[plan.Ref] = plan
		o.Created[plan.Ref] = d.Definitions.At(registry.Key{Kind: plan.Ref.Kind, Name: plan.Ref.Name}).Created
		for _, relay := range InputsOf(plan) {
			o.Readers[relay] = append(o.Readers[relay], plan)
		}
		_, written := catalog.RelaysOf(plan.Definition)
		written = append(written, plan.LetterRelays()...)
		slices.Sort(written)
		o.Outputs[plan] = slices.Compact(written)
		for _, relay := range o.Outputs[plan] {
			o.Writers[relay] = append(o.Writers[relay], plan)
		}
	}
	o.UpstreamFirst = o.Upstream(o.Plans)

	// A stored outbox or a detached reader ends the path of an acknowledgement.
	o.sourceWaits = make(map[ident.Ref]bool)
	waited := make(map[ident.Name]bool)
	for _, plan := range o.UpstreamFirst {
		detached := !plan.Attached && ast.AttachmentOf(plan.Definition) != nil
		reached := !detached && slices.ContainsFunc(InputsOf(plan), func(relay ident.Name) bool { return waited[relay] })
		o.sourceWaits[plan.Ref] = reached
		if IsSource(plan) || reached && ast.StateOf(plan.Ref.Kind) != ast.StoresRows {
			for _, relay := range o.Outputs[plan] {
				waited[relay] = true
			}
		}
	}
	return o
}

// AwaitsSink reports whether a source takes the acknowledgement of an emitter to mean that the sink has the row.
func (o *Outline) AwaitsSink(emitter ident.Ref) bool { return o.sourceWaits[emitter] }

// SharesView reports whether an emitter depends on a table or view of SQL that has other readers, which
// its backpressure would stop. The relays of NSPL are meant to apply that of each reader to all.
func (o *Outline) SharesView(emitter ident.Ref) bool {
	plan := o.ByRef[emitter]
	if plan == nil || !plan.Attached {
		return false
	}
	isGenerated := func(writer *model.Node) bool { return ast.IsGenerated(writer.Definition) }
	sqlInputs := func(reader *model.Node) []ident.Name {
		return slices.DeleteFunc(InputsOf(reader), func(relay ident.Name) bool {
			return !slices.ContainsFunc(o.Writers[relay], isGenerated)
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
			if slices.ContainsFunc(o.Readers[relay], isOther) {
				return true
			}
		}
	}
	return false
}

// Stages groups the operators so that each is fed only by those of earlier groups.
func (o *Outline) Stages() (stages [][]*model.Node) {
	firstReader := make(map[ident.Name]int) // by relay, the stage after its last writer
	for _, plan := range o.UpstreamFirst {
		n := 0
		for _, relay := range InputsOf(plan) {
			n = max(n, firstReader[relay])
		}
		for _, relay := range o.Outputs[plan] {
			firstReader[relay] = max(firstReader[relay], n+1)
		}
		if n == len(stages) {
			stages = append(stages, nil)
		}
		stages[n] = append(stages[n], plan)
	}
	return stages
}

// Upstream returns the given operators and all that feed them, in topological order.
func (o *Outline) Upstream(from []*model.Node) []*model.Node {
	return Reachable(from, o.Writers, InputsOf)
}

// Downstream returns the given operators and all that they feed, the last in the graph first.
func (o *Outline) Downstream(from []*model.Node) []*model.Node {
	return Reachable(from, o.Readers, func(plan *model.Node) []ident.Name { return o.Outputs[plan] })
}

// Reachable searches depth first from each operator through its relays to their neighbours. It
// returns the operators in postorder.
func Reachable(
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
	for _, writer := range o.Writers[emitter.Inputs[0].Relay.Ref.Name] {
		if writer.Ref.Kind == ident.KindResultTable {
			tables = append(tables, writer)
		}
	}
	return tables
}

// TouchesRescaled reports whether an operator uses a relay that has another parallelism in next.
func (o *Outline) TouchesRescaled(plan *model.Node, next *model.Graph) bool {
	relays := slices.Concat(InputsOf(plan), o.Outputs[plan])
	for _, d := range plan.Dependencies {
		relays = append(relays, d.Relay.Ref.Name)
	}
	return slices.ContainsFunc(relays, func(name ident.Name) bool {
		return next.Relay(name) != nil && next.Relay(name).Parallelism != o.Graph.Relay(name).Parallelism
	})
}

// PlansOf returns the operators of a graph, followed by those that keep the state of its relays.
func PlansOf(graph *model.Graph) []*model.Node {
	plans := slices.Clip(graph.Nodes)
	for _, relay := range graph.Relays {
		if relay.Materialized {
			plans = append(plans, relay.StatePlan())
		}
	}
	return plans
}

// IsSource reports whether an operator brings rows into the graph from outside.
func IsSource(plan *model.Node) bool {
	return len(plan.Inputs) == 0 && plan.Ref.Kind != ident.KindExpander
}
