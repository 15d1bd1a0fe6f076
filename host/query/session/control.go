// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// busyWait is how long a statement waits for a domain that makes no progress. Clients of PostgreSQL
	// expect to wait for locks, and would not retry.
	busyWait = 2 * time.Minute
	// revertTimeout bounds the wait for a revert. A transaction that is left open expires.
	revertTimeout = 5 * time.Second

	committedEarly = "the queued definitions have taken effect, and other sessions can see them"
)

// prepareControl prepares a statement of the control plane.
func (s *session) prepareControl(stmt ast.Statement, text string, temporary bool) (*statement, error) {
	traits, tag := ast.TraitsOf(stmt), commandTag(text)
	if traits.Elsewhere() {
		hint := "run it with the nervix command"
		if _, subscribes := stmt.(*ast.CreateSubscription); subscribes {
			hint = "use COPY (SUBSCRIBE name) TO STDOUT"
		}
		return nil, query.NewError(fault.SQLUnsupported, tag+" is not supported on the PostgreSQL port", hint)
	}
	st := &statement{}
	_, isUse := stmt.(*ast.Use)
	_, setsOwner := stmt.(*ast.SetOwner)
	verify, isVerify := stmt.(*ast.VerifyMirror)
	switch {
	case isVerify && verify.Format != ast.FormatJSON:
		st.columns = textColumns(control.VerifyColumns...)
	case isVerify, traits.Reads() && !isUse && !setsOwner:
		st.columns = textColumns("report")
	}
	st.run = func(ctx context.Context, call query.Call) (query.Result, error) {
		out, err := s.executeTranslated(ctx, stmt, s.withSessionZone(stmt, text), temporary, call.Last)
		result := query.Result{Command: tag}
		switch {
		case err != nil:
		case st.columns != nil && traits.Format != nil && *traits.Format == ast.FormatJSON:
			result.Rows = textRows([]string{string(out.JSON)})
		case isVerify:
			result.Rows, err = verifyRows(out.JSON)
		case st.columns != nil:
			result.Rows = lineRows(out.Text)
		case setsOwner:
			s.notice("", out.Text)
		case ast.ChangesLetters(stmt):
			result.Affected = out.Affected
			s.notice("", out.Text)
		default:
			s.noteWarnings(out)
			s.noteDialect(stmt)
			if user, ok := stmt.(*ast.CreateUser); ok && !user.Restricted && !out.AlreadyExisted {
				s.notice(fault.UserAdministrator, "unlike in PostgreSQL, a user without RESTRICTED is an "+
					"administrator; to change that, run REVOKE ADMIN FROM "+string(user.Name.Name))
			}
		}
		return result, err
	}
	return st, nil
}

// verifyRows converts the response to VERIFY MIRROR.
func verifyRows(encoded []byte) (query.Rows, error) {
	var report control.VerifyReport
	err := json.Unmarshal(encoded, &report)
	columns := make([][]string, len(control.VerifyColumns))
	for _, row := range report.Rows() {
		for i, value := range row {
			columns[i] = append(columns[i], value)
		}
	}
	return textRows(columns...), err
}

// commandTag returns the first word of a statement, and the kind of the object that it defines.
func commandTag(text string) string {
	first := lex.SQL(text, 0)
	tag := first.Text
	if first.IsWord("CREATE", "ALTER", "DROP", "REFRESH", "PURGE") {
		kind := lex.After(text, first)
		for kind.IsWord("OR", "REPLACE", "IF", "NOT", "EXISTS", "TEMPORARY", "UNIQUE") {
			kind = lex.After(text, kind)
		}
		tag += " " + kind.Text
		if kind.IsWord("MATERIALIZED", "RESTORE", "DEFAULT") {
			tag += " " + lex.After(text, kind).Text
		}
	}
	return strings.Replace(strings.ToUpper(tag), "DROP ROUTINE", "DROP FUNCTION", 1) // see parse.Expand
}

