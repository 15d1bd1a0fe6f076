// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// storedScan reads the rows of a relation that satisfy some conditions.
//
// The owners of the rows test a condition unless it can fail. They also see rows that the reader's own
// transaction has deleted, and those must not fail the query.
func (g *generator) storedScan(n *plan.Scan, conditions []*plan.Expr, needed plan.ColumnSet) *stream {
	scan := &sqlapi.StoredScan{Name: n.Source.Name, Relation: g.env.AdHoc.Relation(n.Source.Name)}
	s := newStream(g.privateName())
	for i, column := range n.Columns {
		if column != nil {
			s.values[column] = readField(n.Source.Fields[i].Field, n.Source.Fields[i].Stored)
		}
	}

	var constant, pushed, local []*plan.Expr
	for _, condition := range conditions {
		constraint, constrains := g.constraint(n, condition)
		if constrains && !scan.Relation.Supplied {
			scan.Constraints = append(scan.Constraints, constraint)
		}
		switch {
		case g.env.AdHoc.Subscription:
			g.requireSteady(condition)
			pushed = append(pushed, condition)
		case scan.Relation.Supplied:
			local = append(local, condition)
		case constrains && !constraint.Redundant:
		case !scalar.IsInfallible(condition), !ownerKnowsTypes(scan.Relation.Schema, g.resolve(s, condition)):
			local = append(local, condition)
		case condition.ReadsNoColumn():
			constant = append(constant, condition)
		default:
			pushed = append(pushed, condition)
		}
	}
	if len(constant) > 0 {
		scan.Precondition = g.compile(plan.And(constant...), nil)
	}
	if len(pushed) > 0 {
		filter := g.resolve(s, plan.And(pushed...))
		g.compile(filter, scan.Relation.Schema) // so that an error has its place in the query
		scan.Filter, scan.Arguments = g.scalar.NSPL(filter, readInput), argumentsOf(filter)
	}
	for _, condition := range local {
		g.where(s, condition)
	}

	var fields []types.Field
	needed = needed.WithReads(local...)
	for i, column := range n.Columns {
		if needed.Has(column) {
			fields = append(fields, scan.Relation.Schema.Field(i))
			scan.Fields = append(scan.Fields, n.Source.Fields[i].Field)
		}
	}
	stage := &sqlapi.Stage{Kind: sqlapi.StageScan, Schema: types.NewSchema(scan.Name, fields), Scan: scan}
	g.addStage(s.relay, stage)
	g.notes[n] = &note{details: []string{describeAccess(scan)}, stages: []*sqlapi.Stage{stage}}
	return s
}

// requireSteady fails if a condition could select a row, but not its later deletion.
func (g *generator) requireSteady(condition *plan.Expr) {
	if condition.Contains(func(e *plan.Expr) bool { return e.Volatile || e.Op == plan.OpNow }) {
		g.FailAt(condition.Span, fault.SQLUnsupported, "the condition of a subscription cannot depend on time or randomness",
			"create a view with this condition, and subscribe to that")
	}
}

func argumentsOf(e *plan.Expr) (indexes []int) {
	e.Contains(func(part *plan.Expr) bool {
		if part.Op == plan.OpArgument {
			indexes = append(indexes, int(part.Int))
		}
		return false
	})
	return indexes
}

// describeAccess describes for EXPLAIN how the rows are found.
func describeAccess(scan *sqlapi.StoredScan) string {
	starts := func(fields []int) bool {
		return len(fields) > 0 && slices.ContainsFunc(scan.Constraints, func(c sqlapi.Constraint) bool {
			return c.Field == fields[0]
		})
	}
	switch key := scan.Relation.Key; {
	case scan.Relation.FromSource:
		return "reads its source"
	case starts(key) && !slices.ContainsFunc(key, func(field int) bool { return !isFixed(scan, field) }):
		return "key lookup"
	case scan.Extremes != nil:
		return "ends of a key or index"
	case starts(key):
		return "key range"
	case slices.ContainsFunc(scan.Relation.Indexes, starts):
		return "index range"
	}
	return "all rows"
}

