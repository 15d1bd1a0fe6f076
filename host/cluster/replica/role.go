// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// part is what a node has to do with its copy of a domain.
type part uint8

const (
	undecided part = iota // the node has not caught up with what it knew before its start
	owning
	following // it is a replica
	spare     // not assigned, but those who are may still lack something
	surplus   // not assigned, and not needed
	gone      // the domain was dropped
)

// role is all that the work on a copy depends on. That work ends when it changes.
type role struct {
	part   part
	owner  ident.Node
	tenure ident.Revision
	since  ident.Revision // of a replica
}

// tenureOf numbers the tenures of a name: never 0, and greater in a domain that was created anew.
func tenureOf(d *registry.Domain) ident.Revision { return max(d.Ownership.OwnerEpoch, d.Created) }

func roleOf(s *registry.State, domain ident.Domain, node ident.Node) role {
	d := s.Domains[domain]
	if d == nil {
		return role{part: gone}
	}
	r := role{part: surplus, owner: d.Owner(), tenure: tenureOf(d)}
	if r.owner == node {
		r.part = owning
		return r
	}
	if d.Ownership.Recovering || len(d.Ownership.Replicas) < s.ReplicasWanted() {
		r.part = spare
	}
	for _, replica := range d.Ownership.Replicas {
		if replica.Node == node {
			r.part, r.since = following, replica.Since
			return r
		}
		if !replica.Complete {
			r.part = spare
		}
	}
	return r
}
