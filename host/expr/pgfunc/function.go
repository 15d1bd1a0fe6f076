// SPDX-License-Identifier: Apache-2.0

// Package pgfunc implements the functions and text formats in which PostgreSQL differs from DuckDB.
//
// Each function returns PostgreSQL's result or an error. It rejects input that PostgreSQL accepts,
// such as a date in an unusual spelling, rather than guess. Errors never quote a value.
package pgfunc

import (
	"errors"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// An Error is the reason why a row has no value. All errors of this package have this type.
type Error struct{ *builtin.Defect }

func (e Error) Error() string { return e.Text }

func invalid(text string) error    { return Error{&builtin.Defect{Text: text}} }
func unparsable(text string) error { return Error{&builtin.Defect{Text: text, Unparsable: true}} }

var (
	// errNull makes the result null without failing the row.
	errNull    error = Error{builtin.Null}
	errRange   error = Error{builtin.OutOfRange}
	errTooLong error = Error{builtin.TooLong}
)

// A Call is the state of a function while it computes the rows of one batch.
type Call struct {
	*builtin.Row
	// Args has the arguments in the current row. An integer is in Ints instead, at the same index.
	Args []string
	Ints []int64

	// searcher has the regular expression of the previous row, and template its templateText.
	searcher     *searcher
	template     []templatePart
	templateText string
	// These also belong to the previous row, or are nil.
	numberTemplate *numberTemplate
	path           *compiledPath
}

// A Function is a kernel of compiled SQL, which is not called for rows with a null argument.
// Stored plans contain its name, so its meaning must not change.
type Function struct {
	Signature string
	// Text computes a string, and List a list in which nil is null. Exactly one of them is set.
	// If Text also writes to Call.Row, its result is appended to that.
	Text func(*Call) (string, error)
	List func(*Call) ([]*string, error)
}

// Functions lists the kernels that take strings and integers. Numerics, times and arrays are passed
// as their text, so that one kernel serves all precisions and element types.
var Functions = []Function{
	{Signature: "sql_pg_input(s STRING, type STRING, zone STRING) STRING", Text: input},
	{Signature: "sql_pg_output(s STRING, format STRING, zone STRING) STRING", Text: output},
	{Signature: "sql_pg_varchar(s STRING, length I64) STRING", Text: fitVarchar},
	{Signature: "sql_pg_array_element(s STRING) STRING", Text: quoteArrayElement},
	{Signature: "sql_pg_array_input(s STRING) LIST<STRING>", List: arrayInput},
	{Signature: "sql_pg_exact(x STRING, scale I64) STRING", Text: exactNumeric},
	{Signature: "sql_pg_nonzero(x STRING, scale I64) STRING", Text: nonzeroNumeric},
	{Signature: "sql_pg_noise(x STRING, scale I64) STRING", Text: noisyNumeric},
	{Signature: "sql_pg_fit(x STRING, scale I64) STRING", Text: fittingNumeric},
	{Signature: "sql_pg_shorten(x STRING, scale I64) STRING", Text: shortenNumeric},
	{Signature: "sql_pg_sum(x STRING, y STRING) STRING", Text: sum},
	{Signature: "sql_pg_product(x STRING, y STRING) STRING", Text: product},
	{Signature: "sql_pg_quotient(x STRING, y STRING, scale I64) STRING", Text: quotient},
	{Signature: "sql_pg_variance(x STRING, y STRING, scale I64) STRING", Text: varianceQuotient},
	{Signature: "sql_pg_root(x STRING) STRING", Text: squareRoot},
	{Signature: "sql_pg_numeric(x STRING, y STRING, function STRING) STRING", Text: numericFunction},
	{Signature: "sql_pg_fixed(x STRING, scale I64) STRING", Text: fixedFloat},
	{Signature: "sql_pg_move_sign(s STRING, template STRING) STRING", Text: moveSign},
	{Signature: "sql_pg_zone(name STRING) STRING", Text: zoneName},
	{Signature: "sql_pg_to_timestamp(s STRING, format STRING) STRING", Text: toTimestamp},
	{Signature: "sql_pg_time_to_char(t STRING, template STRING, zone STRING) STRING OPTIONAL", Text: timeToChar},
	{Signature: "sql_pg_interval_to_char(v STRING, template STRING) STRING OPTIONAL", Text: intervalToChar},
	{Signature: "sql_pg_justify(v STRING, unit STRING) STRING", Text: justify},
	{Signature: "sql_pg_substr(s STRING, start I64, length I64) STRING", Text: substring},
	{Signature: "sql_pg_split_part(s STRING, delimiter STRING, n I64) STRING", Text: splitPart},
	{Signature: "sql_pg_split(s STRING, delimiter STRING) LIST<STRING>", List: split},
	{Signature: "sql_pg_upper(s STRING) STRING", Text: upper},
	{Signature: "sql_pg_initcap(s STRING) STRING", Text: initcap},
	{Signature: "sql_pg_reverse(s STRING) STRING", Text: reverse},
	{Signature: "sql_pg_quote_literal(s STRING) STRING", Text: quoteLiteral},
	{Signature: "sql_pg_format(format STRING, values STRING) STRING", Text: format},
	{Signature: "sql_pg_quote_ident(s STRING) STRING", Text: quoteIdentifier},
	{Signature: "sql_pg_digest(hex STRING, bits STRING) STRING", Text: digest},
	{Signature: "sql_pg_escape(hex STRING) STRING", Text: escapeBytes},
	{Signature: "sql_pg_backslashes(pattern STRING, escape STRING) STRING", Text: withBackslashes},
	{Signature: "sql_pg_similar(pattern STRING) STRING", Text: similarPattern},
	{Signature: "sql_pg_regexp(pattern STRING, flags STRING) STRING", Text: regexpSyntax},
	{Signature: "sql_pg_regexp_match(s STRING, pattern STRING, flags STRING) LIST<STRING> OPTIONAL", List: regexpMatch},
	{Signature: "sql_pg_regexp_split(s STRING, pattern STRING, flags STRING) LIST<STRING>", List: regexpSplit},
	{Signature: "sql_pg_regexp_replace(s STRING, pattern STRING, to STRING, flags STRING) STRING", Text: regexpReplace},
	{Signature: "sql_pg_regexp_matches(s STRING, pattern STRING, flags STRING) LIST<STRING>", List: regexpMatches},
	{Signature: "sql_pg_regexp_count(s STRING, pattern STRING, start I64, flags STRING) STRING", Text: regexpCount},
	{
		Signature: "sql_pg_regexp_substr(s STRING, pattern STRING, start I64, n I64, flags STRING, part I64) STRING OPTIONAL",
		Text:      regexpSubstring,
	},
	{
		Signature: "sql_pg_regexp_instr(s STRING, pattern STRING, start I64, n I64, side I64, flags STRING, part I64) STRING",
		Text:      regexpPosition,
	},
	{
		Signature: "sql_pg_regexp_replace_nth(s STRING, pattern STRING, to STRING, start I64, n I64, flags STRING) STRING",
		Text:      regexpReplaceNth,
	},
	{Signature: "sql_pg_json_object(keys STRING, values STRING) STRING", Text: jsonObjectOf},
	{Signature: "sql_pg_json_strip_nulls(doc STRING) STRING", Text: onJSON(jsonStripNulls)},
	{Signature: "sql_pg_jsonb_pretty(doc STRING) STRING", Text: onJSON(jsonbPretty)},
	{Signature: "sql_pg_json_member(doc STRING, key STRING) STRING OPTIONAL", Text: onJSON(jsonMember)},
	{Signature: "sql_pg_json_element(doc STRING, index I64, type STRING) STRING OPTIONAL", Text: onJSON(jsonElement)},
	{Signature: "sql_pg_json_path(doc STRING, path STRING) STRING OPTIONAL", Text: onJSON(jsonPath)},
	{Signature: "sql_pg_json_text(doc STRING) STRING OPTIONAL", Text: onJSON(jsonText)},
	{Signature: "sql_pg_json_typeof(doc STRING) STRING", Text: onJSON(jsonTypeOf)},
	{Signature: "sql_pg_json_values(doc STRING, kind STRING) LIST<STRING>", List: onJSON(jsonValues)},
	{Signature: "sql_pg_json_keys(doc STRING) LIST<STRING>", List: onJSON(jsonKeys)},
	{Signature: "sql_pg_jsonb_names(doc STRING) LIST<STRING>", List: onJSON(jsonbNames)},
	{Signature: "sql_pg_jsonb_key(doc STRING) STRING", Text: onJSON(jsonbSortKey)},
	{Signature: "sql_pg_jsonb_contains(doc STRING, part STRING) STRING", Text: onJSON(jsonbContains)},
	{Signature: "sql_pg_jsonb_concat(doc STRING, other STRING) STRING", Text: onJSON(jsonbConcat)},
	{Signature: "sql_pg_jsonb_delete(doc STRING, keys STRING) STRING", Text: onJSON(jsonbDelete)},
	{Signature: "sql_pg_jsonb_strip_nulls(doc STRING) STRING", Text: onJSON(jsonbStripNulls)},
	{Signature: "sql_pg_jsonb_edit(doc STRING, path STRING, value STRING, mode STRING) STRING", Text: onJSON(jsonbEdit)},
	{Signature: "sql_pg_record_field(doc STRING, key STRING, category STRING) STRING OPTIONAL", Text: onJSON(recordField)},
	{Signature: "sql_pg_json_pairs(doc STRING) STRING", Text: onJSON(jsonPairs)},
	{Signature: "sql_pg_path_exists" + pathParameters + " STRING OPTIONAL", Text: onJSON(pathExists)},
	{Signature: "sql_pg_path_match" + pathParameters + " STRING OPTIONAL", Text: onJSON(pathMatch)},
	{Signature: "sql_pg_path_query" + pathParameters + " LIST<STRING>", List: onJSON(pathQuery)},
	{Signature: "sql_pg_path_query_array" + pathParameters + " STRING", Text: onJSON(pathQueryArray)},
	{Signature: "sql_pg_number_to_char(x STRING, template STRING, type STRING) STRING", Text: numberToChar},
	{Signature: "sql_pg_to_number(s STRING, template STRING) STRING OPTIONAL", Text: toNumber},
	{Signature: "sql_pg_zone_at(name STRING, t STRING, type STRING) STRING", Text: zoneAt},
	{Signature: "sql_pg_checked_zone(name STRING) STRING", Text: checkedZone},
	{Signature: "sql_pg_trim_bytes(hex STRING, unwanted STRING, sides STRING) STRING", Text: trimBytes},
	{Signature: "sql_pg_get_bits(hex STRING, position I64, unit STRING) STRING", Text: getBits},
	{Signature: "sql_pg_set_bits(hex STRING, position I64, value I64, unit STRING) STRING", Text: setBits},
	{Signature: "sql_pg_count_bits(hex STRING) STRING", Text: countBits},
	{Signature: "sql_pg_float_bytes(x STRING, type STRING) STRING", Text: floatBytes},
}

const pathParameters = "(doc STRING, path STRING, variables STRING, silent STRING)"

func listOf(texts []string) []*string {
	list := make([]*string, len(texts))
	for i := range texts {
		list[i] = &texts[i]
	}
	return list
}

// Run computes one row, and stores its result or defect in c.Row.
func (f Function) Run(c *Call) {
	var text string
	var list []*string
	var err error
	if f.Text != nil {
		text, err = f.Text(c)
	} else {
		list, err = f.List(c)
	}
	if failure, failed := errors.AsType[Error](err); failed {
		c.Defect = failure.Defect
		return
	}
	c.Write([]byte(text))
	for _, element := range list {
		if element == nil {
			c.Ends = append(c.Ends, builtin.NullItem)
		} else {
			c.Item([]byte(*element))
		}
	}
}
