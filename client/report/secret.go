// SPDX-License-Identifier: Apache-2.0

package report

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// secretSpans returns the parts of text that may contain a password, even if the statement is
// malformed. It errs on the side of hiding too much. It hides everything from WITH PASSWORD, or from
// CREATE or ALTER of a user or role, to the semicolon. It also hides the value of a key whose name suggests
// a secret, and the rest of the text if a string in such a place is unterminated.
func secretSpans(text string) []fault.Span {
	if !utf8.ValidString(text) {
		return []fault.Span{{Length: len(text)}}
	}
	f := secretFinder{text: text, from: -1, key: -1}
	hasSQL := false
	tok := lex.First(text, 0)
	for ; tok.Kind != lex.EOF; tok = lex.After(text, tok) {
		f.take(tok)
		hasSQL = hasSQL || tok.InSQL()
	}
	f.take(tok)
	// A stray quote in SQL can swallow the keywords of later statements. In NSPL it ends with its line.
	for pos := 0; hasSQL; pos = tok.Span.End() {
		tok = lex.Next(text, pos)
		f.take(tok)
		if tok.Kind == lex.EOF {
			break
		}
	}
	return f.found
}

// secretFinder walks the tokens of the input.
type secretFinder struct {
	text  string
	found []fault.Span
	// words holds the tokens of the current statement in upper case, with "" for a token that is
	// not a word.
	words []string
	// from is the offset at which the secret part of the current statement begins. key is the
	// offset of the previous token if that matched secretKey. Each is -1 if it does not apply.
	from, key int
	// quotedKey is set if that token is a string, as in CONFIG.
	quotedKey bool
}

func (f *secretFinder) take(tok lex.Token) {
	if tok.Kind == lex.EOF || tok.Kind == lex.Sign && tok.Text == ";" {
		if f.from >= 0 {
			f.hide(f.from, tok.Span.Offset)
		}
		f.words, f.from, f.key = nil, -1, -1
		return
	}
	f.value(tok)
	if f.from >= 0 && tok.Kind == lex.Invalid {
		f.hide(f.from, len(f.text))
	}
	word := ""
	if tok.Kind == lex.Word {
		word = strings.ToUpper(tok.Text)
	}
	if f.from < 0 && f.opens(word) {
		f.from = tok.Span.Offset
	}
	f.words = append(f.words, word)
}

// opens reports whether the statement is secret from this word on.
func (f *secretFinder) opens(word string) bool {
	n := len(f.words)
	switch {
	case n == 0:
		return false
	case word == "USER", word == "ROLE":
		switch strings.Join(f.words, " ") {
		case "CREATE", "ALTER", "CREATE IF NOT EXISTS", "CREATE IF EXISTS", "CREATE OR REPLACE", "ALTER IF EXISTS":
			return true
		}
		return false
	default:
		return strings.HasPrefix(word, "PASSW") && f.words[n-1] == "WITH"
	}
}

// value hides a string that holds credentials, and one that follows a word for secrets, with or
// without `=` between them.
func (f *secretFinder) value(tok lex.Token) {
	switch {
	case f.key >= 0 && tok.Kind == lex.Sign && tok.Text == "=":
		return
	case f.key >= 0 && tok.Kind == lex.String:
		f.hide(f.key, tok.Span.End())
	case f.key >= 0 && tok.Kind == lex.Invalid:
		f.hide(f.key, len(f.text))
	case f.key >= 0 && f.quotedKey && tok.Kind != lex.Sign: // the quotes of the value are missing
		f.hide(f.key, tok.Span.End())
	}
	f.key = -1
	if secretKey.MatchString(tok.Text) {
		f.key, f.quotedKey = tok.Span.Offset, tok.Kind == lex.String && !strings.Contains(tok.Text, "{{")
	}
	switch {
	case tok.Kind == lex.String && holdsCredentials(tok.Text):
		f.hide(tok.Span.Offset, tok.Span.End())
	case tok.Kind == lex.Invalid && holdsCredentials(f.text[tok.Span.Offset:tok.Span.End()]):
		f.hide(tok.Span.Offset, tok.Span.End())
	}
}

var (
	// secretKey matches a word or key whose value is a secret.
	secretKey = regexp.MustCompile(
		`(?i)passw|pwd|passphrase|\b(pass|auth)\b|secret|token|authorization|credential|(api|access|private)[._-]?key`)
	// credentials matches a URL with a user, a setting such as password=x, and a header value.
	credentials = regexp.MustCompile(`(?is)://.*@|^[^\s@]*:.*@|(passw\w*|pwd|secret|token|key|sig)\s*[=:]|(bearer|basic) \S`)
	// addressPassword matches a URL with a password, also if missing or stray quotes split it into tokens.
	addressPassword = regexp.MustCompile(`://[^\s/]*:\S+@`)
	// comment matches a comment up to the end of its line.
	comment = regexp.MustCompile(`(^|[^:])(--|//|/\*).*`)
	// secretReference matches {{ secret.NAME }} with what would otherwise mark it as credentials.
	secretReference = regexp.MustCompile(`(?i)(\w+\s*[=: ]\s*)?\{\{\s*secret\.[\w.-]+\s*\}\}@?`)
)

func holdsCredentials(text string) bool {
	return credentials.MatchString(secretReference.ReplaceAllString(text, ""))
}

func (f *secretFinder) hide(start, end int) {
	f.found = append(f.found, fault.Span{Offset: start, Length: end - start})
}

// hides reports whether the line at offset may contain a password.
func (s Source) hides(offset int) bool {
	offset = max(0, min(offset, len(s.text)))
	start := strings.LastIndexByte(s.text[:offset], '\n') + 1
	end := len(s.text)
	if i := strings.IndexByte(s.text[offset:], '\n'); i >= 0 {
		end = offset + i
	}
	line := secretReference.ReplaceAllString(s.text[start:end], "")
	if addressPassword.MatchString(line) || secretKey.MatchString(comment.FindString(line)) {
		return true
	}
	for _, span := range s.secrets() {
		if span.Offset <= end && start <= span.End() {
			return true
		}
	}
	return false
}

// Message returns the message of a diagnostic, without the token that it points at if that may be a
// password.
func (s Source) Message(d fault.Diagnostic) string {
	if !d.Located || d.Span.Offset < 0 || d.Span.Length <= 0 || d.Span.End() > len(s.text) {
		return d.Message
	}
	token := s.text[d.Span.Offset:d.Span.End()]
	if addressPassword.MatchString(token) {
		return strings.ReplaceAll(d.Message, strings.Trim(token, `'"`), "<masked>")
	}
	for _, span := range s.secrets() {
		if span.Offset < d.Span.Offset && d.Span.End() <= span.End() {
			return strings.Replace(d.Message, "found `"+token+"`", "found something else", 1)
		}
	}
	return d.Message
}
