// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/sql/plan"
)

// project leaves its values to the next reader, which computes them at each use. A value that is volatile
// or large must be computed once, and gets a step of its own.
func (g *generator) project(n *plan.Project, needed plan.ColumnSet) *stream {
	columns := slices.DeleteFunc(slices.Clone(n.Columns), func(d plan.Definition) bool { return !needed.Has(d.Column) })
	s := g.lower(n.Input, needed.WithReads(valuesOf(columns)...))
	inlined := true
	for _, d := range columns {
		g.define(s, d.Column, d.Value)
		inlined = inlined && canInline(s.values[d.Column])
	}
	if inlined || n == g.lastProject {
		return s
	}
	return g.flush(s, needed)
}

// canInline reports whether a value may be computed at each use.
func canInline(value *plan.Expr) bool {
	return sizeOf(value, maxInlinedBytes) <= maxInlinedBytes && !value.IsVolatile()
}

func valuesOf(definitions []plan.Definition) []*plan.Expr {
	values := make([]*plan.Expr, len(definitions))
	for i, d := range definitions {
		values[i] = d.Value
	}
	return values
}
