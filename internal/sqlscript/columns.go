// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// Describe returns the table of a script that consists of DESCRIBE 'path'. For any other script, it
// returns neither a table nor errors.
func Describe(text string, o Options) (*Table, fault.Diagnostics) {
	verb := lex.First(text, 0)
	if verb.Kind != lex.Word || !strings.EqualFold(verb.Text, "DESCRIBE") {
		return nil, nil
	}
	path := lex.After(text, verb)
	if path.Kind != lex.String {
		return nil, nil
	}
	end := lex.After(text, path)
	if end.Kind == lex.Sign && end.Text == ";" {
		end = lex.After(text, end)
	}
	if end.Kind != lex.EOF {
		return nil, reject(fault.SQLUnsupported, end.Span, "DESCRIBE of a path must be the whole script",
			"run the other statements separately")
	}
	p := &Program{options: o, FileRoot: o.Directory}
	inferred, errs := p.infer(&ast.Text{Value: path.Text, Span: path.Span}, readOptions{o.CSV, o.SampleBytes})
	if len(errs) > 0 {
		return nil, errs
	}
	inferred.Notes = append(inferred.Notes, inferred.TextNotes(nil)...)
	if note := inferred.HeaderNote(func(string) bool { return false }); note != "" {
		inferred.Notes = append(inferred.Notes, note)
	}
	return &Table{Table: inferred, Path: path.Text}, nil
}

// fitColumns is validate, but lets the script decide what the data leaves open: the columns of empty
// input, and the types of columns that have only nulls. Each round adds a column that the script names
// or uses up a type of one, so the loop ends.
func (p *Program) fitColumns(f form) (catalog.Catalog, fault.Diagnostics) {
	var reported fault.Diagnostics
	firstUse := map[string]fault.Span{}
	for {
		definitions, errs := p.validate(f)
		if len(errs) == 0 {
			return definitions, nil
		}
		// If no type fits an expression, report its error under the first one.
		if reported == nil || reported[0].Span != errs[0].Span || reported[0].Code != errs[0].Code {
			reported = errs
		}
		if !p.adjustColumns(errs[0], firstUse) {
			p.explainTextColumns(&reported[0])
			if p.options.CSV.Header == nil {
				p.explainHeaders(&reported[0])
			}
			return definitions, reported
		}
	}
}

// adjustColumns changes the columns within the span of an error, and reports whether it could.
// firstUse records the expression that chooses the type of each column; no other may change that type.
func (p *Program) adjustColumns(d fault.Diagnostic, firstUse map[string]fault.Span) (changed bool) {
	for _, column := range p.columnsIn(d.Span) {
		if d.Code == fault.SQLType {
			firstUse[column] = cmp.Or(firstUse[column], d.Span)
		}
		retype := d.Code == fault.SQLType && firstUse[column] == d.Span
		adjust := func(t *Table) bool {
			return d.Code == fault.SQLName && t.AddColumn(column) || retype && t.TryNextType(column)
		}
		changed = slices.ContainsFunc(p.Tables, adjust) || changed
	}
	return changed
}

// explainTextColumns replaces the hint of a type error if odd values have made one of its columns a VARCHAR.
func (p *Program) explainTextColumns(d *fault.Diagnostic) {
	if d.Code != fault.SQLType {
		return
	}
	for _, column := range p.columnsIn(d.Span) {
		for _, t := range p.Tables {
			d.Hint = cmp.Or(t.TextNote(column), d.Hint)
		}
	}
}

// explainHeaders extends the hint for an unknown name if the names of a CSV file may have been misread.
func (p *Program) explainHeaders(d *fault.Diagnostic) {
	for _, t := range p.Tables {
		if hint := t.NamesHint(); hint != "" && d.Code == fault.SQLName {
			d.Hint += "; " + hint
			return
		}
	}
}

// columnsIn returns the distinct columns that a part of the script names.
func (p *Program) columnsIn(span fault.Span) (columns []string) {
	for _, name := range parse.Names(p.Original) {
		column := p.spelling(name.Span)
		inside := name.Span.Offset >= span.Offset && name.Span.End() <= span.End()
		if name.Class == parse.ClassColumn && inside && !slices.Contains(columns, column) {
			columns = append(columns, column)
		}
	}
	return columns
}

// namedColumns returns a test for the columns that the script names.
func (p *Program) namedColumns() func(string) bool {
	named := map[string]bool{}
	for _, name := range parse.Names(p.Original) {
		if name.Class == parse.ClassColumn {
			named[p.spelling(name.Span)] = true
		}
	}
	return func(column string) bool { return named[strings.ToLower(column)] }
}

// zonedColumns returns the distinct names to which the script applies AT TIME ZONE once, with another zone
// than UTC. The result then depends on whether they hold instants or local times.
func (p *Program) zonedColumns() (columns []string) {
	next := func(t lex.Token) lex.Token { return lex.After(p.Original, t) }
	for t := lex.First(p.Original, 0); t.Kind != lex.EOF; t = next(t) {
		at := next(t)
		if t.Kind == lex.String || !at.IsWord("AT") {
			continue
		}
		zone := next(next(next(at)))
		if !strings.EqualFold(zone.Text, "UTC") && !next(zone).IsWord("AT") && !slices.Contains(columns, t.Text) {
			columns = append(columns, t.Text)
		}
	}
	return columns
}

// spelling returns a name of the script in lower case, without its quotes.
func (p *Program) spelling(name fault.Span) string {
	return strings.ToLower(strings.Trim(p.Original[name.Offset:name.End()], "\"`"))
}
