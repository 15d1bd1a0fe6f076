// SPDX-License-Identifier: Apache-2.0

// Package driver runs the protocol of package epoch. Each shard of a domain has a Shard, which connects its
// operators to their groups. One of them also has the Service, which runs the coordinators of all groups
// and stores their records. A Session joins the two, in one process or over a stream.
//
// Both sides keep only their newest message for each group, so a slow connection needs no queue, and an
// idle group causes no work.
package driver

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Shard has the members of all groups in one execution. It is safe for concurrent use.
type Shard struct {
	now  func() int64  // the domain time
	wake chan struct{} // there are summaries to send

	// local is the session with a service of the same process, or nil. sending guards it, and keeps its
	// summaries in order. It is taken first.
	sending sync.Mutex
	local   *Session

	// mu also guards the groups, ports and members. Members are woken without it.
	mu           sync.Mutex
	groups       map[epoch.GroupID]*localGroup
	byOperator   map[ident.Name]*localGroup
	unsent       map[epoch.GroupID]bool
	incarnations uint64
	// throttled is the last argument of Throttle.
	throttled map[ident.Name]epoch.Delay
	// updates counts those received. disconnected is set between two sessions.
	updates      uint64
	disconnected bool
}

// localGroup is the part of a group in one shard. Configure begins a new incarnation of it whenever its ports or
// its epoch.Group change, and the ports that the change does not concern stay in it without a visit.
type localGroup struct {
	*epoch.Group
	shard       *Shard
	incarnation uint64
	ports       []*Port

	update   epoch.Update // its State is never nil
	updateAt vtime.Mono
	// time is the domain time of the epoch that is closing, or of the last one.
	time int64
	// unfinished counts the members that have yet to finish the round.
	unfinished int
	// flush is the last epoch that must close at once.
	flush epoch.Number

	// active has at least the members that are not idle, have split a pass or need each commit.
	// No round visits the others.
	active []*member
	// tables counts the ports of each result table. It has no zeros.
	tables map[ident.Name]int
	// laggedBefore has the inputs of lookups that were lagging in their previous group.
	laggedBefore map[ident.Name]bool
	// newest is epoch.Summary.Newest.
	newest epoch.Number
	// shared is nil until the first update. It may be read without the lock.
	shared atomic.Pointer[sharedState]

	sent epoch.Summary
	// stale is set if a report has changed in a way that can wait for Tick. ticks counts those in the round.
	stale bool
	ticks int
}

// NewShard returns a shard without groups. now reads the domain time, and must not block.
func NewShard(now func() int64) *Shard {
	return &Shard{
		now: now, wake: make(chan struct{}, 1), unsent: make(map[epoch.GroupID]bool),
		groups: make(map[epoch.GroupID]*localGroup), byOperator: make(map[ident.Name]*localGroup),
	}
}

// HasGroups reports whether the shard has a member of some group, or observes one.
func (s *Shard) HasGroups() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.groups) > 0
}

// Port implements epoch.Port.
type Port struct {
	shard *Shard
	name  ident.Name
	// view is nil outside a group.
	view atomic.Pointer[groupView]
	// operator is never nil. It is zero outside a group.
	operator atomic.Pointer[epoch.Operator]

	// unchanged and outside are set by MarkUnchanged and MarkOutside, until the next Configure.
	unchanged, outside atomic.Bool

	group   *localGroup // nil outside a group
	index   int         // in group.ports
	members []*member
}

// groupView is what a port reads of its group without the lock.
type groupView struct {
	group *localGroup
	// incarnation is the one that the port has joined. initial is its state until the group's next update.
	incarnation uint64
	initial     *epoch.State
}

// sharedState is the state for the ports that have joined a group no later than an incarnation.
type sharedState struct {
	state       *epoch.State
	incarnation uint64
}

// NewPort returns the port for a subtask of an operator. It is in no group until Configure.
func (s *Shard) NewPort(operator ident.Name) *Port {
	p := &Port{shard: s, name: operator}
	p.operator.Store(&epoch.Operator{})
	return p
}

// State implements epoch.Port.
func (p *Port) State() *epoch.State {
	v := p.view.Load()
	if v == nil {
		return nil
	}
	if shared := v.group.shared.Load(); shared != nil && v.incarnation <= shared.incarnation {
		return shared.state.ForGate(p.name)
	}
	return v.initial.ForGate(p.name)
}

// MarkUnchanged declares that the change before the next Configure has touched neither the operator nor anything
// downstream, so that it has the same epoch.Operator. Its idle members then stay idle, even if their group is replaced.
func (p *Port) MarkUnchanged() { p.unchanged.Store(true) }

// MarkOutside declares that the port belongs to no group after the next Configure, which must get it. A group may
// still have an operator of that name, such as its replacement.
func (p *Port) MarkOutside() { p.outside.Store(true) }

