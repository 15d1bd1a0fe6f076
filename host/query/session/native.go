// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// A Request is a command of the native protocol or the HTTP API.
type Request struct {
	control.Request
	// Statement is the parsed Text. It is nil unless that is one valid statement, and may be nil for CREATE.
	Statement ast.Statement
	// Parameters is the text of wire.Parameters.
	Parameters string
	// FirstAttempt promises that no node has admitted the command before. A write needs it.
	FirstAttempt bool
	// JSON asks for the result of a write as data.
	JSON bool
	// Eventual and Stale are set after SET consistency with that value.
	Eventual, Stale bool
	// Returned, if not nil, receives all rows of RETURNING, which the outcome then lacks.
	Returned func(wire.ReturnedRows)

	// warn receives the warnings of a query or write. Command sets it.
	warn func([]fault.Warning)
}

// A writer is a native transaction that has written to tables.
//
// A native transaction begins in the control plane, so that a client can resume it on another node. Buffered
// writes cannot follow it there. The first write therefore ends the replicated transaction, and continues it in
// a writer under the same reference. Any other node then rejects its statements, instead of committing it
// without the writes.
type writer struct {
	mu sync.Mutex // a client may open streams during a command
	// session is nil once the transaction has ended.
	session *session
}

var defaultSettings = newSettings(nil, nil, nil)

// nativeSession returns the session of a user's writer, or else one for a single statement. The caller must
// call done. The results of queries stay valid after that.
func (v *Service) nativeSession(
	user ident.Name, domain ident.Domain, id ident.Reference, initial *settings,
) (_ *session, done func()) {
	if entry, ok := v.writers.Load(id); ok {
		w := entry.(*writer)
		w.mu.Lock()
		if w.session != nil && w.session.options.User == user {
			return w.session, func() {
				if !w.session.txn.explicit {
					w.session = nil
					v.writers.Delete(id)
				}
				w.mu.Unlock()
			}
		}
		w.mu.Unlock()
	}
	s := v.newSession(query.SessionOptions{User: user}, domain)
	s.settings = initial
	s.txn.settings = s.settings
	if !id.IsZero() {
		s.txn.replicated, s.txn.reads = true, v.nativeReads.of(id)
	}
	return s, func() {
		switch {
		case s.txn.explicit:
			v.writers.Store(id, &writer{session: s})
		case len(s.txn.reads) > 0 && s.checkOpen(id) == nil:
			v.nativeReads.add(v.config.Control.State(), id, s.txn.reads)
		}
	}
}

// DiscardWrites rolls back what a native transaction has written, when its client is gone.
func (v *Service) DiscardWrites(user ident.Name, transaction ident.Reference) {
	s, done := v.nativeSession(user, "", transaction, defaultSettings)
	defer done()
	s.Close()
}

// command is Command without the bookkeeping of the connection.
func (v *Service) command(ctx context.Context, r Request) control.Outcome {
	initial, unusable := nativeSettings(ctx, r.User, r.Domain, r.Eventual, r.Stale)
	_, isPlainBegin := r.Statement.(*ast.Begin)
	hasDefaultModes := initial.isolation != readCommitted || initial.readOnly
	if modes := transactionModes(r); unusable == nil && (modes != nil || isPlainBegin && hasDefaultModes) {
		return v.beginWithModes(ctx, r, modes, initial)
	}
	s, done := v.nativeSession(r.User, r.Domain, r.Transaction, initial)
	defer done()
	if err := s.checkNativeRequest(r, unusable); err != nil {
		s.auditStatement(ctx, r.Text, err)
		return s.completeOutcome(r, control.Outcome{}, err, false)
	}
	if set, ok := r.Statement.(*ast.SetSetting); ok {
		out, err := s.setNative(ctx, r, set.SettingChange)
		s.auditStatement(ctx, r.Text, err)
		return s.completeOutcome(r, out, err, false)
	}
	wasWriter := s.txn.explicit
	usesRows := r.Statement != nil && s.usesRows(ctx, r.Statement)

	// The control plane finishes an admitted command even without its client, so that cannot be cancelled.
	var cancel context.CancelCauseFunc
	if usesRows {
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		limit := timeLimit(s.settings.timeout)
		limited, stop := limit.start(ctx)
		defer stop()
		ctx = limited
	}
	ctx, entry := s.registerStatement(ctx, r.User, r.Domain, r.Text, cancel)
	defer entry.Close()
	s.options.ProcessID = entry.ProcessID()
	r.User, r.Login, r.LockTimeout = s.role(), s.loginBehindRole(), s.lockTimeout()

	if !wasWriter && r.Parameters == "" && !usesRows {
		if out, handled, err := s.copyNative(ctx, r); handled {
			s.auditStatement(ctx, r.Text, err)
			return s.completeOutcome(r, out, err, true)
		}
		if err := s.fenceNativeCommit(ctx, r); err != nil {
			return s.completeOutcome(r, control.Outcome{}, err, true)
		}
		r.RecordPreconditions = v.config.Control.State().Upgraded()
		return s.executeAudited(ctx, r)
	}

	var notices []string
	var warnings, aboutPoints []fault.Warning
	s.options.Notice = func(d fault.Diagnostic) {
		if fault.IsPointNotice(d.Code) {
			aboutPoints = append(aboutPoints, fault.Warning{Code: d.Code, Message: d.Message})
		} else {
			notices = append(notices, d.Message)
		}
	}
	r.warn = func(list []fault.Warning) { warnings = list }
	out, err := s.executeNative(ctx, r, usesRows)
	s.auditStatement(ctx, r.Text, err)
	for _, w := range out.Warnings { // from the control plane
		if fault.IsPointNotice(w.Code) && !slices.Contains(aboutPoints, w) {
			aboutPoints = append(aboutPoints, w)
		}
	}
	out.Warnings = slices.Concat(warnings, aboutPoints)
	if len(notices) > 0 && !isQuery(r.Statement) { // the text of a query has only rows
		out.Text = strings.TrimSpace(strings.TrimSpace(out.Text) + "\n" + strings.Join(notices, "\n"))
	}
	return s.completeOutcome(r, out, withCause(ctx, err), wasWriter)
}

