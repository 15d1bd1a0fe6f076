// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// FirstOwner returns the node for a new domain, or 0 if none is available.
func (p *Plan) FirstOwner() ident.Node {
	return cmp.Or(p.ranked(p.Available, func(n ident.Node) []int {
		l, limit := p.loads[n], p.usage.Capacity[n]
		return []int{cost(!p.healthy(n)), cost(limit > 0 && l.instances >= limit), p.voterCost(n), l.shards}
	})...)
}

// Candidates returns the nodes that can take a shard from its owner, best first.
//
// A node with a disk fault or without capacity is the last resort. Among the others, a failover or a
// shutdown prefers a node that has the state, because neither has time to copy it. Any other move
// copies while the shard runs, so it prefers the preferred owner and then the least loaded worker.
//
// Without workers, shards of one domain that fail together stay together. With workers, a single node
// rarely has the state of all of them.
func (p *Plan) Candidates(sh registry.Shard) []ident.Node {
	failover, evacuating := p.NeedsFailover(sh), p.evacuating(sh)
	eligible := func(n ident.Node) bool { return n != sh.Owner() && p.Available(n) && (!evacuating || p.healthy(n)) }
	refuge := p.refuges[origin{sh.ID.Domain, sh.Owner()}]
	together := failover && len(p.workers) == 0
	urgent := failover || p.state.Nodes[sh.Owner()].Terminating
	return p.ranked(eligible, func(n ident.Node) []int {
		l, copying := p.loads[n], copyCost(sh, n)
		return []int{
			cost(!p.healthy(n)), cost(!p.reachesOwners(n, sh.Domain)), cost(!p.hasCapacity(n, sh)),
			cost(together && n != refuge), cost(urgent) * copying, cost(n != sh.PreferredOwner()), p.voterCost(n),
			cost(sh.Running()) * l.running, cost(!sh.Running()) * l.shards, copying, l.instances, l.shards,
		}
	})
}

// copyCost ranks a node by how much of a shard's state it would have to fetch.
func copyCost(sh registry.Shard, n ident.Node) int {
	switch r := sh.Replica(n); {
	case !sh.HasRun(), r.Complete:
		return 0
	case slices.Contains(sh.Sources, n):
		return 1
	case r.Node != 0:
		return 2
	}
	return 3
}

// Missing holds the results of preflight checks: for each node that answered, what a shard needs
// and the node lacks, such as `connector file` or `file /data/in.ndjson`.
type Missing map[ident.Node][]string

// Fits reports whether a node answered and lacks nothing, or only what the owner lacks too.
func (m Missing) Fits(n, owner ident.Node) bool {
	missing, answered := m[n]
	return answered && !slices.ContainsFunc(missing, func(what string) bool { return !slices.Contains(m[owner], what) })
}

// Target returns the best candidate that fits. Any candidate fits a stopped domain, because START
// checks again. If there is none, why gives the reason for each node.
func (p *Plan) Target(sh registry.Shard, missing Missing) (target ident.Node, why string) {
	for _, n := range p.Candidates(sh) {
		if !sh.Running() || missing.Fits(n, sh.Owner()) {
			return n, ""
		}
	}
	var reasons []string
	for _, n := range p.hosts {
		if n != sh.Owner() {
			reasons = append(reasons, n.String()+" "+p.whyNot(n, missing[n]))
		}
	}
	return 0, cmp.Or(strings.Join(reasons, "; "), "there is no other voter or worker")
}

// TargetWith returns the best candidate that fits and lacks none of wanted, or 0. If the owner lacks those,
// each such move leaves the shard with less missing, so it cannot move in circles.
func (p *Plan) TargetWith(sh registry.Shard, missing Missing, wanted []string) ident.Node {
	isWanted := func(what string) bool { return slices.Contains(wanted, what) }
	for _, n := range p.Candidates(sh) {
		if missing.Fits(n, sh.Owner()) && !slices.ContainsFunc(missing[n], isWanted) {
			return n
		}
	}
	return 0
}

// maxMissingShown limits the missing items that a message lists for one node.
const maxMissingShown = 3

func (p *Plan) whyNot(n ident.Node, missing []string) string {
	switch node := p.state.Nodes[n]; {
	case p.Status(n) != Up:
		return "is unavailable"
	case node.Terminating:
		return "is shutting down"
	case node.Cordoned:
		return "is cordoned"
	case len(missing) > maxMissingShown:
		return fmt.Sprintf("lacks %s and %d more", strings.Join(missing[:maxMissingShown], ", "), len(missing)-maxMissingShown)
	case len(missing) > 0:
		return "lacks " + strings.Join(missing, ", ")
	case p.nodes[n].Disk != DiskOK:
		return "has a " + p.nodes[n].Disk.String() + " disk"
	}
	return "did not report which connectors and files it has"
}

// OfShard returns what a node lacks for the operators of one shard, in ascending order.
func (m Needs) OfShard(n ident.Node, sh registry.Shard) (missing []string) {
	for k, list := range m[n] {
		if sh.Holds(k) {
			missing = append(missing, list...)
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}
