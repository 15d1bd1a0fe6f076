// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// An inferred column is VARCHAR if no other type holds its values, as for an enum or an unbounded numeric.
// A query compares and sorts such a column by a key that has the order of its source.

// sourceComparer rewrites the comparisons of one plan.
type sourceComparer struct {
	*Binder
	// origins has the columns that hold the unchanged values of a source column with a Comparison.
	origins map[*plan.Column]*descriptor.SourceColumn
	// parameters has the origins of the parameters of the enclosing lambdas, by plan.Expr.Int.
	parameters map[int64]*descriptor.SourceColumn
	warned     map[*descriptor.SourceColumn]bool
	// lookupKeys has the key columns in a query that runs once. Their equality stays that of the text,
	// because a lookup would otherwise scan the table.
	lookupKeys map[*descriptor.SourceColumn]bool
}

func (b *Binder) newSourceComparer() sourceComparer {
	c := sourceComparer{
		Binder: b, origins: map[*plan.Column]*descriptor.SourceColumn{},
		warned: map[*descriptor.SourceColumn]bool{}, lookupKeys: map[*descriptor.SourceColumn]bool{},
	}
	if b.castsToEnum { // nothing is rewritten while the map is empty
		c.origins[nil] = nil
	}
	return c
}

// compareLikeSources makes a query follow descriptor.SourceColumn.Comparison, and warns where it cannot.
// Only the first writtenKeys of its Order come from ORDER BY. The others just break ties.
func (b *Binder) compareLikeSources(q *plan.Query, writtenKeys int) {
	if len(b.sourceColumns) == 0 {
		return
	}
	c := b.newSourceComparer()
	q.Root = plan.Transform(q.Root, c.rewriteNode)

	// The result can only be sorted by its outputs.
	for i := range min(writtenKeys, len(q.Order)) {
		value := q.Order[i].Value
		key := c.sortKey(value)
		if key == value {
			continue
		}
		name := "_source_order" + strconv.Itoa(i+1)
		computed := b.define(name, key)
		q.Root = plan.Extend(q.Root, computed)
		q.Outputs = append(q.Outputs, plan.Output{Name: name, Column: computed.Column, Hidden: true, Span: b.Span()})
		q.Order[i].Value = plan.Read(computed.Column).WrittenAs(value)
	}
	if b.castsToEnum {
		q.Root = withoutEnumCasts(q.Root)
	}
}

// rewriteNode rewrites a node after its inputs, and records the origins of the columns that it defines.
func (c sourceComparer) rewriteNode(original plan.Node) plan.Node {
	if scan, ok := original.(*plan.Scan); ok {
		c.adoptScan(scan)
		return scan
	}
	if len(c.origins) == 0 {
		return original
	}
	defer c.At(original.Where())()
	c.traceNode(original)
	rewritten := plan.Mapper{Expr: c.rewriteExpr}.Map(original)

	// The mapper has rewritten the operators. What remains are the comparisons that a node makes itself.
	switch n := rewritten.(type) {
	case *plan.SetOperation:
		return c.rewriteSetOperation(n)
	case *plan.Aggregate:
		c.rewriteCalls(n.Calls)
		return c.rewriteGroups(n)
	case *plan.TopN:
		c.rewritePartition(n.Partition)
		c.rewriteOrder(n.Order)
	case *plan.Over:
		c.rewritePartition(n.Partition)
		c.rewriteOrder(n.Order)
		c.rewriteCalls(n.Calls)
	case *plan.Apply:
		for i := range n.Operands {
			keys := c.keys(isOrdering(n.Op), n.Operands[i], n.Values[i])
			n.Operands[i], n.Values[i] = keys[0], keys[1]
		}
	}
	return rewritten
}

func isOrdering(op plan.Op) bool {
	return op == plan.OpLt || op == plan.OpLe || op == plan.OpGt || op == plan.OpGe
}

// rewriteExpr rewrites an expression after its arguments.
func (c sourceComparer) rewriteExpr(e *plan.Expr) *plan.Expr {
	e = c.rewriteArgs(e)
	_, compares := e.Op.Mirror()
	if !compares && e.Op != plan.OpIn && !isSelection(e) {
		return c.rewriteListCall(e)
	}
	defer c.At(e.Span)()
	keys := c.keys(isOrdering(e.Op) || isSelection(e) && e.Text != "nullif", e.Args...)
	switch {
	case slices.Equal(keys, e.Args):
		return e
	case compares:
		return plan.Compare(e.Op, keys[0], keys[1]).WrittenAs(e)
	case e.Op == plan.OpIn:
		return c.Operator("in", keys...).WrittenAs(e)
	case e.Text == "nullif":
		return plan.Case(plan.Compare(plan.OpEq, keys[0], keys[1]), plan.Null(e.Type), e.Args[0]).WrittenAs(e)
	}

	// greatest and least return the first argument with the extreme key.
	var arms []*plan.Expr
	extreme, last := c.Function(strings.TrimPrefix(e.Text, "sql_nested_"), keys...), len(keys)-1
	for i, key := range keys[:last] {
		arms = append(arms, plan.Compare(plan.OpEq, key, extreme), e.Args[i])
	}
	chosen := plan.Case(append(arms, e.Args[last])...)
	c.checkKeySize(chosen)
	if !e.Type.Optional {
		chosen = plan.NotNull(chosen)
	}
	return chosen.WrittenAs(e)
}

