// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// AtMostOneRow reports whether n is known to have no more than one row, for each outer row if it is
// correlated. While a row is being replaced, an operator can still see two.
func (c *Context) AtMostOneRow(n Node) bool { return c.IsKey(n, OuterColumns(n)) }

// IsKey reports whether no two rows of n are known to agree in the given columns. Columns that n lacks
// count as constants.
func (c *Context) IsKey(n Node, given ColumnSet) bool {
	switch n := n.(type) {
	case *Values:
		return len(n.Rows) <= 1
	case *Scan:
		missing := func(field int) bool { return !given.Has(n.Columns[field]) }
		return n.Source.Key != nil && !slices.ContainsFunc(n.Source.Key, missing)
	case *Aggregate:
		varies := func(key Definition) bool { return !given.Has(key.Column) && key.Value.Op != OpLiteral }
		return n.Sets == nil && !slices.ContainsFunc(n.Keys, varies)
	case *Filter:
		return c.IsKey(n.Input, withEqualColumns(given, n.Conditions))
	case *Project:
		return c.IsKey(n.Input, withCopiedColumns(given, n.Columns))
	case *Share:
		return c.IsKey(n.Input, withCopiedColumns(given, n.Columns))
	case *Assert, *Over:
		return c.IsKey(Inputs(n)[0], given)
	case *TopN:
		keepsOne := n.Function == "row_number" && (n.Limit == 1 || given.Has(n.Rank))
		return keepsOne && Reads(n.Partition...).Minus(given).Empty() || c.IsKey(n.Input, given)
	case *Join:
		// The key of the left side remains one if each left row has at most one match.
		if n.Type.KeepsRight() || !c.IsKey(n.Left, given) {
			return false
		}
		return n.Type.FiltersLeft() || c.IsKey(n.Right, withEqualColumns(given.Union(c.Columns(n.Left)), n.On))
	}
	return false
}

// IsKeyOfJoins is IsKey that follows the inner joins at n in any order. The key of one input fixes its row,
// whose columns may be equated with the key of another input, and so on. For example, shops.id is a key of
//
//	regions JOIN cities ON cities.region = regions.id JOIN shops ON shops.city = cities.id
//
// IsKey does not do this itself, because it would take exponential time for nested subqueries.
func (c *Context) IsKeyOfJoins(n Node, given ColumnSet) bool {
	var conditions []*Expr
	var inputs []Node
	var collect func(Node)
	collect = func(n Node) {
		join, ok := n.(*Join)
		if !ok || join.Type != ast.InnerJoin || join.AsOf || join.Current {
			inputs = append(inputs, n)
			return
		}
		for _, condition := range join.On {
			conditions = append(conditions, condition.MapArgs((*Expr).WithoutWidening))
		}
		collect(join.Left)
		collect(join.Right)
	}
	collect(n)

	for len(inputs) > 0 {
		given = withEqualColumns(given, conditions)
		fixed := slices.IndexFunc(inputs, func(input Node) bool { return c.IsKey(input, given) })
		if fixed < 0 {
			return false
		}
		given = given.Union(c.Columns(inputs[fixed]))
		inputs = slices.Delete(inputs, fixed, fixed+1)
	}
	return true
}

// WithoutWidening returns the argument of a cast to a wider integer, which keeps different values apart.
// It returns any other expression as it is.
func (e *Expr) WithoutWidening() *Expr {
	if e.Op == OpCast && !e.Fallible && e.Type.Scalar.Integer() && e.Args[0].Type.Scalar.Integer() {
		return e.Args[0]
	}
	return e
}

// withEqualColumns adds the columns that a condition equates with a value of the given ones.
func withEqualColumns(given ColumnSet, conditions []*Expr) ColumnSet {
	for _, condition := range conditions {
		x, op, _, _ := condition.Comparison(func(x, y *Expr) bool {
			return x.Op == OpColumn && given.Covers(y) && !y.IsVolatile()
		})
		if op.IsEquality() {
			given = given.With(x.Column)
		}
	}
	return given
}

// withCopiedColumns adds the columns of which a given one is a copy.
func withCopiedColumns(given ColumnSet, definitions []Definition) ColumnSet {
	for _, d := range definitions {
		if d.Value.Op == OpColumn && given.Has(d.Column) {
			given = given.With(d.Value.Column)
		}
	}
	return given
}
