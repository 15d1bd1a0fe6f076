// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var joinerTypes = []choice[ast.JoinType]{
	{"INNER", ast.InnerJoin}, {"LEFT", ast.LeftJoin}, {"RIGHT", ast.RightJoin}, {"FULL", ast.FullJoin},
	{"SEMI", ast.SemiJoin}, {"ANTI", ast.AntiJoin},
}

// computeCalls parses the list after COMPUTE, in which the reserved word DISTINCT is a function.
func (p *parser) computeCalls() (list ast.Calls) {
	p.list(func() {
		span := p.tok.Span
		if !p.accept("DISTINCT") {
			list = append(list, p.expr())
			return
		}
		call := &ast.Call{Name: ast.Ident{Name: ast.DistinctFunction, Span: span}}
		call.Args = []ast.Expr{p.parenthesised()}
		call.Node = p.from(span.Offset)
		list = append(list, call)
	})
	return list
}

// rankerOrder parses list(field [DESC] [NULLS FIRST]).
func (p *parser) rankerOrder() (list []ast.OrderKey) {
	p.list(func() {
		key := ast.OrderKey{Field: p.expr()}
		key.Descending = p.accept("DESC")
		key.NullsFirst = p.accept("NULLS FIRST")
		list = append(list, key)
	})
	return list
}

// joinTimes parses field, field (FROM low TO high | ASOF [STRICT] [FORWARD]).
func (p *parser) joinTimes() *ast.JoinTimes {
	start := p.tok.Span.Offset
	side := func(scope ast.Scope) *ast.Path {
		name := p.field()
		return &ast.Path{Node: ast.Node{Span: name.Span}, Scope: scope, Field: name}
	}
	t := &ast.JoinTimes{Left: side(ast.ScopeLeft)}
	p.expectSign(",")
	t.Right = side(ast.ScopeRight)
	if p.accept("ASOF") {
		t.AsOf = true
		t.Strict = p.accept("STRICT")
		t.Forward = p.accept("FORWARD")
	} else {
		p.expect("FROM")
		t.Low = p.nanoseconds()
		p.expect("TO")
		t.High = p.nanoseconds()
	}
	t.Node = p.from(start)
	return t
}

// nanoseconds parses an integer that may be negative.
func (p *parser) nanoseconds() int64 {
	negative := p.acceptSign("-")
	n := p.number()
	if n.Value > math.MaxInt64 {
		p.refuse(fault.SyntaxNumber, n.Span, "the bound is too large", "a bound counts nanoseconds, up to 292 years")
	}
	if negative {
		return -int64(n.Value)
	}
	return int64(n.Value)
}