// isFixed reports whether a scan has an equality for a field.
func isFixed(scan *sqlapi.StoredScan, field int) bool {
	return slices.ContainsFunc(scan.Constraints, func(c sqlapi.Constraint) bool {
		return c.Field == field && c.Op == ast.OpEq
	})
}

// constraintOps has the operator of a constraint, and the one that includes its bound.
var constraintOps = map[plan.Op][2]ast.Op{
	plan.OpEq: {ast.OpEq, ast.OpEq},
	plan.OpLt: {ast.OpLt, ast.OpLe}, plan.OpLe: {ast.OpLe, ast.OpLe},
	plan.OpGt: {ast.OpGt, ast.OpGe}, plan.OpGe: {ast.OpGe, ast.OpGe},
}

// constraint matches a condition that compares a field of the key, or of an index, with constants.
func (g *generator) constraint(n *plan.Scan, condition *plan.Expr) (c sqlapi.Constraint, ok bool) {
	x, op, values := comparedConstants(condition)
	ops, ok := constraintOps[op]
	if !ok {
		return c, false
	}
	hasList := slices.ContainsFunc(values, func(e *plan.Expr) bool { return e.Type.IsList() })
	widened := x.Op == plan.OpCast && !x.Fallible && isExactNumber(x) && isExactNumber(x.Args[0])
	if widened {
		x = x.Args[0]
	}
	if x.Op != plan.OpColumn || !x.Type.IsScalar() {
		return c, false
	}
	c = sqlapi.Constraint{Field: slices.Index(n.Columns, x.Column), Op: ops[0], Redundant: len(values) > 1 || hasList}
	if !g.env.AdHoc.Relation(n.Source.Name).Orders(c.Field, func(int) bool { return true }) {
		return c, false
	}

	for _, value := range values {
		if widened {
			narrow := x.Type
			if value.Type.IsList() {
				narrow = plan.ListOf(narrow)
			}
			// No value of the field lies strictly between a constant and its rounding.
			isExact := value.IsInteger() && x.Is(types.I32) && value.Int == int64(int32(value.Int))
			value = g.scalar.TryCast(value, narrow)
			if !isExact {
				c.Op, c.Redundant = ops[1], true
			}
		}
		c.Values = append(c.Values, g.compile(value, nil))
	}
	return c, true
}

func isExactNumber(e *plan.Expr) bool { return e.Type.Scalar.Integer() || e.Is(types.Decimal) }

// comparedConstants matches `x op value`, or the equality of x with any of several values. Otherwise x is nil,
// and op is no comparison.
func comparedConstants(condition *plan.Expr) (x *plan.Expr, op plan.Op, values []*plan.Expr) {
	switch {
	case condition.Op == plan.OpIn, condition.Op == plan.OpCall && condition.Text == scalar.MemberKernel:
		return condition.Args[0], plan.OpEq, condition.Args[1:]
	case condition.Op == plan.OpOr:
		for _, alternative := range condition.Args {
			operand, op, more := comparedConstants(alternative)
			if op != plan.OpEq || x != nil && !x.Equal(operand) {
				return nil, 0, nil
			}
			x, values = operand, append(values, more...)
		}
		return x, plan.OpEq, values
	}
	x, op, y, _ := condition.Comparison(func(_, y *plan.Expr) bool { return y.ReadsNoColumn() && !y.IsVolatile() })
	return x, op, []*plan.Expr{y}
}

// ownerKnowsTypes reports whether the node that stores a relation can surely evaluate a condition. During a
// rolling upgrade it may lack WIDE_DATETIME, unless the relation itself has that type.
func ownerKnowsTypes(relation *types.Schema, condition *plan.Expr) bool {
	isWide := func(e *plan.Expr) bool { return e.Type.Has(types.WideDatetime) }
	return !condition.Contains(isWide) || relation.Narrowed() != relation
}
