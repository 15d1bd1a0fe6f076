// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/keep"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// CompileView compiles a view. The plan is nil if there are errors.
func CompileView(v *ast.CreateView, env Environment) (result *Plan, warnings, errs fault.Diagnostics) {
	return compileView(v, env, rules.List, nil)
}

// compileView is CompileView with a list of rules, and with plan.Context.StoredRows.
func compileView(
	v *ast.CreateView, env Environment, list []rules.Rule, storedRows func(ident.Name) int64,
) (result *Plan, warnings, errs fault.Diagnostics) {
	if v.NotMaterialized {
		result, errs = compileComputed(v, env)
		return result, nil, errs
	}
	result, warnings, errs = compileMaintained(v, env, list, storedRows)
	if len(errs) == 0 || !mayCompute(v, env) {
		return result, warnings, errs
	}
	computed, computedErrs := compileComputed(v, env)
	switch {
	case computed != nil:
		return computed, fault.Diagnostics{computedNotice(v, errs[0])}, nil
	case v.Query.IsRecursive(): // errs only says that
		return nil, nil, computedErrs
	}
	return nil, nil, errs
}

// compileMaintained compiles a view to operators that follow the changes of its inputs.
func compileMaintained(
	v *ast.CreateView, env Environment, list []rules.Rule, storedRows func(ident.Name) int64,
) (result *Plan, warnings, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(v.Name.Span)
	ctx.StoredRows = storedRows
	c := &viewCompiler{rules: list, plans: map[ident.Name]*Plan{}}
	result = c.compile(ctx, v, env)
	return result, ctx.Warnings, nil
}

// A viewCompiler compiles a view, and those of its inputs that were stored without an ast.Layout.
type viewCompiler struct {
	rules []rules.Rule
	// plans has the results. An entry is nil while its view is being compiled.
	plans map[ident.Name]*Plan
}

func (c *viewCompiler) compile(ctx *plan.Context, v *ast.CreateView, env Environment) *Plan {
	c.plans[v.DefName()] = nil
	bindView := func(v *ast.CreateView) bind.Statement {
		return bind.New(ctx, env).View(v, func(input *ast.CreateView) *Plan { return c.compileInput(ctx, input, env) })
	}
	bound := bindView(v)
	query := bound.Query
	var kept sqlapi.Kept
	if env.Keep != nil {
		bindEarlier := func(v *ast.CreateView) *plan.Query { return rules.SimplifyConditions.Apply(ctx, bindView(v).Query) }
		query, kept = keep.Rewrite(ctx, env, v, rules.SimplifyConditions.Apply(ctx, query), bindEarlier)
		if len(kept.AddedCalls) == 0 { // only the old operators read the inputs
			bound.Reads, ctx.Warnings = nil, nil
		}
	}
	ctx.TableBytes = env.TableBytes
	for _, rule := range c.rules {
		if len(kept.AddedCalls) == 0 || !rule.AddsAggregates {
			query = rule.Apply(ctx, query)
		}
	}
	result := stream.View(ctx, env, v, query)
	result.Reads = bound.Reads
	result.Limit = bound.Limit
	result.Kept = kept
	result.Layout.Dialect = dialectRules(v, env, result.Layout.Dialect)
	for _, def := range result.Definitions { // no aggregation follows the added one
		if kind := def.DefKind(); len(kept.AddedCalls) > 0 && (kind == ident.KindAggregator || kind == ident.KindWindow) {
			result.Kept.Added = ast.Object{Kind: kind, Name: def.DefName()}
		}
	}
	c.plans[v.DefName()] = result
	return result
}

// dialectRules returns the ast.Layout.Dialect of a view. basic is the value for the first rules.
func dialectRules(v *ast.CreateView, env Environment, basic int) int {
	switch {
	case !env.Dialect.Postgres || v.IsUncorrected():
		return basic
	case v.Compiled.HasExactProducts():
		return ast.CorrectedDialect
	}
	return ast.RoundingDialect
}

// compileInput compiles a view that another one reads. Errors point at the reader, and warnings are dropped.
func (c *viewCompiler) compileInput(reader *plan.Context, v *ast.CreateView, env Environment) *Plan {
	known, seen := c.plans[v.DefName()]
	if seen && known == nil {
		reader.Fail(fault.SQLUnsupported,
			"the view `"+string(v.DefName())+"` reads itself, and RECURSIVE queries are not supported",
			"give the view another name than what it reads")
	}
	if seen {
		return known
	}
	ctx := plan.NewContext(reader.Span())
	defer ctx.Pin()()
	return c.compile(ctx, v, Environment{
		Catalog: env.Catalog, Dialect: env.Dialect, Extend: env.Extend, ResultTable: env.ResultTable,
	})
}