// completeOutcome adds the state of the session and the error, which may be nil, to the text and data of
// an outcome. leftControl means that the transaction is no longer open in the control plane.
func (s *session) completeOutcome(r Request, out control.Outcome, err error, leftControl bool) control.Outcome {
	out.Disposition, out.Reference, out.Domain, out.Transaction = control.Completed, r.Reference, s.domain, r.Transaction
	if err != nil {
		out.Disposition, out.Diagnostics = control.Failed, query.Diagnose(err)
	}
	if code := out.Code(); code == fault.WriteUncertain || code == fault.ControlUncertain {
		out.Disposition = control.Unknown
	}
	if !s.txn.explicit && (leftControl || s.checkOpen(r.Transaction) != nil) {
		out.Transaction = ident.Reference{}
	}
	out.Statements = []control.StatementOutcome{{
		Number: 1, Disposition: out.Disposition, Text: out.Text, JSON: out.JSON,
		AlreadyExisted: out.AlreadyExisted, Diagnostics: out.Diagnostics,
	}}
	return out
}

// executeNative returns an outcome of which only the text and data are final.
func (s *session) executeNative(ctx context.Context, r Request, usesRows bool) (out control.Outcome, err error) {
	defer s.recoverPanic(&err)
	if !usesRows && r.Statement == nil {
		var faults fault.Diagnostics
		r.Statement, faults = parse.Statement(r.Text)
		if len(faults) > 0 {
			return out, faults
		}
	}
	switch r.Statement.(type) {
	case *ast.Copy:
		return out, query.NewError(fault.SQLUnsupported, "COPY works only on the PostgreSQL port",
			`use \copy in psql, or the appender of a client library`)
	case *ast.Subscribe:
		return out, query.NewError(fault.RequestClient, "a subscription is a stream of rows, not a command",
			"use `nervix subscribe --snapshot NAME`, or open a stream with a client library")
	}
	if !usesRows {
		if r.Parameters != "" {
			return out, query.NewError(fault.QueryParameter, "only queries and writes take parameters", "")
		}
		return s.controlInWriter(ctx, r)
	}
	if r.Attach && !s.txn.explicit { // any statement binds the transaction to this node
		attach := r.Request
		attach.Text = "SHOW GRANTS"
		if out := s.config.Control.Execute(ctx, attach); out.Disposition != control.Completed {
			return out, unlocated(out.Diagnostics)
		}
	}
	if err := s.enterNative(ctx, r.Domain, r.Transaction); err != nil {
		return out, err
	}
	if q, ok := r.Statement.(*ast.QueryStatement); ok {
		return s.replyToQuery(ctx, r, q)
	}
	if RunsQuery(r.Statement) {
		return s.replyToExplain(ctx, r)
	}
	if err := s.admitWrite(ctx, r); err != nil {
		return out, err
	}
	return s.replyToWrite(ctx, r)
}

// recoverPanic keeps a bug in one statement from ending the node.
func (s *session) recoverPanic(err *error) {
	if recover() != nil {
		s.config.Logger.Error("a statement has panicked", "domain", s.domain, "stack", string(debug.Stack()))
		*err = query.NewError(fault.QueryInternal,
			"the statement failed because of a bug", fault.Lookup(fault.QueryInternal).Hint)
	}
}

// enterNative checks the user and the transaction of a query or write, in the newest committed state.
func (s *session) enterNative(ctx context.Context, domain ident.Domain, id ident.Reference) error {
	if s.txn.explicit {
		return checkDomain(s.domain, domain)
	}
	if err := s.config.Control.Permit(ctx, s.options.User, ident.RightLogin, ""); err != nil {
		return err
	}
	return s.checkOpen(id)
}

// checkOpen fails unless id is zero, or an open transaction of the user in the control plane.
func (s *session) checkOpen(id ident.Reference) error {
	t, known := s.config.Control.State().Transaction(id)
	if id.IsZero() || known && t.Owner == s.role() && t.State == registry.TransactionOpen {
		return nil
	}
	return query.NewError(fault.TransactionState, "transaction "+id.String()+" has ended", "start again with BEGIN")
}

