// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// maxHeartbeatInterval limits the time between two heartbeats of sendHeartbeats, which is otherwise half
// the election timeout: 100 ms by default.
const maxHeartbeatInterval = 400 * time.Millisecond

// sendHeartbeats sends heartbeats to the non-voting members whenever this node leads. It returns when
// the log closes.
//
// Dragonboat omits these members from its heartbeats while any read is pending, and in a large cluster
// some lease renewal nearly always is. Without heartbeats, a member that lost a message or restarted
// would learn neither the leader nor the commit index, and its lease would expire.
func (t *transport) sendHeartbeats() {
	l := t.log
	connections := map[ident.Node]*connection{}
	osclock.Every(l.ctx, min(l.electionTimeout/2, maxHeartbeatInterval), func() {
		leader, term, _ := l.Leadership()
		nodes := l.State().Nodes
		wanted := func(id ident.Node) bool {
			node, member := nodes[id]
			return leader == l.self && id != l.self && member && node.Role != registry.Voter
		}
		for id, c := range connections {
			if !wanted(id) {
				c.Close()
				delete(connections, id)
			}
		}
		for id := range nodes {
			if !wanted(id) {
				continue
			}
			if connections[id] == nil {
				connections[id] = t.connect(l.ctx, id)
			}
			connections[id].votes.offer(t.batchOf(raftpb.Message{
				Type: raftpb.Heartbeat, To: uint64(id), Term: term, Commit: t.progress.commitFor(id, term),
			}))
		}
	})
	for _, c := range connections {
		c.Close()
	}
}

// batchOf returns a batch with one message from this node.
func (t *transport) batchOf(m raftpb.Message) *raftpb.MessageBatch {
	m.ShardID = shardID
	m.From = uint64(t.log.self)
	return &raftpb.MessageBatch{
		Requests: []raftpb.Message{m}, DeploymentId: t.deployment, BinVer: raftio.TransportBinVersion,
		SourceAddress: address(t.log.self),
	}
}

// progress reconstructs the leader's commit and match indexes from its messages, because Dragonboat
// does not expose them. It is safe for concurrent use.
//
// All values belong to one term. A match index of an earlier term may cover entries that were replaced
// since, which a member must never be told to commit.
type progress struct {
	mu     sync.Mutex
	term   uint64
	commit uint64
	// match is the last index that each member has confirmed.
	match map[ident.Node]uint64
	// announced is the highest commit index in Dragonboat's heartbeats to each member.
	announced map[ident.Node]uint64
}

// sent records an outgoing message. It reports whether that is a heartbeat with a higher commit index
// than the earlier ones to its receiver.
func (p *progress) sent(m *raftpb.Message) (newCommit bool) {
	if m.Type != raftpb.Replicate && m.Type != raftpb.Heartbeat {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.Term < p.term {
		return false
	}
	if m.Term > p.term || p.match == nil {
		p.term, p.commit = m.Term, 0
		p.match = map[ident.Node]uint64{}
		p.announced = map[ident.Node]uint64{}
	}
	p.commit = max(p.commit, m.Commit)
	to := ident.Node(m.To)
	if m.Type != raftpb.Heartbeat || m.Commit <= p.announced[to] {
		return false
	}
	p.announced[to] = m.Commit
	return true
}

// received records incoming messages.
func (p *progress) received(messages []raftpb.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range messages {
		m := &messages[i]
		if m.Type == raftpb.ReplicateResp && !m.Reject && m.Term == p.term && p.match != nil {
			from := ident.Node(m.From)
			p.match[from] = max(p.match[from], m.LogIndex)
		}
	}
}

// commitFor returns the commit index for a heartbeat of the given term to a member, or 0 if it is unknown.
func (p *progress) commitFor(n ident.Node, term uint64) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if term != p.term {
		return 0
	}
	return min(p.commit, p.match[n])
}
