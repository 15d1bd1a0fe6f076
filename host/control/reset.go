// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// A reset has one way, whoever wants it (W-145..W-148):
//
//	prepare ── PublishReset ── first checkpoints ── CompleteReset ── resume
//
// A failure before PublishReset leaves everything as it was. After it there is no way back, and the node finishes without being asked.

// reset is a wish for new lifetimes.
type reset struct {
	processor ident.Ref
	epoch     uint64
	// what lacks branch and generation, which are known once it is prepared.
	what    registry.Reset
	prepare func(context.Context) (operator.PreparedReset, error)
}

// publish prepares a reset and commits its generation with cmd, which has the identity. ready is closed when the branches have resumed.
func (c *Control) publish(r reset, cmd *registry.Command) (res registry.Result, ready <-chan struct{}, err error) {
	if !c.caughtUp(r.processor.Domain) {
		return res, nil, context.Cause(c.ctx)
	}
	ctx, cancel := osclock.WithTimeout(c.ctx, pauseLimit)
	defer cancel()
	prepared, err := r.prepare(ctx)
	if err != nil {
		return res, nil, err
	}
	prepared = c.attend(r.processor, prepared)
	r.what.Branch, r.what.Generation = prepared.Branch, 1
	s := c.State()
	if c.term == nil && !c.owns(s, r.processor.Domain) { // a takeover after s makes the generation stale
		prepared.Resume()
		return res, nil, notApplied(registry.Result{Verdict: registry.Stale})
	}
	if l := s.Lifetimes(r.processor.Domain, r.processor.Name); l != nil {
		r.what.Generation += l.Highest
	}
	cmd.Body = &registry.PublishReset{Domain: r.processor.Domain, Processor: r.processor.Name, Epoch: r.epoch, Reset: r.what}
	if cmd.Pending {
		cmd.Text, cmd.Data = resetReply(r.processor.Name, r.what, prepared.Branches)
	}
	if res, err = c.proposeToTheEnd(cmd); err == nil {
		err = notApplied(res)
	}
	if err != nil {
		if c.ctx.Err() == nil {
			prepared.Resume()
		}
		return res, nil, err
	}
	c.logReset("a generation of guest state is published", r.processor, r.what)
	done := make(chan struct{})
	c.spawn(func() {
		if c.installed(c.ctx, r.processor.Domain, res.Revision) == nil && c.finishReset(r, prepared, cmd.Reference) {
			close(done)
		}
	})
	return res, done, nil
}

// notApplied is the error of a step of a reset that had no effect.
func notApplied(res registry.Result) error {
	switch {
	case res.Outcome.Failed():
		return fault.New(res.Outcome.Code, "control.reset", ident.Ref{}, res.Outcome.Text, nil)
	case res.Verdict == registry.Stale:
		return fault.New(fault.WasmReset, "control.reset", ident.Ref{}, "the processor changed meanwhile", nil)
	}
	return nil
}

// finishReset takes an installed reset to READY and concludes its execution, if it has one; false when Control closes before.
func (c *Control) finishReset(r reset, prepared operator.PreparedReset, execution ident.Reference) bool {
	prepared.Persist(c.ctx)
	cmd := completion(r.processor, r.what)
	cmd.Concludes = c.asAdmitted(execution)
	if _, ok := c.mustSettle(cmd, "the end of a reset could not be stored", r.processor.Domain); !ok {
		return false
	}
	prepared.Resume()
	c.logReset("a reset of guest state is ready", r.processor, r.what)
	return true
}

func completion(processor ident.Ref, r registry.Reset) *registry.Command {
	return &registry.Command{Body: &registry.CompleteReset{Domain: processor.Domain, Processor: processor.Name, Reference: r.Reference}}
}

// asAdmitted concludes a pending execution with the outcome it was admitted with; nil when there is none.
func (c *Control) asAdmitted(ref ident.Reference) *registry.Conclusion {
	if e, known := c.State().Execution(ref); known {
		return &registry.Conclusion{Reference: ref, Outcome: e.Outcome}
	}
	return nil
}

// completeResets finishes what an earlier process or owner published for the domains of this node. Its fresh guests went with it, and the keys of their
// branches are stored nowhere. A branch whose first checkpoint is missing is initialised at its next input, which is the same fresh start.
func (c *Control) completeResets(ctx context.Context) error {
	s := c.State()
	for processor, r := range unready(s) {
		if _, attended := c.attended.Load(processor); attended || !c.owns(s, processor.Domain) {
			continue
		}
		if _, err := c.propose(ctx, completion(processor, r)); err != nil {
			return err
		}
		c.logReset("a reset of guest state is ready", processor, r)
	}
	return nil
}

