// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A pgAggregate is an aggregate of PostgreSQL's dialect.
type pgAggregate struct {
	arguments int
	// accepts lists the types of the first argument. Empty means all.
	accepts string
	build   func(aggregation) *plan.Expr
}

var pgAggregates map[string]pgAggregate

func init() {
	const (
		integers = "int2 int4 int8"
		exact    = integers + " numeric"
		numbers  = exact + " float4 float8"
		ordered  = numbers + " text oid date time timestamp timestamptz interval"
	)
	same := func(a aggregation) *plan.Expr { return a.compute(a.written.Function, a.written.Args...) }
	every := func(a aggregation) *plan.Expr { return a.compute("bool_and", a.written.Args...) }
	pgAggregates = map[string]pgAggregate{
		"count": {1, "", same}, "min": {1, ordered, aggregation.pgExtreme}, "max": {1, ordered, aggregation.pgExtreme},
		"bool_and": {1, "bool", same}, "bool_or": {1, "bool", same}, "every": {1, "bool", every},
		"bit_and": {1, integers, same}, "bit_or": {1, integers, same}, "bit_xor": {1, integers, same},
		"sum":              {1, numbers + " interval", aggregation.pgSignedSum},
		"avg":              {1, numbers + " interval", aggregation.pgAverage},
		"var_pop":          {1, numbers, aggregation.pgVariance},
		"var_samp":         {1, numbers, aggregation.pgVariance},
		"variance":         {1, numbers, aggregation.pgVariance},
		"stddev":           {1, numbers, aggregation.pgVariance},
		"stddev_pop":       {1, numbers, aggregation.pgVariance},
		"stddev_samp":      {1, numbers, aggregation.pgVariance},
		"percentile_cont":  {1, numbers + " int4[] numeric[] float8[]", aggregation.pgPercentiles},
		"percentile_disc":  {1, numbers + " int4[] numeric[] float8[]", aggregation.pgPercentiles},
		"mode":             {1, ordered + " bool uuid bytea", aggregation.pgMode},
		"string_agg":       {2, "text", aggregation.pgStrings},
		"array_agg":        {1, "", aggregation.pgElements},
		"json_agg":         {1, "", aggregation.pgJSONArray},
		"jsonb_agg":        {1, "", aggregation.pgJSONArray},
		"json_object_agg":  {2, "", aggregation.pgJSONObject},
		"jsonb_object_agg": {2, "", aggregation.pgJSONObject},
	}
	for name := range strings.FieldsSeq(regressionAggregates) {
		pgAggregates[name] = pgAggregate{2, numbers, aggregation.pgRegression}
	}
}

// IsPostgresAggregate reports whether PostgreSQL's dialect has an aggregate.
func IsPostgresAggregate(name string) bool { return pgAggregates[name].build != nil }

// IsPostgresFunction reports whether the dialect has a function of any kind with a name, apart from the catalog's.
func IsPostgresFunction(name string) bool {
	return pgOverloads[name] != nil || IsPostgresAggregate(name) || IsWindowFunction(name) ||
		slices.Contains([]string{"unnest", "generate_series", "grouping", "row", "nextval", "currval", "setval"}, name)
}

// postgres returns the value of the written call in PostgreSQL's dialect.
func (a aggregation) postgres() *plan.Expr {
	name, args := a.written.Function, slices.Clone(a.written.Args)
	f := pgAggregates[name]
	switch {
	case f.build == nil:
		a.rejectPostgresName(name)
	case name == "count" && len(args) == 0:
		return f.build(a)
	case len(args) != f.arguments:
		a.rejectPostgresCall(name, args)
	}
	if filter := a.written.Filter; filter != nil && IsRandom(filter) { // each part would select other rows
		a.RejectInPostgres("a random FILTER", "select its condition in a subquery")
	}
	args[0] = a.PostgresUnify(args[0])[0]
	accepts := func(x *plan.Expr) bool {
		return f.accepts == "" || slices.Contains(strings.Fields(f.accepts), string(pgTypeOf(x.Type)))
	}
	if !accepts(args[0]) {
		args[0] = WithoutCatalogType(args[0])
	}
	if !accepts(args[0]) {
		a.rejectPostgresCall(name, args)
	}
	if a.written.Distinct {
		if name == "count" && pgTypeOf(args[0].Type) == "jsonb" {
			args[0] = a.PostgresSortKey(args[0])
		}
		a.RequireGroupable(args...)
		if a.written.Order == nil { // PostgreSQL sorts the values to find the distinct ones
			a.written.Order = []plan.SortKey{{Value: args[0]}}
		}
	}
	a.written.Args = args
	return f.build(a)
}

