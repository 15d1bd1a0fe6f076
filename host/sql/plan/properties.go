// SPDX-License-Identifier: Apache-2.0

package plan

// Columns returns the columns of the rows of n.
func (c *Context) Columns(n Node) ColumnSet {
	if known, ok := c.outputs[n]; ok {
		return known
	}
	columns := SetOf(Defined(n)...)
	if match, ok := n.(*Match); ok {
		for _, navigation := range match.Navigations {
			columns = columns.Minus(SetOf(navigation.Column))
		}
	}
	for _, input := range visibleInputs(n) {
		columns = columns.Union(c.Columns(input))
	}
	c.outputs[n] = columns
	return columns
}

// visibleInputs returns the inputs whose columns n passes on.
func visibleInputs(n Node) []Node {
	switch n := n.(type) {
	case *Aggregate, *Union, *SetOperation, *Share, *Match:
		return nil
	case *Join:
		if n.Type.FiltersLeft() {
			return []Node{n.Left}
		}
	case *Apply:
		if n.Kind != ApplyLateral || n.Type.FiltersLeft() {
			return []Node{n.Input}
		}
	}
	return Inputs(n)
}

// OuterColumns returns the columns that a plan reads but does not define. Only a correlated subquery has any.
func OuterColumns(root Node) ColumnSet {
	var exprs []*Expr
	var defined []*Column
	for _, n := range Nodes(root) {
		Mapper{Expr: collect(&exprs), Column: collect(&defined)}.Map(n)
	}
	return Reads(exprs...).Minus(SetOf(defined...))
}
