// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// The sizes of sketches for which a query gives none.
const (
	defaultPrecision = 12
	defaultCapacity  = 256
)

// interpolatingAggregates compute a time between others, which they can do only for narrow timestamps.
var interpolatingAggregates = []string{"avg", "median", "quantile_cont", "approx_quantile", "mad"}

// convertArguments moves the constants of a call to its Parameters, and applies the implicit casts. The call
// has at least one argument. Arguments that are wrong are left for package sqlagg to reject.
func (a aggregation) convertArguments(c *plan.Call) {
	isQuantile := strings.HasPrefix(c.Function, "quantile_")
	switch {
	case isQuantile && len(c.Args) == 1 && len(c.Order) == 1:
		c.Args = slices.Insert(c.Args, 0, c.Order[0].Value)
	case c.Function == "count" && c.Distinct && len(c.Args) > 1:
		// As in Flink, a row with a null is not counted.
		for _, x := range c.Args {
			restrict(c, plan.IsNotNull(x))
		}
		c.Args = []*plan.Expr{a.Function("row", c.Args...)}
	}
	arity := min(sqlagg.Arity(c.Function), len(c.Args))
	c.Args, c.Parameters = c.Args[:arity:arity], c.Args[arity:]
	for i, x := range c.Args {
		c.Args[i] = a.convertArgument(c.Function, x)
		if x.Is(types.WideDatetime) && slices.Contains(interpolatingAggregates, c.Function) {
			c.Args[i] = a.Coerce(x, datetimeType)
		}
	}

	for i, x := range c.Parameters {
		c.Parameters[i] = a.literalArguments(x, exampleConstant(c.Function))
	}

	switch x := c.Args[0]; {
	case c.Function == "count" && len(c.Parameters) > 0:
		return
	case c.Function == "count" && !c.Distinct && !x.Type.Optional && !x.CanFail():
		c.Args = nil
	case c.Function == "histogram" && len(c.Parameters) > 0:
		a.Fail(fault.SQLUnsupported, "HISTOGRAM with a list of bins is not supported",
			"compute the bin of each row, as in histogram(x // 10)")
	case c.Function == "histogram" && !x.Is(types.String) && !x.Type.Scalar.Integer():
		a.Fail(fault.SQLUnsupported, "HISTOGRAM of "+TypeName(x.Type)+" is not supported, because the keys of a MAP are text",
			"write histogram(x::VARCHAR)")
	case c.Function == "histogram":
		// The keys of a map are text, but their order is that of the values.
		c.Args[0] = a.Cast(x, plan.TypeOf(types.String))
		c.Order = []plan.SortKey{{Value: x}}
	case c.Function == "string_agg" && len(c.Parameters) == 1 && a.Fold(c.Parameters[0]).Op == plan.OpNull:
		c.Args[0] = plan.Null(x.Type)
		c.Parameters = nil
	}
	for i, x := range c.Parameters {
		c.Parameters[i] = a.constantArgument(x)
	}
	if isQuantile && len(c.Parameters) == 1 && len(c.Order) == 1 && c.Order[0].Descending {
		c.Parameters[0] = plan.String(negateFractions(a.constantText(c.Parameters[0])))
	}
	a.completeSketch(c)
}

// exampleConstant returns a valid value for the constants of an aggregate.
func exampleConstant(function string) *plan.Expr {
	switch {
	case function == "string_agg":
		return plan.String(",")
	case strings.Contains(function, "quantile"):
		return floatLiteral(0.5, types.F64)
	}
	return plan.Integer(defaultPrecision)
}

