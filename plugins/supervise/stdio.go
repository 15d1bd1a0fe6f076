// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// OutputMessage is the message under which the lines that a connector prints are logged.
const OutputMessage = "connector output"

// Bounds of what a connector may say: more is dropped and counted, and nothing it says slows the data path.
const (
	maxLine       = 64 << 10  // bytes of a line that are kept
	maxLogged     = 4 << 10   // bytes of a line in the log
	maxTrace      = 256 << 10 // bytes of a panic trace that are kept
	linesPerSec   = 100
	lineBurst     = 400
	keptLines     = 20
	reportDropped = 5 * time.Second
	traceWindow   = 10 * time.Second // how long printing a stack trace may take
)

// outputLog turns the standard error (and stray standard output) of one process into log records. Its readers never wait for it.
type outputLog struct {
	log *slog.Logger

	mu struct {
		sync.Mutex
		last     []string         // the last lines, for status
		trace    []byte           // the output since the last line that looked like the start of a panic
		traceEnd osclock.Deadline // trace is stale from then on
		stacks   bool             // all further output is the stack dump that the host has asked for
		tokens   float64
		filled   vtime.Mono
		dropped  uint64
		reported vtime.Mono
	}
}

func newOutputLog(log *slog.Logger) *outputLog {
	s := &outputLog{log: log}
	s.mu.tokens, s.mu.filled, s.mu.reported = lineBurst, osclock.Mono(), osclock.Mono()
	return s
}

// readLines returns each line of r without its end, cut at maxLine, until r ends.
func readLines(r io.Reader, each func(line []byte)) {
	in := bufio.NewReaderSize(r, maxLine)
	cut := false
	for {
		line, err := in.ReadSlice('\n')
		switch {
		case err == bufio.ErrBufferFull && !cut:
			each(line)
			cut = true
		case err == bufio.ErrBufferFull: // the rest of a long line is dropped
		case cut:
			cut = false
		case len(line) > 0:
			each([]byte(strings.TrimRight(string(line), "\r\n")))
		}
		if err != nil && err != bufio.ErrBufferFull {
			return
		}
	}
}

// traceLocked collects what may be a stack trace. Child processes share the connector's standard
// error and print "fatal error: " too, so only the connector's exit proves a panic.
func (s *outputLog) traceLocked(line []byte) {
	if s.mu.traceEnd.Left() <= 0 {
		s.mu.trace = nil
		if !startsPanic(line) {
			return
		}
		s.mu.traceEnd = osclock.After(traceWindow)
	}
	s.appendTraceLocked(line)
}

// expectStacks collects the rest of the output for one record, which finish logs.
func (s *outputLog) expectStacks() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.stacks, s.mu.trace = true, nil
}

func (s *outputLog) appendTraceLocked(line []byte) {
	if len(s.mu.trace)+len(line) < maxTrace {
		s.mu.trace = append(append(s.mu.trace, line...), '\n')
	}
}

// line logs one line of output.
func (s *outputLog) line(b []byte) {
	text := printable(b, maxLogged)
	s.mu.Lock()
	if s.mu.stacks {
		s.appendTraceLocked(b)
		s.mu.Unlock()
		return
	}
	s.traceLocked(b)
	if len(s.mu.last) == keptLines {
		s.mu.last = append(s.mu.last[:0], s.mu.last[1:]...)
	}
	s.mu.last = append(s.mu.last, text)
	ok, dropped := s.admitLocked()
	s.mu.Unlock()
	if dropped > 0 {
		s.log.Warn("connector logs too much, lines were dropped", "dropped", dropped)
	}
	if ok {
		s.emit(b, text)
	}
}

// admitLocked is a token bucket. dropped is nonzero when a report is due.
func (s *outputLog) admitLocked() (ok bool, dropped uint64) {
	now := osclock.Mono()
	s.mu.tokens = min(lineBurst, s.mu.tokens+now.Sub(s.mu.filled).Seconds()*linesPerSec)
	s.mu.filled = now
	if ok = s.mu.tokens >= 1; ok {
		s.mu.tokens--
	} else {
		s.mu.dropped++
	}
	if s.mu.dropped > 0 && now.Sub(s.mu.reported) >= reportDropped {
		dropped, s.mu.dropped, s.mu.reported = s.mu.dropped, 0, now
	}
	return ok, dropped
}

// emit logs a JSON record with its level and labels, and any other line at INFO.
func (s *outputLog) emit(b []byte, text string) {
	var record struct {
		Level    slog.Level `json:"level"`
		Msg      string     `json:"msg"`
		Ingestor any        `json:"source_name"` // pluginv1.SourceLogKey
		Emitter  any        `json:"sink_name"`   // pluginv1.SinkLogKey
		Trace    any        `json:"trace"`
	}
	if len(b) == 0 || b[0] != '{' || json.Unmarshal(b, &record) != nil || record.Msg == "" {
		s.log.Info(OutputMessage, "line", text)
		return
	}
	var attrs []any
	if name, _ := record.Ingestor.(string); name != "" {
		attrs = append(attrs, "ingestor", printable([]byte(name), maxLogged))
	}
	if name, _ := record.Emitter.(string); name != "" {
		attrs = append(attrs, "emitter", printable([]byte(name), maxLogged))
	}
	if trace, _ := record.Trace.(string); trace != "" && record.Level >= slog.LevelError {
		attrs = append(attrs, "trace", trace) // longer than maxLogged
	} else {
		attrs = append(attrs, "line", text)
	}
	s.log.Log(context.Background(), record.Level, "connector: "+printable([]byte(record.Msg), maxLogged), attrs...)
}

// levelOf returns the lowest of the four named levels that a logger writes.
func levelOf(log *slog.Logger) slog.Level {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn} {
		if log.Enabled(context.Background(), level) {
			return level
		}
	}
	return slog.LevelError
}

// finish is called once all output was read: if the process crashed after printing a stack trace,
// it logs the trace at ERROR and returns its first line. It also logs the stacks after expectStacks.
func (s *outputLog) finish(crashed bool) (headline string) {
	s.mu.Lock()
	trace, dropped, stacks := string(s.mu.trace), s.mu.dropped, s.mu.stacks
	s.mu.trace, s.mu.dropped = nil, 0
	s.mu.Unlock()
	if dropped > 0 {
		s.log.Warn("connector logs too much, lines were dropped", "dropped", dropped)
	}
	if trace != "" && stacks {
		s.log.Error("stacks of the killed connector", "trace", trace)
	}
	if trace == "" || stacks || !crashed {
		return ""
	}
	s.log.Error("connector panicked", "trace", trace)
	headline, _, _ = strings.Cut(trace, "\n")
	return printable([]byte(headline), maxLogged)
}

func (s *outputLog) lastLines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.mu.last...)
}

func startsPanic(b []byte) bool {
	for _, p := range []string{"panic: ", "fatal error: ", "runtime: goroutine stack exceeds", "SIGSEGV", "SIGABRT", "unexpected fault address"} {
		if strings.HasPrefix(string(b[:min(len(b), 64)]), p) {
			return true
		}
	}
	return false
}

// printable shows bytes of a connector safely: cut to n, control characters and broken text escaped.
func printable(b []byte, n int) string {
	more := ""
	if len(b) > n {
		b, more = b[:n], fmt.Sprintf("... (%d bytes)", len(b))
	}
	q := strconv.Quote(string(b))
	return strings.ReplaceAll(q[1:len(q)-1], `\"`, `"`) + more
}
