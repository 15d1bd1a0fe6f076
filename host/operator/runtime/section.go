// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
)

// AllowSections lets the lane continue with other tasks while a program of this batch is in a slow
// function. It lasts until Workbench.End.
//
// Only a Handle that keeps its progress in local variables may call it: timers and flushes of the same
// operator can run meanwhile, though no other batch of the same unit of work. Other operators occupy their
// lane for the whole call.
func (b *Base) AllowSections(l *lanes.Lane) {
	if b.Plan.SlowCalls {
		w := b.Benches.At(l)
		w.section = &section{home: b.Benches[l.Index()], w: w, lane: l}
	}
}

// section implements expr.Section. The evaluation keeps its workbench, and the lane gets a spare one.
type section struct {
	home, w *Workbench
	lane    *lanes.Lane
	entered lanes.Section
	depth   int // calls of Enter without their Leave
}

// Enter implements expr.Section.
func (s *section) Enter() {
	s.depth++
	if s.depth > 1 {
		return
	}
	if s.w.spare == nil {
		s.w.spare = s.w.Clone()
	}
	s.home.active, s.w.spare = s.w.spare, nil
	s.entered = s.lane.Enter(nil)
}

// Leave implements expr.Section. When a task gets the lane back, the active workbench is unused: its last
// user has either finished or replaced it to enter a section.
func (s *section) Leave() {
	s.depth--
	if s.depth > 0 {
		return
	}
	// The task that now has the lane may be waiting for this evaluation's memory, so keeping the
	// reservation could deadlock. Later allocations are reserved again.
	if s.w.meter != nil {
		s.w.meter.Release()
	}
	s.entered.Leave()
	s.home.active, s.w.spare = s.w, s.home.active
}