// pgSignedSum is pgSum, but -0 if all values are. PostgreSQL starts a sum with its first value, and an
// average with 0.
func (a aggregation) pgSignedSum() *plan.Expr {
	// PostgreSQL rounds to a real after each row, so even the fourth digit can depend on their order.
	if a.written.Args[0].Is(types.F32) {
		a.RejectInPostgres("the sum of a real", "write sum(x::float8), which is also more accurate")
	}
	sum := a.pgSum()
	if !sum.Is(types.F64) || a.written.Args[0].IsVolatile() { // a second aggregate would see other values
		return sum
	}
	allNegative := a.compute("bool_and", a.Function("signbit", a.written.Args[0]))
	return a.nullWithoutSum(plan.Case(allNegative, a.Operator("*", a.Function("abs", sum), plan.Integer(-1)), sum))
}

// pgPlainSum is pgSum without the check for an infinite result.
func (a aggregation) pgPlainSum() *plan.Expr {
	x := a.withWholeDigits(a.written.Args[0])
	if x.Is(types.I64) {
		x = a.pgCoerce(x, "numeric")
	}
	if digits := a.splitText(x); digits != nil {
		return withLogical(a.pgSplitSum(digits, x), x.Type.Logical)
	}
	return a.compute("sum", x)
}

// splitText returns the text of x for pgSplitSum, or nil if x is summed as it is.
func (a aggregation) splitText(x *plan.Expr) *plan.Expr {
	if x.Type.Scale < floatScale || a.written.Distinct || x.IsVolatile() {
		return nil
	}
	return a.unroundedText(x)
}

// pgSplitSum adds up the texts of x, which can have more digits than its type. It splits each into
// high + low / 1e16, where high has 16 decimal places and low is below 1.
func (a aggregation) pgSplitSum(digits, x *plan.Expr) *plan.Expr {
	scale, places := int(x.Type.Scale), min(a.unroundedScale(x), decimal.MaxPrecision)
	times := func(x *plan.Expr, factor string) *plan.Expr { return a.Call("sql_pg_product", x, plan.String(factor)) }
	high := a.pgRounded(digits, bareScale)
	rest := a.Call("sql_pg_sum", digits, times(a.plainText(high), "-1"))
	low := a.Cast(times(rest, "1e16"), paddedNumeric(places-bareScale))

	highSum, lowSum := a.plainText(a.compute("sum", high)), a.plainText(a.compute("sum", low))
	return failingOnlyByOverflow(a.pgRounded(a.Call("sql_pg_sum", highSum, times(lowSum, "1e-16")), scale))
}

func (a aggregation) pgSum() *plan.Expr {
	x, sum := a.written.Args[0], a.pgPlainSum()
	if !x.Is(types.F64) {
		return sum
	}
	overflows := plan.And(a.Function("isinf", sum), a.compute("bool_and", a.Function("isfinite", x)))
	return failingOnlyByOverflow(a.pgFailIf(overflows, "the sum is outside the range of float8", sum))
}

// failingOnlyByOverflow declares that no part of e needs a guard. Like that of `+`, its overflow is not
// caused by ordinary data. A comparison with e can then become the condition of a sorted join.
func failingOnlyByOverflow(e *plan.Expr) *plan.Expr {
	return e.MapArgs(failingOnlyByOverflow).With(func(e *plan.Expr) { e.Fallible = false })
}

// pgDivisor returns the number of values minus some, or null unless that is positive.
func (a aggregation) pgDivisor(less int64) *plan.Expr {
	x := a.written.Args[0]
	count := a.Operator("-", a.compute("count", cmp.Or(a.splitText(x), x)), plan.Integer(less))
	return plan.OnlyIf(a.Operator(">", count, plan.Integer(0)), count)
}

func (a aggregation) pgAverage() *plan.Expr {
	if x := a.written.Args[0]; IsRandom(x) && (x.Type.Optional || a.written.Distinct) {
		// The count would see other values than the sum.
		a.RejectInPostgres("the average of distinct or nullable random values", "select them in a subquery")
	}
	sum := a.pgSum()
	var average *plan.Expr
	if sum.Is(types.F64) || sum.Is(types.Interval) {
		average = a.Operator("/", sum, a.pgDivisor(0))
	} else {
		average = pgQuotient(a.Builder, []*plan.Expr{sum, a.pgDivisor(0)})
	}
	return a.nullWithoutSum(failingOnlyByOverflow(average))
}

