// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// grouping divides the operators behind the stored views of a topology into epoch groups.
type grouping struct {
	*topology
	// parent is a union-find forest of all operators in groups, including the stateless ones.
	parent map[*model.Node]*model.Node
	// aligned has the ingestors that share their table with another.
	aligned map[*model.Node]bool
	// gates has epoch.Operator.Gates of all operators in groups, and mixed epoch.Operator.Mixed by ingestor.
	gates map[*model.Node][]ident.Name
	mixed map[ident.Name][]ident.Name
	// writeLog is nil if the domain has none.
	writeLog *model.Node
	// descriptions caches describeOperator.
	descriptions map[*model.Node]*operatorDescription
	// redescribed has the operators whose description differs from that of the previous grouping.
	redescribed map[*model.Node]bool
}

// newGrouping walks upstream from each operator that merges changes, through the operators that SQL has
// generated, up to the ingestors. A processor of the user ends the walk, since it may keep rows for any
// time.
func newGrouping(t *topology) *grouping {
	g := &grouping{
		topology: t, parent: make(map[*model.Node]*model.Node, len(t.whole.Plans)), aligned: make(map[*model.Node]bool),
		writeLog: t.whole.ByRef[writeLogKey.In(t.domain.Name)], descriptions: make(map[*model.Node]*operatorDescription),
		redescribed: make(map[*model.Node]bool),
	}
	readerOfTable := make(map[ident.Name]*model.Node)
	tableOf := make(map[ident.Name]ident.Name)
	for _, plan := range slices.Backward(t.whole.UpstreamFirst) {
		kind, generated := plan.Ref.Kind, ast.IsGenerated(plan.Definition)
		if !generated && kind != ident.KindIngestor || ast.StateOf(kind) == ast.Checkpoints {
			continue
		}
		if mergesChanges(plan) {
			g.parent[plan] = plan
		}
		for _, relay := range t.whole.Outputs[plan] {
			for _, reader := range t.whole.Readers[relay] {
				if g.has(reader) {
					g.merge(plan, reader)
				}
			}
		}
		if def, ok := plan.Definition.(*ast.CreateIngestor); ok && generated && g.has(plan) {
			table := sqlparts.TableOf(t.graph.Catalog(), def)
			if other := readerOfTable[table]; other != nil {
				g.merge(plan, other)
				g.aligned[plan], g.aligned[other] = true, true
			}
			readerOfTable[table] = plan
			tableOf[plan.Ref.Name] = table
		}
	}
	g.findGates(tableOf)
	return g
}

// mergesChanges reports whether an operator needs epochs, because it emits the net changes of each.
func mergesChanges(plan *model.Node) bool {
	if plan.Ref.Kind == ident.KindInvoker {
		return model.PlanOf[model.Invoker](plan).Weight != model.NoField
	}
	return plan.Ref.Kind == ident.KindResultTable || plan.Ref.Kind == ident.KindAggregator
}

// sharesWriteLog reports whether an operator is in the epoch group of the write log, for which commits wait.
func (g *grouping) sharesWriteLog(plan *model.Node) bool {
	return g.writeLog != nil && g.root(plan) == g.root(g.writeLog)
}

// findGates sets g.gates and g.mixed. tableOf has the table of each generated ingestor.
func (g *grouping) findGates(tableOf map[ident.Name]ident.Name) {
	g.gates, g.mixed = make(map[*model.Node][]ident.Name), make(map[ident.Name][]ident.Name)
	if !slices.ContainsFunc(g.graph.OfKind(ident.KindIngestor), g.has) {
		return
	}
	for _, plan := range g.whole.UpstreamFirst {
		if !g.has(plan) {
			continue
		}
		var gates []ident.Name
		if plan.Ref.Kind == ident.KindIngestor {
			gates = append(gates, plan.Ref.Name)
		}
		for _, relay := range outline.InputsOf(plan) {
			for _, writer := range g.whole.Writers[relay] {
				gates = append(gates, g.gates[writer]...)
			}
		}
		slices.Sort(gates)
		gates = slices.Compact(gates)
		g.gates[plan] = gates

		readers := make(map[ident.Name]int)
		for _, gate := range gates {
			readers[tableOf[gate]]++
		}
		for _, gate := range gates {
			if table := tableOf[gate]; table != "" && readers[table] > 1 && holdsRows(plan) {
				g.mixed[gate] = append(g.mixed[gate], plan.Ref.Name)
			}
		}
	}
}

