// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"math"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
)

func addTextFunctions(t functionTable) {
	t.add("lower(text) text", func(c *call) value { return strings.ToLower(c.text(0)) })
	t.add("upper(text) text", func(c *call) value { return strings.ToUpper(c.text(0)) })
	t.add("length|char_length(text) int4", func(c *call) value { return characters(c.text(0)) })
	t.add("starts_with(text, text) bool", func(c *call) value { return strings.HasPrefix(c.text(0), c.text(1)) })
	t.add("btrim(text, text?) text", trimWith(strings.TrimFunc))
	t.add("ltrim(text, text?) text", trimWith(strings.TrimLeftFunc))
	t.add("rtrim(text, text?) text", trimWith(strings.TrimRightFunc))
	t.add("like_escape(text, text) text", likeEscape)
	t.add("regexp_replace(text, text, text, text?) text", regexpReplace)
	t.add("substring(text, text) text", regexpSubstring)
	t.add("substring|substr(text, int4) text", func(c *call) value { return substring(c.text(0), c.int(1), math.MaxInt64) })
	t.add("substring|substr(text, int4, int4) text", func(c *call) value {
		if c.int(2) < 0 {
			fail(fault.QueryOption, "the length of a substring must not be negative")
		}
		return substring(c.text(0), c.int(1), c.int(1)+c.int(2))
	})
	t.add("left(text, int4) text", func(c *call) value {
		if c.int(1) < 0 {
			return substring(c.text(0), 1, 1+characters(c.text(0))+c.int(1))
		}
		return substring(c.text(0), 1, 1+c.int(1))
	})
	t.add("right(text, int4) text", func(c *call) value {
		if c.int(1) < 0 {
			return substring(c.text(0), 1-c.int(1), math.MaxInt64)
		}
		return substring(c.text(0), 1+characters(c.text(0))-c.int(1), math.MaxInt64)
	})
	t.add("strpos|position(text, text) int4", func(c *call) value {
		before, _, found := strings.Cut(c.text(0), c.text(1))
		return asInt(found) * (characters(before) + 1)
	})
	t.add("replace(text, text, text) text", func(c *call) value { return c.join(c.split(), c.text(2)) })
	t.add("split_part(text, text, int4) text", func(c *call) value {
		parts, n := c.split(), int(c.int(2))
		if n < 0 {
			n += len(parts) + 1
		}
		if n < 1 || n > len(parts) {
			return ""
		}
		return parts[n-1]
	})
	t.add("string_to_array(text, text) _text", func(c *call) value { return textList(c.split()) })
	t.add("chr(int4) text", func(c *call) value {
		if c.int(0) == 0 || !utf8.ValidRune(rune(c.int(0))) {
			fail(fault.QueryOption, "the argument of chr is not a valid character")
		}
		return string(rune(c.int(0)))
	})
	t.add("repeat(text, int4) text", func(c *call) value {
		c.checkRoom(int64(len(c.text(0))) * c.int(1))
		return strings.Repeat(c.text(0), int(max(0, c.int(1))))
	})
	t.addNullable("concat(any, any...) text", func(c *call) value { return c.concat(0, "") })
	t.addNullable("concat_ws(text, any, any...) text", func(c *call) value {
		return valueIf(c.args[0] != nil, c.concat(1, c.text(0)))
	})
	t.addNullable("format(text, any...) text", formatText)
}

func addQuotingFunctions(t functionTable) {
	t.add("quote_ident(text) text", func(c *call) value { return pgfunc.QuoteName(c.text(0)) })
	t.add("quote_literal(any) text", func(c *call) value { return c.quoteLiteral(0) })
	t.add("parse_ident(text) _text", func(c *call) value {
		parts, failure := syntax.ParseName(c.text(0))
		if failure != nil {
			fail(fault.QueryOption, "the argument of parse_ident is not a valid name")
		}
		return textList(parts)
	})
}

func characters(text string) int64 { return int64(utf8.RuneCountInString(text)) }

// substring returns the characters from start up to, but without, end. They count from 1.
func substring(text string, start, end int64) string {
	offset := func(position int64) int {
		for i := range text {
			if position <= 1 {
				return i
			}
			position--
		}
		return len(text)
	}
	return strings.Clone(text[offset(start):offset(max(start, end))])
}

func trimWith(trim func(string, func(rune) bool) string) func(*call) value {
	return func(c *call) value {
		unwanted := map[rune]bool{' ': len(c.args) == 1}
		for _, r := range c.text(1) {
			unwanted[r] = true
		}
		return trim(c.text(0), func(r rune) bool { return unwanted[r] })
	}
}

// split splits the first argument at each occurrence of the second.
func (c *call) split() []string {
	text, separator := c.text(0), c.text(1)
	switch {
	case text == "":
		return nil
	case separator == "":
		return []string{text}
	}
	c.checkRoom(2 * valueOverhead * int64(strings.Count(text, separator)))
	return mapSlice(strings.Split(text, separator), strings.Clone)
}

func (c *call) join(parts []string, separator string) string {
	c.checkRoom(int64(len(parts)) * int64(len(separator)))
	return strings.Join(parts, separator)
}

// concat joins the arguments from first on that are not null.
func (c *call) concat(first int, separator string) string {
	var parts []string
	for i := first; i < len(c.args); i++ {
		if c.args[i] != nil {
			parts = append(parts, c.text(i))
		}
	}
	return c.join(parts, separator)
}

func (c *call) quoteLiteral(i int) string {
	if c.args[i] == nil {
		return "NULL"
	}
	quoted := "'" + strings.ReplaceAll(c.text(i), "'", "''") + "'"
	if strings.Contains(quoted, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}
	return quoted
}

func formatText(c *call) value {
	var result strings.Builder
	rest, used := c.text(0), 0
	for {
		before, after, found := strings.Cut(rest, "%")
		result.WriteString(before)
		if !found {
			return valueIf(c.args[0] != nil, result.String())
		}
		if after == "" || !strings.Contains("%sIL", after[:1]) {
			fail(fault.SQLUnsupported, "in catalog queries, format supports only %%s, %%I, %%L and %%%%")
		}
		verb := after[0]
		rest = after[1:]
		if verb == '%' {
			result.WriteByte('%')
			continue
		}
		used++
		switch {
		case used == len(c.args):
			fail(fault.QueryOption, "too few arguments for format")
		case verb == 'I':
			result.WriteString(pgfunc.QuoteName(c.text(used)))
		case verb == 'L':
			result.WriteString(c.quoteLiteral(used))
		default:
			result.WriteString(c.text(used))
		}
	}
}
