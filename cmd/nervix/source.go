// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"sort"

	"github.com/nervix-go/nervix/client/report"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/session/script"
	"github.com/nervix-go/nervix/internal/envtemplate"
)

// source is the whole input. Spans count the bytes of text until they are shown.
type source struct {
	text       string
	statements []parse.Parsed
	// program maps text to what the user wrote, and shown renders diagnostics in that.
	program envtemplate.Program
	shown   report.Source
}

// defect is a diagnostic of a statement that was not sent. Statements count from 1.
type defect struct {
	statement int
	fault.Diagnostic
}

// parseSource parses the input; with defects the source is only good for showing them.
func parseSource(text string) (*source, []defect) {
	return parseProgram(envtemplate.Program{Original: text, Text: text})
}

// expandSource is parseSource for a program file, whose options may refer to environment variables.
func expandSource(text string) (*source, []defect) {
	program, errs := envtemplate.Expand(text, os.LookupEnv)
	src, defects := parseProgram(program)
	return src, append(defects, src.numbered(errs)...)
}

func parseProgram(p envtemplate.Program) (*source, []defect) {
	list, problems := script.Parse(p.Text)
	return &source{text: p.Text, statements: list, program: p, shown: report.NewSource(p.Original)}, defectsOf(problems)
}

func defectsOf(problems []script.Problem) (defects []defect) {
	for _, p := range problems {
		defects = append(defects, defect{p.Statement, p.Diagnostic})
	}
	return defects
}

// text of one statement, as it is sent.
func (s *source) textOf(p parse.Parsed) string { return s.text[p.Span.Offset:p.Span.End()] }

// locate moves the diagnostics of a statement, as the node gave them, to the whole input. One without a place gets that of the statement.
func (s *source) locate(p parse.Parsed, list fault.Diagnostics) fault.Diagnostics {
	return script.Locate(p.Span, list)
}

// render draws a diagnostic whose place counts bytes of the whole input.
func (s *source) render(d fault.Diagnostic) string { return s.shown.Render(s.inUserText(d)) }

// warning is render for a warning.
func (s *source) warning(d fault.Diagnostic) string { return s.shown.Warning(s.inUserText(d)) }

func (s *source) inUserText(d fault.Diagnostic) fault.Diagnostic {
	return s.program.Locate(fault.Diagnostics{d})[0]
}

// numberAt is the statement that a place lies in.
func (s *source) numberAt(at fault.Span) int {
	return max(sort.Search(len(s.statements), func(i int) bool { return s.statements[i].Span.Offset > at.Offset }), 1)
}

// numbered gives diagnostics of a text without syntax errors their statements.
func (s *source) numbered(list fault.Diagnostics) (defects []defect) {
	for _, d := range list {
		defects = append(defects, defect{s.numberAt(d.Span), d})
	}
	return defects
}

// readSource reads a file with parseSource or expandSource, and prints its errors.
func (p printer) readSource(path string, parseText func(string) (*source, []defect)) (*source, error) {
	text, err := readFile(p.in, path)
	if err != nil {
		return nil, err
	}
	src, defects := parseText(text)
	if len(defects) > 0 {
		p.defects(src, defects)
		return nil, told(exitUsage)
	}
	return src, nil
}
