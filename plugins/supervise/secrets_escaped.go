// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// escapeSequence matches the escapes that a round of quoting adds, in Go, Python or JSON. Adjacent ones
// of bytes or of UTF-16 are one match, because a character can need several.
var escapeSequence = regexp.MustCompile(
	`\\[\\"'/abfnrtv]|(\\x[[:xdigit:]]{2})+|(\\u[[:xdigit:]]{4})+|\\U[[:xdigit:]]{8}`)

// maxQuotingRounds bounds the work on one text. Each round doubles the length of a backslash.
const maxQuotingRounds = 16

// redactEscaped replaces the secrets that were quoted repeatedly, as by a driver's error, a JSON record
// and the host's log. If there is one, the result loses those levels of quoting too.
func redactEscaped(text string, replacer *strings.Replacer) string {
	plain := text
	for round := 0; round < maxQuotingRounds && strings.Contains(plain, `\`); round++ {
		next := escapeSequence.ReplaceAllStringFunc(plain, unescape)
		if next == plain {
			break
		}
		plain = replacer.Replace(next)
		if plain != next {
			text = escapeControls(plain)
		}
	}
	return text
}

// unescape decodes a match of escapeSequence.
func unescape(sequence string) string {
	var decoded string
	var err error
	switch sequence[1] {
	case '\\', '"', '\'', '/':
		return sequence[1:]
	case 'x':
		return decodeBytes(sequence)
	case 'u': // unlike Go, JSON has surrogate pairs
		err = json.Unmarshal([]byte(`"`+sequence+`"`), &decoded)
	default:
		decoded, err = strconv.Unquote(`"` + sequence + `"`)
	}
	if err != nil {
		return sequence
	}
	return decoded
}

// decodeBytes decodes escapes like \xe9 as UTF-8, or else as Latin-1, which Python uses for a string.
func decodeBytes(sequence string) string {
	raw, _ := hex.DecodeString(strings.ReplaceAll(sequence, `\x`, "")) // the pattern has checked it
	if utf8.Valid(raw) {
		return string(raw)
	}
	var text strings.Builder
	for _, b := range raw {
		text.WriteRune(rune(b))
	}
	return text.String()
}

// escapeControls keeps a decoded text from forging lines of the log, or commands of a terminal.
func escapeControls(text string) string {
	var escaped strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			escaped.WriteRune(r)
		} else {
			escaped.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return escaped.String()
}
