// SPDX-License-Identifier: Apache-2.0

// Package seeds decides how a node with an empty data directory enters a cluster.
//
// The node polls a fixed list of link addresses, its seeds. [Discovery] turns their replies into a
// decision to wait, join or found a cluster. On a member, [Replaces] decides whether the new node
// takes the place of an earlier one, and [Conflict] whether the seeds have formed separate clusters.
// The package does no I/O and reads no clock.
package seeds

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// QuietPeriod is how long all seeds must stay empty before a cluster is founded. A surviving member
// that is not a seed needs this time to notice that its connections are dead, and to dial again.
const QuietPeriod = 5 * time.Second

// Status is what a node reports about itself.
type Status struct {
	// Link is the advertised address of the node.
	Link string `json:"link,omitempty"`

	// Member is set if the node belongs to a cluster, and Cluster is then the ID of that cluster.
	Member  bool   `json:"member,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	// Unavailable is why a member cannot admit nodes now, or empty if it can.
	Unavailable string `json:"unavailable,omitempty"`

	// Process is a random identifier of an empty node, which changes at each start.
	Process string `json:"process,omitempty"`
	// Seeds are those of an empty node.
	Seeds []string `json:"seeds,omitempty"`
	// DialedBy is the address of a node that recently expected a member at Link, or empty.
	DialedBy string `json:"dialed_by,omitempty"`
	// Survivors are the addresses of the members, other than seeds, that an empty node has seen.
	// Each stays until it reports that it is empty too. Silence is not enough: a member is silent
	// while it is being reformed, and stops dialing an address once it has dropped the member there.
	Survivors []string `json:"survivors,omitempty"`
}

// Reply is the result of polling one address. Status is valid only if Err is nil.
type Reply struct {
	Address string
	Status
	Err error
}

// Action is what an empty node does next.
type Action int

// The actions.
const (
	Wait  Action = iota // poll again
	Join                // ask one of Decision.Members for an invite
	Found               // create a new cluster
)

// Decision is the outcome of one poll.
type Decision struct {
	Action Action
	// Members are the addresses that can admit the node, for Join.
	Members []string
	// Reason explains a Wait.
	Reason string
}

// Discovery is the state of one empty node.
//
// Only the first seed founds a cluster, and only when the same processes have reported in
// consecutive polls that they are empty. A member never becomes empty without a restart, so all
// seeds were empty at the same instant. One poll would not show this: a seed could reply, and then
// join through another seed that loses its disk before it replies.
type Discovery struct {
	// Self is the status of this node, which Step updates. It needs at least one seed.
	Self Status
	// Worker is set if this node never votes, and therefore cannot found a cluster.
	Worker bool
	// Quiet replaces QuietPeriod if it is longer.
	Quiet time.Duration

	emptyProcesses []string      // of all seeds, if the last poll allowed founding
	emptySince     time.Duration // when they were first seen
}

// Targets returns the addresses to poll. They begin with the seeds. Known members follow, because they
// may be the only way back into the cluster.
func (s Status) Targets() []string {
	var targets []string
	for _, address := range slices.Concat(s.Seeds, s.Survivors, []string{s.DialedBy}) {
		if address != "" && !slices.Contains(targets, address) {
			targets = append(targets, address)
		}
	}
	return targets
}

// Step decides on the replies of one poll, which are in the order of [Status.Targets].
// now is monotonic time since any fixed instant.
func (d *Discovery) Step(now time.Duration, replies []Reply) Decision {
	previous := d.emptyProcesses
	d.emptyProcesses = nil

	var members, obstacles, processes []string
	clusters := map[string]bool{}
	for _, r := range replies {
		d.updateSurvivors(r)
		if r.Err == nil && r.Member && r.Unavailable == "" {
			members = append(members, r.Address)
			clusters[r.Cluster] = true
		}
		if why := d.obstacle(r); why != "" {
			obstacles = append(obstacles, r.Address+": "+why)
		}
		processes = append(processes, r.Process)
	}
	switch {
	case len(clusters) > 1:
		return Decision{Reason: strings.Join(members, ", ") + " belong to different clusters; " + conflictAdvice}
	case len(members) > 0:
		return Decision{Action: Join, Members: members}
	case len(obstacles) > 0:
		return Decision{Reason: strings.Join(obstacles, "; ")}
	case processes[0] != d.Self.Process:
		return Decision{Reason: "all seeds are empty; " + d.Self.Seeds[0] + " will found the cluster"}
	case d.Worker:
		return Decision{Reason: "the first of --seeds has --role worker and cannot found a cluster; list the voters"}
	}

	d.emptyProcesses = processes
	if !slices.Equal(previous, processes) {
		d.emptySince = now
	}
	if now-d.emptySince < max(d.Quiet, QuietPeriod) {
		return Decision{Reason: "all seeds are empty; checking that no earlier cluster is still running"}
	}
	return Decision{Action: Found}
}

// updateSurvivors records a reply in Self.Survivors. It replaces the slice, which callers may share.
func (d *Discovery) updateSurvivors(r Reply) {
	address := strings.ToLower(r.Link) // unlike r.Address, this outlasts a change of the IP address
	known := slices.Index(d.Self.Survivors, address)
	switch {
	case r.Err != nil, slices.Contains(d.Self.Seeds, address):
	case r.Member && known < 0:
		d.Self.Survivors = append(slices.Clone(d.Self.Survivors), address)
	case !r.Member && r.DialedBy == "" && known >= 0:
		d.Self.Survivors = slices.Delete(slices.Clone(d.Self.Survivors), known, known+1)
	}
}

// obstacle returns why a reply rules out founding a cluster, or "".
func (d *Discovery) obstacle(r Reply) string {
	switch {
	case r.Err != nil:
		return r.Err.Error()
	case r.Member:
		return "it is a member that cannot admit nodes: " + r.Unavailable
	case !strings.EqualFold(r.Link, r.Address):
		// A name such as localhost leads each node to itself, so each would be the first seed.
		return fmt.Sprintf("it advertises %s; use the same address in --seeds and --link-advertise", r.Link)
	case !slices.EqualFunc(r.Seeds, d.Self.Seeds, strings.EqualFold):
		return fmt.Sprintf("it has --seeds %s; give all nodes the same list", strings.Join(r.Seeds, ","))
	case len(r.Survivors) > 0:
		return "it has seen a cluster at " + r.Survivors[0] + "; restart it if that cluster is gone for good"
	case r.DialedBy != "":
		return "it is empty, but a running cluster expects a member there"
	}
	return ""
}
