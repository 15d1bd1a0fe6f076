// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// A unit with Spec.Buffers does no work of its own. It lags when its reader, which calls a slow function, has
// been busy for LagLimits.RunnerDelay. It then sends one portion of its queue at a time. The other rows can
// still be cancelled by a retraction, and a pause does not wait for them.

const (
	// portionTime is how long the reader should take for one portion. Writers share the commit that stores its
	// results, which can be much wider than the rows.
	portionTime    = 50 * time.Millisecond
	maxPortionRows = 1 << 14
	// A commit waits for the last portion unless the one before it took longer than maxGraceTime.
	maxGraceTime = 500 * time.Millisecond
	// firstRows is how many rows a current unit sends in an epoch before its reader has applied any.
	firstRows = 4

	bufferLagReason = "it lags behind its input, because a function is slow or keeps failing"
)

// bufferLag is what a unit needs besides lagState under Spec.Buffers.
type bufferLag struct {
	// busy is set from busyAt on, while the reader has results to apply. took is how long that last took.
	busy   bool
	busyAt vtime.Mono
	took   time.Duration
	// grace extends the limit for the portion that has emptied the queue.
	grace       time.Duration
	portionRows int64
	// sent counts the rows that a current unit has sent since the reader was last idle.
	sent int64
}

// readerIsSlow measures the reader, and reports whether that has exceeded its limit.
func (u *unit) readerIsSlow() bool {
	b, now := &u.lag.buffer, u.lane.Now()
	wasBusy := b.busy
	b.busy = u.epoch != nil && slices.ContainsFunc(u.outbox.parcels, u.groupAwaits)
	switch {
	case b.busy && !wasBusy:
		b.busyAt = now
	case wasBusy && !b.busy:
		b.took, b.grace = now.Sub(b.busyAt), 0
	}
	if !b.busy {
		b.sent = 0
		return false
	}
	u.backgroundAt = b.busyAt.Add(u.op.lagLimits().RunnerDelay + b.grace) // wakes the unit
	return !now.Before(u.backgroundAt)
}

// passInput applies some of the input of a current unit, and reports whether it did. Rows that are sent
// cannot be taken back, so the reader gets only about as many as it has already applied in this epoch.
func (u *unit) passInput(l *lanes.Lane, now vtime.Logical) bool {
	b := &u.lag.buffer
	limit := int(firstRows + max(u.lag.taken-b.sent, 0) - b.sent)
	if limit < u.input.In.Rows() && !u.mayLag() {
		limit = u.input.In.Rows()
	}
	if limit <= 0 {
		return false
	}
	u.apply(l, now, func(s *Step, in *Input) {
		count := in.Batch.Rows()
		if count > limit || in.Rows != nil {
			var rows []uint32
			for row := range in.All() {
				rows = append(rows, uint32(row))
			}
			count = min(limit, len(rows))
			in.Rows = rows[:count]
			s.Postponed = append(s.Postponed, rows[count:]...)
		}
		b.sent += int64(count)
		u.lag.taken += int64(count)
		u.machine.Rows(s, in)
	})
	return true
}

// sendPortion passes further queued rows to a reader that has applied the earlier ones.
//
// The lag ends with the last portion instead of after it. Writers would otherwise keep the view behind
// forever, however fast the function is.
func (u *unit) sendPortion(l *lanes.Lane, now vtime.Logical) (more bool) {
	g, b := &u.lag, &u.lag.buffer
	if b.busy {
		return false
	}
	if b.took < portionTime/2 {
		b.portionRows *= 2
	} else if b.took > portionTime {
		b.portionRows /= 2
	}
	b.portionRows = min(max(b.portionRows, 1), maxPortionRows)
	for end := g.taken + b.portionRows; g.taken < end && !u.broken && !u.outboxFull(); {
		g.batchRows = int(min(end-g.taken, maxTakenRows))
		if !u.applyQueued(l, now) {
			break
		}
	}
	if u.state.Count(tableQueued) == 0 {
		if b.took <= maxGraceTime {
			b.grace = 2 * b.took
		}
		b.portionRows = 0
		u.endLag()
		return true
	}
	return !u.outboxFull()
}