// Role implements epoch.Port.
func (p *Port) Role() epoch.Role { return p.operator.Load().Role }

// FeedsGuests implements epoch.Port.
func (p *Port) FeedsGuests() bool {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	return p.group != nil && p.group.GuestInputs[p.name]
}

// Join implements epoch.Port.
func (p *Port) Join(wake func()) epoch.Member { return p.join(wake) }

// JoinGate implements epoch.Port.
func (p *Port) JoinGate(wake func()) epoch.Gate { return (*gateMember)(p.join(wake)) }

func (p *Port) join(wake func()) *member {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	m := &member{port: p, wake: wake}
	p.members = append(p.members, m)
	return m
}

// Time implements epoch.Port. The time of an epoch is read under the same lock, so no step of the epoch
// has seen a later one.
func (p *Port) Time(now int64) int64 {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	switch g := p.group; {
	case g == nil:
		return now
	case g.update.State.Phase >= epoch.Shut:
		return g.time
	default:
		return max(now, g.time)
	}
}

func wakeAll(members []*member) {
	for _, m := range members {
		m.wake()
	}
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

func (s *Shard) sendLocked(g *localGroup) {
	s.unsent[g.ID] = true
	signal(s.wake)
}

// setConnected marks the start or end of a session. A new session knows no summary.
func (s *Shard) setConnected(connected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnected = !connected
	for _, g := range s.groups {
		if !g.update.Active {
			g.updateAt = osclock.Mono()
		}
		s.sendLocked(g)
	}
}

// take returns the summaries that have changed.
func (s *Shard) take() (all []epoch.Summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id := range s.unsent {
		g := s.groups[id]
		if g == nil {
			all = append(all, epoch.Summary{Group: id})
			continue
		}
		g.sent, g.stale = g.summarize(), false
		all = append(all, g.sent)
	}
	clear(s.unsent)
	return all
}

// needsProgress reports whether an update begins a drain that may depend on watermarks.
func (s *Shard) needsProgress(u epoch.Update) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[u.Group]
	if g == nil || u.State == nil || u.State.Phase != epoch.Drain || u.State.Round == g.update.State.Round {
		return false
	}
	hasWatermarks := len(g.ports) > 0 && g.ports[0].Role().EventTime // it is the same in all roles of a group
	return hasWatermarks && slices.ContainsFunc(g.ports, func(p *Port) bool { return p.Role().Level == u.State.Level })
}

// receive adopts an update, and wakes the members that it concerns.
func (s *Shard) receive(u epoch.Update) {
	var woken []*member
	defer func() { wakeAll(woken) }()
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[u.Group]
	if g == nil || u.State == nil {
		return
	}
	old, state := g.update.State, u.State
	g.update, g.updateAt = u, osclock.Mono()
	s.updates++
	newRound := state.Round != old.Round
	switch {
	case state.Phase == epoch.Shut && newRound:
		g.time = max(g.time, s.now())
	case state.Phase == epoch.Drain:
		g.time = max(g.time, state.Time)
	}

	g.shared.Store(&sharedState{state, g.incarnation})
	if newRound {
		g.resumeMerged(old, state)
	}
	g.unfinished = 0
	g.active = slices.DeleteFunc(g.active, func(m *member) bool {
		m.listed = m.needsListing()
		return !m.listed
	})
	for _, m := range g.active {
		if !m.finished() {
			g.unfinished++
		}
		if m.mustWake(old, state) {
			woken = append(woken, m)
		}
	}
	if newRound {
		g.ticks = 0
	}
	if newRound && g.unfinished == 0 && len(g.ports) > 0 || g.beginsAwaitedPass(old, state) {
		s.sendLocked(g)
	}
}

// beginsAwaitedPass reports whether the coordinator has begun to wait for the pass of a local table, which may
// have ended already.
func (g *localGroup) beginsAwaitedPass(old, state *epoch.State) bool {
	for table, v := range state.Views {
		if v.Pass == v.Published || g.tables[table] == 0 {
			continue
		}
		if before := old.View(table); before.Pass != v.Pass || before.Published != v.Published {
			return true
		}
	}
	return false
}

// Throttle replaces the gates that the shard's relays need to have throttled, and takes ownership of the map.
func (s *Shard) Throttle(gates map[ident.Name]epoch.Delay) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if maps.Equal(gates, s.throttled) {
		return
	}
	s.throttled = gates
	for _, g := range s.groups {
		s.sendLocked(g)
	}
}

// Tick must be called about every 100 ms. It sends the counters and delays that are not worth a message
// of their own.
func (s *Shard) Tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.groups {
		if g.unfinished > 0 {
			g.ticks++
		}
		if g.stale || g.unfinished > 0 && (g.ticks == slowTicks || g.ticks == g.stallTicks()) {
			s.sendLocked(g)
		}
	}
}
