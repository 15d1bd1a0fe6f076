// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// addAbsences adds those of the member's report to a summary.
func (m *member) addAbsences(s *epoch.Summary) {
	name, op := m.port.name, m.port.operator.Load()
	omit := func(readers []ident.Name, cause epoch.Delay) {
		for _, reader := range readers {
			s.Loading[reader] = s.Loading[reader].Or(cause)
		}
	}
	var partialRelays []ident.Name
	for _, a := range m.report.Absences {
		switch a.Cause {
		case epoch.Loads, epoch.MayLoad:
			for relay, readers := range op.Next {
				loads := a.Cause == epoch.Loads || !m.port.group.leadToReadable(readers, map[ident.Name]bool{})
				if loads && (a.Relay == "" || a.Relay == relay) {
					omit(readers, m.delay("it is loading"))
				}
			}
		case epoch.Backfills:
			omit(op.Readers[a.Reader], m.delay("it is sending its stored rows"))
		case epoch.Unaligned:
			cause := m.delay("")
			cause.KeepsEpoch = true
			omit(op.Mixed, cause)
		case epoch.SplitsTransaction:
			partialRelays = append(partialRelays, a.Relay)
		case epoch.Lags:
			own := epoch.Lag{Cost: a.Cycle, Working: !a.AtTarget, Cause: m.delay("")}
			put(&s.Lags, name, s.Lags[name].Merge(own))
		case epoch.AbandonsTarget:
			put(&s.Abandoning, name, s.Abandoning[name].Or(m.delay("")))
		}
	}
	if len(partialRelays) > 0 {
		m.addPartial(s, partialRelays)
	}
}

// addPartial omits the operators behind the relays that have a part of a transaction.
//
// Their last epoch has none of the transaction, so it remains their correct content as long as no
// other input changes. An operator that other rows can reach must make its readers wait instead.
func (m *member) addPartial(s *epoch.Summary, relays []ident.Name) {
	g := m.port.group
	partial, changing := map[ident.Name]bool{}, map[ident.Name]bool{}
	for relay, readers := range m.port.operator.Load().Next {
		if slices.Contains(relays, relay) {
			g.addDownstream(partial, readers)
		} else {
			g.addDownstream(changing, readers)
		}
	}
	for name := range partial {
		op, cause := g.Operators.At(name), m.delay("")
		cause.KeepsEpoch = !changing[name] && len(op.Gates) == 0 && !op.Ungated
		s.Loading[name] = s.Loading[name].Or(cause)
	}
}

// addDownstream adds some operators, and all that are downstream of them, to a set.
func (g *localGroup) addDownstream(set map[ident.Name]bool, names []ident.Name) {
	for _, name := range names {
		if set[name] {
			continue
		}
		set[name] = true
		for _, next := range g.Operators.At(name).Next {
			g.addDownstream(set, next)
		}
	}
}

// leadToReadable reports whether a readable view is among some operators or downstream of them. It skips
// those in visited, and adds to it.
func (g *localGroup) leadToReadable(names []ident.Name, visited map[ident.Name]bool) bool {
	for _, name := range names {
		if visited[name] {
			continue
		}
		visited[name] = true
		if g.Operators.At(name).Table != "" && readable(g.update.State.View(name)) {
			return true
		}
		for _, next := range g.Operators.At(name).Next {
			if g.leadToReadable(next, visited) {
				return true
			}
		}
	}
	return false
}
