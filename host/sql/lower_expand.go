// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// unnesting repeats each row for the elements of a list.
type unnesting struct {
	input *relation
	list  *value
	item  *column
}

func (u *unnesting) absorb(c *compiler, condition *value) bool { return c.pushDown(u.input, condition) }

func (u *unnesting) lower(c *compiler, needed columnSet) *stream {
	return c.expand(c.lower(u.input, needed.plus(u.list)), needed.within(u.input), u.list, u.item)
}

// expand generates an expander whose rows have the carried columns and an item of the list.
func (c *compiler) expand(s *stream, carried columnSet, list *value, item *column) *stream {
	r := c.recordOf(carried)
	clause := " UNNEST " + c.fieldFor(r, list)
	in := c.send(s, r, c.spread(s, r))
	in.columns[item] = inputField(ast.ItemField)
	op := step{kind: "EXPANDER", clauses: fromClause(in) + clause, results: in.columns, weighted: in.weighted}
	return c.generate(c.privateName(), in, op, carried.plus(c.read(item)))
}

// spread returns a partitioning for an operator to which it does not matter which rows meet.
func (c *compiler) spread(s *stream, r *record) partitioning {
	if s.keys != nil {
		return s.partitioning
	}
	return c.partitionBy(s, r, r.values())
}

// union is UNION ALL. values has the values of the columns for each input.
type union struct {
	inputs  []*relation
	values  [][]*value
	columns []*column
}

func (u *union) absorb(c *compiler, condition *value) bool {
	if condition.volatile {
		return false
	}
	for n, input := range u.inputs {
		c.filter(input, c.rewrite(condition, func(v *value) *value {
			if v.column == nil {
				return nil
			}
			return u.values[n][slices.Index(u.columns, v.column)]
		}))
	}
	return true
}

// lower sends each input to its own relay. The same source row can reach several of them, and exact counting
// distinguishes such rows only by the relay. The expander then assigns them distinct origins.
func (u *union) lower(c *compiler, needed columnSet) *stream {
	inputs := make([]*stream, len(u.inputs))
	merged := newStream("")
	for n, input := range u.inputs {
		var columns []computed
		for i, col := range u.columns {
			if needed[col] {
				columns = append(columns, computed{col, u.values[n][i]})
			}
		}
		s := c.lower(input, columnsOf(valuesOf(columns)...))
		for _, col := range columns {
			c.define(s, col.column, col.value)
		}
		inputs[n] = s
		merged.weighted = merged.weighted || s.weighted
		merged.unbounded = merged.unbounded || s.unbounded
		merged.lateness = max(merged.lateness, s.lateness)
	}
	for col := range needed {
		merged.columns[col] = inputField(col.field)
		if t, ok := commonTime(inputs, col); ok {
			merged.times[col] = t
		}
	}

	r := c.recordOf(needed)
	if len(r.fields) == 0 {
		c.fieldFor(r, c.apply("TRUE"))
	}
	merged.partitioning = c.spread(merged, r)
	schema := c.privateName()
	c.schema(schema, r.fields, merged.weighted)
	var relays []string
	for _, s := range inputs {
		fields := r.fields
		if merged.weighted && !s.weighted {
			fields = append(slices.Clone(fields), field{name: ast.WeightField, value: c.integer(1)})
		}
		sent := c.sendTo(c.privateName(), schema, s, fields, merged.partitioning)
		relays = append(relays, "`"+string(sent.relay)+"`")
	}
	op := step{kind: "EXPANDER", clauses: listClause("FROM", relays), results: merged.columns, weighted: merged.weighted}
	return c.generate(c.privateName(), merged, op, needed)
}

// commonTime returns how a column bounds the event time in all the inputs, if it does.
func commonTime(inputs []*stream, col *column) (common eventTime, ok bool) {
	common = inputs[0].times[col]
	common.window = col
	for _, s := range inputs {
		t, ok := s.times[col]
		if !ok {
			return eventTime{}, false
		}
		common.exact = common.exact && t.exact && t.offset == common.offset
		common.offset = max(common.offset, t.offset)
		if t.window == nil {
			common.window = nil
		}
	}
	return common, true
}

// applyConditions filters s. A condition such as `ts > now() - interval` ceases to hold at a known time, so
// it generates an expirer, which retracts the row then.
func (c *compiler) applyConditions(s *stream, conditions []*value, needed columnSet) *stream {
	var deadlines []*value
	for _, condition := range conditions {
		if condition.volatile && s.weighted {
			c.rejectVolatile(condition)
		}
		if deadline := c.deadline(condition); deadline != nil {
			deadlines = append(deadlines, deadline)
			continue
		}
		if readsClock(condition) {
			restore := c.at(c.spanOf(condition))
			c.warn(fault.SQLVolatile, "this condition is tested once, when a row arrives, and not again as time passes",
				"only a condition of the form ts > now() - INTERVAL '1' HOUR retracts rows")
			restore()
		}
		s.conditions = append(s.conditions, condition)
	}
	if len(deadlines) == 0 {
		return s
	}
	r := c.recordOf(needed)
	clause := " UNTIL " + c.fieldFor(r, c.nullIfAnyIs(c.call("least", deadlines...), deadlines...))
	in := c.send(s, r, c.spread(s, r))
	op := step{kind: "EXPIRER", clauses: fromClause(in) + clause, results: in.columns, weighted: true}
	out := c.generate(c.privateName(), in, op, needed)
	out.unbounded = false
	return out
}

func readsClock(v *value) bool { return v.op == opNow || slices.ContainsFunc(v.args, readsClock) }

// deadline returns the first time at which a comparison with now() no longer holds. It is nil for other
// conditions.
func (c *compiler) deadline(condition *value) *value {
	t, op, limit := condition.comparison(func(t, limit *value) bool {
		base, _ := limit.unshift()
		return !t.volatile && base.op == opNow
	})
	if op != ">" && op != ">=" {
		return nil
	}
	_, shift := limit.unshift()
	if op == ">=" {
		shift--
	}
	return c.shift(t, -shift)
}
