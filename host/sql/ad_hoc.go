// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// CompileAdHoc compiles a query that runs once. env.AdHoc must be set. explain returns the plan as a tree.
func CompileAdHoc(
	q *ast.Query, env Environment,
) (result *sqlapi.AdHocPlan, explain sqlapi.Explainer, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	if slices.ContainsFunc(env.AdHoc.Parameters, func(p sqlapi.Parameter) bool { return p.Type.Scalar == types.Invalid }) {
		inferParameters(q, env)
	}
	ctx := plan.NewContext(q.Span)
	bound := bind.New(ctx, env).AdHoc(q)

	// Without the sensitive results, the rules remove all that only those need. Whatever sensitive value remains
	// can influence the other results, their number or their order.
	public := withoutMasked(bound)
	rewritten := rules.RewriteAdHoc(ctx, public)
	rejectSensitive(ctx, rewritten, bound.Limit, bound.Offset)
	if env.AdHoc.ForWrite && len(public.Outputs) < len(bound.Query.Outputs) {
		rewritten = rules.RewriteAdHoc(ctx, bound.Query)
	}

	result, explain = stream.AdHoc(ctx, env, rewritten, bound.Limit, bound.Offset)
	result.InOrder, result.Warning = bound.InOrder, bound.Warning
	computed := 0
	var fields []plan.Field
	for i, sensitive := range bound.Sensitive {
		output := bound.Query.Outputs[i]
		column := sqlapi.ResultColumn{
			Name: output.Name, Type: output.Column.Type.Type, Sensitive: sensitive, Field: sqlapi.None,
			Origin: bound.Origins[i],
		}
		fields = append(fields, plan.Field{Name: sqlapi.ResultField(i), Type: output.Column.Type})
		if env.Dialect.Postgres {
			column.Refinement = output.Column.Type.Refinement()
		}
		if bound.NumericText[i] {
			column.Refinement = sqlapi.NumericText
		}
		if signal := bound.Signals[i]; signal != "" {
			column.Signal, column.Type = signal, types.Of(types.Bool)
		}
		if !sensitive || env.AdHoc.ForWrite {
			column.Field = computed
			computed++
		}
		result.Columns = append(result.Columns, column)
	}
	result.Layout = plan.NewLayout(fields)
	result.Layout.Enums = bound.Enums
	return result, explain, nil
}

// SensitiveResults is bind.SensitiveResults.
func SensitiveResults(view *ast.CreateView, env Environment, marked func(relation, field ident.Name) bool) []bool {
	return bind.SensitiveResults(view, env, marked)
}

// inferParameters binds a query only to find the types of its parameters. Errors are left to the next binding.
func inferParameters(q *ast.Query, env Environment) {
	var ignored fault.Diagnostics
	defer plan.Recover(&ignored)
	binder := bind.New(plan.NewContext(q.Span), env)
	binder.Inferring = true
	binder.AdHoc(q)
}

// withoutMasked returns a query without its sensitive results, except those by which it is sorted.
func withoutMasked(bound bind.AdHoc) *plan.Query {
	q := *bound.Query
	q.Outputs, q.Key = nil, nil
	for i, output := range bound.Query.Outputs {
		sorts := func(key plan.SortKey) bool { return key.Value.Column == output.Column }
		if output.Hidden || !bound.Sensitive[i] || slices.ContainsFunc(q.Order, sorts) {
			q.Outputs = append(q.Outputs, output)
		}
	}
	return &q
}

// rejectSensitive fails if a plan, or one of some further expressions, reads or computes a sensitive value.
func rejectSensitive(ctx *plan.Context, q *plan.Query, exprs ...*plan.Expr) {
	for _, n := range plan.Nodes(q.Root) {
		exprs = append(exprs, plan.Exprs(n)...)
	}
	for _, key := range q.Order {
		exprs = append(exprs, key.Value)
	}
	if at := slices.IndexFunc(exprs, (*plan.Expr).HasSensitivePart); at >= 0 {
		ctx.FailAt(exprs[at].Span, fault.ConstructSensitive,
			"joins, groups, WHERE and ORDER BY cannot read a sensitive column, because the result would reveal its values",
			"use other columns")
	}
}

// IsPostgresFunction is scalar.IsPostgresFunction.
func IsPostgresFunction(name string) bool { return scalar.IsPostgresFunction(name) }
