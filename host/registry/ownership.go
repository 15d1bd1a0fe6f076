// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Ownership records which nodes hold a shard, running or stopped. The zero value is a shard that has
// never left node 1.
//
// The owner changes in one of two ways, and each begins a new ownership epoch:
//
//   - Planned move: the owner drains for a Relocation, and the new owner may write at once. Up to
//     release 0.3, a Reassign could instead name a Successor, and the owner's EndMove swapped the two.
//   - Failover: a Reassign names another owner. That node waits for the old lease to expire, gathers
//     the state from Sources and commits EndRecovery.
type Ownership struct {
	// Node runs the shard and stores its positions and checkpoints. Read it with Owner.
	Node ident.Node
	// OwnerEpoch is the revision that made Node the owner. Requests of older epochs are rejected.
	OwnerEpoch ident.Revision
	// Changed is the revision that last changed any field.
	Changed ident.Revision
	// Preferred is the node that failback returns the shard to, or 0 if that is the owner. Read it
	// with PreferredOwner.
	Preferred ident.Node
	// From is the previous owner. Forced is set if it did not release the shard, and so may write
	// until its lease expires.
	From   ident.Node
	Forced bool
	// Reason explains why the shard is moving to Successor or, without one, why it left From. It may
	// be empty.
	Reason string
	// Recovering is set from a failover until EndRecovery.
	Recovering bool
	// Sources are the nodes that had all acknowledged state when the recovery began, in ascending
	// order. It is nil unless Recovering.
	Sources []ident.Node
	// Recovered is the outcome of the last recovery.
	Recovered []Recovered
	// Replicas store each position and checkpoint before it is acknowledged. They are ordered by node.
	Replicas []Replica
	// Keepers is set only during a recovery or while a replica is incomplete. Read it with
	// State.KeepersOf.
	Keepers Keepers
	// Successor is the replica that a move of release 0.3 leads to, or 0. If Permanent is set, it
	// also becomes the preferred owner when the move succeeds.
	Successor ident.Node
	Permanent bool
	// Move is the revision that began the last move of this epoch, and Failure is why that failed.
	Move    ident.Revision
	Failure MoveFailure
	// Waiting explains why the shard can neither make progress nor fail over. It is normally empty.
	Waiting string
}

// MoveFailure is why a planned move was cancelled. An empty Code means no failure.
type MoveFailure struct {
	Code fault.Code
	Text string
	// Cause is stored only in a RelocationResult.
	Cause fault.Cause
}

// Recovered is the outcome of a failover for the state of one operator.
type Recovered struct {
	Key Key
	// Resets lists what was lost, as `component:cause`. It is empty if all state was recovered.
	Resets []string
	// All is set if every branch was reset.
	All bool
}

// Replica is a node that holds a copy of a shard's state.
type Replica struct {
	Node ident.Node
	// Since is the revision that assigned the replica.
	Since ident.Revision
	// Complete is set once it has caught up. It stays set when the owner changes.
	Complete bool
}

// Owner returns the owner of shard 0.
func (d *Domain) Owner() ident.Node { return d.Ownership.Owner() }

// Holders returns the holders of shard 0.
func (d *Domain) Holders() []ident.Node { return d.Ownership.Holders() }

// Owner returns the node that runs the shard.
func (o Ownership) Owner() ident.Node { return cmp.Or(o.Node, 1) }

// PreferredOwner returns the node that should run the shard when it is available.
func (o Ownership) PreferredOwner() ident.Node { return cmp.Or(o.Preferred, o.Owner()) }

// Holders returns the nodes that have all acknowledged state, in ascending order.
func (o Ownership) Holders() []ident.Node {
	if o.Recovering {
		return o.Sources
	}
	nodes := []ident.Node{o.Owner()}
	for _, r := range o.Replicas {
		if r.Complete {
			nodes = append(nodes, r.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Replica returns the replica on a node, or the zero value if there is none.
func (o Ownership) Replica(n ident.Node) Replica {
	for _, r := range o.Replicas {
		if r.Node == n {
			return r
		}
	}
	return Replica{}
}

// ReplicaNodes returns the nodes of Replicas in a new slice.
func (o Ownership) ReplicaNodes() (nodes []ident.Node) {
	for _, r := range o.Replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// Schedulable reports whether a node may be given a shard: it is a voter or a worker, and neither
// cordoned nor terminating.
func (s *State) Schedulable(id ident.Node) bool {
	n := s.Nodes[id]
	return n.HoldsShards() && !n.Cordoned && !n.Terminating
}

// ReplicasWanted returns how many replicas a shard has by default, besides its owner: one for each
// voter that the cluster can lose.
func (s *State) ReplicasWanted() int {
	voters := 0
	for _, n := range s.Nodes {
		if n.Role == Voter {
			voters++
		}
	}
	return voters / 2
}

// ReplicaCounts has the numbers of replicas that the shards of a domain have besides their owners.
//
// With three voters and REPLICAS 2, Required is 1 and Wanted is 2. Every node then has the state.
// If one is lost, its replica is removed until it returns, so that writes continue.
type ReplicaCounts struct {
	// Required replicas must store each write. A shard waits for a lost node rather than have fewer.
	Required int
	// Wanted is at least Required. The further replicas exist while there are live nodes for them.
	Wanted int
}

// ReplicasOf returns the counts of a domain, or the default if d is nil.
func (s *State) ReplicasOf(d *Domain) ReplicaCounts {
	usual := s.ReplicasWanted()
	if d == nil || d.Copies == 0 {
		return ReplicaCounts{Required: usual, Wanted: usual}
	}
	hosts := 0
	for _, n := range s.Nodes {
		if n.HoldsShards() {
			hosts++
		}
	}
	wanted := max(min(int(d.Copies), hosts)-1, 0)
	return ReplicaCounts{Required: min(usual, wanted), Wanted: wanted}
}
