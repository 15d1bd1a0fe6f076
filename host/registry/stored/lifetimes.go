// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// lifetimesBody is the part of reader.body that concerns guest state; nil for any other body.
func (r *reader) lifetimesBody(b *wire.ControlBody) registry.Body {
	switch v := b.Value.(type) {
	case *wire.ControlPublishReset:
		return &registry.PublishReset{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Epoch: v.Epoch, Reset: *r.reset(v.Reset)}
	case *wire.ControlCompleteReset:
		return &registry.CompleteReset{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Reference: v.Reference}
	case *wire.ControlRecordRecovery:
		return &registry.RecordRecovery{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Epoch: v.Epoch, Recovery: r.recovery(v.Recovery)}
	}
	return nil
}

func packLifetimesBody(b registry.Body) *wire.ControlBody {
	switch v := b.(type) {
	case *registry.PublishReset:
		return &wire.ControlBody{Type: wire.ControlBodyPublishReset, Value: &wire.ControlPublishReset{
			Domain: string(v.Domain), Processor: string(v.Processor), Epoch: v.Epoch, Reset: packReset(&v.Reset),
		}}
	case *registry.CompleteReset:
		return &wire.ControlBody{Type: wire.ControlBodyCompleteReset, Value: &wire.ControlCompleteReset{
			Domain: string(v.Domain), Processor: string(v.Processor), Reference: v.Reference,
		}}
	case *registry.RecordRecovery:
		return &wire.ControlBody{Type: wire.ControlBodyRecordRecovery, Value: &wire.ControlRecordRecovery{
			Domain: string(v.Domain), Processor: string(v.Processor), Epoch: v.Epoch, Recovery: packRecovery(v.Recovery),
		}}
	}
	return nil
}

func (r *reader) reset(w *wire.ControlStateReset) *registry.Reset {
	if w == nil {
		return nil
	}
	if (registry.ResetScope(w.Scope) == registry.ScopeBranch) != (w.Branch != "") {
		r.fail("a reset whose branch does not fit its scope")
	}
	return &registry.Reset{Reference: w.Reference, Scope: registry.ResetScope(w.Scope), Branch: w.Branch, Reason: registry.ResetReason(w.Reason), Generation: w.Generation}
}

func packReset(x *registry.Reset) *wire.ControlStateReset {
	if x == nil {
		return nil
	}
	return &wire.ControlStateReset{
		Reference: x.Reference, Scope: wire.ControlResetScope(x.Scope), Branch: x.Branch, Reason: wire.ControlResetReason(x.Reason), Generation: x.Generation,
	}
}

func (r *reader) recovery(w *wire.ControlRecovery) registry.Recovery {
	return registry.Recovery{Branch: w.Branch, Generation: w.Generation, Rejection: registry.Rejection(w.Rejection), Outcome: registry.RecoveryOutcome(w.Outcome)}
}

func packRecovery(x registry.Recovery) *wire.ControlRecovery {
	return &wire.ControlRecovery{
		Branch: x.Branch, Generation: x.Generation, Rejection: wire.ControlRejection(x.Rejection), Outcome: wire.ControlRecoveryOutcome(x.Outcome),
	}
}

func (r *reader) renewal(w *wire.ControlRenewal) registry.Renewal {
	return registry.Renewal{Processor: ident.Name(w.Processor), Rebound: w.Rebound}
}

func packRenewal(x registry.Renewal) *wire.ControlRenewal {
	return &wire.ControlRenewal{Processor: string(x.Processor), Rebound: x.Rebound}
}

// lifetimes reads those of a domain, whose definitions are read before.
func (r *reader) lifetimes(d *registry.Domain, list []*wire.ControlStoredLifetimes) {
	renewed := map[ident.Name]*registry.Lifetimes{}
	for _, w := range list {
		if d.Lifetimes(ident.Name(w.Processor)) == nil || w.Publishing && w.Reset == nil || w.DefaultGeneration > w.HighestGeneration {
			r.fail("the generations of WASM PROCESSOR %s do not fit domain %s", w.Processor, d.Name)
		}
		l := &registry.Lifetimes{
			Default: w.DefaultGeneration, Highest: w.HighestGeneration, Reset: r.reset(w.Reset),
			Publishing: w.Publishing, Recoveries: each(w.Recoveries, r.recovery), Attempts: w.Attempts, Carried: w.CarriedGeneration,
		}
		l.Restore(w.Epoch, each(w.Branches, func(b *wire.ControlStoredBranch) registry.BranchLifetime {
			return registry.BranchLifetime{Branch: b.Branch, Generation: b.Generation, SpentIn: ident.Revision(b.SpentEpoch)}
		}))
		renewed[ident.Name(w.Processor)] = l
	}
	d.RestoreLifetimes(renewed)
}

func packLifetimes(processor ident.Name, l *registry.Lifetimes) *wire.ControlStoredLifetimes {
	return &wire.ControlStoredLifetimes{
		Processor: string(processor), Epoch: l.Epoch(), DefaultGeneration: l.Default, HighestGeneration: l.Highest, Reset: packReset(l.Reset),
		Publishing: l.Publishing, Recoveries: each(l.Recoveries, packRecovery), Attempts: l.Attempts, CarriedGeneration: l.Carried,
		Branches: each(l.Branches(), func(b registry.BranchLifetime) *wire.ControlStoredBranch {
			return &wire.ControlStoredBranch{Branch: b.Branch, Generation: b.Generation, SpentEpoch: uint64(b.SpentIn)}
		}),
	}
}
