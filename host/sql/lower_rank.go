// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// ranking computes the calls that share an OVER clause. It also implements LIMIT.
type ranking struct {
	input     *relation
	partition []*value
	order     []sortKey
	calls     []*call
	// ranks means that the only call is a rank. limit is then its greatest value, or 0 while that is unknown.
	ranks bool
	limit int64
}

func (r *ranking) sameWindow(other *ranking) bool {
	return r.ranks == other.ranks && slices.EqualFunc(r.partition, other.partition, sameValue) &&
		slices.EqualFunc(r.order, other.order, func(a, b sortKey) bool {
			return sameValue(a.value, b.value) && a.descending == b.descending && a.nullsFirst == b.nullsFirst
		})
}

func (r *ranking) replaceValues(replace func(*value) *value) {
	for i, v := range r.partition {
		r.partition[i] = replace(v)
	}
	for i, key := range r.order {
		r.order[i].value = replace(key.value)
	}
	for _, a := range r.calls {
		for i, v := range a.operands {
			a.operands[i] = replace(v)
		}
	}
}

// values returns everything that r computes from its input.
func (r *ranking) values() (values []*value) {
	r.replaceValues(func(v *value) *value {
		values = append(values, v)
		return v
	})
	return values
}

// ranksPeers reports whether r gives equal rows the same rank.
func (r *ranking) ranksPeers() bool {
	return r.ranks && slices.ContainsFunc(r.calls, func(a *call) bool { return a.function != "row_number" })
}

func (r *ranking) isSensitive() bool { return slices.ContainsFunc(r.values(), isSensitive) }

// absorb takes the limit from a comparison of the rank with a constant.
func (r *ranking) absorb(_ *compiler, condition *value) bool {
	_, op, bound := condition.comparison(func(x, y *value) bool {
		return r.ranks && x.column == r.calls[0].result && y.op == opInteger
	})
	if op != "<" && op != "<=" && op != "=" {
		return false
	}
	limit := max(bound.integer, 0)
	if op == "<" {
		limit--
	}
	if r.limit == 0 || limit < r.limit {
		r.limit = max(limit, 1)
	}
	return limit == 1 || limit > 1 && op != "="
}

func (r *ranking) lower(c *compiler, needed columnSet) *stream {
	calls, _ := neededCalls(r.calls, needed)
	var limitClause string
	switch {
	case r.ranks && r.limit == 0:
		c.fail(fault.SQLUnsupported, strings.ToUpper(r.calls[0].function)+" without a constant upper limit is not supported",
			"name it rn, and add QUALIFY rn <= 10, or such a WHERE in an outer query")
	case r.ranks:
		calls = r.calls
		limitClause = fmt.Sprintf(" LIMIT %d", r.limit)
	case len(calls) == 0:
		return c.lower(r.input, needed)
	}
	s := c.lower(r.input, needed.plus(r.values()...))
	fields := c.recordOf(needed.within(r.input))
	p := c.partitionBy(s, fields, r.partition)
	keys := r.partition
	var closeClause string
	var window *column
	if r.ranks {
		keys, closeClause, window = c.closeByWindow(s, fields, keys)
	}
	op := step{kind: "RANKER", results: map[*column]string{}, calls: calls, weighted: window == nil}
	clauses := listClause("PARTITION BY", c.fieldsFor(fields, keys)) + r.orderClause(c, fields) +
		c.computeClause(fields, calls, op.results) + limitClause + closeClause
	in := c.send(s, fields, p)
	maps.Copy(op.results, in.columns)
	op.clauses = fromClause(in) + clauses
	out := c.generate(c.privateName(), in, op, needed)
	out.keepWindowTimes(window)

	switch {
	case window != nil:
	case !r.ranks:
		c.warnOfGrowth(s, "every row for OVER")
	case len(keys) > 0:
		c.warnOfGrowth(s, "the first rows for each "+sqlList(keys))
	default:
		out.unbounded = false
	}
	return out
}

func (r *ranking) orderClause(c *compiler, fields *record) string {
	var list []string
	seen := map[int]bool{}
	for _, key := range r.order {
		if seen[key.value.id] {
			continue
		}
		seen[key.value.id] = true
		text := c.fieldFor(fields, c.intervalCount(key.value))
		if key.descending {
			text += " DESC"
		}
		if key.nullsFirst {
			text += " NULLS FIRST"
		}
		list = append(list, text)
	}
	return listClause("ORDER BY", list)
}
