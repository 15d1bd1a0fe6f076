// SPDX-License-Identifier: Apache-2.0

package pgfunc

import (
	"cmp"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const maxPatternBytes = 4 << 10

var (
	errPattern = invalid(`the regular expression is invalid, or has an unsupported part such as \1 or (?=`)

	// patternToken matches a bracket expression, an escape, a quantifier with counts up to 255, or one character.
	patternToken = regexp.MustCompile(`(?s)^(?:\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\\[]|\[[^:.=\]\\])*\]|\\.|\(\?:|` +
		`(?:[*+?]|\{(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:,(?:25[0-5]|2[0-4]\d|1?\d?\d)?)?\})\??|.)`)
	bracketToken  = regexp.MustCompile(`(?s)\[:\w+:\]|\\.`)
	embeddedFlags = regexp.MustCompile(`^\(\?([a-z]+)\)`)
	// leadingZero matches a count that RE2 takes for plain text.
	leadingZero = regexp.MustCompile(`[{,]0\d`)
	// wordStart and wordEnd match what makes \m and \M equal to any boundary.
	wordStart = regexp.MustCompile(`^(?:\w|\\[wd])(?:[^*?{]|$)`)
	wordEnd   = regexp.MustCompile(`(?:(?:^|[^\\])\w|\\[wd])\+?$`)
)

// characterClasses has the content of a bracket expression of RE2 for each class of the locale C.UTF-8.
var characterClasses = func() map[string]string {
	const spaces = `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`
	letters := `\pL\p{Nl}` + rangesOf(unicode.Other_Alphabetic)
	return map[string]string{
		`\d`: `0-9`, `\s`: spaces, `\w`: `_\p{Nd}` + letters, "[:word:]": `_\p{Nd}` + letters,
		"[:digit:]": `0-9`, "[:space:]": spaces, "[:blank:]": `\t `, "[:xdigit:]": `0-9A-Fa-f`, "[:ascii:]": `\x00-\x7f`,
		"[:alnum:]": `\p{Nd}` + letters, "[:alpha:]": letters + strings.TrimPrefix(rangesOf(unicode.Nd), "0-9"),
		"[:upper:]": `\p{Lu}\p{Lt}` + rangesOf(unicode.Other_Uppercase),
		"[:lower:]": `\p{Ll}\x{1c5}\x{1c8}\x{1cb}\x{1f2}` + rangesOf(unicode.Other_Lowercase),
	}
}()

// rangesOf returns the content of a bracket expression for a table without punctuation.
func rangesOf(table *unicode.RangeTable) string {
	var content []rune
	add := func(low, high, stride rune) {
		if stride == 1 {
			content = append(content, low, '-', high)
		}
		for r := low; stride > 1 && r <= high; r += stride {
			content = append(content, r, '-', r)
		}
	}
	for _, r := range table.R16 {
		add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
	}
	for _, r := range table.R32 {
		add(rune(r.Lo), rune(r.Hi), rune(r.Stride))
	}
	return string(content)
}

// A pattern is a regular expression of PostgreSQL, translated to RE2.
type pattern struct {
	source, flags, translated string
	// ignoresCase, stopsAtNewline and anchorsAtNewline follow from the flags.
	ignoresCase, stopsAtNewline, anchorsAtNewline bool
	// lazy means that it has a quantifier such as *?, and greedy that it has one such as *.
	lazy, greedy bool
	// ambiguous means that it has | or repeats a group, so RE2 may divide a match among the groups in another way.
	ambiguous bool
	// hasBoundary is set for a boundary of words, which RE2 knows only in ASCII.
	hasBoundary bool
}

// isPlainEscape reports whether a token is an escape that stands for the same character in RE2.
func isPlainEscape(token string) bool {
	return len(token) == 2 && strings.Contains("nrtfv "+punctuation, token[1:])
}

// setFlags applies the flags of the call and those in the pattern, and returns the rest of that.
func (p *pattern) setFlags() (source string, _ error) {
	source, flags := p.source, p.flags
	if embedded := embeddedFlags.FindStringSubmatch(source); embedded != nil {
		source, flags = source[len(embedded[0]):], flags+embedded[1]
	}
	for _, flag := range flags {
		switch flag {
		case 'i', 'c':
			p.ignoresCase = flag == 'i'
		case 'n', 'm', 'p', 'w', 's':
			p.stopsAtNewline, p.anchorsAtNewline = flag != 'w' && flag != 's', flag != 'p' && flag != 's'
		default:
			return "", invalid("the supported flags are c, i, m, n, p, s and w, and g where all matches can be used")
		}
	}
	return source, nil
}

// translatePattern accepts only the tokens whose meaning is known. RE2 checks how they are combined.
func translatePattern(source, flags string) (*pattern, error) {
	if len(source) > maxPatternBytes {
		return nil, invalid("the regular expression is longer than 4 KiB")
	}
	p := &pattern{source: source, flags: flags}
	rest, err := p.setFlags()
	var parts []string
	for previous := "("; rest != ""; {
		token, before := patternToken.FindString(rest), source[:len(source)-len(rest)]
		rest = rest[len(token):]
		translated, valid := token, true
		switch {
		case token == `\m`:
			translated, valid, p.hasBoundary = `\b`, wordStart.MatchString(rest), true
		case token == `\M`:
			translated, valid, p.hasBoundary = `\b`, wordEnd.MatchString(before), true
		case strings.Contains("*+?{", token[:1]):
			valid = token != "{" && !slices.Contains(unrepeatable, previous) && !leadingZero.MatchString(token)
			isLazy := strings.HasSuffix(token[1:], "?")
			p.lazy, p.greedy = p.lazy || isLazy, p.greedy || !isLazy
			p.ambiguous = p.ambiguous || previous == ")"
		default:
			translated, valid = p.translateToken(token)
		}
		if !valid {
			return nil, errPattern
		}
		parts = append(parts, translated)
		previous = token
	}
	p.translated = strings.Join(parts, "")
	return p, err
}

var (
	unrepeatable      = strings.Fields(`( ^ $ \A \Z \m \M \y \Y`)
	constraintEscapes = map[string]string{`\A`: `\A`, `\Z`: `\z`, `\y`: `\b`, `\Y`: `\B`}
)

// translateToken translates one whose meaning does not depend on its neighbours.
func (p *pattern) translateToken(token string) (_ string, valid bool) {
	lower, upper := strings.ToLower(token), strings.ToUpper(token)
	switch {
	case token == "[", token == "[]", token == "[^]":
		return "", false
	case token[0] == '[':
		return p.translateBracket(token)
	case characterClasses[token] != "":
		return "[" + characterClasses[token] + "]", true
	case characterClasses[lower] != "":
		return "[^" + characterClasses[lower] + "]", true
	case constraintEscapes[token] != "":
		p.hasBoundary = p.hasBoundary || lower == `\y`
		return constraintEscapes[token], true
	case token[0] == '\\':
		return token, isPlainEscape(token)
	case token == "|":
		p.ambiguous = true
	case token == "." && !p.stopsAtNewline:
		return "(?s:.)", true
	case (token == "^" || token == "$") && p.anchorsAtNewline:
		return "(?m:" + token + ")", true
	case p.ignoresCase && lower != upper: // RE2 would also fold letters such as the long s
		return "[" + lower + upper + "]", true
	}
	return token, true
}

func (p *pattern) translateBracket(bracket string) (_ string, valid bool) {
	valid = true
	inner := bracketToken.ReplaceAllStringFunc(bracket[1:len(bracket)-1], func(token string) string {
		if p.ignoresCase && (token == "[:upper:]" || token == "[:lower:]") {
			token = "[:alpha:]"
		}
		valid = valid && (characterClasses[token] != "" || isPlainEscape(token))
		return cmp.Or(characterClasses[token], token)
	})
	if p.stopsAtNewline && inner[0] == '^' {
		valid = valid && !strings.HasSuffix(inner, "-")
		inner += `\n`
	}
	if p.ignoresCase {
		return "(?i:[" + inner + "])", valid
	}
	return "[" + inner + "]", valid
}

// regexpSyntax returns a pattern of RE2 that matches in the same texts.
func regexpSyntax(c *Call) (string, error) { return patternForRE2(c.Args[0], c.Args[1]) }

func patternForRE2(source, flags string) (string, error) {
	p, err := translatePattern(source, flags)
	if err != nil || p.hasBoundary {
		return "", cmp.Or(err, errPattern)
	}
	return p.translated, nil
}

// CheckPattern returns the error that the operator ~ would give for a regular expression, or nil.
func CheckPattern(source, flags string) error {
	translated, err := patternForRE2(source, flags)
	if err != nil {
		return err
	}
	if _, err := syntax.Parse(translated, syntax.Perl); err != nil {
		return errPattern
	}
	return nil
}

// similarPattern converts a pattern of SIMILAR TO to a regular expression of PostgreSQL.
func similarPattern(c *Call) (string, error) {
	var parts []string
	for rest := c.Args[0]; rest != ""; {
		token := patternToken.FindString(rest)
		if token == `\"` || token == `\` || token == "(?:" || len(rest) > maxPatternBytes {
			return "", errPattern
		}
		rest = rest[len(token):]
		parts = append(parts, cmp.Or(similarTokens[token], token))
	}
	return "^(?:" + strings.Join(parts, "") + ")$", nil
}

var similarTokens = map[string]string{"(": "(?:", "%": ".*", "_": ".", ".": `\.`, "^": `\^`, "$": `\$`}

// withBackslashes rewrites a pattern of SIMILAR TO from another escape character, or none, to a backslash.
func withBackslashes(c *Call) (string, error) {
	switch escape := c.Args[1]; {
	case escape == `\`:
		return c.Args[0], nil
	case escape == "":
		return strings.ReplaceAll(c.Args[0], `\`, `\\`), nil
	case utf8.RuneCountInString(escape) == 1:
		return strings.NewReplacer(escape+escape, `\`+escape, escape+`\`, `\\`, escape, `\`, `\`, `\\`).Replace(c.Args[0]), nil
	}
	return "", invalid("the escape must be one character")
}
