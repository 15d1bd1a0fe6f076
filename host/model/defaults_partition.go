// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Partitioned output costs an fsync, a file or a request for each partition in each flush or commit.
// Its defaults make these steps large enough that thousands of partitions get several rows each.
const (
	// partitionedWindow is the PARALLEL MAX of a source of such rows. It does not bound memory: the
	// sizes of the flush and the commit do, as does the node's budget for rows.
	partitionedWindow = 1_000_000
	// partitionedCommit is the COMMIT EACH of Parquet files, which otherwise commit at each flush.
	partitionedCommit = 10 * time.Second
	// maxPartitionedReach bounds the objects that are searched for a partitioned emitter.
	maxPartitionedReach = 256
)

// partitionedLinger batches rows that arrive faster than 10,000 a second. A sender that waits for
// each acknowledgement gets no further delay.
var partitionedLinger = Linger{Max: 100 * time.Millisecond, PerRow: 100 * time.Microsecond, MaxBytes: 16 << 20}

// NeedsPartitionedWindow reports whether the acknowledgements of an ingestor wait for a partitioned
// emitter. Only replayable sources count. They reread or bound the payloads in flight, whereas for
// others the window is what bounds the memory of the connector or the sender.
func NeedsPartitionedWindow(c catalog.Catalog, ingestor ast.Definition) bool {
	if !c.HasPartitioned() || !c.Client(ingestor).Traits().Replayable {
		return false
	}
	waitsFor := func(ref ident.Ref) bool {
		def := c.Find(ref)
		return catalog.IsPartitioned(def) && def.(*ast.CreateEmitter).Attachment != ast.Detached
	}
	_, relays := catalog.RelaysOf(ingestor)
	return slices.ContainsFunc(relays, func(name ident.Name) bool {
		relay := ident.Ref{Domain: c.Domain, Kind: ident.KindRelay, Name: name}
		return slices.ContainsFunc(statelessReach(c, relay, c.Downstream, maxPartitionedReach), waitsFor)
	})
}

// warnOfStoredWindow warns if a new partitioned emitter reads from an ingestor that an earlier request
// stored with the ordinary default. That cannot be told from an explicit value, so it is not changed.
func (n *node) warnOfStoredWindow(def *ast.CreateEmitter) {
	c := n.b.c
	if n.e.written == nil || def.Attachment == ast.Detached || catalog.IsPartitioned(c.base.Find(n.e.ref)) {
		return
	}
	for _, ref := range n.statelessNeighbors(c.now.Upstream) {
		source, ok := c.now.Find(ref).(*ast.CreateIngestor)
		if _, touched := c.touched[ref]; !ok || touched {
			continue
		}
		if source.Source.MaxParallel.Value == defaultWindow.Value && c.now.Client(source).Traits().Replayable {
			n.r.warn(fault.At(fault.StageCheck, fault.ModelRange, n.r.name(),
				fmt.Sprintf("%s has at most %d rows in flight, which is slow if they go to thousands of partitions",
					object(ref), defaultWindow.Value),
				fmt.Sprintf("create it after the emitter or in the same transaction, "+
					"or with MODE ACK PARALLEL MAX %d", partitionedWindow)))
			return
		}
	}
}
