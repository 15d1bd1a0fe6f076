// SPDX-License-Identifier: Apache-2.0

package keep

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// An id stands for a value or a set of rows. Equal ids mean equal results, also in different queries. 0 is unknown.
type id int

// A form describes the rows of a node regardless of names and projections: they are the rows of its core for
// which the conditions hold. The core is the nearest node at or below it that is neither a Filter nor a Project.
type form struct {
	core       id
	conditions []id
	// values has the value of each column in terms of the core. All nodes above one core share the map.
	values map[*plan.Column]id
}

// A numbering assigns ids to what some queries compute.
type numbering struct {
	*plan.Context
	ids   map[string]id
	forms map[plan.Node]form
	// outer has the values that the correlated subqueries around the current node can read.
	outer []map[*plan.Column]id
	// fallible collects the operations that ordinary data can make fail, as they are numbered. One that
	// is guarded, as in a CASE, has another id for each guard.
	fallible []id
}

func newNumbering(ctx *plan.Context) *numbering {
	return &numbering{Context: ctx, ids: map[string]id{}, forms: map[plan.Node]form{}}
}

func (n *numbering) intern(parts ...any) id {
	text := fmt.Sprintln(parts...)
	if n.ids[text] == 0 {
		n.ids[text] = id(len(n.ids) + 1)
	}
	return n.ids[text]
}

// value returns the id of an expression, or 0 if it reads a column that values lacks.
func (n *numbering) value(values map[*plan.Column]id, e *plan.Expr) id {
	if e.Op == plan.OpColumn {
		for depth, outer := range n.outer {
			if outer[e.Column] != 0 {
				return n.intern("outer", depth, outer[e.Column])
			}
		}
		return values[e.Column]
	}
	catches := e.Op == plan.OpCall && e.Text == "sql_try"
	args := make([]id, len(e.Args))
	for i, arg := range e.Args {
		before := len(n.fallible)
		args[i] = n.value(values, arg)
		if args[i] == 0 {
			return 0
		}
		switch {
		case catches:
			n.fallible = n.fallible[:before]
		case e.Op == plan.OpAnd, e.Op == plan.OpOr, e.Op == plan.OpCase, e.Op == plan.OpCoalesce:
			n.guard(before, e.Op, args[:i])
		}
	}
	value := n.intern(e.Op, e.Int, strconv.Quote(e.Text), e.Type.Type, args)
	if e.Fallible && !catches {
		n.fallible = append(n.fallible, value)
	}
	return value
}

// guard records that the operations in n.fallible[from:] are the operand of op that follows the earlier ones.
// Those decide for which rows it is evaluated.
func (n *numbering) guard(from int, op plan.Op, earlier []id) {
	for i := from; i < len(n.fallible) && len(earlier) > 0; i++ {
		n.fallible[i] = n.intern("guarded", n.fallible[i], op, earlier)
	}
}

// knownValue is value, except that an unknown one equals no other.
func (n *numbering) knownValue(values map[*plan.Column]id, e *plan.Expr) id {
	if value := n.value(values, e); value != 0 {
		return value
	}
	return n.intern("unknown", len(n.ids))
}

// rows returns the id of the rows of a form.
func (n *numbering) rows(f form) id { return n.intern("rows", f.core, sortedSet(f.conditions)) }

func sortedSet(ids []id) []id { return slices.Compact(slices.Sorted(slices.Values(ids))) }

// formOf describes a node.
func (n *numbering) formOf(node plan.Node) form {
	f, known := n.forms[node]
	if known {
		return f
	}
	switch node := node.(type) {
	case *plan.Filter:
		f = n.formOf(node.Input)
		for _, condition := range node.Conditions {
			before := len(n.fallible)
			value := n.knownValue(f.values, condition)
			n.guard(before, plan.OpAnd, sortedSet(f.conditions))
			f.conditions = append(slices.Clip(f.conditions), value)
		}
	case *plan.Project:
		f = n.formOf(node.Input)
		before := len(n.fallible)
		for _, d := range node.Columns {
			f.values[d.Column] = n.knownValue(f.values, d.Value)
			if d.Value.IsVolatile() { // two columns that each call random() differ
				f.values[d.Column] = n.intern("volatile", f.values[d.Column], d.Column.Name)
			}
		}
		n.guard(before, plan.OpAnd, sortedSet(f.conditions))
	case *plan.Aggregate:
		f = n.aggregateForm(node)
	default:
		f = n.coreForm(node)
	}
	n.forms[node] = f
	return f
}

// numberFallible numbers a plan for the first time, and returns the sorted ids of its operations that can fail.
func (n *numbering) numberFallible(root plan.Node) []id {
	n.fallible = nil
	n.formOf(root)
	return sortedSet(n.fallible)
}

// aggregateForm returns the same core for aggregations with the same groups, whatever they compute for them.
func (n *numbering) aggregateForm(a *plan.Aggregate) form {
	if a.Sets != nil {
		return n.coreForm(a)
	}
	input, f := n.formOf(a.Input), form{values: map[*plan.Column]id{}}
	before := len(n.fallible)
	var keys []id
	for _, key := range a.Keys {
		f.values[key.Column] = n.intern("key", n.knownValue(input.values, key.Value))
		keys = append(keys, f.values[key.Column])
	}
	for _, call := range a.Calls {
		beforeCall := len(n.fallible)
		f.values[call.Result] = n.intern(n.text(&plan.Aggregate{Input: a.Input, Calls: []*plan.Call{call}}, input.values))
		if call.Filter != nil {
			n.guard(beforeCall, plan.OpCase, []id{n.knownValue(input.values, call.Filter)})
		}
	}
	n.guard(before, plan.OpAnd, sortedSet(input.conditions))
	f.core = n.intern("groups", n.rows(input), sortedSet(keys))
	return f
}

// coreForm describes a node by its text and the rows of its inputs.
func (n *numbering) coreForm(node plan.Node) form {
	f, depth := form{values: map[*plan.Column]id{}}, len(n.outer)
	var inputs []id
	for side, input := range plan.Inputs(node) {
		below := n.formOf(input)
		inputs = append(inputs, n.rows(below))
		for _, column := range n.List(n.Columns(input)) {
			f.values[column] = n.intern("input", side, below.values[column])
		}
		if _, correlated := node.(*plan.Apply); correlated {
			n.outer = append(n.outer, maps.Clone(f.values))
		}
	}
	n.outer = n.outer[:depth]
	for i, column := range plan.Defined(node) {
		f.values[column] = n.intern("defined", i)
	}
	f.core = n.intern(inputs, n.text(node, f.values))
	return f
}

// text prints a node with ids in the place of its expressions and columns.
func (n *numbering) text(node plan.Node, values map[*plan.Column]id) string {
	numbered := plan.Mapper{Expr: func(e *plan.Expr) *plan.Expr { return plan.Integer(int64(n.knownValue(values, e))) }}
	name := func(column *plan.Column) string { return fmt.Sprint(values[column]) }
	return plan.Printer{Exact: true, Name: name}.Node(numbered.Map(node))
}
