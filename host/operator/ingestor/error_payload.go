// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// errorPayload returns error.payload for a row of payloads, which it may alias. It is empty if the
// source delivers columns, because a payload is then a whole batch in an internal format.
func (g *group) errorPayload(payloads *array.Binary, row int) []byte {
	if g.i.plan.Codec.Columnar || payloads.IsNull(row) {
		return nil
	}
	if c := valuePrefixColumn(g.i.plan); c >= 0 && payloads == g.payloads() {
		prefixes, ok := g.batch.Column(connector.SourceMetadata + c).(*array.Binary)
		if ok && prefixes.IsValid(row) && prefixes.ValueLen(row) > 0 {
			return slices.Concat(prefixes.Value(row), payloads.Value(row))
		}
	}
	return payloads.Value(row)
}

// valuePrefixColumn returns the index of the metadata descriptor.ValuePrefix, or -1 if the source has none or
// the ingestor writes no dead letters.
func valuePrefixColumn(plan *model.Ingestor) int {
	sendsErrors := func(r model.Route) bool { return r.Policy.Kind == model.PolicySendTo }
	if plan.Source.Metadata != nil && slices.ContainsFunc(plan.Routes, sendsErrors) {
		if c, ok := plan.Source.Metadata.Index(descriptor.ValuePrefix); ok {
			return c
		}
	}
	return -1
}

// rejectedPayloads returns error.payload for each reject of a decoder. Of several rejects in one
// payload only the first has it. Otherwise a document with many bad elements would take quadratic
// memory, and would be replayed once for each.
func (g *group) rejectedPayloads(decoded *array.Binary, rejects []codec.Reject) [][]byte {
	payloads := make([][]byte, len(rejects))
	for n, r := range rejects {
		if n == 0 || r.Row != rejects[n-1].Row {
			payloads[n] = g.errorPayload(decoded, int(r.Row))
		}
	}
	return payloads
}
