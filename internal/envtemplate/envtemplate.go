// SPDX-License-Identifier: Apache-2.0

// Package envtemplate replaces {{ env.NAME }} in the CONFIG and connector options of a program.
//
// Only commands that read a program import it. The server and the client libraries must not, or the
// author of a statement could read their environment.
package envtemplate

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/internal/sourcemap"
)

var (
	reference = regexp.MustCompile(`\{\{\s*env\.([A-Za-z_][A-Za-z0-9_]*)\s*\}\}`)
	// opening also matches misspelled references, which would otherwise be used as addresses or paths.
	opening = regexp.MustCompile(`(?i)\{\{[\s\p{Z}]*env[\s\p{Z}]*\.`)
)

// A Program is a text before and after its references were replaced.
type Program struct {
	// Original is the text to show to the user, and Text the one to execute.
	Original, Text string

	positions *sourcemap.Map // nil if nothing was replaced
}

// Locate converts the positions of diagnostics from Text to Original. It does not modify list.
func (p Program) Locate(list fault.Diagnostics) fault.Diagnostics {
	if p.positions == nil {
		return list
	}
	return p.positions.Locate(list)
}

// Expand replaces each reference with the value that lookup, usually os.LookupEnv, returns. A value
// only ever becomes the content of a string, and is not searched for further references. Line breaks
// after its text are removed.
//
// The diagnostics name unset variables and malformed references, never a value. With them, or with a
// syntax error, which is left to the caller's parser, the text is returned unchanged.
func Expand(text string, lookup func(name string) (string, bool)) (Program, fault.Diagnostics) {
	var errs fault.Diagnostics
	program := rewrite(text, func(template *ast.Literal) string {
		reject := func(message, hint string) {
			if len(errs) < parse.MaxDiagnostics {
				errs = append(errs, fault.At(fault.StageResolve, fault.ModelOption, template.Span, message, hint))
			}
		}
		malformed := len(opening.FindAllStringIndex(template.Text, -1))
		expanded := reference.ReplaceAllStringFunc(template.Text, func(match string) string {
			malformed--
			name := reference.FindStringSubmatch(match)[1]
			value, set := lookup(name)
			if !set {
				reject("the environment variable "+name+" is not set", "export "+name+" before you run this command")
			} else if !utf8.ValidString(value) {
				reject("the environment variable "+name+" is not valid UTF-8", "convert its value to UTF-8")
			}
			// Files of variables and Secrets often add a line break, which would select another source.
			return cmp.Or(strings.TrimRight(value, "\r\n"), value)
		})
		if malformed > 0 {
			reject("this string has a malformed reference to an environment variable",
				"write {{ env.NAME }}, where NAME has letters, digits and '_'; there are no defaults or filters")
		}
		return print.Expr(&ast.Literal{Kind: ast.LiteralString, Text: expanded})
	})
	if len(errs) > 0 {
		return Program{Original: text, Text: text}, errs
	}
	return program, nil
}

// Escape returns an equivalent program in which Expand replaces nothing. It is for definitions from a
// server, where a reference is ordinary text that another user may have written.
func Escape(text string) string {
	return rewrite(text, func(template *ast.Literal) string {
		var escaped strings.Builder
		for _, r := range template.Text {
			if r == '\\' || r == '\'' || unicode.IsControl(r) {
				fmt.Fprintf(&escaped, `\%04X`, r)
			} else {
				escaped.WriteRune(r)
			}
		}
		return "U&'" + escaped.String() + "'"
	}).Text
}

// rewrite replaces each string token that has a reference with the token that replace returns.
func rewrite(text string, replace func(template *ast.Literal) string) Program {
	templates := findTemplates(text)
	if len(templates) == 0 {
		return Program{Original: text, Text: text}
	}
	m := &sourcemap.Map{Original: text}
	copied := 0
	for _, template := range templates {
		at := template.Span
		m.Copy(copied, at.Offset)
		if text[at.Offset-1] != ' ' { // U&'..' would merge with a keyword before it
			m.Insert(" ", at)
		}
		m.Insert(replace(template), at)
		copied = at.End()
	}
	m.Copy(copied, len(text))
	return Program{Original: text, Text: m.Generated(), positions: m}
}

// findTemplates returns the options that have a reference, in the order of the text. A string of the
// form U&'..' is never a template.
func findTemplates(text string) (templates []*ast.Literal) {
	if !opening.MatchString(text) {
		return nil
	}
	statements, errs := parse.Text(text)
	if len(errs) > 0 {
		return nil
	}
	for _, s := range statements {
		for _, option := range optionsOf(s.Stmt) {
			at := option.Value.Span
			token := lex.Next(text, at.Offset)
			isString := token.Kind == lex.String && token.Span == at // a list of columns is an option too
			if isString && !strings.EqualFold(text[at.Offset:at.Offset+2], "U&") && opening.MatchString(token.Text) {
				templates = append(templates, option.Value)
			}
		}
	}
	slices.SortFunc(templates, func(a, b *ast.Literal) int { return a.Span.Offset - b.Span.Offset })
	return templates
}

// optionsOf returns the CONFIG entries and connector options in a statement or one of its clauses.
func optionsOf(syntax any) (options []ast.MapEntry) {
	switch s := syntax.(type) {
	case *ast.CreateClient:
		return s.Config.Entries
	case *ast.CreateCodec:
		return optionsOf(s.Body)
	case *ast.ProtobufCodec:
		return s.Config.Entries
	case *ast.Explain:
		return optionsOf(s.Statement)
	case ast.Source:
		return s.Options.Entries
	case ast.Sink:
		return s.Options.Entries
	case *ast.Alter:
		for _, op := range s.Ops {
			options = append(options, optionsOf(op.Value)...)
		}
	case ast.Statement:
		if connection, _ := ast.ConnectionOf(s); connection != nil {
			return connection.Options.Entries
		}
	}
	return options
}
