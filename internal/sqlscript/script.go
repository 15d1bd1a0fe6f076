// SPDX-License-Identifier: Apache-2.0

// Package sqlscript expands the input of `nervixd sql` to an ordinary program. It adds a domain and START,
// a table for each quoted path, and a view with an emitter for a last query.
package sqlscript

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/internal/scaffold"
	"github.com/nervix-go/nervix/internal/sourcemap"
)

// impliedPrefix begins the names of the objects that a script implies.
const impliedPrefix = "sql__"

// DropOutput undoes Program.CreateOutput.
const DropOutput = "DROP EMITTER " + string(model.QueryOutput)

// Options say how a script is expanded.
type Options struct {
	// Directory is the absolute directory at which relative paths start.
	Directory string
	// Confined rejects quoted paths outside Directory.
	Confined bool
	// SampleBytes is how much text is examined for each quoted path, or 0 for all of it.
	SampleBytes int
	// Dates adds WITH DATES to the emitter of the last query.
	Dates bool
	// StartTime is the value of now() in a query whose input ends. If it is zero, the clock runs.
	StartTime time.Time
	Pace      Pace
	// CSV applies to all quoted paths.
	CSV scaffold.CSVOptions
	// Changes asks for the changes of the last query instead of its final rows.
	Changes    bool
	Connectors planner.Connectors
	// Sources resolves LIKE SOURCE and mirrors.
	Sources infer.Describer
}

// A Program is the expansion of a script.
type Program struct {
	// Text is NSPL, and Statements its parsed form.
	Text       string
	Statements []parse.Parsed
	// FileRoot is the directory that contains all quoted paths.
	FileRoot string
	Tables   []*Table
	// Catalogs has the definitions of each domain, as if it had never run.
	Catalogs []catalog.Catalog
	// Plan is that of the last query, or nil if the script has none. Schema has the fields of its rows.
	Plan   *sql.Plan
	Schema *ast.CreateSchema
	// CreateOutput is set if the last query is updating and only its final rows are wanted. The caller
	// executes it at the end of the input. It creates an emitter, which starts with the current rows.
	CreateOutput string
	// View stands for the last query. Repeatable means that its sources end and can be read again.
	View       ident.Ref
	Repeatable bool
	// NoWarnings means that the program is known to cause no warning, so the caller need not compile it for them.
	NoWarnings bool

	sourcemap.Map
	script  []parse.Parsed
	query   *ast.QueryStatement
	options Options
	// usesWholeStructs reports that a result depends on all members of some struct.
	usesWholeStructs bool
	// tableAt has the table for each use of a quoted path.
	tableAt map[*ast.FromItem]*Table
	// verb is describeVerb or summarizeVerb if one precedes the last query.
	verb string
	// constantClock replaces now() with Options.StartTime.
	constantClock bool
}

// IsImplied reports whether Expand generates objects like def: for a last query or a quoted path.
func IsImplied(def ast.Definition) bool {
	name := def.DefName()
	if table, ok := def.(*ast.CreateTable); ok {
		name = table.Source.Client.Name
	}
	return strings.HasPrefix(string(name), impliedPrefix)
}

// IsHelper reports whether an implied object is of no interest to the user, unlike the query and its tables.
func IsHelper(name ident.Name) bool {
	return strings.HasPrefix(string(name), impliedPrefix) && name != sqlparts.QueryView && name != sqlparts.SortedView
}

