// SPDX-License-Identifier: Apache-2.0

// Package report formats the diagnostics of a statement in the same way as the nervix command and
// the C library.
package report

import (
	"fmt"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/fault"
)

// Source is the NSPL text that diagnostics refer to.
type Source struct {
	text string
	// findSecrets caches secretSpans. It is nil in the zero value.
	findSecrets func() []fault.Span
}

// NewSource returns a Source that can render any number of diagnostics. The first one scans text for
// secrets. The text need not be valid NSPL.
func NewSource(text string) Source {
	return Source{text, sync.OnceValue(func() []fault.Span { return secretSpans(text) })}
}

func (s Source) secrets() []fault.Span {
	if s.findSecrets == nil {
		return nil
	}
	return s.findSecrets()
}

// Render formats a diagnostic with its source line and a caret. It omits the line if that may
// contain a password.
func (s Source) Render(d fault.Diagnostic) string {
	if !d.Located || !s.hides(d.Span.Offset) {
		return d.Render(s.text)
	}
	line, column := fault.Position(s.text, d.Span.Offset)
	d.Message, d.Located = s.Message(d), false
	head, rest, _ := strings.Cut(d.Render(s.text), "\n")
	return fmt.Sprintf("%s\n --> line %d, column %d (not shown, it may hold a password)\n%s", head, line, column, rest)
}

// Warning is like [Source.Render], but labels the diagnostic as a warning instead of an error.
func (s Source) Warning(d fault.Diagnostic) string {
	return "warning" + strings.TrimPrefix(s.Render(d), "error")
}
