// SPDX-License-Identifier: Apache-2.0

// Package rules rewrites the plan of a query into one that package stream can run.
//
// The rules run in the fixed order of List. Only join_by_size and aggregate_before_joins estimate costs,
// because a new stream has no statistics. Each rule has a file of its name, whose comment shows a plan
// before and after, and a file of golden tests in testdata.
//
// A rule preserves the rows of the result. It also preserves the identity of the columns that the nodes
// above it read, so it never has to visit those nodes.
package rules

import "github.com/nervix-go/nervix/host/sql/plan"

// A Rule is one rewrite of a whole plan.
type Rule struct {
	Name string
	// Optional means that the rule only saves work or state. It never decides whether a view is updating.
	Optional bool
	// AddsAggregates marks an optional rule that adds an Aggregate to the plan.
	AddsAggregates bool

	// viewsOnly means that a query which runs once skips the rule.
	viewsOnly bool
	rewrite   func(*rewriter, plan.Node) plan.Node
}

// SimplifyConditions is the only rule that can also be applied before all others.
var SimplifyConditions = Rule{Name: "simplify_conditions", rewrite: eachNode(simplifyConditions)}

// List has the rules in the order in which they run. It must not be modified.
var List = []Rule{
	{Name: "arrival_order", rewrite: breakTiesByArrival},

	// Filters move first, so that subqueries are computed only for the outer rows that need them.
	{Name: "values", rewrite: eachNode(expandValues)},
	SimplifyConditions,
	{Name: "conditional_subqueries", rewrite: guardConditionalSubqueries},
	{Name: "push_filters", rewrite: pushFilters},

	// These remove the nodes that have no operator.
	{Name: "grouping_sets", rewrite: eachNode(expandGroupingSets)},
	{Name: "set_operations", rewrite: eachNode(countSetOperands)},
	{Name: "semi_joins", rewrite: eachNode(findSemiJoin)},
	{Name: "quantified_comparisons", rewrite: eachNode(splitQuantifiedComparison), Optional: true, viewsOnly: true},
	{Name: "alternative_comparisons", rewrite: joinAlternativeComparisons, Optional: true, viewsOnly: true},
	{Name: "subqueries", rewrite: eachNode(joinSubquery)},
	{Name: "decorrelate", rewrite: eachNode(decorrelate)},
	{Name: "timed_aggregates", rewrite: eachNode(splitTimedAggregates)},

	// Each change of the joins can let filters move further.
	{Name: "simplify_outer_joins", rewrite: simplifyOuterJoins, Optional: true},
	{Name: "push_filters", rewrite: pushFilters},
	{Name: "order_joins", rewrite: orderJoins},
	{Name: "constant_joins", rewrite: eachNode(inlineConstantSide)},
	{Name: "implied_filters", rewrite: eachNode(addImpliedFilters), Optional: true},
	{Name: "push_filters", rewrite: pushFilters},
	{Name: "join_by_size", rewrite: joinBySize, Optional: true},

	// Plans are shared before their columns are pruned, which would make equal ones differ.
	{Name: "top_n", rewrite: eachNode(findTopN)},
	{Name: "unique_keys", rewrite: useUniqueKeys, Optional: true, viewsOnly: true},
	{Name: "partition_aggregates", rewrite: eachNode(groupWholePartitions), Optional: true, AddsAggregates: true},
	{Name: "partition_comparisons", rewrite: eachNode(joinByPartitionComparison), Optional: true, viewsOnly: true},
	{Name: "share_subplans", rewrite: shareSubplans, Optional: true},
	{Name: "prune_columns", rewrite: pruneColumns},
	{Name: "aggregate_before_joins", rewrite: aggregateBeforeJoins, Optional: true, AddsAggregates: true, viewsOnly: true},
	{Name: "single_row_joins", rewrite: filterBySingleRows, Optional: true},
	{Name: "text_comparisons", rewrite: eachNode(compareTextPrefixes), Optional: true, viewsOnly: true},
}

// Apply returns q with a rewritten plan. The rules before this one, unless optional, must have run.
// It reports an exceeded limit by Context.Fail.
func (rule Rule) Apply(c *plan.Context, q *plan.Query) *plan.Query {
	rewritten := *q
	r := &rewriter{Context: c, query: &rewritten}
	for _, output := range q.Outputs {
		r.outputs = append(r.outputs, output.Column)
	}
	rewritten.Root = rule.rewrite(r, q.Root)
	return &rewritten
}

// A rewriter is the state of one rule.
type rewriter struct {
	*plan.Context
	// query is the result of the rule, apart from its root. Its slices are shared with the original.
	query *plan.Query
	// outputs are the columns of the query's result.
	outputs []*plan.Column
}

// eachNode returns a rule that rewrites the nodes of type N, from the leaves to the root.
func eachNode[N plan.Node](rewrite func(*rewriter, N) plan.Node) func(*rewriter, plan.Node) plan.Node {
	return func(r *rewriter, root plan.Node) plan.Node {
		return plan.Transform(root, func(n plan.Node) plan.Node {
			match, ok := n.(N)
			if !ok {
				return n
			}
			defer r.At(n.Where())()
			return rewrite(r, match)
		})
	}
}

// once returns a function that calls visit only once for each node. A rule that walks down from the root
// needs it to keep shared inputs shared.
func once(visit func(plan.Node) plan.Node) func(plan.Node) plan.Node {
	done := map[plan.Node]plan.Node{}
	return func(n plan.Node) plan.Node {
		if done[n] == nil {
			done[n] = visit(n)
		}
		return done[n]
	}
}
