// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// usesWatermark reports whether a definition is of an operator that follows the watermark.
func usesWatermark(def ast.Definition) bool {
	switch def := def.(type) {
	case *ast.CreateWindow:
		return def.Shape.EventTime()
	case *ast.CreateAggregator:
		return def.Lateness != nil
	case *ast.CreateJoiner:
		return def.Lateness != nil
	case *ast.CreateRanker:
		return def.Lateness != nil
	}
	return false
}

// WindowedRelays returns the names of the relays whose rows can reach an operator with a watermark.
func (g *Graph) WindowedRelays() map[ident.Name]bool {
	relays := make(map[ident.Name]bool)
	writers := newFlowAnalysis(g).writers
	var addInputs func(*Node)
	addInputs = func(n *Node) {
		for _, in := range n.Inputs {
			name := in.Relay.Ref.Name
			if relays[name] {
				continue
			}
			relays[name] = true
			for _, writer := range writers[name] {
				addInputs(writer)
			}
		}
	}
	for _, n := range g.Nodes {
		if usesWatermark(n.Definition) {
			addInputs(n)
		}
	}
	return relays
}

// setEventTime sets the fields of a feed that describe the event times of its rows.
func (g *Graph) setEventTime(feed *Feed) {
	for ref := range feed.Above {
		n := g.Node(ref.Kind, ref.Name)
		if i := PlanOf[Ingestor](n); i != nil && i.Timestamp.Sensitive {
			feed.SensitiveTime = true
		}
		if w := PlanOf[Window](n); w != nil && w.EventTime() {
			span := max(w.Width.Duration, w.Gap)
			feed.Lead += min(span, time.Duration(math.MaxInt64)-feed.Lead)
		}
	}
}
