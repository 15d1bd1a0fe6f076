// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// replicas are the wanted ones, the successor, and the complete ones that they replace until they are complete themselves; ascending.
func (p *Plan) replicas(d *registry.Domain, owner, successor ident.Node) []ident.Node {
	o, list := d.Ownership, p.wanted(d, owner)
	filling := o.Recovering
	for _, n := range list {
		filling = filling || d.Generation > 0 && !o.Replica(n).Complete
		if o.Replica(n).Node == 0 {
			p.copies[pair{owner, n}]++
		}
	}
	for _, r := range o.Replicas {
		if filling && r.Complete && r.Node != owner && !p.Lost(r.Node) {
			list = append(list, r.Node)
		}
	}
	if successor != 0 {
		list = append(list, successor)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// wanted are the best places for copies. Their number never falls: rather than acknowledge what one more loss would destroy, a domain keeps a
// copy on a cordoned node, or waits for a lost one.
func (p *Plan) wanted(d *registry.Domain, owner ident.Node) []ident.Node {
	// Each element is a drawback; the worse ones come first.
	drawbacks := func(n ident.Node) []int {
		r, node := d.Ownership.Replica(n), p.state.Nodes[n]
		fresh := r.Node == 0
		silent := p.Lost(n) || fresh && p.Standing(n) != Up
		return []int{
			count(silent), count(!silent && slices.Contains(p.Full, n)), count(!silent && node.Terminating), count(!silent && node.Cordoned),
			count(fresh), count(!r.Complete), int(r.Since), count(fresh) * p.copies[pair{owner, n}], count(n < owner),
		}
	}
	list := slices.DeleteFunc(slices.Clone(p.voters), func(n ident.Node) bool { return n == owner })
	slices.SortStableFunc(list, func(a, b ident.Node) int { return slices.Compare(drawbacks(a), drawbacks(b)) })
	return list[:min(len(list), p.state.ReplicasWanted())]
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Relieves says that a node holds a copy of the domain which another one is about to take.
func (p *Plan) Relieves(d *registry.Domain, n ident.Node) bool {
	return d.Ownership.Replica(n).Node != 0 && p.Standing(d.Owner()) == Up && !slices.Contains(p.wanted(d, d.Owner()), n)
}
