// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// InstalledConnectors supplies the descriptor of an installed connector, or nil. Without this option
// a check knows the abilities of the bundled connectors only, and assumes the best of the others.
func InstalledConnectors(find func(kind string) *descriptor.Descriptor) Option {
	return func(c *candidate) { c.installed = find }
}

// setExactlyOnce chooses the mode in which the sink stages its rows. d may be nil.
func (s *Sink) setExactlyOnce(def *ast.CreateEmitter, d *descriptor.Descriptor) {
	s.ExactlyOnce, s.AckTimeout = true, def.Sink.AckTimeout.Value()
	side, _ := d.Side(true)
	switch {
	case d == nil || slices.Contains(side.Modes, descriptor.Ack):
		s.Mode = descriptor.Ack
	case slices.Contains(side.Modes, descriptor.AckParallel):
		s.Mode, s.Window = descriptor.AckParallel, stagingWindow
	default:
		s.Mode, s.Window = descriptor.AckSequential, 1
	}
}

// stagingWindow bounds the payloads that an exactly-once sink has sent and not had confirmed.
const stagingWindow = 100_000

// SinkHash identifies the settings that can decide where the emitter writes. It is stored.
func (e *Emitter) SinkHash() uint64 { return storedHash(e.Sink.Kind, e.Client.Config, e.Sink.Options) }

// BackfillHash changes whenever an updating view sends the emitter its current rows again. It is
// stored. It is 0 for other inputs, and for a sink that upserts, which cannot repeat a row.
func (e *Emitter) BackfillHash() uint64 {
	if e.Changes == nil || e.Sink.Traits.Changes == descriptor.ChangesUpserted {
		return 0
	}
	return storedHash(e.Changes.Backfill)
}

func storedHash(texts ...any) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", texts))
	return binary.BigEndian.Uint64(sum[:])
}

// routingHashes returns Feed.ProducerHashes and Feed.KeyHashes.
func (g *Graph) routingHashes(emitter *Node, feed *Feed) (producers, keys []uint64) {
	for _, n := range g.Nodes {
		if slices.Contains(feed.Producers, n.Ref) {
			producers = append(producers, storedHash(n.Ref.Kind.String(), n.StorageName()))
		}
		if !feed.Above[n.Ref] || emitter.Parallelism == 1 {
			continue
		}
		for _, c := range ast.KindOf(n.Ref.Kind).Clauses {
			if routes, ok := c.In(n.Definition).(*[]ast.Route); ok {
				keys = appendKeyHashes(keys, n, *routes)
			}
		}
	}
	for _, in := range emitter.Inputs {
		if branch := in.Relay.Branch; branch != nil && emitter.Parallelism > 1 {
			keys = append(keys, storedHash(branch.StorageName(), branch.Schema.StoredFingerprint()))
		} else if emitter.Parallelism > 1 {
			keys = append(keys, storedHash("unbranched"))
		}
	}
	return producers, keys
}

func appendKeyHashes(hashes []uint64, n *Node, routes []ast.Route) []uint64 {
	for _, route := range routes {
		for _, set := range route.Branch.Set {
			hashes = append(hashes, storedHash(n.StorageName(), set.Field.Name, print.Expr(set.Value)))
		}
	}
	return hashes
}

// exactlyOncePaths returns a list for each exactly-once emitter that the changed objects concern:
// the emitter, followed by everything upstream. Stored definitions by themselves are not checked,
// so that a domain still loads after one of its connectors was replaced.
func (c *candidate) exactlyOncePaths(changed []ident.Ref) (paths [][]ident.Ref) {
	if c.early || len(c.touched) == 0 {
		return nil
	}
	isChanged := make(map[ident.Ref]bool, len(changed))
	for _, ref := range changed {
		isChanged[ref] = true
	}
	for emitter := range c.now.ExactlyOnceEmitters() {
		path := catalog.Closure([]ident.Ref{emitter}, func(ref ident.Ref, add func(ident.Ref)) {
			if c.now.Find(ref) == nil {
				return
			}
			for from := range c.now.Upstream(ref) {
				add(from)
			}
		})
		if slices.ContainsFunc(path, func(ref ident.Ref) bool { return isChanged[ref] }) {
			paths = append(paths, path)
		}
	}
	return paths
}

