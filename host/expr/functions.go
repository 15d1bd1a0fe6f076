// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// row declares a builtin: its signature (package signature), the kernel that runs its Go function (kernels.go), a sentence for the manual, and
// a condition that must be TRUE. Checks, messages, random tests and docs/functions.md (`make generate`) follow from it.
type row struct {
	signature        string
	kernel           kernel
	summary, example string
}

// table holds all builtins. Of the forms of one name the shorter stands first.
var table = []struct {
	title string
	rows  []row
}{
	{"Nulls and extrema", []row{
		{"coalesce(a ANY, ...) LIKE a OPTIONAL IF ALL", newCoalesce, "the first argument that is not null", "coalesce(TRY_CAST('dry' AS I64), 7) = 7"},
		{"is_null(x ANY) BOOL REQUIRED", newIsNull, "whether x is null", "is_null(TRY_CAST('dry' AS I64))"},
		{"nullif(a SCALAR, b LIKE a) LIKE a OPTIONAL", newNullif, "null where a = b, else a, also where b is null", "is_null(nullif('n/a', 'n/a'))"},
		{"greatest(a SCALAR, ...) LIKE a OPTIONAL IF ALL", extreme(false), "the largest; nulls are skipped, NaN is above all", "greatest(3, 9, 4) = 9"},
		{"least(a SCALAR, ...) LIKE a OPTIONAL IF ALL", extreme(true), "the smallest; nulls are skipped", "least('rain', 'fog') = 'fog'"},
	}},
	{"Context", []row{
		{"leak_sensitive(x ANY) LIKE x NOT SENSITIVE", unchanged, "x, fit for a field that is not SENSITIVE", "leak_sensitive('pin') = 'pin'"},
		{"now() DATETIME VOLATILE", newNow, "domain time, read once for each unit of work", "now() = now()"},
		{"uuid_v7() STRING VOLATILE", newUUID, "a UUID for each row that begins with the milliseconds of now(); `overflow` before 1970", "substr(uuid_v7(), 15, 1) = '7'"},
	}},
	{"Text", []row{
		{"lower(s STRING) STRING", bytewise(builtin.LowerASCII, builtin.Lower), "lower case by Unicode, without a locale", "lower('ÉTÉ') = 'été'"},
		{"upper(s STRING) STRING", bytewise(builtin.UpperASCII, builtin.Upper), "upper case, likewise", "upper('straße') = 'STRASSE'"},
		{"trim(s STRING) STRING", map1(builtin.Trim), "s without Unicode white space at its ends", "trim('  fog ') = 'fog'"},
		{"length(s STRING) I64", measure(builtin.Lengths), "the number of characters", "length('été') = 3"},
		{"substr|substring(s STRING, from INTEGER) STRING", map2(builtin.From), "s from a position on; one below 1 counts as 1", "substr('weather', 4) = 'ther'"},
		{"substr|substring(s STRING, from INTEGER, n INTEGER) STRING", map3(builtin.Substr), "at most n characters of that", "substr('weather', 2, 3) = 'eat'"},
		{"concat(s STRING, ...) STRING", newConcat, "the texts one after the other; a null adds nothing", "concat('rain', 'bow') = 'rainbow'"},
	}},
	{"Search and patterns", []row{
		{"contains(s STRING, t STRING) BOOL", search(builtin.Contains), "whether t occurs in s, byte for byte", "contains('weather', 'eat')"},
		{"starts_with(s STRING, t STRING) BOOL", search(builtin.StartsWith), "whether s begins with t", "starts_with('weather', 'we')"},
		{"ends_with(s STRING, t STRING) BOOL", search(builtin.EndsWith), "whether s ends with t", "ends_with('weather', 'her')"},
	}},
	{"Numbers", []row{
		{"abs(x NUMBER) LIKE x", newAbs, "x without its sign; `overflow` for the smallest value of a signed integer type", "abs(-5) = 5"},
		{"floor(x NUMBER) LIKE x", either(unchanged, floats(math.Floor)), "rounded down", "floor(-1.5) = -2.0"},
		{"round(x NUMBER) LIKE x", either(unchanged, floats(math.Round)), "the nearest whole number, halves away from zero", "round(2.5) = 3.0"},
		{"round(x NUMBER, places INTEGER) LIKE x", either(try2(builtin.RoundInteger), try2(builtin.RoundFloat)), "the stored binary value rounded to decimal places; -2 gives hundreds", "round(2.675, 2) = 2.67"},
	}},
}
