// SPDX-License-Identifier: Apache-2.0

package sql

import "github.com/nervix-go/nervix/host/sql/sqlapi"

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
func Compiler() *sqlapi.Compiler {
	return &sqlapi.Compiler{
		CompileTable:   CompileTable,
		CompileCapture: CompileCapture,
		CompileView:    CompileView,
		CompileScan:    CompileScan,
	}
}
