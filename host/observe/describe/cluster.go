// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// ClusterStatus is the result of SHOW CLUSTER STATUS. The caller sorts every list.
type ClusterStatus struct {
	// Leader is the node name of the Raft leader, empty when none is known.
	Leader string
	Raft   RaftStatus
	Voters []string
	// Cordoned and Unavailable are node names.
	Cordoned    []string
	Unavailable []string
	Nodes       []NodeStatus
	Links       []LinkStatus
	Domains     []DomainStatus
	Scheduled   []Scheduled
	Recoveries  []Recovery
	Shards      []ShardStatus
	// Version is the cluster version that every member supports.
	Version        uint32
	FailureTimeout time.Duration
	// Failback is negative if automatic failback is off.
	Failback time.Duration
	Warnings []string
}

// ShardStatus is the ownership of one shard.
type ShardStatus struct {
	ID                    ident.ShardID
	Owner, PreferredOwner string
	Replicas              []string
	Epoch                 ident.Revision
	// Attempt counts the restarts of all shards of the domain.
	Attempt uint64
	// Waiting explains why the shard is stalled, and Reason why it last moved. Both may be empty.
	Waiting, Reason string
}

func shardRows(shards []ShardStatus) (out rows) {
	for _, s := range shards {
		out = append(out, record{
			{"domain", string(s.ID.Domain)}, {"shard", uint64(s.ID.Shard)}, {"owner", s.Owner},
			{"preferred_owner", s.PreferredOwner}, {"replicas", words(s.Replicas)}, {"epoch", uint64(s.Epoch)},
			{"attempt", s.Attempt}, {"waiting", optional(s.Waiting)}, {"reason", optional(s.Reason)},
		})
	}
	return out
}

// RaftStatus is the answering node's place in the Raft group.
type RaftStatus struct {
	// Role is leader, follower, learner or worker.
	Role    string
	Term    uint64
	Index   uint64
	Applied uint64
}

// LinkStatus is the link of the answering node to another; Reason says why it is not connected.
type LinkStatus struct {
	Node, State, Reason string
	RoundTrip           time.Duration // 0 if unknown
}

// The states of a node.
const (
	NodeUp          = "up"
	NodeUnavailable = "unavailable"
	NodeJoining     = "joining"
)

// NodeStatus is a member of the cluster as the answering node sees it.
type NodeStatus struct {
	Node, State, Link, Session string
	Incarnation                ident.Incarnation
	Voter, Worker              bool
	Cordoned, Terminating      bool
	// Probed is set if the node ever answered, so that ProbeAge, ClockOffset, Version and Disk are known.
	Probed                bool
	ProbeAge, ClockOffset time.Duration
	Version               uint32
	Disk                  string
	FailureTimeout        time.Duration
}

func nodeRows(nodes []NodeStatus) (out rows) {
	for _, n := range nodes {
		role := "learner"
		if n.Voter {
			role = "voter"
		} else if n.Worker {
			role = "worker"
		}
		var age, offset, version, disk any
		if n.Probed {
			age, offset = n.ProbeAge.Milliseconds(), n.ClockOffset.Milliseconds()
			version, disk = uint64(n.Version), optional(n.Disk)
		}
		out = append(out, record{
			{"node", n.Node}, {"role", role}, {"state", n.State}, {"incarnation", uint64(n.Incarnation)}, {"link", optional(n.Link)},
			{"session", optional(n.Session)}, {"cordoned", n.Cordoned}, {"terminating", n.Terminating}, {"probe_age_ms", age}, {"clock_offset_ms", offset},
			{"cluster_version", version}, {"disk", disk}, {"failure_timeout_ms", n.FailureTimeout.Milliseconds()},
		})
	}
	return out
}

// withOptional appends a field unless its text is empty.
func (r record) withOptional(words, text string) record {
	if text == "" {
		return r
	}
	return append(r, pair{words, text})
}

// Scheduled is the committed placement of one operator, relay, table or view.
type Scheduled struct {
	Ref ident.Ref
	At  Placement
	// Subtask is shown if it is one of several.
	Subtask ident.Subtask
	// Shard is nil if the domain has only one.
	Shard *ident.Shard
}

// Recovery is one outcome of state recovery after the loss of an owner. Resets are `component:cause` words.
type Recovery struct {
	Ref     ident.Ref
	Outcome string
	Resets  []string
}

// Cluster renders SHOW CLUSTER STATUS.
func Cluster(s ClusterStatus) Inspection {
	links := make(rows, 0, len(s.Links))
	for _, l := range s.Links {
		link := record{{"node", l.Node}, {"state", l.State}}.withOptional("reason", l.Reason)
		if l.RoundTrip > 0 {
			link = append(link, pair{"round_trip_ms", l.RoundTrip.Milliseconds()})
		}
		links = append(links, link)
	}
	domains := make(rows, 0, len(s.Domains))
	for _, d := range s.Domains {
		var period, skew string
		if d.Cadence != nil {
			period, skew = inUnits(d.Cadence.Period), inUnits(d.Cadence.Skew)
		}
		domains = append(domains, record{
			{"name", string(d.Name)}, {"status", d.Status}, {"pace", d.Pace}, {"period", optional(period)}, {"skew", optional(skew)},
			{"generation", uint64(d.Generation)},
		}.withOptional("waiting", d.Waiting))
	}
	scheduled := make(rows, 0, len(s.Scheduled))
	for _, n := range s.Scheduled {
		row := subject(n.Ref)
		if n.Subtask.Parallel() {
			row = append(row, pair{"subtask", uint64(n.Subtask.Index)})
		}
		row = append(row, pair{"owner", optional(n.At.Owner)}, pair{"replicas", replicas(n.At)})
		if n.Shard != nil {
			row = append(row, pair{"shard", uint64(*n.Shard)})
		}
		scheduled = append(scheduled, row)
	}
	recoveries := make(rows, 0, len(s.Recoveries))
	for _, r := range s.Recoveries {
		recoveries = append(recoveries, append(subject(r.Ref), pair{"outcome", r.Outcome}, pair{"resets", words(r.Resets)}))
	}
	var failback any
	if s.Failback >= 0 {
		failback = s.Failback.Milliseconds()
	}
	return Inspection{section{
		{"leader", optional(s.Leader)},
		{"raft state", record{{"role", optional(s.Raft.Role)}, {"term", s.Raft.Term}, {"index", s.Raft.Index}, {"applied", s.Raft.Applied}}},
		{"voters", words(s.Voters)},
		{"cordoned nodes", words(s.Cordoned)},
		{"unavailable members", words(s.Unavailable)},
		{"links", links},
		{"domains", domains},
		{"scheduled nodes", scheduled},
		{"state_recovery", recoveries},
		{"nodes", nodeRows(s.Nodes)},
		{"shards", shardRows(s.Shards)},
		{"cluster_version", uint64(s.Version)},
		{"failure_timeout_ms", s.FailureTimeout.Milliseconds()},
		{"rebalance_after_ms", failback},
		{"warnings", words(s.Warnings)},
	}}
}

// subject identifies an operator or relay. Its kind is one word, such as `wasm_processor`; a hash map
// is a `lookup`.
func subject(ref ident.Ref) record {
	kind := strings.ReplaceAll(kindWord(ref.Kind), " ", "_")
	if ref.Kind == ident.KindHashMap {
		kind = "lookup"
	}
	return record{{"domain", string(ref.Domain)}, {"kind", kind}, {"name", string(ref.Name)}}
}
