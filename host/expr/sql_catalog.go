// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// These kernels call a function of PostgreSQL's catalog, in a query that runs once. Their arguments
// are the number of the function, a null with the type of its result, and its own arguments.
const (
	// CatalogKernel is for a function whose arguments determine its result within one query.
	CatalogKernel = "sql_pg_catalog"
	// EffectKernel is for a function such as pg_advisory_lock, which is called once for each row.
	EffectKernel = "sql_pg_effect"
)

func init() {
	registerSQLCheck(CatalogKernel, (*checker).sqlCatalog)
	registerSQLCheck(EffectKernel, (*checker).sqlCatalog)
}

// A CatalogCaller is a Meter that can also call the functions of the catalog.
type CatalogCaller interface {
	// CallCatalog appends the result of a function, and returns its size in bytes. Each argument is
	// an int64, a string or nil. If ok is false, the evaluation is interrupted.
	CallCatalog(function int, arguments []any, result array.Builder) (bytes int, ok bool)
}

func (c *checker) sqlCatalog(e *ast.Call) operand {
	args := c.exprs(e.Args)
	if !c.all(args...) {
		return bad(e.Where())
	}
	if len(args) < 2 || c.opts.Constant {
		return c.wrongSQLCall(e)
	}
	function, ok := e.Args[0].(*ast.Literal)
	if !ok || function.Kind != ast.LiteralInt {
		return c.wrongSQLCall(e)
	}
	call := &catalogCall{function: int(function.Int), result: args[1].typ, hasEffect: e.Name.Name == EffectKernel}
	for _, arg := range args[2:] {
		if arg.sensitive { // an error could quote it
			return c.report(e.Where(), fault.ExprArguments, "a function of the catalog cannot take a sensitive value",
				"use other columns")
		}
		if arg.typ.Scalar != types.I64 && arg.typ.Scalar != types.String {
			return c.wrongSQLCall(e)
		}
		call.args = append(call.args, arg.node)
	}
	c.volatile = c.volatile || call.hasEffect
	return operand{node: call, typ: call.result, optional: true}
}

type catalogCall struct {
	function  int
	args      []node
	result    types.Type
	hasEffect bool
}

func (x *catalogCall) eval(r *run, sel []byte) column {
	caller, ok := r.mem.meter.(CatalogCaller)
	if !ok {
		missing := r.own(Nulls(r.env.alloc(), x.result, 1), x.result, true)
		r.reject(&missing, sel, 0, InvalidArgument, "only the query of a client can read the catalog")
		return missing
	}
	columns := make([]column, len(x.args))
	konst := !x.hasEffect
	for i, arg := range x.args {
		columns[i] = arg.eval(r, sel)
		konst = konst && columns[i].konst
	}

	// With constant arguments, the first row that needs the result computes it for all.
	results := array.NewBuilder(r.env.alloc(), x.result.Arrow())
	defer results.Release()
	arguments := make([]any, len(columns))
	for row := range r.n {
		if !validAt(sel, row) || r.failed != nil && bitAt(r.failed, row) {
			if !konst {
				results.AppendNull()
			}
			continue
		}
		for i := range columns {
			arguments[i] = catalogArgument(&columns[i], row)
		}
		bytes, ok := caller.CallCatalog(x.function, arguments, results)
		if !ok {
			panic(interrupted)
		}
		r.produce(bytes)
		if konst {
			break
		}
	}
	if konst && results.Len() == 0 {
		results.AppendNull()
	}
	return r.own(results.NewArray(), x.result, konst)
}

func catalogArgument(c *column, row int) any {
	row = c.at(row)
	switch {
	case !validAt(c.valid, row):
		return nil
	case c.kind == types.I64:
		return loop.View[int64](c.fixed)[row]
	}
	return string(c.span(row))
}
