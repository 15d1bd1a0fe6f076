// SPDX-License-Identifier: Apache-2.0

package complete

import (
	"strings"

	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// Token is a range of bytes to highlight.
type Token struct {
	Offset int `json:"offset"`
	Length int `json:"length"`
	// Kind is keyword, name, string, number, sign, comment or invalid.
	Kind string `json:"kind"`
}

// Tokens returns the first limit tokens of a text, which must be valid UTF-8. NSPL reserves few
// words, so the parser decides which are names. After a syntax error, the rest of the statement's
// words count as keywords.
func Tokens(text string, limit int) []Token {
	names, list := parse.Names(text), []Token{}
	for t := lex.First(text, 0); len(list) < limit; t = lex.After(text, t) {
		at := t.Trivia.Offset
		for line := range strings.Lines(text[at:t.Span.Offset]) {
			if comment := strings.TrimSpace(strings.TrimPrefix(line, "\uFEFF")); comment != "" && len(list) < limit {
				list = append(list, Token{at + strings.Index(line, comment), len(comment), "comment"})
			}
			at += len(line)
		}
		if t.Kind == lex.EOF || len(list) == limit {
			break
		}
		for len(names) > 0 && names[0].Span.Offset < t.Span.Offset {
			names = names[1:]
		}
		kind := "number"
		switch {
		case len(names) > 0 && names[0].Span.Offset == t.Span.Offset:
			kind, t.Span = "name", names[0].Span
		case t.Kind == lex.Backquoted:
			kind = "name"
		case t.Kind == lex.Word:
			kind = KindKeyword
		case t.Kind == lex.String:
			kind = "string"
		case t.Kind == lex.Sign:
			kind = KindSign
		case t.Kind == lex.Invalid:
			kind = "invalid"
		}
		list = append(list, Token{t.Span.Offset, t.Span.Length, kind})
	}
	return list
}
