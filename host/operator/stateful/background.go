// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// While the sources of its group have a backlog, a unit follows each background step with a delay of
// backgroundDelayFactor times its duration. Storing and applying the results costs about twice the step itself,
// so about half of the lane is left.
const (
	backgroundDelayFactor = 5
	maxBackgroundDelay    = time.Second
)

// A commit passes through the lanes many times, and waits for the running step each time. So while
// there are writers, other work runs in short steps, and only if the lanes have had idle time. That
// also accounts for the work that its results cause downstream.
const (
	// writerMemory is how long after the last writer this continues.
	writerMemory = 50 * time.Millisecond
	// stepSlice is the time after which such a step yields.
	stepSlice = 500 * time.Microsecond
	// The next follows after busyFactor times the lanes' work since its start, or after maxSliceDelay.
	busyFactor    = 3
	maxSliceDelay = 20 * time.Millisecond
	// Writers share the commit that stores a step, and the lanes' work omits its fsync and replication. So the
	// next step also waits for commitFactor times the duration of a commit, or for maxCommitDelay.
	commitFactor   = 5
	maxCommitDelay = 200 * time.Millisecond
)

// BackgroundOutboxBytes returns the size of unacknowledged results at which a load waits. An epoch closes only
// when they are applied, and the rest of the outbox is left to the input.
func BackgroundOutboxBytes(hasWriters bool) int64 {
	if hasWriters {
		return 64 << 10
	}
	return MaxOutboxBytes / 8
}

// writerPacing is what a unit needs to yield to the writers of its group.
type writerPacing struct {
	// writtenIn is epoch.State.WrittenIn, which was last current at writtenAt.
	writtenIn epoch.Number
	writtenAt vtime.Mono
	// active means that there are writers in the current Run.
	active bool
	// slicing is set during a step that ends after stepSlice.
	slicing bool
	// resumeAt is the earliest time of the next step without Task.Background.
	resumeAt vtime.Mono
	// backgroundAt is that of the next step with it, as far as that is known.
	backgroundAt vtime.Mono
	// stepAt is when the last paced step began, and busy is lanes.Lane.AllBusy at that time.
	stepAt vtime.Mono
	busy   time.Duration
	// commitAt is when the unit's last commit in a region began. commitTime is how long the last finished one took.
	commitAt   vtime.Mono
	commitTime time.Duration
}

// follow sets p.active. state may be nil.
func (p *writerPacing) follow(state *epoch.State, now vtime.Mono) {
	if state == nil || state.WrittenIn == 0 {
		p.active = false
		return
	}
	justPublished := state.WrittenIn != p.writtenIn && state.WrittenIn+1 == state.Epoch
	if state.WrittenIn == state.Epoch || justPublished {
		p.writtenIn, p.writtenAt = state.WrittenIn, now
	}
	p.active = p.writtenIn != 0 && now.Sub(p.writtenAt) < writerMemory
}

// nextStep returns the earliest time of the next paced step, given lanes.Lane.AllBusy.
func (p *writerPacing) nextStep(busy time.Duration) vtime.Mono {
	forLanes := min(busyFactor*(busy-p.busy), maxSliceDelay)
	forStore := min(commitFactor*p.commitTime, maxCommitDelay)
	return p.stepAt.Add(max(forLanes, forStore))
}

// runPaced runs a step for which no commit waits. It reports false if the step has to wait, and arm
// then sets a timer.
func (u *unit) runPaced(l *lanes.Lane, now vtime.Logical, task Task) bool {
	p := &u.pacing
	backlogged := task.Background && u.epoch != nil && u.epoch.Backlogged
	if !p.active && !backlogged {
		u.run(l, now, task.Run)
		return true
	}
	began := osclock.Mono()
	resumeAt := p.resumeAt
	if task.Background {
		if !backlogged || !began.Before(p.backgroundAt) {
			p.backgroundAt = u.yieldUntil(began)
		}
		resumeAt = p.backgroundAt
	}
	if began.Before(resumeAt) {
		return false
	}

	p.slicing = p.active
	u.run(l, now, task.Run)
	p.slicing = false
	took := osclock.Mono().Sub(began)

	// Passes and the expiry of versions must keep up with the writers, however busy the lanes are.
	// So they get a fixed share.
	if task.Background {
		p.stepAt, p.busy = began, l.AllBusy()
	} else if took >= stepSlice {
		p.resumeAt = began.Add(min(busyFactor*took, took+maxSliceDelay))
	}
	if backlogged {
		p.backgroundAt = began.Add(took + min(backgroundDelayFactor*took, maxBackgroundDelay))
	}
	return true
}

// yieldUntil returns when the writers leave room for the next background step. That may be in the past.
func (u *unit) yieldUntil(now vtime.Mono) vtime.Mono {
	p := &u.pacing
	if !p.active || p.stepAt == (vtime.Mono{}) || now.Sub(p.stepAt) >= maxBackgroundDelay {
		return vtime.Mono{}
	}
	next := p.nextStep(u.lane.AllBusy())
	if busy := u.op.config.StoreBusy; !now.Before(next) && busy != nil && busy() {
		next = now.Add(maxSliceDelay)
	}
	return next
}
