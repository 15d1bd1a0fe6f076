// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"slices"

	"github.com/nervix-go/nervix/host/nspl/ast"
)

// groupBy parses what follows GROUP BY. Each element stands for some grouping sets, and the clause for all
// combinations of one set from each element.
func (p *parser) groupBy(s *ast.Select) {
	s.GroupByAll = p.accept("ALL") || p.skipSign("*")
	if s.GroupByAll {
		return
	}
	sets := [][]int{nil}
	p.clauseList(func() { sets = p.combineSets(sets, p.groupingElement(s)) })
	if len(sets) == 1 && p.atWords("WITH", "ROLLUP", "CUBE") {
		p.advance()
		sets = p.subtotals(p.keyword(), slices.Collect(slices.Chunk(sets[0], 1)))
		p.advance()
	}
	if len(sets) > 1 || len(s.GroupBy) == 0 {
		s.GroupingSets = sets
	}
}

func (p *parser) groupingElement(s *ast.Select) (sets [][]int) {
	for _, phrase := range []string{"ROLLUP", "CUBE", "GROUPING SETS"} {
		p.expected.add(phrase, groupExpression)
	}
	keyword := p.keyword()
	switch {
	case p.skipCall("ROLLUP", "CUBE"):
		var units [][]int
		p.sqlList(func() { units = append(units, p.groupingKeys(s)) })
		sets = p.subtotals(keyword, units)
	case p.skipWords("GROUPING", "SETS"):
		p.nest()
		defer p.unnest()
		p.expectSign("(")
		p.sqlList(func() {
			sets = append(sets, p.groupingElement(s)...)
			p.checkSetCount(len(sets))
		})
	default:
		return [][]int{p.groupingKeys(s)}
	}
	p.expectSign(")")
	return sets
}

// groupingKeys parses a key or a list of keys in parentheses, and returns their indexes in s.GroupBy.
func (p *parser) groupingKeys(s *ast.Select) (indexes []int) {
	var add func(x *ast.SQLExpr)
	add = func(x *ast.SQLExpr) {
		if !x.IsCall("row") {
			indexes = append(indexes, len(s.GroupBy))
			s.GroupBy = append(s.GroupBy, x)
			return
		}
		for _, element := range x.Args {
			add(element)
		}
	}
	add(p.sqlExpr())
	return indexes
}

// subtotals returns the sets of ROLLUP, which are all prefixes of units, or of CUBE, which are all subsets.
func (p *parser) subtotals(keyword string, units [][]int) [][]int {
	p.checkSetCount(len(units) + 1)
	sets := [][]int{nil}
	for _, unit := range units {
		if keyword == "CUBE" {
			sets = p.combineSets(sets, [][]int{unit, nil})
		} else {
			sets = slices.Insert(sets, 0, slices.Concat(sets[0], unit))
		}
	}
	return sets
}

// combineSets returns the union of each left set with each right one. It reuses the memory of lefts.
func (p *parser) combineSets(lefts, rights [][]int) (sets [][]int) {
	p.checkSetCount(len(lefts) * len(rights))
	for _, left := range lefts {
		for _, right := range rights {
			if len(rights) > 1 {
				left = slices.Clip(left)
			}
			sets = append(sets, append(left, right...))
		}
	}
	return sets
}

func (p *parser) checkSetCount(n int) {
	p.checkSQLLimit(n, MaxGroupingSets, "GROUP BY has more than %d grouping sets")
}
