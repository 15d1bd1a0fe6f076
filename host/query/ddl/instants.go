// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/expr/sqltime"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// WithFixedInstants returns the text of a statement. If that creates a table, the timestamptz literals in
// its defaults and checks get the offset that they have in a zone. Each write compiles those again, and
// would otherwise read them in its own zone.
func WithFixedInstants(text, zone string) string {
	stmt, _ := parse.Statement(text) // the control plane reports an error
	table, ok := stmt.(*ast.CreateTable)
	if !ok {
		return text
	}
	f := instantFixer{table: table, zone: zone}
	for _, column := range table.Columns {
		if column.Default != nil {
			f.visit(column.Default, column.Zoned)
		}
	}
	for _, check := range table.Checks {
		f.visit(check.Condition, false)
	}
	return parse.ApplyEdits(text, f.edits)
}

type instantFixer struct {
	table *ast.CreateTable
	zone  string
	edits []parse.Edit
}

// visit finds the literals in e. expected means that its context converts it to timestamptz.
func (f *instantFixer) visit(e *ast.SQLExpr, expected bool) {
	switch {
	case e.Kind == ast.SQLString && expected:
		// A literal that has a zone means the same in any other.
		utc, err := pgfunc.Normalize(e.Text, "timestamptz", f.zone)
		if elsewhere, _ := pgfunc.Normalize(e.Text, "timestamptz", "+00:01"); err == nil && elsewhere != utc {
			instant, _ := sqltime.ParseInstant([]byte(utc)) // Normalize has written it
			fixed := pgfunc.AppendInstant(nil, instant, pgfunc.LoadZone(""), false)
			f.edits = append(f.edits, parse.Edit{Span: e.Span, Text: "'" + string(fixed) + "'"})
		}
	case e.Kind == ast.SQLCast:
		expected = f.isInstant(e)
	default:
		expected = unifiesOperands(e) && slices.ContainsFunc(e.Args, f.isInstant)
	}
	for _, arg := range e.Args {
		f.visit(arg, expected)
	}
}

// unifiesOperands reports whether a literal among the operands of e gets the type of the others.
func unifiesOperands(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLOperator && e.Text != "||" && e.Text != "simple case" ||
		e.IsCall("coalesce", "nullif", "greatest", "least", "age")
}

// isInstant reports whether e is a timestamptz, as far as its syntax tells.
func (f *instantFixer) isInstant(e *ast.SQLExpr) bool {
	switch {
	case e.Kind == ast.SQLColumn:
		i := f.table.ColumnIndex(e.Names[len(e.Names)-1].Text)
		return i >= 0 && f.table.Columns[i].Zoned
	case e.Kind == ast.SQLCast:
		return slices.Equal(e.TypeNames, []string{"TIMESTAMPTZ"})
	case slices.Contains([]string{"+", "-", "case", "coalesce", "nullif", "greatest", "least", "date_trunc"}, e.Text):
		return slices.ContainsFunc(e.Args, f.isInstant)
	}
	return e.IsCall("now")
}
