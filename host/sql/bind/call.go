// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// wallClockFunctions are PostgreSQL's functions whose time advances within a transaction.
var wallClockFunctions = []string{"clock_timestamp", "statement_timestamp"}

// call binds a call of any kind of function.
func (c *clause) call(e *ast.SQLExpr) *plan.Expr {
	e = c.withoutSchema(e)
	switch {
	case e.Over != nil:
		if c.allowed&allowWindows != 0 && countsUnsortedRows(e.Text, c.fullWindow(e.Over)) {
			c.orderByInput(c.from)
		}
		return c.windowFunction(e)
	case c.callsUserFunction(e):
		prefixed := *e
		prefixed.Text = ast.UDFPrefix + e.Text
		e = &prefixed
	case c.callsCatalog(e):
		return c.catalogCall(e)
	case c.isMonitoringCall(e):
		return c.monitoringCall(e)
	case e.IsCall(wallClockFunctions...):
		return c.wallClock(e)
	case c.isSignal(e):
		return c.signalTarget(e)
	case len(e.Args) == 0 && c.sessionValue(e.Text) != nil:
		return c.sessionValue(e.Text)
	case e.IsCall("current_setting") && c.isConstantSetting(e.Args):
		return c.currentSetting(e.Args)
	case scalar.IsAggregate(e.Text):
		return c.aggregateOwner(e).aggregate(e)
	case scalar.IsWindowFunction(e.Text):
		c.Fail(fault.SQLType, e.Text+" needs an OVER clause", "add OVER (PARTITION BY .. ORDER BY ..)")
	case e.IsCall("grouping", "grouping_id"):
		return c.aggregateOwner(e).groupingFunction(e)
	case e.IsCall(unnestFunctions...):
		return c.unnestValue(e)
	case e.IsCall("try") && len(e.Args) == 1:
		return c.Try(func() *plan.Expr { return c.expression(e.Args[0]) })
	case e.IsCall("+", "-", "*", "/", "//", "%", "||") && len(e.Args) == 2:
		return c.Operator(e.Text, c.expression(e.Args[0]), c.expression(e.Args[1]))
	case e.IsCall("struct_pack", "row") && len(e.Args) == 0:
		c.Fail(fault.SQLUnsupported, "an empty struct is not supported", "add a member, or use MAP {}")
	case e.IsCall("typeof"):
		return c.typeOf(e)
	case e.IsCall("read_header", "read_headers"):
		c.Fail(fault.SQLType, e.Text+" takes the name of a header, and can be called only in a column of a table",
			"declare a column such as event VARCHAR AS read_header('x-event')")
	}
	value := c.scalarCall(e)
	if e.Distinct || e.Filter != nil || e.OrderBy != nil || e.IgnoreNulls {
		c.Fail(fault.SQLType, e.Text+" is not an aggregate, so it takes no DISTINCT, FILTER or ORDER BY", "remove the clause")
	}
	return value
}

// wallClock binds one of the wallClockFunctions. A default is computed by each write, which is an ad-hoc query.
func (c *clause) wallClock(e *ast.SQLExpr) *plan.Expr {
	runsOnce := c.env.AdHoc != nil && !c.env.AdHoc.Subscription || c.name == defaultClause
	if !c.Dialect.Postgres || !runsOnce || len(e.Args) > 0 {
		c.Fail(fault.SQLUnsupported, e.Text+" is not supported here", "use now(), which is the start of the transaction")
	}
	instant := plan.Type{Type: types.Of(types.Datetime), Logical: plan.Instant}
	return &plan.Expr{Op: plan.OpCall, Text: "sql_" + e.Text, Type: instant, Volatile: true}
}

// withoutSchema removes the schema from a call such as main.abs(x), which parses as a method of a column.
func (c *clause) withoutSchema(e *ast.SQLExpr) *ast.SQLExpr {
	return c.withoutQualifier(e, "main", "pg_catalog")
}

