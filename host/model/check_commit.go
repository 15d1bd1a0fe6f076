// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// commitCadence parses the options of a sink, which connection validates. Absent ones are zero.
func commitCadence(known []descriptor.Option, options map[string]string) (c Commit) {
	c.Each, _ = time.ParseDuration(descriptor.Value(known, options, descriptor.CommitEach))
	c.MaxBytes, _ = strconv.ParseInt(descriptor.Value(known, options, descriptor.CommitMaxSize), 10, 64)
	return c
}

// warnOfSlowCommits warns if the ingestor or emitter being checked is one end of a path on which
// commits throttle the source. Staged rows are not acknowledged, so a source sends at most MAX rows per
// commit, and a small MAX does not make the sink commit much earlier.
func (n *node) warnOfSlowCommits() {
	c := n.b.c
	switch def := n.e.def.(type) {
	case *ast.CreateEmitter:
		if def.Sink.Options.Find(descriptor.CommitEach) == nil {
			return
		}
		for _, ref := range n.statelessNeighbors(c.now.Upstream) {
			if source, ok := c.now.Find(ref).(*ast.CreateIngestor); ok && n.warnOfSlowCommit(source, def) {
				return
			}
		}
	case *ast.CreateIngestor:
		if n.e.origin == stored && !n.e.altered {
			return
		}
		for _, ref := range n.statelessNeighbors(c.now.Downstream) {
			// An emitter of the same request has its own warning.
			sink, ok := c.now.Find(ref).(*ast.CreateEmitter)
			if e := c.entries[ref]; ok && (e == nil || e.origin == stored) && n.warnOfSlowCommit(def, sink) {
				return
			}
		}
	}
}

// statelessNeighbors returns the nearest objects that rows reach from the one being checked. The limit
// lets the check of a long chain take linear time.
func (n *node) statelessNeighbors(next func(ident.Ref) iter.Seq[ident.Ref]) []ident.Ref {
	return statelessReach(n.b.c.now, n.e.ref, next, 32)
}

// statelessReach returns from and the objects that rows reach from it through relays and attached
// stateless processors, nearest first and at most limit in all.
func statelessReach(c catalog.Catalog, from ident.Ref, next func(ident.Ref) iter.Seq[ident.Ref], limit int) []ident.Ref {
	found := []ident.Ref{from}
	for i := 0; i < len(found); i++ {
		if i > 0 && found[i].Kind != ident.KindRelay {
			def, ok := c.Find(found[i]).(*ast.CreateProcessor)
			if !ok || def.Attachment == ast.Detached {
				continue
			}
		}
		for ref := range next(found[i]) {
			if len(found) == limit {
				return found
			} else if !slices.Contains(found, ref) {
				found = append(found, ref)
			}
		}
	}
	return found
}

// warnOfSlowCommit reports whether it warned.
func (n *node) warnOfSlowCommit(source *ast.CreateIngestor, sink *ast.CreateEmitter) bool {
	const enoughPerSecond, smallRowBytes = 10_000, 16
	window := source.Source.MaxParallel.Value
	if source.Source.Mode == descriptor.AckSequential {
		window = 1
	} else if source.Source.Mode != descriptor.AckParallel || window == 0 {
		return false
	}
	if sink.Attachment == ast.Detached || sink.Sink.Options.Find(descriptor.CommitEach) == nil {
		return false
	}
	cadence := commitCadence(nil, sink.Sink.Options.Texts())
	cadence.Each = min(cadence.Each, StalledCommit(window))
	if float64(window) >= enoughPerSecond*cadence.Each.Seconds() ||
		cadence.MaxBytes > 0 && uint64(cadence.MaxBytes) <= window*smallRowBytes {
		return false
	}
	now := n.b.c.now
	n.r.warn(fault.At(fault.StageCheck, fault.ModelRange, n.r.name(),
		fmt.Sprintf("%s reads at most %s per %s, because %s acknowledges rows only when it commits",
			object(now.Ref(source)), rowCount(window), cadence.Each, object(now.Ref(sink))),
		"give the source MODE ACK PARALLEL AUTO"))
	return true
}

func rowCount(n uint64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}
