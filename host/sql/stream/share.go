// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// A sharedInput is the input of several Share nodes.
type sharedInput struct {
	// needed has the columns of all readers. output is nil until the first one is generated.
	needed plan.ColumnSet
	output *stream
}

// findShared must be called before a plan is lowered.
func (g *generator) findShared(root plan.Node) {
	for _, n := range plan.Nodes(root) {
		share, ok := n.(*plan.Share)
		if !ok {
			continue
		}
		if g.shared[share.Input] == nil {
			g.shared[share.Input] = &sharedInput{}
		}
		input := g.shared[share.Input]
		input.needed = input.needed.WithReads(valuesOf(share.Columns)...)
	}
}

// share generates its input once. Each reader of that relay applies the pending conditions itself, unless
// the readers could then get different rows.
func (g *generator) share(n *plan.Share) *stream {
	input := g.shared[n.Input]
	if input.output == nil {
		input.output = g.lower(n.Input, input.needed)
		if slices.ContainsFunc(input.output.conditions, (*plan.Expr).IsVolatile) {
			input.output = g.flush(input.output, input.needed)
		}
	}
	s := input.output.successor(input.output.relay)
	s.values = maps.Clone(input.output.values)
	s.conditions = slices.Clone(input.output.conditions)
	for _, d := range n.Columns {
		g.define(s, d.Column, d.Value)
	}
	return s
}
