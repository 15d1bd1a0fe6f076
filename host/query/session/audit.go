// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/host/audit"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
)

// maxPendingEvents bounds the memory of pendingEvents. Further changes are logged at once, as unknown.
const maxPendingEvents = 16_384

// pendingEvents has the audited statements of a transaction, until their outcome is known:
//
//	BEGIN
//	DROP TABLE a       pending
//	SAVEPOINT s
//	DROP TABLE b       pending
//	ROLLBACK TO s      logs b as rolled back
//	COMMIT             logs a as done
type pendingEvents struct {
	events []audit.Event
	// commitError is the code with which the commit has failed.
	commitError fault.Code
	// partial means that some of the statements may stay in effect despite a rollback.
	partial bool
}

// commit logs all statements as done.
func (p *pendingEvents) commit(log *audit.Log) {
	for _, e := range p.events {
		log.Write(e.EndedWith(nil))
	}
	p.events = nil
}

// rollBack logs all but the first kept statements as without effect, or as unknown if that is not certain.
func (p *pendingEvents) rollBack(log *audit.Log, kept int) {
	kept = min(kept, len(p.events))
	for _, e := range p.events[kept:] {
		e.Outcome = audit.RolledBack
		if p.commitError != "" {
			e = e.FailedWith(p.commitError)
		}
		if p.partial {
			e.Outcome = audit.Unknown
		}
		log.Write(e)
	}
	p.events, p.partial = p.events[:kept], false
}

// attribute adds the session's client, user and role to an event, and its database unless the event has one.
func (s *session) attribute(ctx context.Context, d description) audit.Event {
	e := d.Event
	e.Client, e.User = audit.ClientOf(ctx), s.options.User
	if s.role() != e.User {
		e.Role = s.role()
	}
	if !d.isGlobal {
		e.Database = cmp.Or(e.Database, s.domain)
	}
	return e
}

// auditStatement follows each statement of a client that the session has executed, or failed to prepare.
// It logs a denial or a change, or keeps the latter until its transaction ends.
func (s *session) auditStatement(ctx context.Context, text string, err error) {
	isDenied := err != nil && codeOf(err) == fault.UserDenied
	if s.isInternal || !isDenied && isRoutine(text) {
		return
	}
	d := s.describeText(text)
	if !isDenied && !d.isChange {
		return
	}
	e, t := s.attribute(ctx, d), &s.txn
	switch {
	case err != nil:
		s.config.Audit.Write(e.FailedWith(codeOf(err)))
	case !t.explicit && !t.hasWrites() && len(t.queued) == 0 && len(t.early) == 0:
		s.config.Audit.Write(e.EndedWith(nil))
	default:
		s.auditLater(e)
	}
}

func (s *session) auditLater(e audit.Event) {
	pending := &s.txn.audited
	if len(pending.events) < maxPendingEvents {
		pending.events = append(pending.events, e)
		return
	}
	e.Outcome = audit.Unknown
	s.config.Audit.Write(e)
}

// auditQueued takes over the statements of a transaction that leaves the control plane.
func (s *session) auditQueued(ctx context.Context, texts []string) {
	for _, text := range texts {
		s.auditLater(s.attribute(ctx, s.describeText(text)))
	}
}

// auditDenial logs a statement of a stream, which changes no definitions, if err denies it.
func (v *Service) auditDenial(ctx context.Context, user ident.Name, domain ident.Domain, text string, err error) {
	if err != nil && codeOf(err) == fault.UserDenied {
		v.newSession(query.SessionOptions{User: user}, domain).auditStatement(ctx, text, err)
	}
}

// auditLogin logs a login that has failed after the password was accepted.
func (v *Service) auditLogin(ctx context.Context, user ident.Name, database string, err error) {
	if err == nil {
		return
	}
	e := audit.Event{User: user, Statement: audit.Login}
	if d := v.config.Control.State().Domains[ident.Domain(database)]; d != nil { // other text may be a password
		e.Database = d.Name
	}
	v.config.Audit.Record(ctx, e.FailedWith(codeOf(err)))
}

