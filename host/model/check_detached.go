// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// checkDetached rejects a DETACHED operator on a path to an event-time window, or as that window. The
// watermark advances with acknowledged rows, so it would overtake rows that nobody waits for.
func (b *builder) checkDetached() {
	if b.c.early {
		return
	}
	seen := make(map[ident.Ref]bool)
	var path []ident.Ref // from the window upstream
	var visit func(ref ident.Ref)
	visit = func(ref ident.Ref) {
		if seen[ref] {
			return
		}
		seen[ref], path = true, append(path, ref)
		if def := b.c.now.Find(ref); def != nil && ref.Kind != ident.KindRelay {
			if p := ast.ProcessorOf(def); p != nil && p.Attachment == ast.Detached {
				b.reportDetached(path)
			}
		}
		for from := range b.c.now.Upstream(ref) {
			visit(from)
		}
		path = path[:len(path)-1]
	}
	for _, kind := range []ident.Kind{ident.KindWindow, ident.KindAggregator, ident.KindJoiner, ident.KindRanker} {
		for def := range b.c.now.OfKind(kind) {
			if astutil.UsesWatermark(def) {
				visit(b.c.now.Ref(def))
			}
		}
	}
}

// reportDetached reports a path from a window to a DETACHED operator at the last change that took part.
func (b *builder) reportDetached(path []ident.Ref) {
	var culprit *entry
	for _, ref := range path {
		e := b.c.entry(ref)
		if e != nil && ref.Kind != ident.KindRelay && (culprit == nil || e.origin >= culprit.origin) {
			culprit = e
		}
	}
	window, detached := path[0], path[len(path)-1]
	message := object(detached) + " is DETACHED and feeds the event-time " + object(window)
	if window == detached {
		message = "the event-time " + object(window) + " is DETACHED"
	}
	r := &report{c: b.c, e: culprit}
	r.at(fault.StagePlan, fault.ModelDetached, r.name(), message+", so the watermark could overtake its rows", "", detached)
}
