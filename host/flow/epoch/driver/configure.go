// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"maps"
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Configure sets the groups, and assigns some ports to those that have their operators. A port without such a
// group leaves its own. observed lists the groups whose Observers include the shard.
//
// ports must have, once each, those that are new, stopped or changed. The others count as unchanged; see
// MarkUnchanged. If they were in the same group they must remain so, and if not they must not become so.
//
// A group continues undisturbed if it has the same ID and ports as before. The members of the others wait for
// their coordinator.
func (s *Shard) Configure(groups []*epoch.Group, ports []*Port, observed ...*epoch.Group) {
	index := indexGroups(groups)
	moves := make([]portMove, len(ports))
	for i, p := range ports {
		moves[i] = portMove{port: p, unchanged: p.unchanged.Swap(false)}
		if !p.outside.Swap(false) {
			moves[i].to = index.groupOf(p.name)
		}
	}

	var woken []*member
	defer func() { wakeAll(woken) }()
	s.mu.Lock()
	defer s.mu.Unlock()

	// Find the groups that end their incarnation. The ports of the others stay where they are.
	ending := s.endingLocked(index, moves, observed)
	moves = slices.DeleteFunc(moves, func(m portMove) bool {
		return m.port.group == nil && m.to == nil || m.port.group != nil && !ending[m.port.group]
	})
	lagged := s.laggingInputsLocked(slices.Concat(groups, observed))

	// Take the ports out. A group that has others left continues with those, and the rest are discarded.
	for i := range moves {
		moves[i].before = moves[i].port.State()
		moves[i].unchanged = moves[i].unchanged && moves[i].port.group != nil
		moves[i].port.detach()
	}
	for g := range ending {
		delete(s.groups, g.ID)
		s.sendLocked(g)
	}
	var begun []*localGroup
	for g := range ending {
		if len(g.ports) == 0 {
			s.indexOperatorsLocked(g, &epoch.Group{})
			continue
		}
		s.beginLocked(g, index.groupOf(g.ports[0].name))
		begun = append(begun, g)
	}
	local := func(group *epoch.Group) *localGroup {
		if s.groups[group.ID] == nil {
			g := &localGroup{Group: &epoch.Group{}, shard: s, tables: make(map[ident.Name]int)}
			g.update.State = new(epoch.State)
			s.beginLocked(g, group)
			begun = append(begun, g)
		}
		return s.groups[group.ID]
	}

	// Put the ports into their new groups.
	for _, m := range moves {
		if m.to != nil {
			local(m.to).attach(m)
			continue
		}
		m.port.view.Store(nil)
		m.port.operator.Store(&epoch.Operator{})
		woken = append(woken, m.port.members...)
	}
	for _, group := range observed {
		local(group)
	}
	for _, g := range begun {
		woken = append(woken, g.active...)
		g.laggedBefore = lagged
	}
}

// portMove is what Configure does to one port.
type portMove struct {
	port      *Port
	to        *epoch.Group // nil if it leaves
	unchanged bool
	before    *epoch.State // its last state, or nil
}

// groupIndex finds groups. It omits the operators of the largest from byOperator, because in a domain with
// writable tables that one has nearly all.
type groupIndex struct {
	largest    *epoch.Group
	byOperator map[ident.Name]*epoch.Group
	ids        map[epoch.GroupID]bool
}

func indexGroups(groups []*epoch.Group) groupIndex {
	x := groupIndex{&epoch.Group{}, make(map[ident.Name]*epoch.Group), make(map[epoch.GroupID]bool)}
	for _, g := range groups {
		x.ids[g.ID] = true
		if g.Operators.Len() > x.largest.Operators.Len() {
			g, x.largest = x.largest, g
		}
		for name := range g.Operators.Keys() {
			x.byOperator[name] = g
		}
	}
	return x
}

// groupOf returns nil if the operator is in no group.
func (x groupIndex) groupOf(operator ident.Name) *epoch.Group {
	if x.largest.Operators.Has(operator) {
		return x.largest
	}
	return x.byOperator[operator]
}