// Expand infers the tables of a script and validates it. The errors refer to text.
func Expand(text string, o Options) (*Program, fault.Diagnostics) {
	text, verb := replaceShorthands(text)
	script, errs := parse.Text(text)
	if len(errs) > 0 {
		return nil, errs
	}
	if len(script) == 0 {
		errs = reject(fault.SQLUnsupported, fault.Span{}, "the script has no statements",
			"write a query, such as SELECT * FROM 'data.csv'")
		errs[0].Located = false
		return nil, errs
	}
	p := &Program{Map: sourcemap.Map{Original: text}, script: script, options: o, FileRoot: o.Directory, verb: verb}
	if errs := rejectWrites(script); len(errs) > 0 {
		return nil, errs
	}
	if errs := p.checkPace(); len(errs) > 0 {
		return nil, errs
	}
	if errs := p.findQuery(); len(errs) > 0 {
		return nil, errs
	}
	if errs := p.inferTables(); len(errs) > 0 {
		return nil, errs
	}

	draft, definitions, errs := p.validateDraft()
	if len(errs) > 0 {
		return nil, errs
	}
	final := draft
	final.needed = p.neededColumns()
	for _, t := range p.Tables {
		t.Notes = append(t.Notes, t.TextNotes(final.needed)...)
		if note := t.HeaderNote(p.namedColumns()); note != "" {
			t.Notes = append(t.Notes, note)
		}
		for _, column := range p.zonedColumns() {
			if t.LacksOffsets(column) {
				t.Notes = append(t.Notes, fmt.Sprintf("%q has no offset, so AT TIME ZONE converts it from UTC; "+
					"for local times, write %s::TIMESTAMP AT TIME ZONE", column, print.SQLName(column)))
			}
		}
		if final.needed == nil && t.SkippedFiles > 0 {
			t.Notes = append(t.Notes,
				fmt.Sprintf("%d files were not examined and may have other columns; --sample-all examines them", t.SkippedFiles))
		}
		if final.needed == nil && t.IgnoresNewKeys() {
			t.Notes = append(t.Notes, "keys that first appear beyond the sample are left out; --sample-all finds them")
		}
	}
	if p.query == nil {
		return p, p.generate(final)
	}
	finite := !o.Changes && !sqlparts.Endless(definitions, draft.view)
	if verb == summarizeVerb {
		if !finite {
			return nil, reject(fault.SQLUnsupported, p.query.Span, "SUMMARIZE of changing rows is not supported",
				"read sources that end, without --changes; or select min(COLUMNS(*)), max(COLUMNS(*))")
		}
		if errs := p.compileQuery(definitions, draft.view); len(errs) > 0 {
			return nil, errs
		}
		final.prefix = p.summaryPrefix()
		final.suffix = summarySuffix
	}
	if finite && (p.sortsOrLimits() || verb == summarizeVerb) {
		final.view = sqlparts.SortedView
	}
	prunesColumns := len(p.Tables) > 0 && (final.needed != nil) != (draft.needed != nil)
	if prunesColumns || final.view != draft.view { // otherwise the draft is the final form
		definitions, errs = p.validate(final)
	}
	if len(errs) > 0 {
		return nil, errs
	}
	if errs := p.compileQuery(definitions, final.view); len(errs) > 0 {
		return nil, errs
	}
	p.Repeatable = !sqlparts.Endless(definitions, final.view) && model.CoversHistory(definitions, p.Plan)
	if finite && p.Plan.Updating {
		p.CreateOutput, final.output = final.createOutput(), false
	}
	return p, p.generate(final)
}

// validateDraft chooses and validates the first form of the script.
func (p *Program) validateDraft() (form, catalog.Catalog, fault.Diagnostics) {
	draft := form{view: sqlparts.QueryView, output: !p.EndsWithDescribe(), dates: p.options.Dates}

	// Most scripts are valid, and the input of a sorted query usually ends. Trying the final form of such a
	// script first saves a compilation.
	if p.query != nil && p.verb == "" {
		likely := draft
		likely.needed = p.neededColumns()
		if !p.options.Changes && p.sortsOrLimits() {
			likely.view = sqlparts.SortedView
		}
		p.constantClock = p.mayFixClock() && p.hasOnlyQueries()
		definitions, errs := p.validate(likely)
		if len(errs) == 0 && (likely.view == draft.view || !sqlparts.Endless(definitions, likely.view)) {
			return likely, definitions, nil
		}
	}

	// This draft has all columns, so that an error can suggest them.
	definitions, errs := p.fitClock(draft)
	return draft, definitions, errs
}

// sortsOrLimits reports whether the caller may have to sort or limit the rows of the last query.
func (p *Program) sortsOrLimits() bool { return p.query.Query.Limited() || p.hasOrderBy() }

// compileQuery sets Plan, Schema and View from the view that stands for the last query.
func (p *Program) compileQuery(definitions catalog.Catalog, view ident.Name) (errs fault.Diagnostics) {
	find := func(kind ident.Kind) ast.Definition {
		return definitions.Find(ident.Ref{Domain: definitions.Domain, Kind: kind, Name: view})
	}
	p.Schema = find(ident.KindSchema).(*ast.CreateSchema)
	p.View = definitions.Ref(find(ident.KindView))
	p.Plan, errs = model.CompileView(sql.Compiler(), definitions, find(ident.KindView).(*ast.CreateView))
	return p.Locate(errs)
}

// EndsWithDescribe reports whether the script asks only for the columns of its last query. The
// caller then prints them with PrintColumns, and does not run the program.
func (p *Program) EndsWithDescribe() bool { return p.verb == describeVerb }

