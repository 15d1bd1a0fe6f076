// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/flow/relay/remote"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/region"
	"github.com/nervix-go/nervix/host/registry"
)

// topology is the part of a graph that an execution runs at one revision of the definitions and the
// layout. It is immutable. Consecutive topologies share the buffers, links and instances that a change
// does not replace.
type topology struct {
	domain *registry.Domain // nil before the first build
	shard  ident.Shard
	wiring wiring
	graph  *model.Graph
	whole  *outline.Outline
	// unmoved is the result of keepsPlacement for the previous topology and this one.
	unmoved bool

	relays     buffers
	outlets    map[link]remote.Outlet
	inlets     map[link]*remote.Inlet
	components []*component // by kind, name and subtask
	added      []*component // those that the previous topology did not have

	// internal has the relays whose rows stay in the region.
	internal region.Relays

	byRef hashtrie.Map[ident.Ref, []*component] // the subtasks of each operator; set by index
	// ordered computes upstreamFirst once, because most topologies of a busy catalog never need it. It is
	// set by index, and nil for an empty topology.
	ordered func() []*component
}

type buffers = hashtrie.Map[port, *buffer]

// topologyChange lists what two consecutive topologies do not share.
type topologyChange struct {
	// replaced has components of the first, and changed of the second, each with all subtasks.
	replaced, changed []*component
	// rewired has ports of either.
	rewired []port
}

// keepsPlacement reports whether two revisions of a domain have the same shards and owners, and their
// common operators and relays the same shards. previous may be nil.
func keepsPlacement(previous, next *registry.Domain) bool {
	sameEpoch := func(a, b *registry.Ownership) bool { return a.OwnerEpoch == b.OwnerEpoch }
	if previous == nil || !maps.EqualFunc(maps.Collect(previous.Shards()), maps.Collect(next.Shards()), sameEpoch) {
		return false
	}
	if previous.LayoutChanged == next.LayoutChanged {
		return true
	}
	for _, pair := range [][2]*registry.Domain{{previous, next}, {next, previous}} {
		d, other := pair[0], pair[1]
		for key, shards := range d.Layout.All() {
			if !slices.Equal(shards, other.ShardsOf(key)) && other.Definitions.Has(key) {
				return false
			}
		}
	}
	return true
}

func (t *topology) index(previous *topology, replaced, changed []*component) {
	t.byRef = previous.byRef
	for _, c := range replaced {
		t.byRef.Delete(c.ref)
	}
	for _, c := range changed {
		t.byRef.Set(c.ref, append(t.byRef.At(c.ref), c))
	}
	t.ordered = sync.OnceValue(func() []*component { return t.running(t.whole.UpstreamFirst) })
}

// upstreamFirst returns the components so that each follows those that feed it. The result is shared.
func (t *topology) upstreamFirst() []*component {
	if t.ordered == nil {
		return nil
	}
	return t.ordered()
}

// find returns the component that runs a subtask, or nil.
func (t *topology) find(task ident.Task) *component {
	for _, c := range t.byRef.At(task.Ref) {
		if c.task == task {
			return c
		}
	}
	return nil
}

// holds reports whether a subtask of an operator or relay belongs to the topology's shard.
func (t *topology) holds(task ident.Task) bool { return t.domain.ShardOfTask(task) == t.shard }

// running returns the components of some operators, in the same order.
func (t *topology) running(plans []*model.Node) (components []*component) {
	for _, plan := range plans {
		components = append(components, t.byRef.At(plan.Ref)...)
	}
	return components
}

// plansOf returns the operators of some components.
func (t *topology) plansOf(components []*component) (plans []*model.Node) {
	for _, c := range components {
		plans = append(plans, t.whole.ByRef(c.ref))
	}
	return plans
}

// upstream returns the given components and all that feed them, in topological order.
func (t *topology) upstream(from []*component) []*component {
	return t.running(t.whole.Upstream(t.plansOf(from)))
}

// downstream returns the given components and all that they feed, also through other shards.
func (t *topology) downstream(from []*component) []*component {
	return t.running(t.whole.Downstream(t.plansOf(from)))
}

// ofKind returns the components of one kind, ordered by name.
func (t *topology) ofKind(kind ident.Kind) []*component { return t.running(t.graph.OfKind(kind)) }

func (t *topology) withRole(r role) (components []*component) {
	for _, c := range t.components {
		if c.role == r {
			components = append(components, c)
		}
	}
	return components
}

// owned yields the subtasks of relays that the shard owns.
func (t *topology) owned(yield func(port, *buffer) bool) {
	for p, b := range t.relays.All() {
		if p.side == home && !yield(p, b) {
			return
		}
	}
}
