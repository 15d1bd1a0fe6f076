// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/nervix-go/nervix/host/control/impact"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// maxReportBytes bounds the text and JSON of an impact report. A response carries both twice.
	maxReportBytes = 2_000_000
	// The compressed reports of finished transactions are replicated state, so each is bounded, and
	// so is their sum. A transaction whose report exceeds a bound commits without one.
	maxStoredReportBytes  = 64 << 10
	maxStoredReportsBytes = 32 << 20
)

// explain plans and checks a statement as executing or queueing it would, but commits nothing. It
// runs on the Leader, which can check files and modules on the domain's owner.
func (ld *Leader) explain(h call, s *ast.Explain) response {
	if s.Analyze { // a session runs it like a query
		return rejectWithHint(fault.SQLUnsupported, h.span, "EXPLAIN ANALYZE needs a server", "EXPLAIN shows the plan")
	}
	h.stmt = s.Statement
	query, isQuery := s.Statement.(*ast.QueryStatement)
	if isQuery {
		name := ast.Ident{Name: sqlparts.SortedView, Span: query.Span}
		h.stmt = &ast.CreateView{Create: ast.Create{Node: query.Node, Name: name}, Query: query.Query}
	}
	if a, denied := ld.denied(h); denied {
		return a
	}
	var t *registry.Transaction
	h.domain = ast.TraitsOf(h.stmt).In(h.domain)
	d, a, ok := ld.selected(h)
	if ok && !h.transaction.IsZero() {
		t, d, a, ok = ld.open(h)
	}
	if !ok {
		return a
	}
	step, incomplete, bad := ld.preflight.Explain(d, t, h.user, h.stmt)
	if len(bad) == 0 {
		bad = h.locate(ld.checkModules(d, step).In(step.Last()))
	}
	if len(bad) > 0 {
		return response{diagnostics: bad}
	}
	report, err := impact.Build(d, []planner.Step{step}, incomplete)
	if err != nil {
		return reportTooLarge(h)
	}
	if t != nil {
		report.SetProgress(t)
	}
	switch {
	case s.Verbose:
		return renderReport(h, report, report.Text(0), s.Format)
	case isQuery && report.Completeness == impact.Complete:
		return renderReport(h, report, report.PlanText(), s.Format)
	}
	return renderReport(h, report, report.Brief().Text(0), s.Format)
}

// describeTransaction returns the impact report of one of the user's transactions. It neither
// attaches the transaction nor resets its idle time.
func (fe *Frontend) describeTransaction(h call, s *ast.DescribeTransaction) response {
	id := h.transaction
	if s.ID != nil {
		id, _ = ident.ParseReference(s.ID.Value)
	} else if id.IsZero() {
		return rejectWithHint(fault.TransactionNone, h.span, "no transaction is open in this session",
			"name one: DESCRIBE TRANSACTION 'id'; SHOW TRANSACTIONS lists them")
	}
	state, lead := fe.State(), cmp.Or(s.Operation, &ast.Uint{})
	t, known := state.Transaction(id)
	switch {
	case !known:
		return rejectWithHint(fault.TransactionUnknown, h.span, "there is no such transaction",
			fmt.Sprintf("SHOW TRANSACTIONS lists them; a finished one is kept for %v", state.Limits.Tombstone))
	case t.Owner != h.user:
		return reject(fault.StageAdmit, fault.TransactionOwner, h.span, "transaction "+id.String()+" belongs to another user")
	case lead.Value > uint64(t.Count):
		return rejectWithHint(fault.TransactionPosition, lead.Span, "the transaction has "+count(t.Count, "operation"), "")
	}
	if why := denial(state, h.user, ident.RightRead, t.Domain); why != "" {
		return reject(fault.StageAdmit, fault.UserDenied, h.span, why)
	}
	report, err := fe.impactOf(state, t)
	if errors.Is(err, impact.ErrTooLarge) {
		return reportTooLarge(h)
	} else if err != nil {
		return h.failure(err)
	}
	report.SetProgress(t)
	return renderReport(h, report, report.Text(int(lead.Value)), s.Format)
}

// impactOf plans an open transaction against state. For any other it returns the report that its
// COMMIT stored.
func (fe *Frontend) impactOf(state *registry.State, t *registry.Transaction) (*impact.Report, error) {
	d := state.Domains[t.Domain]
	switch {
	case len(t.Report) > 0:
		return impact.Decode(t.Report)
	case t.State != registry.TransactionOpen:
		return nil, rejectWithHint(fault.TransactionState, fault.Span{},
			"transaction "+t.ID.String()+" is "+t.State.String()+" and has no impact report",
			"COMMIT and REVERT store the report, unless it is too large").diagnostics
	case d == nil || d.Created != t.DomainCreated:
		return nil, fault.New(fault.DomainUnknown, "", ident.Ref{}, "domain "+string(t.Domain)+" was dropped", nil)
	}
	steps, incomplete := fe.preflight.Preview(d, t)
	return impact.Build(d, steps, incomplete)
}

func renderReport(h call, r *impact.Report, text string, format ast.Format) response {
	a := response{text: text}
	if format == ast.FormatJSON {
		a.json = encode(r)
	}
	if len(a.text)+len(a.json) > maxReportBytes {
		return reportTooLarge(h)
	}
	return a
}

func reportTooLarge(h call) response {
	return rejectWithHint(fault.RequestUnsupported, h.span, impact.ErrTooLarge.Error(),
		"the change itself is allowed; nervix apply --plan lists its pauses and state resets")
}

func rejectWithHint(code fault.Code, span fault.Span, message, hint string) response {
	return response{diagnostics: fault.Diagnostics{fault.At(fault.StageResolve, code, span, message, hint)}}
}

// reportToStore returns the encoded report of a transaction that is about to end, or nil if it
// cannot be kept.
func (ld *Leader) reportToStore(d *registry.Domain, steps []planner.Step, incomplete planner.Findings) []byte {
	state, total := ld.State(), 0
	for _, t := range state.Transactions() {
		total += len(t.Report)
	}
	if total > maxStoredReportsBytes {
		return nil
	}
	report, err := impact.Build(d, steps, incomplete)
	if err != nil {
		return nil
	}
	return encodeReport(report)
}

func encodeReport(r *impact.Report) []byte {
	if encoded := r.Encode(); len(encoded) <= maxStoredReportBytes {
		return encoded
	}
	return nil
}

// reportWithEngagement returns t's stored report with the pause history of a failed operation, or
// nil to leave the report as it is.
func reportWithEngagement(t *registry.Transaction, operation int, history []impact.Engagement) []byte {
	report, err := impact.Decode(t.Report)
	if err != nil || len(history) == 0 || report.StepOf(operation) == nil {
		return nil
	}
	report.StepOf(operation).Engagement = history
	return encodeReport(report)
}

// failedPause returns the history of a pause that ended with the given error code.
func failedPause(code fault.Code) []impact.Engagement {
	if code == fault.ClusterOwnerAway || code == fault.LinkBroken {
		return []impact.Engagement{impact.Requested, impact.Uncertain, impact.Released}
	}
	return []impact.Engagement{impact.Requested, impact.Rejected, impact.Released}
}
