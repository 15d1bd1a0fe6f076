// SPDX-License-Identifier: Apache-2.0

// Package plain keeps foreign text from acting on a terminal. What would act is written as `\u001b`, which means the same character inside a
// JSON string, and a byte that is no UTF-8 as `\x9b`.
package plain

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Acts says whether a character moves the cursor, begins an escape code or turns the direction of what follows.
func Acts(r rune) bool {
	return unicode.IsControl(r) || r >= '\u2028' && r <= '\u202e' || r >= '\u2066' && r <= '\u2069'
}

// Line escapes everything that acts, so the result is one line and one cell of a table.
func Line(s string) string { return escape(s, false) }

// Text is Line that keeps tabs and line ends, LF or CRLF.
func Text(s string) string { return escape(s, true) }

func escape(s string, layout bool) string {
	var b strings.Builder
	copied := 0
	for i, r := range s {
		switch {
		case r >= ' ' && r <= '~', layout && (r == '\n' || r == '\t' || strings.HasPrefix(s[i:], "\r\n")):
		case Acts(r):
			fmt.Fprintf(&b, `%s\u%04x`, s[copied:i], r)
			copied = i + utf8.RuneLen(r)
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			fmt.Fprintf(&b, `%s\x%02x`, s[copied:i], s[i])
			copied = i + 1
		}
	}
	return b.String() + s[copied:]
}

// Writer passes on the Text of each write. A write must not end inside a character.
type Writer struct{ To io.Writer }

// Write implements io.Writer.
func (w Writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Text(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
