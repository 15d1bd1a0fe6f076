// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A function is one form of an SQL function that NSPL lacks or defines differently.
type function struct {
	// names are separated by spaces.
	names string
	// parameters has a letter for each argument: s VARCHAR, i BIGINT, f DOUBLE, t TIMESTAMP, u a literal
	// unit of time, and * anything. A final + repeats the last.
	parameters string
	build      buildFunc
}

type buildFunc func(c *compiler, args []*value) *value

func template(text string) buildFunc {
	return func(c *compiler, args []*value) *value { return c.apply(text, args...) }
}

func asOperator(op string) buildFunc {
	return func(c *compiler, args []*value) *value { return c.operator(op, args) }
}

// selecting builds a call that returns one of its arguments.
func selecting(name string) buildFunc {
	return func(c *compiler, args []*value) *value { return oneOf(c.call(name, c.unify(args...)...), args...) }
}

var functions = []function{
	{"coalesce ifnull nvl", "*+", coalesce},
	{"nullif", "**", nullIf},
	{"greatest", "*+", selecting("greatest")},
	{"least", "*+", selecting("least")},
	{"clamp", "***", selecting("clamp")},
	{"if iif", "***", asOperator("case")},
	{"uuid gen_random_uuid", "", template("uuid_v4()")},
	{"random rand", "", template("(CAST(shift_right(xxh3_64(bytes_from_utf8(uuid_v4())), 11) AS F64) / pow(2, 53))")},

	{"mod", "**", asOperator("%")},
	{"pi", "", template("3.141592653589793")},
	{"log10", "f", template("log(@1)")},
	{"isnan", "f", template("is_nan(@1)")},
	{"isinf", "f", template("is_infinite(@1)")},
	{"isfinite", "f", template("is_finite(@1)")},
	{"sign", "f", template("CAST(sign(@1) AS I64)")},
	{"round", "*i", roundToPlaces},
	{"trunc truncate", "*i", truncateToPlaces},
	{"xor", "ii", template("bitwise_xor(@1, @2)")},

	{"concat", "*+", func(c *compiler, args []*value) *value { return c.call("concat", c.texts(args)...) }},
	{"concat_ws", "s*+", func(c *compiler, args []*value) *value { return c.call("concat_ws", c.texts(args)...) }},
	{"length len char_length character_length array_length cardinality", "*", length},
	{"strlen", "s", template("octet_length(@1)")},
	{"unicode ord", "s", template("CASE WHEN @1 = '' THEN -1 ELSE ascii(@1) END")},
	{"chr", "i", character},
	{"hex to_hex", "i", template("upper(to_hex(@1))")},
	{"lcase", "s", template("lower(@1)")},
	{"ucase", "s", template("upper(@1)")},
	{"instr", "ss", template("strpos(@1, @2)")},
	{"position locate", "ss", template("strpos(@2, @1)")},
	{"prefix", "ss", template("starts_with(@1, @2)")},
	{"suffix", "ss", template("ends_with(@1, @2)")},
	{"substr substring", "si", substring},
	{"substr substring", "sii", substring},
	{"trim btrim", "ss", trimming("^[%s]+|[%[1]s]+$")},
	{"ltrim", "ss", trimming("^[%s]+")},
	{"rtrim", "ss", trimming("[%s]+$")},
	{"replace", "sss", template("replace(@1, @2, CASE WHEN @2 = '' THEN left(@3, 0) ELSE @3 END)")},
	{"split_part", "ssi", splitPart},
	{"split_index", "ssi", template("nth(split(@1, @2), @3)")},
	{"string_split str_split string_to_array", "ss", template("split(@1, @2)")},
	{"like_escape", "sss", likeWithEscape("like")},
	{"ilike_escape", "sss", likeWithEscape("ilike")},
	{"regexp_matches regexp", "ss", template("regexp_like(@1, @2)")},
	{"regexp_matches", "sss", regexpMatches},
	{"regexp_full_match", "ss", template("regexp_like(@1, concat('^(?:', @2, ')$'))")},
	{"regexp_extract", "ss", regexpExtract},
	{"regexp_extract", "ssi", regexpExtract},
	{"regexp_replace", "sss", regexpReplace},
	{"regexp_replace", "ssss", regexpReplace},
	{"sha256", "s", template("hex_encode(sha256(bytes_from_utf8(@1)))")},
	{"json_value json_extract_string", "**", jsonText},
	{"json_extract json_query", "**", jsonExtract},
	{"json_exists", "ss", template("JSON_EXISTS(@1, @2)")},

	{"list_value", "*+", asOperator("list")},
	{"list_extract list_element array_extract element_at struct_extract", "**", asOperator("index")},
	{"list_contains array_contains list_has array_has", "**", listContains},
	{"array_length", "*i", firstDimension},
	{"list_concat array_concat", "**", listConcat},
	{"array_to_string array_join", "*s", listJoin},
	{"list_slice array_slice", "*ii", slice},
	{"map_contains", "*s", template("contains(map_keys(@1), @2)")},
	{"list_sum", "*", template("sum(@1)")},
	{"list_min", "*", template("min(@1)")},
	{"list_max", "*", template("max(@1)")},
	{"list_avg", "*", template("mean(@1)")},

	{"now current_timestamp localtimestamp proctime", "", now},
	{"current_date today", "", func(c *compiler, _ []*value) *value { return c.date(now(c, nil)) }},
	{"date to_date", "*", func(c *compiler, args []*value) *value { return c.date(args[0]) }},
	{"date_part datepart", "u*", func(c *compiler, args []*value) *value { return c.datePart(args[0].text, args[1]) }},
	{"date_trunc datetrunc", "ut", template("date_trunc(@1, @2)")},
	{"date_diff datediff", "utt", dateDiff},
	{"date_sub datesub timestampdiff", "utt", dateSub},
	{"date_add", "t*", asOperator("+")},
	{"timestampadd dateadd", "uit", template("date_add(@1, @2, @3)")},
	{"time_bucket", "*t", timeBucket},
	{"time_bucket", "*t*", alignedTimeBucket},
	{"timezone", "st", func(c *compiler, args []*value) *value { return c.atTimeZone(args[1], args[0]) }},
	{"dayname", "t", template("format_datetime('%A', @1)")},
	{"monthname", "t", template("format_datetime('%B', @1)")},
	{"last_day", "t", func(c *compiler, args []*value) *value {
		return c.date(c.apply("date_add('day', -1, date_add('month', 1, date_trunc('month', @1)))", args...))
	}},
	{"make_date", "iii", makeDate},
	{"make_timestamp", "iiiiif", makeTimestamp},
	{"epoch_ms", "*", epochMilliseconds},
	{"epoch_us", "t", template("to_unix('microsecond', @1)")},
	{"epoch_ns", "t", template("to_unix('nanosecond', @1)")},
	{"make_timestamp", "i", template("from_unix('microsecond', @1)")},
	{"to_timestamp", "*", toTimestamp},
	{"to_timestamp", "ss", parseJava},
	{"to_date", "ss", func(c *compiler, args []*value) *value { return c.date(parseJava(c, args)) }},
	{"to_timestamp_ltz", "i", template("from_unix('millisecond', @1)")},
	{"to_timestamp_ltz", "ii", template("from_unix('nanosecond', @1 * CAST(round(pow(10, 9 - @2)) AS I64))")},
	{"from_unixtime", "f", template("format_datetime('%F %T', from_unix('second', CAST(floor(@1) AS I64)))")},
	{"from_unixtime", "fs", func(c *compiler, args []*value) *value {
		return c.apply("format_datetime(@2, from_unix('second', CAST(floor(@1) AS I64)))", args[0], c.javaFormat(args[1]))
	}},
	{"unix_timestamp", "", func(c *compiler, _ []*value) *value { return c.apply("to_unix('second', @1)", now(c, nil)) }},
	{"unix_timestamp", "ss", func(c *compiler, args []*value) *value {
		return c.apply("to_unix('second', @1)", parseJava(c, args))
	}},
	{"unix_timestamp", "*", func(c *compiler, args []*value) *value {
		return c.apply("to_unix('second', @1)", c.cast(args[0], datetimeType))
	}},
	{"date_format", "ts", func(c *compiler, args []*value) *value {
		return c.call("format_datetime", c.javaFormat(args[1]), args[0])
	}},
	{"convert_tz", "*ss", func(c *compiler, args []*value) *value {
		return c.atTimeZone(c.fromLocal(c.cast(args[0], datetimeType), args[1]), args[2])
	}},
	{"strftime", "**", strftime},
	{"strptime", "ss", strptime("parse_datetime")},
	{"try_strptime", "ss", strptime("try_parse_datetime")},
}