func (g *grouping) has(plan *model.Node) bool { return g.parent[plan] != nil }

func (g *grouping) root(plan *model.Node) *model.Node {
	parent := g.parent[plan]
	if parent == nil || parent == plan {
		return plan
	}
	root := g.root(parent)
	if root != parent {
		g.parent[plan] = root
	}
	return root
}

// merge adds plan, with any group that it has, to the group of member.
func (g *grouping) merge(plan, member *model.Node) { g.parent[g.root(plan)] = g.root(member) }

// joinsGroup reports whether an operator has members if it is in a group.
func joinsGroup(plan *model.Node) bool { return holdsRows(plan) || runtime.HasTentativeFailures(plan) }

// holdsRows reports whether an operator must be shut or drained. The others only pass rows on, with the
// acknowledgements that a member waits for.
func holdsRows(plan *model.Node) bool {
	return plan.Ref.Kind == ident.KindIngestor || plan.Ref.Kind != ident.KindRelay && ast.StateOf(plan.Ref.Kind).Keyed()
}

// awaited reports whether some member waits until the rows of a relay are applied.
func (g *grouping) awaited(relay ident.Name) bool {
	return slices.ContainsFunc(g.whole.Writers[relay], func(writer *model.Node) bool {
		return g.has(writer) && (ast.StateOf(writer.Ref.Kind) != ast.StoresRows || g.feeds(relay))
	})
}

func (g *grouping) feeds(relay ident.Name) bool {
	return slices.ContainsFunc(g.whole.Readers[relay], g.has)
}

// groups describes the groups. finalOnly means that the process ends with its finite sources.
//
// The levels follow the stages of the whole graph. So a drained operator, which takes no input, never
// applies backpressure to one that a pause or another group waits for.
func (g *grouping) groups(finalOnly bool) (all []*epoch.Group) {
	members, levels := make(map[*model.Node][]*model.Node), make(map[*model.Node]int, len(g.whole.Plans))
	for stage, plans := range g.whole.Stages {
		for _, plan := range plans {
			if g.has(plan) {
				root := g.root(plan)
				members[root] = append(members[root], plan)
			}
			if plan.Ref.Kind != ident.KindIngestor {
				levels[plan] = stage + 1
			}
		}
	}
	for _, plans := range members {
		all = append(all, g.describe(plans, levels, finalOnly))
	}
	return all
}

// describe returns the group of some operators, which are listed upstream first.
func (g *grouping) describe(plans []*model.Node, levels map[*model.Node]int, finalOnly bool) *epoch.Group {
	group := &epoch.Group{Operators: make(map[ident.Name]epoch.Operator, len(plans)), Deferred: finalOnly}
	group.EarlyExports = make(map[ident.Name]ident.Name)
	eventTime := slices.ContainsFunc(plans, followsWatermark)
	eventual, id := make(map[*model.Node]string), fnv.New64a()
	for _, plan := range plans {
		if reason := g.whyEventual(plan, eventual); reason != "" {
			eventual[plan] = reason
		}
		group.Deferred = group.Deferred && eventual[plan] == "" && !g.needsEarlyResults(plan)
		group.HasSenders = group.HasSenders || hasSenders(plan)
		at := groupPosition{level: levels[plan], eventual: eventual[plan], aligned: g.aligned[plan], eventTime: eventTime}
		if !holdsRows(plan) { // it shares the last round, which saves one
			at.level = levels[plans[len(plans)-1]]
		}
		description := g.describeOperator(plan, at)
		_, _ = id.Write(description.hashed) // a hash never fails
		if description.joins {
			group.Operators[plan.Ref.Name] = description.Operator
		}
		if table := model.PlanOf[model.ResultTable](plan); table != nil {
			if h := table.Handover; h.Export != nil && !h.Retired() {
				group.EarlyExports[plan.Ref.Name] = h.Export.Relay
			}
		}
	}
	if !group.Deferred {
		group.GuestInputs = guestInputs(plans, group.Operators)
	}
	group.Observers = g.observers(plans)
	fmt.Fprintln(id, group.Deferred, group.Observers, g.domain.Shard(0).OwnerEpoch)
	group.ID = epoch.GroupID(id.Sum64())
	if g.sharesWriteLog(plans[0]) { // the ID omits these, because the previous release must compute the same
		g.describeLagReaders(group)
	}
	return group
}