// nullWithoutSum returns a value that is null whenever the sum is, in a form that shows this to the rules.
// A comparison with a correlated subquery then needs no outer join, which would visit the whole group.
func (a aggregation) nullWithoutSum(value *plan.Expr) *plan.Expr {
	sum := a.pgPlainSum()
	return strict(plan.OnlyIf(plan.IsNotNull(cmp.Or(a.unroundedText(sum), sum)), value))
}

// pgVariance is (n * sum(x * x) - sum(x)^2) / (n * n). For a sample, the last n is n - 1.
// The standard deviation is its square root.
func (a aggregation) pgVariance() *plan.Expr {
	if x := a.written.Args[0]; x.Type.Scalar.Float() {
		return a.pgFiniteOnly(x, a.compute(a.written.Function, x))
	}
	x := a.pgCoerce(a.written.Args[0], "numeric")
	if a.written.Distinct || IsRandom(x) {
		a.RejectInPostgres("the variance of distinct or random values", "select them in a subquery")
	}
	count, freedom := a.pgDivisor(0), a.pgDivisor(1)
	if strings.HasSuffix(a.written.Function, "_pop") {
		freedom = count
	}
	places := 2 * int(x.Type.Scale)
	squareScale, _ := a.productScale(x, x)
	scale := max(bareScale, squareScale)
	if isPadded(x) {
		places = 0
	}
	divisor := a.plainText(a.PostgresFunction("*", count, freedom))
	variance := a.Call("sql_pg_variance", a.pgSpread(x, count), divisor, plan.Integer(int64(places)))
	if strings.HasPrefix(a.written.Function, "var") { // the division limits the places, but never gives a false zero
		return a.pgRounded(a.Call("sql_pg_quotient", variance, plan.String("1"), plan.Integer(int64(scale))), scale)
	}
	return a.Cast(a.Call("sql_pg_root", variance), paddedNumeric(deviationScale))
}

// pgSpread returns the text of count * sum(x * x) - sum(x)^2 for a numeric x. No product is rounded, because
// the two terms must cancel if all values are equal.
func (a aggregation) pgSpread(x, count *plan.Expr) *plan.Expr {
	const highScale = bareScale / 2
	times := func(x, y *plan.Expr) *plan.Expr { return a.Operator("*", x, y) }
	if x.Type.Scale <= highScale {
		sum, squares := a.compute("sum", x), a.compute("sum", times(x, x))
		return a.plainText(a.Operator("-", times(a.pgCoerce(count, "numeric"), squares), times(sum, sum)))
	}
	if x.Type.Scale > floatScale {
		x = a.Cast(x, paddedNumeric(floatScale))
	}

	// The square of x has too many digits. Split x into high + low / 1e8, where high has 8 decimal places and
	// low is below 1. Then x * x is high * high + 2 * high * low / 1e8 + low * low / 1e16.
	high := a.Cast(x, paddedNumeric(highScale))
	low := a.Cast(times(a.Operator("-", x, high), plan.Integer(1e8)), paddedNumeric(int(x.Type.Scale)-highScale))

	// The sums of these products are combined as texts, which have any number of digits.
	total := func(x *plan.Expr) *plan.Expr { return a.plainText(a.compute("sum", x)) }
	add := func(x, y *plan.Expr) *plan.Expr { return a.Call("sql_pg_sum", x, y) }
	multiply := func(x, y *plan.Expr) *plan.Expr { return a.Call("sql_pg_product", x, y) }
	squares := add(total(times(high, high)), multiply(total(times(high, low)), plan.String("2e-8")))
	squares = add(squares, multiply(total(times(low, low)), plan.String("1e-16")))
	sum := total(x)
	return add(multiply(a.plainText(count), squares), multiply(multiply(sum, sum), plan.String("-1")))
}

// pgFiniteOnly returns result, and fails if a float x is not finite in some row.
func (a aggregation) pgFiniteOnly(x, result *plan.Expr) *plan.Expr {
	finite := a.compute("bool_and", a.Function("isfinite", x))
	return a.pgFailIf(a.Operator("not", finite), a.written.Function+" is not supported for NaN and infinity", result)
}

