// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// resume continues what an earlier process or leader had committed without its final outcome: steps of COMMITTING transactions, STARTs whose
// domain was not ready yet, RESETs, and appends of what already existed.
func (c *Control) resume() {
	s := c.State()
	commits := map[ident.Reference]bool{}
	for _, t := range s.Transactions() {
		if t.State != registry.TransactionCommitting {
			continue
		}
		commits[t.Commit] = true
		if c.lock(t.Domain) {
			c.spawn(func() {
				defer c.unlock(t.Domain)
				c.resumeCommit(t)
			})
		}
	}
	for _, e := range s.PendingExecutions() {
		if commits[e.Reference] {
			continue
		}
		c.spawn(func() {
			if e.Outcome.Position > 0 {
				c.concludeExisting(e.Reference, e.Domain, e.Outcome)
				return
			}
			if e.Outcome.Data != "" { // a RESET, which the owner finishes
				c.awaitOwner(c.ctx, e.Reference)
				c.mustSettle(&registry.Command{Body: &registry.Conclude{}, Concludes: c.asAdmitted(e.Reference)}, "the outcome of a RESET could not be stored", e.Domain)
				return
			}
			c.resumeStart(e)
		})
	}
}

func (c *Control) resumeStart(e *registry.Execution) {
	if d := c.State().Domains[e.Domain]; d != nil && d.Status == registry.Running {
		c.concludeStart(e.Reference, e.Domain, d.Generation)
		return
	}
	gone := fault.New(fault.DomainSuperseded, "control.resume", ident.Ref{Kind: ident.KindDomain, Name: e.Domain}, "", nil)
	c.mustSettle(&registry.Command{
		Body: &registry.Conclude{}, Concludes: &registry.Conclusion{Reference: e.Reference, Outcome: startFailure(e.Domain, gone)},
	}, "the outcome of a START could not be stored", e.Domain)
}

// resumeCommit treats a RESET that was the last step so far as resetStep does, and goes on.
func (c *Control) resumeCommit(t *registry.Transaction) {
	ctx, cancel := osclock.WithTimeout(c.ctx, resetLimit)
	defer cancel()
	if c.awaitOwner(ctx, part(t.Commit, int(t.Progress))) {
		c.apply(t.ID, t.Commit)
	} else {
		c.fail(t, t.Commit, int(t.Progress), fault.Diagnostics{complaint(fault.StageActivate, fault.WasmCheckpoint, unusable)})
	}
}

// awaitOwner waits until the reset of this reference, if there is one, is ready; false when ctx ends first.
func (c *Control) awaitOwner(ctx context.Context, reset ident.Reference) bool {
	for processor, r := range unready(c.State()) {
		if r.Reference == reset.String() {
			return c.states.wait(ctx, func(s *registry.State) bool { return publishing(s, processor).Reference != r.Reference }) == nil
		}
	}
	return true
}
