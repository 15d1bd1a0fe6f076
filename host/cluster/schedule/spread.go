// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"slices"

	"github.com/nervix-go/nervix/host/cluster/placement"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// spread distributes the subtasks of the groups that have all of them in one shard. Equal subtasks share
// a shard, and different ones get different nodes while there are enough. It reports whether it changed
// anything.
func (l *draft) spread(rules *placement.Rules, nodes []ident.Node, needs Needs) (changed bool) {
	usual := l.usualShards()
	detours := map[[2]int]int{} // shards by subtask and node, for groups that cannot run on the usual node
	for group := range rules.Groups() {
		group := l.existing(group)
		if len(group) == 0 || rules.Parallelism(group[0]) == 1 || len(l.entries[group[0]]) > 1 ||
			!l.plan.steady(l.d, l.shardOf(group[0], 0)) {
			continue
		}
		n, home := rules.Parallelism(group[0]), l.shardOf(group[0], 0)
		if len(usual) == 0 {
			usual = []int{home}
		}
		for len(usual) < n {
			usual = append(usual, l.add(l.leastUsed(nodes, usual)))
		}
		var chosen []int
		for subtask, shard := range usual[:n] {
			fits := func(n ident.Node) bool { return l.rejection(group, subtask, n, needs, true) == "" }
			if !fits(l.places[shard].owner) {
				shard = home
				others := slices.DeleteFunc(slices.Clone(nodes), func(n ident.Node) bool { return !fits(n) })
				if len(others) > 1 {
					node := l.leastUsed(others, append(slices.Clone(usual[subtask+1:n]), chosen...))
					if detours[[2]int{subtask, int(node)}] == 0 {
						detours[[2]int{subtask, int(node)}] = l.add(node)
					}
					shard = detours[[2]int{subtask, int(node)}]
				}
			}
			chosen, changed = append(chosen, shard), changed || shard != home
		}
		for _, k := range group {
			l.entries[k] = slices.Clone(chosen)
		}
	}
	return changed
}

// UsualShards returns the shard in which Arrange would put each subtask of a new member, for as many
// subtasks as the domain has spread so far.
func UsualShards(d *registry.Domain) (shards []ident.Shard) {
	for _, shard := range new(Plan).newDraft(d).usualShards() {
		shards = append(shards, ident.Shard(shard))
	}
	return shards
}

// usualShards returns, for each subtask number, the shard in which most members have that subtask.
func (l *draft) usualShards() (usual []int) {
	votes := map[[2]int]int{}
	for _, k := range l.keys {
		for subtask, shard := range l.entries[k] {
			if len(l.entries[k]) == 1 {
				break
			}
			if subtask == len(usual) {
				usual = append(usual, shard)
			}
			if votes[[2]int{subtask, shard}]++; votes[[2]int{subtask, shard}] > votes[[2]int{subtask, usual[subtask]}] {
				usual[subtask] = shard
			}
		}
	}
	return usual
}

// leastUsed returns the node that owns the fewest of the given shards, and then the least loaded one.
// It returns a voter only if nodes has no worker.
func (l *draft) leastUsed(nodes []ident.Node, shards []int) ident.Node {
	used := map[ident.Node]int{}
	for _, shard := range shards {
		used[l.places[shard].owner]++
	}
	return cheapest(l.plan.preferWorkers(nodes), func(n ident.Node) []int {
		return []int{used[n], l.plan.loads[n].running, l.plan.loads[n].shards}
	})
}

func cheapest(nodes []ident.Node, costs func(ident.Node) []int) ident.Node {
	return slices.MinFunc(nodes, func(a, b ident.Node) int { return slices.Compare(costs(a), costs(b)) })
}

// prefer places fresh groups by SUGGEST SEPARATION and PREFER COLOCATION. Parallel groups are placed by
// subtask instead. It reports whether it changed anything.
func (l *draft) prefer(rules *placement.Rules, fresh func(registry.Key) bool, nodes []ident.Node, needs Needs) (changed bool) {
	// The groups that must avoid others choose first, so that the rest can follow them.
	var avoiding, following [][]registry.Key
	pending := map[registry.Key]bool{}
	for group := range rules.Groups() {
		placed := func(k registry.Key) bool { return l.entries[k] == nil || !fresh(k) || l.shardOf(k, 0) != 0 }
		if rules.Parallelism(group[0]) > 1 || slices.ContainsFunc(group, placed) {
			continue
		}
		policies := map[ast.Placement]bool{}
		for _, k := range group {
			for _, relation := range rules.Preferences(k) {
				policies[relation.Policy] = true
			}
		}
		if policies[ast.PlacementSuggestSeparation] {
			avoiding = append(avoiding, group)
		} else if policies[ast.PlacementPreferColocation] {
			following = append(following, group)
		}
		for _, k := range group {
			pending[k] = len(policies) > 0
		}
	}
	home := l.places[0].owner
	shards, chosen := map[ident.Node]int{home: 0}, map[ident.Node]int{}
	for i, group := range append(avoiding, following...) {
		avoided, wanted := map[ident.Node]int{}, map[ident.Node]int{}
		for _, k := range group {
			for other, relation := range rules.Preferences(k) {
				counts := wanted
				if relation.Policy == ast.PlacementSuggestSeparation {
					counts = avoided
				}
				if !pending[other] && l.entries[other] != nil {
					counts[l.ownerOf(other, 0)]++
				}
			}
		}
		eligible := slices.DeleteFunc(append([]ident.Node{home}, nodes...), func(n ident.Node) bool {
			return l.rejection(group, 0, n, needs, true) != ""
		})
		n := cheapest(eligible, func(n ident.Node) []int {
			return []int{
				avoided[n], -wanted[n], cost(n != home && len(l.plan.workers) > 0) * l.plan.voterCost(n),
				cost(i < len(avoiding)) * chosen[n], cost(n != home), l.plan.loads[n].running,
			}
		})
		if _, exists := shards[n]; !exists {
			shards[n] = l.add(n)
		}
		for _, k := range group {
			l.entries[k][0], pending[k] = shards[n], false
		}
		chosen[n], changed = chosen[n]+1, changed || n != home
	}
	return changed
}
