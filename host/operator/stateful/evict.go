// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"math"
	"math/bits"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// evict runs one step for the branches that must go, and reports whether there were any.
func (u *unit) evict(l *lanes.Lane, now vtime.Logical) bool {
	next := u.victims(now)
	var b keyed.Branch
	var ok bool
	if next != nil {
		u.locked(func() { b, ok = next() })
	}
	if !ok {
		return false
	}
	u.run(l, now, func(s *Step) {
		for n := 1; ok; n++ {
			u.drop(s, b)
			ok = n < timersPerStep && !s.ShouldYield() && !s.Unfinished
			if ok {
				b, ok = next()
			}
		}
	})
	return true
}

// lifetime returns the TTL of a branch in nanoseconds and the most branches. 0 means no limit.
func (o *Operator) lifetime() (ttl, limit int64) {
	spec := o.spec.Load()
	switch b := o.branching.Load(); {
	case b == nil:
		return 0, 0
	case spec.Retain > 0:
		return int64(spec.Retain), 0
	default:
		return int64(b.TTL), int64(min(b.InstancesOf(o.Subtask), math.MaxInt64))
	}
}

// victims returns a function that finds the next branch to evict, or nil if branches are never evicted.
func (u *unit) victims(now vtime.Logical) func() (keyed.Branch, bool) {
	branch, retiring := u.op.branching.Load(), u.op.retiring.Load()
	switch {
	case retiring && branch == nil:
		return func() (keyed.Branch, bool) { return u.state.Find(nil) }
	case retiring:
		return func() (keyed.Branch, bool) { return u.state.Idle(never) }
	case branch == nil:
		return nil
	}
	ttl, limit := u.op.lifetime()
	if ttl == 0 && limit == 0 {
		return nil
	}
	cutoff := u.op.cutoff(now.NS(), ttl)
	return func() (keyed.Branch, bool) {
		if ttl > 0 && cutoff != math.MinInt64 {
			if b, ok := u.state.Idle(cutoff); ok {
				return b, true
			}
		}
		if limit == 0 || u.state.Stats().Branches <= limit {
			return 0, false
		}
		b, _, ok := u.state.Idlest()
		return b, ok
	}
}

// useInOrder records a use of a key under MAX INSTANCES, and returns its branch. A new key first evicts the
// least recently used one, which was last used before since. An operator with a limit has a single unit.
//
// Uses are at least a nanosecond apart, so that their order is stored. A branch that holds more than one
// step should emit is left to evict, which runs next.
func (u *unit) useInOrder(key *batch.Key, limit, since int64) keyed.Branch {
	s := &u.step
	b, exists := u.state.Find(key)
	if !exists {
		if u.state.Stats().Branches >= limit && !s.Unfinished && !s.Full() {
			if victim, used, ok := u.state.Idlest(); ok && used < since {
				u.drop(s, victim)
			}
		}
		b = u.state.Open(key)
	}
	u.lastUse = max(since, min(u.lastUse, never-1)+1)
	u.state.Touch(b, u.lastUse)
	return b
}

// drop emits what a branch holds and removes it, unless that takes another step.
func (u *unit) drop(s *Step, b keyed.Branch) {
	u.machine.Evict(s, b)
	if !s.Unfinished {
		s.State.Drop(b)
	}
}

// touchFilter spares a busy branch a lookup and a write for every bundle. Times of use are rounded up,
// so that a TTL is never cut short, and a branch is touched only once for each rounded time.
type touchFilter struct {
	at int64
	// recent is a direct-mapped cache. A branch that is missing from it is merely touched again. It grows
	// when two branches collide, because each lane of each operator has one.
	recent []touch
}

// The sizes of touchFilter.recent, which are powers of two.
const (
	minTouches = 1 << 6
	maxTouches = 1 << 13
)

type touch struct {
	branch keyed.Branch
	at     int64
}

// begin returns now, rounded up by at most a second and a thousandth of the TTL.
func (f *touchFilter) begin(now, ttl int64) int64 {
	unit := int64(time.Second)
	for ttl > 0 && unit > 1 && unit > ttl/1000 {
		unit /= 10
	}
	if rest := (now%unit + unit) % unit; rest > 0 && now < never-unit {
		now += unit - rest
	}
	f.at = now
	if f.recent == nil {
		f.recent = make([]touch, minTouches)
	}
	return now
}

// add reports whether b must be touched. A dropped branch returns with another handle.
func (f *touchFilter) add(b keyed.Branch) bool {
	index, _ := bits.Mul64(uint64(b)*0x9e3779b97f4a7c15, uint64(len(f.recent))) // Fibonacci hashing
	slot := &f.recent[index]
	switch {
	case *slot == touch{b, f.at}:
		return false
	case slot.branch != 0 && slot.at == f.at && len(f.recent) < maxTouches:
		f.recent = make([]touch, 2*len(f.recent))
	default:
		*slot = touch{b, f.at}
	}
	return true
}
