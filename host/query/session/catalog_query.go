// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A catalogQuery is a query that reads only definitions and settings. It differs from a planned one in
// three ways. It has PostgreSQL's dialect in any database. It needs no snapshot, and no privilege beyond
// those that the catalog checks. And it computes its whole result when it starts, because functions such
// as set_config and pg_advisory_lock act on the session.
type catalogQuery struct {
	session *session
	stmt    *ast.QueryStatement
	options exec.Options
	// literalZone is the zone of the session when it prepared the statement.
	literalZone string
	plan        *exec.Plan
}

// sessionKeywords are the functions of the catalog that need no parentheses.
var sessionKeywords = strings.Fields("current_catalog current_role current_schema current_user session_user user")

// readsOnlyCatalog reports whether a query uses the catalog, and nothing that users have defined. Relations
// that show status, such as pg_stat_activity, do not count as part of the catalog here.
func (s *session) readsOnlyCatalog(ctx context.Context, stmt *ast.QueryStatement) bool {
	// An object of the database hides one of the catalog.
	isDefined := func(name string) bool {
		at, err := s.currentRevision(ctx, ident.RightConnect)
		return err == nil && (at.graph.Relay(ident.Name(name)) != nil || at.graph.UDF(ident.Name(name)) != nil)
	}
	tables := stmt.Query.Tables()
	for _, item := range tables {
		name := strings.ToLower(item.Name.Text)
		if !pgcatalog.ShowsDefinitions(name) && !pgcatalog.IsAbsent(name) || isDefined(name) {
			return false
		}
	}
	if ast.PointReads(stmt) != nil || stmt.Query.Locking != nil {
		return false
	}

	usesCatalog := len(tables) > 0 || namesSchema(stmt.Query.Text.Value, "PG_CATALOG")
	var usesOther, hasKeyword, hasFrom bool
	ast.InspectSQL(stmt, func(node any) bool {
		e, _ := node.(*ast.SQLExpr)
		switch {
		case e == nil:
			_, isFrom := node.(*ast.FromItem)
			hasFrom = hasFrom || isFrom
		case e.Kind == ast.SQLColumn:
			hasKeyword = hasKeyword || len(e.Names) == 1 && slices.Contains(sessionKeywords, e.Names[0].Text)
		case e.Kind == ast.SQLCast:
			usesCatalog = usesCatalog || e.Spelling.Name == "OID" || strings.HasPrefix(e.Spelling.Name, "REG")
		case e.Kind != ast.SQLCall:
		case e.IsCall(string(sqlapi.CancelBackend), string(sqlapi.TerminateBackend)),
			strings.HasPrefix(e.Text, ast.UDFPrefix), isDefined(e.Text):
			usesOther = true
		case pgcatalog.FindFunction(e.Text) != nil, e.IsCall("quote_ident", "quote_literal", "pg_size_pretty"):
			usesCatalog = true
		}
		return true
	})
	return !usesOther && (usesCatalog || hasKeyword && !hasFrom) // with FROM, a word such as user can name a column
}

// namesSchema reports whether a text qualifies a name with a schema, which is given in upper case.
func namesSchema(text, schema string) bool {
	for t := lex.SQL(text, 0); t.Kind != lex.EOF; t = lex.After(text, t) {
		if t.IsWord(schema) && lex.After(text, t).IsSign(".") {
			return true
		}
	}
	return false
}

// prepareCatalog prepares a query for which readsOnlyCatalog holds.
func (s *session) prepareCatalog(ctx context.Context, stmt *ast.QueryStatement, declared []query.Column) (*statement, error) {
	q := &catalogQuery{session: s, stmt: stmt, literalZone: cmp.Or(s.preparedZone, s.zoneName())}
	q.options = exec.Options{Postgres: true, Declared: declared, OnlyCatalog: true, System: &systemAccess{live: s}}
	q.options.UnrolledRounds = firstUnrolledRounds
	if err := q.compile(ctx); err != nil {
		return nil, err
	}
	return &statement{parameters: q.plan.Parameters(), columns: q.plan.Columns(), run: q.execute, selects: true}, nil
}

func (q *catalogQuery) currentDialect() sqlapi.Dialect {
	dialect := q.session.dialectWithLiterals(q.literalZone)
	dialect.Postgres = true
	return dialect
}

