// SPDX-License-Identifier: Apache-2.0

package members

import (
	"maps"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxVoters bear the loss of two. Further nodes stay learners.
const maxVoters = 5

// Candidates lists the learners, ascending, if enough of them are there for the next odd number of voters, and how many that needs. An even
// number bears no more losses than the odd one below it, and has one more node that can fail.
func Candidates(s *registry.State) (learners []ident.Node, needed int) {
	voters := 0
	for _, id := range s.NodeIDs() {
		switch n := s.Nodes[id]; {
		case n.Role == registry.Voter:
			voters++
		case n.Role == registry.Learner && !n.Terminating:
			learners = append(learners, id)
		}
	}
	if needed = 1 + voters%2; voters >= maxVoters || len(learners) < needed {
		return nil, 0
	}
	return learners, needed
}

// Changes holds a notice whenever State.Nodes differs from what it was at the notice before, beginning with no nodes, until stop.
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
