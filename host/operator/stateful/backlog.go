// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// While its sources read a backlog, a round waits for more rows, as long as the next batch follows within
// maxInputGap. An entry that several batches change is then written only once. Nothing is acknowledged
// earlier, so a crash only makes the sources repeat more.
const (
	maxInputGap = 50 * time.Millisecond
	// A round waits up to baseRoundDelay. In a view, each changed byte adds delayPerByte, which is many times
	// the cost of writing it, up to maxRoundDelay. The gap may then grow to 1/gapsPerRound of the whole.
	baseRoundDelay = 400 * time.Millisecond
	maxRoundDelay  = 30 * time.Second
	delayPerByte   = time.Microsecond
	gapsPerRound   = 32
	// maxResultDelay limits the wait of results. Only those of views without event time wait at all.
	maxResultDelay = 100 * time.Millisecond
)

// backlog passes lineage.Deferrer on from the input of a unit to its results.
type backlog struct {
	// source is the block of the latest input row, if it allowed a later acknowledgement.
	source atomic.Pointer[lineage.Deferrer]
	// room is set while the outbox can take many more results.
	room atomic.Bool
}

// MayDefer implements lineage.Deferrer.
func (p *parcel) MayDefer() bool { return p.unit.backlog.continues() }

func (b *backlog) continues() bool {
	source := b.source.Load()
	return source != nil && b.room.Load() && (*source).MayDefer()
}

// observeBacklog updates u.backlog before a commit.
func (u *unit) observeBacklog() {
	spec := &u.op.config.Spec
	if !spec.DefersWrites || spec.EventTime || spec.OrderedChanges {
		return
	}
	u.backlog.room.Store(u.outbox.bytes < maxOutboxBytes/2 && u.outbox.retries == 0 && !u.stopped())
	switch acks := u.gathering.acks; {
	case len(acks) > 0 && acks[len(acks)-1].MayDefer():
		u.backlog.source.Store(new(acks[len(acks)-1].Runs()[0].Block.(lineage.Deferrer)))
	case len(acks) > 0 || !u.backlog.continues():
		u.backlog.source.Store(nil)
	}
}

// roundDelay returns how long the gathered round may still wait for more rows.
func (u *unit) roundDelay(now vtime.Mono) time.Duration {
	r := &u.gathering
	inMemory := u.op.config.Unwritten != nil && u.op.config.Spec.DefersWrites
	if len(r.acks) == 0 || u.op.Forwards() || u.stopped() || u.timeStopped() || inMemory || u.roundFull() {
		return 0
	}
	limit := baseRoundDelay
	if u.op.config.Spec.DefersWrites && !u.op.config.Spec.EventTime {
		u.locked(func() { limit = min(limit+time.Duration(max(u.state.Growth(), 0))*delayPerByte, maxRoundDelay) })
	}
	left := min(limit-now.Sub(r.firstInput), max(maxInputGap, limit/gapsPerRound)-now.Sub(r.lastInput))
	if len(r.added) > 0 {
		if !u.backlog.continues() {
			return 0
		}
		if r.firstResult == (vtime.Mono{}) {
			r.firstResult = now
		}
		left = min(left, maxResultDelay-now.Sub(r.firstResult))
	}
	// A long round has many batches. Each is asked when it arrives, and all are from time to time.
	if now.Sub(r.askedAt) >= maxInputGap/4 {
		r.asked, r.askedAt = 0, now
	}
	for _, lin := range r.acks[min(r.asked, len(r.acks)-1):] {
		if !lin.MayDefer() {
			return 0
		}
	}
	r.asked = len(r.acks)
	return left
}
