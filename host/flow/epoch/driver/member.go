// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"cmp"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// slowTicks is the number of calls of Shard.Tick after which a summary names the member that it waits for.
const slowTicks = 3

// member implements epoch.Member.
type member struct {
	port *Port
	wake func()
	// report has only its Report set for a gate, whose other fields are cut and paused.
	report epoch.OperatorReport
	cut    epoch.Cut
	paused bool
	listed bool // in localGroup.active
}

// gateMember implements epoch.Gate.
type gateMember member

// Report implements epoch.Gate.
func (g *gateMember) Report(r epoch.GateReport) {
	(*member)(g).replaceReport(epoch.OperatorReport{Report: r.Report}, r.Cut, r.Paused)
}

// Report implements epoch.Member.
func (m *member) Report(r epoch.OperatorReport) { m.replaceReport(r, nil, false) }

// replaceReport sends at once only what can change a decision of the coordinator.
func (m *member) replaceReport(r epoch.OperatorReport, cut epoch.Cut, paused bool) {
	s := m.port.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	g, old, wasPaused := m.port.group, m.report, m.paused
	m.cut, m.paused = cut, paused
	if g == nil {
		m.report = r
		return
	}
	// A member that is behind may be about to learn of work, as after a change of the group.
	r.Idle = r.Idle && r.Round == g.update.State.Round
	passEnds := false
	if m.port.operator.Load().Table != "" {
		view := g.update.State.View(m.port.name)
		if r.Idle {
			r.Table.Passed = view.Pass
		}
		// If no later epoch is published, the next round brings the news early enough.
		passEnds = r.Table.Passed != old.Table.Passed && (view.Pass != view.Published || view.Pass == 0)
	}
	wasDone := g.unfinished == 0
	if !m.finished() {
		g.unfinished--
	}
	m.report = r
	g.noteReport(m)
	if !m.finished() {
		g.unfinished++
	}

	send := wasDone != (g.unfinished == 0) || passEnds || r.Table.Newest > g.update.State.Epoch ||
		r.Blocked != (old.Blocked && old.Round == r.Round) || r.Absent() != old.Absent() ||
		r.Congestion != old.Congestion || r.Table.Split != old.Table.Split || paused != wasPaused ||
		r.Writers > 0 && old.Writers == 0 && g.update.State.WrittenIn != g.update.State.Epoch ||
		m.stalled() && (r.Done != old.Done || r.Round != old.Round)
	if state := g.update.State; state.Phase == epoch.Open && r.Round == state.Round {
		known := g.sent.Round == r.Round && (g.sent.Pending || g.sent.Polling && r.Absent())
		send = send || r.Pending && !known || r.Backlog != old.Backlog || r.Table.Flush && !old.Table.Flush ||
			g.sent.Backlog && r.Marked > 2*g.sent.Marked
	}
	if send {
		s.sendLocked(g)
	}
	g.stale = g.stale || r.Rows != old.Rows || r.Marked != old.Marked || r.Waiting != old.Waiting ||
		r.Overload != old.Overload
}

// Resume implements epoch.Member. It leaves the report that the member would have made in this round,
// so the summary does not change.
func (m *member) Resume() (drainedRound uint64) {
	s := m.port.shard
	s.mu.Lock()
	defer s.mu.Unlock()
	r, g := &m.report, m.port.group
	if !r.Idle || g == nil {
		return 0
	}
	state := g.update.State
	m.endIdle(state)
	g.noteReport(m)
	r.Round = state.Round
	r.Done = state.Phase == epoch.Drain && state.Level == m.port.Role().Level
	if r.Done {
		return state.Round
	}
	return 0
}

// endIdle ends OperatorReport.Idle. An idle member has had no changes to send, so it has finished the pass of state.
func (m *member) endIdle(state *epoch.State) {
	if m.report.Idle && m.port.operator.Load().Table != "" {
		m.report.Table.Passed = state.View(m.port.name).Pass
	}
	m.report.Idle = false
}

// noteReport must follow each change of a member's report.
func (g *localGroup) noteReport(m *member) {
	g.noteNewest(m)
	if !m.listed {
		m.listed = true
		g.active = append(g.active, m)
	}
}

func (g *localGroup) noteNewest(m *member) {
	g.newest = max(g.newest, m.report.Table.Newest, m.report.Table.Passed+1)
}

// needsListing reports whether the member must be in localGroup.active.
func (m *member) needsListing() bool {
	return !m.report.Idle || m.report.Table.Split > 0 || m.report.Ordered
}

// mustWake reports whether the change from old to state concerns the member.
func (m *member) mustWake(old, state *epoch.State) bool {
	if m.report.Idle {
		return false
	}
	if stall, ok := state.Stalled[m.port.name]; ok && stall.Round != m.report.Round {
		return true
	}
	// An operator with rows may be delaying their commit, which the gates now wait for.
	holdsRows := state.Phase == epoch.Shut && m.report.Rows > 0
	resumes := state.Phase == epoch.Open || old.Phase == epoch.Unknown
	if state.Round != old.Round && (holdsRows || resumes || !m.finished()) {
		return true
	}
	name := m.port.name
	newPass := m.port.operator.Load().Table != "" && state.View(name).Pass != old.View(name).Pass
	return newPass || state.Throttled[name] != old.Throttled[name]
}

