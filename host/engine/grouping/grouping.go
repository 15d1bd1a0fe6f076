// SPDX-License-Identifier: Apache-2.0

// Package grouping divides the operators behind the stored views of a domain into epoch groups.
//
// An epoch group is a set of operators that publish their changes together. It begins at an operator
// that emits net changes, such as a result table, and extends upstream through the operators that SQL
// has generated, up to the ingestors. Two groups that share an operator, or that read the same table,
// are one. A processor that the user has written is in no group, since it may keep rows for any time.
//
//	ingestor -> aggregator -> result table a     one group
//	    '-----> reingestor -> result table b
//	ingestor -> window -> aggregator -> result table c     a group of the last two
//
// The members of a group are the operators that an epoch has to stop or drain. Its other operators only
// pass rows on. A gate is an ingestor that is a member.
//
// The groups follow from the definitions and the layout alone, so all nodes compute the same ones.
package grouping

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
	"github.com/nervix-go/nervix/host/registry"
)

// Input is what the groups depend on.
type Input struct {
	// Outline is that of the definitions of Domain.
	Outline *outline.Outline
	Domain  *registry.Domain
	// FinalOnly means that the process ends with its finite sources, so that a group without readers
	// needs no results before that.
	FinalOnly bool
	// Transient means that no state is durable, so that no group waits for the commits of the write log.
	Transient bool
	// DefersInputs reports whether an operator is a join or union that can queue its input.
	DefersInputs func(*model.Node) bool
}

