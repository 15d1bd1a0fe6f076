// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// backfillProgress is how far the current machine is with Machine.Backfill.
type backfillProgress struct {
	// allowed is set once no change has been in flight, so that the machine may send rows.
	allowed bool
	// waiting means that the machine was called before that, and has rows to send.
	waiting bool
	done    bool
}

// passTarget returns the value of Step.Pass.
func (p *partition) passTarget(c stateful.Conditions) epoch.Number {
	if c.Epoch == nil {
		return Current
	}
	return p.view.Pass
}

// allowedPass returns the last pass that may be sent. It may be called from any goroutine.
func (p *partition) allowedPass() epoch.Number { return epoch.Number(p.lastPass.Load()) }

// loading reports whether readers have to wait for the table anyway.
func (p *partition) loading() bool { return p.view.Loading || p.view.Published == 0 }

// nextSend returns the most urgent step of a withdrawal, the backfill, the pass, the expiry of versions or
// the export.
func (p *partition) nextSend(c stateful.Conditions) stateful.Task {
	if p.settleSkipped(c) {
		return stateful.Task{Run: p.queueSkipped}
	}
	if p.withdrawing() {
		return p.nextWithdrawal()
	}
	p.releaseDifferences(c.Epoch)

	maySend := !p.awaitsSink()
	passDue := p.view.Pass <= p.allowedPass() && p.queue.due(unsentKeys, p.passTarget(c))
	switch {
	case !p.backfill.done && maySend:
		return stateful.Task{Run: p.sendBackfill}
	case p.awaitsSwitch() && p.passed > 0 && !p.handover.prepared:
		return stateful.Task{Run: p.prepareSwitch}
	case p.backfill.done && passDue && maySend:
		// The first pass of a pending generation has all its rows, and no sink waits for it.
		return stateful.Task{Run: p.sendQueued, Background: p.awaitsSwitch() && p.passed == 0}
	case p.queue.due(expiringKeys, p.oldestPin()):
		return stateful.Task{Run: p.expireVersions}
	}

	if p.sent.full() {
		p.Driver.Flush(0) // the changes may be waiting for FLUSH EACH
	}
	return p.nextExport(c)
}

// sendBackfill is one step of the backfill. While changes are in flight, it only finds out whether there
// are rows to send.
func (p *partition) sendBackfill(s *stateful.Step) {
	b := &p.backfill
	b.allowed = b.allowed || p.sent.bytes == 0
	b.waiting = !b.allowed
	if b.waiting && len(p.newBackfills()) > 0 {
		return // even an empty backfill must not be recorded yet; see audience
	}
	p.audience = audience{backfills: p.spec.backfills, known: true}
	p.step.mayBackfill = b.allowed
	b.done = p.machine.Backfill(s)
}

// sendQueued is one step of a pass.
func (p *partition) sendQueued(s *stateful.Step) {
	if s.Epoch != nil {
		p.step.class = inPass
	}
	pass := p.step.Pass()

	// The first pass of a handover reads every row, which is faster in the order of the disk.
	state := s.State.(*keyed.Tables)
	switch firstPass := p.passed == 0 && state.Stats().Spilled > 0; {
	case firstPass && p.step.Subtracts():
		p.machine.(HandoverMachine).Preload(s, p.queue.peek(s, pass))
	case firstPass: // a sorted load has listed the keys in that order
		state.SetReadAhead(true)
		defer state.SetReadAhead(false)
	}
	p.queue.take(s, unsentKeys, pass, func(s *stateful.Step, b keyed.Branch, key []byte) {
		p.queue.unsent = max(p.queue.unsent-1, 0)
		p.machine.SendChange(s, b, key)
	})
}

// oldestPin returns the first epoch that must stay readable, or Current.
func (p *partition) oldestPin() epoch.Number {
	if len(p.view.Pinned) == 0 {
		return Current
	}
	return p.view.Pinned[0]
}

// expireVersions is one step that drops the versions which no pinned epoch reads.
func (p *partition) expireVersions(s *stateful.Step) {
	p.queue.take(s, expiringKeys, p.oldestPin(), p.machine.ExpireVersions)
}

// endPass advances p.passed if all changes of the current pass are sent and durably acknowledged.
func (p *partition) endPass() {
	allSent := p.backfill.done && !p.queue.due(unsentKeys, p.view.Pass)
	if !allSent && !p.withdrawing() {
		return
	}
	if p.sent.undeleted[inPass]+p.sent.undeleted[beforePass] > 0 {
		return
	}
	if p.passed == 0 && p.view.Pass > 0 && p.awaitsSwitch() {
		p.Driver.Wake() // for prepareSwitch
	}
	p.passed = p.view.Pass
}

// maySendImmediately reports whether the next step may send inserts outside a pass.
func (p *partition) maySendImmediately(c stateful.Conditions) bool {
	if !p.backfill.done || p.sent.full() || p.spec.handover.Active() {
		return false
	}
	// An emitter that commits whole passes gets only the rows of a snapshot early.
	inSnapshot := p.loading() && !p.spec.insertsOnly
	if c.Epoch != nil && p.spec.atomicPasses && !inSnapshot {
		return false
	}
	if p.spec.insertsOnly {
		return true
	}

	// An insert must not overtake the delete of its key, nor keep other changes waiting forever.
	changesInFlight := p.sent.unacknowledged[inPass]+p.sent.unacknowledged[beforePass] > 0
	changesWait := p.queue.due(unsentKeys, p.passTarget(c)) || c.Epoch == nil && c.HasMarks
	return !changesInFlight && !changesWait
}
