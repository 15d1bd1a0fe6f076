// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// slowEpoch is the age from which a status always names what the epoch waits for.
const slowEpoch = time.Second

// stalledEpoch is the age from which an epoch that waits for a member counts as blocked.
const stalledEpoch = time.Minute

// A view over a source counts as held back once its changes have waited for costlyEpoch, if some operator has too
// much work. Otherwise its epoch must have been closing for heldEpoch, since a backlog keeps one open for longer.
const (
	costlyEpoch = 3 * time.Second
	heldEpoch   = 5 * time.Second
)

// Status describes the epochs of a result table. ok is false if the shard has no part in its group.
func (s *Shard) Status(table ident.Name) (status epoch.Status, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.byOperator[table]
	if g == nil {
		return status, false
	}
	u := g.update
	view, delay := u.State.View(table), delayOf(u, table)
	status = epoch.Status{Epoch: view.Published, Pass: view.Pass, Splits: view.Splits, Consistency: epoch.Transactional}
	status.Age = g.age()
	switch {
	case status.Age < slowEpoch:
	case s.disconnected || u.State.Phase == epoch.Unknown:
		delay = epoch.Delay{Reason: "shard 0, which coordinates the epochs, is not connected", Blocked: true}
	case u.State.Phase == epoch.Open:
		delay = delay.Or(epoch.Delay{Reason: "its sources have a backlog"})
	default:
		delay = delay.Or(epoch.Delay{Reason: "the epoch is being stored"})
	}
	status.Detail, status.Blocked = delay.Reason, delay.Blocked
	if !delay.Blocked && u.Delay.Reason != "" && !u.Delay.Overload && status.Age >= stalledEpoch {
		// This also keeps a view from ever finishing to load. Its readers keep waiting.
		status.Detail, status.Blocked = u.Delay.Reason, true
	}
	for _, gate := range g.Operators.At(table).Gates {
		if cause := u.State.Throttled[gate]; cause.Blocked && !status.Blocked {
			status.Detail, status.Blocked = g.Operators.At(gate).Title+" is under backpressure from "+cause.Reason, true
		}
	}

	status.Lagging = g.heldBack(table) != ""
	if since := u.Loading[table].LaggingSince; since != 0 && (view.Loading || u.Loading[table].KeepsEpoch) {
		status.Lagging, status.Age = true, time.Duration(max(s.now()-since, 0))
	}

	switch reason := g.Operators.At(table).Eventual; {
	case !readable(view) && !delay.NeedsRepair(), view.Lagging:
		status.Consistency = epoch.Loading
	case !readable(view):
		status.Consistency, status.Reason = epoch.Eventual, "it cannot finish loading"
	case reason != "":
		status.Consistency, status.Reason = epoch.Eventual, reason
	}
	return status, true
}

// age returns how long changes have been waiting for the open epoch.
func (g *localGroup) age() time.Duration {
	if !g.update.Active && !g.shard.disconnected {
		return 0
	}
	return g.update.Age + osclock.Mono().Sub(g.updateAt)
}

// closingTime returns how long the epoch has been taking no new rows.
func (g *localGroup) closingTime() time.Duration {
	if g.update.State.Phase <= epoch.Open {
		return 0
	}
	return g.update.Closing + osclock.Mono().Sub(g.updateAt)
}

// HeldBack returns those of some tables that are readable, but lack rows of their sources because work in progress
// holds back their next epoch. The values are the reasons.
func (s *Shard) HeldBack(tables []ident.Name) (reasons map[ident.Name]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, table := range tables {
		if reason := s.byOperator[table].heldBack(table); reason != "" {
			put(&reasons, table, reason)
		}
	}
	return reasons
}

// heldBack is Shard.HeldBack for one table. g may be nil.
func (g *localGroup) heldBack(table ident.Name) (reason string) {
	if g == nil || g.Deferred || len(g.Operators.At(table).Gates) == 0 || !readable(g.update.State.View(table)) {
		return ""
	}
	cause, age, limit := g.update.Delay, g.age(), costlyEpoch
	if stall := g.update.Loading[table]; stall.KeepsEpoch && stall.LaggingSince != 0 {
		cause, age = stall, time.Duration(g.shard.now()-stall.LaggingSince)
	} else if !cause.Overload {
		age, limit = g.closingTime(), heldEpoch
	}
	if cause.Blocked || age < limit {
		return ""
	}
	return cause.Reason
}

