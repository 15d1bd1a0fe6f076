// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// CompileScan compiles `SELECT columns FROM view [WHERE] [ORDER BY] [LIMIT] [OFFSET]` for rows of a schema.
func CompileScan(q *ast.Query, schema *types.Schema) (result *Scan, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(q.Span)
	bound := bind.New(ctx, Environment{}).Scan(q, schema)
	result = stream.CurrentRows(ctx, bound.Query, schema)
	result.Limit = bound.Limit
	result.Offset = bound.Offset
	return result, nil
}
