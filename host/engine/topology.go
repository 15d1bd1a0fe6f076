// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/relay/owner"
)

// topology is the graph that an execution runs at one revision of the definitions. It is immutable.
// Consecutive topologies share the relays and instances that a change does not replace.
type topology struct {
	domain     *registry.Domain // nil before the first build
	graph      *model.Graph
	relays     map[ident.Name]*owner.Owner
	components []*component // by kind and name
	added      []*component // those that the previous topology did not have

	// Derived by index.
	byRef            map[ident.Ref]*component
	readers, writers map[ident.Name][]*component // by relay
	upstreamFirst    []*component                // every component follows those that feed it
}

func (t *topology) index() {
	t.byRef = make(map[ident.Ref]*component, len(t.components))
	t.readers, t.writers = make(map[ident.Name][]*component), make(map[ident.Name][]*component)
	for _, c := range t.components {
		t.byRef[c.ref] = c
		for _, relay := range inputsOf(c.plan) {
			t.readers[relay] = append(t.readers[relay], c)
		}
		for relay := range c.outputs {
			t.writers[relay] = append(t.writers[relay], c)
		}
	}
	t.upstreamFirst = t.upstream(t.components)
}

// stages groups the components so that each is fed only by those of earlier groups.
func (t *topology) stages() (stages [][]*component) {
	firstReader := make(map[ident.Name]int) // by relay, the stage after its last writer
	for _, c := range t.upstreamFirst {
		n := 0
		for _, relay := range inputsOf(c.plan) {
			n = max(n, firstReader[relay])
		}
		for relay := range c.outputs {
			firstReader[relay] = max(firstReader[relay], n+1)
		}
		if n == len(stages) {
			stages = append(stages, nil)
		}
		stages[n] = append(stages[n], c)
	}
	return stages
}

// upstream returns the given components and all that feed them, in topological order.
func (t *topology) upstream(from []*component) []*component {
	return reachable(from, t.writers, func(c *component) []ident.Name { return inputsOf(c.plan) })
}

// downstream returns the given components and all that they feed.
func (t *topology) downstream(from []*component) []*component {
	return reachable(from, t.readers, func(c *component) []ident.Name { return slices.Collect(maps.Keys(c.outputs)) })
}

// reachable searches depth first from each component through its relays to their neighbours. It
// returns the components in postorder.
func reachable(
	from []*component, neighbours map[ident.Name][]*component, relays func(*component) []ident.Name,
) (order []*component) {
	seen, crossed := make(map[*component]bool), make(map[ident.Name]bool)
	var visit func([]*component)
	visit = func(components []*component) {
		for _, c := range components {
			if seen[c] {
				continue
			}
			seen[c] = true
			for _, relay := range relays(c) {
				if !crossed[relay] {
					crossed[relay] = true
					visit(neighbours[relay])
				}
			}
			order = append(order, c)
		}
	}
	visit(from)
	return order
}

func (t *topology) withRole(r role) (components []*component) {
	for _, c := range t.components {
		if c.role == r {
			components = append(components, c)
		}
	}
	return components
}

// inputsOf returns the relays that an operator reads. plan may be nil.
func inputsOf(plan *model.Node) (relays []ident.Name) {
	if plan != nil {
		for _, in := range plan.Inputs {
			relays = append(relays, in.Relay.Ref.Name)
		}
	}
	return relays
}
