// SPDX-License-Identifier: Apache-2.0

package nodes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Workspace is a directory in which a test works as a user does: it writes programs and input files,
// runs nervix and nervixd there, and reads the output files. File names are relative to Dir. Every
// method fails the test on an error.
type Workspace struct {
	t testing.TB
	// Dir is the working directory of all commands, and the file root of the server.
	Dir string
	// Node is the server that Nervix and Apply connect to. Serve sets it.
	Node *Node
}

// Row is one line of an NDJSON file. Numbers are json.Number.
type Row map[string]any

// NewWorkspace returns an empty workspace that is removed when the test ends.
func NewWorkspace(t testing.TB) *Workspace { return &Workspace{t: t, Dir: t.TempDir()} }

// Path returns the absolute path of a file.
func (w *Workspace) Path(name string) string { return filepath.Join(w.Dir, name) }

// Write creates or replaces a file.
func (w *Workspace) Write(name, text string) {
	w.t.Helper()
	WriteFile(w.t, w.Path(name), []byte(text))
}

// Append adds lines to a file in one write, and creates the file if it is missing.
func (w *Workspace) Append(name string, lines ...string) {
	w.t.Helper()
	AppendFile(w.t, w.Path(name), strings.Join(lines, "\n")+"\n")
}

// Read returns the content of a file, or "" if it is missing.
func (w *Workspace) Read(name string) string {
	w.t.Helper()
	return string(ReadFile(w.t, w.Path(name)))
}

// Rows returns the complete lines of an NDJSON file.
func (w *Workspace) Rows(name string) (rows []Row) {
	w.t.Helper()
	for line := range bytes.Lines(ReadFile(w.t, w.Path(name))) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			break // the emitter is still writing it
		}
		decoder := json.NewDecoder(bytes.NewReader(line))
		decoder.UseNumber()
		var row Row
		if err := decoder.Decode(&row); err != nil {
			w.t.Fatalf("%s: %v in %s", name, err, line)
		}
		rows = append(rows, row)
	}
	return rows
}

// Fields returns the given fields of every row of an NDJSON file, such as "a,3 b,<nil>".
func (w *Workspace) Fields(name string, fields ...string) string {
	w.t.Helper()
	var rows []string
	for _, row := range w.Rows(name) {
		var values []string
		for _, field := range fields {
			values = append(values, fmt.Sprint(row[field]))
		}
		rows = append(rows, strings.Join(values, ","))
	}
	return strings.Join(rows, " ")
}

// AwaitRows waits until an NDJSON file has at least n rows.
func (w *Workspace) AwaitRows(name string, n int) {
	w.t.Helper()
	Eventually(w.t, fmt.Sprintf("%s has %d rows", name, n), func() bool { return len(w.Rows(name)) >= n })
}

// ExpectRows waits for as many rows as want has, and requires Fields to return want.
func (w *Workspace) ExpectRows(name, want string, fields ...string) {
	w.t.Helper()
	w.AwaitRows(name, len(strings.Fields(want)))
	if got := w.Fields(name, fields...); got != want {
		w.t.Fatalf("%s has %v = %s, want %s", name, fields, got, want)
	}
}

// ExpectUnordered is ExpectRows for rows in any order.
func (w *Workspace) ExpectUnordered(name, want string, fields ...string) {
	w.t.Helper()
	rows := slices.Sorted(strings.FieldsSeq(want))
	w.AwaitRows(name, len(rows))
	got := slices.Sorted(strings.FieldsSeq(w.Fields(name, fields...)))
	if !slices.Equal(got, rows) {
		w.t.Fatalf("%s has %v = %v, want %v", name, fields, got, rows)
	}
}

// Serve starts a server on the data directory "data". After Node.Stop or Node.Kill it restarts it.
func (w *Workspace) Serve(flags ...string) *Node {
	w.t.Helper()
	w.Node = Start(w.t, Options{Data: w.Path("data"), Root: w.Dir, Flags: flags})
	return w.Node
}

// Nervix runs the CLI, connected to Node if that is set.
func (w *Workspace) Nervix(arguments ...string) Finished {
	w.t.Helper()
	return Nervix(w.t, w.Node, w.Dir, arguments...)
}

// Exec runs a script in a domain with the CLI, requires it to succeed, and returns all that it printed.
func (w *Workspace) Exec(domain, script string) string {
	w.t.Helper()
	return w.Nervix("--domain", domain, "-c", script).Must(w.t)
}

// AwaitResponse repeats a statement in a domain until its response contains part. It ignores failures.
func (w *Workspace) AwaitResponse(domain, statement, part string) {
	w.t.Helper()
	s := w.Node.DialFor(w.t)
	defer s.Close()
	s.Use(domain)
	Eventually(w.t, statement+" shows "+part, func() bool {
		out, err := s.Try(statement)
		return err == nil && strings.Contains(out.Text, part)
	})
}

// Apply runs `nervix apply` on a program, requires it to succeed, and returns all that it printed.
func (w *Workspace) Apply(program string, flags ...string) string {
	w.t.Helper()
	w.Write("program.nspl", program)
	return w.Nervix(append([]string{"apply", "program.nspl"}, flags...)...).Must(w.t)
}

// Run runs `nervixd run` on a program until it ends.
func (w *Workspace) Run(program string, flags ...string) Finished {
	w.t.Helper()
	w.Write("program.nspl", program)
	return Run(w.t, w.Dir, append([]string{"run", "program.nspl"}, flags...)...)
}

// Must requires exit code 0, and returns standard output followed by standard error.
func (f Finished) Must(t testing.TB) string {
	t.Helper()
	if f.Code != 0 {
		t.Fatalf("exit code %d:\n%s%s", f.Code, f.Stdout, f.Stderr)
	}
	return f.Stdout + f.Stderr
}

// Script executes the statements of some scripts one by one. It splits them at every semicolon.
func (s *Session) Script(scripts ...string) {
	s.t.Helper()
	for statement := range strings.SplitSeq(strings.Join(scripts, ";"), ";") {
		if strings.TrimSpace(statement) != "" {
			s.Do(statement)
		}
	}
}
