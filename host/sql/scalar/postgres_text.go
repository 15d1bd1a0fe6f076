// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

func init() {
	registerPostgres([]pgFunction{
		{"||(T, T) T for text bytea", asOperator("||")},
		{"length char_length character_length(text) int4", sameAs("length")},
		{"length(bytea) int4", sameAs("octet_length")},
		{"octet_length(T) int4 for text bytea", sameAs("octet_length")},
		{"bit_length(text) int4", sameAs("bit_length")},
		{"lower(text) text", sameAs("lower")},
		{"upper(text) text", pgKernel("upper")},
		{"initcap(text) text", pgKernel("initcap")},
		{"reverse(text) text", pgKernel("reverse")},
		{"ascii(text) int4", sameAs("ascii")},
		{"chr(int4) text", computedOnce(pgCharacter)},
		{"left(text, int4) text", sameAs("left")},
		{"right(text, int4) text", computedOnce(pgRight)},
		{"substr substring(text, int4) text", withDefault(2, 2*math.MaxUint32, pgKernel("substr"))},
		{"substr substring(text, int4, int4) text", pgKernel("substr")},
		{"substring(text, text) text", pgSubstringMatch},
		{"substring(text, text, text)", nil},
		{"overlay(text, text, int4) text", computedOnce(pgOverlay)},
		{"overlay(text, text, int4, int4) text", computedOnce(pgOverlay)},
		{"btrim(text) text", withText(" ", sameAs("trim"))},
		{"ltrim(text) text", withText(" ", sameAs("ltrim"))},
		{"rtrim(text) text", withText(" ", sameAs("rtrim"))},
		{"btrim(text, text) text", sameAs("trim")},
		{"ltrim(text, text) text", sameAs("ltrim")},
		{"rtrim(text, text) text", sameAs("rtrim")},
		{"lpad(text, int4) text", withText(" ", sameAs("lpad"))},
		{"rpad(text, int4) text", withText(" ", sameAs("rpad"))},
		{"lpad(text, int4, text) text", sameAs("lpad")},
		{"rpad(text, int4, text) text", sameAs("rpad")},
		{"repeat(text, int4) text", sameAs("repeat")},
		{"replace(text, text, text) text", sameAs("replace")},
		{"translate(text, text, text) text", sameAs("translate")},
		{"strpos(text, text) int4", sameAs("strpos")},
		{"^@ starts_with(text, text) bool", sameAs("starts_with")},
		{"split_part(text, text, int4) text", pgKernel("split_part")},
		{"concat(any, ...) text", onOutputs(kernel("concat"))},
		{"concat_ws(text, any, ...) text", onOutputs(kernel("concat_ws"))},
		{"format(text, ...) text", onOutputs(pgFormatValues)},
		{"quote_literal(any) text", pgQuote},
		{"quote_ident(text) text", pgKernel("quote_ident")},
		{"quote_nullable(any) text", pgQuoteNullable},
		{"to_char(T, text) text for int4 int8 numeric float8", pgNumberToChar},
		{"to_char(float4, text)", nil},
		{"to_number(text, text)", pgToNumber},
		{"to_hex(T) text for int4 int8", pgHex},
		{"md5(T) text for text bytea", sameAs("md5")},
		{"sha256(bytea) bytea", pgSHA256},
		{"sha224(bytea) bytea", onHex(pgKernel("digest", "224"))},
		{"sha384(bytea) bytea", onHex(pgKernel("digest", "384"))},
		{"sha512(bytea) bytea", onHex(pgKernel("digest", "512"))},
		{"substr substring(bytea, int4) bytea", withDefault(2, 2*math.MaxUint32, onHex(pgHexSubstring))},
		{"substr substring(bytea, int4, int4) bytea", onHex(pgHexSubstring)},
		{"encode(bytea, text) text", pgEncode},
		{"decode(text, text) bytea", pgDecode},
		{"convert_from(bytea, text) text", inUTF8(pgFromUTF8)},
		{"convert_to(text, text) bytea", inUTF8(sameAs("encode"))},
		{"gen_random_uuid() uuid", sameAs("uuid")},

		// Patterns. A third argument of LIKE is its ESCAPE.
		{"~~ like(text, text) bool", withBackslash(like)},
		{"~~* ilike(text, text) bool", withBackslash(likeIgnoringCase)},
		{"like(text, text, text) bool", like},
		{"ilike(text, text, text) bool", likeIgnoringCase},
		{"~ regexp_like(text, text) bool", withText("", pgRegexpLike)},
		{"~*(text, text) bool", withText("i", pgRegexpLike)},
		{"regexp_like(text, text, text) bool", pgRegexpLike},
		{"regexp_match(text, text, text=) text[]", pgKernel("regexp_match")},
		{"regexp_matches(text, text, text=)", pgRegexpMatches},
		{"regexp_count(text, text, int4=1, text=) int4", pgKernel("regexp_count")},
		{"regexp_substr(text, text, int4=1, int4=1, text=, int4=0) text", pgKernel("regexp_substr")},
		{"regexp_instr(text, text, int4=1, int4=1, int4=0, text=, int4=0) int4", pgKernel("regexp_instr")},
		{"regexp_replace(text, text, text, text=) text", pgKernel("regexp_replace")},
		{"regexp_replace(text, text, text, int4, int4=1, text=) text", pgKernel("regexp_replace_nth")},
		{"regexp_split_to_array regexp_split_to_table(text, text, text=) text[]", pgKernel("regexp_split")},
		{`similar_to_escape(text, text=\) text`, pgSimilarEscaped},
	})
}

