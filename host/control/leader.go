// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/verifier"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/registry"
)

// Leader executes changes. It keeps only locks and running executions in memory, so a new Leader
// can continue from the committed state alone.
type Leader struct {
	*core
	members Members
	agent   *Agent // of the same node
	// verifier is nil if the node has no connectors.
	verifier *verifier.Verifier
	// candidates wakes reconcile. It holds at most one token.
	candidates chan struct{}
	mu         struct {
		sync.Mutex
		running map[ident.Reference]*execution
		busy    map[ident.Domain]bool
		// refreshing has the busy domains that an automatic refresh has locked. Its end closes the channel.
		refreshing map[ident.Domain]chan struct{}
		// switches has the latest switches of views that had notices, the oldest first.
		switches []switchNotices
	}
}

// execution is a request in progress. Retries with the same reference wait for it.
type execution struct {
	owner   ident.Name
	domain  ident.Domain
	digest  registry.Digest
	done    chan struct{} // closed when outcome is set
	outcome Outcome
	waiters atomic.Int32
}

func newLeader(c *core, members Members, agent *Agent) *Leader {
	ld := &Leader{core: c, members: members, agent: agent, candidates: make(chan struct{}, 1)}
	ld.mu.running = map[ident.Reference]*execution{}
	ld.mu.busy = map[ident.Domain]bool{}
	ld.mu.refreshing = map[ident.Domain]chan struct{}{}
	ld.startVerifier()
	ld.spawn(ld.reconcile)
	ld.spawn(ld.expireIdle)
	ld.spawn(ld.watchMirrors)
	ld.spawn(ld.watchViews)
	ld.spawn(ld.watchDisks)
	return ld
}

// Close stops the Leader's goroutines and waits for them.
func (ld *Leader) Close() { ld.shutDown() }

// Execute runs a request that a Frontend forwarded. ctx bounds only the wait.
func (ld *Leader) Execute(ctx context.Context, req Request) Outcome {
	list, bad := req.statements()
	if len(bad) > 0 {
		return req.outcome(response{diagnostics: bad})
	}
	return ld.execute(ctx, req, list)
}

func (ld *Leader) execute(ctx context.Context, req Request, list []parse.Parsed) Outcome {
	h := call{reference: req.Reference, user: req.User, domain: req.Domain, transaction: req.Transaction}
	for _, p := range list {
		h.span, h.stmt = p.Span, p.Stmt
		req.ResolveSessionRoles(ld.State(), h.stmt)
		if a, denied := ld.denied(h); denied {
			return req.outcome(a)
		}
		if a, rejected := rejectUnknownGrantee(ld.State(), h.stmt); rejected {
			return req.outcome(a)
		}
	}
	if s, ok := h.stmt.(*ast.Explain); ok {
		return req.outcome(ld.explain(h, s))
	}
	if bad := ld.checkRequestUpgraded(ctx, req, list); len(bad) > 0 {
		return req.outcome(response{diagnostics: bad})
	}
	x, joined, bad := ld.admit(req, list)
	if len(bad) > 0 {
		return req.outcome(response{diagnostics: bad})
	}
	x.waiters.Add(1)
	defer x.waiters.Add(-1)
	select {
	case <-x.done:
		out := x.outcome
		out.Recovered = out.Recovered || joined
		return out
	case <-ctx.Done():
		return req.outcome(uncertain("the wait ended before the command did"))
	}
}

// admit starts the execution of a request, or joins the one that already runs under its reference.
func (ld *Leader) admit(req Request, list []parse.Parsed) (_ *execution, joined bool, _ fault.Diagnostics) {
	x := &execution{owner: req.User, domain: req.Domain, digest: digestOf(req, list, 0), done: make(chan struct{})}
	ld.mu.Lock()
	defer ld.mu.Unlock()
	if old := ld.mu.running[req.Reference]; old != nil {
		same := registry.Execution{Owner: old.owner, Domain: old.domain, Digest: old.digest}
		if d := same.Difference(req.User, req.Domain, x.digest); d != "" {
			return nil, false, fault.Diagnostics{diagnostic(fault.StageAdmit, fault.ControlConflict,
				"execution reference "+req.Reference.String()+" belongs to a running command with other "+d)}
		}
		return old, true, nil
	}
	started := ld.spawn(func() {
		x.outcome = ld.perform(req, list, &x.waiters)
		ld.mu.Lock()
		delete(ld.mu.running, req.Reference)
		ld.mu.Unlock()
		close(x.done)
	})
	if !started {
		return nil, false, fault.Diagnostics{diagnostic(fault.StageAdmit, fault.ControlClosed, "the node is stopping")}
	}
	ld.mu.running[req.Reference] = x
	return x, false, nil
}

func (ld *Leader) awaitAdmitted(ctx context.Context) (running int) {
	ld.mu.Lock()
	admitted := slices.Collect(maps.Values(ld.mu.running))
	ld.mu.Unlock()
	for _, x := range admitted {
		select {
		case <-x.done:
		case <-ctx.Done():
		}
		select {
		case <-x.done:
		default:
			running++
		}
	}
	return running
}

