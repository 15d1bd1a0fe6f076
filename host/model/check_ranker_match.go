// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// AllVariables is the Variable of a Measure that reads the whole match.
const AllVariables = -1

// RowMatch has the clauses of a ranker with PATTERN. A result has the fields of the last row of its match.
type RowMatch struct {
	// Pattern names each variable by its index in Conditions, in decimal.
	Pattern    *ast.Pattern
	Conditions []MatchCondition
	Measures   []Measure
	// Within is the longest time from the first row of a match to its last.
	Within      time.Duration
	Overlapping bool
}

// MatchCondition selects the rows that a variable matches.
type MatchCondition struct {
	// Field is a BOOL. If it is NoField, Program decides. It reads the row as expr.RecordInput, and the
	// first row of the match as expr.RecordWindow.
	Field   int
	Program *expr.Program
}

// Measure aggregates the rows that a variable has matched.
type Measure struct {
	Aggregate *sqlagg.Aggregate
	Variable  int
}

// rowMatch checks a ranker with PATTERN, and returns the fields of its measures.
func (n *node) rowMatch(plan *Ranker, def *ast.CreateRanker) (results []types.Field) {
	if def.Pattern == nil || def.Define == nil || def.Within == nil || def.Limit != nil || !plan.InTimeOrder {
		n.r.at(fault.StageCheck, fault.ModelRange, n.r.name(),
			"PATTERN, DEFINE and WITHIN need each other, and CLOSE AT with the first field of ORDER BY",
			"write all four clauses, without LIMIT")
		return nil
	}
	variables := len(def.Define)
	match := &RowMatch{Pattern: n.pattern(def.Pattern, variables), Within: def.Within.Value(), Overlapping: def.Overlapping}
	if match.Pattern.States() > ast.MaxPatternStates {
		n.r.at(fault.StageCheck, fault.ModelRange, def.Pattern.Where(),
			fmt.Sprintf("the pattern has more than %d states", ast.MaxPatternStates), "use fewer repetitions")
	}
	for _, x := range def.Define {
		match.Conditions = append(match.Conditions, n.matchCondition(plan.Rows.Values, x))
	}
	for i, x := range def.Compute {
		name, args := callParts(x)
		if name != "measure" || len(args) == 0 || len(args) > 2 || !sqlagg.IsCall(args[0]) {
			n.expected(x, "measure(sql_aggregate(...) [, variable])")
			continue
		}
		bound, result := n.rankerAggregate(plan.Rows.Values, args[0], sqlagg.Growing)
		measure := Measure{Aggregate: bound, Variable: AllVariables}
		if len(args) == 2 {
			measure.Variable = n.integerBetween(args[1], 1, variables) - 1
		}
		match.Measures = append(match.Measures, measure)
		result.Name = computedName(i)
		results = append(results, result)
	}
	plan.Match = match
	return results
}

// integerBetween returns the value of a literal, or low after an error.
func (n *node) integerBetween(x ast.Expr, low, high int) int {
	value, err := strconv.Atoi(print.Expr(x))
	if err != nil || value < low || value > high {
		n.expected(x, fmt.Sprintf("an integer from %d to %d", low, high))
		return low
	}
	return value
}

// pattern checks a part of PATTERN, which numbers its variables from 1.
func (n *node) pattern(x ast.Expr, variables int) *ast.Pattern {
	p := &ast.Pattern{Min: 1, Max: 1}
	name, args := callParts(x)
	switch {
	case name == "":
		p.Variable = strconv.Itoa(n.integerBetween(x, 1, variables) - 1)
	case name == "sequence", name == "either" && len(args) > 0:
		p.Alternatives = name == "either"
		for _, part := range args {
			p.Parts = append(p.Parts, n.pattern(part, variables))
		}
	case (name == "greedy" || name == "reluctant") && len(args) >= 2 && len(args) <= 3:
		p.Parts = []*ast.Pattern{n.pattern(args[0], variables)}
		p.Reluctant = name == "reluctant"
		p.Min = n.integerBetween(args[1], 0, ast.MaxPatternStates)
		p.Max = -1
		if len(args) == 3 {
			p.Max = n.integerBetween(args[2], p.Min, ast.MaxPatternStates)
		}
	default:
		n.expected(x, "a number, sequence(part, ...), either(part, ...), or greedy or reluctant of (part, min [, max])")
	}
	return p
}

// matchCondition checks an element of DEFINE, in which match_first(field) reads the first row of the match.
func (n *node) matchCondition(values *types.Schema, x ast.Expr) MatchCondition {
	if _, isField := x.(*ast.Path); isField {
		return MatchCondition{Field: n.operandOfType(values, x, types.Of(types.Bool))}
	}
	resolveFirst := func(call *ast.Call, _ expr.Scope) (expr.Ref, fault.Diagnostics, bool) {
		if call.Name.Name != "match_first" || len(call.Args) != 1 {
			return expr.Ref{}, nil, false
		}
		at := n.operand(values, call.Args[0], "match_first")
		if at == NoField {
			return expr.Ref{}, nil, false
		}
		f := values.Field(at)
		return expr.Ref{
			Record: expr.RecordWindow, Column: at, Field: f.Name, Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive,
		}, nil, true
	}
	scope := construct.FilterScope(construct.Records{Place: n.kind.Noun(), Input: values, UDFs: n.b.g.function})
	checked, faults := expr.Check(x, scope, expr.Options{Window: resolveFirst})
	n.r.all(faults)
	condition := MatchCondition{Field: NoField}
	switch {
	case checked == nil:
	case checked.Type.Scalar != types.Bool || checked.Volatile:
		n.expected(x, "a BOOL that depends on neither time nor randomness")
	default:
		condition.Program = expr.Compile(checked)
	}
	return condition
}
