// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// A function describes an aggregate.
type function struct {
	// names has the canonical name and then the aliases.
	names string
	// args names the arguments of each row, and parameters the constants. Brackets mark optional ones.
	args, parameters string
	// class has the types that the arguments may have.
	class  class
	traits traits
	// bind checks the constants, and sets the type, what is stored, and how the result is computed.
	bind func(*Aggregate) error
}

type traits uint8

const (
	// orderSensitive functions can depend on the order of their rows.
	orderSensitive traits = 1 << iota
	// idempotent functions ignore repeated rows, unless they return a list.
	idempotent

	picks = orderSensitive | idempotent
)

var functions = []function{
	// These keep totals.
	{"count count_star", "[x]", "", anyType, 0, bindCount},
	{"regr_count", "y x", "", numbers, 0, bindCount},
	{"count_if countif", "condition", "", conditions, 0, bindSum},
	{"sum", "x", "", addends, 0, bindSum},
	{"avg mean", "x", "", measures, 0, bindAverage},
	{"kahan_sum fsum sumkahan", "x", "", numbers, 0, statistic(firstPower, moments.sum)},
	{"favg", "x", "", numbers, 0, statistic(firstPower, moments.average)},
	{"bool_and every", "condition", "", conditions, idempotent, bitwise(allSet)},
	{"bool_or", "condition", "", conditions, idempotent, bitwise(anySet)},
	{"bit_and", "x", "", integers, idempotent, bitwise(allSet)},
	{"bit_or", "x", "", integers, idempotent, bitwise(anySet)},
	{"bit_xor", "x", "", integers, 0, bitwise(oddSet)},
	{"var_pop", "x", "", numbers, 0, statistic(secondPower, moments.populationVariance)},
	{"var_samp variance", "x", "", numbers, 0, statistic(secondPower, moments.sampleVariance)},
	{"stddev_pop", "x", "", numbers, 0, statistic(secondPower, squareRoot(moments.populationVariance))},
	{"stddev_samp stddev", "x", "", numbers, 0, statistic(secondPower, squareRoot(moments.sampleVariance))},
	{"sem", "x", "", numbers, 0, statistic(secondPower, moments.standardError)},
	{"skewness", "x", "", numbers, 0, statistic(thirdPower, moments.skewness)},
	{"kurtosis", "x", "", numbers, 0, statistic(fourthPower, moments.sampleKurtosis)},
	{"kurtosis_pop", "x", "", numbers, 0, statistic(fourthPower, moments.populationKurtosis)},
	{"covar_pop", "y x", "", numbers, 0, statistic(pairs, moments.populationCovariance)},
	{"covar_samp", "y x", "", numbers, 0, statistic(pairs, moments.sampleCovariance)},
	{"corr", "y x", "", numbers, 0, statistic(pairs, moments.correlation)},
	{"regr_avgy", "y x", "", numbers, 0, statistic(firstPower, moments.average)},
	{"regr_avgx", "y x", "", numbers, 0, statistic(pairs, ofSecond(moments.average))},
	{"regr_syy", "y x", "", numbers, 0, statistic(secondPower, moments.squares)},
	{"regr_sxx", "y x", "", numbers, 0, statistic(pairs, ofSecond(moments.squares))},
	{"regr_sxy", "y x", "", numbers, 0, statistic(pairs, moments.products)},
	{"regr_slope", "y x", "", numbers, 0, statistic(pairs, moments.slope)},
	{"regr_intercept", "y x", "", numbers, 0, statistic(pairs, moments.intercept)},
	{"regr_r2", "y x", "", numbers, 0, statistic(pairs, moments.determination)},
	{"approx_count_distinct", "x", "[precision]", anyType, 0, bindDistinctCount},

	// These read their first entries. Unless rows can be removed, they store no others.
	{"min", "x", "[n]", anyType, idempotent, extreme(least, skipNulls)},
	{"max", "x", "[n]", anyType, idempotent, extreme(greatest, skipNulls)},
	{"arg_min argmin min_by", "x key", "[n]", anyType, picks, extreme(least, skipNulls)},
	{"arg_max argmax max_by", "x key", "[n]", anyType, picks, extreme(greatest, skipNulls)},
	{"arg_min_null", "x key", "", anyType, picks, extreme(least, skipNullKeys)},
	{"arg_max_null", "x key", "", anyType, picks, extreme(greatest, skipNullKeys)},
	{"arg_min_nulls_last", "x key", "[n]", anyType, picks, extreme(least, keepNulls)},
	{"arg_max_nulls_last", "x key", "[n]", anyType, picks, extreme(greatest, keepNulls)},
	{"first arbitrary", "x", "", anyType, picks, endpoint(least, keepNulls)},
	{"last", "x", "", anyType, picks, endpoint(greatest, keepNulls)},
	{"any_value", "x", "", anyType, picks, endpoint(least, skipNulls)},

	// These move a cursor through their entries.
	{"median", "x", "", anyType, 0, bindMedian},
	{"quantile_cont", "x", "fraction", measures, 0, quantile(continuous)},
	{"quantile_disc quantile", "x", "fraction", anyType, 0, quantile(discrete)},
	{"reservoir_quantile", "x", "fraction [size]", numbers, 0, quantile(roundedDown)},
	{"approx_quantile", "x", "fraction [capacity]", measures, 0, bindApproximateQuantile},
	{"percentile_linear_histogram", "x", "p buckets min max delay", numbers, 0, bindLinearHistogram},

	// These scan their entries. product does so only if rows can be removed.
	{"list array_agg", "x", "", anyType, orderSensitive, bindList},
	{"string_agg listagg group_concat", "x", "[separator]", texts, orderSensitive, bindStringAgg},
	{"mode", "x", "", anyType, orderSensitive, bindMode},
	{"approx_top_k", "x", "k [capacity]", anyType, 0, bindTopK},
	{"histogram", "x", "", texts, orderSensitive, bindHistogram},
	{"entropy", "x", "", anyType, 0, bindEntropy},
	{"mad", "x", "", measures, 0, bindMedianDeviation},
	{"product", "x", "", numbers, 0, bindProduct},
}