// perform executes statements in order until one does not complete. If that leaves open a
// transaction that the same request began, it is reverted.
func (ld *Leader) perform(req Request, list []parse.Parsed, waiters *atomic.Int32) Outcome {
	var responses []response
	session := req
	for i := 0; i < len(list); i = len(responses) {
		p := list[i]
		h := call{
			reference: subReference(req.Reference, i), user: req.User, domain: req.Domain, digest: digestOf(req, list,
				i), span: p.Span, stmt: p.Stmt,
			transaction: session.Transaction, rest: list[i:], waiters: waiters, lockTimeout: req.LockTimeout,
			preview: req.Preview, preconditions: req.Preconditions, recordPreconditions: req.RecordPreconditions,
		}
		before := ld.State().Revision
		a := ld.awaitSwitch(h, before, ld.dispatch(h))
		if !a.transaction.IsZero() {
			session.Transaction = a.transaction
		}
		if a.ended {
			session.Transaction = ident.Reference{}
		}
		responses = append(responses, h.spread(a)...)
		if a.disposition() != Completed {
			break
		}
	}
	last := responses[len(responses)-1]
	if last.disposition() == Failed && req.Transaction.IsZero() && !session.Transaction.IsZero() {
		ld.revert(session)
		session.Transaction = ident.Reference{}
		responses[len(responses)-1].text = "the transaction that this request began was reverted"
	}
	return session.outcome(responses...)
}

// dispatch executes one statement, unless its reference already has an outcome.
func (ld *Leader) dispatch(h call) response {
	if s, ok := h.stmt.(*ast.CreateDomain); ok && s.Database {
		return ld.createDatabase(h, s)
	}
	if a, known := ld.recall(h); known {
		return a
	}
	if a, handled := (roleManager{ld}).execute(h); handled {
		return a
	}
	k := ast.TraitsOf(h.stmt).Class
	switch {
	case k == ast.ClassBegin:
		return ld.begin(h)
	case k.Queueable() && !h.transaction.IsZero():
		return ld.enqueue(h)
	case k.Defines():
		return ld.change(h)
	}
	switch s := h.stmt.(type) {
	case *ast.Commit:
		return ld.commit(h)
	case *ast.Revert:
		return ld.revertBound(h)
	case *ast.Start:
		return ld.start(h, s)
	case *ast.ResetState:
		return ld.resetState(h, s)
	case *ast.Stop:
		return ld.stop(h)
	case *ast.Acknowledge:
		return ld.acknowledge(h, s)
	case *ast.CreateRestorePoint:
		return ld.createRestorePoint(h, s)
	case *ast.DropRestorePoint:
		return ld.dropRestorePoint(h, s)
	case *ast.SetRestoreRetention:
		return ld.setRestoreRetention(h, s)
	case *ast.PurgeDatabase:
		return ld.purgeDatabase(h, s)
	case *ast.Undrop, *ast.RestoreRelation:
		return ld.undo(h)
	case *ast.VerifyMirror:
		return ld.verifyMirror(h, s)
	case *ast.CreateDomain:
		return ld.createDomain(h, s)
	case *ast.CreateUser:
		return ld.createUser(h, s)
	case *ast.Grant:
		return ld.grant(h, s)
	case *ast.AlterUser:
		return ld.putUser(h, s.Password, &registry.PutUser{User: registry.User{Name: s.Name.Name}, Alter: true}, "altered")
	case *ast.Relocate:
		return ld.warnOfMovedGuests(h, func() response { return ld.relocate(h, s) })
	case *ast.SetReplicas:
		return ld.setReplicas(h, s)
	case *ast.ReleaseDatabase:
		return ld.releaseDatabase(h, s)
	case *ast.AlterDomain:
		return ld.warnOfMovedGuests(h, func() response { return ld.alterDomain(h, s) })
	case *ast.ChangeNode:
		return ld.warnOfMovedGuests(h, func() response { return ld.changeNode(h, s) })
	case *ast.Drop:
		return ld.dropCluster(h, s)
	}
	return reject(fault.StageAdmit, fault.RequestUnsupported, h.span, "this statement cannot be executed here")
}

// recall returns the stored outcome of the statement's reference, waiting for it if it is pending.
func (ld *Leader) recall(h call) (response, bool) {
	ld.followClock()
	res, known := ld.State().Recall(h.reference, h.user, h.domain, h.digest)
	if !known {
		return response{}, false
	}
	if res.Verdict == registry.Refused {
		return h.response(res.Outcome), true
	}
	if ast.TraitsOf(h.stmt).Class == ast.ClassReset {
		return ld.joinReset(h, res), true
	}
	if _, stop := h.stmt.(*ast.Stop); stop && !h.drafts() {
		return ld.withDrainError(h, ld.awaitOutcome(h, res)), true
	}
	if ast.TraitsOf(h.stmt).Class == ast.ClassModel && !h.drafts() {
		return ld.recallChange(h, res), true
	}
	return ld.awaitOutcome(h, res), true
}

