// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// CompileTable returns the schema, relay and ingestor of a table, which all have its name.
// A table with a key has further definitions, and no ingestor if it is captured; see CompileCapture.
func CompileTable(t *ast.CreateTable, env Environment) (result *Plan, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(t.Name.Span)
	binder := bind.New(ctx, env)
	result = stream.Table(ctx, env, binder.Table(t, env.Retained))
	result.Reads = binder.Inlined()
	if env.Dialect.Postgres && !env.Dialect.ExactProducts && !t.Writable { // it may have computed columns
		result.Layout.Dialect = ast.RoundingDialect
	}
	return result, nil
}

// CompileCapture returns the ingestor that the tables of one replication slot share, and its schema. Both
// are named after the first table. The tables must be compiled, and their definitions be in the catalog.
func CompileCapture(tables []*ast.CreateTable, env Environment) (definitions []ast.Definition, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(tables[0].Name.Span)
	defer ctx.Pin()()
	var bound []*plan.Table
	for _, t := range tables {
		bound = append(bound, bind.New(ctx, env).StoredTable(t))
	}
	return stream.Capture(ctx, env, bound), nil
}
