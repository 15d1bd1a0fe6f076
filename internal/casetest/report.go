// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/nervix-go/nervix/internal/casefile"
)

const (
	// A diff shows at most maxDiffRows rows, and diffContext matching ones around each difference.
	maxDiffRows = 100
	diffContext = 2
)

func (f *caseFile) title(c *Case) string {
	if c.Name == "" {
		return f.path
	}
	return f.path + ": " + c.Name
}

// locate returns an error in the form FILE:LINE: MESSAGE, which editors recognize.
func (f *caseFile) locate(err error) string {
	if e, ok := errors.AsType[*casefile.Error](err); ok {
		return fmt.Sprintf("%s:%d: %s", f.path, e.Line, e.Message)
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Sprintf("%s: %v", f.path, err)
}

// describe returns the indented details of a result: its failures, its warnings and, with either, the log.
func (f *caseFile) describe(r Result) string {
	var b strings.Builder
	for _, m := range r.Mismatches {
		fmt.Fprintf(&b, "  %s:%d: %s at %s: %d missing (-), %d unexpected (+)\n", f.path, m.Step.Line, m.Object,
			FormatTime(m.Now), m.Count(casefile.Missing), m.Count(casefile.Unexpected))
		writeDiff(&b, m.Edits)
		for _, note := range m.Notes {
			fmt.Fprintf(&b, "    note: %s\n", note)
		}
	}
	for _, err := range r.Errors[:min(len(r.Errors), maxDiffRows)] {
		fmt.Fprintf(&b, "  %s\n", f.locate(err))
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(&b, "  warning: %s\n", warning)
	}
	if b.Len() > 0 {
		for _, line := range r.Log {
			fmt.Fprintf(&b, "  log: %s\n", line)
		}
	}
	return b.String()
}

func writeDiff(b *strings.Builder, edits []casefile.Edit) {
	shown, hidden := 0, 0
	elide := func() {
		if hidden > 0 {
			fmt.Fprintf(b, "      (%d more rows)\n", hidden)
		}
		hidden = 0
	}
	for i, e := range edits {
		near := false
		for _, other := range edits[max(0, i-diffContext):min(len(edits), i+diffContext+1)] {
			near = near || other.Op != casefile.Matched
		}
		if !near || shown == maxDiffRows {
			hidden++
			continue
		}
		elide()
		fmt.Fprintf(b, "    %c %s\n", e.Op, casefile.Format(e.Text))
		shown++
	}
	elide()
}

type junitCounts struct {
	Tests    int `xml:"tests,attr"`
	Failures int `xml:"failures,attr"`
	Errors   int `xml:"errors,attr"`
}

type junitReport struct {
	XMLName xml.Name `xml:"testsuites"`
	junitCounts
	Suites []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	Name string `xml:"name,attr"`
	junitCounts
	Time  string      `xml:"time,attr"`
	Cases []junitCase `xml:"testcase"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	File    string        `xml:"file,attr"`
	Line    int           `xml:"line,attr,omitempty"`
	Time    string        `xml:"time,attr"`
	Failure *junitProblem `xml:"failure"`
	Error   *junitProblem `xml:"error"`
	Output  string        `xml:"system-out,omitempty"`
}

type junitProblem struct {
	Message string `xml:"message,attr"`
	Details string `xml:",chardata"`
}

// writeJUnit writes one suite for each file. An invalid file is one test case with an error.
func writeJUnit(path string, files []*caseFile) error {
	var report junitReport
	for _, f := range files {
		suite, seconds := junitSuite{Name: f.path}, 0.0
		if f.invalid != nil {
			message := f.locate(f.invalid)
			suite.Errors, suite.Cases = 1, []junitCase{{
				Name: filepath.Base(f.path), Class: f.path, File: f.path, Time: "0", Error: &junitProblem{message, message},
			}}
		}
		for i, r := range f.results {
			c := junitCase{
				Name: cmp.Or(f.cases[i].Name, filepath.Base(f.path)), Class: f.path, File: f.path, Line: f.cases[i].Line,
				Time: fmt.Sprintf("%.3f", r.Elapsed.Seconds()),
			}
			details := f.describe(r)
			if len(r.Mismatches) == 0 && len(r.Errors) == 0 {
				c.Output = details
			} else {
				first, _, _ := strings.Cut(details, "\n")
				c.Failure = &junitProblem{strings.TrimSpace(first), details}
				suite.Failures++
			}
			suite.Cases, seconds = append(suite.Cases, c), seconds+r.Elapsed.Seconds()
		}
		suite.Tests, suite.Time = len(suite.Cases), fmt.Sprintf("%.3f", seconds)
		report.Suites = append(report.Suites, suite)
		report.Tests += suite.Tests
		report.Failures += suite.Failures
		report.Errors += suite.Errors
	}
	text, err := xml.MarshalIndent(report, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o777)
	}
	if err == nil {
		err = os.WriteFile(path, []byte(xml.Header+string(text)+"\n"), 0o666)
	}
	if err != nil {
		return fmt.Errorf("--junit: %w", err)
	}
	return nil
}
