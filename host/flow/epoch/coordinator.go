// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Coordinator decides when the epochs of one group open, close and are published. It is a pure state
// machine, and not safe for concurrent use. Its driver calls Step after any other method that changes it.
//
// Until the record of an epoch is being written, the coordinator may return to Open with the same number,
// because no reader can have seen that epoch. This is its only means of recovery.
type Coordinator struct {
	group  *Group
	census census
	// shards lists those with members. recipients also has the observers.
	shards, recipients []ident.Shard
	// levels has the shards that have operators of each level.
	levels map[int][]ident.Shard

	state     State
	summaries map[ident.Shard]Summary // of the connected shards
	loading   map[ident.Name]Delay    // is replaced, never modified
	// lagging has the lags of the last epoch while a drain finds out which of them continue.
	lagging map[ident.Name]Delay
	stalled stalledViews
	targets targetSet
	reasons lagReasons
	starts  lagStarts
	// related caches the results of relatedGates.
	related map[ident.Name][]ident.Name
	// changed is set when the shards need a new Update. active and delay are those of the last one.
	changed, active bool
	delay           Delay

	records recordSet
	// publishing is set while the records that are being stored publish the epoch.
	publishing bool
	pins       map[ident.Name][]Number

	// reopen is set if the answers so far are void, and recovered until the reopened epoch is published.
	reopen, recovered bool
	// pending is set from the time pendingAt, at which the epoch first had something to publish.
	pending, urgent bool
	pendingAt       vtime.Mono
	// rows is the last sum of Summary.Rows, which changed at rowsAt.
	rows                              int64
	rowsAt, openedAt, shutAt, drainAt vtime.Mono
	// backlogAt and contendedAt are when a backlog and waiting writers were last reported.
	backlogAt, contendedAt vtime.Mono
	// ordered has the sorted names in Summary.Ordered, if the group has a write log.
	ordered []ident.Name
	// disturbed is set if a fault has prolonged the close, which then predicts nothing about the next one.
	disturbed bool
	pace      pace
}

// Actions is what the driver has to do after a Step.
type Actions struct {
	// Broadcast asks for the result of Update to be sent to all shards of the group.
	Broadcast bool
	// Store, if not nil, has records by Operator.Table or CommonRecord, which must be written atomically. The
	// driver calls Stored when that is durable.
	Store map[string]Record
	// Wait, if positive, is the time after which Step must be called even if nothing has happened.
	Wait time.Duration
}

// NewCoordinator returns a coordinator that continues from durable records, none of which may follow another.
// Its rounds follow round, and must differ from those of its predecessors.
func NewCoordinator(g *Group, records map[ident.Name]Record, round uint64) *Coordinator {
	c := newCoordinator(g, census{}.next(&Group{}, g), round)
	for name := range g.Operators.Keys() {
		c.adoptRecord(name, records[name])
	}
	c.updateViews()
	return c
}

// newCoordinator returns a coordinator without records.
func newCoordinator(g *Group, members census, round uint64) *Coordinator {
	c := &Coordinator{
		group: g, census: members, levels: members.levels(), summaries: make(map[ident.Shard]Summary),
		records: recordSet{commonName: "#" + strconv.FormatUint(round, 36), own: make(map[ident.Name]Record)},
		state:   State{Round: round, Epoch: 1}, reopen: true,
		targets: targetSet{
			lags: make(map[ident.Name]Lag), reached: make(map[ident.Name]TargetID),
			incomplete: make(map[ident.Name]bool), missed: make(map[ident.Name]bool),
			abandoning: make(map[ident.Name]bool),
		},
	}
	for _, shards := range c.levels {
		c.shards = union(c.shards, shards)
	}
	c.recipients = union(c.shards, g.Observers)
	return c
}

