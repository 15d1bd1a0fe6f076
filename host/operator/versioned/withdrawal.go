// SPDX-License-Identifier: Apache-2.0

package versioned

import "github.com/nervix-go/nervix/host/operator/stateful"

// withdrawal is one call of Table.Withdraw.
type withdrawal struct{ except []string }

// withdrawalStage has the last withdrawals that have begun and finished a stage.
type withdrawalStage struct{ begun, done *withdrawal }

// Withdraw makes a HandoverMachine delete its rows from its sinks, except from those with one of the given
// backfills. It then sends nothing until resume is called, or until it is restarted. After either, the sinks
// get the rows again.
func (t Table) Withdraw(except []string) (resume func()) {
	t.setWithdrawal(&withdrawal{except})
	return func() { t.setWithdrawal(nil) }
}

func (t Table) setWithdrawal(w *withdrawal) {
	for p := range t.partitions {
		p.withdrawal.Store(w)
		p.Driver.Wake()
	}
}

// Withdrawn reports whether all deletes of the current withdrawal are in the outbox.
func (t Table) Withdrawn() bool {
	for p := range t.partitions {
		var finished *withdrawal
		if work := p.publishedWork(); work != nil {
			finished = work.withdrawn
		}
		if finished != p.withdrawal.Load() {
			return false
		}
	}
	return true
}

func (p *partition) withdrawing() bool { return p.withdrawal.Load() != nil }

// nextWithdrawal returns a step of a withdrawal, if one is due.
func (p *partition) nextWithdrawal(w *withdrawal) stateful.Task {
	stage, send := &p.handover.deletes, HandoverMachine.Withdraw
	if p.spec.handover.Imports && p.handover.differences.done != w {
		stage, send = &p.handover.differences, HandoverMachine.SendDifferences
	}

	// The changes of a stage must not overtake earlier ones.
	first := stage.begun != w
	if stage.done == w || p.sent.full() || first && p.sent.bytes > 0 {
		return stateful.Task{}
	}
	return stateful.Task{Run: func(s *stateful.Step) {
		stage.begun = w
		if send(p.machine.(HandoverMachine), s, first, w.except) {
			stage.done = w
		}
	}}
}
