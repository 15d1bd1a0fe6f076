// SPDX-License-Identifier: Apache-2.0

package plan

// A Mapper replaces the parts of a node. A nil function keeps its parts, and none is called with nil.
type Mapper struct {
	Input func(Node) Node
	// Expr is called for whole expressions.
	Expr func(*Expr) *Expr
	// Column is called for the columns that the node defines.
	Column func(*Column) *Column
}

// Map returns a copy of n with its parts replaced. The copy owns its lists of parts, so the caller may
// modify it before it becomes part of a plan. Inputs are visited first, from left to right.
func (m Mapper) Map(n Node) Node { return n.mapParts(m) }

// Copy returns a copy of n that the caller may modify.
func Copy[N Node](n N) N { return Mapper{}.Map(n).(N) }

// Inputs returns the inputs of a node.
func Inputs(n Node) (inputs []Node) {
	Mapper{Input: collect(&inputs)}.Map(n)
	return inputs
}

// Exprs returns the expressions of a node.
func Exprs(n Node) (exprs []*Expr) {
	Mapper{Expr: collect(&exprs)}.Map(n)
	return exprs
}

// Defined returns the columns that a node defines.
func Defined(n Node) (columns []*Column) {
	Mapper{Column: collect(&columns)}.Map(n)
	return columns
}

// Exprs returns the expressions that a call computes from its input.
func (c *Call) Exprs() (exprs []*Expr) {
	Mapper{Expr: collect(&exprs)}.Call(c)
	return exprs
}

func collect[T any](list *[]T) func(T) T {
	return func(part T) T {
		*list = append(*list, part)
		return part
	}
}

func mapAll[A, B any](list []A, change func(A) B) []B {
	if len(list) == 0 {
		return nil
	}
	changed := make([]B, len(list))
	for i, part := range list {
		changed[i] = change(part)
	}
	return changed
}

func (m Mapper) input(n Node) Node {
	if m.Input == nil {
		return n
	}
	return m.Input(n)
}

func (m Mapper) expr(e *Expr) *Expr {
	if m.Expr == nil || e == nil {
		return e
	}
	return m.Expr(e)
}

func (m Mapper) exprs(list []*Expr) []*Expr { return mapAll(list, m.expr) }

func (m Mapper) column(column *Column) *Column {
	if m.Column == nil || column == nil {
		return column
	}
	return m.Column(column)
}

func (m Mapper) definition(d Definition) Definition {
	d.Value = m.expr(d.Value)
	d.Column = m.column(d.Column)
	return d
}

func (m Mapper) sortKey(key SortKey) SortKey {
	key.Value = m.expr(key.Value)
	return key
}

// Call returns a copy of a call with its parts replaced. Its constants are not visited.
func (m Mapper) Call(original *Call) *Call {
	c := *original
	c.Args = m.exprs(c.Args)
	c.Filter = m.expr(c.Filter)
	c.Order = mapAll(c.Order, m.sortKey)
	c.Frame.Start.Offset = m.expr(c.Frame.Start.Offset)
	c.Frame.End.Offset = m.expr(c.Frame.End.Offset)
	c.Result = m.column(c.Result)
	return &c
}

func (n *Scan) mapParts(m Mapper) Node {
	c := *n
	c.Columns = mapAll(n.Columns, m.column)
	return &c
}

func (n *Values) mapParts(m Mapper) Node {
	c := *n
	c.Rows = mapAll(n.Rows, m.exprs)
	c.Columns = mapAll(n.Columns, m.column)
	return &c
}

func (n *Filter) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Conditions = m.exprs(n.Conditions)
	return &c
}

func (n *Assert) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Condition = m.expr(n.Condition)
	return &c
}

func (n *Project) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Columns = mapAll(n.Columns, m.definition)
	return &c
}

func (n *Join) mapParts(m Mapper) Node {
	c := *n
	c.Left = m.input(n.Left)
	c.Right = m.input(n.Right)
	c.On = m.exprs(n.On)
	return &c
}

func (n *Apply) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Subquery = m.input(n.Subquery)
	c.Operands = m.exprs(n.Operands)
	c.Values = m.exprs(n.Values)
	c.On = m.exprs(n.On)
	c.Result = m.column(n.Result)
	return &c
}

func (n *Aggregate) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Keys = mapAll(n.Keys, m.definition)
	c.Calls = mapAll(n.Calls, m.Call)
	c.SetIndex = m.column(n.SetIndex)
	return &c
}

func (n *Union) mapParts(m Mapper) Node {
	c := *n
	c.Inputs = mapAll(n.Inputs, m.input)
	c.Values = mapAll(n.Values, m.exprs)
	c.Columns = mapAll(n.Columns, m.column)
	return &c
}

func (n *SetOperation) mapParts(m Mapper) Node {
	c := *n
	c.Inputs = mapAll(n.Inputs, m.input)
	c.Values = mapAll(n.Values, m.exprs)
	c.Columns = mapAll(n.Columns, m.column)
	return &c
}

func (n *Unnest) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.List = m.expr(n.List)
	c.Item = m.column(n.Item)
	c.Ordinal = m.column(n.Ordinal)
	return &c
}

func (n *Series) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Start = m.expr(n.Start)
	c.Stop = m.expr(n.Stop)
	c.Step = m.expr(n.Step)
	c.Item = m.column(n.Item)
	c.Ordinal = m.column(n.Ordinal)
	return &c
}

func (n *Share) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Columns = mapAll(n.Columns, m.definition)
	return &c
}

func (n *Over) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Partition = m.exprs(n.Partition)
	c.Order = mapAll(n.Order, m.sortKey)
	c.Calls = mapAll(n.Calls, m.Call)
	return &c
}

func (n *TopN) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Partition = m.exprs(n.Partition)
	c.Order = mapAll(n.Order, m.sortKey)
	c.Rank = m.column(n.Rank)
	return &c
}

func (n *TimeWindow) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Time = m.expr(n.Time)
	c.Partition = m.exprs(n.Partition)
	c.Start = m.column(n.Start)
	c.End = m.column(n.End)
	return &c
}

func (n *Match) mapParts(m Mapper) Node {
	c := *n
	c.Input = m.input(n.Input)
	c.Partition = mapAll(n.Partition, m.definition)
	c.Order = mapAll(n.Order, m.sortKey)
	c.Navigations = mapAll(n.Navigations, func(v Navigation) Navigation {
		return Navigation{m.definition(v.Definition), v.Back}
	})
	c.Variables = mapAll(n.Variables, func(v PatternVariable) PatternVariable {
		return PatternVariable{v.Name, m.expr(v.Condition)}
	})
	c.Measures = mapAll(n.Measures, func(v Measure) Measure { return Measure{v.Variable, m.Call(v.Call)} })
	return &c
}