// noteWarnings passes on the parts of a response that its command tag does not convey.
func (s *session) noteWarnings(out control.Outcome) {
	if out.AlreadyExisted {
		s.notice("", out.Text)
		return
	}
	for _, n := range out.Notices {
		switch {
		case n.Code != "":
			s.notice(n.Code, n.Text)
		case n.Kind == registry.NoticeWarning, n.Kind == registry.NoticePending, n.Kind == registry.NoticeCascade:
			s.notice("", control.NoticeLine(n))
		}
	}
}

// executeControl executes or queues a statement of the control plane. last is as in query.Call.
func (s *session) executeControl(
	ctx context.Context, stmt ast.Statement, text string, last bool,
) (out control.Outcome, err error) {
	t, traits := &s.txn, ast.TraitsOf(stmt)
	_, isUse := stmt.(*ast.Use)
	_, isReport := reportSubject(stmt)
	err = s.authorize(ctx, ident.RightLogin) // the control plane checks the rest
	if err == nil && !traits.Reads() {
		err = s.checkWritable()
	}
	switch {
	case err != nil:
	case ast.Redefines(stmt):
		err = &query.Error{Diagnostics: control.RejectRedefinition()}
	case traits.Queueable() && s.domain == "":
		err = s.errNoDomain()
	case traits.Queueable() && (t.explicit || !last || t.hasWrites() || len(t.queued) > 0 || len(t.reads) > 0):
		return s.queueWritten(ctx, stmt, text)
	case isUse && (t.hasWrites() || t.snapshot != nil || t.explicit && len(t.queued) > 0),
		!traits.Reads() && (t.explicit || t.hasWrites()):
		err = errInTransaction(commandTag(text))
	case !t.explicit && len(t.queued) > 0:
		err = s.commitDefinitionsEarly(ctx)
	case !t.explicit:
		s.revertDefinitions()
	case isReport:
		return s.report(ctx, stmt, control.Request{User: s.role(), Domain: s.domain, Text: text, Session: s.ownerTag})
	}
	if err != nil {
		return out, err
	}
	if isUse || !traits.Reads() && !traits.Queueable() { // no rollback reaches back beyond such a statement
		s.finalizeEarlyCommits()
	}
	out, err = s.send(ctx, text)
	if err == nil && isUse {
		err = s.selectDomain(ctx, out.Domain)
	}
	return out, err
}

// selectDomain completes USE. It fails if the domain has reached its connection limit, or if the settings of
// the login do not fit its dialect.
func (s *session) selectDomain(ctx context.Context, domain ident.Domain) error {
	if err := s.slot.take(ctx, s.Service, s.options.User, domain); err != nil {
		return err
	}
	previous := s.domain
	s.domain = domain
	if err := s.applyLoginSettings(); err != nil {
		s.domain = previous
		return cmp.Or(s.slot.take(ctx, s.Service, s.options.User, previous), err)
	}
	s.txn.reads = nil
	s.reportDatabase()
	return nil
}