// finished reports whether the round does not wait for the member.
func (m *member) finished() bool {
	if m.report.Idle || m.stalled() {
		return true
	}
	state, level := m.port.group.update.State, m.port.Role().Level
	current := m.report.Round == state.Round
	switch state.Phase {
	case epoch.Open:
		return level != 0 || current
	case epoch.Shut:
		return level != 0 || current && m.report.Done
	case epoch.Drain:
		return level != state.Level || state.Loading[m.port.name] || current && m.report.Done
	}
	return true
}

func (m *member) delay(otherwise string) epoch.Delay {
	reason := cmp.Or(m.report.Waiting, otherwise)
	return epoch.Delay{
		Reason: m.port.operator.Load().Title + ": " + reason, Blocked: m.report.Blocked, Paused: m.paused,
		LaggingSince: m.report.LaggingSince(),
	}
}

// summarize combines the reports of the members.
func (g *localGroup) summarize() epoch.Summary {
	state := g.update.State
	s := epoch.Summary{
		Group: g.ID, Incarnation: g.incarnation, Round: state.Round, Done: g.unfinished == 0, Time: g.time,
		Flush: g.flush >= state.Epoch, Passed: g.passedEpochs(), OthersPassed: state.Common.Pass, Newest: g.newest,
		Cut: epoch.Cut{}, Loading: make(map[ident.Name]epoch.Delay), RereadsInputs: true,
	}
	for gate, cause := range g.shard.throttled {
		if g.shard.byOperator[gate] == g {
			put(&s.Throttled, gate, cause)
		}
	}
	for _, m := range g.active {
		r, name := &m.report, m.port.name
		if r.Table.Split > 0 && r.Table.Split > s.Split[name] {
			put(&s.Split, name, r.Table.Split)
		}
		if r.Ordered {
			s.Ordered = append(s.Ordered, name)
		}
		if r.Idle {
			continue
		}
		m.addCongestion(&s)
		if r.Round == state.Round || state.Phase != epoch.Open {
			s.Writing, s.Contended = s.Writing || r.Writers > 0, s.Contended || r.Writers > 1
		}
		if r.Overload != "" {
			put(&s.LagReasons, name, m.port.operator.Load().Title+": "+r.Overload)
		}
		if g.WriteLog != "" {
			m.addStall(&s)
		}
		if !m.finished() && (r.Blocked && r.Round == state.Round || g.ticks >= slowTicks) {
			s.Delay = s.Delay.Or(m.delay("it is busy"))
		}
		if r.Round == state.Round && !state.Loading[name] {
			m.addTo(&s)
		}
	}
	return s
}

// passedEpochs returns epoch.Summary.Passed. It omits the tables that have finished the common pass.
func (g *localGroup) passedEpochs() (passed map[ident.Name]epoch.Number) {
	state := g.update.State

	// The subtasks of a table have one name, and the slowest member of them all ends a pass.
	for _, m := range g.active {
		if m.report.Idle || m.port.operator.Load().Table == "" {
			continue
		}
		name := m.port.name
		_, differs := state.Views[name]
		least, known := passed[name]
		if (differs || m.report.Table.Passed != state.Common.Pass) && (!known || m.report.Table.Passed < least) {
			put(&passed, name, m.report.Table.Passed)
		}
	}
	for name, view := range state.Views {
		if _, known := passed[name]; !known && g.tables[name] > 0 { // all its members are idle
			put(&passed, name, view.Pass)
		}
	}
	return passed
}

// put sets an entry of a map that may be nil.
func put[V any](m *map[ident.Name]V, name ident.Name, value V) {
	if *m == nil {
		*m = make(map[ident.Name]V)
	}
	(*m)[name] = value
}

// addCongestion throttles the gates upstream of a congested member.
func (m *member) addCongestion(s *epoch.Summary) {
	cause, op := m.report.Congestion, m.port.operator.Load()
	if cause.Reason == "" {
		return
	}
	cause.Reason = op.Title + ": " + cause.Reason
	for _, gate := range op.Gates {
		put(&s.Throttled, gate, s.Throttled[gate].Or(cause))
	}
}

// addTo adds a report of the current round to a summary.
func (m *member) addTo(s *epoch.Summary) {
	r := &m.report
	s.Cut.Extend(m.cut)
	m.addAbsences(s)
	if r.Absent() {
		s.Polling = s.Polling || r.Pending
		return
	}
	s.Pending = s.Pending || r.Pending
	s.Backlog = s.Backlog || r.Backlog
	s.Flush = s.Flush || r.Table.Flush
	s.Rows += r.Rows
	s.Marked += r.Marked
}
