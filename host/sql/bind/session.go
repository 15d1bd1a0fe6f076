// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// sessionValue returns the result of a function that describes the client of an ad-hoc query. It
// returns nil for any other name, or if there is no client.
func (b *Binder) sessionValue(name string) *plan.Expr {
	if b.env.AdHoc == nil || b.env.AdHoc.Session == nil {
		return nil
	}
	asName := func(text *plan.Expr) *plan.Expr {
		if !b.Dialect.Postgres {
			return text
		}
		return text.With(func(e *plan.Expr) { e.Type.Logical = plan.Name })
	}
	switch name {
	case "current_user", "current_role":
		return asName(plan.String(b.env.AdHoc.Session().Role))
	case "session_user":
		return asName(plan.String(b.env.AdHoc.Session().User))
	case "current_database", "current_catalog":
		return asName(plan.String(b.env.AdHoc.Session().Database))
	case "current_schema":
		if path := b.env.AdHoc.Session().SearchPath; len(path) > 0 {
			return asName(plan.String(path[0]))
		}
		return asName(plan.Null(plan.TypeOf(types.String)))
	case "pg_backend_pid":
		if b.Dialect.Postgres {
			return b.PostgresNumber(fmt.Sprint(b.env.AdHoc.Session().ProcessID))
		}
		return plan.Integer(int64(b.env.AdHoc.Session().ProcessID))
	}
	return nil
}

// hasClient reports whether the query is that of a client, who can read the catalog.
func (b *Binder) hasClient() bool {
	return b.env.AdHoc != nil && (b.env.AdHoc.Session != nil || b.ReadsOnlyCatalog())
}

// isConstantSetting reports whether currentSetting binds a call of current_setting with these arguments.
func (b *Binder) isConstantSetting(args []*ast.SQLExpr) bool {
	return b.env.AdHoc != nil && b.env.AdHoc.Session != nil && len(args) > 0 && args[0].Kind == ast.SQLString &&
		(len(args) == 1 || len(args) == 2 && args[1].Kind == ast.SQLBool)
}

// currentSetting returns the value of a setting as a constant.
func (b *Binder) currentSetting(args []*ast.SQLExpr) *plan.Expr {
	setting := b.env.AdHoc.Session().Setting
	if setting == nil {
		return plan.Null(plan.TypeOf(types.String))
	}
	value, err := setting(args[0].Text)
	if err == nil {
		return plan.String(value)
	}
	if len(args) == 1 || args[1].Text != "true" {
		b.Fail(fault.QuerySetting, fmt.Sprintf("there is no setting %.100q", args[0].Text), "SHOW ALL lists the settings")
	}
	return plan.Null(plan.TypeOf(types.String))
}

// isMonitoringCall reports whether monitoringCall binds e. Only the queries of a client have these functions.
func (b *Binder) isMonitoringCall(e *ast.SQLExpr) bool {
	isPlain := len(e.Args) == 1 && !e.Distinct && e.Filter == nil && e.OrderBy == nil
	return b.hasClient() && isPlain && e.IsCall("pg_size_pretty", "pg_blocking_pids")
}

func (c *clause) monitoringCall(e *ast.SQLExpr) *plan.Expr {
	argument := c.expression(e.Args[0])
	if e.IsCall("pg_size_pretty") {
		return c.PrettySize(argument)
	}
	// Transactions detect conflicts instead of waiting for locks, so no session blocks another.
	processID := c.Coerce(argument, types.Of(types.I64))
	none := c.Cast(c.Function("list_value"), plan.ListOf(plan.TypeOf(types.I32).OrNull()))
	return plan.OnlyIf(plan.IsNotNull(processID), none)
}

func (b *Binder) isSignal(e *ast.SQLExpr) bool {
	return e.IsCall(string(sqlapi.CancelBackend), string(sqlapi.TerminateBackend)) && !b.callsUserFunction(e)
}

// allowSignals finds the calls of pg_cancel_backend and pg_terminate_backend that are whole columns
// of the result. Anywhere else, the optimizer would decide for which rows they are evaluated.
func (b *Binder) allowSignals(q *ast.Query) {
	if b.env.AdHoc.Session == nil || b.env.AdHoc.ForWrite || len(q.Selects) > 1 || q.Selects[0].Distinct {
		return
	}
	for _, item := range q.Selects[0].Items {
		if b.isSignal(item.Expr) {
			b.signals = append(b.signals, item.Expr.Span)
		}
	}
}

// signalTarget binds a call of a signal as its process ID. See sqlapi.ResultColumn.Signal.
func (c *clause) signalTarget(e *ast.SQLExpr) *plan.Expr {
	hint := "write SELECT " + e.Text + "(pid) FROM pg_stat_activity WHERE .."
	if !slices.Contains(c.signals, e.Span) {
		c.Fail(fault.SQLUnsupported, e.Text+" must be a whole column of the outermost SELECT of a query", hint)
	}
	if len(e.Args) != 1 || e.Distinct || e.Filter != nil || e.OrderBy != nil {
		c.Fail(fault.SQLType, e.Text+" takes only a process ID", hint)
	}
	return c.Coerce(c.expression(e.Args[0]), types.Of(types.I64))
}

// signalOf returns the signal that a selected column sends, or "".
func (b *Binder) signalOf(selected binding) sqlapi.Signal {
	if selected.syntax == nil || !b.isSignal(selected.syntax) {
		return ""
	}
	return sqlapi.Signal(selected.syntax.Text)
}

// isSystemRelation reports whether a name stands for a relation of the catalog in this query.
func (b *Binder) isSystemRelation(name ast.SQLName) bool {
	if b.env.AdHoc == nil {
		return false
	}
	relation := b.env.AdHoc.Relation(objectName(name))
	return relation != nil && relation.System
}