// EndsWithExplain reports whether the last statement of the script is EXPLAIN, SHOW TABLES or SHOW VIEWS.
func (p *Program) EndsWithExplain() bool {
	switch p.script[len(p.script)-1].Stmt.(type) {
	case *ast.Explain, *ast.ExplainView, *ast.ShowRelations:
		return true
	}
	return false
}

// IsSingleQuery reports whether the script has a query, and otherwise only declares what that reads.
func (p *Program) IsSingleQuery() bool {
	return p.query != nil && !slices.ContainsFunc(p.script, func(s parse.Parsed) bool {
		switch s.Stmt.(type) {
		case *ast.QueryStatement, *ast.CreateTable, *ast.CreateClient, *ast.CreateCodec, *ast.CreateSchema, *ast.CreateWire:
			return false
		}
		return true
	})
}

// hasOrderBy reports whether the script has an ORDER BY. Even that of a subquery or view can sort the result.
func (p *Program) hasOrderBy() bool {
	for t := lex.First(p.Original, 0); t.Kind != lex.EOF; t = lex.After(p.Original, t) {
		if t.IsWord("ORDER") && lex.After(p.Original, t).IsWord("BY") {
			return true
		}
	}
	return false
}

func reject(code fault.Code, at fault.Span, message, hint string) fault.Diagnostics {
	return fault.Diagnostics{fault.At(fault.StageCheck, code, at, message, hint)}
}

// findQuery sets p.query.
func (p *Program) findQuery() fault.Diagnostics {
	for _, s := range p.script {
		if _, starts := s.Stmt.(*ast.Start); starts {
			continue
		}
		if p.query != nil && p.verb != "" {
			return reject(fault.SQLUnsupported, s.Span, p.verb+" must be the last statement, and the only query",
				"run the other statements separately")
		}
		if p.query != nil {
			return reject(fault.SQLUnsupported, p.query.Span, "a query before the last statement is not supported",
				"give it a name with CREATE VIEW, or move it to the end")
		}
		p.query, _ = s.Stmt.(*ast.QueryStatement)
	}
	return nil
}

// A form has the choices in which the expansions of one script differ.
type form struct {
	// view is the name of the last query, and output adds its emitter.
	view   ident.Name
	output bool
	dates  bool // see Options.Dates
	// prefix and suffix enclose the text of the last query.
	prefix, suffix string
	// needed selects the columns of inferred tables. It is nil for all.
	needed func(column string) bool
}

func (f form) createOutput() string {
	text := fmt.Sprintf("CREATE EMITTER %s FROM %s TO STDOUT ENCODE JSON", model.QueryOutput, f.view)
	if f.dates {
		text += " WITH DATES"
	}
	return text
}

// CreatesDomain reports whether a script has a domain of its own, so that none is implied.
func CreatesDomain(script []parse.Parsed) bool {
	return slices.ContainsFunc(script, func(s parse.Parsed) bool {
		_, ok := s.Stmt.(*ast.CreateDomain)
		return ok
	})
}

// generate sets Text and Statements.
func (p *Program) generate(f form) fault.Diagnostics {
	p.Reset()
	if !CreatesDomain(p.script) {
		p.Insert(p.options.Pace.createDomain()+";\nUSE sql;\n", fault.Span{})
	}
	var start *ast.Start
	created := map[*Table]bool{}
	for _, s := range p.script {
		if own, ok := s.Stmt.(*ast.Start); ok {
			start = own
			continue
		}
		for _, item := range pathsOf(s.Stmt) {
			if t := p.tableAt[item]; !created[t] {
				created[t] = true
				p.Insert(t.Statements(t.Name, impliedPrefix+"file_"+t.Name, f.needed), item.Path.Span)
			}
		}
		p.copyStatement(s, f)
	}
	if p.query != nil && f.output {
		p.Insert(f.createOutput()+";\n", p.query.Span)
	}
	if start != nil {
		p.Copy(start.Span.Offset, start.Span.End())
	} else {
		p.Insert(p.options.Pace.start(), fault.Span{})
	}
	var errs fault.Diagnostics
	p.Text = p.Generated()
	p.Statements, errs = parse.Text(p.Text)
	return p.Locate(errs)
}

// An edit replaces a part of the script.
type edit struct {
	span fault.Span
	text string
}

