// SPDX-License-Identifier: Apache-2.0

// Package region lets the stateful operators of a shard commit together, so that an epoch needs one fsync
// for all of them.
//
// An operator that commits alone must store its results before it sends them. The members of a region
// exchange results and acknowledgements before those are durable. Only what leaves the region waits for a
// commit. A result that is acknowledged before the next commit is never stored.
//
// A commit is a consistent cut: if it has an effect, it also has the cause. Two rules ensure that.
//
//  1. A member calls Changed before it passes anything to another. The next commit then includes it.
//  2. While a commit collects the deltas of those members, no member passes anything on.
//
// Each delta has the member's unacknowledged results and applied origins. So a commit is valid at any time,
// also inside an epoch, and recovery needs no knowledge of regions.
package region

import (
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Changes for which nobody asks are committed when the region has been idle for maxIdleDelay, and after
// maxDelay at the latest.
const (
	maxIdleDelay = 50 * time.Millisecond
	maxDelay     = 500 * time.Millisecond
)

// Relays is a set of relays. It is immutable.
type Relays = hashtrie.Map[ident.Name, bool]

// A Region has at most one commit in progress. It is safe for concurrent use, and no method blocks.
// Callbacks run on any goroutine, and must not block either.
type Region struct {
	newGroup func() keyed.Group
	fail     func(error)

	mu       sync.Mutex
	internal Relays
	// next has the changes that are in no commit yet. current is nil unless one is in progress.
	next    commit
	current *commit
	// firstChange and lastChange are the times of the calls of Changed for next.
	firstChange, lastChange vtime.Mono
	timerArmed              bool
	err                     error
}

type commit struct {
	members []*Member
	// waiters has the callbacks of Sync.
	waiters []func()
	urgent  bool
	group   keyed.Group
	// missing counts the members whose delta has yet to be collected.
	missing int
}

// New returns a region without members or internal relays. fail is called once if the region can commit no
// more. All members must then be restored from the store.
func New(newGroup func() keyed.Group, fail func(error)) *Region {
	return &Region{newGroup: newGroup, fail: fail}
}

// SetInternal replaces the relays whose rows reach only members. Before an earlier one gets another reader,
// the caller must remove it and wait for Sync.
func (r *Region) SetInternal(relays Relays) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.internal = relays
}

// Sync commits all that the members have passed on so far. It returns false if that is durable already.
// Otherwise it calls durable later, but never after a failure.
func (r *Region) Sync(durable func()) (wait bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.err != nil:
	case len(r.next.members) > 0:
		r.next.waiters = append(r.next.waiters, durable)
		r.next.urgent = true
		r.beginLocked()
	case r.current != nil:
		r.current.waiters = append(r.current.waiters, durable)
	default:
		return false
	}
	return true
}

// beginLocked begins the next commit if it is urgent and none is in progress.
func (r *Region) beginLocked() {
	if !r.next.urgent || r.current != nil || r.err != nil {
		return
	}
	c := new(r.next)
	r.current, r.next = c, commit{}
	c.group, c.missing = r.newGroup(), len(c.members)
	for _, m := range c.members {
		m.changed = false
		m.due.Store(true)
		m.wake()
	}
}

// collected counts a member of the current commit, and submits that after the last.
func (r *Region) collected() {
	r.mu.Lock()
	c := r.current
	c.missing--
	complete := c.missing == 0 && r.err == nil
	if complete {
		for _, m := range r.next.members { // they may pass their results on now
			m.wake()
		}
	}
	r.mu.Unlock()
	if complete {
		c.group.Submit(r.finish)
	}
}

// finish handles the outcome of the current commit.
func (r *Region) finish(err error) {
	if err != nil {
		r.Fail(err)
		return
	}
	r.mu.Lock()
	c := r.current
	r.current = nil
	for _, m := range c.members {
		m.committed(nil)
	}
	r.beginLocked()
	r.mu.Unlock()
	for _, durable := range c.waiters {
		durable()
	}
}

// Fail prevents all further commits. A member must call it if it loses changes that another may have seen.
func (r *Region) Fail(err error) {
	r.mu.Lock()
	first := r.err == nil
	if first {
		r.err = err
		for _, c := range [...]*commit{r.current, &r.next} {
			for i := 0; c != nil && i < len(c.members); i++ {
				c.members[i].committed(err)
			}
		}
	}
	r.mu.Unlock()
	if first {
		r.fail(err)
	}
}

// checkDelay begins a commit if the changes have waited long enough, and otherwise sets the timer again.
func (r *Region) checkDelay() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.timerArmed = false
	if len(r.next.members) == 0 {
		return
	}
	now := osclock.Mono()
	left := min(maxIdleDelay-now.Sub(r.lastChange), maxDelay-now.Sub(r.firstChange))
	if left > 0 {
		r.armLocked(left)
		return
	}
	r.next.urgent = true
	r.beginLocked()
}

func (r *Region) armLocked(delay time.Duration) {
	if !r.timerArmed {
		r.timerArmed = true
		osclock.AfterFunc(delay, r.checkDelay)
	}
}