// checkExactlyOnce rejects MODE EXACTLY ONCE where it cannot hold. paths is from exactlyOncePaths.
func (b *builder) checkExactlyOnce(paths [][]ident.Ref) {
	if len(paths) == 0 || len(b.c.found) > 0 { // the analysis needs a complete graph without cycles
		return
	}
	feeds := b.g.Feeds()
	for _, path := range paths {
		emitter := b.g.Emitter(path[0].Name)
		if emitter == nil {
			continue
		}
		reason, hint := b.sinkObstacle(emitter)
		for _, ref := range path {
			if reason == "" && ref.Kind == ident.KindIngestor {
				reason, hint = b.sourceObstacle(b.g.Ingestor(ref.Name))
			}
		}
		reason = cmp.Or(reason, feeds.At(emitter.Ref).Inexact)
		if reason == "" {
			continue
		}
		// Report it at the nearest object that the request has changed.
		at := slices.IndexFunc(path, func(ref ident.Ref) bool {
			_, changed := b.c.cause(ref)
			return changed
		})
		r := &report{c: b.c, e: b.c.entry(path[max(at, 0)])}
		r.at(fault.StageCheck, fault.ModelExactlyOnce, r.name(),
			object(emitter.Ref)+" cannot have MODE EXACTLY ONCE, because "+InUserTerms(b.c.now, reason), hint)
	}
}

func (b *builder) sinkObstacle(e *Emitter) (reason, hint string) {
	client := b.c.now.Client(e.Definition)
	d, known := b.c.currentDescriptor(client)
	parquet := client.Type.Parquet()
	switch {
	case known && (d == nil || d.Sink == nil || !d.Sink.Tokens):
		return "the " + string(cmp.Or(e.Definition.Sink.Form, client.Type)) + " sink does not support it",
			"FILE, POSTGRES, KAFKA, S3 and ICEBERG do; with other sinks, remove the MODE and drop repeats in the receiver"
	case e.Partitioning != nil:
		return "one commit of partitioned output spans several files", "remove PARTITION BY, or write to Iceberg"
	case parquet != nil && !parquet.Sink.Tokens && b.c.now.UsesParquet(e.Definition):
		return "the " + string(client.Type) + " sink does not support it for PARQUET",
			"write Parquet to S3 or Iceberg, or use another format"
	}
	return "", ""
}

func (b *builder) sourceObstacle(i *Ingestor) (reason, hint string) {
	d, known := b.c.currentDescriptor(b.c.now.Client(i.Definition))
	switch {
	case known && (d == nil || d.Source == nil || d.Source.Sequence == ""):
		return "the source of " + noun(&i.Node) + " does not number its records",
			"a redelivered row is recognized by its sequence number, which FILE, KAFKA, S3, POSTGRES and MYSQL sources have"
	case !i.Mode.Ack:
		return noun(&i.Node) + " uses NO_ACK, so a crash can lose rows", "remove the MODE of the source"
	}
	return "", ""
}

// currentDescriptor returns the descriptor of the connector that serves a client now. The terms
// that are stored with the client can be older, and omit some abilities.
func (c *candidate) currentDescriptor(client *ast.CreateClient) (d *descriptor.Descriptor, known bool) {
	if c.installed != nil {
		d = c.installed(client.Type.Kind())
	}
	if d == nil && !client.Plugin {
		d = client.Type.Short().Descriptor
	}
	if d == nil && client.DefName() == "" { // an implied client, such as that of STDIN
		return client.Terms(), true
	}
	return d, d != nil
}
