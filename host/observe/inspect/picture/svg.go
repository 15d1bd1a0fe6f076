// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"fmt"
	"html"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/d2lang/dagro"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// MaxLaidOut bounds the parts of a domain in an SVG, because the time of a layout grows faster than they do. A box is one part, an arrow one
// for each column that it advances.
const MaxLaidOut = 3000

// Measures in pixels. The font has a fixed pitch, so that texts can be measured without it.
const (
	margin, heading = 16.0, 26.0
	lineHeight      = 15.0
	namePitch       = 8.0
	smallPitch      = 6.75
	// A domain that is wider than this from left to right is drawn from top to bottom, if that is narrower.
	pageWidth = 1200.0
)

// SVG is a picture that needs nothing else and follows the light or dark scheme of its viewer. A domain above MaxLaidOut is an error.
func (p *Picture) SVG() (string, error) {
	var body strings.Builder
	width, top := 0.0, margin
	for _, domain := range p.domains {
		l, err := p.layOut(domain, "LR")
		if err != nil {
			return "", err
		}
		if l.Width > pageWidth {
			if upright, err := p.layOut(domain, "TB"); err == nil && upright.Width < l.Width {
				l = upright
			}
		}
		title := visible(string(domain))
		fmt.Fprintf(&body, "<text class=\"domain\" x=\"%.0f\" y=\"%.0f\">%s</text>\n", margin, top+12, html.EscapeString(title))
		fmt.Fprintf(&body, "<g transform=\"translate(%.0f %.0f)\">\n", margin, top+heading)
		l.draw(&body)
		body.WriteString("</g>\n")
		width, top = max(width, l.Width, extent(title, namePitch)), top+heading+l.Height+margin
	}
	var light, dark string
	for _, c := range palette {
		light += fmt.Sprintf(".%s{stroke:%s;fill:%s}", c.look, c.line, c.light)
		dark += fmt.Sprintf(".%s{fill:%s}", c.look, c.dark)
	}
	return fmt.Sprintf(document, width+2*margin, top, light, dark, body.String()), nil
}

const document = `<svg xmlns="http://www.w3.org/2000/svg" width="%.0[1]f" height="%.0[2]f" viewBox="0 0 %.0[1]f %.0[2]f">
<style>
text{font-family:Menlo,Consolas,'DejaVu Sans Mono',monospace;font-size:11px;text-anchor:middle;fill:#4d5661}
.name,.domain{font-size:13px;font-weight:bold;fill:#1b2027}.domain{text-anchor:start}.ground{fill:#fff}
.flow,.errors{fill:none;stroke:#7d8793;stroke-width:1.4;marker-end:url(#tip)}.errors{stroke-dasharray:5 4}
%[3]s
@media (prefers-color-scheme:dark){text{fill:#aab4c0}.name,.domain{fill:#eef2f6}.ground{fill:#0d1117}%[4]s}
</style>
<marker id="tip" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="6" markerHeight="6" orient="auto"><path d="M0 0L8 4L0 8z" fill="#7d8793"/></marker>
<rect class="ground" width="100%%" height="100%%"/>
%[5]s</svg>
`

// layout has the places of one domain. Nodes has those of boxes, and Edges those of arrows, in the same order.
type layout struct {
	dagro.LayoutOutput
	boxes  []*box
	arrows []*arrow
}

func extent(text string, pitch float64) float64 { return float64(utf8.RuneCountInString(text)) * pitch }

func (p *Picture) layOut(domain ident.Domain, direction string) (*layout, error) {
	l := &layout{boxes: p.boxesOf(domain)}
	in := dagro.LayoutInput{RankDir: direction, NodeSep: 18, EdgeSep: 12, RankSep: 40}
	index := map[*box]int{}
	for _, b := range l.boxes {
		lines := b.lines(strings.TrimSpace)
		width := extent(lines[1], namePitch)
		for _, line := range lines {
			width = max(width, extent(line, smallPitch))
		}
		height := float64(len(lines))*lineHeight + 10
		index[b] = len(in.Nodes)
		in.Nodes = append(in.Nodes, dagro.LayoutNode{ID: strconv.Itoa(b.id), Parent: -1, Width: width + 24, Height: height})
	}
	for i, a := range p.arrows {
		if a.from.ref.Domain != domain {
			continue
		}
		edge := namedEdge(index[a.from], index[a.to], strconv.Itoa(i))
		edge.LabelPos = "c"
		if !a.errors {
			edge.Weight = 4 // rows take the short way, errors the long one
		}
		if a.text() != "" {
			edge.Width, edge.Height = extent(a.text(), smallPitch)+4, lineHeight
		}
		in.Edges = append(in.Edges, edge)
		l.arrows = append(l.arrows, a)
	}
	if n := l.parts(); n > MaxLaidOut {
		return nil, fmt.Errorf(
			"domain %s has %d boxes and edge segments, and the limit for SVG is %d; use --format dot with Graphviz",
			domain, n, MaxLaidOut)
	}
	if err := computeLayout(&in, &l.LayoutOutput); err != nil {
		return nil, err
	}
	return l, nil
}

