// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
)

// earlyEdges is how far from each node a Run looks for a cycle. Without it, replacing all nodes of a chain would take the square of its length.
const earlyEdges = 64

// checkCycles rejects graphs in which a record could come back to a relay, error relays included. It
// looks at the definitions, so a cycle is reported even when its nodes have other errors. Each cycle
// is reported once.
func (b *builder) checkCycles() {
	var between []ident.Ref
	for _, e := range b.c.scope {
		if b.c.reuse.unchanged(e) { // a new cycle has a changed operator
			continue
		}
		_, touched := b.c.touched[e.ref]
		if in, out := catalog.RelaysOf(e.def); len(in) > 0 && len(out) > 0 && (touched || b.c.whole || b.c.early) {
			between = append(between, e.ref)
		}
	}
	limit := math.MaxInt
	if b.c.early {
		limit = earlyEdges * len(between)
	}
	region := b.c.now.Around(between, limit)
	slices.SortFunc(region, catalog.CompareRefs)
	next := b.flows(region)
	const (
		unseen = iota
		open
		closed
	)
	state := make(map[ident.Ref]int)
	var path []ident.Ref
	var visit func(ref ident.Ref)
	visit = func(ref ident.Ref) {
		state[ref] = open
		path = append(path, ref)
		for _, to := range next[ref] {
			switch state[to] {
			case unseen:
				visit(to)
			case open:
				b.tellCycle(path[slices.Index(path, to):])
			}
		}
		path = path[:len(path)-1]
		state[ref] = closed
	}
	for _, ref := range region {
		if ref.Kind == ident.KindRelay && state[ref] == unseen {
			visit(ref)
		}
	}
}

// flows lists where records go from each relay and node, in written order.
func (b *builder) flows(region []ident.Ref) map[ident.Ref][]ident.Ref {
	next := make(map[ident.Ref][]ident.Ref)
	for _, ref := range region {
		in, out := catalog.RelaysOf(b.c.now.Find(ref))
		for _, name := range in {
			if from := b.c.ref(ident.KindRelay, name); b.c.now.Find(from) != nil {
				next[from] = append(next[from], ref)
			}
		}
		for _, name := range out {
			next[ref] = append(next[ref], b.c.ref(ident.KindRelay, name))
		}
	}
	return next
}

// tellCycle reports a cycle at the last change that took part in it.
func (b *builder) tellCycle(cycle []ident.Ref) {
	var culprit *entry
	words := make([]string, 0, len(cycle)+1)
	for _, ref := range cycle {
		words = append(words, object(ref))
		e := b.c.entry(ref)
		if e != nil && ref.Kind != ident.KindRelay && (culprit == nil || e.origin > culprit.origin) {
			culprit = e
		}
	}
	words = append(words, words[0])
	r := &report{c: b.c, e: culprit}
	r.at(fault.StagePlan, fault.ModelCycle, r.name(), "rows would flow in a cycle: "+strings.Join(words, " -> "), "",
		slices.Clone(cycle)...)
}
