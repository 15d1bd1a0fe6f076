// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// A compound JSON payload holds several values, in an array or in sequence. All rows of a group are routed
// before backpressure can apply, and two bytes can make a row of many null fields. So a group ends at about
// compoundGroupBytes of rows, and a payload whose own rows exceed 1/compoundHeapShare of the heap is rejected.
const (
	compoundGroupBytes = 32 << 20
	compoundHeapShare  = 4
)

// leastRowBytes returns the memory of a row of nulls, as decoded or in all routes, whichever is more.
func (i *instance) leastRowBytes() int {
	const overhead, valueBytes = 64, 8
	size := func(s *types.Schema) int { return overhead + valueBytes*s.Len() + s.ArrayBytes() }
	routed := 0
	for _, r := range i.plan.Routes {
		routed += size(r.Relay.Schema)
	}
	return max(size(i.plan.Codec.Schema), routed)
}

// compoundEnd returns the end of the payloads in [from, to) that may form one group, which has at least one.
func (g *group) compoundEnd(source arrow.RecordBatch, from, to int) int {
	if g.i.plan.Codec.Columnar {
		return packedEnd(source, from, to)
	}
	if g.compoundRowBytes == 0 {
		return to
	}
	payloads := source.Column(connector.SourcePayload).(*array.Binary)
	offsets, rows := payloads.ValueOffsets(), compoundGroupBytes/g.compoundRowBytes
	if int(offsets[to]-offsets[from])/len("{}") <= rows {
		return to
	}
	for row := from; row < to; row++ {
		rows -= bytes.Count(payloads.Value(row), []byte("{"))
		if rows < 0 {
			return max(row, from+1)
		}
	}
	return to
}

// withoutOversized reports the compound payloads whose rows do not fit in memory, and returns the others.
func (g *group) withoutOversized(l *lanes.Lane, rows []int32) (kept []int32) {
	limit := heap.Limit() / compoundHeapShare / int64(g.compoundRowBytes)
	for _, row := range rows {
		payload := g.payloads().Value(int(row))
		if !hasMoreValues(payload, framingOf(g.decoder), max(limit, 1)) {
			kept = append(kept, row)
			continue
		}
		rejects := []codec.Reject{{Row: row, Reason: codec.Size, Text: fmt.Sprintf(
			"the payload has more than %d elements, the most that fit in the memory of this node for this schema; "+
				"split it, or write one element per line (over HTTP, as application/x-ndjson)", limit)}}
		g.undecodable(l, rejects, g.rejectedPayloads(g.payloads(), rejects), int(row), int(row))
	}
	return kept
}

func hasMoreValues(payload []byte, kind framing.Kind, limit int64) bool {
	if int64(len(payload)) <= limit {
		return false
	}
	for range framing.Values(payload, kind) {
		limit--
		if limit < 0 {
			return true
		}
	}
	return false
}