// namedEdge returns an edge between two nodes. The name distinguishes edges that have the same ends.
func namedEdge(from, to int, name string) dagro.LayoutEdge {
	edge := dagro.NewLayoutEdge(from, to)
	edge.Name, edge.HasName = name, true
	return edge
}

// computeLayout places the nodes and edges, and ends each edge in the middle of a side of its nodes.
func computeLayout(in *dagro.LayoutInput, out *dagro.LayoutOutput) error {
	if err := dagro.LayoutTyped(in, out); err != nil {
		return err
	}
	for i, edge := range in.Edges {
		points := out.Edges[i].Points
		last := len(points) - 1
		points[0] = port(out.Nodes[edge.V], points[1], in.RankDir)
		points[last] = port(out.Nodes[edge.W], points[last-1], in.RankDir)
	}
	return nil
}

func (l *layout) parts() int {
	before, columns := map[*box][]*box{}, map[*box]int{}
	for _, a := range l.arrows {
		before[a.to] = append(before[a.to], a.from)
	}
	var column func(*box) int
	column = func(b *box) int {
		if columns[b] == 0 {
			columns[b] = 1 // a draft may have cycles
			for _, from := range before[b] {
				columns[b] = max(columns[b], column(from)+1)
			}
		}
		return columns[b]
	}
	n := len(l.boxes)
	for _, a := range l.arrows {
		n += max(column(a.to)-column(a.from), column(a.from)-column(a.to), 1)
	}
	return n
}

// port is the middle of the side of a box that faces a point. The library aims at corners, which relays do not have.
func port(place dagro.NodeLayout, towards dagro.Point, direction string) dagro.Point {
	p := dagro.Point{X: place.X, Y: place.Y}
	if direction == "LR" {
		p.X += math.Copysign(place.Width/2, towards.X-p.X)
	} else {
		p.Y += math.Copysign(place.Height/2, towards.Y-p.Y)
	}
	return p
}

func (l *layout) draw(w *strings.Builder) {
	for i, a := range l.arrows {
		class := "flow"
		if a.errors {
			class = "errors"
		}
		fmt.Fprintf(w, "<path class=%q d=%q/>\n", class, curve(l.Edges[i].Points))
	}
	for i, a := range l.arrows {
		if a.text() != "" {
			edge, width := l.Edges[i], extent(a.text(), smallPitch)+4
			label := dagro.NodeLayout{X: edge.X, Y: edge.Y, Width: width, Height: lineHeight}
			plate(w, label, "ground", 0, []string{a.text()})
		}
	}
	for i, b := range l.boxes {
		radius := 4
		if b.ref.Kind == ident.KindRelay {
			radius = 20
		}
		plate(w, l.Nodes[i], string(b.look), radius, b.lines(html.EscapeString))
	}
}

// plate draws a rectangle with lines in its middle; the second is a name.
func plate(w *strings.Builder, at dagro.NodeLayout, class string, radius int, lines []string) {
	x, y, width, height := at.X, at.Y, at.Width, at.Height
	fmt.Fprintf(w, `<rect class=%q x="%.0f" y="%.0f" width="%.0f" height="%.0f" rx="%d"/>`, class, x-width/2, y-height/2, width, height, radius)
	for i, line := range lines {
		style := ""
		if i == 1 {
			style = ` class="name"`
		}
		fmt.Fprintf(w, `<text%s x="%.0f" y="%.0f">%s</text>`, style, x, y+(float64(i)-float64(len(lines)-1)/2)*lineHeight+4, line)
	}
	w.WriteByte('\n')
}

// curve rounds the corners of a line through points.
func curve(points []dagro.Point) string {
	at := func(p dagro.Point) string { return fmt.Sprintf("%.0f %.0f", p.X, p.Y) }
	between := func(a, b dagro.Point) string { return at(dagro.Point{X: (a.X + b.X) / 2, Y: (a.Y + b.Y) / 2}) }
	d := "M" + at(points[0]) + "L" + between(points[0], points[1])
	for i := 1; i < len(points)-1; i++ {
		d += "Q" + at(points[i]) + " " + between(points[i], points[i+1])
	}
	return d + "L" + at(points[len(points)-1])
}
