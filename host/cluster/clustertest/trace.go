// SPDX-License-Identifier: Apache-2.0

package clustertest

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// A Trace records the events of a simulation up to the first violation of an invariant. It is safe
// for concurrent use.
type Trace struct {
	elapsed func() time.Duration

	mu        sync.Mutex
	lines     []string
	violation string
}

// NewTrace returns a trace whose times count from now.
func NewTrace() *Trace {
	start := osclock.Mono()
	return &Trace{elapsed: func() time.Duration { return osclock.Mono().Sub(start) }}
}

// Logf records an event.
func (t *Trace) Logf(format string, args ...any) { t.record(fmt.Sprintf(format, args...), false) }

// Failf records a violation. Only the first one counts.
func (t *Trace) Failf(format string, args ...any) { t.record(fmt.Sprintf(format, args...), true) }

func (t *Trace) record(text string, violates bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.violation != "" {
		return
	}
	t.lines = append(t.lines, fmt.Sprintf("%8.3fs %s", t.elapsed().Seconds(), text))
	if violates {
		t.violation = text
	}
}

// Violation returns the first violation, or "".
func (t *Trace) Violation() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.violation
}

// String returns a line for each event.
func (t *Trace) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, "\n")
}

// Logger returns a logger that adds to the trace of the cluster while the process is alive.
func (p *Process) Logger(level slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(traceWriter{p}, &slog.HandlerOptions{Level: level}))
}

type traceWriter struct{ p *Process }

func (w traceWriter) Write(line []byte) (int, error) {
	_, message, _ := bytes.Cut(line, []byte("msg="))
	if w.p.Alive() {
		w.p.c.config.Trace.Logf("    %v: %s", w.p.ID, bytes.TrimSpace(message))
	}
	return len(line), nil
}