// copyStatement copies a statement with tables in place of its paths. A query becomes a view.
func (p *Program) copyStatement(s parse.Parsed, f form) {
	end := ";\n"
	if q, ok := s.Stmt.(*ast.QueryStatement); ok {
		s.Span = q.Query.Text.Span
		p.Insert("CREATE VIEW "+string(f.view)+" AS "+f.prefix, s.Span)
		end = f.suffix + end
	}
	edits := p.clockEdits(s.Stmt)
	for _, item := range pathsOf(s.Stmt) {
		edits = append(edits, edit{item.Path.Span, "`" + p.tableAt[item].Name + "`"})
	}
	slices.SortFunc(edits, func(a, b edit) int { return a.span.Offset - b.span.Offset })
	from := s.Span.Offset
	for _, e := range slices.Compact(edits) { // a syntax tree can hold a node twice
		p.Copy(from, e.span.Offset)
		p.Insert(e.text, e.span)
		from = e.span.End()
	}
	p.Copy(from, s.Span.End())
	p.Insert(end, s.Span)
}

// validate generates a form and checks it offline. If there is a query, it returns the definitions of
// its domain.
func (p *Program) validate(f form) (definitions catalog.Catalog, errs fault.Diagnostics) {
	if errs := p.generate(f); len(errs) > 0 {
		return definitions, errs
	}
	script := planner.Script{Connectors: p.options.Connectors, Sources: p.options.Sources}
	for _, s := range p.Statements {
		script.Next(s.Stmt)
	}
	partial := slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.Partial })
	for _, finding := range script.Findings {
		if partial && finding.Code == fault.SQLName {
			finding.Hint += "; --sample-all finds columns that first appear late in the input"
		}
		if finding.Code == fault.ConstructSensitive && p.query != nil && p.OriginOf(finding.Span.Offset) == p.query.Span {
			explainSensitive(&finding.Diagnostic)
		}
		errs = append(errs, finding.Diagnostic)
	}
	p.NoWarnings = p.query != nil && len(script.Warnings()) == 0
	p.Catalogs = script.Catalogs()
	p.usesWholeStructs = slices.ContainsFunc(p.Catalogs, usesWholeStructs)
	if len(errs) > 0 || p.query == nil {
		return definitions, p.Locate(errs)
	}
	for _, c := range script.Catalogs() {
		if c.Domain == script.Selected && c.Find(ident.Ref{Domain: c.Domain, Kind: ident.KindView, Name: f.view}) != nil {
			return c, p.Locate(checkOutput(c))
		}
	}
	return definitions, reject(fault.SQLUnsupported, p.query.Span, "the query depends on more than this script shows",
		"create its domain and tables in the script, and COMMIT any transaction before it")
}

// explainSensitive rewrites an error about the emitter of the last query in terms of that query.
func explainSensitive(d *fault.Diagnostic) {
	if d.Cause == construct.SensitiveSortKey {
		d.Message = "a key of ORDER BY is sensitive, and the order of the rows would reveal it"
		d.Hint = "sort by another column, or by leak_sensitive(column)"
		return
	}
	d.Hint = "leave the column out, as in SELECT * EXCLUDE (column), or write leak_sensitive(column)"
}

// checkOutput rejects other emitters that write to standard output.
func checkOutput(c catalog.Catalog) fault.Diagnostics {
	output := c.Find(ident.Ref{Domain: c.Domain, Kind: ident.KindEmitter, Name: model.QueryOutput})
	if output == nil {
		return nil
	}
	stdout := output.(*ast.CreateEmitter).Sink.Form
	for def := range c.OfKind(ident.KindEmitter) {
		if def != output && def.(*ast.CreateEmitter).Sink.Form == stdout {
			return reject(fault.SQLUnsupported, def.Where(), "TO STDOUT is not supported beside a query",
				"write this output to a file, or remove the query")
		}
	}
	return nil
}

// DisplayName returns the name of an object for a summary.
func DisplayName(name ident.Name) ident.Name {
	if name == sqlparts.SortedView {
		name = sqlparts.QueryView
	}
	return ident.Name(strings.TrimPrefix(string(name), impliedPrefix))
}

// rejectWrites reports the first statement that needs the session of a server.
func rejectWrites(script []parse.Parsed) fault.Diagnostics {
	for _, s := range script {
		table, isTable := s.Stmt.(*ast.CreateTable)
		if isTable && table.Writable || ast.TraitsOf(s.Stmt).Class == ast.ClassRows {
			return reject(fault.SQLUnsupported, s.Span, "writable tables, COPY and SUBSCRIBE need `nervixd serve`",
				"in a script, rows come from VALUES or a source such as FROM FILE 'in.csv' DECODE CSV, "+
					"and an emitter writes them")
		}
	}
	return nil
}
