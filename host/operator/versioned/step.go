// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Step is the table's part of the stateful.Step in progress. A Machine may use it only during a step.
type Step struct {
	// base is nil before the first step of the partition.
	base    *stateful.Step
	queue   *passQueue
	skipped *skippedKeys
	// writes is nil unless the table has indexes or watchers.
	writes *entryWrites
	pinned []epoch.Number
	target epoch.Number
	// class is that of the step's changes.
	class changeClass

	skips, indexed                  bool
	discarded, unread               bool
	maySendImmediately, mayBackfill bool
	subtracts                       bool
}

// Pass returns the epoch whose rows the emitters are to get. It is Current without epochs.
func (s *Step) Pass() epoch.Number { return s.target }

// Discarded reports whether the table's changes have no emitter or subscription at present.
func (s *Step) Discarded() bool { return s.discarded }

// Unread reports whether the machine may count its current rows as sent without sending them. That holds
// in a temporary run while its changes are discarded.
func (s *Step) Unread() bool { return s.unread }

// Skips reports whether the machine should call History.Skip instead of History.Queue.
func (s *Step) Skips() bool { return s.skips }

// MayBackfill reports whether Machine.Backfill may send rows. If not, it is called again later.
func (s *Step) MayBackfill() bool { return s.mayBackfill }

// SendImmediately reports whether the insert of a key that is neither marked nor queued may be sent now,
// outside any pass.
func (s *Step) SendImmediately() bool {
	if s.maySendImmediately {
		s.class = immediate
	}
	return s.maySendImmediately
}

// Subtracts reports whether a HandoverMachine must subtract its changes from the differences instead of
// sending them.
func (s *Step) Subtracts() bool { return s.subtracts }

// QueueBatch schedules one call of Machine.SendChange for many keys, which the table has stored under
// name. It is otherwise like History.Queue. That call must end with BatchSent.
func (s *Step) QueueBatch(b keyed.Branch, name []byte, keys int) {
	s.queue.changed.add(s.stamp(b), b, name)
	s.queue.unsent += keys - 1
}

// BatchSent ends the call that QueueBatch has scheduled.
func (s *Step) BatchSent(keys int) {
	s.queue.unsent = max(s.queue.unsent-(keys-1), 0)
}

// stamp returns the open epoch, which is about to be stored in branch b.
func (s *Step) stamp(b keyed.Branch) epoch.Number { return s.queue.stamp(s.base.Epoch.Epoch, b) }
