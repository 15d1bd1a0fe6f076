// SPDX-License-Identifier: Apache-2.0

package control

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// commit admits the transaction and applies it. Before admission nothing has happened and the transaction stays open; afterwards it ends
// COMMITTED, or FAILED with the prefix kept (G-063).
func (c *Control) commit(h head) answer {
	t, d, a, ok := c.open(h)
	if !ok {
		return a
	}
	if !c.lock(t.Domain) {
		return refuse(fault.StageAdmit, fault.DomainBusy, h.span, "another change of domain "+string(t.Domain)+" is under way")
	}
	defer c.unlock(t.Domain)
	steps, refused := c.survey.Commit(d, t)
	if len(refused) > 0 {
		list := fault.Diagnostics{complaintAt(fault.StagePlan, fault.TransactionIncomplete, h.span, "the transaction cannot be committed; nothing was applied, and it stays open")}
		return answer{diagnostics: append(list, refused...)}
	}
	if a, denied := c.deniedOperation(h, steps); denied {
		return a
	}
	frozen, level, bad := c.freeze(d, steps)
	if len(bad) > 0 {
		return answer{diagnostics: bad.In(0)}
	}
	res, failed := c.submit(h, &registry.Command{
		Body: &registry.SetTransactionState{Transaction: t.ID, To: registry.TransactionCommitting, Frozen: frozen}, Pending: true,
		Text: committedText(t.Count, frozen) + quiesced(level), Data: committedData(level),
	})
	if failed != nil {
		return *failed
	}
	if res.Pending {
		if now := c.State().Domains[d.Name]; now == nil || now.Model != d.Model || now.Status != d.Status {
			steps = nil // the domain changed before the transaction fenced it
		}
		c.apply(t.ID, h.reference, steps...)
	}
	return c.settled(h, res)
}

func committedText(operations uint32, frozen []registry.Frozen) string {
	return "transaction committed; " + count(operations, "statement") + " applied" + resolved(frozen)
}

// freeze makes the decisions of an admitted COMMIT (C-027, nspl 13.1): LATEST becomes a number, modules are judged, and every START gets its
// anchor, mapping and authority. Nothing of it is decided again, whoever executes the steps and whenever.
func (c *Control) freeze(d *registry.Domain, steps []planner.Step) (frozen []registry.Frozen, level model.Level, _ planner.Findings) {
	for _, s := range steps { // first, because it takes time, and the anchors should be fresh
		if bad := c.prepareAll(d, s); len(bad) > 0 {
			return nil, 0, bad
		}
	}
	for _, s := range steps {
		frozen, level = append(frozen, s.Resolved...), max(level, s.Level)
		if one, start := s.Statements[0].(*ast.Start); start {
			opening, bad := c.decide(d, one, c.capture(d, one))
			if len(bad) > 0 {
				return nil, 0, planner.At(s.First, bad)
			}
			frozen = append(frozen, registry.Frozen{Operation: uint32(s.First), Start: &opening})
		}
	}
	return frozen, level, nil
}

// apply brings a COMMITTING transaction to its end from wherever it stands, also after a restart. The caller holds the alteration lock of
// its domain. steps are the plan of the COMMIT; without them each step is planned when its turn comes.
func (c *Control) apply(id, ref ident.Reference, steps ...planner.Step) {
	t, known := c.State().Transaction(id)
	if !known || t.State != registry.TransactionCommitting {
		return
	}
	if len(steps) == 0 {
		stmts, bad := planner.Operations(t)
		if len(bad) > 0 {
			c.fail(t, ref, int(t.Progress)+1, bad)
			return
		}
		steps = planner.Cut(stmts)
	}
	for _, s := range steps {
		if s.Last() <= int(t.Progress) {
			if _, start := s.Statements[0].(*ast.Start); start && s.Last() == int(t.Progress) && !c.started(t, ref, s) {
				return // the start was committed before a restart; only its wait was left
			}
			continue
		}
		if !c.applyStep(t, ref, s) {
			return
		}
	}
	c.mustSettle(&registry.Command{
		User: t.Owner, Domain: t.Domain, Body: &registry.SetTransactionState{Transaction: id, To: registry.TransactionCommitted},
		Concludes: c.asAdmitted(ref),
	}, "the end of a transaction could not be stored", t.Domain)
	if d := c.State().Domains[t.Domain]; d != nil {
		c.survey.Read(d) // so that the next statement does not pay for a large transaction
	}
}

