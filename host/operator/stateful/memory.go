// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// The fractions of the heap that one step, entry or sketch may take. A step's changes are in memory up to four
// times: in the tables, in the delta, and twice in the merge. A machine works on several copies of an entry.
const (
	stepHeapShare   = 8
	entryHeapShare  = 128
	sketchHeapShare = 64
)

// ShouldYield reports whether the step has so many results or changes that the machine should leave the
// remaining work to another one. It may be true from the start, so the machine must make some progress first.
func (s *Step) ShouldYield() bool {
	return s.yielded || s.Full() || s.tables != nil && s.tables.CommitDue() ||
		s.Sliced() && s.sliceEnded()
}

// Sliced reports whether ShouldYield becomes true after a short time, because writers are waiting.
func (s *Step) Sliced() bool { return s.sliceEnd != (vtime.Mono{}) }

// sliceEnded reads the clock only in some calls, since that can take longer than a row.
func (s *Step) sliceEnded() bool {
	s.polls++
	s.yielded = s.polls%16 == 0 && s.sliceEnd.Before(osclock.Mono())
	return s.yielded
}

// Yield makes ShouldYield true, for a step that has worked long but has few results and changes.
func (s *Step) Yield() { s.yielded = true }

// OutOfMemory reports whether work that cannot be divided among steps has outgrown the node. The machine
// must then return soon. Nothing is committed, and the domain stops.
func (s *Step) OutOfMemory() bool {
	if s.ShouldYield() && s.tables != nil && s.tables.Growth()+s.ResultBytes > maxStepBytes() {
		s.outOfMemory = true
	}
	return s.outOfMemory
}

// maxStepBytes is at least twice what a lane allocates before keyed.Tables.CommitDue.
func maxStepBytes() int64 { return max(heap.Limit()/stepHeapShare, minStepBytes) }

const minStepBytes = 64 << 20

// MaxRowBytes bounds the stored rows that a machine holds in memory to compute one result. It is too slow
// to call for each row.
func MaxRowBytes() int { return 2 * int(maxStepBytes()) }

// AdmitRows reports whether the node can hold rows of the given size, and is not OutOfMemory. If not, the
// machine must return soon. Nothing is committed, and the domain stops.
func (s *Step) AdmitRows(bytes int) bool {
	large := s.tables != nil && s.tables.Growth()+s.ResultBytes > minStepBytes
	if bytes > minStepBytes && bytes > MaxRowBytes() || large && s.OutOfMemory() {
		s.oversizedRows, s.yielded = true, true
	}
	return !s.oversizedRows
}

func (o *Operator) rowsTooLarge() error {
	const text = "one frame of OVER, or the rows with one sort key, need more memory than this node allows; " +
		"give the node more memory, bound the frame, or add columns to PARTITION BY"
	return fault.New(fault.StateMemory, "stateful", o.built.Ref, text, nil)
}

func (o *Operator) stepTooLarge() error {
	text := fmt.Sprintf("the windows of one branch need more than %d MiB at once, which is all that this node allows; "+
		"give the node more memory, or use a longer STEP, a shorter WIDTH or smaller aggregates", maxStepBytes()>>20)
	return fault.New(fault.StateMemory, "stateful", o.built.Ref, text, nil)
}

// maxSketchBytes bounds a sketch that stores values, which is rewritten whole for each batch.
func maxSketchBytes() int { return int(heap.Limit() / sketchHeapShare) }

// AdmitSketch reports whether the node can keep a sketch of the given size. If not, nothing is committed,
// and the domain stops.
func (s *Step) AdmitSketch(bytes int) bool {
	if bytes > expr.UnmeteredBytes && bytes > maxSketchBytes() {
		s.oversizedSketch = true
	}
	return !s.oversizedSketch
}

func (o *Operator) sketchTooLarge() error {
	text := fmt.Sprintf("APPROX_TOP_K needs more than %d MiB for one group, which is all that this node allows; "+
		"shorten its values, for example with left(x, 100), or lower its capacity", maxSketchBytes()>>20)
	return fault.New(fault.StateMemory, "stateful", o.built.Ref, text, nil)
}

