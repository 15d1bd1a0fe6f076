// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/wire"
)

// lifetimesBody is the part of reader.body that concerns guest state; nil for any other body.
func (r *reader) lifetimesBody(b *wire.ControlBody) Body {
	switch v := b.Value.(type) {
	case *wire.ControlPublishReset:
		return &PublishReset{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Epoch: v.Epoch, Reset: *r.reset(v.Reset)}
	case *wire.ControlCompleteReset:
		return &CompleteReset{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Reference: v.Reference}
	case *wire.ControlRecordRecovery:
		return &RecordRecovery{Domain: ident.Name(v.Domain), Processor: ident.Name(v.Processor), Epoch: v.Epoch, Recovery: r.recovery(v.Recovery)}
	}
	return nil
}

func packLifetimesBody(b Body) *wire.ControlBody {
	switch v := b.(type) {
	case *PublishReset:
		return &wire.ControlBody{Type: wire.ControlBodyPublishReset, Value: &wire.ControlPublishReset{
			Domain: string(v.Domain), Processor: string(v.Processor), Epoch: v.Epoch, Reset: packReset(&v.Reset),
		}}
	case *CompleteReset:
		return &wire.ControlBody{Type: wire.ControlBodyCompleteReset, Value: &wire.ControlCompleteReset{
			Domain: string(v.Domain), Processor: string(v.Processor), Reference: v.Reference,
		}}
	case *RecordRecovery:
		return &wire.ControlBody{Type: wire.ControlBodyRecordRecovery, Value: &wire.ControlRecordRecovery{
			Domain: string(v.Domain), Processor: string(v.Processor), Epoch: v.Epoch, Recovery: packRecovery(v.Recovery),
		}}
	}
	return nil
}

func (r *reader) reset(w *wire.ControlStateReset) *Reset {
	if w == nil {
		return nil
	}
	if (ResetScope(w.Scope) == ScopeBranch) != (w.Branch != "") {
		r.fail("a reset whose branch does not fit its scope")
	}
	return &Reset{Reference: w.Reference, Scope: ResetScope(w.Scope), Branch: w.Branch, Reason: ResetReason(w.Reason), Generation: w.Generation}
}

func packReset(x *Reset) *wire.ControlStateReset {
	if x == nil {
		return nil
	}
	return &wire.ControlStateReset{
		Reference: x.Reference, Scope: wire.ControlResetScope(x.Scope), Branch: x.Branch, Reason: wire.ControlResetReason(x.Reason), Generation: x.Generation,
	}
}

func (r *reader) recovery(w *wire.ControlRecovery) Recovery {
	return Recovery{Branch: w.Branch, Generation: w.Generation, Rejection: Rejection(w.Rejection), Outcome: RecoveryOutcome(w.Outcome)}
}

func packRecovery(x Recovery) *wire.ControlRecovery {
	return &wire.ControlRecovery{
		Branch: x.Branch, Generation: x.Generation, Rejection: wire.ControlRejection(x.Rejection), Outcome: wire.ControlRecoveryOutcome(x.Outcome),
	}
}

func (r *reader) renewal(w *wire.ControlRenewal) Renewal {
	return Renewal{ident.Name(w.Processor), w.Rebound}
}

func packRenewal(x Renewal) *wire.ControlRenewal {
	return &wire.ControlRenewal{Processor: string(x.Processor), Rebound: x.Rebound}
}

// lifetimes reads those of a domain, whose definitions are read before.
func (r *reader) lifetimes(d *Domain, list []*wire.ControlStoredLifetimes) {
	for _, w := range list {
		if d.Lifetimes(ident.Name(w.Processor)) == nil || w.Publishing && w.Reset == nil || w.DefaultGeneration > w.HighestGeneration {
			r.fail("the generations of WASM PROCESSOR %s do not fit domain %s", w.Processor, d.Name)
		}
		l := &Lifetimes{
			epoch: ident.Revision(w.Epoch), Default: w.DefaultGeneration, Highest: w.HighestGeneration, Reset: r.reset(w.Reset),
			Publishing: w.Publishing, Recoveries: each(w.Recoveries, r.recovery), Attempts: w.Attempts,
		}
		if len(w.Branches) > 0 {
			l.own = &byBranch{}
		}
		for _, b := range w.Branches {
			l.own.load(b.Branch, ownLifetime{b.Generation, ident.Revision(b.SpentEpoch)})
		}
		d.lifetimes[ident.Name(w.Processor)] = l
	}
}

func packLifetimes(processor ident.Name, l *Lifetimes) *wire.ControlStoredLifetimes {
	return &wire.ControlStoredLifetimes{
		Processor: string(processor), Epoch: l.Epoch(), DefaultGeneration: l.Default, HighestGeneration: l.Highest, Reset: packReset(l.Reset),
		Publishing: l.Publishing, Recoveries: each(l.Recoveries, packRecovery), Attempts: l.Attempts,
		Branches: each(l.own.branches(), func(branch string) *wire.ControlStoredBranch {
			own := l.own.get(branch)
			return &wire.ControlStoredBranch{Branch: branch, Generation: own.generation, SpentEpoch: uint64(own.spentIn)}
		}),
	}
}