// functionForms finds the rows of functions by name.
var functionForms = func() map[string][]function {
	forms := map[string][]function{}
	for _, f := range functions {
		for name := range strings.FieldsSeq(f.names) {
			forms[name] = append(forms[name], f)
		}
	}
	for part := range partNames {
		forms[part] = []function{{part, "*", func(c *compiler, args []*value) *value { return c.datePart(part, args[0]) }}}
	}
	for unit := range intervalUnits {
		name := "to_" + unit + "s"
		forms[name] = []function{{name, "*", func(c *compiler, args []*value) *value { return c.interval(args[0], unit) }}}
	}
	return forms
}()

// missingFunctions maps common functions of other systems to a remedy.
var missingFunctions = map[string]string{
	"format": formatHint, "printf": formatHint,
	"to_char":   "write strftime(ts, '%Y-%m-%d')",
	"age":       "write date_sub('year', start, end), or another unit",
	"try":       "use TRY_CAST, try_strptime, or nullif(divisor, 0)",
	"typeof":    "DESCRIBE 'path' and DESCRIBE VIEW name show the types of columns",
	"parse_url": "use url_host, url_path or url_query_value",
}

const formatHint = "join text with ||, and fix the digits with CAST(x AS DECIMAL(18,2)) or lpad"

// FunctionNames returns the sorted names of the functions and aggregates that a query can call.
func FunctionNames() []string {
	names := append(expr.FunctionNames(), "row_number", "rank", "dense_rank", "lag", "unnest")
	names = slices.AppendSeq(names, maps.Keys(functionForms))
	names = slices.AppendSeq(names, maps.Keys(aggregateNames))
	slices.Sort(names)
	return slices.Compact(names)
}