// whyEventual returns epoch.Operator.Eventual. upstream has that of the operators above plan.
func (g *grouping) whyEventual(plan *model.Node, upstream map[*model.Node]string) string {
	for _, in := range plan.Inputs {
		for _, writer := range g.whole.Writers[in.Relay.Ref.Name] {
			switch {
			case upstream[writer] != "":
				return upstream[writer]
			case g.has(writer):
			case ast.FunctionOf(writer.Definition) != "":
				return "it reads the results of FUNCTION " + string(ast.FunctionOf(writer.Definition))
			default:
				return "it reads a relay of " + g.title(writer)
			}
		}
	}
	return ""
}

// needsEarlyResults reports whether an operator has an endless source, follows the clock, or has results
// that leave its group.
func (g *grouping) needsEarlyResults(plan *model.Node) bool {
	if ast.IsPending(plan.Definition) { // its switch waits for an epoch
		return true
	}
	if plan.Ref.Kind == ident.KindPacer || ast.IsWriteLog(plan.Definition) {
		return true
	}
	if plan.Ref.Kind == ident.KindIngestor {
		return model.PlanOf[model.Ingestor](plan).Source.Endless
	}
	return slices.ContainsFunc(g.whole.Outputs[plan], func(relay ident.Name) bool {
		return slices.ContainsFunc(g.whole.Readers[relay], func(reader *model.Node) bool { return !g.has(reader) })
	})
}

// guestInputs returns epoch.Group.GuestInputs.
func guestInputs(plans []*model.Node, operators map[ident.Name]epoch.Operator) map[ident.Name]bool {
	invokers, inputs := make(map[ident.Name]bool), make(map[ident.Name]bool)
	for _, plan := range plans {
		if plan.Ref.Kind == ident.KindInvoker {
			invokers[plan.Ref.Name] = true
		}
	}
	if len(invokers) == 0 {
		return inputs
	}
	for name, op := range operators {
		for _, next := range op.Next {
			if slices.ContainsFunc(next, func(n ident.Name) bool { return invokers[n] }) {
				inputs[name] = true
			}
		}
	}
	return inputs
}

// next returns the nearest operators behind a relay that the group drains.
func (g *grouping) next(relay ident.Name) (names []ident.Name) {
	passes := func(n *model.Node) []ident.Name {
		if g.has(n) && !holdsRows(n) {
			return g.whole.Outputs[n]
		}
		return nil
	}
	for _, n := range outline.Reachable(g.whole.Readers[relay], g.whole.Readers, passes) {
		if g.has(n) && holdsRows(n) {
			names = append(names, n.Ref.Name)
		}
	}
	return names
}

// feedReaders returns epoch.Operator.Readers.
func (g *grouping) feedReaders(plan *model.Node) map[int][]ident.Name {
	readers := make(map[int][]ident.Name)
	for _, relay := range g.whole.Outputs[plan] {
		for _, reader := range g.whole.Readers[relay] {
			if serial := sqlparts.ReaderSerial(reader.Definition); serial != 0 {
				readers[serial] = append(readers[serial], g.next(reader.Routes[0].Relay.Ref.Name)...)
			}
		}
	}
	return readers
}

// title names the object that the user has declared.
func (g *grouping) title(plan *model.Node) string {
	if ast.IsWriteLog(plan.Definition) {
		return "the write log"
	}
	return keyOf(g.graph.Catalog().Declared(plan.Ref)).In("").String()
}

// hasSenders reports whether an operator is the ingestor of producers or of an HTTP endpoint.
func hasSenders(plan *model.Node) bool {
	if plan.Ref.Kind != ident.KindIngestor {
		return false
	}
	kind := ast.ClientType(strings.ToUpper(model.PlanOf[model.Ingestor](plan).Source.Kind))
	return kind == ast.ClientRows || kind == ast.ClientEndpoint
}

func followsWatermark(plan *model.Node) bool {
	switch plan.Ref.Kind {
	case ident.KindAggregator:
		return model.PlanOf[model.Aggregator](plan).EventTime
	case ident.KindJoiner:
		return model.PlanOf[model.Joiner](plan).EventTime
	case ident.KindRanker:
		return model.PlanOf[model.Ranker](plan).EventTime
	default: // the other kinds do not depend on their plan
		return plan.Ref.Kind == ident.KindWindow
	}
}
