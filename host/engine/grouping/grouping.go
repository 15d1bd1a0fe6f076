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
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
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
	// Groups is in the order of their IDs.
	Groups []*epoch.Group

	in     Input
	whole  *outline.Outline
	domain *registry.Domain
	// grouped has all operators in groups, including the stateless ones.
	grouped hashtrie.Map[*model.Node, placement]
	// descriptions caches describeOperator.
	descriptions hashtrie.Map[*model.Node, *operatorDescription]
	// redescribed has the operators whose description differs from that of the previous grouping.
	redescribed map[*model.Node]bool
	// writers is the group of the write log. It is zero if there is none.
	writers draft
}

// placement is the place of an operator in the groups.
type placement struct {
	// level is 0 for an ingestor, and otherwise follows the stages of the whole graph. So a drained operator,
	// which takes no input, never applies backpressure to one that a pause or another group waits for.
	level int
	// group is nil in the group of the write log, whose ID changes while most of its operators do not.
	group *epoch.GroupID
}

// Compute returns the groups of a domain. previous is the result for an earlier revision, or nil. The
// groups do not depend on it, but the operators that a change does not affect are not visited again.
//
// revised lists the operators that were. For all others, the methods of g answer as those of previous.
func Compute(in Input, previous *Grouping) (g *Grouping, revised []*model.Node) {
	if b := newPartialBuilder(in, previous); b != nil && b.build() {
		return b.Grouping, b.plans
	}
	b := newBuilder(in, previous)
	b.setScope(nil)
	b.build()
	return b.Grouping, b.plans
}

// IsMember reports whether an operator is in the Operators of a group.
func (g *Grouping) IsMember(plan *model.Node) bool {
	return g.Has(plan) && g.descriptions.At(plan).joins
}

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
	at, grouped := g.grouped.Get(plan)
	return grouped && at.group == nil
}

// Has reports whether an operator is in a group.
func (g *Grouping) Has(plan *model.Node) bool { return g.grouped.Has(plan) }

// joinsGroup reports whether an operator has members if it is in a group.
func joinsGroup(plan *model.Node) bool { return HoldsRows(plan) || plan.HasTentativeFailures() }

// HoldsRows reports whether an operator must be shut or drained. The others only pass rows on, with the
// acknowledgements that a member waits for.
func HoldsRows(plan *model.Node) bool {
	return plan.Ref.Kind == ident.KindIngestor || plan.Ref.Kind != ident.KindRelay && ast.StateOf(plan.Ref.Kind).Keyed()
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
	return slices.ContainsFunc(g.whole.Outputs(plan), func(relay ident.Name) bool {
		return slices.ContainsFunc(g.whole.Readers(relay), func(reader *model.Node) bool { return !g.Has(reader) })
	})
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
