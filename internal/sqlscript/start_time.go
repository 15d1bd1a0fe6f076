// SPDX-License-Identifier: Apache-2.0

package sqlscript

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// clockTypes has the result types of the functions without arguments that read the clock.
var clockTypes = map[string]string{
	"now": "TIMESTAMPTZ", "get_current_timestamp": "TIMESTAMPTZ", "transaction_timestamp": "TIMESTAMPTZ",
	"localtimestamp": "TIMESTAMP", "current_localtimestamp": "TIMESTAMP",
	"today": "DATE", "current_date": "DATE",
	"localtime": "TIME", "current_localtime": "TIME",
}

// clockOperations has, for the functions that subtract their argument from the clock, the start of
// an equivalent call.
var clockOperations = map[string]string{"age": "age(%s::DATE, ", "ago": "subtract(%s::TIMESTAMPTZ, "}

// fitClock is fitColumns, but also decides whether now() is the constant Options.StartTime.
//
// It is in a script that only queries quoted paths. Rows of a declared table may arrive over time,
// so there the clock keeps running, unless the query is valid only with a constant.
func (p *Program) fitClock(f form) (catalog.Catalog, fault.Diagnostics) {
	allowed := p.mayFixClock()
	p.constantClock = allowed && p.hasOnlyQueries()
	definitions, errs := p.fitColumns(f)
	if !allowed || p.query == nil || len(errs) == 0 || errs[0].Code != fault.SQLVolatile {
		return definitions, errs
	}
	p.constantClock = true
	definitions, remaining := p.fitColumns(f)
	if len(remaining) == 0 && sqlparts.Endless(definitions, f.view) {
		return definitions, errs
	}
	return definitions, remaining
}

func (p *Program) mayFixClock() bool {
	return !p.options.StartTime.IsZero() && !p.options.Changes && !p.SetsClock()
}

// hasOnlyQueries reports whether each statement is a query, a view, or EXPLAIN of one.
func (p *Program) hasOnlyQueries() bool {
	return !slices.ContainsFunc(p.script, func(s parse.Parsed) bool { return queryOf(s.Stmt) == nil })
}

// clockEdits returns the edits that replace the clock in a statement with Options.StartTime.
func (p *Program) clockEdits(s ast.Statement) (edits []edit) {
	if !p.constantClock || s != p.query && !p.hasOnlyQueries() {
		return nil
	}
	start := p.options.StartTime.UTC().Format("TIMESTAMP '2006-01-02 15:04:05.000000'")
	lookups := map[*ast.SQLExpr]bool{} // FOR SYSTEM_TIME AS OF now() names a kind of join
	ast.InspectSQL(queryOf(s), func(node any) bool {
		if item, ok := node.(*ast.FromItem); ok {
			lookups[item.SystemTime] = true
		}
		call, ok := node.(*ast.SQLExpr)
		if !ok || call.Kind != ast.SQLCall || lookups[call] || call.Over != nil || p.definesFunction(call.Text) {
			return true
		}
		switch callee := call.Callee.Span; {
		case len(call.Args) == 0 && clockTypes[call.Text] != "":
			edits = append(edits, edit{call.Span, "(" + start + "::" + clockTypes[call.Text] + ")"})
		case len(call.Args) == 1 && clockOperations[call.Text] != "" && callee.Offset < call.Args[0].Span.Offset:
			parenthesis := lex.First(p.Original, callee.End())
			callee.Length = parenthesis.Span.End() - callee.Offset
			edits = append(edits, edit{callee, fmt.Sprintf(clockOperations[call.Text], start)})
		}
		return true
	})
	return edits
}

func (p *Program) definesFunction(name string) bool {
	return slices.ContainsFunc(p.script, func(s parse.Parsed) bool {
		function, ok := s.Stmt.(*ast.CreateUDF)
		return ok && string(function.DefName()) == name
	})
}
