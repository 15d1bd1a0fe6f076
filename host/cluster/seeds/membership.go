// SPDX-License-Identifier: Apache-2.0

package seeds

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Replaces returns the member that must be dropped before an empty node joins at the address link,
// or 0 if there is none. up reports whether a member is running.
//
// It returns an error if no running member has all state that the former member had. The missing
// disk may only be unmounted, and dropping its node would make it useless. A copy on a node that is
// down does not count, because that node may also return empty.
func Replaces(s *registry.State, link string, up func(ident.Node) bool) (ident.Node, error) {
	former := memberAt(s, link)
	if former == 0 {
		return 0, nil
	}
	survives := func(n ident.Node) bool { return n != former && !s.Dropped(n) && up(n) }
	for shard := range s.Shards() {
		holders := shard.Holders()
		if shard.HasRun() && slices.Contains(holders, former) && !slices.ContainsFunc(holders, survives) {
			return 0, fmt.Errorf("%[1]s had this address, and no running node has all its state of domain %[2]s; "+
				"restore its data directory, start a replica, or discard that state with DROP NODE %[1]s",
				former, shard.ID.Domain)
		}
	}
	return former, nil
}

// memberAt returns the lowest member with a link address, or 0.
func memberAt(s *registry.State, link string) ident.Node {
	for _, id := range s.NodeIDs() {
		if strings.EqualFold(s.Nodes[id].Link, link) {
			return id
		}
	}
	return 0
}

// MissingVoters returns how many more voters a new cluster needs before it is ready. It needs one
// for each seed that is not a worker, rounded down to an odd number of at most maxVoters. A cluster
// that has dropped a node is not new, and needs none: a seed may be gone for good.
func MissingVoters(s *registry.State, seeds []string, maxVoters int) int {
	if len(s.Nodes) < int(s.LastNode) {
		return 0
	}
	wanted := 0
	for _, seed := range seeds {
		if !s.Nodes[memberAt(s, seed)].Worker {
			wanted++
		}
	}
	wanted = min(wanted, maxVoters)
	if wanted%2 == 0 {
		wanted--
	}
	for _, n := range s.Nodes {
		if n.Role == registry.Voter {
			wanted--
		}
	}
	return max(wanted, 0)
}
