// SPDX-License-Identifier: Apache-2.0

package keyed

import "slices"

// Successor is implemented by a Log that can tell whether an earlier one was the last to change its entries.
type Successor interface {
	// Succeeds reports whether previous is a Log of the same state, and no other has been opened in between.
	Succeeds(previous Log) bool
}

// Reopen is Load for a lane that was in use a moment ago. If the memory of previous still equals what c.Log has,
// Reopen takes it over and reads nothing, so its cost does not depend on the size of the state.
//
// All commits of previous must have succeeded, and the caller must not use it again.
func Reopen(c Config, previous *Tables) (*Tables, error) {
	if !previous.continuesAs(c) {
		return Load(c)
	}
	s := previous
	s.config.Log, s.earlierDeltas = c.Log, s.deltas // opening the Log has merged them
	s.spill.filters, s.spill.requested, s.spill.unrequested = nil, s.deltas, 0
	s.SetReadAhead(false)
	for _, w := range s.arena.walks {
		w.tables = nil
	}
	s.arena.walks = nil
	s.allowance()
	return s, nil
}

func (s *Tables) continuesAs(c Config) bool {
	log, ok := c.Log.(Successor)
	if !ok || !log.Succeeds(s.config.Log) || s.err != nil || s.arena.changed() {
		return false
	}
	old := s.config
	sameLane := c.Lane == old.Lane && max(c.Lanes, 1) == old.Lanes
	return sameLane && c.Form == old.Form && c.MostlyCold == old.MostlyCold && slices.Equal(c.Layouts, old.Layouts)
}