func checkDomain(bound, selected ident.Domain) error {
	if bound == selected {
		return nil
	}
	return query.NewError(fault.TransactionContent, "the transaction is bound to domain "+string(bound), "COMMIT first")
}

// admitWrite rejects a write that may have run before. In a transaction, it makes the session a writer.
func (s *session) admitWrite(ctx context.Context, r Request) error {
	if !r.FirstAttempt {
		return query.NewError(fault.WriteRepeated, "the write was not run, because it may have been sent before",
			fault.Lookup(fault.WriteRepeated).Hint)
	}
	if _, err := s.currentRevision(ctx, s.rightOrGrants(ident.RightWrite)); err != nil {
		return err
	}
	if s.txn.explicit || r.Transaction.IsZero() {
		return nil
	}
	replicated, known := s.config.Control.State().Transaction(r.Transaction)
	if !known {
		return errDefinitionsLost()
	}
	if err := checkDomain(replicated.Domain, r.Domain); err != nil {
		return err
	}
	return s.becomeWriter(ctx, replicated)
}

// becomeWriter ends a replicated transaction, and continues it in the session.
func (s *session) becomeWriter(ctx context.Context, replicated *registry.Transaction) error {
	preconditions, unreadable := control.RecordedPreconditions(replicated)
	if unreadable != nil {
		return &query.Error{Diagnostics: unreadable}
	}
	t := &s.txn
	t.expect(preconditions)
	t.definitions, t.queued = replicated.ID, queuedTexts(replicated)
	if _, err := s.send(ctx, "REVERT"); err != nil {
		return unlocated(err)
	}
	queued := t.queued
	t.queued, t.explicit = nil, true
	s.auditQueued(ctx, queued)
	return s.requeue(ctx, queued)
}

// controlInWriter executes a statement of the control plane in a transaction that has written.
func (s *session) controlInWriter(ctx context.Context, r Request) (out control.Outcome, err error) {
	switch r.Statement.(type) {
	case *ast.Commit:
		if r.Preview != (control.Preview{}) && len(s.txn.queued) > 0 {
			return out, query.NewError(fault.APIStalePreview, "the report lacks the definitions that follow a write",
				"COMMIT without a preview, or REVERT")
		}
		err := s.commit(ctx)
		if err != nil && codeOf(err) == fault.ControlUncertain { // the reference of this COMMIT has no record
			err = query.NewError(fault.WriteUncertain, err.Error(), "SHOW TRANSACTIONS reports whether it was committed")
		}
		if err != nil {
			return out, err
		}
		return control.Outcome{Text: "transaction committed"}, nil
	case *ast.Revert:
		s.rollback()
		return control.Outcome{Text: "transaction reverted"}, nil
	case *ast.Begin, *ast.Use:
		return out, query.NewError(fault.TransactionActive, "a transaction is already open", "COMMIT or REVERT it first")
	}
	if ast.TraitsOf(r.Statement).Reads() {
		return s.report(ctx, r.Statement, control.Request{User: r.User, Domain: r.Domain, Text: r.Text})
	}
	if err := checkDomain(s.domain, r.Domain); err != nil {
		return out, err
	}
	return s.executeControl(ctx, r.Statement, r.Text, false)
}

// startStream is Stream for a statement that is registered under a process ID.
func (v *Service) startStream(
	ctx context.Context, r query.StreamRequest, initial *settings, processID uint32,
) (_ []types.Field, _ query.Rows, err error) {
	err = memaccount.FromContext(ctx).Reserve(ctx, commandBytes(r.Text)+parameterBytes(r.Parameters))
	if err != nil {
		return nil, nil, err
	}
	stmt, faults := parse.Statement(r.Text)
	if len(faults) > 0 {
		return nil, nil, faults
	}
	_, subscribes := stmt.(*ast.Subscribe)
	if create, ok := stmt.(*ast.CreateSubscription); ok {
		subscribes = create.Snapshot
	}
	if !subscribes && !isQuery(stmt) {
		return nil, nil, query.NewError(fault.ArgumentInvalid, "only a query or SUBSCRIBE can be streamed",
			"execute other statements as commands")
	}
	s, done := v.nativeSession(r.User, r.Domain, r.Transaction, initial)
	defer done()
	defer s.recoverPanic(&err)
	s.options.ProcessID = processID
	if err := s.enterNative(ctx, r.Domain, r.Transaction); err != nil {
		return nil, nil, err
	}
	if q := queryOf(stmt); q != nil && s.readsOnlyCatalog(ctx, q) && namesSchema(r.Text, "INFORMATION_SCHEMA") {
		return s.streamCatalog(ctx, q, r)
	}
	p, arguments, err := s.planWithJSON(ctx, stmt, r.Text, r.Parameters)
	if err != nil {
		return nil, nil, err
	}
	p.warningsChanged = r.WarningsChanged
	result, err := p.execute(ctx, query.Call{Arguments: arguments})
	return fieldsOf(p.columns), result.Rows, err
}
