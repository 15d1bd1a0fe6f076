// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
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
