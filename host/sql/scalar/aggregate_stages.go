// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Merges reports whether the result of a call follows from results for parts of its rows.
func Merges(c *plan.Call) bool {
	switch c.Function {
	case "count", "sum", "min", "max", "bool_and", "bool_or", "bit_and", "bit_or", "bit_xor":
		return !c.Distinct && len(c.Parameters) == 0
	case "avg":
		return !c.Distinct && c.Result.Type.Scalar == types.F64
	}
	return false
}

// StagedCalls computes calls in two stages: Partials aggregate the rows, and Totals their results.
type StagedCalls struct {
	Partials, Totals []*plan.Call
	// Results defines the results of the original calls by those of Totals.
	Results []plan.Definition
}

// SplitCalls divides calls for which Merges holds.
func (b *Builder) SplitCalls(calls []*plan.Call) (stages StagedCalls) {
	// merged applies a function in the first stage, and returns its merged result in the second.
	merged := func(original *plan.Call, function string, t plan.Type, args ...*plan.Expr) *plan.Expr {
		t.Optional, t.Sensitive = true, original.Result.Type.Sensitive
		partial := &plan.Call{
			Function: function, Args: args, Filter: original.Filter, Result: b.NewColumn(function, t), SQL: original.SQL,
		}
		total := &plan.Call{
			Function: function, Args: []*plan.Expr{plan.Read(partial.Result)}, Result: b.NewColumn(function, t),
			SQL: original.SQL,
		}
		if function == "count" {
			total.Function = "sum"
		}
		stages.Partials = append(stages.Partials, partial)
		stages.Totals = append(stages.Totals, total)
		return plan.Read(total.Result)
	}
	integer, double := plan.TypeOf(types.I64), plan.TypeOf(types.F64)
	for _, c := range calls {
		var result *plan.Expr
		switch {
		case c.Function == "sum" && c.Result.Type.Scalar.Integer():
			// A partial sum that overflowed would be dropped, and the total would be that of the others.
			wide := plan.Type{Type: types.DecimalOf(38, 0)}
			result = b.Cast(merged(c, "sum", wide, b.Cast(c.Args[0], wide)), c.Result.Type)
		case c.Function == "count":
			result = plan.Coalesce(merged(c, "count", integer, c.Args...), plan.Integer(0))
		case c.Function == "avg":
			x := b.Cast(c.Args[0], double)
			sum, count := merged(c, "sum", double, x), merged(c, "count", integer, x)
			result = b.Operator("/", sum, count)
		default:
			result = merged(c, c.Function, c.Result.Type, c.Args...)
		}
		stages.Results = append(stages.Results, plan.Definition{Column: c.Result, Value: result})
	}
	return stages
}