// convertArgument converts a value of each row.
func (a aggregation) convertArgument(function string, x *plan.Expr) *plan.Expr {
	switch function {
	case "sum", "avg":
		switch {
		case x.Is(types.Bool):
			return a.Cast(x, plan.TypeOf(types.I64))
		case x.Is(types.F32):
			return a.Coerce(x, doubleType)
		}
		return a.widen(x)
	case "bool_and", "bool_or":
		return a.Coerce(x, boolType)
	case "string_agg":
		return a.Cast(x, plan.TypeOf(types.String))
	case "var_pop", "var_samp", "stddev_pop", "stddev_samp", "covar_pop", "covar_samp", "corr", "sem", "skewness",
		"kurtosis", "kurtosis_pop", "product", "kahan_sum", "favg", "approx_quantile", "percentile_linear_histogram":
		return a.Coerce(x, doubleType)
	}
	if isStringLiteral(x) {
		return withLogical(x, plan.Plain)
	}
	return x
}

// constantArgument returns a literal integer, double or string. A list becomes its text.
func (a aggregation) constantArgument(x *plan.Expr) *plan.Expr {
	if x.Is(types.Decimal) {
		x = a.Coerce(x, doubleType)
	}
	if folded := a.Fold(x); folded.Op == plan.OpLiteral && isNumber(folded) {
		return folded
	}
	return plan.String(a.constantText(x))
}

// constantText evaluates an argument that must be a constant, and returns it as text.
func (a aggregation) constantText(x *plan.Expr) string {
	if !x.Contains(variesAtRunTime) {
		if checked, errs := a.check(a.Cast(x, plan.TypeOf(types.String))); len(errs) == 0 {
			result := expr.Compile(checked).Eval(expr.ConstantEnv())
			defer result.Array.Release()
			if result.Failed.Len() == 0 && result.Array.IsValid(0) {
				return strings.Clone(result.Array.ValueStr(0))
			}
		}
	}
	message := "this argument of " + strings.ToUpper(a.written.Function) + " must be a constant other than NULL"
	a.FailAt(x.Span, fault.SQLType, message, "write its value")
	return ""
}

// negateFractions changes the sign of a number, or of each in a list. Negative fractions count from the top.
func negateFractions(text string) string {
	if !strings.HasPrefix(text, "[") {
		text = "-" + text
	}
	text = strings.NewReplacer("[]", "[]", "[", "[-", ", ", ", -").Replace(text)
	return strings.ReplaceAll(text, "--", "")
}

// completeSketch extends DuckDB's arguments of an approximate aggregate to those of NSPL.
func (a aggregation) completeSketch(c *plan.Call) {
	switch given := len(c.Parameters); {
	case c.Function == "approx_count_distinct" && given == 0:
		c.Parameters = []*plan.Expr{plan.Integer(defaultPrecision)}
	case c.Function == "approx_top_k" && given == 1:
		// A longer list is computed exactly.
		if k := c.Parameters[0]; k.IsInteger() && k.Int <= defaultCapacity {
			c.Parameters = append(c.Parameters, plan.Integer(defaultCapacity))
		}
	case c.Function == "approx_quantile" && given == 1:
		fraction, err := strconv.ParseFloat(a.constantText(c.Parameters[0]), 64)
		if err != nil || fraction < 0 || fraction > 1 {
			a.Fail(fault.SQLType, "APPROX_QUANTILE needs a fraction from 0 to 1", "for the median, write 0.5")
		}
		c.Parameters = []*plan.Expr{floatLiteral(100*fraction, types.F64), plan.Integer(defaultCapacity)}
	case strings.HasPrefix(c.Function, "approx_") && given > 0, c.Function == "percentile_linear_histogram":
		a.checkSketch(c)
	}
}

// checkSketch applies NSPL's limits to constants that are written as in NSPL.
func (a aggregation) checkSketch(c *plan.Call) {
	args := []ast.Expr{nsplInteger(0)}
	for _, parameter := range c.Parameters {
		args = append(args, a.NSPL(parameter, nil))
	}
	call := &ast.Call{Name: ast.Ident{Name: ident.Name(c.Function)}, Args: args}
	resolve := aggregate.NewBuilder(fieldScope{}, expr.Options{}).Set(0)
	if _, errs, _ := resolve(call, fieldScope{}); len(errs) > 0 {
		a.Fail(fault.SQLType, errs[0].Message, errs[0].Hint)
	}
}
