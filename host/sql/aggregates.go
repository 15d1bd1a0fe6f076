// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// aggregateNames maps the names of aggregates to those of NSPL.
var aggregateNames = map[string]string{
	"count": "count", "count_if": "count_if", "countif": "count_if", "sum": "sum", "avg": "avg", "mean": "avg",
	"min": "min", "max": "max", "bool_and": "bool_and", "every": "bool_and", "bool_or": "bool_or",
	"first": "first", "first_value": "first", "any_value": "first", "last": "last", "last_value": "last",
	"arg_min": "arg_min", "argmin": "arg_min", "min_by": "arg_min",
	"arg_max": "arg_max", "argmax": "arg_max", "max_by": "arg_max",
	"var_pop": "var_pop", "var_samp": "var_samp", "variance": "var_samp",
	"stddev_pop": "stddev_pop", "stddev_samp": "stddev_samp", "stddev": "stddev_samp",
	"covar_pop": "covar_pop", "covar_samp": "covar_samp", "corr": "corr",
	"approx_count_distinct": "approx_count_distinct", "approx_quantile": "approx_quantile",
	"approx_top_k": "approx_top_k", "percentile_linear_histogram": "percentile_linear_histogram",
}

const (
	quantileHint = "use approx_quantile(x, fraction), with 0.5 for the median"
	collectHint  = "select the rows themselves, or use approx_top_k(x, 10)"
)

// unsupportedAggregates maps aggregates of other systems to a remedy.
var unsupportedAggregates = map[string]string{
	"median": quantileHint, "quantile": quantileHint, "quantile_cont": quantileHint, "quantile_disc": quantileHint,
	"string_agg": collectHint, "listagg": collectHint, "group_concat": collectHint, "array_agg": collectHint,
	"list": collectHint, "collect": collectHint, "mode": collectHint,
}

// A call is an aggregate, or a function with OVER.
type call struct {
	function string
	// operands are computed for each row. parameters are the literal arguments that follow them.
	operands, parameters []*value
	distinct             bool
	result               *column
	source               *ast.SQLExpr
}

// retractable reports whether rows can be removed from an aggregate.
func retractable(function string) bool {
	return slices.Contains([]string{"count", "sum", "avg", "min", "max"}, function)
}

func isSketch(function string) bool { return strings.HasPrefix(function, "approx_") }

func isRankFunction(name string) bool {
	return name == "row_number" || name == "rank" || name == "dense_rank"
}

func sameValue(a, b *value) bool { return a.id == b.id }

// addCall returns the column of a call, which it appends to calls unless an equal one is there.
func addCall(calls *[]*call, added *call) *column {
	for _, old := range *calls {
		if old.function == added.function && old.distinct == added.distinct &&
			slices.EqualFunc(old.operands, added.operands, sameValue) &&
			slices.EqualFunc(old.parameters, added.parameters, sameValue) {
			return old.result
		}
	}
	*calls = append(*calls, added)
	return added.result
}

// grouping collects the keys and aggregates of a SELECT.
type grouping struct {
	aggregation
	// keysBound is set once GROUP BY is bound.
	keysBound bool
	// unnest is the call of UNNEST in the select list, if any.
	unnest *ast.SQLExpr
}

func (g *grouping) isGrouped() bool { return len(g.keys) > 0 || len(g.calls) > 0 }

// hides reports whether a column of FROM is known not to survive grouping. g may be nil.
func (g *grouping) hides(v *value) bool {
	return g != nil && g.keysBound && g.isGrouped() && g.keyOf(v) == nil
}

func (b *binder) aggregateCall(e *ast.SQLExpr) *value {
	if b.grouping == nil {
		b.fail(fault.SQLGrouping, "an aggregate is not allowed in "+b.clause,
			"filter aggregates with HAVING, or compute them in a subquery")
	}
	return b.read(addCall(&b.grouping.calls, b.in("another aggregate").newAggregate(e)))
}

