// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"maps"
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
	wanted  map[epoch.GroupID]*epoch.Group
	groups  map[epoch.GroupID]*coordinated
	byTable map[ident.Name]*coordinated
	records map[string]epoch.Record
	// previousWriters is the retired coordinator of the group with the write log, until its successor starts.
	previousWriters *coordinated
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

// NewService returns a service that takes ownership of the stored records. The caller must call Run.
func NewService(records map[string]epoch.Record, store Store) *Service {
	s := &Service{
		store: store, records: records, wake: make(chan struct{}, 1),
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
	if g.group.WriteLog != "" {
		s.previousWriters = g
	}
	delete(s.groups, g.group.ID)
	for name := range g.group.Operators {
		delete(s.byTable, name)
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
	dropped := maps.Clone(s.records)
	for id, group := range s.wanted {
		running := s.groups[id] != nil
		if !running {
			s.groups[id] = &coordinated{Coordinator: s.newCoordinatorLocked(group), group: group}
		}
		g := s.groups[id]
		delete(dropped, g.CommonRecord())
		for name, op := range group.Operators {
			if op.Table != "" {
				s.byTable[name] = g
				delete(dropped, op.Table)
				delete(dropped, s.records[op.Table].Follows)
			}
		}
		if running {
			continue
		}
		s.updatePinsLocked(g)
		for shard, session := range s.sessions {
			if summary, ok := session.summaries[id]; ok {
				g.Receive(shard, summary)
			}
		}
		s.stepLocked(g)
	}
	s.wanted, s.previousWriters = nil, nil
	s.notifyLocked()

	for table := range dropped {
		dropped[table] = epoch.Record{}
		delete(s.records, table)
	}
	if len(dropped) > 0 {
		s.store(dropped, func() {})
	}
}

// newCoordinatorLocked returns the coordinator for one of the wanted groups.
func (s *Service) newCoordinatorLocked(group *epoch.Group) *epoch.Coordinator {
	previous := s.previousWriters
	succeeds := group.WriteLog != "" && previous != nil
	keepsCommon := succeeds && !s.followedOutsideLocked(previous.CommonRecord(), group)
	records := make(map[ident.Name]epoch.Record, len(group.Operators))
	for name, op := range group.Operators {
		if op.Table == "" {
			continue
		}
		r := s.records[op.Table]
		if !keepsCommon || r.Follows != previous.CommonRecord() {
			r = epoch.Resolve(s.records, op.Table)
		}
		records[name] = r
	}
	if succeeds {
		return previous.Successor(group, records)
	}
	return epoch.NewCoordinator(group, records, rand.Uint64()>>1)
}

// followedOutsideLocked reports whether a table of another wanted group follows a common record.
func (s *Service) followedOutsideLocked(common string, group *epoch.Group) bool {
	for _, other := range s.wanted {
		if other == group {
			continue
		}
		for _, op := range other.Operators {
			if op.Table != "" && s.records[op.Table].Follows == common {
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
	maps.Copy(s.records, records)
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
