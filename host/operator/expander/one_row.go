// SPDX-License-Identifier: Apache-2.0

package expander

import (
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// emittedMark is the only table of oneRow. It has an entry once the row is in the outbox.
const emittedMark keyed.Table = 0

// oneRow is an expander without inputs. It is unbranched, so there is one instance, and its mark is
// committed with its row. Without producers, it is idle as soon as that row is acknowledged.
type oneRow struct{ output }

// Layouts implements stateful.Machine.
func (*oneRow) Layouts() []keyed.Layout { return []keyed.Layout{emittedMark: keyed.Hashed} }

// Start implements stateful.Differ.
func (m *oneRow) Start(s *stateful.Step) (done bool) {
	b := s.State.Open(nil)
	if _, created := s.State.Update(b, emittedMark, nil, 1); created {
		m.out.Add(s, b, s.Now.NS(), 1, nil, nil)
	}
	return true
}

// EmitChange implements stateful.Differ. No key is ever marked.
func (*oneRow) EmitChange(*stateful.Step, keyed.Branch, []byte) {}

// Rows implements stateful.Machine. There is no input.
func (*oneRow) Rows(*stateful.Step, *stateful.Input) {}

// Timer implements stateful.Machine. There are no timers.
func (*oneRow) Timer(*stateful.Step, keyed.Timer) {}