// newAggregate binds the arguments of an aggregate and determines its type.
func (b *binder) newAggregate(e *ast.SQLExpr) *call {
	a := &call{function: aggregateNames[e.Text], operands: b.aggregateOperands(e), distinct: e.Distinct, source: b.located(e)}
	if (a.function == "first" || a.function == "last") && e.Text != "any_value" && len(b.from.order) > 0 {
		b.fail(fault.SQLUnsupported, strings.ToUpper(e.Text)+" over a subquery with ORDER BY is not supported",
			"for the first or last value, write arg_min(x, key) or arg_max(x, key)")
	}
	if a.function == "count_if" && len(a.operands) == 1 {
		a.function = "count"
		a.operands[0] = b.apply("nullif(@1, FALSE)", b.coerce(a.operands[0], boolType))
	}
	if len(a.operands) > 0 {
		b.adaptArguments(a)
	}
	if e.Filter != nil {
		b.restrict(a, b.condition(e.Filter))
	}
	result := valueType{typ: integerType}
	if args := slices.Concat(a.operands, a.parameters); a.function != "count" || len(args) > 1 {
		checked := b.check(&value{template: a.function + "(" + placeholders(1, len(args)) + ")", args: args}, true)
		result = valueType{typ: checked.Type, optional: true}
		if checked.Type.Scalar == types.Datetime {
			result.date = args[0].date
			result.local = args[0].local
		}
	}
	for _, v := range a.operands {
		b.rejectInterval(v)
		result.sensitive = result.sensitive || v.sensitive
	}
	a.result = b.newColumn(a.function, result)
	a.result.isCount = a.function == "count"
	return a
}

// aggregateOperands binds the arguments of an aggregate. For COUNT(DISTINCT ..), several values become one list.
func (b *binder) aggregateOperands(e *ast.SQLExpr) []*value {
	switch {
	case e.Text != "count" || !e.Distinct:
	case len(e.Args) > 1: // as in Flink, a row with a null is not counted
		values := b.bindAll(e.Args)
		return []*value{b.nullIfAnyIs(b.call("list_of", b.texts(values)...), values...)}
	case e.Args[0].Kind == ast.SQLCall && e.Args[0].Text == "row":
		return []*value{b.call("list_of", b.texts(b.bindAll(e.Args[0].Args))...)}
	}
	return b.bindAll(e.Args)
}

// adaptArguments converts the arguments of an aggregate, and supplies those that SQL omits.
func (c *compiler) adaptArguments(a *call) {
	x := a.operands[0]
	count := len(a.operands)
	switch a.function {
	case "count":
		// Only the nulls matter, so the values need not be sent to the operator.
		if count == 1 && !a.distinct && !x.optional && !x.fallible {
			a.operands = nil
		} else if !a.distinct {
			a.operands[0] = c.apply("nullif(is_null(@1), TRUE)", x)
		}
	case "sum", "avg":
		switch {
		case x.is(types.String):
			c.fail(fault.SQLType, strings.ToUpper(a.function)+" needs numbers, not VARCHAR", castHint)
		case x.is(types.Bool):
			x = c.cast(x, integerType)
		case x.is(types.F32):
			x = c.cast(x, doubleType)
		}
		a.operands[0] = c.widen(x)
	case "var_pop", "var_samp", "stddev_pop", "stddev_samp", "covar_pop", "covar_samp", "corr":
		for i, v := range a.operands {
			a.operands[i] = c.coerce(v, doubleType)
		}
	case "approx_count_distinct", "approx_quantile", "approx_top_k", "percentile_linear_histogram":
		a.parameters = c.sketchParameters(a.function, slices.Clone(a.operands[1:]))
		a.operands = a.operands[:1]
		if a.function == "approx_quantile" || !isSketch(a.function) {
			a.operands[0] = c.coerce(x, doubleType)
		}
	}
}

// sketchParameters accepts the arguments of NSPL, and the shorter lists of DuckDB.
func (c *compiler) sketchParameters(function string, given []*value) []*value {
	const precision, capacity = 12, 256
	float := func(v *value, factor float64) *value {
		f, err := strconv.ParseFloat(cmp.Or(v.text, v.template), 64)
		if err != nil || !v.isNumber() {
			c.failIn(v, fault.SQLType, "this argument must be a number literal", quantileHint)
		}
		return c.apply(strconv.FormatFloat(f*factor, 'f', 9, 64))
	}
	switch {
	case function == "approx_count_distinct" && len(given) == 0:
		return []*value{c.integer(precision)}
	case function == "approx_quantile" && len(given) == 1:
		return []*value{float(given[0], 100), c.integer(capacity)}
	case function == "approx_top_k" && len(given) == 1:
		return append(given, c.integer(capacity))
	}
	for i, v := range given {
		if v.is(types.Decimal) {
			given[i] = float(v, 1)
		}
	}
	return given
}

