// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// derivedAggregates has the aggregates that are expressions over other ones.
var derivedAggregates map[string]func(aggregation) *plan.Expr

func init() {
	derivedAggregates = map[string]func(aggregation) *plan.Expr{
		"count_if": aggregation.countIf, "countif": aggregation.countIf,
		"geomean": aggregation.geometricMean, "geometric_mean": aggregation.geometricMean,
		"weighted_avg": aggregation.weightedAverage, "wavg": aggregation.weightedAverage,
		"json_group_array": aggregation.jsonArray, "json_group_object": aggregation.jsonObject,
		"json_group_structure":        aggregation.jsonStructure,
		"approx_quantile":             aggregation.approximateQuantile,
		"approx_top_k":                aggregation.topK,
		"percentile_linear_histogram": aggregation.approximateQuantile,
	}
}

// arguments returns the written arguments, of which there must be one for each name.
func (a aggregation) arguments(names ...string) []*plan.Expr {
	function := a.written.Function
	if len(a.written.Args) != len(names) {
		a.Fail(fault.SQLType, strings.ToUpper(function)+" has the wrong number of arguments",
			"it is "+function+"("+strings.Join(names, ", ")+")")
	}
	return a.written.Args
}

// countIf is a sum, and so is null if no row has a condition that is true or false.
func (a aggregation) countIf() *plan.Expr {
	return a.MarkCount(a.compute("sum", a.Coerce(a.arguments("condition")[0], boolType)))
}

func (a aggregation) geometricMean() *plan.Expr {
	return a.Function("exp", a.compute("avg", a.Function("ln", a.arguments("x")...)))
}

func (a aggregation) weightedAverage() *plan.Expr {
	args := a.arguments("x", "weight")
	weight := plan.OnlyIf(plan.IsNotNull(args[0]), args[1])
	return a.Operator("/", a.compute("sum", a.Operator("*", args...)), a.compute("sum", weight))
}

func (a aggregation) jsonArray() *plan.Expr {
	x := a.arguments("x")[0]
	return a.Function("to_json", a.compute("list", x))
}

func (a aggregation) jsonStructure() *plan.Expr {
	return a.index(a.Function("json_structure", a.jsonArray()), plan.Integer(0))
}

// jsonObject joins texts, because a map could not repeat a key. A row whose key is null fails.
func (a aggregation) jsonObject() *plan.Expr {
	args := a.arguments("key", "x")
	text := func(x *plan.Expr) *plan.Expr { return withLogical(a.Function("to_json", x), plan.Plain) }
	key := a.Call("not_null", text(a.Cast(args[0], plan.TypeOf(types.String))))
	member := a.Function("concat", key, plan.String(":"), plan.Coalesce(text(args[1]), plan.String("null")))
	member = member.WrittenAs(&plan.Expr{SQL: a.written.SQL, Span: a.written.Span})
	opened := a.Operator("||", plan.String("{"), a.compute("string_agg", member))
	return withLogical(a.Operator("||", opened, plan.String("}")), plan.JSON)
}

// topK is null without values, where the sketch gives an empty list.
func (a aggregation) topK() *plan.Expr {
	top := a.compute("approx_top_k", a.written.Args...)
	return plan.OnlyIf(plan.Compare(plan.OpGt, a.Function("len", top), plan.Integer(0)), top)
}

// approximateQuantile ignores NaN and the infinities. The sketch estimates one fraction of numbers; lists of
// fractions and times are computed exactly.
func (a aggregation) approximateQuantile() *plan.Expr {
	args := a.written.Args
	if len(args) > 0 && args[0].Type.Scalar.Float() {
		restrict(&a.written, a.Function("isfinite", args[0]))
	}
	a.written.Order = nil
	if a.written.Function != "approx_quantile" || len(args) != 2 || isNumber(args[0]) && !args[1].Type.IsList() {
		return a.compute(a.written.Function, args...)
	}
	t := args[0].Type
	if args[1].Type.IsList() {
		t = plan.ListOf(t)
	}
	return a.Cast(a.compute("quantile_cont", args...), t)
}
