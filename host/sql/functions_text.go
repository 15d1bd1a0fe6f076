// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

func isPositiveLiteral(v *value) bool { return v.op == opInteger && v.integer > 0 }

// substring counts a negative start from the end, and a negative length backwards.
func substring(c *compiler, args []*value) *value {
	start := args[1]
	if !isPositiveLiteral(start) {
		start = c.apply("CASE WHEN @2 < 0 THEN greatest(length(@1) + @2 + 1, 1) ELSE @2 END", args[0], start)
	}
	if len(args) == 2 {
		return c.call("substr", args[0], start)
	}
	if isPositiveLiteral(start) && isPositiveLiteral(args[2]) {
		return c.call("substr", args...)
	}
	from := c.apply("(@1 + least(@2, 0))", start, args[2])
	return c.apply("substr(@1, @2, greatest(abs(@3) + least(@2 - 1, 0), 0) + 0 * @3)", args[0], from, args[2])
}

func splitPart(c *compiler, args []*value) *value {
	if isPositiveLiteral(args[2]) {
		return c.call("split_part", args...)
	}
	return c.nullIfAnyIs(c.apply("coalesce(@1, '')", c.index(c.call("split", args[:2]...), args[2])), args...)
}

// trimming builds a function that removes characters. pattern has a verb for their class.
func trimming(pattern string) buildFunc {
	return func(c *compiler, args []*value) *value {
		var class strings.Builder
		for _, r := range c.literalText(args[1]) {
			fmt.Fprintf(&class, `\x{%x}`, r)
		}
		if class.Len() == 0 {
			return args[0]
		}
		return c.apply("regexp_replace(@1, @2, '')", args[0], c.string(fmt.Sprintf(pattern, &class)))
	}
}

// likeWithEscape builds LIKE .. ESCAPE, by converting the pattern to NSPL's backslashes.
func likeWithEscape(name string) buildFunc {
	return func(c *compiler, args []*value) *value {
		escape := c.literalText(args[2])
		if utf8.RuneCountInString(escape) != 1 {
			c.failIn(args[2], fault.SQLType, "ESCAPE needs a single character", "write ESCAPE '!', for example")
		}
		escapes := strings.NewReplacer(escape+escape, `\`+escape, escape+`\`, `\\`, escape, `\`, `\`, `\\`)
		return c.call(name, args[0], c.string(escapes.Replace(c.literalText(args[1]))))
	}
}

// regexpExtract returns the empty string if there is no match.
func regexpExtract(c *compiler, args []*value) *value {
	if len(args) == 2 {
		args = append(args, c.integer(0))
	}
	return c.nullIfAnyIs(c.apply("coalesce(regexp_extract(@1, @2, @3), '')", args...), args...)
}

// character is chr(n) for a constant.
func character(c *compiler, args []*value) *value {
	n := args[0]
	if !isPositiveLiteral(n) || n.integer > utf8.MaxRune || !utf8.ValidRune(rune(n.integer)) {
		c.failIn(n, fault.SQLType, "chr needs a constant code point", "write chr(10), for example")
	}
	return c.string(string(rune(n.integer)))
}

// regexpMatches is regexp_matches with options.
func regexpMatches(c *compiler, args []*value) *value {
	options := c.literalText(args[2])
	if strings.Trim(options, "is") != "" {
		c.failIn(args[2], fault.SQLType, "unknown option of regexp_matches", "the options are i and s")
	}
	return c.call("regexp_like", args[0], c.string("(?"+options+":"+c.literalText(args[1])+")"))
}

var groupReference = regexp.MustCompile(`\\[\d\\]|\$`)

// regexpReplace replaces only the first match unless the options have g. Groups are written \1.
func regexpReplace(c *compiler, args []*value) *value {
	pattern := c.literalText(args[1])
	var options string
	if len(args) == 4 {
		options = c.literalText(args[3])
	}
	if strings.Trim(options, "gis") != "" {
		c.failIn(args[3], fault.SQLType, "unknown option of regexp_replace", "the options are g, i and s")
	}
	if _, err := regexp.Compile(pattern); err != nil {
		c.failIn(args[1], fault.SQLType, "the regular expression is invalid", "use RE2 syntax, which has no look-around")
	}
	pattern = "(?" + strings.ReplaceAll(options, "g", "") + ":" + pattern + ")"
	// NSPL replaces all matches. A pattern that also consumes the text before it, from the beginning, has
	// only one. That adds two groups before the user's.
	var prefix string
	var addedGroups int
	if !strings.Contains(options, "g") {
		pattern = `\A((?s:.*?))(` + pattern + ")"
		prefix = "${1}"
		addedGroups = 2
	}
	replacement := groupReference.ReplaceAllStringFunc(c.literalText(args[2]), func(s string) string {
		switch s {
		case "$":
			return "$$"
		case `\\`:
			return `\`
		}
		return fmt.Sprintf("${%d}", int(s[1]-'0')+addedGroups)
	})
	return c.call("regexp_replace", args[0], c.string(pattern), c.string(prefix+replacement))
}
