// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

const (
	// These are the estimated rows per group from which an aggregator is added before the joins, and from which
	// it is moved there if no second stage is needed.
	minRowsToAdd, minRowsToMove = 10, 2
	// rowCountDigits bounds the digits that a sum can have beyond those of its values.
	rowCountDigits = 12
)

// aggregateBeforeJoins computes count, sum, min and max in two stages if they read only one input of some joins,
// the facts. The first stage groups the facts by all their columns that are read on the way to the second. The joins
// then store one row for each group, and a change of another input revisits only those.
//
//	Aggregate sum(price) GROUP BY zone
//	└ Join INNER ON region = regions.id
//	  ├ Scan sales
//	  └ Scan regions
//
// becomes
//
//	Aggregate sum(subtotal) GROUP BY zone
//	└ Join INNER ON region = regions.id
//	  ├ Aggregate sum(price) AS subtotal GROUP BY region
//	  │ └ Scan sales
//	  └ Scan regions
//
// The rows of a group have the same matches, so this holds for any join. Unique keys only show that there are few
// groups. With GROUP BY regions.id, they also show that the second stage gets one row for each of its groups, and
// a projection replaces it.
func aggregateBeforeJoins(r *rewriter, root plan.Node) plan.Node {
	if r.StoredRows == nil || plan.ReadsEventTime(root) {
		return root
	}
	return eachNode(func(r *rewriter, n *plan.Aggregate) plan.Node {
		if len(n.Calls) == 0 || !all(n.Calls, splitsExactly) || !all(plan.Exprs(n), isSteady) {
			return n
		}
		paths := r.pathsToFacts(factPath{n}, n.Input)
		if len(paths) == 0 {
			return n
		}
		e := r.estimateStored(plan.Nodes(root))
		if e == nil {
			return n
		}

		// The deepest facts come first, because grouping them saves the most.
		for _, path := range slices.Backward(paths) {
			groupSize := e.groupSize(path)
			if groupSize < minRowsToMove {
				continue
			}
			second, results := r.splitAggregate(path)
			if r.hasOneRowPerGroup(second) {
				return plan.Extend(asProjection(second), results...)
			}
			if groupSize >= minRowsToAdd {
				return plan.Extend(second, results...)
			}
		}
		return n
	})(r, root)
}

// splitsExactly reports whether a call has the same result in two stages, and its first stage cannot fail.
// That stage also gets the rows without a match, which must not make the view incomplete.
func splitsExactly(c *plan.Call) bool {
	if !scalar.Merges(c) || len(c.Order) > 0 || slices.ContainsFunc(c.Exprs(), mayFail) {
		return false
	}
	switch c.Function {
	case "count":
		return true
	case "sum": // integers are added up as decimals
		return c.Result.Type.Scalar.Integer() || fitsDecimal(wholeDigits(c.Args[0])+rowCountDigits, c.Result.Type)
	case "min", "max":
		return hasExactEquality(c.Args[0].Type)
	}
	return false
}

// hasExactEquality reports whether equal values of a type are identical, unlike 0 and -0, or 1 month and 30 days.
func hasExactEquality(t plan.Type) bool {
	return t.IsScalar() && !t.Has(types.F32, types.F64, types.Interval)
}

func isSteady(e *plan.Expr) bool { return !e.IsVolatile() && !e.ReadsClock() }

func all[T any](list []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(list, func(element T) bool { return !holds(element) })
}

// A factPath leads from an Aggregate through filters, projections and joins to an input of a join, the facts.
// Each node is an input of the one before it.
type factPath []plan.Node

func (p factPath) aggregate() *plan.Aggregate { return p[0].(*plan.Aggregate) }
func (p factPath) facts() plan.Node           { return p[len(p)-1] }

// joins yields each join of the path, and whether the facts are on its left side.
func (p factPath) joins(yield func(join *plan.Join, isLeft bool) bool) {
	for i, n := range p[:len(p)-1] {
		if join, ok := n.(*plan.Join); ok && !yield(join, join.Left == p[i+1]) {
			return
		}
	}
}

// padsFacts reports whether an outer join of the path adds rows in which the columns of the facts are null.
func (p factPath) padsFacts() bool {
	for join, isLeft := range p.joins {
		if isLeft && join.Type.KeepsRight() || !isLeft && join.Type.KeepsLeft() {
			return true
		}
	}
	return false
}

// pathsToFacts returns the paths that continue above with n, and whose facts can be aggregated. A path follows
// those that are its prefixes.
func (r *rewriter) pathsToFacts(above factPath, n plan.Node) (paths []factPath) {
	path := append(slices.Clip(above), n)
	for _, c := range path.aggregate().Calls {
		if !all(c.Exprs(), r.Columns(n).Covers) {
			return nil
		}
	}
	if _, isJoined := above.facts().(*plan.Join); isJoined && r.canAggregateFacts(path) {
		paths = append(paths, path)
	}

	var inputs []plan.Node
	switch n := n.(type) {
	case *plan.Filter, *plan.Project:
		inputs = plan.Inputs(n)
	case *plan.Join:
		switch {
		case n.AsOf || n.Current || n.Within != 0:
		case n.Type.FiltersLeft():
			inputs = []plan.Node{n.Left}
		default:
			inputs = plan.Inputs(n)
		}
	}
	if all(plan.Exprs(n), isSteady) {
		for _, input := range inputs {
			paths = append(paths, r.pathsToFacts(path, input)...)
		}
	}
	return paths
}

