// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// row declares a builtin: its signature (package signature), the kernel that runs its Go function (kernels.go), a sentence for the manual, and
// a condition that must be TRUE. Checks, messages, random tests and docs/reference/functions.md (`make generate`) follow from it.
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
		{"clamp(x ORDERED, low LIKE x, high LIKE x) LIKE x", newClamp, "x held between the bounds; `invalid_argument` if low > high or a bound is NaN", "clamp(120, 0, 100) = 100"},
	}},
	{"Context", []row{
		{"leak_sensitive(x ANY) LIKE x NOT SENSITIVE", unchanged, "x, fit for a field that is not SENSITIVE", "leak_sensitive('pin') = 'pin'"},
		{"now() DATETIME VOLATILE", newNow, "domain time, read once for each unit of work", "now() = now()"},
		{"uuid_v4() STRING VOLATILE", newUUID(4), "a random UUID for each row", "substr(uuid_v4(), 15, 1) = '4'"},
		{"uuid_v7() STRING VOLATILE", newUUID(7), "a UUID for each row that begins with the milliseconds of now(); `overflow` before 1970", "substr(uuid_v7(), 15, 1) = '7'"},
	}},
	{"Text", []row{
		{"lower(s STRING) STRING", bytewise(builtin.LowerASCII, builtin.Lower), "lower case by Unicode, without a locale", "lower('ÉTÉ') = 'été'"},
		{"upper(s STRING) STRING", bytewise(builtin.UpperASCII, builtin.Upper), "upper case by Unicode, without a locale", "upper('straße') = 'STRASSE'"},
		{"initcap(s STRING) STRING", write1(builtin.Initcap), "each run of letters and digits begins in upper case and goes on in lower", "initcap('north-EAST wind') = 'North-East Wind'"},
		{"trim|btrim(s STRING) STRING", map1(builtin.Trim), "s without Unicode white space at its ends", "trim('  fog ') = 'fog'"},
		{"ltrim(s STRING) STRING", map1(builtin.TrimLeft), "s without white space in front", "ltrim(' fog ') = 'fog '"},
		{"rtrim(s STRING) STRING", map1(builtin.TrimRight), "s without white space behind", "rtrim(' fog ') = ' fog'"},
		{"reverse(s STRING) STRING", write1(builtin.Reverse), "the characters from the last to the first", "reverse('flow') = 'wolf'"},
		{"normalize_nfc(s STRING) STRING", write1(builtin.Normalize), "the canonical composition of Unicode; U+034F is put in after 30 accents on one letter", "length(normalize_nfc('e\u0301')) = 1"},
		{"length|char_length(s STRING) I64", measure(builtin.Lengths), "the number of characters", "length('été') = 3"},
		{"octet_length(s STRING) I64", map1(func(s []byte) int64 { return int64(len(s)) }), "the number of bytes in UTF-8", "octet_length('été') = 5"},
		{"bit_length(s STRING) I64", map1(func(s []byte) int64 { return 8 * int64(len(s)) }), "the number of bits in UTF-8", "bit_length('été') = 40"},
		{"ascii(s STRING) I64", map1(builtin.CodePoint), "the code point of the first character, 0 without one", "ascii('€5') = 8364"},
		{"left(s STRING, n INTEGER) STRING", map2(builtin.Left), "the first n characters; for a negative n all but the last -n", "left('weather', 2) = 'we'"},
		{"right(s STRING, n INTEGER) STRING", map2(builtin.Right), "the last n characters; for a negative n all but the first -n", "right('weather', 3) = 'her'"},
		{"substr|substring(s STRING, from INTEGER) STRING", map2(builtin.From), "s from a position on; one below 1 counts as 1", "substr('weather', 4) = 'ther'"},
		{"substr|substring(s STRING, from INTEGER, n INTEGER) STRING", map3(builtin.Substr), "at most n characters from a position on", "substr('weather', 2, 3) = 'eat'"},
		{"concat(s STRING, ...) STRING", joined(false), "the texts one after the other; a null adds nothing", "concat('rain', 'bow') = 'rainbow'"},
		{"concat_ws(separator STRING, s STRING, ...) STRING", joined(true), "the texts that are not null, with the separator between them", "concat_ws('-', 'a', '', 'b') = 'a--b'"},
		{"repeat(s STRING, n INTEGER) STRING", grownBy(1, write2(builtin.Repeat)), "s n times; empty for n below 1", "repeat('ab', 3) = 'ababab'"},
		{"replace(s STRING, from STRING, to STRING) STRING", grownBy(2, write3(builtin.Replace)), "every from replaced, left to right; an empty one is found around each character", "replace('1,5', ',', '.') = '1.5'"},
		{"translate(s STRING, from STRING, to STRING) STRING", write3(builtin.Translate), "each character of from becomes the one at its place in to, or is removed", "translate('1.234,5', ',.', '.') = '1234.5'"},
		{"lpad(s STRING, n INTEGER, fill STRING) STRING", grownBy(1, write3(builtin.PadLeft)), "s filled in front to n characters, or its first n", "lpad('7', 3, '0') = '007'"},
		{"rpad(s STRING, n INTEGER, fill STRING) STRING", grownBy(1, write3(builtin.PadRight)), "s filled behind to n characters, or its first n", "rpad('a', 4, '.-') = 'a.-.'"},
		{"split_part(s STRING, delimiter STRING, n INTEGER) STRING", map3(builtin.SplitPart), "part n, from 1; empty if there is none", "split_part('a/b/c', '/', 2) = 'b'"},
		{"split(s STRING, delimiter STRING) VEC<STRING>", list2(builtin.Split), "all parts, empty ones too; an empty delimiter gives one; `overflow` above 65,536", "join(split('a//b', '/'), '+') = 'a++b'"},
		{"join(list LIST<STRING>, separator STRING) STRING", grownBy(1, write2(builtin.Join)), "the texts of a list, such as `error.fields`, with the separator between them", "join(['a', 'b'], ', ') = 'a, b'"},
		{"to_hex(x INTEGER) STRING", write1(builtin.Hex), "hexadecimal digits; two's complement for a negative x", "to_hex((-2) AS I8) = 'fe'"},
		{"md5(s STRING) STRING", write1(builtin.MD5), "the MD5 digest as 32 hexadecimal digits", "left(md5('abc'), 8) = '90015098'"},
	}},
	{"Search and patterns", []row{
		{"contains(s STRING, t STRING) BOOL", search(builtin.Contains), "whether t occurs in s, byte for byte", "contains('weather', 'eat')"},
		{"starts_with(s STRING, t STRING) BOOL", search(builtin.StartsWith), "whether s begins with t", "starts_with('weather', 'we')"},
		{"ends_with(s STRING, t STRING) BOOL", search(builtin.EndsWith), "whether s ends with t", "ends_with('weather', 'her')"},
		{"strpos(s STRING, t STRING) I64", map2(builtin.Position), "the first position of t, 0 when absent", "strpos('weather', 'the') = 4"},
		{"contains_any(s STRING, list LIST<STRING>) BOOL", try2(builtin.ContainsAny), "whether a text of the list occurs in s; at most 128 texts and 64 KiB", "contains_any('light rain', ['snow', 'rain'])"},
		{"like(s STRING, pattern STRING) BOOL", try2(builtin.Like), "whether all of s fits: `%` is any run, `_` one character, `\\` makes the next one plain; at most 4,096 bytes", "like('weather', 'w_a%')"},
		{"ilike(s STRING, pattern STRING) BOOL", try2(builtin.LikeFolded), "`like` without regard to case, character by character", "ilike('Weather', '%THE%')"},
		{"regexp_like(s STRING, pattern STRING) BOOL", regular(try2(builtin.Matches)), "whether the regular expression matches anywhere", "regexp_like('bed 17', '\\d+$')"},
		{"regexp_replace(s STRING, pattern STRING, to STRING) STRING", grownBy(2, regular(write3(builtin.ReplaceMatches))), "all matches replaced; to may hold `$1`, `${name}` and `$$`; write `${1}` before a letter, digit or `_`", "regexp_replace('a=1', '(\\w)=(\\d)', '$2:$1') = '1:a'"},
		{"regexp_substr(s STRING, pattern STRING) STRING OPTIONAL", regular(write2(builtin.FirstMatch)), "the first match, or null", "regexp_substr('bed 17', '\\d+') = '17'"},
		{"regexp_extract(s STRING, pattern STRING, group INTEGER) STRING OPTIONAL", regular(write3(builtin.Group)), "a group of the first match, 0 for all of it, or null", "regexp_extract('id=42', 'id=(\\d+)', 1) = '42'"},
	}},
	{"Numbers", []row{
		{"abs(x NUMBER) LIKE x", newAbs, "x without its sign; `overflow` for the smallest value of a signed integer type", "abs(-5) = 5"},
		{"sign(x NUMBER) LIKE x", either(try1(builtin.SignInteger), floats(builtin.SignFloat)), "-1, 0 or 1", "sign(-2.5) = -1.0"},
		{"ceil|ceiling(x NUMBER) LIKE x", either(unchanged, floats(math.Ceil)), "rounded up", "ceil(1.2) = 2.0"},
		{"trunc(x NUMBER) LIKE x", either(unchanged, floats(math.Trunc)), "rounded toward zero", "trunc(-1.8) = -1.0"},
		{"floor(x NUMBER) LIKE x", either(unchanged, floats(builtin.Floor)), "rounded down", "floor(-1.5) = -2.0"},
		{"round(x NUMBER) LIKE x", either(unchanged, floats(math.Round)), "the nearest whole number, halves away from zero", "round(2.5) = 3.0"},
		{"round(x NUMBER, places INTEGER) LIKE x", either(try2(builtin.RoundInteger), try2(builtin.RoundFloat)), "the stored binary value rounded to decimal places; -2 gives hundreds", "round(2.675, 2) = 2.67"},
		{"is_nan(x FLOAT) BOOL", map1(math.IsNaN), "whether x is NaN, which only comes from outside", "NOT is_nan(1.5)"},
		{"is_finite(x FLOAT) BOOL", map1(func(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }), "whether x is neither NaN nor infinite", "is_finite(1.5)"},
		{"is_infinite(x FLOAT) BOOL", map1(func(x float64) bool { return math.IsInf(x, 0) }), "whether x is one of the infinities", "NOT is_infinite(1.5)"},
	}},
	{"Powers and angles", []row{
		{"sqrt(x NUMBER) F64", floats(math.Sqrt), "the square root of x >= 0", "sqrt(9) = 3.0"},
		{"pow|power(x NUMBER, y NUMBER) F64", map2(builtin.Pow), "x to the power of y; a negative x needs a whole y", "pow(2, 10) = 1024.0"},
		{"exp(x NUMBER) F64", floats(builtin.Exp), "e to the power of x", "round(exp(1), 3) = 2.718"},
		{"ln(x NUMBER) F64", floats(builtin.Ln), "the natural logarithm of x > 0", "round(ln(2), 3) = 0.693"},
		{"log(x NUMBER) F64", floats(builtin.Log10), "the logarithm to base 10", "log(1000) = 3.0"},
		{"log(base NUMBER, x NUMBER) F64", map2(builtin.Log), "ln(x) / ln(base)", "log(4, 16) = 2.0"},
		{"log2(x NUMBER) F64", floats(builtin.Log2), "the logarithm to base 2", "log2(8) = 3.0"},
		{"sin(x NUMBER) F64", floats(math.Sin), "the sine of x radians", "round(sin(radians(30)), 9) = 0.5"},
		{"cos(x NUMBER) F64", floats(math.Cos), "the cosine of x radians", "cos(0) = 1.0"},
		{"tan(x NUMBER) F64", floats(math.Tan), "the tangent of x radians", "round(tan(radians(45)), 9) = 1.0"},
		{"asin(x NUMBER) F64", floats(builtin.Asin), "the arc sine of x from -1 to 1", "degrees(asin(1)) = 90.0"},
		{"acos(x NUMBER) F64", floats(builtin.Acos), "the arc cosine of x from -1 to 1", "acos(1) = 0.0"},
		{"atan(x NUMBER) F64", floats(math.Atan), "the arc tangent", "degrees(atan(1)) = 45.0"},
		{"atan2(y NUMBER, x NUMBER) F64", map2(builtin.Atan2), "the angle of the point (x, y), from -π to π", "degrees(atan2(1, 0)) = 90.0"},
		{"degrees(x NUMBER) F64", floats(func(x float64) float64 { return x * (180 / math.Pi) }), "radians as degrees", "degrees(acos(-1)) = 180.0"},
		{"radians(x NUMBER) F64", floats(func(x float64) float64 { return x * (math.Pi / 180) }), "degrees as radians", "radians(180) = acos(-1)"},
	}},
	{"Bits", []row{
		{"bitwise_and(a INTEGER, b LIKE a) LIKE a", map2(func(a, b uint64) uint64 { return a & b }), "the bits set in both", "bitwise_and(12, 10) = 8"},
		{"bitwise_or(a INTEGER, b LIKE a) LIKE a", map2(func(a, b uint64) uint64 { return a | b }), "the bits set in either", "bitwise_or(12, 10) = 14"},
		{"bitwise_xor(a INTEGER, b LIKE a) LIKE a", map2(func(a, b uint64) uint64 { return a ^ b }), "the bits set in exactly one", "bitwise_xor(12, 10) = 6"},
		{"bitwise_not(x INTEGER) LIKE x", map1(func(x uint64) uint64 { return ^x }), "every bit turned", "bitwise_not(1 AS U8) = 254 AS U8"},
		{"bit_count(x INTEGER) I64", try1(builtin.BitCount), "the number of ones in two's complement", "bit_count((-1) AS I16) = 16"},
		{"shift_left(x INTEGER, n INTEGER) LIKE x", try2(builtin.ShiftLeft), "x times 2 to the n >= 0; `overflow` if that does not fit", "shift_left(3, 4) = 48"},
		{"shift_right(x INTEGER, n INTEGER) LIKE x", try2(builtin.ShiftRight), "x divided by 2 to the n >= 0, rounded down", "shift_right(-5, 1) = -3"},
	}},
}