// adoptRecord sets the initial record of an operator, if that is a table which does not follow the common one.
func (c *Coordinator) adoptRecord(name ident.Name, r Record) {
	if r.Follows == "" && c.group.Operators.At(name).Table != "" {
		c.records.own[name] = r
		c.state.Epoch = max(c.state.Epoch, r.Published+1)
	}
}

// union returns the distinct elements of two lists in ascending order.
func union[E ident.Shard | ident.Name | Number](a, b []E) []E {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Shards returns the shards that need updates. The caller must not change the result.
func (c *Coordinator) Shards() []ident.Shard { return c.recipients }

// Receive records the newest summary of a shard.
func (c *Coordinator) Receive(shard ident.Shard, s Summary) {
	if s.Incarnation == 0 {
		c.Disconnect(shard)
		return
	}
	if old, connected := c.summaries[shard]; !connected || old.Incarnation != s.Incarnation {
		c.reopen = true
	}
	c.summaries[shard] = s
}

// Disconnect voids the summaries of a shard.
func (c *Coordinator) Disconnect(shard ident.Shard) { delete(c.summaries, shard) }

// Hurry notes that a client waits for the open epoch.
func (c *Coordinator) Hurry() { c.urgent = true }

// Update returns what the shards must know.
func (c *Coordinator) Update(now vtime.Mono) Update {
	u := Update{Group: c.group.ID, State: new(c.state), Active: c.active, Delay: c.delay, Loading: c.loading}
	if c.pending {
		u.Age = now.Sub(c.pendingAt)
	}
	if c.state.Phase > Open {
		u.Closing = now.Sub(c.shutAt)
	}
	if len(c.lagging) > 0 && c.state.Phase == Drain {
		u.Loading = maps.Clone(c.lagging)
		maps.Copy(u.Loading, c.loading)
	}
	if len(c.stalled.causes) > 0 {
		others := u.Loading
		u.Loading = maps.Clone(c.stalled.causes)
		for name, cause := range others {
			u.Loading[name] = cause.Or(u.Loading[name])
		}
	}
	u.Loading = c.reasons.explain(c.starts.backdate(u.Loading))
	return u
}

// Step advances as far as the summaries allow.
func (c *Coordinator) Step(now vtime.Mono) (a Actions) {
	c.updateThrottled()
	c.updateLagReasons()
	c.updateWriters(now)
	c.updateOrdered()
	if !c.publishing {
		c.recover(now)
		switch c.state.Phase {
		case Open:
			a.Wait = c.stepOpen(now)
		case Shut:
			c.stepShut(now)
		case Drain:
			c.stepDrain()
		}
	}
	if !c.records.writing {
		c.publishing = c.state.Phase == Drain && c.done() && c.nextLevel() == 0
		a.Store = c.nextRecords()
	}
	if c.publishing && !c.records.writing { // all views are loading
		c.Stored(now)
	}

	if left := c.updateBacklogged(now); left > 0 && a.Wait <= 0 {
		a.Wait = left
	}

	active, delay := c.pending || c.records.writing, c.findDelay()
	c.disturbed = c.disturbed || delay.Blocked
	a.Broadcast = c.changed || active != c.active || delay != c.delay
	c.changed, c.active, c.delay = false, active, delay
	return a
}

// updateBacklogged sets State.Backlogged. It returns the time until that ends by itself, or 0.
func (c *Coordinator) updateBacklogged(now vtime.Mono) (left time.Duration) {
	reported := false
	for s := range c.answers {
		reported = reported || s.Backlog
	}
	if reported {
		c.backlogAt = now
	} else if c.state.Backlogged {
		left = max(backlogMemory-now.Sub(c.backlogAt), 0)
	}
	backlogged := reported || left > 0
	c.changed = c.changed || backlogged != c.state.Backlogged
	c.state.Backlogged = backlogged
	return left
}

// recover opens the epoch again if a member has restarted, or has state of a later epoch.
func (c *Coordinator) recover(now vtime.Mono) {
	for _, s := range c.summaries {
		if s.Newest > c.state.Epoch {
			c.state.Epoch = s.Newest
			c.reopen, c.targets.active = true, nil
		}
	}
	if c.reopen {
		c.reopen, c.recovered = false, true
		c.state.Stalled = nil
		c.open(now)
		c.resumeOrderedTargets()
		c.setPending(now)
	}
}

func (c *Coordinator) beginRound(phase Phase) {
	c.state.Round++
	c.state.Phase = phase
	c.changed = true
}

func (c *Coordinator) open(now vtime.Mono) {
	c.beginRound(Open)
	c.state.Cut, c.state.Level, c.state.Time = nil, 0, 0
	c.openedAt = now
}

func (c *Coordinator) setPending(now vtime.Mono) {
	if !c.pending {
		c.pending = true
		c.pendingAt, c.rowsAt = now, now
	}
}

// answers yields the summaries of the current round, in the order of their shards.
func (c *Coordinator) answers(yield func(Summary) bool) {
	for _, shard := range c.shards {
		if s := c.summaries[shard]; s.Round == c.state.Round && !yield(s) {
			return
		}
	}
}

// done reports whether all shards that the round concerns have finished it.
func (c *Coordinator) done() bool {
	shards := c.shards
	if c.state.Phase == Drain {
		shards = c.levels[c.state.Level]
	}
	return !slices.ContainsFunc(shards, func(shard ident.Shard) bool {
		s := c.summaries[shard]
		return s.Round != c.state.Round || !s.Done
	})
}

// stepOpen shuts the gates if the epoch is due. Otherwise it returns the time until then, or 0 if that
// depends on a summary.
func (c *Coordinator) stepOpen(now vtime.Mono) (wait time.Duration) {
	var all Summary
	for s := range c.answers {
		if s.Pending {
			c.setPending(now)
		}
		all.Backlog = all.Backlog || s.Backlog
		all.Polling = all.Polling || s.Polling || c.loadingChanged(s)
		all.Flush = all.Flush || s.Flush
		all.Rows += s.Rows
		all.Marked += s.Marked
	}
	if c.stallsChanged() || c.targets.needsEpoch {
		c.setPending(now)
	}
	if all.Rows != c.rows {
		c.rows, c.rowsAt = all.Rows, now
	}
	switch {
	case !c.done(): // every gate gets its turn, or a busy one could starve the others
		return 0
	case !c.pending && !all.Polling:
		return 0
	case all.Flush:
	case c.group.Deferred && !c.urgent:
		return 0
	case !c.pending:
		wait = loadingPoll - now.Sub(c.openedAt)
	case all.Backlog && c.urgent:
		wait = minOpen - now.Sub(c.pendingAt)
	case all.Backlog:
		wait = min(c.pace.openFor(all.Marked)-now.Sub(c.pendingAt), maxSilence-now.Sub(c.rowsAt))
	}
	if wait > 0 {
		return wait
	}
	c.setPending(now)
	c.beginRound(Shut)
	c.shutAt, c.disturbed = now, false
	return 0
}

// loadingChanged reports whether a gate has begun to load, or has failed while it loads.
func (c *Coordinator) loadingChanged(s Summary) bool {
	for name, cause := range s.Loading {
		if old, ok := c.loading[name]; !ok || cause.Blocked && !old.Blocked {
			return true
		}
	}
	return false
}

// stepShut begins the drain once the gates have stopped at the same positions.
func (c *Coordinator) stepShut(now vtime.Mono) {
	if c.updateStalls() {
		c.disturbed = true
		c.beginRound(Shut)
		return
	}
	if !c.done() {
		return
	}
	// A gate that is done has reached the last cut, as far as that concerns it. It may have gone beyond,
	// to the end of a transaction, and then the others must follow.
	furthest := Cut{}
	furthest.Extend(c.state.Cut)
	for s := range c.answers {
		furthest.Extend(s.Cut)
	}
	if !maps.Equal(furthest, c.state.Cut) {
		c.state.Cut = furthest
		c.beginRound(Shut)
		return
	}

	c.state.Time = c.summaries[c.shards[0]].Time
	for s := range c.answers {
		c.state.Time = max(c.state.Time, s.Time)
	}
	c.lagging = maps.Clone(c.loading)
	maps.DeleteFunc(c.lagging, func(_ ident.Name, cause Delay) bool { return cause.LaggingSince == 0 })
	c.loading = nil
	clear(c.targets.lags)
	clear(c.targets.reached)
	clear(c.targets.incomplete)
	clear(c.targets.abandoning)
	c.omitStalled()
	c.addLoading()
	c.omitWaitingMembers()
	c.state.Level = c.nextLevel()
	c.beginRound(Drain)
	c.drainAt = now
}

func (c *Coordinator) stepDrain() {
	if !c.done() {
		return
	}
	c.addLoading()
	c.addLags()
	c.addOutdated()
	if level := c.nextLevel(); level != 0 {
		c.state.Level = level
		c.beginRound(Drain)
	}
}

// nextLevel returns the level to drain after the current one, or 0 if there is none.
func (c *Coordinator) nextLevel() (next int) {
	for level := range c.levels {
		if level > c.state.Level && (next == 0 || level < next) {
			next = level
		}
	}
	return next
}

// addLoading omits from the epoch all that is downstream of the members that are loading.
func (c *Coordinator) addLoading() {
	for s := range c.answers {
		if len(s.Loading) > 0 {
			c.omit(s.Loading, nil)
		}
		for name := range s.Loading {
			c.targets.incomplete[name] = true
		}
	}
}

// omit removes some operators from the epoch, with all that is downstream of them up to those in spared.
func (c *Coordinator) omit(nearest map[ident.Name]Delay, spared map[ident.Name]bool) {
	causes, omitted := make(map[ident.Name]Delay), make(map[ident.Name]bool)
	maps.Copy(causes, c.loading)
	maps.Copy(omitted, c.state.Loading)
	var spread func(ident.Name, Delay)
	spread = func(name ident.Name, cause Delay) {
		if spared[name] || omitted[name] && causes[name].Or(cause) == causes[name] {
			return
		}
		omitted[name], causes[name] = true, cause
		for relay, readers := range c.group.Operators.At(name).Next {
			if cause.LaggingSince != 0 && relay == c.group.EarlyExports[name] {
				continue
			}
			for _, next := range readers {
				spread(next, cause)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(nearest)) {
		spread(name, nearest[name])
	}
	c.loading, c.state.Loading = causes, omitted
}

// Stored reports that the last Actions.Store is durable.
func (c *Coordinator) Stored(now vtime.Mono) {
	c.records.stored()
	c.updateViews()
	c.changed = true
	if !c.publishing {
		return
	}
	if !c.disturbed {
		c.pace = pace{closing: now.Sub(c.shutAt), draining: now.Sub(c.drainAt)}
	}
	c.publishing, c.pending, c.urgent, c.recovered = false, false, false, false
	c.starts = c.starts.next(c.state.Loading, c.loading)
	c.state.Epoch++
	c.open(now)
	c.renewTargets()
}

// findDelay returns what keeps the epoch from being published.
func (c *Coordinator) findDelay() (d Delay) {
	for _, shard := range c.shards {
		if _, connected := c.summaries[shard]; !connected {
			d = d.Or(Delay{Reason: "shard " + strconv.Itoa(int(shard)) + " is not connected"})
		}
	}
	for s := range c.answers {
		d = d.Or(s.Delay)
	}

	// A gate knows only that its rows are not applied yet. Without writers no operator lags, so one with too much
	// work is the cause.
	if !d.Blocked && c.pending && c.group.WriteLog == "" {
		if reason := c.reasons.first(c.state.Loading, false); reason != "" {
			return Delay{Reason: reason, Overload: true}
		}
	}
	return d
}
