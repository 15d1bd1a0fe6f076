// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"cmp"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
)

// role is the part that this node has in the log.
func (n *Node) role() string {
	self := n.dir.Identity().Node
	switch node, member := n.raft.State().Nodes[self]; {
	case n.raft.LeaderID() == self:
		return "leader"
	case node.Worker:
		return "worker"
	case !member || node.Role != registry.Voter:
		return "learner"
	}
	return "follower"
}

// describeMembers fills in what SHOW CLUSTER STATUS tells of nodes, as this one sees them. It asks nobody, so it answers without a quorum.
func (n *Node) describeMembers(s *registry.State, out *describe.ClusterStatus) {
	if leader := n.raft.LeaderID(); leader != 0 {
		out.Leader = leader.String()
	}
	out.Raft = describe.RaftStatus{Role: n.role(), Term: n.raft.Term(), Index: uint64(s.Revision), Applied: uint64(s.Revision)}
	for _, id := range s.NodeIDs() {
		one := n.nodeStatus(s.Nodes[id])
		out.Nodes = append(out.Nodes, one)
		if one.Voter {
			out.Voters = append(out.Voters, one.Node)
		}
		if one.Cordoned {
			out.Cordoned = append(out.Cordoned, one.Node)
		}
		if one.State == describe.NodeUnavailable {
			out.Unavailable = append(out.Unavailable, one.Node)
		}
	}
	describePlacement(s, out)
	if n.link != nil {
		if warning := n.member.LatencyWarning(); warning != "" {
			out.Warnings = append(out.Warnings, warning)
		}
		if conflict := n.member.SeedConflict(); conflict != nil {
			out.Warnings = append(out.Warnings, conflict.Error())
		}
		for _, l := range n.link.Links() {
			out.Links = append(out.Links, describe.LinkStatus{
				Node: l.Node.String(), State: string(l.State), Reason: l.Reason, RoundTrip: l.RoundTrip,
			})
		}
	}
}

func (n *Node) nodeStatus(of registry.Node) describe.NodeStatus {
	var h peer.Health
	if of.ID == n.dir.Identity().Node {
		h = peer.Health{Up: true, Incarnation: of.Incarnation}
	} else if n.liveness != nil {
		h = n.liveness.Health(of.ID)
	}
	out := describe.NodeStatus{
		Node: of.ID.String(), Voter: of.Role == registry.Voter, State: describe.NodeUnavailable, Incarnation: of.Incarnation, Link: of.Link, Session: of.Session,
		Cordoned: of.Cordoned, Terminating: of.Terminating, Probed: h.Incarnation != 0, ProbeAge: h.ProbeAge, ClockOffset: h.ClockOffset,
		Version: uint32(registry.CurrentVersion), FailureTimeout: cmp.Or(of.FailureTimeout, registry.DefaultFailureTimeout),
		Worker: of.Worker,
	}
	if n.lease != nil {
		out.Version, out.Disk = uint32(n.lease.Version(of.ID)), n.lease.Condition(of.ID).Disk.String()
	}
	switch {
	case of.Role == registry.Joining:
		out.State = describe.NodeJoining
	case h.Up:
		out.State = describe.NodeUp
	}
	return out
}

// nodeReadings count the nodes in each state.
func (n *Node) nodeReadings() (out []observe.Reading) {
	counts := map[string]float64{}
	for _, node := range n.raft.State().Nodes {
		counts[n.nodeStatus(node).State]++
	}
	for _, state := range []string{describe.NodeUp, describe.NodeUnavailable, describe.NodeJoining} {
		out = append(out, observe.Reading{Metric: observe.ClusterNodes, Value: counts[state], Labels: []string{state}})
	}
	return out
}

// describePlacement fills in the shards and the cluster-wide settings.
func describePlacement(s *registry.State, out *describe.ClusterStatus) {
	out.Version, out.FailureTimeout, out.Failback = uint32(registry.CurrentVersion), s.FailureTimeout(), s.Failback
	if !s.Upgraded() {
		out.Version = uint32(s.Version)
		out.Warnings = append(out.Warnings, "definitions cannot change until every node is upgraded and running")
	}
	for sh := range s.Shards() {
		status := describe.ShardStatus{
			ID: sh.ID, Owner: sh.Owner().String(), PreferredOwner: sh.PreferredOwner().String(), Epoch: sh.OwnerEpoch,
			Attempt: sh.Domain.Attempt, Waiting: sh.Waiting, Reason: sh.Reason,
		}
		for _, r := range sh.Replicas {
			status.Replicas = append(status.Replicas, r.Node.String())
		}
		out.Shards = append(out.Shards, status)
	}
}