var parameterTypes = map[byte]types.Type{'s': stringType, 'i': integerType, 'f': doubleType, 't': datetimeType}

// function applies a scalar function of SQL, of NSPL or of the user, in that order of preference.
func (c *compiler) function(name string, args []*value) *value {
	var counts []string
	for _, f := range functionForms[name] {
		letters, variadic := strings.CutSuffix(f.parameters, "+")
		if len(args) < len(letters) || len(args) > len(letters) && !variadic {
			counts = append(counts, strconv.Itoa(len(letters)))
			continue
		}
		for i, arg := range args {
			letter := letters[min(i, len(letters)-1)]
			if letter == 'u' {
				args[i] = c.string(c.unitName(arg))
			} else if letter != '*' {
				args[i] = c.coerce(arg, parameterTypes[letter])
			}
		}
		return f.build(c, args)
	}
	if canonical, ok := expr.Canonical(name); ok {
		return c.builtin(canonical, args)
	}
	if v := c.userFunction(name, args); v != nil {
		return v
	}
	if len(counts) > 0 {
		c.fail(fault.SQLType, fmt.Sprintf("%s cannot be called with %d arguments", name, len(args)),
			"it takes "+strings.Join(counts, " or "))
	}
	c.fail(fault.SQLName, "there is no function `"+name+"`",
		cmp.Or(missingFunctions[name], suggestion(name, FunctionNames()),
			"the manual's page on SQL lists the functions, besides those of `nervix functions`"))
	return nil
}

// builtin calls a function of NSPL, with the arguments converted as its signature requires.
func (c *compiler) builtin(name string, args []*value) *value {
	at := slices.IndexFunc(expr.Functions(), func(f *expr.Function) bool { return f.Name == name && f.Takes(len(args)) })
	if at < 0 {
		return c.call(name, args...) // reports the number of arguments
	}
	f := expr.Functions()[at]
	if len(args) > 1 && f.At(1).LikeFirst {
		args = c.unify(args...)
	}
	for i, arg := range args {
		if arg.isNumber() && f.Result.Scalar == types.F64 {
			args[i] = c.cast(arg, doubleType)
		}
		for _, t := range []types.Type{stringType, datetimeType, doubleType, integerType} {
			if arg.isUntyped() && !f.At(i).Has(args[i].typ) && f.At(i).Has(t) {
				args[i] = c.cast(arg, t)
			}
		}
	}
	return c.call(name, args...)
}