// compile sets q.plan. The account in ctx keeps its memory.
func (q *catalogQuery) compile(ctx context.Context) error {
	account, size := memaccount.FromContext(ctx), estimatePlan(nil, q.stmt)
	if err := account.Reserve(ctx, size.kept+size.transient); err != nil {
		return err
	}
	defer account.Release(size.transient)
	options := q.options
	options.Dialect = q.currentDialect()
	plan, err := q.session.config.Executor.Prepare(nil, q.stmt.Query, options)
	if err == nil {
		q.options, q.plan = options, plan
	}
	return err
}

// The compiler writes out the rounds of a recursion inside a subquery, at a cost that grows with their square.
// So a query starts with few, and gets twice as many whenever it fails for a row.
const firstUnrolledRounds, maxUnrolledRounds = 4, 32

func (q *catalogQuery) execute(ctx context.Context, call query.Call) (query.Result, error) {
	for outdated := q.options.Dialect != q.currentDialect(); ; outdated = true {
		if outdated {
			if err := q.compile(ctx); err != nil {
				return query.Result{}, err
			}
		}
		result, err := q.run(ctx, call)
		failure, ok := errors.AsType[*query.Error](err)
		if !ok || failure.Diagnostics[0].Code != fault.EvaluationFailed || !q.mayUnrollFurther() {
			return result, err
		}
		q.options.UnrolledRounds *= 2
	}
}

// mayUnrollFurther reports whether the query has a recursion inside a subquery, and may run again.
func (q *catalogQuery) mayUnrollFurther() bool {
	var recursive, hasEffect bool
	ast.InspectSQL(q.stmt, func(node any) bool {
		switch node := node.(type) {
		case *ast.Query:
			recursive = recursive || node != q.stmt.Query && node.IsRecursive()
		case *ast.SQLExpr:
			hasEffect = hasEffect || node.Kind == ast.SQLCall && pgcatalog.HasEffect(node.Text)
		}
		return true
	})
	return recursive && !hasEffect && q.options.UnrolledRounds < maxUnrolledRounds
}

func (q *catalogQuery) run(ctx context.Context, call query.Call) (query.Result, error) {
	var clock query.Snapshot
	if !q.session.isPaced() { // the wall clock must not become the time of such a transaction
		clock = q.session.atTransactionTime(nil)
	}
	rows, err := q.plan.Run(clock, call.Arguments)
	if err != nil {
		return query.Result{}, err
	}
	defer rows.Close()
	buffered, err := bufferRows(ctx, rows, cmp.Or(q.session.config.Executor.MemoryLimit, exec.DefaultMemoryLimit))
	return query.Result{Rows: buffered, Command: "SELECT"}, err
}

// bufferedRows is a result in memory.
type bufferedRows struct{ batches []arrow.RecordBatch }

// bufferRows reads all rows, and reserves their memory in the account of ctx. limit is in bytes.
func bufferRows(ctx context.Context, rows query.Rows, limit int64) (*bufferedRows, error) {
	const columnOverhead = 300
	buffered := &bufferedRows{}
	for total := int64(0); ; {
		record, err := rows.Next(ctx)
		if err == io.EOF {
			return buffered, nil
		} else if err != nil {
			return nil, err
		}
		size := int64(columnOverhead)
		for _, column := range record.Columns() {
			size += columnOverhead + int64(batch.ValueBytes(column.Data(), 0, column.Len()))*3/2 // with spare capacity
		}
		total += size
		if total > limit {
			message := fmt.Sprintf("the catalog query needs more than %d bytes of memory", limit)
			return nil, query.NewError(fault.QueryMemory, message, "select fewer rows, or raise --query-memory")
		}
		if err := memaccount.FromContext(ctx).Reserve(ctx, size); err != nil {
			return nil, err
		}
		buffered.batches = append(buffered.batches, record)
	}
}

// Next implements query.Rows.
func (r *bufferedRows) Next(context.Context) (arrow.RecordBatch, error) {
	if len(r.batches) == 0 {
		return nil, io.EOF
	}
	first := r.batches[0]
	r.batches = r.batches[1:]
	return first, nil
}

// Close implements query.Rows.
func (r *bufferedRows) Close() { r.batches = nil }