const regressionAggregates = "corr covar_pop covar_samp regr_avgx regr_avgy regr_count regr_intercept regr_r2 " +
	"regr_slope regr_sxx regr_sxy regr_syy"

// pgRegression is one of the regressionAggregates. They take y and then x, and skip a row in which either is null.
func (a aggregation) pgRegression() *plan.Expr {
	args := a.written.Args
	if !pgTypeOf(args[1].Type).coercesTo("float8") {
		a.rejectPostgresCall(a.written.Function, args)
	}
	if a.written.Distinct || slices.ContainsFunc(args, IsRandom) {
		a.RejectInPostgres(a.written.Function+" of distinct or random values", "select them in a subquery")
	}
	y, x := a.pgCoerce(args[0], "float8"), a.pgCoerce(args[1], "float8")
	restrict(&a.written, plan.And(plan.IsNotNull(y), plan.IsNotNull(x)))
	if a.written.Function == "regr_count" {
		return a.compute("count")
	}
	squares := a.Operator("+", a.Operator("*", x, x), a.Operator("*", y, y)) // PostgreSQL fails if their sums overflow
	return a.pgFiniteOnly(squares, a.pgStatistic(a.written.Function, y, x))
}

// pgStatistic is pgRegression for finite floats that are not null.
func (a aggregation) pgStatistic(name string, y, x *plan.Expr) *plan.Expr {
	varies := func(v *plan.Expr) *plan.Expr { return a.Operator(">", a.compute("var_pop", v), plan.Integer(0)) }
	variances := func() *plan.Expr { return a.Operator("*", a.compute("var_pop", x), a.compute("var_pop", y)) }
	timesCount := func(v *plan.Expr) *plan.Expr { return a.Operator("*", v, a.compute("count")) }
	switch name {
	case "corr":
		r := a.Operator("/", a.compute("covar_pop", y, x), a.Function("sqrt", variances()))
		return plan.OnlyIf(plan.And(varies(x), varies(y)), r)
	case "regr_avgx":
		return a.compute("avg", x)
	case "regr_avgy":
		return a.compute("avg", y)
	case "regr_sxx":
		return timesCount(a.compute("var_pop", x))
	case "regr_syy":
		return timesCount(a.compute("var_pop", y))
	case "regr_sxy":
		return timesCount(a.compute("covar_pop", y, x))
	case "regr_slope":
		return plan.OnlyIf(varies(x), a.Operator("/", a.compute("covar_pop", y, x), a.compute("var_pop", x)))
	case "regr_intercept":
		return a.Operator("-", a.compute("avg", y), a.Operator("*", a.pgStatistic("regr_slope", y, x), a.compute("avg", x)))
	case "regr_r2":
		covariance := a.compute("covar_pop", y, x)
		r2 := a.Operator("/", a.Operator("*", covariance, covariance), variances())
		return plan.OnlyIf(varies(x), plan.Case(varies(y), r2, floatLiteral(1, types.F64)))
	}
	return a.compute(name, y, x)
}

// maxPercentiles limits an array of fractions, because each is an aggregate of its own.
const maxPercentiles = 32

// pgPercentiles is percentile_cont or percentile_disc for a constant fraction, or an array of those.
func (a aggregation) pgPercentiles() *plan.Expr {
	if len(a.written.Order) != 1 || a.written.Distinct {
		a.RejectInPostgres("this form of "+a.written.Function, "end it with WITHIN GROUP (ORDER BY value)")
	}
	fractions := a.literalArguments(a.written.Args[0], exampleConstant("quantile"))
	if !fractions.Type.IsList() {
		return a.pgPercentile(fractions)
	}
	count := a.Fold(a.SafeCall("count", fractions))
	if !count.IsInteger() || count.Int < 1 || count.Int > maxPercentiles || IsRandom(a.written.Order[0].Value) {
		a.RejectInPostgres("this array of fractions", "write 1 to 32 constants, and select a random value in a subquery")
	}
	var results []*plan.Expr
	for i := range count.Int {
		results = append(results, a.pgPercentile(a.Fold(a.index(fractions, plan.Integer(i+1)))))
	}
	return plan.OnlyIf(plan.IsNotNull(results[0]), a.PostgresOperator("list", results...))
}

