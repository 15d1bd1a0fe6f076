// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// An epoch costs several fsyncs in turn, and clients that write wait for each of them. This file keeps
// their number low, and lets as many calls as possible share them.

const (
	// maxCallDelay limits how long calls wait for further ones.
	maxCallDelay = 20 * time.Millisecond
	// maxCleanupDelay limits how long a round under Spec.DefersCleanup waits for one that is needed.
	maxCleanupDelay = 50 * time.Millisecond
)

// callGroup delays the first calls after a publication until the callers of that epoch are back.
// Otherwise busy clients would form two halves, each of which waits for the epoch of the other. A single
// client is never delayed.
type callGroup struct {
	// taken counts the calls of epoch, the first of which ran at startedAt.
	epoch     epoch.Number
	taken     int
	startedAt vtime.Mono
	// Calls wait until there are as many as expected, but at most until deadline.
	expected int
	deadline vtime.Mono
}

// delay returns how much longer the queued calls should wait in the open epoch.
func (g *callGroup) delay(open epoch.Number, queued int, now vtime.Mono) time.Duration {
	if open != g.epoch && g.taken > 0 {
		// Waiting for longer than an epoch takes would cost more than it saves.
		*g = callGroup{expected: g.taken + queued, deadline: now.Add(min(now.Sub(g.startedAt), maxCallDelay))}
	}
	if queued == 0 || queued >= g.expected {
		return 0
	}
	return max(g.deadline.Sub(now), 0)
}

// take records that n calls have run.
func (g *callGroup) take(open epoch.Number, n int, now vtime.Mono) {
	if g.taken == 0 {
		*g = callGroup{epoch: open, startedAt: now}
	}
	g.taken += n
}

func (u *unit) callDelay(now vtime.Mono) time.Duration {
	if !u.op.config.Spec.TakesCalls || u.epoch == nil {
		return 0
	}
	return u.callGroup.delay(u.epoch.Epoch, len(u.calls), now)
}

// cleanupDelay returns how long the gathered round may still wait because nothing depends on it: it only
// deletes old versions and acknowledged results. A restart would repeat that.
func (u *unit) cleanupDelay(now vtime.Mono) time.Duration {
	r := &u.gathering
	if !u.op.config.Spec.DefersCleanup || r.empty() || r.holding() || len(r.added) > 0 {
		return 0
	}
	trackerWaits := slices.ContainsFunc(r.removed, (*parcel).tracked) // for Receipt.Deleted
	if trackerWaits || r.epochBound || r.optional || r.changed || r.housekeeping || u.stopped() || u.roundFull() {
		return 0
	}
	r.cleanupAt = cmp.Or(r.cleanupAt, now)
	return max(maxCleanupDelay-now.Sub(r.cleanupAt), 0)
}
