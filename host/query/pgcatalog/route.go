// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Route tells who runs a statement.
type Route int

const (
	// Executor is for a statement that needs nothing of PostgreSQL's dialect, or that uses the rows of
	// users. The executor of ordinary queries reads the catalog with Scan.
	Executor Route = iota
	// Interpreter is for a query of definitions or settings. Prepare compiles it.
	Interpreter
	// ExecutorFirst is for a query of status relations, which often computes with times. Only if the
	// executor rejects it should Prepare be tried, which has functions such as pg_get_userbyid.
	ExecutorFirst
)

// RouteOf chooses who runs a statement. defined reports whether the database has a table, view or
// function with the given name; such an object hides the catalog's, unless the query names the schema
// pg_catalog. defined may be nil.
//
// RouteOf parses only queries that contain a name from the catalog.
func RouteOf(text string, defined func(name string) bool) Route {
	hidden := func(name string) bool { return defined != nil && defined(name) }
	isRelation := func(name string) bool {
		return strings.HasPrefix(name, "pg_") && findSystemRelation("", name) != nil && !hidden(name)
	}
	var previous string
	var mentioned, afterFrom bool
	for word := range syntax.Words(text) {
		if previous == "" && !slices.Contains([]string{"select", "with", "values", "table"}, word) {
			return Executor
		}
		relation := isSystemSchema(word) || isRelation(word)
		mentioned = mentioned || relation || isSystemFunction(word) || isSystemType(word)
		afterFrom = afterFrom || relation && (previous == "from" || previous == "join")
		previous = word
	}
	if !mentioned {
		return Executor
	}
	parsed, failure := syntax.Parse(text)
	if failure == nil {
		return routeParsed(parsed, hidden)
	}

	// The error is the interpreter's to report if the query seems to read the catalog, and is not valid
	// in the other dialect either.
	if _, faults := parse.Statement(text); afterFrom && len(faults) > 0 {
		return Interpreter
	}
	return Executor
}

// routeParsed is RouteOf for a query that the interpreter can parse.
func routeParsed(parsed *syntax.Statement, hidden func(name string) bool) Route {
	var readsDefinitions, readsStatus, callsOther bool
	for _, t := range parsed.Tables {
		relation := findSystemRelation(t.Schema, t.Name)
		name := strings.TrimPrefix(t.Schema+"."+t.Name, ".")
		isReserved := isSystemSchema(t.Schema) || strings.HasPrefix(name, "pg_") && !strings.HasPrefix(t.Schema, "pg_temp")
		switch {
		case t.Call != nil:
			callsOther = callsOther || functions()[t.Call.Name] == nil
		case t.Query != nil, t.Schema == "" && parsed.CommonTables[t.Name]:
		case !isSystemSchema(t.Schema) && hidden(name), relation == nil && !isReserved:
			return Executor
		case relation != nil && relation.showsStatus():
			readsStatus = true
		default:
			readsDefinitions = true
		}
	}
	isSignal := func(e *syntax.Expr) bool {
		return e.Name == string(sqlapi.CancelBackend) || e.Name == string(sqlapi.TerminateBackend)
	}
	isSystemName := func(e *syntax.Expr) bool {
		switch {
		case isSystemSchema(e.Qualifier) && !callsOther:
			return true
		case e.Kind == syntax.Cast:
			return isSystemType(strings.TrimPrefix(e.Name, "_"))
		case e.Kind == syntax.Keyword:
			// In the other dialect, a word such as user can name a column.
			return isSystemFunction(e.Name) && len(parsed.Tables) == 0
		}
		return isSystemFunction(e.Name) && !hidden(e.Name)
	}
	switch {
	case slices.ContainsFunc(parsed.Names, isSignal):
		return Executor
	case readsStatus:
		return ExecutorFirst
	case readsDefinitions, slices.ContainsFunc(parsed.Names, isSystemName):
		return Interpreter
	}
	return Executor
}

func isSystemFunction(name string) bool {
	overloads := functions()[name]
	return overloads != nil && overloads[0].system
}

func isSystemType(name string) bool { return name == "oid" || aliasKinds[name] != "" }
