// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Observation is what a picture takes from the JSON of DESCRIBE, of any kind.
type Observation struct {
	Status, Detail string
	Starved        string
	TransientError string `json:"transient_error"`
	Blocked        *struct {
		Line   uint64
		Reason string
	}
	Consumers  uint64
	Owner      string
	Replicas   []string
	Subtasks   []struct{ Owner string }
	Rejected   uint64
	LastErrors []struct{ Code string } `json:"last_errors"`
	Metrics    struct {
		Incoming []traffic `json:"incoming_edges"`
		Outgoing []traffic `json:"outgoing_edges"`
		Buffers  []buffer  `json:"relay_buffers"`
	}
}

type buffer struct{ Buffered, Capacity uint64 }

type traffic struct {
	Relay ident.Name
	Total uint64
	Rate  float64 `json:"wall_rate_per_sec"`
}

// Observe adds what is seen of a relay or node that was drawn: rates, fill, and what blocks.
func (p *Picture) Observe(ref ident.Ref, seen Observation) {
	b := p.byRef[ref]
	b.label(seen.Metrics.Incoming, false)
	b.label(seen.Metrics.Outgoing, true)
	p.place(b, seen)
	if buffers := seen.Metrics.Buffers; len(buffers) > 0 {
		buffer := slices.MaxFunc(buffers, func(a, b buffer) int { return cmp.Compare(a.Buffered, b.Buffered) })
		fill := fmt.Sprintf("%d of %d batches", buffer.Buffered, buffer.Capacity)
		if buffer.Buffered >= buffer.Capacity {
			b.look, fill = lookBlocked, "full: "+fill
		}
		b.facts = append(b.facts, fill)
	}
	if seen.Status == "finished" || seen.Status == "quiesced" {
		b.facts = append(b.facts, seen.Status)
	}
	if seen.Rejected > 0 {
		b.facts = append(b.facts, amount(float64(seen.Rejected))+" rejected")
	}
	if len(seen.LastErrors) > 0 {
		b.facts = append(b.facts, "last error "+seen.LastErrors[0].Code)
	}
	if why := seen.obstacle(); why != "" {
		b.look, b.facts = lookBlocked, append(b.facts, wrap(why)...)
	}
}

// placed is a box with the nodes that run it.
type placed struct {
	*box
	nodes []string
}

// place adds the nodes of a box to its facts, unless the whole picture may be of a single server.
func (p *Picture) place(b *box, seen Observation) {
	nodes := strings.Fields(seen.Owner)
	for _, s := range seen.Subtasks {
		if !slices.Contains(nodes, s.Owner) {
			nodes = append(nodes, s.Owner)
		}
	}
	if len(nodes) == 0 {
		return
	}
	p.placed = append(p.placed, placed{b, nodes})
	if p.clustered = p.clustered || len(seen.Replicas) > 0 || len(nodes) > 1 || nodes[0] != p.placed[0].nodes[0]; p.clustered {
		for _, one := range p.placed {
			one.facts = append(one.facts, wrap("on "+strings.Join(one.nodes, ", "))...)
		}
		p.placed = nil
	}
}

func (o Observation) obstacle() string {
	switch {
	case o.Consumers > 0 && !strings.EqualFold(o.Status, "error"):
		return "" // the detail only says that deliveries are in flight
	case o.Blocked == nil:
		return cmp.Or(o.Detail, o.TransientError, o.Starved)
	case o.Blocked.Line > 0:
		return fmt.Sprintf("blocked at line %d: %s", o.Blocked.Line, o.Blocked.Reason)
	}
	return "blocked: " + o.Blocked.Reason
}

func (b *box) label(edges []traffic, out bool) {
	sums := map[ident.Name]traffic{}
	for _, e := range edges {
		e.Total, e.Rate = e.Total+sums[e.Relay].Total, e.Rate+sums[e.Relay].Rate
		sums[e.Relay] = e
		if a := b.arrows[end{e.Relay, out}]; a != nil {
			a.label = amount(e.Rate) + "/s, " + amount(float64(e.Total)) + " rows"
		}
	}
}

// amount has three digits at most.
func amount(n float64) string {
	units := []string{"", "k", "M", "G", "T", "P", "E"}
	for n >= 999.5 && len(units) > 1 {
		n, units = n/1000, units[1:]
	}
	if n < 0.01 {
		return "0"
	}
	return fmt.Sprintf("%.3g%s", n, units[0])
}

// maxReasonLines bounds a message in a box; DESCRIBE has the whole.
const maxReasonLines = 6

func wrap(text string) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		switch last := len(lines) - 1; {
		case last >= 0 && len(lines[last])+len(word) < factWidth:
			lines[last] += " " + word
		case len(lines) == maxReasonLines:
			lines[last] += "…"
			return lines
		default:
			lines = append(lines, tail(word))
		}
	}
	return lines
}
