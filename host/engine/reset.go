// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"sync"

	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// PrepareReset implements control.Guests.
func (e *Engine) PrepareReset(ctx context.Context, processor ident.Ref, scope registry.ResetScope, key *batch.Key) (operator.PreparedReset, error) {
	x := e.execution(processor.Domain)
	if x.guest(processor.Name) == nil {
		return operator.PreparedReset{}, errNotRunning(processor.Domain)
	}
	return x.prepareReset(ctx, processor.Name, wasmproc.Scope{All: scope == registry.ScopeAll, Key: key})
}

func (x *execution) prepareReset(ctx context.Context, processor ident.Name, scope wasmproc.Scope) (operator.PreparedReset, error) {
	var out operator.PreparedReset
	p, err := x.pause(ctx, processor, func(ctx context.Context, p *wasmproc.Pause) (err error) {
		out.Branches, err = p.Reset(ctx, scope)
		return err
	})
	if err != nil {
		return out, err
	}
	out.Branch = p.Branch()
	out.Resume = func() { x.guarded(func() { p.Resume(x.ctx) }) }
	out.Persist = func(ctx context.Context) {
		ctx, release := x.within(ctx)
		defer release()
		for wait := resumeFirst; p.Persist(ctx) != nil && osclock.Wait(ctx, wait) == nil; {
			wait = min(2*wait, resumeLatest)
		}
	}
	return out, nil
}

// resetRequests are those that control has not fetched yet. A branch has at most one, which bounds them.
type resetRequests struct {
	mu      sync.Mutex
	waiting []operator.ResetRequest
	some    chan struct{} // holds at most one token
}

// ResetRequests implements control.Guests.
func (e *Engine) ResetRequests(ctx context.Context) (list []operator.ResetRequest) {
	select {
	case <-e.resets.some:
	case <-ctx.Done():
	}
	e.resets.mu.Lock()
	defer e.resets.mu.Unlock()
	list, e.resets.waiting = e.resets.waiting, nil
	return list
}

var rejections = map[protocol.Stage]registry.Rejection{
	protocol.StageSnapshotDecoding: registry.RejectedEnvelope, protocol.StageStateRestoration: registry.RejectedApplication,
}

// guestResets is the port through which the branches of an execution ask.
type guestResets struct{ x *execution }

// Request implements wasmproc.Resets.
func (g guestResets) Request(at wasmproc.StateKey, verdict protocol.Stage, done func(error)) (bool, error) {
	q := &g.x.engine.resets
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, operator.ResetRequest{
		Processor: ident.Ref{Domain: at.Domain, Kind: ident.KindWASM, Name: at.Processor}, Branch: at.Branch, Epoch: at.Epoch,
		Generation: max(at.Generation, g.x.built.Lifetimes(at.Processor).Carried), Rejection: rejections[verdict], Done: done,
		Prepare: func(ctx context.Context) (operator.PreparedReset, error) {
			return g.x.prepareReset(ctx, at.Processor, wasmproc.Scope{Asked: &at, Rejected: verdict != ""})
		},
	})
	select {
	case q.some <- struct{}{}:
	default:
	}
	return true, nil
}

// lifetimes describes the committed generations of a processor; p is nil when it does not run here.
func lifetimes(l *registry.Lifetimes, p *wasmproc.Processor) describe.WASMLifetimes {
	out := describe.WASMLifetimes{Default: max(l.Default, l.Carried), RecoveriesOmitted: l.Attempts - uint64(len(l.Recoveries))}
	if r := l.Reset; r != nil {
		out.Reset = &describe.WASMReset{
			Publishing: l.Publishing, Confirmed: p != nil && p.Confirmed() == r.Generation, Reason: r.Reason.String(), Scope: r.Scope.String(),
			Generation: r.Generation, Reference: r.Reference,
		}
	}
	for _, r := range l.Recoveries {
		out.Recoveries = append(out.Recoveries, describe.WASMRecovery{
			Fingerprint: r.Branch, Generation: r.Generation, Verdict: r.Rejection.String(), Outcome: r.Outcome.String(),
		})
	}
	return out
}