// isSelection reports whether e compares its arguments to choose its result.
func isSelection(e *plan.Expr) bool {
	return len(e.Args) > 1 && isKernel(e, "greatest", "least", "nullif", "sql_nested_greatest", "sql_nested_least")
}

// groupKey returns what to group by in place of a value. Within one column, only numbers and intervals
// have several spellings, such as 9.5 and 9.50.
func (c sourceComparer) groupKey(value *plan.Expr) *plan.Expr {
	origin := c.originOf(value)
	if origin != nil && origin.Comparison == descriptor.ComparePadded {
		return value
	}
	return c.keys(false, value)[0]
}

// rewriteGroups merges the groups of equal values. Each shows the least of its spellings.
func (c sourceComparer) rewriteGroups(n *plan.Aggregate) plan.Node {
	var shown []plan.Definition
	for i, written := range n.Keys {
		key := c.groupKey(written.Value)
		if key == written.Value {
			continue
		}
		n.Keys[i] = c.define(written.Column.Name+"_key", key)
		least := c.NewColumn(written.Column.Name, written.Column.Type)
		least.Type.Optional = true
		value := plan.Read(least)
		switch {
		case !written.Column.Type.Optional:
			value = plan.NotNull(value)
		case n.Sets != nil: // outside its grouping sets, the value must be null like its key
			n.Keys[i].Column.Type.Optional = true
			value = plan.OnlyIf(plan.IsNotNull(plan.Read(n.Keys[i].Column)), value)
		}
		shown = append(shown, plan.Definition{Column: written.Column, Value: value})
		n.Calls = append(n.Calls, &plan.Call{Function: "min", Args: []*plan.Expr{written.Value}, Result: least})
	}
	return plan.Extend(n, shown...)
}

// rewriteSetOperation turns EXCEPT or INTERSECT into groups if a value can have several spellings. Each
// group knows the first and the last operand that has it.
func (c sourceComparer) rewriteSetOperation(n *plan.SetOperation) plan.Node {
	at := slices.IndexFunc(plan.ReadAll(n.Columns), func(value *plan.Expr) bool { return c.groupKey(value) != value })
	if at < 0 {
		return n
	}
	if n.All {
		c.warnOfText(c.origins[n.Columns[at]])
		return n
	}

	union := &plan.Union{Place: n.Place, Inputs: n.Inputs}
	groups := &plan.Aggregate{Place: n.Place, Input: union}
	for _, result := range n.Columns {
		column := c.NewColumn(result.Name, result.Type)
		c.origins[column] = c.origins[result]
		union.Columns = append(union.Columns, column)
		groups.Keys = append(groups.Keys, plan.Definition{Column: result, Value: plan.Read(column)})
	}
	operand := c.NewColumn("operand", plan.TypeOf(types.I64))
	union.Columns = append(union.Columns, operand)
	for i, row := range n.Values {
		union.Values = append(union.Values, append(slices.Clip(row), plan.Integer(int64(i))))
	}
	hasOperand := func(function string, index int64) *plan.Expr {
		result := c.NewColumn(function, operand.Type)
		result.Type.Optional = true
		call := &plan.Call{Function: function, Args: []*plan.Expr{plan.Read(operand)}, Result: result}
		groups.Calls = append(groups.Calls, call)
		return plan.Compare(plan.OpEq, plan.Read(result), plan.Integer(index))
	}
	merged := c.rewriteGroups(groups)
	if n.Except {
		return plan.Where(merged, hasOperand("max", 0))
	}
	return plan.Where(merged, hasOperand("min", 0), hasOperand("max", 1))
}

func (c sourceComparer) rewritePartition(values []*plan.Expr) {
	for i, value := range values {
		values[i] = c.groupKey(value)
	}
}

func (c sourceComparer) rewriteOrder(order []plan.SortKey) {
	for i := range order {
		order[i].Value = c.sortKey(order[i].Value)
	}
}

func (c sourceComparer) rewriteCalls(calls []*plan.Call) {
	for _, call := range calls {
		if !call.Distinct { // which requires an order by the argument itself
			c.rewriteOrder(call.Order)
		}
		switch call.Function {
		case "count":
			if call.Distinct {
				c.rewritePartition(call.Args)
			}
		case "mode":
			c.rejectTextOrder(c.originOf(call.Args[0])) // the order breaks ties
			c.checkUnfollowed(call.Args, false)
		case "arg_min", "arg_max":
			call.Args[1] = c.keys(true, call.Args[1])[0]
		case "min", "max":
			if len(call.Parameters) > 0 {
				c.checkUnfollowed(call.Args, true)
				continue
			}
			key := c.keys(true, call.Args[0])[0]
			if key != call.Args[0] {
				call.Function, call.Args, call.Distinct = "arg_"+call.Function, append(call.Args, key), false
			}
		default:
			if slices.Contains(quantileCalls, call.Function) {
				c.checkUnfollowed(call.Args, true)
			}
			if call.Distinct {
				c.checkUnfollowed(call.Args, len(call.Order) > 0 && !collectsList(call))
			}
		}
	}
}
