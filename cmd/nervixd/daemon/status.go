// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/peer"
	"github.com/nervix-go/nervix/host/registry"
)

// role is the part that this node has in the log.
func (n *Node) role() string {
	self := n.dir.Identity().Node
	switch node, member := n.raft.State().Nodes[self]; {
	case n.raft.LeaderID() == self:
		return "leader"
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
	if n.link != nil {
		for _, l := range n.link.Links() {
			out.Links = append(out.Links, describe.LinkStatus{Node: l.Node.String(), State: string(l.State), Reason: l.Reason})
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
