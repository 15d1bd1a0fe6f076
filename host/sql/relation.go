// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// A relation is a node of the logical plan: an operation, and conditions on its rows.
type relation struct {
	operation
	columns    columnSet
	conditions []*value
	span       fault.Span
}

// An operation produces the rows of a relation.
type operation interface {
	// absorb reports whether the operation or one of its inputs has taken over a condition on its rows.
	absorb(c *compiler, condition *value) bool
	// lower generates the operation and its inputs. The stream has at least the needed columns.
	lower(c *compiler, needed columnSet) *stream
}

// computed is a column with its definition.
type computed struct {
	column *column
	value  *value
}

// newRelation returns a relation with some columns of its own, and all those of the given inputs.
func (c *compiler) newRelation(op operation, own []*column, inputs ...*relation) *relation {
	c.relations++
	if c.relations > MaxSteps {
		c.fail(fault.SQLLimit, fmt.Sprintf("the plan of the query has more than %d steps", MaxSteps), splitHint)
	}
	r := &relation{operation: op, columns: columnSet{}, span: c.span}
	for _, col := range own {
		r.columns[col] = true
	}
	for _, input := range inputs {
		maps.Copy(r.columns, input.columns)
	}
	return r
}

// filter applies a condition, which may be nil, as early in the plan as possible.
func (c *compiler) filter(r *relation, condition *value) {
	if condition == nil {
		return
	}
	c.requireAvailable(r, condition)
	for _, part := range condition.conjuncts() {
		if !r.absorb(c, part) {
			r.conditions = append(r.conditions, part)
		}
	}
}

// requireAvailable rejects a value that reads the result of a later OVER through its alias.
func (c *compiler) requireAvailable(r *relation, v *value) {
	if !r.columns.covers(v) {
		c.failIn(v, fault.SQLGrouping, "the result of OVER is not available here", "use QUALIFY or a subquery")
	}
}

// pushDown filters an input if the condition depends only on its columns, and reports whether it does.
func (c *compiler) pushDown(input *relation, condition *value) bool {
	if condition.volatile || !input.columns.covers(condition) {
		return false
	}
	c.filter(input, condition)
	return true
}

// lower generates a relation. needed may also have columns of other relations.
func (c *compiler) lower(r *relation, needed columnSet) *stream {
	defer c.at(r.span)()
	needed = needed.within(r)
	s := r.lower(c, needed.plus(r.conditions...))
	return c.applyConditions(s, r.conditions, needed)
}

// scan reads an existing relay.
type scan struct{ source *stream }

func (scan) absorb(*compiler, *value) bool { return false }

func (s scan) lower(*compiler, columnSet) *stream { return s.source }

// projection adds columns.
type projection struct {
	input   *relation
	columns []computed
}

func (p *projection) absorb(c *compiler, condition *value) bool {
	return c.pushDown(p.input, condition)
}

func (p *projection) lower(c *compiler, needed columnSet) *stream {
	columns := slices.DeleteFunc(slices.Clone(p.columns), func(col computed) bool { return !needed[col.column] })
	values := valuesOf(columns)
	s := c.lower(p.input, needed.plus(values...))
	for _, col := range columns {
		c.define(s, col.column, col.value)
	}
	if !slices.ContainsFunc(values, needsOwnStep) {
		return s
	}
	return c.send(s, c.recordOf(needed), s.partitioning)
}

func valuesOf(columns []computed) []*value {
	values := make([]*value, len(columns))
	for i, col := range columns {
		values[i] = col.value
	}
	return values
}

func resultsOf(calls []*call) []*column {
	columns := make([]*column, len(calls))
	for i, a := range calls {
		columns[i] = a.result
	}
	return columns
}

// neededCalls returns the calls whose results are needed, and their operands.
func neededCalls(all []*call, needed columnSet) (calls []*call, operands []*value) {
	for _, a := range all {
		if needed[a.result] {
			calls = append(calls, a)
			operands = append(operands, a.operands...)
		}
	}
	return calls, operands
}
