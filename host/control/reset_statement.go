// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/planner"
	"github.com/nervix-go/nervix/host/registry"
)

// resetLimit is how long a statement waits for its published reset to become usable, in physical time (C-138).
const resetLimit = 90 * time.Second

const unusable = "the reset is committed and the old state is gone, but its first checkpoints are not complete; the node finishes it by itself"

var resetScopes = map[ast.ResetScope]registry.ResetScope{
	ast.ResetUnbranched: registry.ScopeUnbranched, ast.ResetAll: registry.ScopeAll, ast.ResetBranch: registry.ScopeBranch,
}

// resetState executes RESET outside a transaction. The alteration lock is free during the wait for READY, so that STOP can end it.
func (c *Control) resetState(h head, s *ast.ResetWASM) answer {
	there := h
	there.domain, there.span = s.Domain.Name, s.Domain.Span
	if a, ok := c.enter(there); !ok {
		return a
	}
	res, ready, a := c.publishStatement(h, s, h.sign(&registry.Command{Pending: true}))
	c.unlock(there.domain)
	switch {
	case ready == nil:
		return a
	case !c.awaitReset(ready):
		return unusableReset()
	}
	return c.settled(h, res)
}

// publishStatement judges a RESET and publishes it; without ready, the answer says why not. The caller holds the alteration lock.
func (c *Control) publishStatement(h head, s *ast.ResetWASM, cmd *registry.Command) (res registry.Result, ready <-chan struct{}, a answer) {
	h.domain = s.Domain.Name
	d, a, ok := c.selected(h)
	if !ok {
		return res, nil, a
	}
	at, _ := c.survey.Read(d) // what cannot be read does not run
	if _, bad := at.Reset(s); len(bad) > 0 {
		return res, nil, answer{diagnostics: bad}
	}
	processor, scope := ident.Ref{Domain: d.Name, Kind: ident.KindWASM, Name: s.Name.Name}, resetScopes[s.Scope]
	if err := unfinishedReset(d, processor.Name); err != nil {
		return res, nil, h.failure(err)
	}
	res, ready, err := c.publish(reset{
		processor: processor, epoch: d.Lifetimes(processor.Name).Epoch(),
		what: registry.Reset{Reference: h.reference.String(), Scope: scope, Reason: registry.ReasonTransaction},
		prepare: func(ctx context.Context) (operator.PreparedReset, error) {
			return c.owner.PrepareReset(ctx, s)
		},
	}, cmd)
	if err != nil {
		return res, nil, h.failure(err)
	}
	return res, ready, answer{}
}

// awaitReset says whether a published reset became usable in time.
func (c *Control) awaitReset(ready <-chan struct{}) bool {
	ctx, cancel := osclock.WithTimeout(c.ctx, resetLimit)
	defer cancel()
	select {
	case <-ready:
		return true
	case <-ctx.Done():
		return false
	}
}

// joinReset is the wait of a RESET that is repeated under its reference (W-153).
func (c *Control) joinReset(h head, res registry.Result) answer {
	ctx, cancel := osclock.WithTimeout(c.ctx, resetLimit)
	defer cancel()
	if c.states.wait(ctx, func(s *registry.State) bool {
		e, known := s.Execution(h.reference)
		return !known || !e.Pending
	}) != nil {
		return unusableReset()
	}
	return c.settled(h, res)
}

func unusableReset() answer {
	return answer{unknown: true, diagnostics: fault.Diagnostics{complaint(fault.StageActivate, fault.ControlUncertain, unusable)}}
}

// resetStep applies a RESET of a committing transaction, as applyStep does other steps. One that stays unusable ends the transaction, whose fence
// would else keep out the STOP or DROP that helps.
func (c *Control) resetStep(t *registry.Transaction, ref ident.Reference, operation int, s *ast.ResetWASM) bool {
	_, ready, a := c.publishStatement(head{reference: part(ref, operation)}, s, &registry.Command{
		User: t.Owner, Domain: t.Domain, Step: &registry.Step{Transaction: t.ID, Through: uint32(operation)},
	})
	if ready != nil {
		if c.awaitReset(ready) {
			return true
		}
		a.diagnostics = fault.Diagnostics{{Stage: fault.StageActivate, Code: fault.WasmCheckpoint, Message: unusable, Hint: "DESCRIBE WASM PROCESSOR shows the cause"}}
	}
	c.fail(t, ref, operation, planner.At(operation, a.diagnostics).Of(operation))
	return false
}
