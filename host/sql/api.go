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

// CompilerWithSizes returns a compiler that orders joins by the sizes of tables over files that end. fileBytes
// returns 0 if it does not know a size, and may be nil. Environment.TableBytes takes precedence if it is set.
func CompilerWithSizes(fileBytes func(root, path string) int64) *sqlapi.Compiler {
	type fileCatalog interface {
		File(ast.Definition) (root, path string)
	}
	c := Compiler()
	c.CompileView = func(v *ast.CreateView, env Environment) (*Plan, fault.Diagnostics, fault.Diagnostics) {
		if env.TableBytes != nil {
			return CompileView(v, env)
		}
		env.TableBytes = func(table ident.Name) int64 {
			files, ok := env.Catalog.(fileCatalog)
			ingestor := env.Catalog.Find(ident.Ref{Kind: ident.KindIngestor, Name: table})
			if !ok || fileBytes == nil || ingestor == nil || env.Endless(table) {
				return 0
			}
			root, path := files.File(ingestor)
			if path == "" {
				return 0
			}
			return fileBytes(root, path)
		}
		return CompileView(v, env)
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
			return compileView(v, env, list)
		},
	}
}

// FunctionNames returns the names of the built-in functions that a query can call.
func FunctionNames() []string { return scalar.FunctionNames() }
