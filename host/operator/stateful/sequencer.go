// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Sequencer is a Differ that applies rows in the order of their origins. It stores a row that follows a gap
// until the gap is filled, or until the floor of its stream shows that it never will be.
type Sequencer interface {
	Differ
	// Awaited returns the floors, as Sequence, of which any one lets the machine continue. The caller owns
	// the result. It is called after every step and must be cheap.
	Awaited(state keyed.State) []origin.Origin
	// Continue is called before further input once such a floor is reached, or with Step.Final.
	Continue(s *Step)
}

// floorReached reports whether a Sequencer can continue.
func (o *Operator) floorReached(awaited []origin.Origin, final bool) bool {
	return slices.ContainsFunc(awaited, func(a origin.Origin) bool {
		return final || a.Sequence == 0 || o.config.Upstream.Floor(a.Stream) >= a.Sequence
	})
}

// awaitedFloors returns nil unless the machine is a Sequencer. The caller holds stateMu.
func (u *unit) awaitedFloors() []origin.Origin {
	if machine, ok := u.currentMachine().(Sequencer); ok {
		return machine.Awaited(u.state)
	}
	return nil
}

// continueSequence runs one step of a Sequencer if it can continue, and reports whether it did.
func (u *unit) continueSequence(l *lanes.Lane, now vtime.Logical) bool {
	machine, ok := u.currentMachine().(Sequencer)
	if !ok {
		return false
	}
	var awaited []origin.Origin
	u.locked(func() { awaited = u.awaitedFloors() })
	if !u.op.floorReached(awaited, u.progress.Final) {
		return false
	}
	u.run(l, now, func(s *Step) {
		s.Final = u.progress.Final
		machine.Continue(s)
	})
	u.gathering.epochBound = true
	return true
}
