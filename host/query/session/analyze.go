// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"encoding/json"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
)

// RunsQuery reports whether a statement is a query, or EXPLAIN ANALYZE of one. stmt may be nil.
func RunsQuery(stmt ast.Statement) bool {
	explain, ok := stmt.(*ast.Explain)
	return isQuery(stmt) || ok && explain.Analyze
}

// analyze executes EXPLAIN ANALYZE, and returns its report as text and as JSON.
func (p *planned) analyze(ctx context.Context, call query.Call) (out control.Outcome, _ error) {
	snapshot, pin, err := p.session.snapshotToRead(ctx, p.revision, p.analyzed.Relations(), call.Last)
	if err != nil {
		return out, err
	}
	defer pin.release()
	if snapshot != nil {
		snapshot = warningSnapshot{snapshot, &scanWarnings{statement: p}}
	}
	explain := p.stmt.(*ast.Explain)
	q := explain.Statement.(*ast.QueryStatement).Query
	out.Text, err = p.analyzed.Analyze(ctx, p.revision.graph, q, p.options, snapshot, call.Arguments)
	if err == nil && explain.Format == ast.FormatJSON {
		out.JSON, err = json.Marshal(map[string]string{"plan": out.Text})
	}
	return out, err
}

// replyToAnalyze executes EXPLAIN ANALYZE for a native client.
func (s *session) replyToAnalyze(ctx context.Context, r Request) (control.Outcome, error) {
	p, arguments, err := s.planWithJSON(ctx, r.Statement, r.Text, r.Parameters)
	if err != nil {
		return control.Outcome{}, err
	}
	p.warningsChanged = r.warn
	return p.analyze(ctx, query.Call{Arguments: arguments})
}
