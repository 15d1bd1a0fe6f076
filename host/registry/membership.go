// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"
	"maps"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// maxInvites bounds the invites that are kept: those that have not expired, and those by which the members came.
const maxInvites = 1024

// MaxMembers limits the size of a cluster, because every pair of members exchanges probes.
const MaxMembers = 64

// WorkersVersion is the cluster version that introduced workers, Keepers and MaxMembers.
const WorkersVersion ClusterVersion = 2

// Invite is the right of one node to join. The state knows it by the hash of its secret.
type Invite struct {
	Expires vtime.UTC
	// Node has used it; 0 while nobody has. Claim is the hash of a secret of that node, by which it may ask again after a crash.
	Node  ident.Node
	Claim Digest
}

// InviteNode stores an invite.
type InviteNode struct {
	Hash    Digest
	Expires vtime.UTC
}

// AdmitNode redeems an invite: the next node number becomes a member that is Joining. Until that node
// starts, a repetition with the same Claim only updates Link and Worker.
type AdmitNode struct {
	Invite, Claim Digest
	Link          string
	Worker        bool
}

// PromoteNode records that Raft has made a learner a voter. Only `nervixd reform` promotes a worker.
type PromoteNode struct{ Node ident.Node }

// DropNode ends a membership, unless the node has started again since Incarnation. Its shards
// then fail over.
type DropNode struct {
	Node        ident.Node
	Incarnation ident.Incarnation
}

// Dropped reports whether a node was a member and will never be one again.
func (s *State) Dropped(n ident.Node) bool {
	_, member := s.Nodes[n]
	return !member && n <= s.LastNode
}

func (b *InviteNode) apply(s *State, _ *Command) (*State, Result) {
	if _, known := s.Invites[b.Hash]; known {
		return s, unchanged()
	}
	next := *s
	next.Invites = map[Digest]Invite{b.Hash: {Expires: b.Expires}}
	for hash, i := range s.Invites {
		if _, member := s.Nodes[i.Node]; member || s.Now.NS() < i.Expires.NS() {
			next.Invites[hash] = i
		}
	}
	if len(next.Invites) > maxInvites {
		return s, refused(fault.ControlStateFull, fmt.Sprintf("there are %d invites; use one, or wait until some expire", maxInvites))
	}
	return &next, applied()
}

func (b *AdmitNode) apply(s *State, _ *Command) (*State, Result) {
	i, known := s.Invites[b.Invite]
	switch {
	case !known:
		return s, refused(fault.ClusterInvite, "the invite is forged: this cluster has not issued it")
	case i.Node != 0 && (i.Claim != b.Claim || s.Nodes[i.Node].Role != Joining):
		return s, refused(fault.ClusterInvite, "the invite is used: node "+i.Node.String()+" joined with it")
	case i.Node == 0 && s.Now.NS() >= i.Expires.NS():
		return s, refused(fault.ClusterInvite, "the invite has expired")
	case i.Node == 0 && s.Version >= WorkersVersion && len(s.Nodes) >= MaxMembers:
		return s, refused(fault.ControlStateFull, fmt.Sprintf("the cluster has %d members, which is the limit; "+
			"remove one with DROP NODE, then join again with the same invite", MaxMembers))
	case i.Node == 0:
		i.Node, i.Claim = s.highestNode()+1, b.Claim
	}
	n := s.Nodes[i.Node]
	n.ID, n.Logical, n.Link, n.Role = i.Node, i.Node.String()+".node", b.Link, Joining
	n.Worker = b.Worker
	next := s.withMember(n)
	next.LastNode = next.highestNode()
	next.Invites = maps.Clone(s.Invites)
	next.Invites[b.Invite] = i
	return next, applied()
}

func (s *State) highestNode() ident.Node {
	highest := s.LastNode
	for id := range s.Nodes {
		highest = max(highest, id)
	}
	return highest
}

func (b *PromoteNode) apply(s *State, _ *Command) (*State, Result) {
	n := s.Nodes[b.Node]
	if n.Role != Learner {
		return s, unchanged()
	}
	n.Role = Voter
	n.Worker = false
	return s.withMember(n), applied()
}

func (b *DropNode) apply(s *State, _ *Command) (*State, Result) {
	switch n, member := s.Nodes[b.Node]; {
	case !member:
		return s, refused(fault.ClusterNodeUnknown, "there is no node "+b.Node.String())
	case n.Incarnation != b.Incarnation, len(s.Nodes) == 1:
		return s, refused(fault.ClusterNodeAlive, "node "+b.Node.String()+" runs")
	}
	next := *s
	next.LastNode = s.highestNode()
	next.Nodes = maps.Clone(s.Nodes)
	delete(next.Nodes, b.Node)
	return next.failUploads(b.Node).forgetPreferred(b.Node), applied()
}

func (s *State) withMember(n Node) *State {
	next := *s
	next.Nodes = maps.Clone(s.Nodes)
	next.Nodes[n.ID] = n
	return &next
}
