// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
)

// overRows returns the outcomes of an expression in which c0 is 0, 2 and null.
func overRows(t *testing.T, expression string) []outcome {
	return evaluate(t, probe{
		Expression: expression, Domains: [][]string{{"0", "2", "NULL::BIGINT"}}, Rows: [][]int{{0}, {1}, {2}},
	})
}

// TestFailingRows covers what the comparison cannot, because it accepts any outcome where DuckDB fails.
func TestFailingRows(t *testing.T) {
	for expression, want := range map[string]string{
		"6 // c0":                 "fails 3 null",
		"6.0 // c0":               "fails 3.0 null",
		"6 % c0":                  "fails 0 null",
		"c0 != 0 AND 6 // c0 = 3": "false true null",
		"c0 = 0 OR 6 // c0 = 4":   "true false null",
		"c0 = 0 AND 6 // c0 = 3":  "fails false null",
		"c0 < 2 AND c0 * 9223372036854775807 = 0":                "true false null",
		"coalesce(c0, 1 // 0)":                                   "0 2 fails",
		"6 // c0 + try(6 // c0)":                                 "fails 6 null",
		"try(6 // c0) + 6 // c0":                                 "fails 6 null",
		"(1 / c0)::BIGINT":                                       "fails 0 null",
		"(c0 * 100)::TINYINT":                                    "0 fails null",
		"(c0 || 'x')::UUID":                                      "fails fails null",
		"chr(c0 * 100 - 135)":                                    "fails A null",
		"factorial(c0 * 17)":                                     "1 fails null",
		"if(c0 = 0, error('zero'), 'ok')":                        "fails ok ok",
		"levenshtein(repeat('a', c0 * 2049), repeat('b', 4096))": "4096 fails null",
		"list_bool_or([random() BETWEEN 0.6 AND 0.4 FOR i IN range(200 + c0)])": "false false null",
	} {
		var got []string
		for _, o := range overRows(t, expression) {
			switch {
			case o.rejection != "":
				got = append(got, o.Error)
			case o.Error != "":
				got = append(got, "fails")
			default:
				got = append(got, *cmp.Or(o.Text, new("null")))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s gives %v, want %s", expression, got, want)
		}
	}
}

func TestRejections(t *testing.T) {
	for expression, want := range map[string]string{
		"ucase(c0)":                     "sql.type: ucase cannot be called with (BIGINT)",
		"substr('a')":                   "sql.type: substr cannot be called with 1 argument",
		"c0 LIKE 'a'":                   "sql.type: `LIKE` cannot be called with (BIGINT, VARCHAR)",
		"c0 + 'a'":                      "sql.type: `+` needs numbers, not VARCHAR",
		"c0 = 'a'":                      "sql.type: the string is not a valid BIGINT",
		"c0 < split('a', ',')":          "sql.type: BIGINT and VARCHAR[] have no common type",
		"url_host(c0)":                  "sql.type: url_host needs VARCHAR, not BIGINT",
		"printf('%d %d', c0)":           "sql.type: printf: the format has a placeholder without an argument",
		"to_char(c0, 'RN')":             "sql.type: to_char: the format must have",
		"regexp_matches('a', '(?=a)')":  "sql.type: invalid regular expression",
		"regexp_matches('a', 'a', 'g')": "sql.type: unknown option of regexp_matches",
		"sql_lower('a')":                "sql.name: there is no function `sql_lower`",
		"typeof(c0 + 1)":                "sql.unsupported: typeof of this BIGINT",
	} {
		o := overRows(t, expression)[0]
		if got := fmt.Sprintf("%s: %s", o.rejection, o.Error); !strings.HasPrefix(got, want) {
			t.Errorf("%s gives %q, want %q", expression, got, want)
		}
	}
}

// TestDeepNesting would not end, or would exceed a limit, if an operation copied its operand at each level.
func TestDeepNesting(t *testing.T) {
	for _, form := range []string{
		"substr(#::VARCHAR, c0 - 1, c0)::BIGINT", "coalesce(#, 4 // c0)", "nullif(#::DOUBLE, c0 / 3)::BIGINT",
		"if(# > 0 AND 4 // c0 = 2, 2, 0)", "if(# BETWEEN 1 AND c0, 2, 0)", "if(# IN (c0, -c0), 2, 0)",
		"CASE # WHEN 1 THEN 0 WHEN c0 THEN 2 END",
	} {
		expression := "c0"
		for range 24 {
			expression = strings.Replace(form, "#", expression, 1)
		}
		if got := overRows(t, expression)[1]; got.Text == nil || *got.Text != "2" {
			t.Errorf("%s gives %v", form, got)
		}
	}
}

// TestReleasedForms covers what DuckDB rejects, but existing queries may contain.
func TestReleasedForms(t *testing.T) {
	for _, condition := range []string{
		"' on '::BOOLEAN", "octet_length('é'::BLOB) = 2", "lpad('a', 3, '') = 'a'", "abs('-1.5') = 1.5", "floor('1.5') = 1",
		"round_even(2.5e0) = 2", "regexp_extract('ab', 'a(b)', '1') = 'b'", `regexp_replace('a', 'a', '\q\1') = '\q'`,
		"cardinality('abc') = 3", "array_length('abc') = 3", "xor('1', 3) = 2", "bit_count('3') = 2", "nvl(NULL, NULL, 1) = 1",
		"uuid() != ''", "is_null(NULL)", "initcap('a b') = 'A B'", "contains_any('rain', ['ai', 'x'])", "shift_right(-8, 70) = -1",
		"is_finite(1e0)", "bitwise_xor(1::TINYINT, 3) = 2", "nth([4, 5], 1) = 5", "dot([1, 2], [3, 4]) = 11", "not_null(1) = 1",
		"hex_encode(base64_decode('AP8=')) = '00ff'", "to_unix('second', '1970-01-02') = 86400", "regexp_like('a', 'A|a')",
		"to_unix('second', DATE '1970-01-02') = 86400", "not_null(DATE '1970-01-02') = '1970-01-02'", "clamp(2.5, 0, 1) = 1",
	} {
		if got := overRows(t, condition)[0]; got.Text == nil || *got.Text != "true" {
			t.Errorf("%s is %v", condition, got)
		}
	}
}