// followClock commits the current time if the system clock was set back. References are checked
// against the time of the last command before anything is proposed, so otherwise every new
// reference would be rejected as expired and the committed time would never be corrected.
func (ld *Leader) followClock() {
	back := time.Duration(ld.State().Now.NS() - osclock.UTC().NS())
	if back <= registry.ReferenceAhead {
		return
	}
	ld.cfg.Logger.Warn("the clock was set back since the last command", "by", back.Round(time.Second).String())
	ctx, cancel := ld.proposeContext()
	defer cancel()
	if _, err := ld.propose(ctx, &registry.Command{Body: &registry.ObserveClock{}}); err != nil {
		ld.cfg.Logger.Warn("the time could not be stored; the next command tries again", "error", err)
	}
}

// lock tries to take the exclusive lock that every change to a domain holds. It waits for an automatic
// refresh of a mirror or switch of a view, which users cannot foresee.
func (ld *Leader) lock(d ident.Domain) bool { return ld.lockWithin(d, 0) }

// lockWithin is lock with a limit for that wait, unless timeout is 0.
func (ld *Leader) lockWithin(d ident.Domain, timeout time.Duration) bool {
	ctx := context.Background()
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = osclock.WithTimeout(ctx, timeout)
		defer cancel()
	}
	ld.mu.Lock()
	defer ld.mu.Unlock()
	for done := ld.mu.refreshing[d]; done != nil && ctx.Err() == nil; done = ld.mu.refreshing[d] {
		ld.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		ld.mu.Lock()
	}
	if ld.mu.busy[d] {
		return false
	}
	ld.mu.busy[d] = true
	return true
}

func (ld *Leader) unlock(d ident.Domain) {
	ld.mu.Lock()
	defer ld.mu.Unlock()
	delete(ld.mu.busy, d)
	if done := ld.mu.refreshing[d]; done != nil {
		close(done)
		delete(ld.mu.refreshing, d)
	}
}

// lockSelected locks the statement's domain, or returns the response that rejects the statement.
func (ld *Leader) lockSelected(h call) (response, bool) {
	if _, a, ok := ld.selected(h); !ok {
		return a, false
	}
	if !ld.lockWithin(h.domain, h.lockTimeout) {
		return reject(fault.StageAdmit, fault.DomainBusy, h.span,
			"another change of domain "+string(h.domain)+" is in progress"), false
	}
	return response{}, true
}

// commitBody is commitCommand for a command that has only a body and a response text.
func (ld *Leader) commitBody(h call, body registry.Body, text string) (a response, stale bool) {
	return ld.commitCommand(h, &registry.Command{Body: body, Text: text})
}

// commitCommand submits cmd and waits for its outcome. If stale is true, the caller must plan again.
func (ld *Leader) commitCommand(h call, cmd *registry.Command) (a response, stale bool) {
	res, failed := ld.submit(h, cmd)
	if failed != nil {
		return *failed, false
	}
	if res.Verdict == registry.Stale {
		return response{}, true
	}
	return ld.awaitOutcome(h, res), false
}

// submit proposes cmd under the identity of the statement. failed is set if there is no result.
func (ld *Leader) submit(h call, cmd *registry.Command) (res registry.Result, failed *response) {
	if a, denied := ld.denied(h); denied { // again, as planning may have taken a minute
		return res, &a
	}
	ctx, cancel := ld.proposeContext()
	defer cancel()
	res, err := ld.propose(ctx, h.sign(cmd))
	if err != nil {
		a := response{diagnostics: fromError(fault.StageApply, fault.ControlUncertain, err),
			unknown: fault.Has(err, fault.ControlUncertain)}
		return res, &a
	}
	return res, nil
}

// awaitOutcome waits until a stored command has a final outcome and its effect is installed.
func (ld *Leader) awaitOutcome(h call, res registry.Result) response {
	if res.Pending && res.Outcome.Position > 0 {
		ld.concludeExisting(h.reference, h.domain, res.Outcome)
	}
	if res.Pending {
		var final *registry.Execution
		err := ld.states.wait(ld.ctx, func(s *registry.State) bool {
			e, known := s.Execution(h.reference)
			final = e
			return !known || !e.Pending
		})
		if err != nil || final == nil {
			return uncertain("the node stopped before the command was complete")
		}
		res.Outcome = final.Outcome
	}
	if e, known := ld.State().Execution(h.reference); known {
		res.Revision = max(res.Revision, e.Revision)
	}
	a := h.response(res.Outcome)
	a.recovered, a.commit = res.Verdict == registry.Kept, ld.report(h, res.Outcome)
	a.ended = a.ended || a.commit != nil
	if !res.Outcome.Failed() && !h.drafts() && ld.members.Installed(ld.ctx, ast.TraitsOf(h.stmt).In(h.domain),
		res.Revision) != nil {
		return uncertain("the node stopped before the command was installed")
	}
	return a
}