// Lagging reports whether the last epoch has omitted one of some operators because of work in progress. Faults
// and unfinished transactions do not count.
func (s *Shard) Lagging(operators []ident.Name) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(operators, func(name ident.Name) bool { return s.byOperator[name].lagging(name) })
}

// lagging is Shard.Lagging for one operator. g may be nil.
func (g *localGroup) lagging(name ident.Name) bool {
	if g == nil {
		return false
	}
	if g.update.State.Phase == epoch.Unknown {
		return g.laggedBefore[name]
	}
	cause, known := g.update.Loading[name]
	if !known { // a new coordinator has only the records until its first drain
		return g.update.State.View(name).Lagging
	}
	return cause.LaggingSince != 0 && !cause.Blocked && !cause.KeepsEpoch
}

func readable(v epoch.View) bool { return v.Published != 0 && !v.Loading }

// delayOf returns why a table does not get its next epoch.
func delayOf(u epoch.Update, table ident.Name) epoch.Delay { return u.Loading[table].Or(u.Delay) }

// Activity describes the epochs and passes that a shard still expects.
type Activity struct {
	// Moving means that some need no acknowledgement of a sink. Busy also covers the others. Both ignore
	// an epoch that a fault keeps from closing.
	Moving, Busy bool
	// Updates increases whenever members may have been given work.
	Updates uint64
}

// Activity returns the activity of all groups. A member reports a row before it acknowledges the row, so
// a caller that has found no row in flight beforehand misses no change.
func (s *Shard) Activity() (a Activity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.Updates = s.updates
	if s.disconnected {
		return a
	}
	for _, g := range s.groups {
		moving, passing := g.activity()
		a.Moving = a.Moving || moving
		a.Busy = a.Busy || moving || passing
	}
	return a
}

func (g *localGroup) activity() (moving, passing bool) {
	state := g.update.State
	moving = g.update.Active && len(g.ports) > 0
	for _, m := range g.active {
		behind := m.report.Round != state.Round && !m.report.Idle && !m.stalled()
		moving = moving || behind || m.report.Pending && !state.Loading[m.port.name]
	}
	for _, stall := range state.Stalled {
		moving = moving || !stall.Cause.Blocked
	}
	moving = moving && !g.update.Delay.Blocked
	for table, passed := range g.passedEpochs() {
		view := state.View(table)
		passing = passing || passed < view.Published
		// The next pass starts at once, unless it waits for the units of another shard.
		moving = moving || passed >= view.Pass && view.Pass < view.Published && len(g.Operators.At(table).Shards) == 1
	}
	return moving, passing
}

// Flush asks the groups of some operators, or all groups if there are none, to publish what they have
// without regard to their pace. flushed reports whether they have done so, or cannot.
func (s *Shard) Flush(operators ...ident.Name) (flushed func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	type flushing struct {
		incarnation uint64
		epoch       epoch.Number
	}
	last := make(map[*localGroup]flushing)
	flush := func(g *localGroup) {
		if len(g.ports) == 0 {
			return
		}
		// The open epoch may already be closing without the newest rows.
		last[g] = flushing{g.incarnation, g.update.State.Epoch + 1}
		if g.flush != last[g].epoch {
			g.flush = last[g].epoch
			s.sendLocked(g)
		}
	}
	for _, name := range operators {
		if g := s.byOperator[name]; g != nil {
			flush(g)
		}
	}
	if len(operators) == 0 {
		for _, g := range s.groups {
			flush(g)
		}
	}
	return func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		for g, f := range last {
			if s.groups[g.ID] != g || g.incarnation != f.incarnation || s.disconnected {
				continue
			}
			moving, _ := g.activity()
			if moving && g.update.State.Epoch <= f.epoch {
				return false
			}
		}
		return true
	}
}
