// SPDX-License-Identifier: Apache-2.0

// Package schedule decides where domains and their copies live, and when a node counts as lost. It is pure: host/cluster/lease feeds its Witness,
// and host/cluster/owners commits what a Plan answers.
package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Plan answers for one state and one set of standings. It counts its own answers as load, so that many domains spread.
type Plan struct {
	// Full are the nodes without room for copies; set it before the first question.
	Full []ident.Node

	state     *registry.State
	voters    []ident.Node
	standings map[ident.Node]Standing
	owned     map[ident.Node]int
	// copies counts for each owner apart, so that the domains of a lost one go to all others.
	copies map[pair]int
}

type pair struct{ owner, replica ident.Node }

// New asks for the standing of each member once.
func New(s *registry.State, standing func(ident.Node) Standing) *Plan {
	p := &Plan{state: s, standings: map[ident.Node]Standing{}, owned: map[ident.Node]int{}, copies: map[pair]int{}}
	for _, n := range s.NodeIDs() {
		p.standings[n] = standing(n)
		if s.Nodes[n].Role == registry.Voter {
			p.voters = append(p.voters, n)
		}
	}
	for _, d := range s.Domains {
		p.owned[cmp.Or(d.Ownership.Successor, d.Owner())]++
		for _, r := range d.Ownership.Replicas {
			p.copies[pair{d.Owner(), r.Node}]++
		}
	}
	return p
}

// Standing is that of any node.
func (p *Plan) Standing(n ident.Node) Standing {
	if s, member := p.standings[n]; member {
		return s
	}
	return Gone
}

// Lost says that the work of a node is to be given to others.
func (p *Plan) Lost(n ident.Node) bool { return p.Standing(n) >= Lost }

// Takes says that a node can be given a domain.
func (p *Plan) Takes(n ident.Node) bool { return p.Standing(n) == Up && p.state.Schedulable(n) }

// FirstOwner is the place of a domain that is being created; 0 when no node takes any.
func (p *Plan) FirstOwner() (best ident.Node) {
	for _, n := range p.voters {
		if p.Takes(n) && (best == 0 || p.owned[n] < p.owned[best]) {
			best = n
		}
	}
	return best
}

// Candidates lists the nodes that can follow the owner, the best first: by how much of the state they have, then by how few domains.
func (p *Plan) Candidates(d *registry.Domain) []ident.Node {
	distance := func(n ident.Node) int {
		switch r := d.Ownership.Replica(n); {
		case d.Generation == 0, r.Complete:
			return 0
		case slices.Contains(d.Ownership.Sources, n):
			return 1
		case r.Node != 0:
			return 2
		}
		return 3
	}
	list := slices.DeleteFunc(slices.Clone(p.voters), func(n ident.Node) bool { return n == d.Owner() || !p.Takes(n) })
	slices.SortStableFunc(list, func(a, b ident.Node) int { return cmp.Or(distance(a)-distance(b), p.owned[a]-p.owned[b]) })
	return list
}

// Lacks has, for each node that was asked, what a domain needs and the node has not: `connector file`, `file /data/in.ndjson`.
type Lacks map[ident.Node][]string

// Fits says that a node was asked and lacks nothing, or only what the owner is known to lack too.
func (l Lacks) Fits(n, owner ident.Node) bool {
	missing, asked := l[n]
	return asked && !slices.ContainsFunc(missing, func(what string) bool { return !slices.Contains(l[owner], what) })
}

// Heir is the best candidate that fits; any fits a stopped domain, whose START looks again. Without one, why says what is wrong with each voter.
func (p *Plan) Heir(d *registry.Domain, lacks Lacks) (heir ident.Node, why string) {
	for _, n := range p.Candidates(d) {
		if d.Status != registry.Running || lacks.Fits(n, d.Owner()) {
			return n, ""
		}
	}
	var reasons []string
	for _, n := range p.voters {
		if n != d.Owner() {
			reasons = append(reasons, n.String()+" "+p.objection(n, lacks[n]))
		}
	}
	return 0, cmp.Or(strings.Join(reasons, "; "), "there is no other voter")
}

