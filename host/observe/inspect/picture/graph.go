// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/d2lang/dagro"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Graph is the topology of one domain, for clients that draw it themselves. Its JSON is part of the
// HTTP API. Coordinates are in pixels, and are zero until LayOut.
type Graph struct {
	Width  float64 `json:"width"`
	Height float64 `json:"height"`
	// Nodes and Edges are sorted by ID.
	Nodes []Node `json:"nodes"`
	Edges []Edge `json:"edges"`
	// Partial means that the graph has only the nodes nearest to Focus. All then lists every ID.
	Partial bool     `json:"partial"`
	Focus   string   `json:"focus,omitempty"`
	All     []string `json:"all,omitempty"`

	// relations has the tables and views by ID. Nodes has their parts instead, until Collapse.
	relations map[string]Node
	// declared has the edges into them that their SQL names, by ID.
	declared map[string]Edge
}

// Node is a relay, operator, table or view. X and Y are its top left corner.
type Node struct {
	Ref          ident.Ref  `json:"-"`
	ID           string     `json:"id"`
	Kind         string     `json:"kind"`
	Name         ident.Name `json:"name"`
	X            float64    `json:"x"`
	Y            float64    `json:"y"`
	Width        float64    `json:"width"`
	Height       float64    `json:"height"`
	Detail       string     `json:"detail,omitempty"`
	Branch       ident.Name `json:"branch,omitempty"`
	Materialized bool       `json:"materialized,omitempty"`
	Change       string     `json:"change,omitempty"`
	// PartOf is the ID of the table or view that was compiled to this node.
	PartOf string `json:"part_of,omitempty"`

	definition ast.Definition
}

// Edge joins an operator and a relay. Routes into one relay share an edge.
type Edge struct {
	ID     string  `json:"id"`
	From   string  `json:"from"`
	To     string  `json:"to"`
	Kind   string  `json:"kind"`
	Points []Point `json:"points"`
	Path   string  `json:"path"`
	Label  Point   `json:"label"`
	Change string  `json:"change,omitempty"`
}

// Point is a position in pixels.
type Point struct {
	X float64 `json:"x"`
	Y float64 `json:"y"`
}

// The kinds of edges. No rows pass along an EdgeState.
const (
	EdgeData    = "data"
	EdgeError   = "error"
	EdgeTimeout = "timeout"
	EdgeState   = "state"
)

// neighborhood is the number of nodes around the focus of a graph above MaxLaidOut.
const neighborhood = 100

// NodeID returns an ID such as relay/orders.
func NodeID(kind ident.Kind, name ident.Name) string {
	return strings.ReplaceAll(strings.ToLower(kind.String()), " ", "_") + "/" + string(name)
}

// EdgeID returns the ID of the edge between two nodes.
func EdgeID(from, to string) string { return from + ">" + to }