// userFunction calls a user-defined function. It returns nil if there is none of that name.
func (c *compiler) userFunction(name string, args []*value) *value {
	def, ok := c.find(ident.KindUDF, strings.TrimPrefix(name, ast.UDFPrefix)).(*ast.CreateUDF)
	if !ok {
		return nil
	}
	for i, p := range def.Args[:min(len(args), len(def.Args))] {
		args[i] = c.coerce(args[i], p.Type)
	}
	return c.call(ast.UDFPrefix+string(def.DefName()), args...)
}

// literalText returns the content of a string literal.
func (c *compiler) literalText(v *value) string {
	if v.op != opString {
		c.failIn(v, fault.SQLType, "this argument must be a string literal", "write its value in single quotes")
	}
	return v.text
}

func now(c *compiler, _ []*value) *value {
	return c.call("now").with(func(v *value) { v.op = opNow })
}

func coalesce(c *compiler, args []*value) *value {
	if !slices.ContainsFunc(args[1:], func(v *value) bool { return v.fallible && v.typ.IsScalar() }) {
		return selecting("coalesce")(c, args)
	}
	// NSPL's coalesce would evaluate the arguments that are not needed.
	var arms []*value
	for _, v := range args[:len(args)-1] {
		arms = append(arms, c.isNotNull(v), v)
	}
	return c.conditional(append(arms, args[len(args)-1]))
}

func nullIf(c *compiler, args []*value) *value {
	return oneOf(c.cast(c.call("nullif", c.unify(args...)...), args[0].typ), args[0])
}

func length(c *compiler, args []*value) *value {
	if args[0].is(types.Map) {
		return c.apply("count(map_keys(@1))", args...)
	}
	if args[0].typ.IsList() {
		return c.call("count", args...)
	}
	return c.builtin("length", args)
}

func roundToPlaces(c *compiler, args []*value) *value {
	x, places := args[0], args[1]
	if !x.typ.Scalar.Float() || !isPositiveLiteral(places) || places.integer > 15 {
		return c.call("round", c.widen(x), places)
	}
	// DuckDB rounds the scaled number, and NSPL the stored one. They differ for 2.675.
	factor := c.integer(int64(math.Pow10(int(places.integer))))
	return c.cast(c.apply("(round(@1 * @2) / @2)", c.cast(x, doubleType), factor), x.typ)
}

// truncateToPlaces is trunc(x, places).
func truncateToPlaces(c *compiler, args []*value) *value {
	x, places := args[0], args[1]
	if places.op != opInteger || places.integer < 0 || places.integer > 15 {
		c.failIn(places, fault.SQLType, "the number of places must be a constant from 0 to 15", "write trunc(x, 2), for example")
	}
	if x.typ.Scalar.Float() {
		factor := c.integer(int64(math.Pow10(int(places.integer))))
		return c.apply("(trunc(@1 * @2) / @2)", c.cast(x, doubleType), factor)
	}
	unit := c.number(strconv.FormatFloat(math.Pow10(-int(places.integer)), 'f', -1, 64))
	return c.cast(c.arithmetic("-", x, c.arithmetic("%", x, unit)), x.typ)
}

func epochMilliseconds(c *compiler, args []*value) *value {
	x := args[0]
	switch {
	case x.unit == nanoseconds:
		return c.arithmetic("//", c.intervalCount(x), c.integer(1e6))
	case x.isNumber():
		return c.apply("from_unix('millisecond', @1)", x)
	}
	return c.apply("to_unix('millisecond', @1)", c.coerce(x, datetimeType))
}

func toTimestamp(c *compiler, args []*value) *value {
	if !args[0].isNumber() {
		return c.cast(args[0], datetimeType)
	}
	return c.apply("from_unix('microsecond', @1)", c.cast(c.arithmetic("*", args[0], c.integer(1e6)), integerType))
}
