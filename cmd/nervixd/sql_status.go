// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/term"
)

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }

// A statusLine shows progress on the last line of a terminal. A nil statusLine shows nothing.
type statusLine struct {
	mu    sync.Mutex
	shown bool
	// midLine reports that other output has begun a line, which the status must not overwrite.
	midLine bool
}

// newStatusLine returns nil unless a person reads standard error.
func newStatusLine(logFormat string) *statusLine {
	if !isTerminal(os.Stderr) || logFormat == "json" || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return &statusLine{}
}

// set replaces the status. An empty text erases it.
func (s *statusLine) set(text string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draw(text)
}

func (s *statusLine) draw(text string) {
	if !s.midLine && (s.shown || text != "") {
		fmt.Fprint(os.Stderr, "\r\x1b[K", text)
		s.shown = text != ""
	}
}

// share returns a writer that erases the status before it writes to w.
func (s *statusLine) share(w io.Writer) io.Writer {
	if s == nil {
		return w
	}
	return sharedWriter{s, w}
}

type sharedWriter struct {
	status *statusLine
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