func topology(domain ident.Domain, definitions []ast.Definition) (map[string]Node, map[string]Edge) {
	nodes, edges := map[string]Node{}, map[string]Edge{}
	for _, def := range definitions {
		if !def.DefKind().Runtime() && !ast.IsSQL(def.DefKind()) {
			continue
		}
		n := Node{Ref: ident.Ref{Domain: domain, Kind: def.DefKind(), Name: def.DefName()}, Name: def.DefName()}
		n.ID, n.Kind, n.definition = NodeID(n.Ref.Kind, n.Name), strings.ToLower(n.Ref.Kind.String()), def
		_, facts := portray(def)
		n.Detail = strings.Join(facts, ", ")
		if relay, ok := def.(*ast.CreateRelay); ok {
			n.Detail, n.Materialized = string(relay.Schema.Name), relay.Materialized
		}
		if view, ok := def.(*ast.CreateView); ok {
			n.Materialized = viewFacts(view) != nil
		}
		if owner := ast.OwnerOf(def); owner.Name != "" {
			n.PartOf = NodeID(owner.Kind, owner.Name)
		}
		if ast.AsWritableTable(def) != nil && def.Head().Compiled != nil { // the log does not name this route
			e := Edge{
				From: NodeID(ident.KindExpander, ast.WriteLogName), To: NodeID(ident.KindRelay, n.Name+ast.ChangesSuffix),
				Kind: EdgeData,
			}
			e.ID = EdgeID(e.From, e.To)
			edges[e.ID] = e
		}
		for _, r := range def.References() {
			if r.Kind == ident.KindBranch && n.Branch == "" {
				n.Branch = r.Name
			}
			if !r.Kind.Runtime() || ast.IsSQL(n.Ref.Kind) {
				continue
			}
			e := Edge{From: NodeID(r.Kind, r.Name), To: n.ID, Kind: edgeKind(def, r)}
			if r.Flow == ast.Writes || r.Flow == ast.WritesErrors {
				e.From, e.To = e.To, e.From
			}
			if e.ID = EdgeID(e.From, e.To); edges[e.ID].Kind != EdgeData {
				edges[e.ID] = e
			}
		}
		nodes[n.ID] = n
	}
	addDeclaredEdges(nodes, edges)
	// An open transaction may name a relay that it has not created yet.
	maps.DeleteFunc(edges, func(_ string, e Edge) bool { return nodes[e.From].ID == "" || nodes[e.To].ID == "" })
	return nodes, edges
}

func edgeKind(def ast.Definition, r ast.Reference) string {
	if c, ok := def.(*ast.CreateCorrelator); ok {
		for _, relay := range []*ast.Ident{c.OnTimeout.Left, c.OnTimeout.Right} {
			if relay != nil && relay.Span == r.Span {
				return EdgeTimeout
			}
		}
	}
	switch r.Flow {
	case ast.Reads, ast.Writes:
		return EdgeData
	case ast.WritesErrors:
		return EdgeError
	}
	return EdgeState
}

// NewGraph returns the union of a domain's graphs before and after a change, with Change set to
// added, changed or removed where they differ. Pass the same definitions twice for a plain graph.
func NewGraph(domain ident.Domain, before, after []ast.Definition) Graph {
	oldNodes, oldEdges := topology(domain, before)
	nodes, edges := topology(domain, after)
	for id, n := range nodes {
		if old, existed := oldNodes[id]; !existed {
			n.Change = "added"
		} else if old.definition != n.definition && print.Statement(old.definition) != print.Statement(n.definition) {
			n.Change = "changed"
		}
		nodes[id] = n
	}
	for id, e := range edges {
		if _, existed := oldEdges[id]; !existed {
			e.Change = "added"
			edges[id] = e
		}
	}
	for id, n := range oldNodes {
		if _, stays := nodes[id]; !stays {
			n.Change = "removed"
			nodes[id] = n
		}
	}
	for id, e := range oldEdges {
		if _, stays := edges[id]; !stays {
			e.Change = "removed"
			edges[id] = e
		}
	}
	relations := map[string]Node{}
	for id, n := range nodes {
		if ast.IsSQL(n.Ref.Kind) {
			relations[id] = n
			delete(nodes, id)
		}
	}
	declared := map[string]Edge{}
	for id, e := range edges {
		if _, ok := relations[e.To]; ok {
			declared[id] = e
			delete(edges, id)
		}
	}
	return Graph{Nodes: byID(nodes), Edges: byID(edges), relations: relations, declared: declared}
}

func byID[T any](m map[string]T) []T {
	list := make([]T, 0, len(m))
	for _, id := range slices.Sorted(maps.Keys(m)) {
		list = append(list, m[id])
	}
	return list
}

// parts returns the size of the graph in the unit of MaxLaidOut.
func (g Graph) parts() int {
	var l layout
	boxes := map[string]*box{}
	for _, n := range g.Nodes {
		boxes[n.ID] = new(box)
		l.boxes = append(l.boxes, boxes[n.ID])
	}
	for _, e := range g.Edges {
		l.arrows = append(l.arrows, &arrow{from: boxes[e.From], to: boxes[e.To]})
	}
	return l.parts()
}

