// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// prepareReset pauses the branches that a RESET statement selects and creates empty state for them.
func (ag *Agent) prepareReset(ctx context.Context, s *ast.ResetState) (operator.PreparedReset, error) {
	d, a, ok := ag.selected(call{domain: s.Domain.Name})
	if !ok {
		return operator.PreparedReset{}, a.diagnostics
	}
	at, _ := ag.preflight.Read(d)
	key, bad := at.Reset(s)
	if len(bad) > 0 {
		return operator.PreparedReset{}, bad
	}
	return ag.cfg.Runtime.PrepareReset(ctx, s.Target(), resetScopes[s.Scope], key)
}

var resetScopes = map[ast.ResetScope]registry.ResetScope{
	ast.ResetUnbranched: registry.ScopeUnbranched, ast.ResetAll: registry.ScopeAll, ast.ResetBranch: registry.ScopeBranch,
}

// PrepareReset prepares a RESET statement on behalf of a remote leader. Call Persist once it is
// certain whether the reset was published. Persist also commits the completion, because that leader
// may have failed in the meantime.
func (ag *Agent) PrepareReset(ctx context.Context, s *ast.ResetState) (operator.PreparedReset, error) {
	prepared, err := ag.prepareReset(ctx, s)
	if err != nil {
		return prepared, err
	}
	op := s.Target()
	earlier, out := publishing(ag.State(), op), ag.markResetting(op, prepared)
	out.Persist = func(ctx context.Context) {
		if r := publishing(ag.State(), op); r.Reference != "" && r.Reference != earlier.Reference {
			prepared.Persist(ctx)
			if ctx.Err() == nil {
				ag.proposeWithRetry(completion(op, r), "the end of a reset could not be stored", op.Domain)
			}
		}
	}
	return out, nil
}

// markResetting keeps completeResets from finishing a reset that is still in progress here. The
// mark is removed when the returned reset resumes.
func (ag *Agent) markResetting(op ident.Ref, prepared operator.PreparedReset) operator.PreparedReset {
	resume := prepared.Resume
	ag.resetting.Store(op, &resume)
	prepared.Resume = func() {
		ag.resetting.CompareAndDelete(op, &resume)
		resume()
	}
	return prepared
}

// completeResets finishes the resets that an earlier process or owner published for domains owned
// here. The new state was lost with that process, and branch keys are not stored. That is harmless:
// a branch without a checkpoint starts empty at its next input.
func (ag *Agent) completeResets(ctx context.Context) error {
	s := ag.State()
	for op, r := range unfinishedResets(s) {
		if _, resetting := ag.resetting.Load(op); resetting || !ag.runs(s, op) {
			continue
		}
		if _, err := ag.propose(ctx, completion(op, r)); err != nil {
			return err
		}
		ag.logReset("a state reset is complete", op, r)
	}
	return nil
}

// adoptInterval is how often a node looks for resets that a former owner left unfinished.
const adoptInterval = time.Second

func (ag *Agent) adoptResets() {
	osclock.Every(ag.ctx, adoptInterval, func() {
		_ = ag.completeResets(ag.ctx) // retried at the next tick
		ag.preflight.Sweep()
	})
}

// serveResets serves the reset requests of operators until shutdown. Requests of one operator are
// served one at a time, so a statement waits for at most one of them. They do not take the domain
// lock, because user code must not be able to make a STOP fail.
func (ag *Agent) serveResets() {
	last := map[ident.Ref]chan struct{}{} // closed when the newest request of a processor is served
	for ag.ctx.Err() == nil {
		for _, r := range ag.cfg.Runtime.ResetRequests(ag.ctx) {
			before, served := last[r.Processor], make(chan struct{})
			last[r.Processor] = served
			ag.spawn(func() {
				defer close(served)
				if before != nil {
					<-before
				}
				r.Done(ag.serveReset(r))
			})
		}
	}
}

func (ag *Agent) serveReset(r operator.ResetRequest) error {
	if ag.ctx.Err() != nil {
		return context.Cause(ag.ctx)
	}
	what := r.Record()
	ag.logReset("a branch requested a state reset", r.Processor, what)
	if err := ag.recordRecovery(r, registry.RecoveryAttempted); err != nil {
		return err
	}
	prepare := func(ctx context.Context) (operator.PreparedReset, error) {
		prepared, err := r.Prepare(ctx)
		if err != nil {
			return prepared, err
		}
		return ag.markResetting(r.Processor, prepared), nil
	}
	_, ready, err := ag.publish(reset{
		op: r.Processor, epoch: r.Epoch, what: what, prepare: prepare, nodes: ag, asOwner: true,
	}, &registry.Command{})
	if err != nil {
		_ = ag.recordRecovery(r, registry.RecoveryFailed) // the attempt counts even if this is not stored
		return err
	}
	select {
	case <-ready:
		return nil
	case <-ag.ctx.Done():
		return context.Cause(ag.ctx)
	}
}

// recordRecovery commits the progress of a recovery from rejected state. The attempt is recorded
// before it begins, so a crash cannot lead to a second one. Other requests are not recorded.
func (ag *Agent) recordRecovery(r operator.ResetRequest, outcome registry.RecoveryOutcome) error {
	if r.Rejection == 0 {
		return nil
	}
	if outcome == registry.RecoveryAttempted && !ag.mayRecover(r) {
		return fault.New(fault.WasmReset, "control.reset", ident.Ref{},
			"the policy is no longer RESET, or this state generation has used its one attempt", nil)
	}
	res, ok := ag.proposeWithRetry(&registry.Command{Body: &registry.RecordRecovery{
		Domain: r.Processor.Domain, Processor: r.Processor.Name, Epoch: r.Epoch,
		Recovery: registry.Recovery{Branch: r.Branch, Generation: r.Generation, Rejection: r.Rejection, Outcome: outcome},
	}}, "a recovery from rejected state could not be stored", r.Processor.Domain)
	if !ok {
		return context.Cause(ag.ctx)
	}
	if res.Verdict == registry.Applied {
		ag.logReset("a recovery from rejected state is recorded as "+outcome.String(), r.Processor, r.Record())
	}
	return notApplied(res)
}

// mayRecover checks the policy in the newest committed state, so that switching it to PRESERVE
// protects branches whose requests are still queued.
func (ag *Agent) mayRecover(r operator.ResetRequest) bool {
	d := ag.State().Domains[r.Processor.Domain]
	if d == nil {
		return false
	}
	at, _ := ag.preflight.Read(d) // an unreadable domain is not running
	return at.ResetsRejectedState(r.Processor) && !d.Lifetimes(r.Processor.Name).Spent(r.Branch)
}
