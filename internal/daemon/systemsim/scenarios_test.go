// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"fmt"
	"testing"
	"time"
)

// onEachSize runs a script on one node and on three.
func onEachSize(t *testing.T, script func(*simulation)) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes=", nodes), func(t *testing.T) { simulate(t, nodes, *firstSeed, script) })
	}
}

// createTotals creates the view totals over a table, with the emitters target and sibling, and lets some
// rows through. Only target writes exactly once.
func (s *simulation) createTotals(table *relation) (totals *relation, target *sink) {
	s.execute(s.createView("totals", query{inputs: []*relation{table}, factor: 1}))
	totals = s.view("totals")
	s.execute(s.createEmitter("target", totals, true))
	s.execute(s.createEmitter("sibling", totals, false))
	s.produce()
	s.converge()
	return totals, s.sink("target")
}

// TestChangesBesideAFaultySink runs each kind of statement while one sink stays faulty. The other
// emitter continues, and the sink converges when it is repaired, although its view was dropped.
func TestChangesBesideAFaultySink(t *testing.T) {
	for _, fault := range []connectorFault{{kind: unreachable}, {kind: hanging}, {kind: slow, delay: 4 * time.Second}} {
		t.Run(string(fault.kind), func(t *testing.T) {
			onEachSize(t, func(s *simulation) {
				totals, target := s.createTotals(s.orders)
				for _, next := range []func() *statement{
					func() *statement { return s.replaceFactor(totals) },
					func() *statement { return s.replaceKey(totals) },
					s.addColumn,
					func() *statement { return s.alterEmitter(target) },
					func() *statement { return s.rescale(totals, 2) },
					func() *statement { return s.moveEmitter(target, 3) },
					s.backup,
					func() *statement { return s.dropView(totals) },
				} {
					s.breakSink(target, fault)
					s.traffic(2, 50*time.Millisecond)
					time.Sleep(200 * time.Millisecond)
					if st := next(); st != nil {
						s.submit(st)
					}
					s.checkProgress()
					if sinksDelayChanges {
						s.converge()
					}
				}
			})
		})
	}
}