var byName = func() map[string]*function {
	index := map[string]*function{}
	for i := range functions {
		for name := range strings.FieldsSeq(functions[i].names) {
			index[name] = &functions[i]
		}
	}
	return index
}()

func (f *function) name() string {
	name, _, _ := strings.Cut(f.names, " ")
	return name
}

// accepts reports whether a call may have the given numbers of arguments and constants.
func (f *function) accepts(args, parameters int) bool {
	fits := func(n int, names string) bool {
		most := len(strings.Fields(names))
		return most-strings.Count(names, "[") <= n && n <= most
	}
	return fits(args, f.args) && fits(parameters, f.parameters)
}

// Names returns the names and aliases of all aggregates, sorted.
func Names() []string { return slices.Sorted(maps.Keys(byName)) }

// Canonical resolves the aliases of aggregates. ok is false for any other name.
func Canonical(name string) (canonical string, ok bool) {
	if f := byName[name]; f != nil {
		return f.name(), true
	}
	return "", false
}

// OrderSensitive reports whether the result of an aggregate can depend on the order of its rows.
func OrderSensitive(name string) bool {
	f := byName[name]
	return f != nil && f.traits&orderSensitive != 0
}

// Arity returns the number of arguments that precede the constants of an aggregate, which must exist.
func Arity(name string) int { return len(strings.Fields(byName[name].args)) }

// Signature returns a text such as "min(x, [n])" for an aggregate, which must exist.
func Signature(name string) string {
	f := byName[name]
	return name + "(" + strings.Join(strings.Fields(f.args+" "+f.parameters), ", ") + ")"
}

// A class is a set of types.
type class struct {
	name string
	has  func(types.Scalar) bool
}

var (
	anyType    = class{"values", func(types.Scalar) bool { return true }}
	conditions = class{"conditions", func(s types.Scalar) bool { return s == types.Bool }}
	texts      = class{"text", func(s types.Scalar) bool { return s == types.String }}
	integers   = class{"integers", types.Scalar.Integer}
	numbers    = class{"numbers", isNumber}
	addends    = class{"numbers", func(s types.Scalar) bool { return isNumber(s) || s == types.Bool || s == types.Interval }}
	measures   = class{"numbers", func(s types.Scalar) bool { return isNumber(s) || isTime(s) }}
)

func isNumber(s types.Scalar) bool { return s.Numeric() || s == types.Decimal }

// isTime leaves out WIDE_DATETIME, whose infinities cannot be averaged.
func isTime(s types.Scalar) bool {
	return s == types.Datetime || s.Temporal() && s != types.WideDatetime
}
