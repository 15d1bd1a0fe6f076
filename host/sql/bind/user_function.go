// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// protectedFunctions are the built-in functions, besides those of NSPL, that take precedence over a user
// function of the same name. The list must never grow: a new built-in function would then change the meaning
// of existing queries.
var protectedFunctions = strings.Fields(`
	any_value approx_count_distinct approx_quantile approx_top_k arg_max arg_min argmax argmin array_concat
	array_contains array_extract array_has array_join array_length array_slice array_to_string avg bool_and bool_or
	btrim cardinality char_length character_length chr clamp coalesce concat concat_ws convert_tz corr count
	count_if countif covar_pop covar_samp current_date current_timestamp date date_add date_diff date_format
	date_part date_sub date_trunc dateadd datediff datepart datesub datetrunc day dayname dayofmonth dayofweek
	dayofyear dow doy element_at epoch epoch_ms epoch_ns epoch_us every first first_value from_unixtime
	gen_random_uuid greatest hex hour if ifnull iif ilike_escape instr isfinite isinf isnan isodow isoyear
	json_exists json_extract json_extract_string json_query json_value last last_day last_value lcase least len
	length like_escape list_avg list_concat list_contains list_element list_extract list_has list_max list_min
	list_slice list_sum list_value localtimestamp locate log10 ltrim make_date make_timestamp map_contains max
	max_by mean microsecond millisecond min min_by minute mod month monthname now nullif nvl ord
	percentile_linear_histogram pi position prefix proctime quarter rand random read_header read_headers regexp
	regexp_extract regexp_full_match regexp_matches regexp_replace replace round rtrim second sha256 sign
	split_index split_part stddev stddev_pop stddev_samp str_split strftime string_split string_to_array strlen
	strptime struct_extract substr substring suffix sum time_bucket timestampadd timestampdiff timezone to_date
	to_days to_hex to_hours to_microseconds to_milliseconds to_minutes to_months to_nanoseconds to_quarters
	to_seconds to_timestamp to_timestamp_ltz to_weeks to_years today trim trunc truncate try_strptime ucase unicode
	unix_timestamp unnest uuid var_pop var_samp variance week weekday weekofyear xor year yearweek`)

// callsUserFunction reports whether a call without the prefix udf:: means a function of the user.
func (b *Binder) callsUserFunction(e *ast.SQLExpr) bool {
	if e.Callee.Text == "" || b.find(ident.KindUDF, e.Text) == nil {
		return false
	}
	_, inNSPL := expr.Canonical(e.Text)
	return !inNSPL && !slices.Contains(protectedFunctions, e.Text)
}