// withoutQualifier returns e itself unless it names one of some schemas.
func (c *clause) withoutQualifier(e *ast.SQLExpr, schemas ...string) *ast.SQLExpr {
	if len(e.Args) == 0 || !isBareName(e.Args[0]) || e.Callee.Span.Offset < e.Args[0].Span.Offset {
		return e
	}
	if name := e.Args[0].Names[0]; !slices.Contains(schemas, name.Text) || c.isVisible(name) {
		return e
	}
	call := *e
	call.Args = e.Args[1:]
	if e.Names != nil {
		call.Names = e.Names[1:]
	}
	return &call
}

func (c *clause) scalarCall(e *ast.SQLExpr) *plan.Expr {
	// Lambdas are bound last, because the other arguments determine the types of their parameters.
	var args []binding
	var others []*plan.Expr
	namesMembers := e.IsCall("struct_pack")
	for i, arg := range e.Args {
		var bound []binding
		switch {
		case arg.Kind == ast.SQLLambda:
			args = append(args, binding{syntax: arg})
			continue
		case scalar.TakesLambda(e.Text, i):
			c.FailAt(arg.Span, fault.SQLType, "this argument of "+e.Text+" must be a lambda",
				"write lambda x: x + 1; the arrow -> only reads JSON")
		case arg.Kind == ast.SQLUnpack:
			bound = c.expand(ast.SelectItem{Expr: arg.Args[0]})
		case i == 0 && c.isUnit(e.Text, arg):
			bound = []binding{{value: c.String(arg.Names[0].Text)}}
		default:
			bound = []binding{c.named(arg)}
		}
		for _, one := range bound {
			if e.Names != nil && e.Names[i].Text != "" {
				one.name = e.Names[i].Text
			} else if !namesMembers {
				one.name = ""
			}
			args = append(args, one)
			others = append(others, one.value)
		}
	}
	for i, arg := range args {
		if arg.value == nil {
			args[i].value = c.lambda(e.Text, others, arg.syntax)
		}
	}
	if e.Names != nil || namesMembers {
		return c.namedCall(e.Text, args)
	}
	return c.callWithSources(c.Function, e.Text, c.ParseListLiterals(e.Text, boundValues(args)))
}

// isUnit reports whether a first argument is a bare unit of time, as in date_diff(hour, a, b). A column of
// text takes precedence, unless it has the name of a unit.
func (c *clause) isUnit(function string, arg *ast.SQLExpr) bool {
	if !isBareName(arg) || !scalar.TakesUnit(function) {
		return false
	}
	name := arg.Names[0].Text
	return !c.isVisible(arg.Names[0]) || parse.TimeUnit(name) == name || !isTextOrList(c.column(arg.Names))
}

func isTextOrList(x *plan.Expr) bool {
	return x.Is(types.String) || x.Type.IsList() || x.Type.Logical == plan.Untyped
}

// namedCall calls a function with arguments whose names may be empty.
func (b *Binder) namedCall(function string, args []binding) *plan.Expr {
	names := make([]string, len(args))
	for i, arg := range args {
		names[i] = arg.name
	}
	return b.NamedFunction(function, names, boundValues(args))
}

// lambda binds an argument of a function, given its other arguments.
func (c *clause) lambda(function string, others []*plan.Expr, e *ast.SQLExpr) *plan.Expr {
	defer c.At(e.Span)()
	return c.Lambda(function, others, len(e.Names), func(parameters []*plan.Expr) *plan.Expr {
		if len(c.sourceColumns) > 0 && !strings.HasSuffix(function, "reduce") {
			outer := c.sourceParameters
			c.sourceParameters = c.sourceTracer().withParameter(parameters[0], others[0]).parameters
			defer func() { c.sourceParameters = outer }()
		}
		body := c.in(c.name, c.allowed&^allowUnnest)
		body.parameters = slices.Clone(c.parameters)
		for i, name := range e.Names {
			body.parameters = append(body.parameters, binding{name: name.Text, value: parameters[i]})
		}
		return body.expression(e.Args[0])
	})
}