var errInterrupted = errors.New("an expression was interrupted")

// failIfInterrupted keeps the unit from committing a step that lacks the rows of an interrupted evaluation.
// The execution is already ending, and the next one repeats the step.
func (u *unit) failIfInterrupted() {
	if u.bench.Interrupted() {
		u.broken = true // so that fail does not stop the domain
		u.fail(errInterrupted)
	}
}

// checkEntrySize fails if the node is too small for Spec.EntryBytes.
func (o *Operator) checkEntrySize() error {
	size, limit := o.spec.Load().EntryBytes, heap.Limit()/entryHeapShare
	if size <= limit {
		return nil
	}
	text := fmt.Sprintf("its aggregates take %d KiB for each window, and this node allows %d KiB, which is 1/%d of its heap; "+
		"use fewer or smaller histograms, or give the node more memory", size>>10, limit>>10, entryHeapShare)
	return fault.New(fault.StateMemory, "stateful", o.built.Ref, text, nil)
}

// postpone makes the rows in Step.Postponed the waiting input. Their origins must not be committed as
// applied. known lists the rows that the step skipped. They wait too, because one may be a second delivery of
// a postponed row, and must fail if that row does.
func (u *unit) postpone(known []uint32) {
	for _, row := range u.step.Postponed {
		if o := u.origins.Origins[row]; o.Stream != 0 {
			u.applied[u.inputIndex].Remove(o)
		}
	}
	u.input.Rows = slices.Concat(u.step.Postponed, known)
	slices.Sort(u.input.Rows)
}

const (
	// A batch has large rows if it exceeds largeBatchBytes, and its rows average more than largeRowBytes.
	largeBatchBytes = 4 << 20
	largeRowBytes   = 2 << 10
	// largeRowGrowth makes runtime.PortionEnd select about 2 MiB of them.
	largeRowGrowth = 8
)

// postponeLargeRows leaves most of a batch of large rows to later steps, so that the first ones can be
// committed and spilled meanwhile. At least one row stays in the input.
func (s *Step) postponeLargeRows(in *Input) {
	n := in.Batch.Rows()
	size := batch.Piece{Record: in.Batch.Record}.Bytes()
	if size <= max(largeBatchBytes, int64(n)*largeRowBytes) {
		return
	}
	rows := in.Rows
	if rows == nil {
		for row := range uint32(n) {
			rows = append(rows, row)
		}
	}
	end := runtime.PortionEnd(in.Batch.Record, int(rows[0]), n, largeRowGrowth)
	count, _ := slices.BinarySearch(rows, uint32(end))
	in.Rows = rows[:count:count]
	s.Postponed = append(s.Postponed, rows[count:]...)
}

// inputGrowth returns the text that the programs of the machine make, in the unit of expr.Growth.
func (s *Spec) inputGrowth() (sum float64) {
	for _, p := range s.Programs {
		sum += p.Growth().Work
	}
	return sum
}

const (
	// Routes that multiply their rows by less than largeGrowth need no smaller results.
	largeGrowth = 16
	// Larger ones get results from which they make about routedResultBytes, and routedStepBytes in a step.
	routedResultBytes = 4 << 20
	routedStepBytes   = 16 << 20
)

// setRouteGrowth records by how much the routes of a plan multiply a result. estimate is its runtime.Growth.
func (o *Operator) setRouteGrowth(estimate float64) {
	growth := int64(min(estimate, types.MaxPayload))
	if growth < largeGrowth {
		growth = 0
	}
	o.routeGrowth.Store(growth)
}

// CutEveryResult makes the step full after four rows. Tests use it to interrupt a machine often.
func (s *Step) CutEveryResult() { s.routeGrowth = routedResultBytes / expr.RowFloor }

// CutResult reports whether a result of so many rows and bytes must end, because the routes make much more
// of it. If so, the machine appends it to Results.
func (s *Step) CutResult(rows, bytes int) bool {
	routed := s.routeGrowth * int64(rows*expr.RowFloor+bytes)
	if routed < routedResultBytes {
		return false
	}
	s.routedBytes += routed
	return true
}
