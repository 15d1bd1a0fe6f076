// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/backoff"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// askBackoff separates the questions about a pass that is not complete.
var askBackoff = backoff.Policy{Min: time.Millisecond, Max: 100 * time.Millisecond}

// PassConfig connects the emitter of an updating view to its result table.
type PassConfig struct {
	// Atomic makes the emitter commit whole passes. It needs Config.Once, and all changes of the view.
	Atomic bool
	// Ask must not wait. Unless the emitter stops first, it calls done on another goroutine with the progress
	// of every unit of the table, or with nil if one has not answered.
	Ask func(done func([]exactlyonce.PassProgress))
}

// passDriver does the I/O of an exactlyonce.PassTracker. Only the emitter's lane may use it, except for splits.
type passDriver struct {
	e       *Emitter
	config  PassConfig
	tracker exactlyonce.PassTracker
	splits  atomic.Uint64
	origins origin.Rows

	// commits identifies the rows that a question is about. waiting is set while their commit is postponed.
	commits uint64
	waiting bool
	// questions counts those since the last commit. At most one is in flight.
	questions int
	retry     lanes.Timer
	// counting is set while the table is asked for the pass of a rejected change.
	counting bool
}

// atomic reports whether commits wait for whole passes. d may be nil.
func (d *passDriver) atomic() bool { return d != nil && d.config.Atomic }

// receive records the rows of a batch, which it borrows.
func (d *passDriver) receive(in *batch.Batch) {
	d.origins.Read(in.Lineage, in.Rows(), true)
	d.tracker.Receive(d.origins.Origins)
}

// holdsCommit is called when the staged rows are due. It reports whether they must wait for the rest of their
// pass, and if so makes them due again later.
func (d *passDriver) holdsCommit(l *lanes.Lane) bool {
	e := d.e
	if len(e.held.batches) > 0 { // they count as received
		e.flush(l)
		return true
	}

	// Retries of pending changes belong to no pass.
	staged := &e.commit.staged
	ofPass := slices.ContainsFunc(staged.batches, func(c *collected) bool { return c.retry == nil })
	d.waiting = ofPass && !d.tracker.MayCommit(staged.bytes, runtime.Tight(e.config.Alloc))
	if !d.waiting {
		d.commits++
		d.questions = 0
		d.splits.Store(d.tracker.Splits())
		l.Disarm(&d.retry)
		return false
	}

	if d.questions == 0 {
		d.ask(l)
	}
	e.commit.due = false
	e.park(l, false)
	return true
}

// ask fetches the progress of the table, and repeats that until the staged rows are committed.
func (d *passDriver) ask(*lanes.Lane) {
	e, commit := d.e, d.commits
	d.questions++
	d.config.Ask(func(units []exactlyonce.PassProgress) {
		e.Node().PostHome(func(l *lanes.Lane) {
			if e.closed || commit != d.commits {
				return
			}
			d.tracker.Learn(units)
			l.Arm(&d.retry, askBackoff.Delay(d.questions), lanes.Func(d.ask))
			e.commitNow(l)
		})
	})
}

// countRejection counts the current pass as split, because one of its changes has become pending.
// d may be nil.
func (d *passDriver) countRejection() {
	if d == nil || d.counting {
		return
	}
	d.counting = true
	d.config.Ask(func(units []exactlyonce.PassProgress) {
		d.e.Node().PostHome(func(*lanes.Lane) {
			var pass uint64
			for _, u := range units {
				pass = max(pass, u.Pass)
			}
			d.counting = false
			d.tracker.CountSplit(pass)
			d.splits.Store(d.tracker.Splits())
		})
	})
}
