// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// CompileViewOnce compiles a view to a query that computes its final rows. env.AdHoc must be set. Unlike
// CompileAdHoc, it also follows env.Bare, env.Sorted and env.TableBytes, so that it chooses the rows and orders the
// joins as CompileView does. The result has the columns of the view, hidden ones too, and no order.
//
// It fails if those rows depend on chance, or on the time at which input arrives.
func CompileViewOnce(v *ast.CreateView, env Environment) (result *sqlapi.AdHocPlan, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(v.Name.Span)
	ctx.TableBytes = env.TableBytes
	bound := bind.New(ctx, env).View(v, nil)
	if bound.Limit != nil || bound.Query.Final || slices.ContainsFunc(plan.Nodes(bound.Query.Root), dependsOnTiming) {
		ctx.Fail(fault.SQLVolatile, "the rows of the view depend on time or chance", "")
	}
	q := rules.RewriteAdHoc(ctx, bound.Query)
	result, _ = stream.AdHoc(ctx, env, q, nil, nil)
	result.Order = nil
	var fields []plan.Field
	for i, output := range q.Outputs {
		result.Columns = append(result.Columns, sqlapi.ResultColumn{Name: output.Name, Type: output.Column.Type.Type, Field: i})
		fields = append(fields, plan.Field{Name: sqlapi.ResultField(i), Type: output.Column.Type})
	}
	result.Layout = plan.NewLayout(fields)
	return result, nil
}

// dependsOnTiming reports whether the rows of a node can differ between two runs over the same tables.
func dependsOnTiming(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Scan:
		return slices.ContainsFunc(n.Source.Fields, func(f plan.SourceField) bool { return f.ProcessingTime || f.Time != nil })
	case *plan.Join:
		if n.Current || n.Within != 0 {
			return true
		}
	}
	varies := func(e *plan.Expr) bool {
		numbersRows := e.Op == plan.OpCall && e.Text == "sql_arrival"
		return e.Op == plan.OpNow || e.Volatile && !numbersRows
	}
	return slices.ContainsFunc(plan.Exprs(n), func(e *plan.Expr) bool { return e.Contains(varies) })
}
