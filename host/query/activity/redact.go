// SPDX-License-Identifier: Apache-2.0

package activity

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/lex"
)

// MaxQueryBytes is how much of a statement is shown.
const MaxQueryBytes = 4 << 10

// omission ends a text that was cut.
const omission = " ..."

// redact returns the part of a statement that can hold no password, connector option or written
// value. A query is shown with its literals, and any other statement up to its first literal.
//
// The text may be truncated or invalid. It is cut instead of masked, because after a mistyped quote
// the end of a secret is unknown.
func redact(text string) string {
	truncated := len(text) > MaxQueryBytes
	text = strings.ToValidUTF8(text[:min(len(text), MaxQueryBytes)], "")
	if !isPlainQuery(text, truncated) {
		var cut bool
		text, cut = beforeLiterals(text)
		truncated = truncated || cut
	}
	if truncated {
		return text + omission
	}
	return text
}

// isPlainQuery reports whether a text has nothing but a query.
func isPlainQuery(text string, truncated bool) bool {
	first := lex.SQL(text, 0)
	switch {
	case first.IsWord("SELECT", "FROM", "TABLE", "VALUES", "SUBSCRIBE", "DECLARE", "FETCH"), first.IsSign("("):
	case first.IsWord("WITH", "EXPLAIN", "COPY") && !truncated: // a write could follow
	default:
		return false
	}
	for t := first; ; t = lex.After(text, t) {
		changes := t.IsWord("INSERT", "UPDATE", "DELETE", "CREATE", "ALTER", "REPLAY", "SET_CONFIG", "MERGE", "EXECUTE")
		continues := t.IsSign(";") && lex.After(text, t).Kind != lex.EOF
		// A comment may be a disabled statement with a secret in quotes.
		quotesInComment := strings.ContainsAny(text[t.Trivia.Offset:t.Trivia.End()], "'\"$")
		if t.Kind == lex.Invalid || changes || continues || quotesInComment || t.IsWord("PASSWORD", "SECRET") {
			return false
		}
		if t.Kind == lex.EOF {
			return true
		}
	}
}

// beforeLiterals returns the tokens before the first that may be secret, without comments.
func beforeLiterals(text string) (_ string, cut bool) {
	var shown strings.Builder
	first := lex.First(text, 0)
	// In other statements, double quotes can enclose a string.
	quotesNames := first.IsWord("INSERT", "UPDATE", "DELETE", "TRUNCATE", "SELECT", "WITH", "COPY")
	for t := first; t.Kind != lex.EOF; t = lex.After(text, t) {
		switch {
		case t.Kind == lex.Word, t.Kind == lex.Parameter, t.Kind == lex.Backquoted && quotesNames:
		case t.Kind == lex.Sign && !slices.Contains([]string{"{", ":", "//"}, t.Text):
		default:
			return shown.String(), true
		}
		if t.Trivia.Length > 0 && shown.Len() > 0 {
			shown.WriteByte(' ')
		}
		shown.WriteString(text[t.Span.Offset:t.Span.End()])
		// The user may have forgotten the quotes of a secret.
		if t.IsWord("PASSWORD", "TOKEN", "SECRET", "IDENTIFIED", "CONFIG") || t.IsSign(";") {
			return shown.String(), lex.After(text, t).Kind != lex.EOF
		}
	}
	return shown.String(), false
}
