// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/session"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/session/commands"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// executor runs the commands of native sessions.
type executor struct{ n *Node }

// Execute implements commands.Executor.
func (e executor) Execute(ctx context.Context, r commands.Request) commands.Outcome {
	if err := e.n.sql.ReserveCommand(ctx, userName(r.User), r.Domain, r.Text, r.Parameters); err != nil {
		return withoutMemory(r, err)
	}
	stmt := onlyStatement(r.Text)
	if r.JSON && stmt != nil && ast.TraitsOf(stmt).Format != nil {
		r.Text = askingData(r.Text)
		stmt = onlyStatement(r.Text)
	}
	// Admitted work outlives its client. A query has no effect, so it is admitted only when it is over, and
	// until then ctx ends if the client cancels it or leaves. The same holds for a VERIFY that repairs nothing.
	verify, isVerify := stmt.(*ast.VerifyMirror)
	onlyReads := session.RunsQuery(stmt) || isVerify && !verify.Repair
	if !onlyReads && !r.Admit() {
		return commands.Outcome{Cancelled: true}
	}
	transaction, _ := ident.ParseReference(r.Transaction.Reference)
	request := session.Request{
		Request: control.Request{
			Reference: r.Reference, User: userName(r.User), Domain: r.Domain, Text: r.Text,
			Transaction: transaction, Attach: r.Attach, Preview: control.Preview(r.Preview),
		},
		Statement: stmt, Parameters: r.Parameters, FirstAttempt: r.FirstAttempt, JSON: r.JSON,
		Eventual: r.Eventual, Stale: r.Stale,
	}
	var returned *wire.ReturnedRows
	if r.Arrow {
		request.Returned = func(rows wire.ReturnedRows) { returned = &rows }
	}
	out := e.n.sql.Command(ctx, request)
	if !r.Admit() && !r.Attach { // the session must learn of a transaction that was attached
		return commands.Outcome{Cancelled: true}
	}
	outcome := translate(out)
	outcome.Eventual, outcome.Stale, outcome.Returned = r.Eventual, r.Stale, returned
	if set, ok := stmt.(*ast.SetConsistency); ok && out.Disposition == control.Completed {
		outcome.Eventual, outcome.Stale = set.Eventual, set.Stale
	}
	return outcome
}

// withoutMemory returns the outcome of a command that has not run, and leaves the session as it was.
func withoutMemory(r commands.Request, err error) commands.Outcome {
	if !r.Admit() {
		return commands.Outcome{Cancelled: true}
	}
	// A failure would hide the effect of an earlier attempt, or lose the transaction that is to be attached.
	if fault.CauseOf(err) == memaccount.Overloaded && (!r.FirstAttempt || r.Attach) {
		return commands.Outcome{Busy: err}
	}
	out := commands.Outcome{
		Disposition: wire.DispositionFailed, Diagnostics: query.Diagnose(err), Domain: r.Domain,
		Transaction: r.Transaction, Eventual: r.Eventual, Stale: r.Stale,
	}
	out.Statements = []wire.StatementResult{{Index: 1, Disposition: out.Disposition}}
	return out
}

// onlyStatement returns nil unless a text is one valid statement. It also returns nil for CREATE, to avoid
// parsing the longest statements once more.
func onlyStatement(text string) ast.Statement {
	if lex.First(text, 0).IsWord("CREATE") {
		return nil
	}
	stmt, _ := parse.Statement(text)
	return stmt
}

// askingData adds FORMAT JSON to a text that is one SHOW or DESCRIBE without a format: who asks for data need not write it. The answer has its
// text as before.
func askingData(text string) string {
	statements, diagnostics := parse.Text(text)
	if len(statements) != 1 || len(diagnostics) > 0 {
		return text
	}
	asked := ast.TraitsOf(statements[0].Stmt).Format
	end := statements[0].Span.End()
	words := strings.Fields(strings.ToUpper(text[:end]))
	if asked == nil || *asked != ast.FormatText || len(words) > 2 && words[len(words)-2] == "FORMAT" && words[len(words)-1] == "TEXT" {
		return text
	}
	asking := text[:end] + " FORMAT JSON" + text[end:]
	if _, diagnostics := parse.Text(asking); len(diagnostics) > 0 {
		return text // FORMAT TEXT, with a comment in it
	}
	return asking
}

// Revert implements commands.Executor.
func (e executor) Revert(ctx context.Context, r commands.RevertRequest) {
	id, err := ident.ParseReference(r.Transaction.Reference)
	if err != nil {
		return
	}
	e.n.sql.DiscardWrites(userName(r.User), id)
	// The role has begun the transaction, even if it was revoked since.
	owner, _ := query.ConnectionOf(ctx, userName(r.User)).Role(ctx, "")
	if err := e.n.control.EndSession(ctx, owner, id, !r.Later); err != nil {
		e.n.options.Log.Warn("cannot roll back the transaction of a closed session; it will expire",
			"transaction", id.String(), "error", err)
	}
}

