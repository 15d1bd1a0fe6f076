// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// findUserFunction returns the definition of a user's function, or nil.
func (b *Builder) findUserFunction(name string) *ast.CreateUDF {
	if b.env.Catalog == nil {
		return nil
	}
	ref := ident.Ref{Kind: ident.KindUDF, Name: ident.Name(strings.ToLower(strings.TrimPrefix(name, ast.UDFPrefix)))}
	def, _ := b.env.Catalog.Find(ref).(*ast.CreateUDF)
	return def
}

func (b *Builder) userFunction(def *ast.CreateUDF, args []*plan.Expr) *plan.Expr {
	for i, p := range def.Args[:min(len(args), len(def.Args))] {
		args[i] = b.Coerce(args[i], p.Type)
	}
	return b.Call(ast.UDFPrefix+string(def.DefName()), args...)
}

// precedesUserFunction reports whether a built-in function hides a user's function of the same name. Only
// those of NSPL and originalFunctions do, so that a new function changes the meaning of no query.
func precedesUserFunction(name string) bool {
	_, inNSPL := expr.Canonical(name)
	return inNSPL || slices.Contains(originalFunctions, name)
}

// originalFunctions has the names with which SQL was first released. It must not grow.
var originalFunctions = strings.Fields(`
	array_concat array_contains array_extract array_has array_join array_length array_slice array_to_string
	cardinality character_length chr convert_tz current_date current_timestamp date date_format date_sub dateadd
	datediff datepart datesub datetrunc day dayname dayofmonth dayofweek dayofyear dow doy element_at epoch epoch_ms
	epoch_ns epoch_us from_unixtime gen_random_uuid hex hour if ifnull iif ilike_escape instr isfinite isinf isnan
	isodow isoyear json_exists json_extract json_extract_string json_value last_day lcase len like_escape list_avg
	list_concat list_contains list_element list_extract list_has list_max list_min list_slice list_sum list_value
	localtimestamp locate log10 make_date make_timestamp map_contains microsecond millisecond minute mod month
	monthname nvl ord pi position prefix proctime quarter rand random regexp regexp_full_match regexp_matches second
	split_index str_split strftime string_split string_to_array strlen strptime struct_extract suffix time_bucket
	timestampadd timestampdiff timezone to_date to_days to_hours to_microseconds to_milliseconds to_minutes
	to_months to_nanoseconds to_quarters to_seconds to_timestamp to_timestamp_ltz to_weeks to_years today truncate
	try_strptime ucase unicode unix_timestamp uuid week weekday weekofyear xor year yearweek`)
