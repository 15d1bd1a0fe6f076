// SPDX-License-Identifier: Apache-2.0

package lanes

import (
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// sampleEvery is the number of tasks of which one has its time in the inbox measured. Reading the clock
// for each would cost about as much as posting it.
const sampleEvery = 64

// Load describes the work of a lane since it started.
type Load struct {
	Running bool
	// Pending counts the tasks in the inbox and in the current round.
	Pending int
	// Admitted and Completed count tasks, including those of Call.
	Admitted, Completed uint64
	// Queued estimates the total time that tasks have spent in the inbox. Busy is the time for which the
	// lane was awake, up to the beginning of its current round.
	Queued, Busy time.Duration
}

// load is the state behind Load. The inbox's lock guards it.
type load struct {
	taken        uint64 // tasks that have left the inbox
	round        int    // those of them in the current round
	queued, busy time.Duration
	samples      []vtime.Mono // when the sampled tasks in the inbox were posted
}

func (d *load) sample() { d.samples = append(d.samples, osclock.Mono()) }

// account records the beginning of a round. The caller has the lane and holds the inbox's lock.
func (l *Lane) account() {
	d := &l.inbox.load
	d.taken, d.round = d.taken+uint64(len(l.round)), len(l.round)
	if l.counted != (vtime.Mono{}) {
		d.busy += l.now.Sub(l.counted)
	}
	l.counted = l.now
	for _, posted := range d.samples {
		d.queued += sampleEvery * max(l.now.Sub(posted), 0)
	}
	d.samples = d.samples[:0]
}

// Load may be called from any goroutine. It does not wait for a task.
func (l *Lane) Load() Load {
	l.inbox.Lock()
	defer l.inbox.Unlock()
	d, waiting := &l.inbox.load, len(l.inbox.tasks)
	return Load{
		Running: !l.inbox.sleeping && !l.inbox.unused, Pending: waiting + d.round,
		Admitted: d.taken + uint64(waiting), Completed: d.taken - uint64(d.round), Queued: d.queued, Busy: d.busy,
	}
}

// AllBusy returns the sum of Load.Busy over the lanes of l's executor.
func (l *Lane) AllBusy() (sum time.Duration) {
	for _, lane := range l.exec.lanes {
		sum += lane.Load().Busy
	}
	return sum
}