func translate(o control.Outcome) commands.Outcome {
	out := commands.Outcome{
		Disposition: disposition(o.Disposition), AlreadyExisted: o.AlreadyExisted, Recovered: o.Recovered, Text: o.Text, Data: string(o.JSON),
		Diagnostics: o.Diagnostics, Domain: o.Domain, Commit: commitReport(o.Commit), Warnings: o.Warnings,
	}
	if o.Disposition == control.Unknown {
		out.UnknownCause = wire.CauseStillApplying
		if slices.ContainsFunc(o.Diagnostics, func(d fault.Diagnostic) bool { return d.Code == fault.ControlUnavailable }) {
			out.UnknownCause = wire.CauseLeadershipLost
		}
	}
	if !o.Transaction.IsZero() {
		out.Transaction = commands.Transaction{State: wire.TransactionOpen, Reference: o.Transaction.String()}
	}
	for _, s := range o.Statements {
		out.Statements = append(out.Statements, wire.StatementResult{
			Index: uint32(s.Number), Disposition: disposition(s.Disposition), Text: s.Text, AlreadyExisted: s.AlreadyExisted, Data: string(s.JSON),
		})
	}
	return out
}

func commitReport(r *control.CommitReport) *wire.CommitReport {
	if r == nil {
		return nil
	}
	out := &wire.CommitReport{Applied: r.Applied, Failed: r.Failed}
	for _, o := range r.Operations {
		out.Operations = append(out.Operations, wire.OperationResult{
			Number: o.Number, Fate: fate(o.Status), Text: o.Text, Diagnostics: o.Diagnostics,
		})
	}
	return out
}

func fate(f control.OperationStatus) wire.Fate {
	switch f {
	case control.OperationApplied:
		return wire.FateApplied
	case control.OperationFailed:
		return wire.FateFailed
	default:
		return wire.FateNotApplied
	}
}

func disposition(d control.Disposition) wire.Disposition {
	switch d {
	case control.Completed:
		return wire.DispositionCompleted
	case control.Failed:
		return wire.DispositionFailed
	default:
		return wire.DispositionUnknown
	}
}

// about tells the user of a session about this node.
type about struct {
	n    *Node
	user ident.Name
}

// role returns the role whose privileges count for the session in ctx.
func (a about) role(ctx context.Context) (ident.Name, error) {
	return query.ConnectionOf(ctx, a.user).Role(ctx, "")
}

// Domains implements commands.Node.
func (a about) Domains(ctx context.Context, _ string) ([]wire.DomainEntry, error) {
	if a.n.remote != nil {
		a.n.remote.CatchUp(ctx)
	}
	s := a.n.control.State()
	role, err := a.role(ctx)
	if err != nil {
		return nil, err
	}
	var out []wire.DomainEntry
	for _, name := range s.DomainNames() {
		if !s.May(role, ident.RightConnect, name) {
			continue
		}
		d := s.Domains[name]
		e := wire.DomainEntry{Name: string(name), Status: d.Status.String(), Pace: wire.PaceUnpaced, StartVersion: uint64(d.Generation)}
		if d.Pace == registry.Paced {
			e.Pace, e.PeriodNS, e.SkewNS = wire.PacePaced, d.Pacing.Period, d.Pacing.Skew
		}
		out = append(out, e)
	}
	return out, nil
}

// Status implements commands.Node.
func (a about) Status(ctx context.Context) (wire.StatusReport, error) {
	role, err := a.role(ctx)
	if err != nil {
		return wire.StatusReport{}, err
	}
	admin := a.n.control.State().May(role, ident.RightAdmin, "")
	if !admin { // an administrator looks into a node without a quorum at once
		if err := a.permitRead(ctx, "STATUS", ""); err != nil {
			return wire.StatusReport{}, err
		}
	}
	r := wire.StatusReport{
		Node: a.n.engine.NodeName(), Incarnation: uint64(a.n.dir.Incarnation()), Revision: uint64(a.n.control.State().Revision), Role: a.n.role(),
	}
	for _, c := range a.n.plugins.Status() {
		if !admin {
			c.Reason = "" // it may speak of any domain
		}
		if !admin && !a.n.control.State().May(role, ident.RightConnect, c.Domain) {
			c.Domain = ""
		}
		r.Connectors = append(r.Connectors, wire.ConnectorStatus{
			Kind: c.Kind, PID: uint64(c.PID), State: stateWords(c), Restarts: uint64(c.Restarts),
			Domain: string(c.Domain), Version: c.Version,
		})
	}
	r.Connectors = append(r.Connectors, a.modelProcesses(role)...)
	return r, nil
}

// maxStateWords bounds a state with its reason in bytes, as the session does.
const maxStateWords = 255

// stateWords is the state of a connector, and for one that should run and does not `state: reason`, on one line and as long as a report may be.
func stateWords(c supervise.Status) string {
	switch c.State {
	case "failed", "retrying", "waiting":
	default:
		return c.State
	}
	reason := strings.Join(strings.Fields(c.Reason), " ")
	if reason == "" {
		return c.State
	}
	text := strings.ToValidUTF8(c.State+": "+reason, "")
	if len(text) <= maxStateWords {
		return text
	}
	const more = "…"
	return strings.ToValidUTF8(text[:maxStateWords-len(more)], "") + more
}
