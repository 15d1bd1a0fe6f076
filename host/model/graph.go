// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
)

// Graph is the checked graph of one domain. The slices are sorted by name; neither they nor what they point to may be changed.
type Graph struct {
	Domain    ident.Domain
	Schemas   []*types.Schema
	Wires     []*Wire
	Codecs    []*Codec
	Branches  []*Branch
	Clients   []*Client
	Endpoints []*Endpoint
	Resources []*Resource
	HashMaps  []*HashMap
	UDFs      []*UDF
	Relays    []*Relay
	// Nodes has the operators of all kinds, by kind and name. Find and Plans return their whole plans.
	Nodes []*Node
	// Idle has the ingestors of tables without a reader. Build moves them out of Nodes, so they do not run.
	Idle       []*Node
	Placements []*Placement

	catalog catalog.Catalog
	// feeds is set by CacheFeeds.
	feeds *Feeds
	// inherited has those that Rebuild has taken from the previous graph, until then. It may be nil.
	inherited *inheritedFeeds
	// fingerprints is for the next Rebuild, which must plan the objects in unshared again.
	fingerprints fingerprintMap
	unshared     []ident.Ref
}

// Catalog returns the definitions that the graph was built from.
func (g *Graph) Catalog() catalog.Catalog { return g.catalog }

// Schema finds a schema by name; nil if there is none. The same holds for the other finders.
func (g *Graph) Schema(name ident.Name) *types.Schema {
	return find(g.Schemas, name, func(s *types.Schema) ident.Name { return s.Name() })
}

// Wire finds a wire schema.
func (g *Graph) Wire(kind ident.Kind, name ident.Name) *Wire {
	i, ok := slices.BinarySearchFunc(g.Wires, ident.Ref{Kind: kind, Name: name}, func(w *Wire, want ident.Ref) int {
		return cmp.Or(cmp.Compare(w.Ref.Name, want.Name), cmp.Compare(w.Ref.Kind, want.Kind))
	})
	if !ok {
		return nil
	}
	return g.Wires[i]
}

// Codec finds a codec.
func (g *Graph) Codec(name ident.Name) *Codec {
	return find(g.Codecs, name, func(c *Codec) ident.Name { return c.Ref.Name })
}

// Branch finds a branch declaration.
func (g *Graph) Branch(name ident.Name) *Branch {
	return find(g.Branches, name, func(b *Branch) ident.Name { return b.Ref.Name })
}

// Client finds a client.
func (g *Graph) Client(name ident.Name) *Client {
	return find(g.Clients, name, func(c *Client) ident.Name { return c.Ref.Name })
}

// Relay finds a relay.
func (g *Graph) Relay(name ident.Name) *Relay {
	return find(g.Relays, name, func(r *Relay) ident.Name { return r.Ref.Name })
}

// StatePlans returns the Relay.StatePlan of each materialized relay, by name.
func (g *Graph) StatePlans() (plans []*Node) {
	for ref := range g.catalog.MaterializedRelays() {
		if relay := g.Relay(ref.Name); relay != nil {
			plans = append(plans, relay.StatePlan())
		}
	}
	return plans
}

// Node finds a node of any kind.
func (g *Graph) Node(kind ident.Kind, name ident.Name) *Node {
	return find(g.OfKind(kind), name, func(n *Node) ident.Name { return n.Ref.Name })
}

// NodeOrIdle is like Node, but also finds an element of Idle.
func (g *Graph) NodeOrIdle(kind ident.Kind, name ident.Name) *Node {
	if n := g.Node(kind, name); n != nil || kind != ident.KindIngestor {
		return n
	}
	return find(g.Idle, name, func(n *Node) ident.Name { return n.Ref.Name })
}

// OfKind lists the nodes of one kind.
func (g *Graph) OfKind(kind ident.Kind) []*Node {
	byKind := func(n *Node, want ident.Kind) int { return cmp.Compare(n.Ref.Kind, want) }
	from, _ := slices.BinarySearchFunc(g.Nodes, kind, byKind)
	to, _ := slices.BinarySearchFunc(g.Nodes, kind+1, byKind)
	return g.Nodes[from:to]
}

// Find returns the operator of a name whose plan has type P, such as Window, or nil if there is none.
// An operator whose plan is a plain Node is found by Graph.Node.
func Find[P any](g *Graph, name ident.Name) *P {
	return PlanOf[P](find(nodesWith[P](g), name, func(n *Node) ident.Name { return n.Ref.Name }))
}

// Plans returns the plans of type P, by name.
func Plans[P any](g *Graph) (plans []*P) {
	for _, n := range nodesWith[P](g) {
		plans = append(plans, PlanOf[P](n))
	}
	return plans
}

// PlanOf returns the whole plan of an operator. It returns nil if n is nil or the plan has another type.
func PlanOf[P any](n *Node) *P {
	if n == nil {
		return nil
	}
	plan, _ := any(n.whole).(*P)
	return plan
}

// nodesWith returns the operators of the kind whose plans have type P.
func nodesWith[P any](g *Graph) []*Node {
	for rest := g.Nodes; len(rest) > 0; {
		nodes := g.OfKind(rest[0].Ref.Kind)
		if PlanOf[P](nodes[0]) != nil {
			return nodes
		}
		rest = rest[len(nodes):]
	}
	return nil
}

// Ingestor is short for Find[Ingestor].
func (g *Graph) Ingestor(name ident.Name) *Ingestor { return Find[Ingestor](g, name) }

// Emitter is short for Find[Emitter].
func (g *Graph) Emitter(name ident.Name) *Emitter { return Find[Emitter](g, name) }

// Resource finds a resource.
func (g *Graph) Resource(name ident.Name) *Resource {
	return find(g.Resources, name, func(r *Resource) ident.Name { return r.Ref.Name })
}

// HashMap finds a hash map.
func (g *Graph) HashMap(name ident.Name) *HashMap {
	return find(g.HashMaps, name, func(p *HashMap) ident.Name { return p.Ref.Name })
}

func find[T any](sorted []*T, name ident.Name, nameOf func(*T) ident.Name) *T {
	i, ok := slices.BinarySearchFunc(sorted, name, func(one *T, want ident.Name) int { return cmp.Compare(nameOf(one), want) })
	if !ok {
		return nil
	}
	return sorted[i]
}