// send executes a text in the control plane, within the transaction of the queued definitions.
// preconditions are those of a COMMIT.
func (s *session) send(
	ctx context.Context, text string, preconditions ...planner.Precondition,
) (control.Outcome, error) {
	if err := s.checkRole(ctx); err != nil {
		return control.Outcome{}, err
	}
	if s.txn.definitions.IsZero() {
		s.txn.definer = s.role()
	}
	s.definedSinceDrawn = true
	request := control.Request{User: s.role(), Domain: s.domain, Text: text, Transaction: s.txn.definitions}
	request.Session, request.Login = s.ownerTag, s.loginBehindRole()
	request.Preconditions = preconditions
	request.RowsChecked = true // executeControl rejects the statements of clients that would need it
	request.LockTimeout = s.lockTimeout()
	deadline, delay := osclock.After(busyWait), osclock.Backoff{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	model, wait := s.modelRevision(), s.newLockWait()
	for {
		leftBefore := deadline.Left()
		out := s.config.Control.Execute(ctx, request)
		s.txn.definitions = out.Transaction
		if out.Disposition == control.Completed {
			return out, nil
		}
		// Retry only if an equally long attempt would end in time.
		took := leftBefore - deadline.Left()
		if latest := s.modelRevision(); latest != model || s.awaitsRunningChange(out) {
			model, deadline = latest, osclock.After(busyWait)
		}
		if !isRetryable(out) || out.Transaction != request.Transaction || deadline.Left() <= took {
			return out, &query.Error{Diagnostics: out.Diagnostics}
		}
		if err := wait.pause(ctx, delay.Next(), "another change of the definitions"); err != nil {
			return out, err
		}
	}
}

// modelRevision returns the revision of the last change to the definitions of the domain, or 0.
func (s *session) modelRevision() ident.Revision {
	if d := s.config.Control.State().Domains[s.domain]; d != nil {
		return d.Model
	}
	return 0
}

// awaitsRunningChange reports whether an attempt was not admitted because of a change that ends by itself.
// A prepared transaction may need an administrator instead.
func (s *session) awaitsRunningChange(out control.Outcome) bool {
	prepared, _ := control.Prepared(s.config.Control.State(), s.domain)
	return isRetryable(out) && out.Diagnostics[0].Stage == fault.StageAdmit && prepared == nil
}

// isRetryable reports whether an attempt found its domain busy. That excludes a drain that has timed
// out, because each repetition would block the writes of the domain for as long again.
func isRetryable(out control.Outcome) bool {
	return out.Code() == fault.DomainBusy && out.Cause() != fault.DrainTimedOut
}

// queue adds a definition to the transaction.
func (s *session) queue(ctx context.Context, text string) (control.Outcome, error) {
	t := &s.txn
	if t.definitions.IsZero() {
		if len(t.queued) > 0 {
			return control.Outcome{}, errDefinitionsLost()
		}
		if out, err := s.send(ctx, "BEGIN"); err != nil {
			return out, unlocated(err)
		}
	}
	out, err := s.send(ctx, text)
	if err == nil || out.Disposition == control.Unknown { // ROLLBACK TO must remove what may have been queued
		t.queued = append(t.queued, text)
		return out, err
	}
	return out, cmp.Or(s.checkPreconditions(), err) // clients retry only if they learn of a conflict
}

func errDefinitionsLost() error {
	return query.NewError(fault.TransactionState,
		"the queued definitions have failed or expired", "ROLLBACK, and start again")
}

// requeue replaces the queued definitions.
func (s *session) requeue(ctx context.Context, kept []string) error {
	if slices.Equal(kept, s.txn.queued) {
		return nil
	}
	s.revertDefinitions()
	for _, text := range kept {
		if _, err := s.queue(ctx, text); err != nil {
			// A native transaction continues after an error, and must not commit a part. See errDefinitionsLost.
			s.revertDefinitions()
			s.txn.queued = kept
			return unlocated(err)
		}
	}
	return nil
}

// checkDefinitions fails if the queued definitions refer to something that none of them has created.
func (s *session) checkDefinitions(ctx context.Context) error {
	if len(s.txn.queued) == 0 {
		return nil
	}
	if s.txn.definitions.IsZero() {
		return errDefinitionsLost()
	}
	out, err := s.send(ctx, "DESCRIBE TRANSACTION FORMAT JSON")
	if err != nil {
		return unlocated(err)
	}
	var report struct {
		Completeness, State string
		Diagnostics         []struct{ Message string }
	}
	if err := json.Unmarshal(out.JSON, &report); err != nil {
		return err
	}
	switch {
	case report.State != registry.TransactionOpen.String():
		return errDefinitionsLost()
	case report.Completeness == "COMPLETE":
		return nil
	}
	message := "the queued definitions are incomplete, so nothing was committed"
	if len(report.Diagnostics) > 0 {
		message += ": " + report.Diagnostics[0].Message
	}
	return query.NewError(fault.TransactionIncomplete, message, "DESCRIBE TRANSACTION before COMMIT shows what is missing")
}

// commitDefinitionsEarly commits the queued definitions for a statement that may depend on them.
func (s *session) commitDefinitionsEarly(ctx context.Context) error {
	if len(s.txn.queued) == 0 {
		return nil
	}
	t := &s.txn
	d := s.config.Control.State().Domains[s.domain]
	if d == nil || t.definitions.IsZero() {
		return s.commitDefinitions(ctx) // it reports the error
	}
	graph, err := s.graphOf(d)
	if err != nil {
		return err
	}
	changes, err := s.checkEarlyCommit(graph)
	if err := cmp.Or(s.checkPreconditions(), err); err != nil {
		return err
	}
	written := t.queued
	if err := s.retainDropped(ctx, graph.Catalog()); err != nil {
		return err
	}
	commit := earlyCommit{before: graph.Catalog(), statements: t.queued}
	err = s.commitFence(ctx, t.definitions, parseQueued(written))
	if err == nil {
		err = s.commitDefinitions(ctx)
	}
	if err != nil {
		if !t.definitions.IsZero() { // the transaction may continue, and its savepoints count the written statements
			_ = s.requeue(ctx, written) // after a failure, the next statement reports errDefinitionsLost
		}
		return err
	}
	t.noteChangesByOthers(d)
	s.recordEarlyCommit(commit, written)
	if t.explicit {
		s.notice("", committedEarly)
	}
	return s.followDefinitions(ctx, changes)
}

// followDefinitions adapts the reads and writes of the transaction to the definitions that it has committed.
func (s *session) followDefinitions(ctx context.Context, changes relationChanges) error {
	t := &s.txn
	if !t.hasWrites() && len(t.reads) == 0 {
		return nil
	}
	at, err := s.currentRevision(ctx, ident.RightRead)
	if err != nil {
		return err
	}
	t.reads = t.reads.FollowDefinitions(at.domain, at.graph, changes.touched)
	for i := range t.savepoints {
		if err := t.savepoints[i].writes.FollowDefinitions(at.domain, at.graph); err != nil {
			return err
		}
	}
	return t.writes.FollowDefinitions(at.domain, at.graph)
}

func (s *session) commitDefinitions(ctx context.Context) error {
	t := &s.txn
	switch {
	case len(t.queued) == 0:
		s.revertDefinitions()
		return nil
	case t.definitions.IsZero():
		return errDefinitionsLost()
	}
	out, err := s.send(ctx, "COMMIT", t.preconditions...)
	if err != nil && (out.Disposition == control.Unknown || out.Commit != nil && out.Commit.Applied > 0) {
		t.audited.partial = true
	}
	if out.Code() == fault.TransactionIncomplete && len(out.Diagnostics) > 1 { // the first only announces the others
		err = &query.Error{Diagnostics: out.Diagnostics[1:]}
	}
	// Keep the message, which tells what was applied. Clients decide by the code of the cause whether to retry.
	if out.Code() == fault.TransactionFailed && len(out.Diagnostics) > 1 && s.options.Postgres {
		reason := out.Diagnostics[1]
		reason.Message = out.Diagnostics[0].Message
		err = &query.Error{Diagnostics: fault.Diagnostics{reason}}
	}
	if err != nil {
		return unlocated(err)
	}
	s.noteWarnings(out)
	t.queued, t.draft, t.classified, t.observed = nil, nil, 0, 0
	t.preconditions, t.redefined = nil, nil
	t.stopRenewingLocks()
	t.releaseOutdatedSnapshot()
	return nil
}

// releaseOutdatedSnapshot follows a commit of definitions, because the old epochs lack the new relations.
func (t *transaction) releaseOutdatedSnapshot() {
	if t.snapshot != nil && t.hasQueried {
		t.outdatedReads = t.revision.graph
	}
	t.snapshot.release()
	t.snapshot = nil
}

func (s *session) revertDefinitions() {
	id := s.txn.definitions
	s.txn.definitions, s.txn.queued, s.txn.draft = ident.Reference{}, nil, nil
	s.txn.classified = 0
	s.txn.stopRenewingLocks()
	if id.IsZero() {
		return
	}
	ctx, cancel := osclock.WithTimeout(context.Background(), revertTimeout)
	defer cancel()
	if err := s.config.Control.EndSession(ctx, cmp.Or(s.txn.definer, s.role()), id, true); err != nil {
		s.config.Logger.Warn("cannot revert a transaction; it will expire", "transaction", id.String(), "error", err)
	}
}

// unlocated removes the positions from the error of a text that is not the client's current statement.
func unlocated(err error) error {
	list := slices.Clone(query.Diagnose(err))
	for i := range list {
		list[i].Span, list[i].Located = fault.Span{}, false
	}
	return &query.Error{Diagnostics: list}
}