// pgPercentile computes one fraction.
func (a aggregation) pgPercentile(fraction *plan.Expr) *plan.Expr {
	value, _ := strconv.ParseFloat(a.constantText(fraction), 64) // it is a number
	if !(value >= 0 && value <= 1) {
		a.Fail(a.valueCode(fault.ValueRange), "the fraction of a percentile is out of range", "write a number from 0 to 1")
	}
	key := a.written.Order[0]
	isDiscrete := a.written.Function == "percentile_disc"
	// The sort key of a jsonb or char(n) is a text, from which the value cannot be restored.
	t := pgTypeOf(key.Value.Type)
	if !t.isNumber() && t != "interval" && !(isDiscrete && t.isMoment()) {
		a.rejectPostgresCall(a.written.Function, []*plan.Expr{key.Value})
	}
	if !isDiscrete && t != "interval" {
		key.Value = a.pgCoerce(key.Value, "float8")
		a.written.Order = []plan.SortKey{key}
		return a.pgFiniteOnly(key.Value, a.compute(a.written.Function, fraction))
	}

	// The other forms pick from the sorted list of the values.
	if IsRandom(key.Value) && key.Value.Type.Optional { // the count would see other nulls than the list
		a.RejectInPostgres(a.written.Function+" of nullable random values", "select them in a subquery")
	}
	restrict(&a.written, plan.IsNotNull(key.Value))
	count := a.Cast(a.compute("count", key.Value), pgTypes["float8"])
	sorted, share := a.compute("list", key.Value), floatLiteral(value, types.F64)
	if !isDiscrete {
		return a.pgInterpolate(sorted, a.Operator("*", a.Operator("-", count, plan.Integer(1)), share))
	}
	// PostgreSQL rounds the position up as a float. For 0.28 of 25 rows, quantile_disc takes another row.
	position := a.Cast(a.Function("ceil", a.Operator("*", count, share)), pgTypes["int8"])
	return a.index(sorted, a.Function("greatest", position, plan.Integer(1)))
}

// pgInterpolate returns the interval at a position in a list. The position is a float, and counts from 0.
func (a aggregation) pgInterpolate(intervals, position *plan.Expr) *plan.Expr {
	element := func(at *plan.Expr) *plan.Expr {
		return a.index(intervals, a.Operator("+", a.Cast(at, pgTypes["int8"]), plan.Integer(1)))
	}
	below := a.Function("floor", position)
	low, high := element(below), element(a.Function("ceil", position))
	step := a.Operator("*", a.Operator("-", high, low), a.Operator("-", position, below))
	return a.Operator("+", low, step)
}

// pgMode returns the most frequent value. Among several, it is the first in the order of WITHIN GROUP.
func (a aggregation) pgMode() *plan.Expr {
	if len(a.written.Order) != 1 || a.written.Distinct {
		a.RejectInPostgres("this form of mode", "write mode() WITHIN GROUP (ORDER BY value)")
	}
	return a.compute("mode", a.written.Args...)
}

func (a aggregation) pgStrings() *plan.Expr {
	separator := a.Function("coalesce", a.pgCoerce(a.written.Args[1], "text"), plan.String(""))
	return a.compute("string_agg", a.written.Args[0], separator)
}

func (a aggregation) pgElements() *plan.Expr {
	a.requireArrayElement(a.written.Args[0])
	return a.compute("list", a.written.Args...)
}

// pgJSONArray breaks the line before each row or array but the first, as PostgreSQL does.
func (a aggregation) pgJSONArray() *plan.Expr {
	x := a.written.Args[0]
	if !x.Type.IsNested() {
		return a.pgDocument(a.pgJoin("[", ", ", "]", a.compute("list", x), a.pgJSONValue))
	}
	joined := a.pgJoin("", ", ", "]", a.compute("list", x), func(element *plan.Expr) *plan.Expr {
		return plan.Coalesce(a.Operator("||", plan.String("\n "), a.pgToJSON(element)), plan.String("null"))
	})
	return a.pgDocument(a.Operator("||", plan.String("["), a.Function("ltrim", joined)))
}

func (a aggregation) pgJSONObject() *plan.Expr {
	members := a.compute("string_agg", a.pgJSONMember(a.written.Args[0], a.written.Args[1]), plan.String(", "))
	return a.pgDocument(a.Operator("||", plan.String("{ "), members, plan.String(" }")))
}

// pgDocument converts text to the type with which the name of the aggregate starts.
func (a aggregation) pgDocument(text *plan.Expr) *plan.Expr {
	t, _, _ := strings.Cut(a.written.Function, "_")
	return a.pgCoerce(asJSON(text), pgType(t))
}
