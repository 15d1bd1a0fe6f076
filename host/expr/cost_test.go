// SPDX-License-Identifier: Apache-2.0

package expr_test

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/expr"
)

func TestIsCostly(t *testing.T) {
	for source, want := range map[string]bool{
		"lower(input.s)":                        false,
		"lpad(input.s, 10, '0')":                false,
		"repeat(input.s, 100000)":               true,
		"length(repeat(input.s, input.n)) > 1":  true,
		"1 + sql_levenshtein(input.s, input.t)": true,
		"sql_range(0, 10, 1, true)":             false,
		"sql_range(0, input.n, 1, true)":        true,
		"sql_range(input.n, 10, 1, true)":       true,
		"lpad(input.s, input.n, '0')":           true,
		"rpad(input.s, input.n, '0')":           true,

		"repeat(input.s, 4)":                      false,
		"repeat(input.s, 5)":                      true,
		"repeat('-', 80)":                         false,
		"repeat('-', input.n)":                    true,
		"repeat(upper(repeat(input.s, 3)), 3)":    true,
		"sql_replace(input.s, '&amp;', '&#x26;')": false,
		"sql_replace(input.s, 'a', input.t)":      true,

		"sql_replace(sql_replace(input.s, 'a', 'aaa'), 'a', 'aaa')": true,

		"concat(input.s, '" + strings.Repeat("a", 2000) + "')": true,

		"sql_regexp_matches(input.s, 'a+')":      true,
		"sql_pg_regexp_match(input.s, 'a+', '')": true,
		"sql_regexp_escape(input.s)":             false,

		"sql_damerau_levenshtein(input.s, input.t)":     true,
		"sql_jaro_similarity(input.s, input.t)":         true,
		"sql_jaro_winkler_similarity(input.s, input.t)": true,

		"sql_list_filter(input.a, sql_lambda(sql_parameter(1), sql_parameter(1) > input.n))":                   false,
		"sql_list_filter(input.a, sql_lambda(sql_parameter(1), sql_list_contains(input.b, sql_parameter(1))))": true,
	} {
		if got := expr.IsCostly(mustParse(t, source)); got != want {
			t.Errorf("IsCostly(%s) = %t, want %t", source, got, want)
		}
	}
}
