// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Store writes records atomically, by epoch.Operator.Table. A zero record is a deletion. It must not block.
// It calls durable, from any goroutine, once they would survive a failover, and never after an error.
type Store func(records map[string]epoch.Record, durable func())

// Service runs the coordinators of a domain. It is safe for concurrent use.
type Service struct {
	// SyncRegion is region.Region.Sync. It must be set before a group is configured to be in the region.
	SyncRegion func(durable func()) (wait bool)

	store Store
	// wake notifies Run that events has work. eventsMu is taken last.
	wake     chan struct{}
	eventsMu sync.Mutex
	events   []func()

	mu sync.Mutex
	// wanted has the groups of the last Configure until their coordinators run, and is nil otherwise.
	wanted map[epoch.GroupID]*epoch.Group
	groups map[epoch.GroupID]*coordinated
	// writers is the running group with the write log, or nil. byTable has the tables of the other groups.
	writers *coordinated
	byTable map[ident.Name]*coordinated
	records *recordTable
	// previousWriters is the retired coordinator of the group with the write log, until its successor starts.
	previousWriters *coordinated
	// previousThrottled has the gates that the retired coordinators had throttled, until the new ones start.
	previousThrottled map[ident.Name]epoch.Delay
	// inRegion is from the last Configure.
	inRegion []epoch.GroupID
	// uncertain counts the writes in flight that belong to no running coordinator.
	uncertain int
	sessions  map[ident.Shard]*Session
	pins      map[PinID]pin
	// changed is notified whenever a table may have become readable.
	changed osclock.Signal
	stopped bool
}

// coordinated is a group with its coordinator.
type coordinated struct {
	*epoch.Coordinator
	group            *epoch.Group
	timer            osclock.Timer
	writing, retired bool
	// stored is notified when a record is durable or the coordinator is retired.
	stored osclock.Signal
}

// NewService returns a service that continues from the stored records. The caller must call Run.
func NewService(records map[string]epoch.Record, store Store) *Service {
	s := &Service{
		store: store, records: newRecordTable(records), wake: make(chan struct{}, 1),
		groups: make(map[epoch.GroupID]*coordinated), byTable: make(map[ident.Name]*coordinated),
		sessions: make(map[ident.Shard]*Session), pins: make(map[PinID]pin),
	}
	// The last write of a predecessor may have missed the replicas. If readers saw it, a failover could
	// take them back.
	if len(records) > 0 {
		s.uncertain++
		store(records, func() { s.post(s.confirmLocked) })
	}
	return s
}

// post has Run call f with mu held.
func (s *Service) post(f func()) {
	s.eventsMu.Lock()
	s.events = append(s.events, f)
	s.eventsMu.Unlock()
	signal(s.wake)
}

// Run handles timers and finished writes until ctx ends. Then it ends all sessions.
func (s *Service) Run(ctx context.Context) {
	defer s.locked(func() {
		s.stopped = true
		for _, g := range s.groups {
			s.retireLocked(g)
		}
		for _, session := range s.sessions {
			session.closeLocked()
		}
		s.notifyLocked()
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}
		s.eventsMu.Lock()
		events := s.events
		s.events = nil
		s.eventsMu.Unlock()
		for _, f := range events {
			s.locked(f)
		}
	}
}

func (s *Service) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// groupOfLocked returns the running group of a result table, or nil.
func (s *Service) groupOfLocked(table ident.Name) *coordinated {
	if s.writers != nil && s.writers.group.Operators.At(table).Table != "" {
		return s.writers
	}
	return s.byTable[table]
}

func (s *Service) notifyLocked() { s.changed.Notify() }

// Configure replaces the groups. Those with a new ID start once the last writes of their predecessors are
// durable, so that they never reopen a published epoch. inRegion lists those with members whose drain
// becomes durable only through SyncRegion.
func (s *Service) Configure(groups []*epoch.Group, inRegion ...epoch.GroupID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inRegion = inRegion
	s.wanted = make(map[epoch.GroupID]*epoch.Group)
	for _, g := range groups {
		s.wanted[g.ID] = g
	}
	for id, g := range s.groups {
		if s.wanted[id] == nil {
			s.retireLocked(g)
		}
	}
	s.startLocked()
}

func (s *Service) retireLocked(g *coordinated) {
	g.retired = true
	g.notifyStored()
	g.timer.Stop()
	if g.writing {
		s.uncertain++
	}
	delete(s.groups, g.group.ID)
	for gate, cause := range g.Throttled() {
		put(&s.previousThrottled, gate, cause)
	}
	if g == s.writers {
		s.writers, s.previousWriters = nil, g
	} else {
		s.records.replaceGroup(g.group, &epoch.Group{})
		for name := range g.group.Operators.Keys() {
			delete(s.byTable, name)
		}
	}
	for _, session := range s.sessions {
		delete(session.unsent, g)
	}
}

func (s *Service) confirmLocked() {
	s.uncertain--
	s.startLocked()
}