// Grouping is the result of Compute. It is immutable, and so are the slices and maps that it returns.
type Grouping struct {
	// Groups is in the order of the first operator of each group.
	Groups []*epoch.Group

	whole  *outline.Outline
	domain *registry.Domain
	// parent is a union-find forest of all operators in groups, including the stateless ones.
	parent map[*model.Node]*model.Node
	// aligned has the ingestors that share their table with another.
	aligned map[*model.Node]bool
	// fedFromOutside has the operators that read from one which is in no group.
	fedFromOutside map[*model.Node]bool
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

// Compute returns the groups of a domain. previous is the result for an earlier revision, or nil. The
// groups do not depend on it, but the operators that a change does not affect are not described again.
func Compute(in Input, previous *Grouping) *Grouping {
	writeLog := ident.Ref{Domain: in.Domain.Name, Kind: ident.KindExpander, Name: ast.WriteLogName}
	g := &Grouping{
		whole: in.Outline, domain: in.Domain, writeLog: in.Outline.ByRef[writeLog],
		parent:       make(map[*model.Node]*model.Node, len(in.Outline.Plans)),
		aligned:      make(map[*model.Node]bool),
		descriptions: make(map[*model.Node]*operatorDescription),
		redescribed:  make(map[*model.Node]bool),
	}
	tableOf := g.connect()
	g.findGates(tableOf)
	g.findFedFromOutside()
	g.inherit(previous)
	g.describeGroups(in)
	return g
}

// connect fills g.parent and g.aligned. It returns the table of each generated ingestor in a group.
func (g *Grouping) connect() (tableOf map[ident.Name]ident.Name) {
	readerOfTable := make(map[ident.Name]*model.Node)
	tableOf = make(map[ident.Name]ident.Name)
	for _, plan := range slices.Backward(g.whole.UpstreamFirst) {
		kind, generated := plan.Ref.Kind, ast.IsGenerated(plan.Definition)
		if !generated && kind != ident.KindIngestor || ast.StateOf(kind) == ast.Checkpoints {
			continue
		}
		if mergesChanges(plan) {
			g.parent[plan] = plan
		}
		for _, relay := range g.whole.Outputs[plan] {
			for _, reader := range g.whole.Readers[relay] {
				if g.Has(reader) {
					g.merge(plan, reader)
				}
			}
		}
		if def, ok := plan.Definition.(*ast.CreateIngestor); ok && generated && g.Has(plan) {
			table := sqlparts.TableOf(g.whole.Graph.Catalog(), def)
			if other := readerOfTable[table]; other != nil {
				g.merge(plan, other)
				g.aligned[plan], g.aligned[other] = true, true
			}
			readerOfTable[table] = plan
			tableOf[plan.Ref.Name] = table
		}
	}
	return tableOf
}

// IsMember reports whether an operator is in the Operators of a group.
func (g *Grouping) IsMember(plan *model.Node) bool { return g.Has(plan) && g.descriptions[plan].joins }

// Unchanged reports whether a member has the same epoch.Operator as in the previous grouping.
func (g *Grouping) Unchanged(plan *model.Node) bool { return !g.redescribed[plan] }

// mergesChanges reports whether an operator needs epochs, because it emits the net changes of each.
func mergesChanges(plan *model.Node) bool {
	if plan.Ref.Kind == ident.KindInvoker {
		return model.PlanOf[model.Invoker](plan).Weight != model.NoField
	}
	return plan.Ref.Kind == ident.KindResultTable || plan.Ref.Kind == ident.KindAggregator
}

// SharesWriteLog reports whether an operator is in the epoch group of the write log, for which commits wait.
func (g *Grouping) SharesWriteLog(plan *model.Node) bool {
	return g.writeLog != nil && g.root(plan) == g.root(g.writeLog)
}

// findGates sets g.gates and g.mixed. tableOf has the table of each generated ingestor.
func (g *Grouping) findGates(tableOf map[ident.Name]ident.Name) {
	g.gates, g.mixed = make(map[*model.Node][]ident.Name), make(map[ident.Name][]ident.Name)
	if !slices.ContainsFunc(g.whole.Graph.OfKind(ident.KindIngestor), g.Has) {
		return
	}
	for _, plan := range g.whole.UpstreamFirst {
		if !g.Has(plan) {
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
			if table := tableOf[gate]; table != "" && readers[table] > 1 && HoldsRows(plan) {
				g.mixed[gate] = append(g.mixed[gate], plan.Ref.Name)
			}
		}
	}
}

// findFedFromOutside sets g.fedFromOutside.
func (g *Grouping) findFedFromOutside() {
	g.fedFromOutside = make(map[*model.Node]bool)
	for _, plan := range g.whole.Plans {
		if g.Has(plan) {
			continue
		}
		for _, relay := range g.whole.Outputs[plan] {
			for _, reader := range g.whole.Readers[relay] {
				g.fedFromOutside[reader] = true
			}
		}
	}
}

// Has reports whether an operator is in a group.
func (g *Grouping) Has(plan *model.Node) bool { return g.parent[plan] != nil }

func (g *Grouping) root(plan *model.Node) *model.Node {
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
func (g *Grouping) merge(plan, member *model.Node) { g.parent[g.root(plan)] = g.root(member) }

// joinsGroup reports whether an operator has members if it is in a group.
func joinsGroup(plan *model.Node) bool { return HoldsRows(plan) || plan.HasTentativeFailures() }

// HoldsRows reports whether an operator must be shut or drained. The others only pass rows on, with the
// acknowledgements that a member waits for.
func HoldsRows(plan *model.Node) bool {
	return plan.Ref.Kind == ident.KindIngestor || plan.Ref.Kind != ident.KindRelay && ast.StateOf(plan.Ref.Kind).Keyed()
}

// describeGroups sets g.Groups.
//
// The levels follow the stages of the whole graph. So a drained operator, which takes no input, never
// applies backpressure to one that a pause or another group waits for.
func (g *Grouping) describeGroups(in Input) {
	var roots []*model.Node
	members, levels := make(map[*model.Node][]*model.Node), make(map[*model.Node][]int)
	for stage, plans := range g.whole.Stages {
		for _, plan := range plans {
			if !g.Has(plan) {
				continue
			}
			root, level := g.root(plan), stage+1
			if plan.Ref.Kind == ident.KindIngestor {
				level = 0
			}
			if members[root] == nil {
				roots = append(roots, root)
			}
			members[root], levels[root] = append(members[root], plan), append(levels[root], level)
		}
	}
	for _, root := range roots {
		g.Groups = append(g.Groups, g.describe(members[root], levels[root], in))
	}
}

// describe returns the group of some operators, which are listed upstream first. levels has that of each.
func (g *Grouping) describe(plans []*model.Node, levels []int, in Input) *epoch.Group {
	group := &epoch.Group{Operators: make(map[ident.Name]epoch.Operator, len(plans)), Deferred: in.FinalOnly}
	group.EarlyExports = make(map[ident.Name]ident.Name)
	eventTime := slices.ContainsFunc(plans, FollowsWatermark)
	eventual, id := make(map[*model.Node]string), fnv.New64a()
	for i, plan := range plans {
		if reason := g.whyEventual(plan, eventual); reason != "" {
			eventual[plan] = reason
		}
		group.Deferred = group.Deferred && eventual[plan] == "" && !g.needsEarlyResults(plan)
		group.HasSenders = group.HasSenders || hasSenders(plan)
		at := groupPosition{level: levels[i], eventual: eventual[plan], aligned: g.aligned[plan], eventTime: eventTime}
		if !HoldsRows(plan) { // it shares the last round, which saves one
			at.level = levels[len(plans)-1]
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
	if g.SharesWriteLog(plans[0]) { // the ID omits these, because the previous release must compute the same
		g.describeLagReaders(group, in.DefersInputs)
	}
	if _, ok := group.Operators[ast.WriteLogName]; ok && !in.Transient {
		group.WriteLog = ast.WriteLogName
	}
	return group
}

// whyEventual returns epoch.Operator.Eventual. upstream has that of the operators above plan.
func (g *Grouping) whyEventual(plan *model.Node, upstream map[*model.Node]string) string {
	if len(upstream) == 0 && !g.fedFromOutside[plan] {
		return ""
	}
	for _, in := range plan.Inputs {
		for _, writer := range g.whole.Writers[in.Relay.Ref.Name] {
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

// needsEarlyResults reports whether an operator has an endless source, follows the clock, or has results
// that leave its group.
func (g *Grouping) needsEarlyResults(plan *model.Node) bool {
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
		return slices.ContainsFunc(g.whole.Readers[relay], func(reader *model.Node) bool { return !g.Has(reader) })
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

// Title names the table, view or operator that the user has declared, of which an operator is a part.
func (g *Grouping) Title(plan *model.Node) string {
	if ast.IsWriteLog(plan.Definition) {
		return "the write log"
	}
	declared := g.whole.Graph.Catalog().Declared(plan.Ref)
	return ident.Ref{Kind: declared.Kind, Name: declared.Name}.String()
}

// hasSenders reports whether an operator is the ingestor of producers or of an HTTP endpoint.
func hasSenders(plan *model.Node) bool {
	if plan.Ref.Kind != ident.KindIngestor {
		return false
	}
	kind := ast.ClientType(strings.ToUpper(model.PlanOf[model.Ingestor](plan).Source.Kind))
	return kind == ast.ClientRows || kind == ast.ClientEndpoint
}

// FollowsWatermark reports whether the results of an operator depend on a watermark.
func FollowsWatermark(plan *model.Node) bool {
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
