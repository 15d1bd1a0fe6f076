// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

// This file has what differs for columnar codecs. Their messages each have the rows of one payload.

// maxPackedGrowth is the greatest growth of text at which a packed payload is routed in one message.
const maxPackedGrowth = 8

// messageRows returns the most rows of one message.
func (g *group) messageRows() int {
	if g.i.plan.Codec.Columnar && g.i.growth <= maxPackedGrowth {
		return arrowcodec.MaxPackedRows
	}
	return groupRows
}

// packedEnd is compoundEnd for columnar payloads, whose dictionaries can expand to many times their size.
func packedEnd(source arrow.RecordBatch, from, to int) int {
	payloads, rows := source.Column(connector.SourcePayload).(*array.Binary), 0
	for ; from < to && rows < arrowcodec.MaxPackedRows; from++ {
		rows += arrowcodec.PackedRows(payloads.Value(from))
	}
	return from
}

// indexesOf returns the codec.Decoded.Indexes of some consecutive rows of d.
func (g *group) indexesOf(d codec.Decoded, rows []int32) (indexes []uint16) {
	if d.Indexes != nil {
		return d.Indexes[rows[0]:][:len(rows)]
	}
	if g.i.plan.Codec.Columnar {
		for _, row := range rows {
			indexes = append(indexes, uint16(row))
		}
	}
	return indexes
}

// stamp numbers the rows of a message. indexes is codec.Decoded.Indexes.
func (g *group) stamp(m *message, indexes []uint16) []upstream.Stamp {
	tokens := g.tokensOf(m)
	if g.i.plan.Codec.Columnar {
		return g.i.tracking.StampColumnar(tokens[0], len(tokens), indexes)
	}
	return g.i.tracking.Stamp(tokens)
}

// appendTokens appends the tokens of ascending rows of the source batch.
func (g *group) appendTokens(tokens []uint64, sources []int32) []uint64 {
	if n := len(sources); n > 0 && sources[0] == sources[n-1] {
		start := len(tokens)
		tokens = append(tokens, g.tokens[int(sources[0])-g.first])
		for done := 1; done < n; done *= 2 {
			tokens = append(tokens, tokens[start:][:min(done, n-done)]...)
		}
		return tokens
	}
	for _, source := range sources {
		tokens = append(tokens, g.tokens[int(source)-g.first])
	}
	return tokens
}
