// SPDX-License-Identifier: Apache-2.0

// Package picture draws the graphs of domains as SVG, Mermaid or DOT. It is pure. Each format writes names and messages as text, whatever they hold.
package picture

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/secret"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Picture is one or more domains. The zero value is empty.
type Picture struct {
	domains []ident.Domain
	boxes   []*box
	arrows  []*arrow
	byRef   map[ident.Ref]*box
	// clustered is set once an observation shows that there are several nodes. Until then, placed
	// collects the boxes that do not name theirs.
	clustered bool
	placed    []placed
}

// box is a relay or a node.
type box struct {
	id     int
	ref    ident.Ref
	facts  []string
	look   look
	arrows map[end]*arrow // of a node
}

// end names an arrow from the side of its node. Routes into one relay share an arrow.
type end struct {
	relay ident.Name
	out   bool
}

type arrow struct {
	from, to *box
	errors   bool // it carries error records only
	label    string
}

// look is what the colour of a box says.
type look string

const (
	lookRelay   look = "relay"
	lookBorder  look = "border" // rows enter or leave the graph
	lookWork    look = "work"
	lookBlocked look = "blocked"
)

// palette has the line of each look, and its fill on light and on dark ground.
var palette = []struct {
	look              look
	line, light, dark string
}{
	{lookRelay, "#8a94a0", "#f3f5f7", "#22272e"}, {lookBorder, "#2f9e6e", "#e2f6ec", "#123226"},
	{lookWork, "#4c86e0", "#e5efff", "#152a4a"}, {lookBlocked, "#e0504a", "#ffe9e7", "#47191a"},
}

// Add draws the relays and nodes among the definitions of a domain.
func (p *Picture) Add(domain ident.Domain, definitions []ast.Definition) {
	if p.byRef == nil {
		p.byRef = map[ident.Ref]*box{}
	}
	before, branches := len(p.boxes), map[ident.Name]int{}
	for _, def := range definitions {
		if b, ok := def.(*ast.CreateBranch); ok {
			branches[b.DefName()] = b.Parallelism.Count()
		}
	}
	p.aliasRelations(domain, definitions)
	for _, def := range definitions {
		if !Drawn(def) {
			continue
		}
		b := p.box(ident.Ref{Domain: domain, Kind: def.DefKind(), Name: def.DefName()})
		b.look, b.facts = portray(def)
		if n := parallelism(def, branches); n > 1 {
			b.facts = append(b.facts, strconv.Itoa(n)+" subtasks")
		}
		for _, r := range def.References() {
			if e := (end{r.Name, r.Flow == ast.Writes || r.Flow == ast.WritesErrors}); r.Flow != 0 {
				onlyErrors := r.Flow == ast.WritesErrors && (b.arrows[e] == nil || b.arrows[e].errors)
				p.connect(b, e).errors = onlyErrors
			}
		}
	}
	for _, def := range definitions {
		if view, ok := def.(*ast.CreateView); ok {
			p.connectView(domain, view)
		}
	}
	if len(p.boxes) > before {
		p.domains = append(p.domains, domain)
	}
}

// parallelism returns the number of subtasks that a definition declares, or a relay has from its branch.
func parallelism(def ast.Definition, branches map[ident.Name]int) int {
	if r, ok := def.(*ast.CreateRelay); ok && r.Branch.Branch != nil {
		return branches[r.Branch.Branch.Name]
	}
	return ast.ParallelismOf(def).Count()
}

// portray tells what the picture shows of a definition.
func portray(def ast.Definition) (l look, facts []string) {
	l = lookWork
	switch d := def.(type) {
	case *ast.CreateRelay:
		if l = lookRelay; d.Branch.Branch != nil {
			facts = []string{"branch " + string(d.Branch.Branch.Name)}
		}
		if d.Materialized {
			facts = append(facts, "materialized")
		}
	case *ast.CreateGenerator:
		facts = []string{"each " + d.Each.Text}
	case *ast.CreateHashMap:
		facts = []string{tail(d.Path.Value)}
	case *ast.CreateIngestor:
		l, facts = lookBorder, external(d.Source.Connection)
	case *ast.CreateTable:
		l, facts = lookBorder, external(d.Source.Connection)
	case *ast.CreateView:
		facts = viewFacts(d)
	case *ast.CreateInferencer:
		facts = []string{tail(d.ModelFile.Value)}
	case *ast.CreateWASM:
		facts = []string{tail(d.File.Value)}
	case *ast.CreateEmitter:
		l, facts = lookBorder, external(d.Sink.Connection)
	}
	return l, facts
}

// external is SourceName for a box. It is nil for a standard stream or a plugin.
func external(c ast.Connection) []string {
	if c.Options.Find(descriptor.Path) == nil && (c.Form == "" || c.Inline()) {
		return nil
	}
	return []string{tail(SourceName(c))}
}

// SourceName names what a source reads or a sink writes. It shows nothing of a client's CONFIG, which
// may be confidential.
func SourceName(c ast.Connection) string {
	if file := c.Options.Find(descriptor.Path); file != nil {
		return secret.HideInOption(file.Text, "<secret>") // the path of a plugin can be a URL
	}
	name := string(c.Client.Name)
	switch table, entries := c.Options.Find(descriptor.TableOption), c.Options.Entries; {
	case c.Form == "":
		return "plugin " + name
	case c.Inline():
		return c.Form.Kind()
	case table != nil:
		name = table.Text
	case len(entries) > 0 && entries[0].Value.Kind == ast.LiteralString:
		name = entries[0].Text() // the topic
	}
	return c.Form.Kind() + " " + name
}

func (p *Picture) box(ref ident.Ref) *box {
	if p.byRef[ref] == nil {
		p.byRef[ref] = &box{id: len(p.boxes), ref: ref, look: lookBlocked, facts: []string{"not defined"}, arrows: map[end]*arrow{}}
		p.boxes = append(p.boxes, p.byRef[ref])
	}
	return p.byRef[ref]
}

func (p *Picture) connect(node *box, e end) *arrow {
	if node.arrows[e] == nil {
		a := &arrow{from: p.box(ident.Ref{Domain: node.ref.Domain, Kind: ident.KindRelay, Name: e.relay}), to: node}
		if e.out {
			a.from, a.to = a.to, a.from
		}
		node.arrows[e], p.arrows = a, append(p.arrows, a)
	}
	return node.arrows[e]
}

// Len counts the relays and nodes.
func (p *Picture) Len() int { return len(p.boxes) }

// lines are the kind, the name and the facts of a box, each made safe by escape.
func (b *box) lines(escape func(string) string) []string {
	all := append([]string{strings.ToLower(b.ref.Kind.String()), string(b.ref.Name)}, b.facts...)
	for i, line := range all {
		all[i] = escape(visible(line))
	}
	return all
}

func visible(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, text)
}

// factWidth is the most characters of a line below the name.
const factWidth = 28

// tail shortens a path from the left, by whole folders where it can.
func tail(path string) string {
	r := []rune(path)
	if len(r) <= factWidth {
		return path
	}
	rest := string(r[len(r)-factWidth+1:])
	return "…" + rest[max(strings.IndexByte(rest, '/'), 0):]
}
