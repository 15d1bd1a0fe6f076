// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/rules"
	"github.com/nervix-go/nervix/host/sql/stream"
)

// mayCompute reports whether a view that cannot be maintained can be computed when it is read instead.
func mayCompute(v *ast.CreateView, env Environment) bool {
	return !v.Materialized && !v.HasStorageClause() && !v.Query.Final && env.Keep == nil && !env.Bare
}

// compileComputed compiles a view as ast.Compiled.Computed describes. The plan is nil if there are errors.
func compileComputed(v *ast.CreateView, env Environment) (result *Plan, errs fault.Diagnostics) {
	defer plan.Recover(&errs)
	ctx := plan.NewContext(v.Name.Span)
	env, inputs := bind.WithStoredInputs(env)
	query := bind.New(ctx, env).ComputedView(v)
	result = stream.ComputedView(ctx, env, v, query)
	result.Reads = inputs.Reads
	result.Layout.Dialect = dialectRules(v, env, result.Layout.Dialect)

	// Each reader makes its own plan. This one shows that the query can run.
	query = rules.RewriteAdHoc(ctx, query)
	_, explain := stream.AdHoc(ctx, env, query, nil, nil)
	result.Explain = func() string { return explain(nil) }
	return result, nil
}

// computedNotice returns the reason why a view is computed. obstacle is the error of its attempt to be maintained.
func computedNotice(v *ast.CreateView, obstacle fault.Diagnostic) fault.Diagnostic {
	return fault.At(fault.StagePlan, fault.SQLComputed, obstacle.Span,
		"VIEW "+string(v.DefName())+" stores no rows and is computed when it is read: "+obstacle.Message,
		"to avoid this notice, write NOT MATERIALIZED before AS")
}
