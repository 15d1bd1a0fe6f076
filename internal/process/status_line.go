// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/term"
)

// IsTerminal reports whether f is a terminal.
func IsTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// A StatusLine shows progress on the last line of a terminal. A nil StatusLine shows nothing.
type StatusLine struct {
	mu    sync.Mutex
	shown bool
	// midLine reports that other output has begun a line, which the status must not overwrite.
	midLine bool
}

// NewStatusLine returns nil unless a person reads standard error.
func NewStatusLine(logFormat string) *StatusLine {
	if !IsTerminal(os.Stderr) || logFormat == "json" || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &StatusLine{}
}

// Set replaces the status. An empty text erases it.
func (s *StatusLine) Set(text string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draw(text)
}

func (s *StatusLine) draw(text string) {
	if !s.midLine && (s.shown || text != "") {
		fmt.Fprint(os.Stderr, "\r\x1b[K", text)
		s.shown = text != ""
	}
}

// Share returns a writer that erases the status before it writes to w.
func (s *StatusLine) Share(w io.Writer) io.Writer {
	if s == nil {
		return w
	}
	return sharedWriter{s, w}
}

type sharedWriter struct {
	status *StatusLine
	to     io.Writer
}

// Write implements io.Writer.
func (w sharedWriter) Write(p []byte) (int, error) {
	w.status.mu.Lock()
	defer w.status.mu.Unlock()
	w.status.draw("")
	w.status.midLine = !bytes.HasSuffix(p, []byte("\n"))
	return w.to.Write(p)
}
