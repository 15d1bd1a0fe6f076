// SPDX-License-Identifier: Apache-2.0

package print

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

var sqlReserved = strings.Fields(strings.ToLower(ast.SQLReservedWords))

// SQLName returns the name of a column or table for use in a query, in quotes if it needs them.
func SQLName(name string) string {
	if lex.IsWord(name) && name == strings.ToLower(name) && !slices.Contains(sqlReserved, name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func (p *printer) createTable(s *ast.CreateTable) {
	head := "CREATE TABLE " + name(s.Name) + LabelsClause(s.Labels) + parallelism(s.Parallelism)
	p.line(0, head+" "+s.Text.Value+retentionClause(s.Retention))
	if s.Writable {
		return
	}
	p.source(s.Source)
	if s.Decode != (ast.Coding{}) {
		p.line(2, "DECODE "+coding(s.Decode))
	}
	if s.OnError != nil {
		p.line(2, sqlMessagePolicy(s.OnError))
	}
}

func sqlMessagePolicy(m *ast.MessagePolicy) string {
	words := "ON MESSAGE ERROR " + m.Policy.String()
	if m.Policy == ast.PolicySendTo {
		words += " " + name(m.To)
	}
	return words
}

func (p *printer) createFunction(s *ast.CreateFunction) {
	m := s.Module
	p.line(0, "CREATE FUNCTION "+name(s.Name)+" RETURNS TABLE "+s.Text.Value)
	p.line(2, "LANGUAGE WASM USING RESOURCE "+name(m.Resource)+" "+version(m.Version)+" FILE "+text(m.File.Value))
	if m.MaxFuel.Value != 0 {
		p.line(2, "MAX FUEL "+simpleValue(m.MaxFuel))
	}
	if m.MaxMemory.Text != "" {
		p.line(2, "MAX MEMORY "+m.MaxMemory.Text)
	}
}

func (p *printer) createView(s *ast.CreateView) {
	head := "CREATE "
	if s.OrReplace {
		head += "OR REPLACE "
	}
	if s.Materialized {
		head += "MATERIALIZED "
	}
	head += "VIEW " + name(s.Name) + LabelsClause(s.Labels) + parallelism(s.Parallelism)
	if len(s.Query.Columns) > 0 {
		head += " " + columnList(s.Query.Columns)
	}
	if len(s.Key) > 0 {
		head += " PRIMARY KEY " + columnList(s.Key)
	}
	head += retentionClause(s.Retention)
	if s.OnError != nil {
		head += " " + sqlMessagePolicy(s.OnError)
	}
	if s.NotMaterialized {
		head += " NOT MATERIALIZED"
	}
	if s.AcceptLoss {
		head += " ACCEPT LOSS"
	}
	p.line(0, head+" AS")
	p.line(2, s.Query.Text.Value)
}

// ViewQuery returns a query that has the rows and the column names of a view.
func ViewQuery(view *ast.CreateView) string {
	q := view.Query
	if len(q.Columns) == 0 {
		return q.Text.Value
	}

	// EMIT FINAL and USING TIME ZONE must stay outside the subquery.
	text, end := q.Text.Value, len(q.Text.Value)
	if q.Final || q.Zone != "" {
		keyword := "USING"
		if q.Final {
			keyword = "EMIT"
		}
		for t := lex.SQL(text, 0); t.Kind != lex.EOF; t = lex.SQL(text, t.Span.End()) {
			if t.IsWord(keyword) {
				end = t.Span.Offset
			}
		}
	}
	return strings.TrimSpace("SELECT * FROM (" + text[:end] + ") AS v " + columnList(q.Columns) + " " + text[end:])
}

// Retention returns what follows the keyword RETENTION. r is nil for NONE.
func Retention(r *ast.Retention) string {
	if r == nil {
		return "NONE"
	}
	period := strings.TrimSpace(labelText(r.Amount) + " " + strings.ToUpper(r.Unit))
	return "INTERVAL " + period + " ON " + SQLName(r.Column.Text)
}

// retentionClause returns the clause RETENTION with a space before it, or "" if r is nil.
func retentionClause(r *ast.Retention) string {
	if r == nil {
		return ""
	}
	return " RETENTION " + Retention(r)
}

func (p *printer) createIndex(s *ast.CreateIndex) {
	head := "CREATE INDEX "
	if !s.Unnamed {
		head += objectName(s.DefKind(), s.Name) + LabelsClause(s.Labels) + " "
	}
	p.line(0, head+"ON "+name(s.Relation)+" "+columnList(s.Columns))
}

func columnList(columns []ast.SQLName) string {
	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = SQLName(column.Text)
	}
	return "(" + strings.Join(names, ", ") + ")"
}

func (p *printer) createMirror(s *ast.CreateMirror) {
	head := "CREATE MIRROR " + name(s.Name)
	if s.IncludingTypes {
		head += " INCLUDING TYPES"
	}
	p.line(0, head)
	p.connection("FROM ", s.Source, *s.Source.Form.Short().Source.Mirror, ast.Values{})
	p.globs("TABLES", s.Tables)
	p.globs("EXCEPT", s.Except)
	if s.Target != nil {
		p.connection("TO ", *s.Target, *s.Target.Form.Short().Sink.Mirror, ast.Values{})
	}
	if s.VerifyEvery != nil {
		p.line(1, "VERIFY EVERY "+s.VerifyEvery.Text)
	}
}

func (p *printer) verifyMirror(s *ast.VerifyMirror) {
	words := "VERIFY MIRROR " + name(s.Name)
	if s.Repair {
		words += " REPAIR"
	}
	p.line(0, words+format(s.Format))
}

func (p *printer) globs(keyword string, globs []ast.Text) {
	var items []string
	for _, glob := range globs {
		items = append(items, text(glob.Value))
	}
	if len(items) > 0 {
		p.line(2, keyword+" ("+strings.Join(items, ", ")+")")
	}
}

// LabelsClause returns the clause LABELS with a space before it, or "" if there are none.
func LabelsClause(labels ast.Labels) string {
	if len(labels) == 0 {
		return ""
	}
	return " LABELS " + labelList(labels)
}

func labelList(labels ast.Labels) string {
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		entries = append(entries, labelText(key)+" = "+labelText(labels[key]))
	}
	return "(" + strings.Join(entries, ", ") + ")"
}

// labelText returns a string that SQL and NSPL read alike.
func labelText(value string) string {
	if literal := text(value); literal[0] != '"' {
		return literal
	}
	return dollarQuoted(value)
}