// around returns the size nodes nearest to focus and the edges between them.
func (g Graph) around(focus string, size int) Graph {
	next := map[string][]string{}
	for _, e := range g.Edges {
		next[e.From], next[e.To] = append(next[e.From], e.To), append(next[e.To], e.From)
	}
	kept := map[string]bool{focus: true}
	for queue := []string{focus}; len(queue) > 0; queue = queue[1:] {
		for _, id := range next[queue[0]] {
			if !kept[id] && len(kept) < size {
				kept[id], queue = true, append(queue, id)
			}
		}
	}
	part := Graph{Edges: []Edge{}, Partial: true, Focus: focus}
	for _, n := range g.Nodes {
		if part.All = append(part.All, n.ID); kept[n.ID] {
			part.Nodes = append(part.Nodes, n)
		}
	}
	for _, e := range g.Edges {
		if kept[e.From] && kept[e.To] {
			part.Edges = append(part.Edges, e)
		}
	}
	return part
}

// TooLarge reports whether LayOut returns only a part of the graph.
func (g Graph) TooLarge() bool { return g.parts() > MaxLaidOut }

// LayOut returns a copy of g with coordinates, from left to right. If g is too large, the copy is
// the neighborhood of focus, which is an ID or a name. Without such a node, it is that of the first
// changed node or else of the first node.
func (g Graph) LayOut(focus string) (Graph, error) {
	if len(g.Nodes) == 0 {
		return g, nil
	}
	if whole := g; g.TooLarge() {
		at := slices.IndexFunc(g.Nodes, func(n Node) bool { return n.ID == focus || string(n.Name) == focus })
		if at < 0 {
			at = max(0, slices.IndexFunc(g.Nodes, func(n Node) bool { return n.Change != "" }))
		}
		for size := neighborhood; g.TooLarge(); size /= 2 {
			g = whole.around(whole.Nodes[at].ID, size)
		}
	}
	g.Nodes, g.Edges = slices.Clone(g.Nodes), slices.Clone(g.Edges)
	in := dagro.LayoutInput{RankDir: "LR", NodeSep: 28, EdgeSep: 14, RankSep: 56}
	index := map[string]int{}
	for i, n := range g.Nodes {
		node := dagro.LayoutNode{ID: n.ID, Parent: -1, Width: 168, Height: 72}
		if n.Ref.Kind == ident.KindRelay {
			node.Width, node.Height = 120, 48
		}
		index[n.ID] = i
		in.Nodes = append(in.Nodes, node)
	}
	for _, e := range g.Edges {
		edge := namedEdge(index[e.From], index[e.To], e.ID)
		if e.Kind == EdgeData {
			edge.Weight = 4 // keeps the path of ordinary rows straight
		}
		in.Edges = append(in.Edges, edge)
	}
	var out dagro.LayoutOutput
	if err := computeLayout(&in, &out); err != nil {
		return Graph{}, err
	}

	// The library gives the centers of nodes, and the console needs their top left corners.
	g.Width, g.Height = math.Ceil(out.Width), math.Ceil(out.Height)
	for i, place := range out.Nodes {
		n := &g.Nodes[i]
		n.Width, n.Height = place.Width, place.Height
		n.X, n.Y = math.Round(place.X-n.Width/2), math.Round(place.Y-n.Height/2)
	}
	for i := range g.Edges {
		e, points := &g.Edges[i], out.Edges[i].Points
		for _, p := range points {
			e.Points = append(e.Points, Point{math.Round(p.X), math.Round(p.Y)})
		}
		e.Path, e.Label = curve(points), e.Points[len(points)/2]
		for _, p := range e.Points { // an edge may pass outside all nodes
			g.Width, g.Height = max(g.Width, p.X), max(g.Height, p.Y)
		}
	}
	return g, nil
}