// startLocked starts the coordinators that are missing, and deletes the records of dropped tables.
func (s *Service) startLocked() {
	if s.uncertain > 0 || s.wanted == nil || s.stopped {
		return
	}
	commons := make(map[string]bool, len(s.wanted))
	for id, group := range s.wanted {
		if s.groups[id] == nil {
			s.startGroupLocked(group)
		}
		commons[s.groups[id].CommonRecord()] = true
	}
	if s.previousWriters != nil { // it has no successor
		s.records.replaceGroup(s.previousWriters.group, &epoch.Group{})
	}
	s.wanted, s.previousWriters, s.previousThrottled = nil, nil, nil
	s.notifyLocked()

	if dropped := s.records.collect(commons); len(dropped) > 0 {
		s.store(dropped, func() {})
	}
}

// startGroupLocked starts the coordinator for one of the wanted groups.
func (s *Service) startGroupLocked(group *epoch.Group) {
	g := &coordinated{group: group}
	if previous := s.previousWriters; group.WriteLog != "" && previous != nil {
		g.Coordinator = previous.Successor(group, s.successorRecordsLocked(previous, group))
		s.records.replaceGroup(previous.group, group)
		s.previousWriters = nil
	} else {
		records := s.recordsLocked(group, slices.Collect(group.Operators.Keys()), "")
		g.Coordinator = epoch.NewCoordinator(group, records, rand.Uint64()>>1)
		s.records.replaceGroup(&epoch.Group{}, group)
	}
	g.InheritThrottled(s.previousThrottled)

	s.groups[group.ID] = g
	if group.WriteLog != "" {
		s.writers = g
	} else {
		for name, op := range group.Operators.All() {
			if op.Table != "" {
				s.byTable[name] = g
			}
		}
	}
	s.updatePinsLocked(g)
	for shard, session := range s.sessions {
		if summary, ok := session.summaries[group.ID]; ok {
			g.Receive(shard, summary)
		}
	}
	s.stepLocked(g)
}

// successorRecordsLocked returns the records for epoch.Coordinator.Successor.
func (s *Service) successorRecordsLocked(previous *coordinated, group *epoch.Group) map[ident.Name]epoch.Record {
	common := previous.CommonRecord()
	if s.followedOutsideLocked(common, group) {
		return s.recordsLocked(group, slices.Collect(group.Operators.Keys()), "")
	}
	return s.recordsLocked(group, previous.UnsharedRecords(group), common)
}

// recordsLocked returns the records of the tables among some operators. Those that follow another record get
// its values, unless it is keptCommon.
func (s *Service) recordsLocked(group *epoch.Group, names []ident.Name, keptCommon string) map[ident.Name]epoch.Record {
	records := make(map[ident.Name]epoch.Record, len(names))
	for _, name := range names {
		table := group.Operators.At(name).Table
		if table == "" {
			continue
		}
		r := s.records.byName[table]
		if r.Follows != keptCommon {
			r = epoch.Resolve(s.records.byName, table)
		}
		records[name] = r
	}
	return records
}

// followedOutsideLocked reports whether a table of another wanted group follows a common record.
func (s *Service) followedOutsideLocked(common string, group *epoch.Group) bool {
	for _, other := range s.wanted {
		if other == group {
			continue
		}
		for _, op := range other.Operators.All() {
			if op.Table != "" && s.records.byName[op.Table].Follows == common {
				return true
			}
		}
	}
	return false
}

// stepLocked advances a coordinator and performs its actions.
func (s *Service) stepLocked(g *coordinated) {
	if g.retired {
		return
	}
	actions := g.Step(osclock.Mono())
	g.timer.Stop()
	if actions.Wait > 0 {
		g.timer = osclock.AfterFunc(actions.Wait, func() {
			s.post(func() { s.stepLocked(g) })
		})
	}
	if actions.Store != nil {
		s.storeLocked(g, actions.Store)
	}
	if actions.Broadcast {
		for shard, session := range s.sessions {
			if slices.Contains(g.Shards(), shard) {
				session.unsent[g] = true
				signal(session.wake)
			}
		}
		s.notifyLocked()
	}
}

// storeLocked begins to write the records of a group, after the state that they describe.
func (s *Service) storeLocked(g *coordinated, records map[string]epoch.Record) {
	g.writing = true
	write := func() {
		s.store(records, func() {
			s.post(func() { s.storedLocked(g, records) })
		})
	}

	// The callback can run under a lock of the replication, which the write needs too.
	waits := slices.Contains(s.inRegion, g.group.ID) && s.SyncRegion(func() { s.post(write) })
	if !waits {
		write()
	}
}

func (s *Service) storedLocked(g *coordinated, records map[string]epoch.Record) {
	s.records.put(records)
	g.writing = false
	if g.retired {
		g.Stored(osclock.Mono()) // for its successor
		s.confirmLocked()
		return
	}
	s.updatePinsLocked(g)
	publishes := g.Publishing()
	advancesReads := publishes && g.HasTargets()
	g.Stored(osclock.Mono())
	if publishes {
		s.advanceLateReadsLocked(g)
	}
	if advancesReads {
		s.advanceReadsLocked(g)
	}
	g.notifyStored()
	s.stepLocked(g)
}
