// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// aliasRelations makes the box of each table and view stand for its relay, which is what readers name.
func (p *Picture) aliasRelations(domain ident.Domain, definitions []ast.Definition) {
	for _, def := range definitions {
		if ast.IsSQL(def.DefKind()) {
			b := p.box(ident.Ref{Domain: domain, Kind: def.DefKind(), Name: def.DefName()})
			p.byRef[ident.Ref{Domain: domain, Kind: ident.KindRelay, Name: def.DefName()}] = b
		}
	}
}

// connectView draws an arrow from everything that a query names. All other boxes must exist.
func (p *Picture) connectView(domain ident.Domain, view *ast.CreateView) {
	to := p.box(ident.Ref{Domain: domain, Kind: ident.KindView, Name: view.DefName()})
	for _, item := range view.Query.Tables() {
		if item.Path != nil {
			to.facts = append(to.facts, tail(item.Path.Value))
			continue
		}
		ref := ident.Ref{Domain: domain, Kind: ident.KindRelay, Name: ident.Name(strings.ToLower(item.Name.Text))}
		p.byRef[ref] = cmp.Or(p.byRef[ref], p.byRef[ident.Ref{Domain: domain, Kind: ident.KindHashMap, Name: ref.Name}])
		if p.byRef[ref] == nil {
			ref.Name = ident.Name(strings.ToLower(item.Name.Unqualified().Text))
		}
		p.connect(to, end{relay: ref.Name})
	}
}

// Drawn reports whether a definition has a box in a Picture. A table or view is one box, whatever it is
// compiled to.
func Drawn(def ast.Definition) bool {
	return ast.IsSQL(def.DefKind()) || def.DefKind().Runtime() && !ast.IsGenerated(def)
}

func viewFacts(view *ast.CreateView) []string {
	switch {
	case view.Compiled != nil && view.Compiled.Updating:
		return []string{"updating"}
	case view.Materialized:
		return []string{"materialized"}
	}
	return nil
}

// Collapse returns g with one node for each table and view, except the one whose ID is open.
func (g Graph) Collapse(open string) Graph {
	if len(g.relations) == 0 {
		return g
	}
	nodes, shownAs := map[string]Node{}, map[string]string{}
	for _, n := range g.Nodes {
		shown := n
		if owner, ok := g.relations[n.PartOf]; ok && owner.ID != open {
			shown = owner
			shown.Change = cmp.Or(owner.Change, nodes[owner.ID].Change)
			if n.Change != "" { // a view is also rebuilt for changes upstream
				shown.Change = cmp.Or(shown.Change, "changed")
			}
		}
		nodes[shown.ID], shownAs[n.ID] = shown, shown.ID
	}
	edges := map[string]Edge{}
	for _, e := range g.Edges {
		e.From, e.To = shownAs[e.From], shownAs[e.To]
		e.ID = EdgeID(e.From, e.To)
		if other, merged := edges[e.ID]; merged && other.Change != e.Change {
			e.Change = ""
		}
		if e.From != e.To {
			edges[e.ID] = e
		}
	}
	// A view that reads a source again has no edge from its table, but belongs behind it.
	for _, n := range nodes {
		if view, ok := n.definition.(*ast.CreateView); ok && view.Compiled != nil {
			for _, table := range view.Compiled.Replayed {
				from := shownAs[NodeID(ident.KindRelay, table.Name)]
				if id := EdgeID(from, n.ID); from != "" && edges[id].ID == "" {
					edges[id] = Edge{ID: id, From: from, To: n.ID, Kind: EdgeState}
				}
			}
		}
	}
	return Graph{Nodes: byID(nodes), Edges: byID(edges)}
}

// statusOrder lists the statuses of nodes by how much they matter for the table or view that owns them.
var statusOrder = []string{"stopped", "finished", "running", "quiesced", "backpressured", "unknown", "blocked"}

// addRelations adds the nodes and edges that any result of g.Collapse has, and blames the tables and views
// in place of their parts.
func (t Traffic) addRelations(g Graph) {
	ownerOf := func(id string) string { return cmp.Or(t.Nodes[id].PartOf, id) }
	for id, n := range g.relations {
		t.Nodes[id] = &NodeTraffic{Kind: n.Kind, Name: n.Name, Status: statusOrder[0], Errors: []string{}}
	}
	for _, n := range g.Nodes {
		if owner := t.Nodes[n.PartOf]; owner != nil {
			owner.addPart(t.Nodes[n.ID])
		}
	}
	for _, e := range g.Edges {
		from, to := ownerOf(e.From), ownerOf(e.To)
		if from == to || e.Kind == EdgeState {
			continue
		}
		flow := t.Edges[e.ID]
		if to != e.To {
			t.Nodes[to].In.add(flow)
		}
		for _, id := range slices.Compact([]string{EdgeID(from, e.To), EdgeID(from, to), EdgeID(e.From, to)}) {
			if id != e.ID {
				sum := t.Edges[id]
				sum.add(flow)
				t.Edges[id] = sum
			}
		}
	}
	for i := range t.Blockers {
		b := &t.Blockers[i]
		b.Node = ownerOf(b.Node)
		waiting := []string{}
		for _, id := range b.Waiting {
			if owner := ownerOf(id); owner != b.Node && !slices.Contains(waiting, owner) {
				waiting = append(waiting, owner)
			}
		}
		b.Waiting = waiting
	}
}

func (t *NodeTraffic) addPart(part *NodeTraffic) {
	if part.kind == ident.KindRelay {
		if part.Name == t.Name {
			t.Out, t.Owner = part.In, part.Owner
		}
		return
	}
	t.Consistency = cmp.Or(t.Consistency, part.Consistency)
	if part.kind == ident.KindIngestor {
		t.In.add(part.Out)
		t.Lag, t.Partitions = part.Lag, part.Partitions
	}
	if slices.Index(statusOrder, part.Status) > slices.Index(statusOrder, t.Status) {
		t.Status, t.Reason = part.Status, part.Reason
	}
	if t.Watermark == nil || part.Watermark != nil && part.Watermark.before(t.Watermark) {
		t.Watermark = part.Watermark
	}
	t.Rejected += part.Rejected
	t.Errors = append(t.Errors, part.Errors[:min(len(part.Errors), maxErrors-len(t.Errors))]...)
}

// before compares two watermarks, whose times are RFC 3339 in UTC. One without a time is the earliest.
func (w *Watermark) before(other *Watermark) bool {
	return w.Time == nil || other.Time != nil && *w.Time < *other.Time
}