// applyStep applies one step; false ends the transaction or, when control closes, leaves it to the next Open.
func (c *Control) applyStep(t *registry.Transaction, ref ident.Reference, s planner.Step) bool {
	if one, resets := s.Statements[0].(*ast.ResetWASM); resets {
		return c.resetStep(t, ref, s.First, one)
	}
	for range plans {
		d := c.State().Domains[t.Domain]
		if d == nil {
			c.fail(t, ref, s.First, fault.Diagnostics{complaint(fault.StageApply, fault.DomainUnknown, "the domain is gone")})
			return false
		}
		body, planned, bad := c.stepBody(d, t, s)
		if len(bad) > 0 {
			c.fail(t, ref, bad[0].Operation, bad.Of(bad[0].Operation))
			return false
		}
		resume, err := c.pause(d, planned)
		if err != nil {
			c.fail(t, ref, s.First, fromError(fault.StageApply, fault.NodeFailed, err))
			return false
		}
		res, ok := c.storeStep(t, body, s.Last())
		resume()
		switch {
		case !ok:
			return false
		case res.Verdict == registry.Stale:
			continue
		case res.Outcome.Failed():
			c.fail(t, ref, s.First, fault.Diagnostics{complaint(fault.StageApply, res.Outcome.Code, res.Outcome.Text)})
			return false
		}
		if c.installed(c.ctx, t.Domain, res.Revision) != nil {
			return false
		}
		if _, start := s.Statements[0].(*ast.Start); start {
			return c.started(t, ref, s)
		}
		return true
	}
	c.fail(t, ref, s.First, fault.Diagnostics{complaint(fault.StagePlan, fault.ControlPlanning, "the domain kept changing")})
	return false
}

// partBytes bounds an entry of a step. While a leader writes and sends an entry it sends no heartbeat: one of many megabytes would end its
// term, and that of each leader who tries again.
const partBytes = 256 << 10

// storeStep proposes the effect of a step, a large one in parts.
func (c *Control) storeStep(t *registry.Transaction, body registry.Body, through int) (res registry.Result, ok bool) {
	store := func(body registry.Body) (registry.Result, bool) {
		return c.mustSettle(&registry.Command{
			User: t.Owner, Domain: t.Domain, Body: body, Step: &registry.Step{Transaction: t.ID, Through: uint32(through)},
		}, "a step of a transaction could not be stored", t.Domain)
	}
	m, divisible := body.(*registry.MutateModels)
	if !divisible {
		return store(body)
	}
	for _, part := range m.Divide(partBytes) {
		if res, ok = store(part); res.Verdict != registry.Applied {
			break
		}
	}
	return res, ok
}

// started waits for the generation that a step began; a failed one is stopped and fails the transaction.
func (c *Control) started(t *registry.Transaction, ref ident.Reference, s planner.Step) bool {
	d := c.State().Domains[t.Domain]
	if d == nil || d.Status != registry.Running {
		c.fail(t, ref, s.First, fault.Diagnostics{complaint(fault.StageActivate, fault.DomainSuperseded, "the domain was stopped")})
		return false
	}
	err := c.ready(t.Domain, d.Generation)
	if c.ctx.Err() != nil {
		return false
	}
	if err == nil {
		return true
	}
	if _, ok := c.mustSettle(&registry.Command{Body: &registry.Stop{Domain: t.Domain, Generation: d.Generation, Unready: true}}, "a failed start could not be stopped", t.Domain); ok {
		c.fail(t, ref, s.First, fromError(fault.StageActivate, fault.DomainFailed, err))
	}
	return false
}

// stepBody gives the command of one step, with what the COMMIT decided.
func (c *Control) stepBody(d *registry.Domain, t *registry.Transaction, s planner.Step) (registry.Body, planner.Step, planner.Findings) {
	switch s.Statements[0].(type) {
	case *ast.Start:
		opening, ok := frozenStart(t, s.First)
		if !ok {
			return nil, s, planner.Findings{{Operation: s.First, Diagnostic: complaint(fault.StageApply, fault.ControlCorrupt, "the COMMIT was admitted without a decision about this START")}}
		}
		c.place(d.Name)
		return c.starting(d, opening), s, nil
	case *ast.Stop:
		return &registry.Stop{Domain: d.Name}, s, nil
	}
	var bad planner.Findings
	fresh := s.After.Stored != nil
	if !fresh {
		at, unreadable := c.survey.Read(d)
		if bad = planner.At(s.First, unreadable); len(bad) == 0 {
			s, bad = at.Plan(s, t.Frozen)
		}
	}
	if len(bad) == 0 && (!fresh || s.First > 1) { // time has passed since the machine was asked
		bad = c.survey.Machine(s)
	}
	m := c.mutation(d, s)
	for i := range m.Binds {
		m.Binds[i].Latest = false // it is frozen, and no longer compared with the latest version
	}
	return m, s, bad
}

// fail ends the transaction FAILED and tells which operation it was.
func (c *Control) fail(t *registry.Transaction, ref ident.Reference, operation int, why fault.Diagnostics) {
	applied := uint32(0)
	if now, known := c.State().Transaction(t.ID); known {
		applied = now.Progress
	}
	text := fmt.Sprintf("operation %d of %d failed: %s; %s", operation, t.Count, why[0].Message, kept(keptOperations(applied, uint32(operation))))
	list := append(fault.Diagnostics{complaint(fault.StageApply, fault.TransactionFailed, text)}, why...)
	failure := registry.Outcome{Code: fault.TransactionFailed, Text: text, Transaction: t.ID, Diagnostics: list}
	c.mustSettle(&registry.Command{
		User: t.Owner, Domain: t.Domain,
		Body: &registry.SetTransactionState{
			Transaction: t.ID, To: registry.TransactionFailed, FailedOperation: uint32(operation), Failure: failure,
		},
		Concludes: &registry.Conclusion{Reference: ref, Outcome: failure},
	}, "the failure of a transaction could not be stored", t.Domain)
}
