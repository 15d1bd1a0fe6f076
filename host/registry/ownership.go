// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Ownership says where a domain lives, whether it runs or is stopped. The zero value is a domain that never left the first node.
type Ownership struct {
	// Node runs the domain and has its positions and checkpoints; read it with Domain.Owner.
	Node ident.Node
	// OwnerEpoch is the revision that made Node the owner. What carries an older one is refused.
	OwnerEpoch ident.Revision
	// Changed is the revision that last changed anything in here.
	Changed ident.Revision
	// From owned it before. Forced says that From did not release it, and so may write until its lease ends.
	From   ident.Node
	Forced bool
	// Recovering lasts from a forced change until the owner has recorded which state it goes on with.
	Recovering bool
	// Sources had all that was acknowledged when the recovery began, ascending; none after it.
	Sources []ident.Node
	// Recovered is that record of the last forced change.
	Recovered []Recovered
	// Replicas store each position and checkpoint before it counts, ascending by node.
	Replicas []Replica
	// Successor is the replica that a planned move leads to; 0 without one.
	Successor ident.Node
	// Move is the revision that began the last move of this tenure, Failure why it left the domain here.
	Move    ident.Revision
	Failure MoveFailure
	// Waiting says why no node takes the place of a lost owner; mostly empty.
	Waiting string
}

// MoveFailure is why a planned move was given up. An empty Code is none.
type MoveFailure struct {
	Code fault.Code
	Text string
}

// Recovered is what became of the state of one runtime node when its owner was lost.
type Recovered struct {
	Key Key
	// Resets are `component:cause` words; without any, all of it was recovered.
	Resets []string
	// All says that every branch of a WASM processor begins anew, in a further generation.
	All bool
}

// Replica is a node that holds a copy of the state of a domain.
type Replica struct {
	Node ident.Node
	// Since is the revision that assigned it.
	Since ident.Revision
	// Complete says that it has also what was stored before that. It stays so when the owner changes.
	Complete bool
}

// Owner is the node that the domain lives on.
func (d *Domain) Owner() ident.Node { return cmp.Or(d.Ownership.Node, 1) }

// Holders lists the nodes that have all that was acknowledged, ascending.
func (d *Domain) Holders() []ident.Node {
	if d.Ownership.Recovering {
		return d.Ownership.Sources
	}
	nodes := []ident.Node{d.Owner()}
	for _, r := range d.Ownership.Replicas {
		if r.Complete {
			nodes = append(nodes, r.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Replica finds one; it is zero when the node is none.
func (o Ownership) Replica(n ident.Node) Replica {
	for _, r := range o.Replicas {
		if r.Node == n {
			return r
		}
	}
	return Replica{}
}

// ReplicaNodes lists the nodes of Replicas. The caller owns the list.
func (o Ownership) ReplicaNodes() (nodes []ident.Node) {
	for _, r := range o.Replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// Schedulable says that a node may be given a domain or a copy: it is a voter, and neither cordoned nor terminating.
func (s *State) Schedulable(id ident.Node) bool {
	n, member := s.Nodes[id]
	return member && n.Role == Voter && !n.Cordoned && !n.Terminating
}

// ReplicasWanted is how many copies beside the owner's a domain should have: as many as the cluster may lose voters.
func (s *State) ReplicasWanted() int {
	voters := 0
	for _, n := range s.Nodes {
		if n.Role == Voter {
			voters++
		}
	}
	return voters / 2
}
