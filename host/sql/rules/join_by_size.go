// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

const (
	// maxReorderedTables bounds the time that reordering takes, which is cubic.
	maxReorderedTables = 24
	// minGain is the factor by which another order must seem cheaper. The estimates are rough.
	minGain = 1.5
)

// joinBySize reorders joins if the sizes of all tables are known. Every intermediate result is stored, so it
// joins first whichever two inputs yield the fewest rows. A semi join with a small right side moves to the table
// that it filters.
//
// A view of stored tables outlives its estimates. So all its new joins but the last are on a unique key, and
// cannot have more rows than their inputs however the tables change.
//
//	Join INNER ON medium.n = small.n
//	├ Join INNER ON large.k = medium.k
//	│ ├ Scan large
//	│ └ Scan medium
//	└ Scan small
//
// becomes
//
//	Join INNER ON large.k = medium.k
//	├ Scan large
//	└ Join INNER ON medium.n = small.n
//	  ├ Scan medium
//	  └ Scan small
func joinBySize(r *rewriter, root plan.Node) plan.Node {
	nodes := plan.Nodes(root)
	movableJoins, _ := partition(nodes, func(n plan.Node) bool { return asMovableJoin(n, ast.InnerJoin) != nil })
	// The order decides which joins can follow the watermark.
	if len(movableJoins) == 0 || plan.ReadsEventTime(root) {
		return root
	}
	e := r.estimateFiles(nodes)
	isStored := e == nil
	if isStored && hasSafeJoinsToReorder(nodes) {
		e = r.estimateStored(nodes)
	}
	if e == nil {
		return root
	}
	var visit func(plan.Node) plan.Node
	visit = once(func(n plan.Node) plan.Node {
		if asMovableJoin(n, ast.InnerJoin) == nil {
			return plan.MapInputs(n, visit)
		}
		tree := joinTree{estimator: e, onlyByKeys: isStored}
		written := tree.collect(n, visit)
		if len(tree.tables) > maxReorderedTables {
			return written
		}
		reordered, cost := tree.joinSmallest()
		if reordered == nil || minGain*cost >= tree.cost-e.rows(written) {
			return written
		}
		return reordered
	})
	return visit(plan.Transform(root, e.lowerSemiJoin))
}

// hasSafeJoinsToReorder reports whether a plan has several movable joins, and their conditions cannot even
// overflow. Another order tests them for other rows, which could make a view incomplete.
func hasSafeJoinsToReorder(nodes []plan.Node) bool {
	count := 0
	for _, n := range nodes {
		join := cmp.Or(asMovableJoin(n, ast.InnerJoin), asMovableJoin(n, ast.SemiJoin))
		if join == nil {
			continue
		}
		if slices.ContainsFunc(join.On, mayFail) {
			return false
		}
		count++
	}
	return count > 1
}

// asMovableJoin returns n if it is an ordinary join of a type, and otherwise nil. A condition that can fail may
// rely on the joins before it.
func asMovableJoin(n plan.Node, joinType ast.JoinType) *plan.Join {
	join, ok := n.(*plan.Join)
	if !ok || join.Type != joinType || join.AsOf || join.Current || join.Updating || join.ForOver ||
		slices.ContainsFunc(join.On, (*plan.Expr).CanFail) {
		return nil
	}
	return join
}

// lowerSemiJoin moves a semi join below the inner joins of its left side.
func (e *estimator) lowerSemiJoin(n plan.Node) plan.Node {
	semi := asMovableJoin(n, ast.SemiJoin)
	if semi == nil || asMovableJoin(semi.Left, ast.InnerJoin) == nil {
		return n
	}
	inner := plan.Copy(semi.Left.(*plan.Join))
	for _, side := range []*plan.Node{&inner.Left, &inner.Right} {
		covered := e.Columns(*side).Union(e.Columns(semi.Right)).Covers(plan.And(semi.On...))
		if covered && e.rows(semi.Right) < e.rows(*side) && e.rows(*side) <= minGain*e.rows(semi.Left) {
			lowered := plan.Copy(semi)
			lowered.Left = *side
			*side = e.lowerSemiJoin(lowered)
			return inner
		}
	}
	return n
}

// A joinTree has the inputs and conditions of adjacent inner joins. cost is the sum of the rows of those joins.
type joinTree struct {
	*estimator
	tables     []plan.Node
	conditions []*plan.Expr
	cost       float64
	// onlyByKeys means that each new join but the last must be on a unique key of one side.
	onlyByKeys bool
}

// collect adds the joins at n, and returns them in their order with inputs that visit has rewritten.
func (t *joinTree) collect(n plan.Node, visit func(plan.Node) plan.Node) plan.Node {
	join := asMovableJoin(n, ast.InnerJoin)
	if join == nil {
		t.tables = append(t.tables, visit(n))
		return t.tables[len(t.tables)-1]
	}
	n = plan.MapInputs(n, func(input plan.Node) plan.Node { return t.collect(input, visit) })
	t.conditions = append(t.conditions, join.On...)
	t.cost += t.rows(n)
	return n
}

// joinSmallest returns the joins in greedy order, and the rows of all but the last. It returns nil if one
// would have no equality, or would violate onlyByKeys.
func (t *joinTree) joinSmallest() (_ plan.Node, cost float64) {
	for len(t.tables) > 1 {
		var best *plan.Join
		for i, left := range t.tables {
			for _, right := range t.tables[i+1:] {
				if !t.equates(t.conditions, left, right) {
					continue
				}
				join := t.join(left, right, ast.InnerJoin)
				join.On, _ = partition(t.conditions, t.Columns(join).Covers)
				if best != nil && t.rows(join) >= t.rows(best) {
					continue
				}
				if !t.onlyByKeys || len(t.tables) == 2 || t.isJoinedByKey(join, left) || t.isJoinedByKey(join, right) {
					best = join
				}
			}
		}
		if best == nil {
			return nil, 0
		}
		best.Span = best.Right.Where()
		_, t.conditions = partition(t.conditions, t.Columns(best).Covers)
		t.tables[slices.Index(t.tables, best.Left)] = best
		t.tables = slices.DeleteFunc(t.tables, func(n plan.Node) bool { return n == best.Right })
		if len(t.tables) > 1 {
			cost += t.rows(best)
		}
	}
	return t.tables[0], cost
}
