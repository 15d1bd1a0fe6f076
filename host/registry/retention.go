// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// advance sets the time to the command's, forward or back, and once a minute of carried time drops what is past its retention.
func (s *State) advance(c *Command) *State {
	if c.OlderFormat == format2 {
		return s.advanceFormat2(c)
	}
	next := *s
	next.Now = c.UTC
	if !c.beforeFormat4() {
		next.Limits = s.Limits.raised()
	}
	now := c.UTC.UnixMilli()
	// A fence in the future was put there by a wrong clock. It still covers every reference that a right one has made.
	next.fenceMilli = min(s.fenceMilli, now-1)
	next.sweptMinute = now / time.Minute.Milliseconds()
	if next.sweptMinute != s.sweptMinute {
		next.sweepExecutions()
		next.sweepTransactions()
	}
	return &next
}

// sweepExecutions drops old outcomes from a state that nobody else sees yet. Those that a wrong clock dated far ahead go only when they
// leave no room for others.
func (s *State) sweepExecutions() {
	full := s.executions.size >= int(s.Limits.References)
	farAhead := s.Now.UnixMilli() + (ReferenceAhead + ReferenceValidity).Milliseconds()
	s.forget(func(r ident.Reference) bool { return s.tooOld(r) || full && r.UnixMilli() > farAhead })
}

// makeRoom drops the oldest settled outcomes from a full state that nobody else sees yet.
func (s *State) makeRoom() {
	limit := int(s.Limits.References)
	share, over := max(1, limit/evictedShare), s.executions.size-limit
	if over < 0 || over%share != 0 {
		return
	}
	var times []int64
	for e := range s.executions.all {
		at := e.Reference.UnixMilli()
		if !e.Pending && (at <= s.Now.UnixMilli()-evictionGrace.Milliseconds() || s.executions.size >= maxOverfill*limit) {
			times = append(times, at)
		}
	}
	if len(times) == 0 {
		return
	}
	slices.Sort(times)
	last := times[min(over+share, len(times))-1]
	s.forget(func(r ident.Reference) bool { return r.UnixMilli() <= last })
}

// forget drops the settled outcomes that are due from a state that nobody else sees yet, and remembers their times.
func (s *State) forget(due func(ident.Reference) bool) {
	var dropped []int64
	s.executions = s.executions.without(func(r ident.Reference, e *Execution) bool {
		drop := !e.Pending && due(r)
		if drop {
			dropped = append(dropped, r.UnixMilli())
		}
		return drop
	})
	s.forgotten = s.forgotten.with(dropped, s.Now.UnixMilli())
}

// sweepTransactions drops old tombstones from a state that nobody else sees yet. What a wrong clock dated ahead counts from now, or it would
// stay until that time comes.
func (s *State) sweepTransactions() {
	s.transactions = s.transactions.without(func(_ ident.Reference, t *Transaction) bool {
		return t.State.Finished() && s.Now.NS()-t.Finished.NS() >= int64(s.Limits.Tombstone)
	})
	for t := range s.transactions.all {
		if max(t.Active.NS(), t.Finished.NS())-s.Now.NS() <= int64(ReferenceAhead) {
			continue
		}
		redated := *t
		redated.Active = s.Now
		if t.State.Finished() {
			redated.Finished = s.Now
		}
		s.transactions = s.transactions.with(t.ID, &redated)
	}
}

// tooOld says that the time in which a reference may be used and repeated is over.
func (s *State) tooOld(r ident.Reference) bool {
	return r.UnixMilli() <= max(s.fenceMilli, s.Now.UnixMilli()-ReferenceValidity.Milliseconds())
}
