// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// noLimit stands for a LIMIT that is omitted or null.
const noLimit = math.MaxInt64

// sortedQuery binds a query whose caller sorts the final rows. If any rows will do, it leaves LIMIT to
// that caller, who can then stop early.
func (b *Binder) sortedQuery(q *ast.Query) (s *scope, limit *ast.Uint) {
	defer b.enter(q)()
	around := b.declare(q, enclosing{})
	s = b.selects(q, around)
	if len(s.order) == 0 && hasPlainLimit(q) && (len(s.sequence) == 0 || isSeries(s.node)) {
		limit, _ = b.constantRange(q)
		return s, limit
	}
	b.limit(s, q, around)
	s.order = s.rowOrder()
	return s, nil
}

// isSeries reports whether n only filters and extends one series, whose rows arrive in order.
func isSeries(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Filter, *plan.Project:
		return isSeries(plan.Inputs(n)[0])
	case *plan.Series:
		return len(plan.Inputs(n.Input)) == 0
	}
	return false
}

func hasPlainLimit(q *ast.Query) bool {
	return q.Offset == nil && !q.Percent && !q.WithTies && findPart(q.Limit, isSubquery) == nil
}

// constantRange returns LIMIT and OFFSET for a caller that applies them. limit is nil if it is omitted.
func (b *Binder) constantRange(q *ast.Query) (limit *ast.Uint, offset uint64) {
	c := b.newClause("LIMIT", &scope{}, enclosing{})
	count, skipped := c.rowCount(q.Limit, noLimit), c.rowCount(q.Offset, 0)
	if q.Percent || q.WithTies || !count.IsInteger() || !skipped.IsInteger() {
		b.Fail(fault.SQLUnsupported, "LIMIT and OFFSET must be constant numbers of rows here",
			"write a number, or create a view for this query")
	}
	if q.Limit != nil {
		limit = &ast.Uint{Value: uint64(count.Int), Span: q.Limit.Span}
	}
	return limit, uint64(skipped.Int)
}

// rowCount binds the number after LIMIT or OFFSET as a BIGINT. omitted replaces a nil or null number.
func (c *clause) rowCount(e *ast.SQLExpr, omitted int64) *plan.Expr {
	if e == nil {
		return plan.Integer(omitted)
	}
	if n, err := strconv.ParseUint(e.Text, 10, 64); err == nil && e.Kind == ast.SQLNumber {
		return plan.Integer(int64(min(n, noLimit)))
	}
	defer c.At(e.Span)()
	count := c.Fold(plan.Coalesce(c.Cast(c.expression(e), plan.TypeOf(types.I64)), plan.Integer(omitted)))
	if count.IsInteger() && count.Int < 0 || count.IsVolatile() {
		code := fault.SQLType
		if c.ReadsOnlyCatalog() { // clients of release 0.6 get this code
			code = fault.QueryOption
		}
		c.Fail(code, "LIMIT and OFFSET cannot be negative or volatile", "write a number of rows")
	}
	return count
}

// limit applies the LIMIT and OFFSET of q to its rows.
func (b *Binder) limit(s *scope, q *ast.Query, around enclosing) {
	if !q.Limited() {
		return
	}
	b.orderByInput(s)
	b.materialize(s, (*plan.Expr).IsVolatile)
	c := b.newClause("LIMIT", &scope{}, around)
	offset := c.rowCount(q.Offset, 0)
	count := c.rowCount(q.Limit, noLimit)
	if hasPlainLimit(q) && count.IsInteger() {
		s.node = b.topRows(s.node, nil, s.rowOrder(), count.Int)
		return
	}
	if q.Percent {
		count = c.percentOfRows(s, q.Limit)
	}

	// A row is kept if offset < number and rank <= offset + count. The two differ only among ties.
	number := b.rank(s, "row_number", s.rowOrder())
	rank := number
	if q.WithTies {
		rank = b.rank(s, "rank", s.order)
	}
	var conditions []*plan.Expr
	switch {
	case !count.IsInteger() || !offset.IsInteger():
		conditions = append(conditions, plan.Compare(plan.OpLe, b.Operator("-", rank, offset), count))
	case q.Limit != nil:
		last := offset.Int + min(count.Int, noLimit-offset.Int)
		conditions = append(conditions, plan.Compare(plan.OpLe, rank, plan.Integer(last)))
	}
	if q.Offset != nil {
		conditions = append(conditions, plan.Compare(plan.OpGt, number, offset))
	}
	s.node = c.filter(s.node, conditions...)
}

// percentOfRows returns the number of rows that `LIMIT e PERCENT` keeps.
func (c *clause) percentOfRows(s *scope, e *ast.SQLExpr) *plan.Expr {
	total := c.NewColumn("count", plan.TypeOf(types.I64))
	count := &plan.Call{Function: "count", Frame: wholePartition, Empty: plan.Integer(0), Result: total}
	s.node = &plan.Over{Place: c.step(), Input: s.node, Calls: []*plan.Call{count}, Final: c.final}
	percent := c.Function("coalesce", c.Cast(c.expression(e), plan.TypeOf(types.F64)), plan.Integer(100))
	rows := c.Operator("*", c.Operator("/", percent, plan.Integer(100)), plan.Read(total))
	return c.Cast(c.Function("floor", rows), total.Type)
}

// rank adds a rank function over all rows to s, and returns its result.
func (b *Binder) rank(s *scope, function string, order []plan.SortKey) *plan.Expr {
	call := &plan.Call{Function: function, Result: b.rankColumn(function, nil, order)}
	s.node = &plan.Over{Place: b.step(), Input: s.node, Order: order, Calls: []*plan.Call{call}, Final: b.final}
	return plan.Read(call.Result)
}

func (b *Binder) rankColumn(name string, partition []*plan.Expr, order []plan.SortKey) *plan.Column {
	t := plan.TypeOf(types.I64)
	t.Sensitive = anySensitive(slices.Concat(partition, sortValues(order)))
	return b.NewColumn(name, t)
}

// topRows keeps the first rows of each partition.
func (b *Binder) topRows(input plan.Node, partition []*plan.Expr, order []plan.SortKey, limit int64) plan.Node {
	top := &plan.TopN{
		Place: b.step(), Input: input, Partition: slices.Clone(partition), Order: slices.Clone(order),
		Function: "row_number", Rank: b.rankColumn("row_number", partition, order), Limit: max(limit, 1), Final: b.final,
	}
	return plan.Where(top, plan.Bool(limit > 0))
}
