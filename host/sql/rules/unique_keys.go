// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// useUniqueKeys removes state that only tells rows apart which a primary key already does. The key of a table
// stays unique through joins in which each of its rows has at most one match.
//
//	Aggregate count(DISTINCT sale) GROUP BY brand
//	└ Join INNER ON at_shop = shop
//	  ├ Scan sales
//	  └ Scan shops
//
// becomes
//
//	Aggregate count(sale) GROUP BY brand
//	└ Join INNER ON at_shop = shop
//	  ├ Scan sales
//	  └ Scan shops
//
// With GROUP BY sale, each group has one row, and a projection replaces the Aggregate. The same holds for a TopN
// with PARTITION BY sale. The binder has already chosen the key of the view, so its readers see no difference.
func useUniqueKeys(r *rewriter, root plan.Node) plan.Node {
	if plan.ReadsEventTime(root) {
		return root
	}
	return eachNode(func(r *rewriter, n plan.Node) plan.Node {
		switch n := n.(type) {
		case *plan.Aggregate:
			return r.aggregateUniqueRows(n)
		case *plan.TopN:
			if !n.Final && all(plan.Exprs(n), isSteady) && r.isUniqueAfterJoins(n.Input, n.Partition) {
				return define(n.Input, n.Rank, plan.Integer(1))
			}
		}
		return n
	})(r, root)
}

// aggregateUniqueRows returns a projection if each group of n has one row. Otherwise it drops each DISTINCT that
// has no effect.
func (r *rewriter) aggregateUniqueRows(n *plan.Aggregate) plan.Node {
	if !all(plan.Exprs(n), isSteady) {
		return n
	}
	var keys []*plan.Expr
	for _, key := range n.Keys {
		keys = append(keys, key.Value)
	}
	if r.isUniqueAfterJoins(n.Input, keys) {
		columns := slices.Clone(n.Keys)
		for _, c := range n.Calls {
			columns = append(columns, plan.Definition{Column: c.Result, Value: r.resultOfOneRow(c)})
		}
		if all(columns, func(d plan.Definition) bool { return d.Value != nil }) {
			return plan.Extend(n.Input, columns...)
		}
	}

	rewritten := plan.Copy(n)
	rewritten.Calls = slices.Clone(n.Calls)
	for i, c := range n.Calls {
		ignoresOrder := c.Function == "count" || c.Function == "sum" || c.Function == "avg"
		if c.Distinct && ignoresOrder && r.isUniqueAfterJoins(n.Input, slices.Concat(keys, c.Args)) {
			rewritten.Calls[i] = new(*c)
			rewritten.Calls[i].Distinct = false
		}
	}
	if slices.Equal(rewritten.Calls, n.Calls) {
		return n
	}
	return rewritten
}

// resultOfOneRow returns the result of a call for a group of one row, or nil if that is not known.
func (r *rewriter) resultOfOneRow(c *plan.Call) *plan.Expr {
	isSensitive := func(e *plan.Expr) bool { return e.Type.Sensitive }
	if len(c.Args) > 1 || len(c.Parameters) > 0 || slices.ContainsFunc(c.Exprs(), isSensitive) {
		return nil
	}
	value := plan.Integer(1)
	switch c.Function {
	case "count":
		if len(c.Args) > 0 {
			value = plan.Case(plan.IsNull(c.Args[0]), plan.Integer(0), value)
		}
		if c.Filter != nil {
			value = plan.Case(c.Filter, value, plan.Integer(0))
		}
		return value
	case "min", "max", "any_value":
		if !c.Args[0].Type.Identical(c.Result.Type) {
			return nil
		}
		value = c.Args[0]
	case "sum":
		if !c.Args[0].Type.Scalar.Integer() && !c.Args[0].Is(types.Decimal) {
			return nil
		}
		value = scalar.New(r.Context, sqlapi.Environment{}).Cast(c.Args[0], c.Result.Type)
	default:
		return nil
	}
	if c.Filter != nil {
		return plan.OnlyIf(c.Filter, value)
	}
	return value
}

// isUniqueAfterJoins reports whether n filters or projects a join, and no two of its rows agree in some values.
//
// It trusts only tables that store their rows. A view can be replaced by one with another key while its readers
// keep their operators, and without an Aggregate the result of append-only rows would no longer be updating.
func (r *rewriter) isUniqueAfterJoins(n plan.Node, values []*plan.Expr) bool {
	var given plan.ColumnSet
	for _, value := range values {
		if value = value.WithoutWidening(); value.Op == plan.OpColumn {
			given = given.With(value.Column)
		}
	}
	join := joinBelow(n)
	if join == nil || given.Empty() {
		return false
	}

	scans := 0
	for _, node := range plan.Nodes(join) {
		scan, ok := node.(*plan.Scan)
		if !ok {
			continue
		}
		if scan.Source.Table == nil || !scan.Source.Weighted {
			return false
		}
		scans++
	}
	return scans > 0 && (r.IsKeyOfJoins(join, given) || r.IsKey(n, given))
}

// joinBelow returns the Join at n or below its filters and projections, or nil.
func joinBelow(n plan.Node) *plan.Join {
	switch n := n.(type) {
	case *plan.Join:
		return n
	case *plan.Filter, *plan.Project:
		return joinBelow(plan.Inputs(n)[0])
	}
	return nil
}
