// SPDX-License-Identifier: Apache-2.0

package parse

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// matchRecognize parses what follows `MATCH_RECOGNIZE (`.
func (p *parser) matchRecognize(input *ast.FromItem) *ast.MatchRecognize {
	m := &ast.MatchRecognize{Input: input, PartitionBy: p.partitionKeys()}
	p.expect("ORDER BY")
	m.OrderBy = p.sortKeys(false)
	if p.accept("MEASURES") {
		p.sqlList(func() {
			if p.tok.IsWord("FINAL", "RUNNING") && isSQLName(p.peek()) { // they agree at the last row
				p.advance()
			}
			m.Measures = append(m.Measures, p.namedItem(p.sqlExpr, classNewName))
		})
	}
	if p.is("ALL") {
		p.unsupported("ALL ROWS PER MATCH", "write ONE ROW PER MATCH, and collect values with array_agg")
	}
	p.accept("ONE ROW PER MATCH")
	if p.accept("AFTER MATCH SKIP") && !p.accept("PAST LAST ROW") {
		p.expect("TO")
		if !p.accept("NEXT ROW") {
			p.unsupported("SKIP TO a variable", "write SKIP PAST LAST ROW or SKIP TO NEXT ROW")
		}
		m.Overlapping = true
	}
	p.expect("PATTERN")
	m.Pattern = p.rowPattern()
	p.checkSQLLimit(m.Pattern.States(), ast.MaxPatternStates, "the pattern has more than %d states")
	if p.is("SUBSET") {
		p.unsupported("SUBSET", "combine the measures of the variables")
	}
	if !p.accept("WITHIN") {
		p.unsupported("MATCH_RECOGNIZE without WITHIN", "limit the duration of a match: PATTERN (..) WITHIN INTERVAL '1' HOUR")
	}
	m.Within = p.asInterval(p.sqlExpr())
	if p.accept("DEFINE") {
		p.sqlList(func() {
			name := p.sqlName(classNewName)
			p.expect("AS")
			condition := p.sqlExpr()
			m.Define = append(m.Define, ast.SelectItem{Node: p.from(name.Span.Offset), Expr: condition, Alias: name})
		})
	}
	p.expectSign(")")
	return m
}

// rowPattern parses alternatives in parentheses, each of which is a sequence.
func (p *parser) rowPattern() *ast.Pattern {
	p.nest()
	defer p.unnest()
	group := func(parts []*ast.Pattern, alternatives bool) *ast.Pattern {
		if len(parts) == 1 {
			return parts[0]
		}
		return &ast.Pattern{Parts: parts, Alternatives: alternatives, Min: 1, Max: 1}
	}
	p.expectSign("(")
	var alternatives []*ast.Pattern
	for more := true; more; more = p.acceptSign("|") {
		sequence := []*ast.Pattern{p.patternFactor()}
		for p.atSQLName() || p.tok.IsSign("(") || p.tok.IsSign("{") {
			sequence = append(sequence, p.patternFactor())
		}
		alternatives = append(alternatives, group(sequence, false))
	}
	p.expectSign(")")
	return group(alternatives, true)
}

// patternFactor parses a variable or a group, with its quantifier.
func (p *parser) patternFactor() *ast.Pattern {
	factor := &ast.Pattern{Min: 1, Max: 1}
	switch {
	case p.tok.IsSign("^"), p.tok.IsSign("{"), p.is("PERMUTE") && p.peek().IsSign("("):
		p.unsupported("an anchor, exclusion or PERMUTE in a pattern", "write sequences and alternatives, as in (a b | b a)")
	case p.tok.IsSign("("):
		factor.Parts = []*ast.Pattern{p.rowPattern()}
	default:
		factor.Variable = p.sqlName("variable").Text
	}
	switch {
	case p.acceptSign("*"):
		factor.Min, factor.Max = 0, -1
	case p.acceptSign("+"):
		factor.Max = -1
	case p.acceptSign("?"):
		factor.Min = 0
	case !p.peek().IsSign("-") && p.acceptSign("{"):
		factor.Min, factor.Max = p.repetitions()
	default:
		return factor
	}
	factor.Reluctant = p.skipSign("?")
	return factor
}

// repetitions parses `n}` or `[min], [max]}`.
func (p *parser) repetitions() (least, most int) {
	start := p.tok.Span.Offset
	count := func() int { return int(min(p.number().Value, ast.MaxPatternStates+1)) }
	if !p.tok.IsSign(",") {
		least = count()
	}
	switch {
	case !p.acceptSign(","):
		most = least
	case p.tok.IsSign("}"):
		most = -1
	default:
		most = count()
	}
	if most == 0 || most > 0 && most < least {
		p.refuse(fault.SyntaxNumber, p.spanFrom(start), "the quantifier allows no row", "write {least, most}, as in {2,5}")
	}
	p.expectSign("}")
	return least, most
}