// unready gives the resets that are published and not complete, by processor.
func unready(s *registry.State) map[ident.Ref]registry.Reset {
	resets := map[ident.Ref]registry.Reset{}
	for _, d := range s.Domains {
		for _, name := range d.Renewed() {
			if l := d.Lifetimes(name); l.Publishing {
				resets[ident.Ref{Domain: d.Name, Kind: ident.KindWASM, Name: name}] = *l.Reset
			}
		}
	}
	return resets
}

func (c *Control) logReset(message string, processor ident.Ref, r registry.Reset) {
	c.cfg.Logger.Info(message, "domain", string(processor.Domain), "processor", string(processor.Name), "reason", r.Reason.String(),
		"scope", r.Scope.String(), "branch", r.Branch, "generation", r.Generation, "reference", r.Reference)
}

// serveResets is the goroutine that takes the requests of branches. Those of one processor are served in order, each after the one before it, so
// that a statement waits for one of them at most. They take no alteration lock: a guest must not make a STOP fail.
func (c *Control) serveResets() {
	last := map[ident.Ref]chan struct{}{} // closed when the newest request of a processor is served
	for c.ctx.Err() == nil {
		for _, r := range c.cfg.Guests.ResetRequests(c.ctx) {
			before, served := last[r.Processor], make(chan struct{})
			last[r.Processor] = served
			c.spawn(func() {
				defer close(served)
				if before != nil {
					<-before
				}
				r.Done(c.serveReset(r))
			})
		}
	}
}

func (c *Control) serveReset(r operator.ResetRequest) error {
	if c.ctx.Err() != nil {
		return context.Cause(c.ctx)
	}
	what := resetOf(r)
	c.logReset("a branch asks for a reset of its guest state", r.Processor, what)
	if err := c.recordRecovery(r, registry.RecoveryAttempted); err != nil {
		return err
	}
	_, ready, err := c.publish(reset{processor: r.Processor, epoch: r.Epoch, what: what, prepare: r.Prepare}, &registry.Command{})
	if err != nil {
		_ = c.recordRecovery(r, registry.RecoveryFailed) // else it stays attempted, and is spent all the same
		return err
	}
	select {
	case <-ready:
		return nil
	case <-c.ctx.Done():
		return context.Cause(c.ctx)
	}
}

// resetOf names the request, with the generation that it is to end. The reference follows from that lifetime (W-161).
func resetOf(r operator.ResetRequest) registry.Reset {
	out := registry.Reset{Scope: registry.ScopeBranch, Branch: r.Branch, Generation: r.Generation}
	if r.Branch == "" {
		out.Scope = registry.ScopeUnbranched
	}
	if r.Rejection != 0 {
		out.Reason, out.Reference = registry.ReasonRejectedState, fmt.Sprintf("wasm-recovery.%d.%s", r.Generation, cmp.Or(r.Branch, "unbranched"))
		return out
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s\x00%d", r.Processor.Domain, r.Processor.Name, r.Branch, r.Generation))
	out.Reason, out.Reference = registry.ReasonGuest, "wasm-guest-reset."+hex.EncodeToString(sum[:16])
	return out
}

// recordRecovery commits how far the attempt for a refused lifetime is, before anything follows from it (W-177). A guest's own request has no record.
func (c *Control) recordRecovery(r operator.ResetRequest, outcome registry.RecoveryOutcome) error {
	if r.Rejection == 0 {
		return nil
	}
	if outcome == registry.RecoveryAttempted && !c.mayRecover(r) {
		return fault.New(fault.WasmReset, "control.reset", ident.Ref{}, "the policy is no longer RESET, or the one attempt of this lifetime is spent", nil)
	}
	res, ok := c.mustSettle(&registry.Command{Body: &registry.RecordRecovery{
		Domain: r.Processor.Domain, Processor: r.Processor.Name, Epoch: r.Epoch,
		Recovery: registry.Recovery{Branch: r.Branch, Generation: r.Generation, Rejection: r.Rejection, Outcome: outcome},
	}}, "a recovery from rejected state could not be stored", r.Processor.Domain)
	if !ok {
		return context.Cause(c.ctx)
	}
	if res.Verdict == registry.Applied {
		c.logReset("a recovery from rejected state is recorded as "+outcome.String(), r.Processor, resetOf(r))
	}
	return notApplied(res)
}

// mayRecover asks the committed state, because a request may have waited: SET REJECTED STATE PRESERVE saves the branches that are still in line.
func (c *Control) mayRecover(r operator.ResetRequest) bool {
	d := c.State().Domains[r.Processor.Domain]
	if d == nil {
		return false
	}
	at, _ := c.survey.Read(d) // what cannot be read does not run
	w, ok := at.Catalog.Find(r.Processor).(*ast.CreateWASM)
	return ok && w.OnRejected == ast.RejectedReset && !d.Lifetimes(w.DefName()).Spent(r.Branch)
}