// onOutputs converts the arguments to the text that a client would see.
func onOutputs(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		for i, x := range args {
			args[i] = b.pgOutput(x)
		}
		return build(b, args)
	}
}

// withBackslash supplies the default escape character of LIKE.
func withBackslash(build buildFunc) buildFunc {
	return computedOnce(func(b *Builder, args []*plan.Expr) *plan.Expr {
		unpaired := b.Function("replace", args[1], plan.String(`\\`), plan.String(""))
		dangles := b.Function("ends_with", unpaired, plan.String(`\`))
		return b.pgFailIf(dangles, "the pattern ends with its escape character", withText(`\`, build)(b, args))
	})
}

func pgCharacter(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.pgFailIf(b.Operator("=", args[0], plan.Integer(0)), "text cannot contain NUL", b.Function("chr", args...))
}

func pgOverlay(b *Builder, args []*plan.Expr) *plan.Expr {
	args = append(args, b.PostgresFunction("length", args[1])) // the default of the fourth argument
	one := b.PostgresNumber("1")
	before := b.PostgresFunction("substr", args[0], one, b.PostgresFunction("-", args[2], one))
	after := b.PostgresFunction("substr", args[0], b.PostgresFunction("+", args[2], args[3]))
	return b.Operator("||", before, args[1], after)
}

func pgFormatValues(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgKernel("format")(b, []*plan.Expr{args[0], b.pgArray(args[1:])})
}

func pgQuote(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("sql_pg_quote_literal", b.pgText(args[0]))
}

func pgQuoteNullable(b *Builder, args []*plan.Expr) *plan.Expr {
	return plan.Coalesce(pgQuote(b, args), plan.String("NULL"))
}

// numberTemplate matches the templates of to_char that the kernel prints as PostgreSQL does.
var numberTemplate = regexp.MustCompile(`^(FM)?(S?)([09]+(?:,[09]+)*(?:\.([09]+))?)(S|MI|PR)?$`)

// unitTemplate splits a template of to_char with a currency before its digits, or a percent sign after them.
var unitTemplate = regexp.MustCompile(`^(FM|fm)?([$€£¥]?)(.*?)(%?)$`)

func pgNumberToChar(b *Builder, args []*plan.Expr) *plan.Expr {
	template := b.Fold(b.literalArguments(args[1], plan.String("9")))
	if template.Op == plan.OpLiteral {
		if text := b.pgCommonTemplate(args[0], template.Text); text != nil {
			return text
		}
	}
	b.checkSeparators(template)
	defer func(outer string) { b.function = outer }(b.function)
	b.function = "to_char" // for the message
	converted := []*plan.Expr{b.fullText(args[0]), template, plan.String(string(pgTypeOf(args[0].Type)))}
	return b.callWithFormat("sql_pg_number_to_char", converted, template)
}

func pgToNumber(b *Builder, args []*plan.Expr) *plan.Expr {
	b.checkSeparators(args[1])
	return b.pgCoerce(pgKernel("to_number")(b, args), "numeric")
}

// pgCommonTemplate is to_char for a numberTemplate with a unit or without, and returns nil for other templates.
// The stored plans of views compute these with the kernel of DuckDB's dialect.
func (b *Builder) pgCommonTemplate(x *plan.Expr, template string) *plan.Expr {
	parts := unitTemplate.FindStringSubmatch(template)
	if parts == nil || parts[2] == "" && parts[4] == "" || strings.ContainsAny(parts[3], "SMP") {
		return b.pgDigits(x, template)
	}
	digits := b.pgDigits(x, parts[1]+parts[3])
	if digits == nil {
		return nil
	}
	return b.Operator("||", plan.String(parts[2]), digits, plan.String(parts[4]))
}

// pgDigits is pgCommonTemplate without a unit.
func (b *Builder) pgDigits(x *plan.Expr, template string) *plan.Expr {
	b.checkSeparators(plan.String(template))
	template = strings.NewReplacer("G", ",", "D", ".", "fm", "FM").Replace(template)
	match := numberTemplate.FindStringSubmatch(template)
	if match == nil || match[2] != "" && match[5] != "" {
		return nil
	}
	unsigned, places := match[1]+match[3], len(match[4])
	if x.Is(types.F64) {
		x = b.Cast(pgKernel("fixed")(b, []*plan.Expr{x, plan.Integer(int64(places))}), paddedNumeric(bareScale))
	}
	text := b.Function("to_char", x, plan.String(unsigned))
	if unsigned == template {
		return text
	}
	return pgKernel("move_sign", template)(b, []*plan.Expr{text})
}

// pgRight returns the whole text for the least int4, whose negation overflows in PostgreSQL.
func pgRight(b *Builder, args []*plan.Expr) *plan.Expr {
	return plan.Case(b.Operator("=", args[1], plan.Integer(math.MinInt32)), args[0], b.Function("right", args...))
}

// onHex passes the first argument, a bytea, as hexadecimal digits, and converts such a result back.
func onHex(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		args[0] = b.SafeCall("hex_encode", args[0])
		return b.SafeCall("hex_decode", build(b, args))
	}
}

func pgHexSubstring(b *Builder, args []*plan.Expr) *plan.Expr {
	twice := func(x *plan.Expr) *plan.Expr { return b.Operator("*", b.widen(x), plan.Integer(2)) }
	return b.Call("sql_pg_substr", args[0], b.Operator("-", twice(args[1]), plan.Integer(1)), twice(args[2]))
}

func pgHex(b *Builder, args []*plan.Expr) *plan.Expr {
	digits := plan.Integer(int64(args[0].Type.Scalar.Bits() / 4))
	return b.Function("right", b.Function("lower", b.Function("hex", b.widen(args[0]))), digits)
}

func pgSHA256(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("hex_decode", b.Function("sha256", args...))
}

// inUTF8 checks and removes the second argument, which names an encoding.
func inUTF8(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		b.pgOption(args[1], "utf8 utf-8")
		return build(b, args[:1])
	}
}

func pgFromUTF8(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.let(b.Function("decode", args[0]), func(text *plan.Expr) *plan.Expr {
		return b.pgFailIf(b.Function("contains", text, plan.String("\x00")), "a text cannot have a zero byte", text)
	})
}

func pgEncode(b *Builder, args []*plan.Expr) *plan.Expr {
	switch b.pgOption(args[1], "hex base64 escape") {
	case "hex":
		return b.SafeCall("hex_encode", args[0])
	case "escape":
		return b.Call("sql_pg_escape", b.SafeCall("hex_encode", args[0]))
	}
	// PostgreSQL ends each full line of 76 characters, unless it ends in padding.
	encoded := b.Function("to_base64", args[0])
	return b.SafeCall("sql_regexp_replace_all", encoded, plan.String("[^=]{76}"), plan.String("\\0\n"))
}

func pgDecode(b *Builder, args []*plan.Expr) *plan.Expr {
	if b.pgOption(args[1], "hex base64") == "hex" {
		return b.pgCoerce(b.Operator("||", plan.String(`\x`), args[0]), "bytea")
	}
	return b.Function("from_base64", b.Function("replace", args[0], plan.String("\n"), plan.String("")))
}

// pgOption returns the value of a constant argument, which must be one of some words.
func (b *Builder) pgOption(x *plan.Expr, words string) string {
	choices := strings.Fields(words)
	option := strings.ToLower(b.literalText(b.literalArguments(x, plan.String(choices[0]))))
	if !slices.Contains(choices, option) {
		b.RejectInPostgres("this unit or format", "use "+strings.Join(choices, ", "))
	}
	return option
}

var wordBoundary = regexp.MustCompile(`\\[mMyY]`)

// isValidPattern reports whether a regular expression is a constant without errors.
func isValidPattern(pattern, flags *plan.Expr) bool {
	return pattern.Op == plan.OpLiteral && flags.Op == plan.OpLiteral && pgfunc.CheckPattern(pattern.Text, flags.Text) == nil
}

func pgRegexpLike(b *Builder, args []*plan.Expr) *plan.Expr {
	if args[1].Op == plan.OpLiteral && wordBoundary.MatchString(args[1].Text) { // it needs a check of the text
		count := b.PostgresFunction("regexp_count", args[0], args[1], b.PostgresNumber("1"), args[2])
		return b.Operator(">", count, plan.Integer(0))
	}
	if b.ReadsOnlyCatalog() && !isValidPattern(b.Fold(args[1]), b.Fold(args[2])) {
		args[1] = b.catalogCall(sqlapi.CheckedPattern, args[1:]...)
	}
	return b.Call("sql_regexp_matches", args[0], pgKernel("regexp")(b, args[1:]))
}

func pgSubstringMatch(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.index(b.PostgresFunction("regexp_match", args...), plan.Integer(1))
}

func pgRegexpMatches(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.transform(pgKernel("regexp_matches")(b, args), func(groups *plan.Expr) *plan.Expr {
		return b.pgCoerce(groups, "text[]")
	})
}

func pgSimilarEscaped(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgKernel("similar")(b, []*plan.Expr{pgKernel("backslashes")(b, args)})
}
