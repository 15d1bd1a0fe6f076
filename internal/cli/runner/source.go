// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"os"
	"sort"

	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/internal/cli"
	"github.com/nervix-go/nervix/internal/envtemplate"
)

// Source is the whole input. Spans count the bytes of text until they are shown.
type Source struct {
	Text       string
	Statements []parse.Parsed
	// program maps text to what the user wrote, and shown renders diagnostics in that.
	program envtemplate.Program
	shown   report.Source
}

// Defect is a diagnostic of a statement that was not sent. Statements count from 1.
type Defect struct {
	statement int
	fault.Diagnostic
}

// ParseSource parses the input. If it has errors, the source can only be used to print them.
func ParseSource(text string) (*Source, []Defect) {
	return parseProgram(envtemplate.Program{Original: text, Text: text})
}

// ExpandSource is ParseSource for a program file, whose options may refer to environment variables.
func ExpandSource(text string) (*Source, []Defect) {
	program, errs := envtemplate.Expand(text, os.LookupEnv)
	src, defects := parseProgram(program)
	return src, append(defects, src.Numbered(errs)...)
}

func parseProgram(p envtemplate.Program) (*Source, []Defect) {
	list, problems := script.Parse(p.Text)
	return &Source{Text: p.Text, Statements: list, program: p, shown: report.NewSource(p.Original)}, defectsOf(problems)
}

func defectsOf(problems []script.Problem) (defects []Defect) {
	for _, p := range problems {
		defects = append(defects, Defect{p.Statement, p.Diagnostic})
	}
	return defects
}

// TextOf returns the text of one statement, as it is sent.
func (s *Source) TextOf(p parse.Parsed) string { return s.Text[p.Span.Offset:p.Span.End()] }

// Locate converts positions within a statement to positions in the input. A diagnostic without one
// gets that of the statement.
func (s *Source) Locate(p parse.Parsed, list fault.Diagnostics) fault.Diagnostics {
	return script.Locate(p.Span, list)
}

// render formats a diagnostic whose span is relative to the whole input.
func (s *Source) render(d fault.Diagnostic) string { return s.shown.Render(s.inUserText(d)) }

// Warning renders a diagnostic as a warning, with the line that the user wrote.
func (s *Source) Warning(d fault.Diagnostic) string { return s.shown.Warning(s.inUserText(d)) }

func (s *Source) inUserText(d fault.Diagnostic) fault.Diagnostic {
	return s.program.Locate(fault.Diagnostics{d})[0]
}

// StatementAt returns the number of the statement that contains a position.
func (s *Source) StatementAt(at fault.Span) int {
	return max(sort.Search(len(s.Statements), func(i int) bool { return s.Statements[i].Span.Offset > at.Offset }), 1)
}

// Numbered assigns each diagnostic to its statement. The script must have no syntax errors.
func (s *Source) Numbered(list fault.Diagnostics) (defects []Defect) {
	for _, d := range list {
		defects = append(defects, Defect{s.StatementAt(d.Span), d})
	}
	return defects
}

// ReadSource reads a file with ParseSource or ExpandSource, and prints its errors.
func (p Printer) ReadSource(path string, parseText func(string) (*Source, []Defect)) (*Source, error) {
	text, err := readFile(p.In, path)
	if err != nil {
		return nil, err
	}
	src, defects := parseText(text)
	if len(defects) > 0 {
		p.Defects(src, defects)
		return nil, cli.SilentExit(cli.ExitUsage)
	}
	return src, nil
}