// canAggregateFacts reports whether grouping the facts of a path would preserve the result.
func (r *rewriter) canAggregateFacts(path factPath) bool {
	// Without keys, the first stage would have a row although there are no facts.
	keys := r.factKeys(path)
	if len(keys) == 0 || !all(keys, func(key *plan.Column) bool { return hasExactEquality(key.Type) }) {
		return false
	}
	// A padded row bypasses the first stage, so all calls but count(*) must ignore it.
	ignoresPadding := func(c *plan.Call) bool {
		return len(c.Args) == 0 && c.Filter == nil || len(c.Args) == 1 && isCastColumn(c.Args[0])
	}
	return !path.padsFacts() || all(path.aggregate().Calls, ignoresPadding)
}

// isCastColumn reports whether e reads a column, and at most converts it.
func isCastColumn(e *plan.Expr) bool {
	return e.Op == plan.OpColumn || e.Op == plan.OpCast && isCastColumn(e.Args[0])
}

// factKeys returns the columns of the facts that a path reads, other than in the calls of its Aggregate.
func (r *rewriter) factKeys(path factPath) []*plan.Column {
	var reads plan.ColumnSet
	for _, key := range path.aggregate().Keys {
		reads = reads.WithReads(key.Value)
	}
	for _, n := range path[1 : len(path)-1] {
		reads = reads.WithReads(plan.Exprs(n)...)
	}
	return r.List(reads.Intersect(r.Columns(path.facts())))
}

// groupSize estimates the number of rows in each group of the facts of a path. It returns 0 if that is unknown.
func (e *estimator) groupSize(path factPath) float64 {
	facts, groups := e.Columns(path.facts()), 1.0

	// Columns that are equated with a unique key have as many values together as its table has rows.
	var foreignKeys plan.ColumnSet
	for join, isLeft := range path.joins {
		other := join.Left
		if isLeft {
			other = join.Right
		}
		var equated plan.ColumnSet
		for _, condition := range join.On {
			x, op, _, _ := condition.Between(facts, e.Columns(other))
			if op.IsEquality() && isCastColumn(x) {
				equated = equated.WithReads(x)
			}
		}
		if !equated.Minus(foreignKeys).Empty() && e.isJoinedByKey(join, other) {
			foreignKeys = foreignKeys.Union(equated)
			groups *= e.largestTable(other)
		}
	}
	keys := e.factKeys(path)
	if foreignKeys.Empty() || e.IsKeyOfJoins(path.facts(), plan.SetOf(keys...)) {
		return 0
	}

	for _, key := range keys {
		switch {
		case foreignKeys.Has(key):
		case key.Type.Scalar == types.Bool:
			groups *= 2
		case e.tableRows[key] > 0:
			groups *= e.tableRows[key]
		default:
			return 0
		}
	}
	return e.rows(path.facts()) / groups
}

// largestTable returns the number of rows in the largest source of a plan, before any filter.
func (e *estimator) largestTable(root plan.Node) float64 {
	rows := 1.0
	for _, n := range plan.Nodes(root) {
		if _, isScan := n.(*plan.Scan); isScan {
			rows = max(rows, e.rows(n))
		}
	}
	return rows
}

// splitAggregate returns the second stage of the Aggregate of a path, and the original results as values over it.
func (r *rewriter) splitAggregate(path factPath) (second *plan.Aggregate, results []plan.Definition) {
	stages := scalar.New(r.Context, sqlapi.Environment{}).SplitCalls(path.aggregate().Calls)
	for i, partial := range stages.Partials {
		if len(partial.Args) == 0 && path.padsFacts() { // count(*) counts a padded row once
			stages.Totals[i].Args[0] = plan.Coalesce(stages.Totals[i].Args[0], plan.Integer(1))
		}
	}

	// The first stage defines new columns for its keys, which the nodes above it must read instead.
	renamed := substitution{}
	var keys []plan.Definition
	for _, column := range r.factKeys(path) {
		keys = append(keys, plan.Definition{Column: r.renameInto(renamed)(column), Value: plan.Read(column)})
	}
	var rewritten plan.Node = r.aggregate(path.facts(), keys, stages.Partials...)
	for i, n := range slices.Backward(path[:len(path)-1]) {
		rewritten = plan.MapInputs(renamed.node(n), func(input plan.Node) plan.Node {
			if input == path[i+1] {
				return rewritten
			}
			return input
		})
	}
	second = rewritten.(*plan.Aggregate)
	second.Calls = stages.Totals
	return second, stages.Results
}

// asProjection returns the rows of a second stage that has one input row for each group.
func asProjection(second *plan.Aggregate) plan.Node {
	columns := slices.Clone(second.Keys)
	for _, total := range second.Calls {
		columns = append(columns, plan.Definition{Column: total.Result, Value: total.Args[0]})
	}
	return plan.Extend(second.Input, columns...)
}

// hasOneRowPerGroup reports whether the keys of an Aggregate are unique in its input. It does not trust the key of
// a view, because that view can be replaced while its readers keep their operators.
func (r *rewriter) hasOneRowPerGroup(n *plan.Aggregate) bool {
	readsView := slices.ContainsFunc(plan.Nodes(n), func(n plan.Node) bool {
		scan, ok := n.(*plan.Scan)
		return ok && scan.Source.Table == nil
	})
	var grouped plan.ColumnSet
	for _, key := range n.Keys {
		if key.Value.Op == plan.OpColumn {
			grouped = grouped.With(key.Value.Column)
		}
	}
	return !readsView && !grouped.Empty() && r.IsKeyOfJoins(n.Input, grouped)
}