// executeAudited passes a native request to the control plane, and logs the statements that it has ended.
//
// The transaction of such a request is replicated, and may have begun on another node. So nothing is kept
// for it here: its statements are read from the committed state before its COMMIT or REVERT.
func (s *session) executeAudited(ctx context.Context, r Request) control.Outcome {
	if r.Statement != nil && ast.TraitsOf(r.Statement).Reads() {
		out := s.config.Control.Execute(ctx, r.Request)
		s.auditDenial(ctx, s.options.User, r.Domain, r.Text, out.Diagnostics.Err())
		return out
	}
	list, faults := parse.Text(r.Text)
	if len(faults) > 0 || len(list) == 0 {
		return s.config.Control.Execute(ctx, r.Request)
	}
	classOf := func(p parse.Parsed) ast.Class { return ast.TraitsOf(p.Stmt).Class }
	describe := func(p parse.Parsed) description { return s.describeStatement(p.Stmt, r.Text[p.Span.Offset:]) }
	last := list[len(list)-1]
	var queued []string
	if classOf(last) == ast.ClassEnd {
		queued = s.replicatedTexts(ctx, r.Transaction)
	}

	out := s.config.Control.Execute(ctx, r.Request)
	if out.Recovered { // the first attempt has logged it
		return out
	}

	// Log the statement at which the request has stopped, unless it was only queued.
	stoppedAt := list[stoppingPoint(list, out)]
	inTransaction := !r.Transaction.IsZero() || classOf(list[0]) == ast.ClassBegin
	d := describe(stoppedAt)
	switch {
	case out.Disposition == control.Failed && (d.isChange || out.Code() == fault.UserDenied):
		s.config.Audit.Write(s.attribute(ctx, d).FailedWith(out.Code()))
	case d.isChange && !inTransaction:
		s.config.Audit.Write(endedAs(s.attribute(ctx, d), out))
	}
	if classOf(stoppedAt) != ast.ClassEnd || out.Disposition == control.Failed && !out.Transaction.IsZero() {
		return out
	}

	// The transaction has ended.
	var operations []description
	for _, text := range queued {
		operations = append(operations, s.describeText(text))
	}
	for _, p := range list {
		if classOf(p).Queueable() {
			operations = append(operations, describe(p))
		}
	}
	_, reverts := last.Stmt.(*ast.Revert)
	s.auditOperations(ctx, operations, out, reverts)
	return out
}

// auditOperations logs those of a replicated transaction. out is the outcome of its COMMIT or REVERT.
func (s *session) auditOperations(ctx context.Context, operations []description, out control.Outcome, reverts bool) {
	for i, operation := range operations {
		e := endedAs(s.attribute(ctx, operation), out)
		if reverts {
			e.Outcome, e.Code = audit.RolledBack, ""
		} else if out.Commit != nil && i < int(out.Commit.Applied) {
			e.Outcome, e.Code = audit.Done, ""
		}
		s.config.Audit.Write(e)
	}
}

// replicatedTexts returns the queued statements of a transaction of the session's user.
func (s *session) replicatedTexts(ctx context.Context, id ident.Reference) []string {
	// Permit also waits for the statements that the leader has acknowledged.
	if id.IsZero() || s.config.Control.Permit(ctx, s.options.User, ident.RightLogin, "") != nil {
		return nil
	}
	t, known := s.config.Control.State().Transaction(id)
	if !known || t.Owner != s.role() {
		return nil
	}
	s.domain = t.Domain
	return queuedTexts(t)
}

// stoppingPoint returns the index of the statement to which an outcome belongs.
func stoppingPoint(list []parse.Parsed, out control.Outcome) int {
	if out.Disposition != control.Failed || len(out.Statements) == 0 {
		return len(list) - 1
	}
	if d := out.Diagnostics[0]; d.Stage == fault.StageAdmit && d.Located { // it may precede the first statement
		return max(0, slices.IndexFunc(list, func(p parse.Parsed) bool { return d.Span.Offset < p.Span.End() }))
	}
	return min(out.Statements[len(out.Statements)-1].Number, len(list)) - 1
}

func endedAs(e audit.Event, out control.Outcome) audit.Event {
	if out.Disposition == control.Completed {
		return e.EndedWith(nil)
	}
	e = e.FailedWith(out.Code())
	if out.Disposition == control.Unknown {
		e.Outcome = audit.Unknown
	}
	return e
}