// restrict makes an aggregate ignore the rows that fail a condition, by giving them a null operand.
func (c *compiler) restrict(a *call, condition *value) {
	if len(a.operands) == 0 {
		a.operands = []*value{c.apply("nullif(@1, FALSE)", condition)}
		return
	}
	for i, v := range a.operands {
		a.operands[i] = c.onlyIf(condition, v)
	}
}

// windowCall binds a function with OVER.
func (b *binder) windowCall(e *ast.SQLExpr) *value {
	if b.windows == nil {
		b.fail(fault.SQLGrouping, "OVER is not allowed in "+b.clause, "filter its result with QUALIFY, or use a subquery")
	}
	inner := b.in("another OVER")
	inner.grouping = b.grouping
	r := &ranking{partition: inner.bindAll(e.Over.PartitionBy), ranks: isRankFunction(e.Text)}
	for _, key := range e.Over.OrderBy {
		if key.Expr == nil {
			b.fail(fault.SQLUnsupported, "ORDER BY ALL is not supported in OVER", "list the columns")
		}
		r.order = append(r.order, sortKey{inner.bind(key.Expr), key.Descending, key.NullsFirst})
	}
	if i := slices.IndexFunc(*b.windows, r.sameWindow); i >= 0 {
		r = (*b.windows)[i]
	} else {
		*b.windows = append(*b.windows, r)
	}

	const frameHint = "write ROWS BETWEEN n PRECEDING AND CURRENT ROW; for a total that is kept current, " +
		"use GROUP BY, and join it to the rows"
	plain := !e.Distinct && e.Filter == nil
	switch {
	case r.ranks && plain && len(e.Args) == 0:
		result := b.newColumn(e.Text, valueType{typ: integerType, sensitive: r.isSensitive()})
		return b.read(addCall(&r.calls, &call{function: e.Text, result: result, source: b.located(e)}))
	case e.Text == "lead":
		b.fail(fault.SQLUnsupported, "LEAD is not supported", "write LAG with the opposite order, as in ORDER BY ts DESC")
	case e.Text == "lag" && plain && len(e.Args) >= 1 && len(e.Args) <= 3:
		return b.lag(r, b.located(e), inner.bindAll(e.Args))
	case !retractable(aggregateNames[e.Text]) || e.Distinct:
		b.fail(fault.SQLUnsupported, "this call of "+strings.ToUpper(e.Text)+" is not supported with OVER",
			"OVER takes ROW_NUMBER(), RANK(), DENSE_RANK(), LAG, and COUNT, SUM, AVG, MIN and MAX without DISTINCT")
	case e.Over.Preceding == nil:
		b.failAt(e.Over.Span, fault.SQLUnsupported, "an OVER frame that is UNBOUNDED is not supported", frameHint)
	}
	a := inner.newAggregate(e)
	a.parameters = []*value{b.frameRows(b.integer(int64(min(e.Over.Preceding.Value, math.MaxInt64))))}
	return b.read(addCall(&r.calls, a))
}

func (c *compiler) frameRows(n *value) *value {
	if n.op != opInteger || n.integer < 0 || n.integer > MaxFrameRows {
		c.fail(fault.SQLUnsupported, fmt.Sprintf("an OVER frame or LAG reaches back 0 to %d rows", MaxFrameRows),
			"write a constant in that range")
	}
	return n
}

// lag is LAG(x [, distance [, default]]).
func (c *compiler) lag(r *ranking, source *ast.SQLExpr, args []*value) *value {
	distance := c.integer(1)
	if len(args) > 1 {
		distance = c.frameRows(args[1])
	}
	earlier := func(v *value) *value {
		if distance.integer == 0 {
			return v
		}
		result := c.columnFor(v)
		result.optional = true
		a := &call{function: "lag", operands: []*value{v}, parameters: []*value{distance}, result: result, source: source}
		return c.read(addCall(&r.calls, a))
	}
	if len(args) < 3 {
		return earlier(args[0])
	}
	// The default replaces a missing row, but not a null in an existing one.
	return c.conditional([]*value{earlier(c.apply("TRUE")), earlier(args[0]), args[2]})
}
