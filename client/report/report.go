// SPDX-License-Identifier: Apache-2.0

// Package report draws the diagnostics of a statement for people, as `nervix` and the C library show them.
package report

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// Source is a text of statements that diagnostics point into.
type Source struct {
	text    string
	secrets []fault.Span
}

// NewSource reads a text once, for any number of diagnostics. It need not be well formed.
func NewSource(text string) Source { return Source{text, secretSpans(text)} }

// Render draws a diagnostic with its source line and a caret; a line that may hold a password is left out.
func (s Source) Render(d fault.Diagnostic) string {
	if !d.Located || !s.hides(d.Span.Offset) {
		return d.Render(s.text)
	}
	line, column := fault.Position(s.text, d.Span.Offset)
	d.Located = false
	head, rest, _ := strings.Cut(d.Render(s.text), "\n")
	return fmt.Sprintf("%s\n --> line %d, column %d (not shown, it may hold a password)\n%s", head, line, column, rest)
}

// Warning is Render for what refuses nothing.
func (s Source) Warning(d fault.Diagnostic) string {
	return "warning" + strings.TrimPrefix(s.Render(d), "error")
}