// lacksShown bounds what is told of one node.
const lacksShown = 3

func (p *Plan) objection(n ident.Node, missing []string) string {
	switch node := p.state.Nodes[n]; {
	case p.Standing(n) != Up:
		return "is unavailable"
	case node.Terminating:
		return "is shutting down"
	case node.Cordoned:
		return "is cordoned"
	case len(missing) > lacksShown:
		return fmt.Sprintf("lacks %s and %d more", strings.Join(missing[:lacksShown], ", "), len(missing)-lacksShown)
	case len(missing) > 0:
		return "lacks " + strings.Join(missing, ", ")
	}
	return "did not tell which connectors and files it has"
}

// Review is what the leader does about a domain unasked; nil for nothing. An owner that is not lost stays (H-002), so lacks is needed only for
// one that is.
func (p *Plan) Review(d *registry.Domain, lacks Lacks) *registry.Reassign {
	o, r := d.Ownership, unchanged(d)
	switch {
	case p.Lost(r.Owner):
		r.Successor = 0
		if heir, why := p.replacement(d, lacks); heir == 0 {
			r.Waiting = "its owner " + r.Owner.String() + " is lost; " + why
		} else {
			r.Owner, r.Replicas = heir, p.replicas(d, heir, 0)
		}
	case p.Standing(r.Owner) == Up:
		if p.Lost(r.Successor) || !p.state.Schedulable(r.Successor) {
			r.Successor = 0
		}
		r.Replicas = p.replicas(d, r.Owner, r.Successor)
	default:
		return nil
	}
	if holders := d.Holders(); r.Waiting == "" && d.Generation > 0 && !slices.ContainsFunc(holders, func(n ident.Node) bool { return !p.Lost(n) }) {
		r.Waiting = p.awaits(holders)
	}
	if r.Owner == d.Owner() && r.Successor == o.Successor && r.Waiting == o.Waiting && slices.Equal(r.Replicas, o.ReplicaNodes()) {
		return nil
	}
	return r
}

// replacement is Heir, unless going on would lose state that may still come back.
func (p *Plan) replacement(d *registry.Domain, lacks Lacks) (heir ident.Node, why string) {
	var awaited []string
	for _, n := range d.Holders() {
		if p.Standing(n) == Up || d.Generation == 0 {
			return p.Heir(d, lacks)
		}
		if p.Standing(n) != Gone {
			awaited = append(awaited, n.String())
		}
	}
	if len(awaited) == 0 {
		return p.Heir(d, lacks)
	}
	return 0, fmt.Sprintf("all of its state is only on %s; after %v the other copies are put together", strings.Join(awaited, ", "), Patience)
}

// awaits tells what a recovery waits for whose complete copies are all lost; empty when they are dropped.
func (p *Plan) awaits(holders []ident.Node) string {
	for _, n := range holders {
		if _, member := p.state.Nodes[n]; member {
			return fmt.Sprintf("all of its state is only on %s; if the other copies do not add up to it, start %[1]s or give it up by DROP NODE %[1]s", n)
		}
	}
	return ""
}

// Move begins a planned move to a candidate. A domain that never ran is there at once.
func (p *Plan) Move(d *registry.Domain, to ident.Node) *registry.Reassign {
	r := unchanged(d)
	if d.Generation == 0 {
		r.Owner = to
	} else {
		r.Successor = to
	}
	r.Replicas = p.replicas(d, r.Owner, r.Successor)
	return r
}

func unchanged(d *registry.Domain) *registry.Reassign {
	o := d.Ownership
	return &registry.Reassign{Domain: d.Name, Base: o.Changed, Generation: d.Generation, Owner: d.Owner(), Replicas: o.ReplicaNodes(), Successor: o.Successor}
}
