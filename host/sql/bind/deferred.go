// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// A deferredStep computes columns that an expression reads: the result of a subquery, the elements of
// UNNEST, or a selected value that must be evaluated only once.
//
// While the expression is bound, it is not known where the step belongs. In `SELECT (subquery) AS a`, for
// example, it precedes the grouping only if the query groups by a. So a step is planned over a placeholder,
// and is attached just below the first node that needs it.
type deferredStep struct {
	// node has the placeholder as its leftmost leaf.
	node plan.Node
	// reads has the columns that node needs from elsewhere.
	reads plan.ColumnSet
	// position is set if the step repeats rows. It numbers the repetitions.
	position *plan.Column
}

func (b *Binder) placeholder() plan.Node { return plan.OneRow(plan.Place{Span: b.Span()}) }

// replacePlaceholder returns n with input in place of its leftmost leaf.
func replacePlaceholder(n, input plan.Node) plan.Node {
	inputs := plan.Inputs(n)
	if len(inputs) == 0 {
		return input
	}
	return plan.MapInputs(n, func(old plan.Node) plan.Node {
		if old != inputs[0] {
			return old
		}
		return replacePlaceholder(old, input)
	})
}

// deferStep records a step for the columns of n. position is as in deferredStep.
func (c *clause) deferStep(n plan.Node, position *plan.Column) {
	c.tracePlan(n)
	step := &deferredStep{node: n, reads: plan.OuterColumns(n), position: position}
	for _, column := range c.List(c.Columns(n)) {
		c.deferred[column] = step
	}
}

// deferValue returns a column that holds a value.
func (c *clause) deferValue(name string, value *plan.Expr) *plan.Expr {
	if value.IsVolatile() {
		c.volatileColumns++
	}
	definition := c.define(name, value)
	c.deferStep(plan.Extend(c.placeholder(), definition), nil)
	return plan.Read(definition.Column)
}

// requiredSteps returns the steps that some values need, each after those that it needs itself. It leaves
// out the steps for columns that are already available.
func (c *clause) requiredSteps(available plan.ColumnSet, values ...*plan.Expr) (steps []*deferredStep) {
	seen := map[*deferredStep]bool{nil: true}
	var visit func(columns plan.ColumnSet)
	visit = func(columns plan.ColumnSet) {
		for _, column := range c.List(columns.Minus(available)) {
			if step := c.deferred[column]; !seen[step] {
				seen[step] = true
				visit(step.reads)
				steps = append(steps, step)
			}
		}
	}
	visit(plan.Reads(values...))
	return steps
}

// dependsOn reports whether a value reads one of some columns, directly or through a deferred step.
func (c *clause) dependsOn(value *plan.Expr, columns plan.ColumnSet) bool {
	if columns.Empty() {
		return false
	}
	reads := func(step *deferredStep) bool { return !step.reads.Intersect(columns).Empty() }
	return columns.ReadBy(value) || slices.ContainsFunc(c.requiredSteps(plan.ColumnSet{}, value), reads)
}

// attach adds the steps to n that are needed to compute some values from its rows.
func (c *clause) attach(n plan.Node, values ...*plan.Expr) plan.Node {
	for _, step := range c.requiredSteps(c.Columns(n), values...) {
		n = replacePlaceholder(step.node, n)
	}
	return n
}

// complete attaches the steps that the columns and the order of s need.
func (c *clause) complete(s *scope) {
	values := slices.Concat(s.values(), sortValues(s.order))
	for _, step := range c.requiredSteps(plan.ColumnSet{}, values...) {
		if step.position != nil {
			s.repeatRows(step.position)
		}
	}
	s.node = c.attach(s.node, values...)
}

// filter returns the rows of n for which all conditions are true. A subquery is evaluated only for the rows
// that pass the other conditions, since it could fail for the rest.
func (c *clause) filter(n plan.Node, conditions ...*plan.Expr) plan.Node {
	plain, others := c.splitConditions(c.Columns(n), conditions)
	n = plan.Where(n, plain...)
	for _, condition := range others {
		n = plan.Where(c.attach(n, condition), condition)
	}
	return n
}

// splitConditions separates the conditions that need no further step from the others.
func (c *clause) splitConditions(available plan.ColumnSet, conditions []*plan.Expr) (plain, others []*plan.Expr) {
	for _, condition := range conditions {
		if c.requiredSteps(available, condition) == nil {
			plain = append(plain, condition)
		} else {
			others = append(others, condition)
		}
	}
	return plain, others
}

// copyStep defers a copy of a step in which rewrite has replaced each expression. The copy defines columns
// of its own, which are added to copies before any expression reads them.
func (c *clause) copyStep(step *deferredStep, copies map[*plan.Column]*plan.Column, rewrite func(*plan.Expr) *plan.Expr) {
	newColumn := func(column *plan.Column) *plan.Column {
		copies[column] = c.NewColumn(column.Name, column.Type, plan.Read(column))
		return copies[column]
	}
	var copyNode func(n plan.Node) plan.Node
	copyNode = func(n plan.Node) plan.Node {
		if _, shared := n.(*plan.Share); shared {
			return plan.Mapper{Column: newColumn}.Map(n)
		}
		return plan.Mapper{Input: copyNode, Expr: rewrite, Column: newColumn}.Map(n)
	}
	node := copyNode(step.node)
	c.deferStep(node, copies[step.position])
}
