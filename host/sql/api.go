// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// The inputs and outputs of the compiler.
type (
	Catalog     = sqlapi.Catalog
	Column      = sqlapi.Column
	Environment = sqlapi.Environment
	Plan        = sqlapi.Plan
	Scan        = sqlapi.Scan
	SortField   = sqlapi.SortField
)

// Compiler returns the compiler in the form that package model takes.
func Compiler() *sqlapi.Compiler { return CompilerWith(rules.List) }

// FileStatistics describes the files that match a path or glob below a root. 0 stands for unknown.
type FileStatistics interface {
	Bytes(root, path string) int64
	// DistinctValues estimates the number of different values in a column.
	DistinctValues(root, path, column string) int64
}

// CompilerWithSizes returns a compiler that plans joins and aggregations by the statistics of tables over files
// that end, and by the rows that tables and views store. It uses neither if statistics is nil or
// Environment.TableBytes is set.
//
// storedRows returns 0 for an unknown number. It is called only for the inputs of a view whose plan could
// depend on it, and may be nil.
func CompilerWithSizes(statistics FileStatistics, storedRows func(relation ident.Name) int64) *sqlapi.Compiler {
	type fileCatalog interface {
		File(ast.Definition) (root, path string)
	}
	c := Compiler()
	c.CompileView = func(v *ast.CreateView, env Environment) (*Plan, fault.Diagnostics, fault.Diagnostics) {
		files, ok := env.Catalog.(fileCatalog)
		if !ok || statistics == nil || env.TableBytes != nil {
			return CompileView(v, env)
		}
		locate := func(table ident.Name) (root, path string) {
			ingestor := env.Catalog.Find(ident.Ref{Kind: ident.KindIngestor, Name: table})
			if ingestor == nil || env.Endless(table) {
				return "", ""
			}
			return files.File(ingestor)
		}
		remember := func(key string, read func() int64) int64 {
			if env.Statistics == nil {
				return read()
			}
			if _, known := env.Statistics[key]; !known {
				env.Statistics[key] = read()
			}
			return env.Statistics[key]
		}
		env.TableBytes = func(table ident.Name) int64 {
			if root, path := locate(table); path != "" {
				return remember(string(table), func() int64 { return statistics.Bytes(root, path) })
			}
			return 0
		}
		env.DistinctValues = func(table ident.Name, column string) int64 {
			if root, path := locate(table); path != "" && v.Parallelism.Count() <= 1 {
				return remember(string(table)+"."+column, func() int64 { return statistics.DistinctValues(root, path, column) })
			}
			return 0
		}
		if storedRows == nil || env.Keep != nil { // the latter reads operators instead of tables
			return CompileView(v, env)
		}
		return compileView(v, env, rules.List, func(relation ident.Name) int64 {
			return remember("rows of "+string(relation), func() int64 { return storedRows(relation) })
		})
	}
	return c
}

// CompilerWith returns a compiler that applies only some of rules.List. It must have all that are not optional.
func CompilerWith(list []rules.Rule) *sqlapi.Compiler {
	return &sqlapi.Compiler{
		CompileTable:   CompileTable,
		CompileCapture: CompileCapture,
		CompileScan:    CompileScan,
		CompileView: func(v *ast.CreateView, env Environment) (*Plan, fault.Diagnostics, fault.Diagnostics) {
			return compileView(v, env, list, nil)
		},
	}
}

// FunctionNames returns the names of the built-in functions that a query can call.
func FunctionNames() []string { return scalar.FunctionNames() }
