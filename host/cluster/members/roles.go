// SPDX-License-Identifier: Apache-2.0

package members

import (
	"maps"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxVoters tolerate two failures. Further nodes stay learners.
const maxVoters = 5

// Candidates returns the learners in ascending order, and how many of them make the next odd number
// of voters. It returns nil if there are too few: an even number of voters tolerates no more
// failures than the odd number below it. Workers are never candidates.
func Candidates(s *registry.State) (learners []ident.Node, needed int) {
	voters := 0
	for _, id := range s.NodeIDs() {
		switch n := s.Nodes[id]; {
		case n.Role == registry.Voter:
			voters++
		case n.Role == registry.Learner && !n.Worker && !n.Terminating:
			learners = append(learners, id)
		}
	}
	if needed = 1 + voters%2; voters >= maxVoters || len(learners) < needed {
		return nil, 0
	}
	return learners, needed
}

// HasWorkers reports whether any member is a worker.
func HasWorkers(s *registry.State) bool {
	for _, n := range s.Nodes {
		if n.Worker {
			return true
		}
	}
	return false
}

// Changes returns a channel that is signalled whenever State.Nodes changes, until stop is called.
// The initial members count as a change.
func Changes(log Log) (changed <-chan struct{}, stop func()) {
	notice := make(chan struct{}, 1)
	var seen map[ident.Node]registry.Node
	return notice, log.Watch(func(s *registry.State) {
		if maps.Equal(seen, s.Nodes) {
			return
		}
		seen = s.Nodes
		select {
		case notice <- struct{}{}:
		default:
		}
	})
}
