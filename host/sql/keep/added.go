// SPDX-License-Identifier: Apache-2.0

package keep

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// An aggregate that is added to a view gets an aggregator of its own, so that the others keep their totals. The
// first aggregator has all groups, and is the left side of an outer join with each later one.

// storesWindows reports whether s.rows are the closed windows of a MATERIALIZED view. Their aggregator has forgotten
// them, so the result table is the left side instead.
func (s *substitution) storesWindows() bool {
	a, ok := s.next.nodes[s.at].(*plan.Aggregate)
	source := s.rows.scan.Source
	return ok && a.Sets == nil && source.Readers != "" && !source.Weighted
}

// followsFromOtherKey reports whether a key differs by a constant from an available one, as the bounds of a window do.
func (s *substitution) followsFromOtherKey(a *plan.Aggregate, key plan.Definition) bool {
	base, _ := key.Value.Unshift()
	return slices.ContainsFunc(a.Keys, func(other plan.Definition) bool {
		otherBase, _ := other.Value.Unshift()
		return s.available[s.ids[other.Column]] != nil && otherBase.Equal(base)
	})
}

// joinAggregates makes the needed aggregates available that s.rows lacks, as far as it can.
func (s *substitution) joinAggregates() {
	a := s.next.nodes[s.at].(*plan.Aggregate)
	needed := s.next.neededOf(s.at)
	isMissing := func(call *plan.Call) bool { return needed.Has(call.Result) && s.available[s.ids[call.Result]] == nil }
	for _, rows := range s.stored {
		supplies := func(call *plan.Call) bool { return isMissing(call) && rows.values[s.ids[call.Result]] != nil }
		if rows.AddedCalls != nil && s.find(rows) == s.at && slices.ContainsFunc(a.Calls, supplies) {
			s.join(a, rows.scan, rows.values, supplies)
			s.kept.Read = append(s.kept.Read, rows.index)
		}
	}
	if !s.offer.AddAggregates || !slices.ContainsFunc(a.Calls, isMissing) || s.at != s.next.lastAggregate() {
		return
	}

	// The columns of a are defined after the join, so the new node needs others.
	values := map[id]*plan.Expr{}
	rename := func(column *plan.Column) *plan.Column {
		renamed := s.NewColumn(column.Name, column.Type)
		values[s.ids[column]] = plan.Read(renamed)
		return renamed
	}
	added := plan.Copy(s.next.written[a])
	added.Calls = nil
	for i, call := range a.Calls {
		if isMissing(call) {
			added.Calls = append(added.Calls, call)
			s.kept.AddedCalls = append(s.kept.AddedCalls, i)
			s.kept.AddedSQL = append(s.kept.AddedSQL, call.SQL)
		}
	}
	s.join(a, plan.Mapper{Column: rename}.Map(added), values, isMissing)
}

// join makes the chosen calls of a available from the values of right, unless a side lacks a key. A group that
// right lacks gets the result for no rows.
func (s *substitution) join(a *plan.Aggregate, right plan.Node, values map[id]*plan.Expr, chosen func(*plan.Call) bool) {
	var on []*plan.Expr
	for _, key := range a.Keys {
		value, t := s.ids[key.Column], key.Column.Type
		if s.available[value] == nil && s.followsFromOtherKey(a, key) {
			continue
		}
		if s.available[value] == nil || values[value] == nil {
			return
		}
		op := plan.OpEq
		if t.Optional {
			op = plan.OpNotDistinct
		}
		on = append(on, plan.Compare(op, s.read(value, t), s.convert(values[value], t)))
	}

	var calls []*plan.Call
	var results []*plan.Expr
	for _, call := range a.Calls {
		if chosen(call) {
			calls = append(calls, call)
			results = append(results, s.convert(values[s.ids[call.Result]], call.Result.Type))
		}
	}
	right, padded := s.Nullable(right, results)
	s.input = &plan.Join{Place: a.Place, Left: s.input, Right: right, Type: ast.LeftJoin, On: on}
	for i, call := range calls {
		value := plan.Read(padded[i])
		if call.Empty != nil {
			value = plan.Coalesce(value, call.Empty)
		}
		s.available[s.ids[call.Result]] = value
		if !slices.Contains(s.kept.Partial, call.SQL) {
			s.kept.Partial = append(s.kept.Partial, call.SQL)
		}
	}
}

// remainingCalls returns those aggregates of an earlier query that the new one has too, in its own
// spelling. They are given by their SQL. One that cannot be identified remains.
func (r *rewriter) remainingCalls(old *spine, calls []string) (remaining []string) {
	for _, text := range calls {
		var values []id
		r.eachCall(old, func(call *plan.Call, value id) {
			if call.SQL == text {
				values = append(values, value)
			}
		})
		if len(values) == 0 {
			remaining = append(remaining, text)
		}
		r.eachCall(r.next, func(call *plan.Call, value id) {
			if slices.Contains(values, value) && !slices.Contains(remaining, call.SQL) {
				remaining = append(remaining, call.SQL)
			}
		})
	}
	return remaining
}

// eachCall visits the aggregates of a spine with their value numbers.
func (r *rewriter) eachCall(s *spine, visit func(*plan.Call, id)) {
	for _, node := range s.nodes {
		if a, ok := node.(*plan.Aggregate); ok {
			for _, call := range a.Calls {
				visit(call, r.formOf(a).values[call.Result])
			}
		}
	}
}