// endingLocked returns the local groups that do not continue with the same ID and ports.
func (s *Shard) endingLocked(index groupIndex, moves []portMove, observed []*epoch.Group) map[*localGroup]bool {
	ending := make(map[*localGroup]bool)
	for id, g := range s.groups {
		continues := index.ids[id]
		if len(g.ports) == 0 {
			continues = slices.ContainsFunc(observed, func(other *epoch.Group) bool { return other.ID == id })
		}
		if !continues {
			ending[g] = true
		}
	}
	for _, m := range moves {
		var to *localGroup
		if m.to != nil {
			to = s.groups[m.to.ID]
		}
		if from := m.port.group; from != to {
			ending[from], ending[to] = true, true
		}
	}
	delete(ending, nil)
	return ending
}

// laggingInputsLocked returns localGroup.laggedBefore for some groups.
func (s *Shard) laggingInputsLocked(groups []*epoch.Group) (lagging map[ident.Name]bool) {
	for _, group := range groups {
		for name := range group.LookupInputs {
			put(&lagging, name, s.byOperator[name].lagging(name))
		}
	}
	return lagging
}

// indexOperatorsLocked updates s.byOperator for a local group that is about to become next. Other groups may
// have taken over some of its operators already.
func (s *Shard) indexOperatorsLocked(g *localGroup, next *epoch.Group) {
	for name := range hashtrie.Changed(g.Operators, next.Operators) {
		if next.Operators.Has(name) {
			s.byOperator[name] = g
		} else if s.byOperator[name] == g {
			delete(s.byOperator, name)
		}
	}
}

// beginLocked begins a new incarnation of a local group, in which its ports wait for the coordinator of group.
func (s *Shard) beginLocked(g *localGroup, group *epoch.Group) {
	s.incarnations++
	s.indexOperatorsLocked(g, group)
	s.groups[group.ID] = g

	old := g.update.State
	state := &epoch.State{Views: make(map[ident.Name]epoch.View), Common: old.Common}
	maps.Copy(state.Views, old.Views)
	maps.DeleteFunc(state.Views, func(table ident.Name, _ epoch.View) bool { return g.tables[table] == 0 })
	g.Group, g.incarnation, g.time = group, s.incarnations, math.MinInt64
	g.update, g.updateAt = epoch.Update{State: state, Active: true}, osclock.Mono()
	g.unfinished, g.flush = 0, 0
	g.sent, g.stale, g.ticks = epoch.Summary{}, false, 0
	if shared := g.shared.Load(); shared != nil {
		g.shared.Store(&sharedState{awaitingCoordinator(shared.state), shared.incarnation})
	}

	g.active = slices.DeleteFunc(g.active, func(m *member) bool {
		m.listed = m.port.group == g && m.needsListing()
		return !m.listed
	})
	for _, m := range g.active {
		m.endIdle(state)
		g.noteReport(m)
	}
	s.sendLocked(g)
}

// awaitingCoordinator returns a state in which members change nothing, while running statements keep
// reading as in old. old may be nil.
func awaitingCoordinator(old *epoch.State) *epoch.State {
	if old == nil {
		return new(epoch.State)
	}
	return &epoch.State{Epoch: old.Epoch, Views: old.Views, Common: old.Common}
}

// detach removes the port from its group, if it has one. The group must begin a new incarnation afterwards.
func (p *Port) detach() {
	g := p.group
	if g == nil {
		return
	}
	last := g.ports[len(g.ports)-1]
	g.ports[p.index], last.index = last, p.index
	g.ports = slices.Delete(g.ports, len(g.ports)-1, len(g.ports))
	if p.operator.Load().Table != "" {
		g.tables[p.name]--
		if g.tables[p.name] == 0 {
			delete(g.tables, p.name)
		}
	}
	p.group = nil
}

// attach adds a detached port to an incarnation that has had no update yet.
func (g *localGroup) attach(move portMove) {
	p, initial := move.port, awaitingCoordinator(move.before)
	for _, m := range p.members {
		m.listed = false
		if move.unchanged && !m.needsListing() {
			g.noteNewest(m)
			continue
		}
		m.endIdle(initial)
		g.noteReport(m)
	}
	if !move.unchanged {
		p.operator.Store(new(g.Operators.At(p.name)))
	}
	if p.operator.Load().Table != "" {
		g.tables[p.name]++
		g.update.State.Views[p.name] = initial.View(p.name)
	}
	p.group, p.index = g, len(g.ports)
	g.ports = append(g.ports, p)
	p.view.Store(&groupView{g, g.incarnation, initial})
}
