// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
)

// addAggregates defines aggregates as functions of call.group, which is not empty. Except for array_agg,
// it has no rows whose first argument is null.
func addAggregates(t functionTable) {
	add := func(signature string, fold func(*call) value) { t.add(signature, fold).aggregate = true }
	values := func(c *call) []value { return mapSlice(c.group, func(r row) value { return r[0] }) }
	least := func(c *call) value { return slices.MinFunc(values(c), compare) }
	greatest := func(c *call) value { return slices.MaxFunc(values(c), compare) }
	floatSum := func(c *call) (sum float64) {
		for _, r := range c.group {
			term := r[0].(float64)
			if c.session.Dialect.Postgres && term != math.Trunc(term) { // it may have been a numeric
				failInexact()
			}
			sum += term
		}
		return sum
	}
	add("count(any?) int8", func(c *call) value { return int64(len(c.group)) })
	add("min(anyelement) anyelement", least)
	add("max(anyelement) anyelement", greatest)
	add("bool_and|every(bool) bool", least)
	add("bool_or(bool) bool", greatest)
	add("array_agg(anyelement) anyarray", func(c *call) value { return newList(values(c)) })
	add("sum(int8) int8", func(c *call) value {
		var sum int64
		for _, r := range c.group {
			sum = intArithmetic("+", sum, r[0].(int64))
		}
		return sum
	})
	add("sum(float8) float8", func(c *call) value { return floatSum(c) })
	add("avg(float8) float8", func(c *call) value { return floatSum(c) / float64(len(c.group)) })
	add("string_agg(text, text) text", func(c *call) value {
		var joined strings.Builder
		for i, r := range c.group {
			if separator, ok := r[1].(string); ok && i > 0 {
				joined.WriteString(separator)
			}
			joined.WriteString(r[0].(string))
		}
		return joined.String()
	})
}

type aggregateCall struct {
	*syntax.Expr
	function *function
	// inputs has the arguments, and then the keys of order.
	inputs []*expr
	order  []sortKey
	filter []condition
}

func (b *binder) bindAggregate(e *syntax.Expr, s *scope) *expr {
	p := s.projection
	if p == nil {
		failAt(e.Span, fault.SQLGrouping, "the aggregate function %s is not allowed here", e.Name)
	}
	s = s.withoutProjection()
	args := b.bindAll(e.Args, s)
	isNumeric := b.postgres && len(args) == 1 && returnsNumeric(e.Name, args[0].typ)
	f, result := b.resolveFunction(e, args)
	a := aggregateCall{Expr: e, function: f, filter: b.bindConditions(e.Filter, s)}
	a.order, a.inputs = b.bindOrder(e.OrderBy, args, s)
	p.aggregates = append(p.aggregates, a)
	switch {
	case isNumeric && result == int8Type:
		result = wholeNumericType
	case isNumeric:
		result = numericType
	}
	return p.aggregateResults.column(len(p.aggregates)-1, result)
}

// returnsNumeric reports whether an aggregate is a sum or average whose type in PostgreSQL is numeric.
func returnsNumeric(name string, argument *pgType) bool {
	switch argument.name {
	case "int2", "int4":
		return name == "avg"
	case "int8", "numeric":
		return name == "avg" || name == "sum"
	}
	return false
}

// accumulate appends the inputs for the current row.
func (a *aggregateCall) accumulate(x *execution, rows []row) []row {
	if !allHold(a.filter) {
		return rows
	}
	inputs := evalAll(a.inputs)
	if len(inputs) > 0 && inputs[0] == nil && a.Name != "array_agg" {
		return rows
	}
	x.hold(rowSize(inputs))
	return append(rows, inputs)
}

func (a *aggregateCall) result(x *execution, rows []row) value {
	if len(rows) == 0 {
		return valueIf(a.Name == "count", int64(0))
	}
	if a.Distinct {
		seen := rowSet{}
		rows = slices.DeleteFunc(rows, func(r row) bool { return !seen.add(x, r[:len(a.Args)]) })
		x.sort(rows, []sortKey{{column: 0}})
	}
	return x.computed(a.function.apply(&call{execution: x, group: x.sort(rows, a.order)}))
}

// savePositions returns the current rows of the cursors.
func (x *execution) savePositions(cursors []*cursor) []row {
	return mapSlice(cursors, func(c *cursor) row {
		x.hold(rowSize(c.row))
		return c.row
	})
}

func restorePositions(cursors []*cursor, positions []row) {
	for i, r := range positions {
		cursors[i].moveTo(r)
	}
}

// groupLoop visits each group with the cursors on its first row, where the grouped columns can be read.
func (x *execution) groupLoop(source loop, cursors []*cursor, p *projection) loop {
	type group struct {
		first  []row
		inputs [][]row // by aggregate
	}
	return func(next func() bool) bool {
		var groups []*group
		byKey := map[string]*group{}
		currentGroup := func() *group {
			key := x.keyOf(evalAll(p.keys)...)
			if byKey[key] == nil {
				x.hold(int64(len(key) + rowOverhead*(1+len(p.aggregates))))
				byKey[key] = &group{x.savePositions(cursors), make([][]row, len(p.aggregates))}
				groups = append(groups, byKey[key])
			}
			return byKey[key]
		}
		if len(p.keys) == 0 {
			currentGroup() // it exists even without rows
		}
		source(func() bool {
			g := currentGroup()
			for i := range p.aggregates {
				g.inputs[i] = p.aggregates[i].accumulate(x, g.inputs[i])
			}
			return true
		})
		return forEach(x, groups, func(g *group) bool {
			results := make(row, len(p.aggregates))
			for i := range results {
				results[i] = p.aggregates[i].result(x, g.inputs[i])
			}
			restorePositions(cursors, g.first)
			p.aggregateResults.moveTo(results)
			return next()
		})
	}
}
